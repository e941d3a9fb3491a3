/**
 * Moves a database's backups to a new directory after a forced reconfiguration. README.md in this folder has a worked example.
 *
 * The members that the reconfiguration has left out may still accept writes and archive them, so the oplog has *forked* into two
 * histories. The remaining members, the *survivors*, therefore *leave* their directory for one that the others do not know. The
 * old directory is then *sealed* with a file that records the fork, and searched for the *abandoned writes* that the survivors lack.
 */

import { waitingPeriod } from '../../../../../base/periods.ts';
import { MINUTE, type Millis } from '../../../../../base/units.ts';
import { nextDirectory, parseDirectory } from '../../../../../protocol/backupDirectory.ts';
import { awaitsTerm, epochAt } from '../../../core/activity/clients.ts';
import { forkOfDirectory, forksOf, setsForkedIn, withFork } from '../../../core/activity/forks.ts';
import { restoreStopsBackups } from '../../../core/activity/restore.ts';
import { viewsOfSet } from '../../../core/cluster.ts';
import type { StepOf } from '../../../core/decisions.ts';
import type { Fork } from '../../../core/forkState.ts';
import { primaryOf } from '../../../core/interpret.ts';
import { runningWork } from '../../../core/operations/running.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { type ProblemDraft, problem } from '../../../core/problems.ts';
import { retryOf } from '../../../core/state.ts';
import { BACKGROUND_STEP, type StepTable } from '../../../core/stepDefinition.ts';
import type { State } from '../../../core/types.ts';
import { backupsOf, isEarlier, storageObstacle, storageOf, wasCompleted } from '../catalog/backups.ts';
import { withDirectory } from '../catalog/histories.ts';
import { storageSearchSteps } from '../catalog/uncatalogued.ts';
import { destinationNames } from '../destinations.ts';
import { endBackup } from '../jobs.ts';
import { backupState, isContinuous, withBackup } from '../state.ts';
import type { BackupStep, DataOrigin } from '../types.ts';

type SealStep = StepOf<'sealDirectory'>;
type DirectoryOnStorage = Pick<SealStep, 'storage' | 'directory'>;

/**
 * Ends the backup job that was running at the fork, because its data may be of either history. Returns null while a survivor
 * runs a part of the job. That member may be under `fsyncLock`, so its agent has to report the end of the job itself.
 */
function withBackupJobEnded(input: PlannerInput): State | null {
  const { state, all, now } = input;
  const { job } = backupState(state);
  if (job === null) return state;
  const members = job.parts?.length ? job.parts.map(({ via }) => via) : [job.via];
  const isSurvivingRunner = ({ member, facts }: PlannerInput['all'][number]): boolean =>
    members.includes(member.name) && facts !== null && !member.superseded;
  if (all.some(isSurvivingRunner)) return null;
  const idle = withBackup(state, { job: null });
  const report = {
    state: 'failed',
    message: 'its member was lost, and a reconfiguration was forced',
  } as const;
  return job.task.kind === 'backup' ? endBackup(idle, job, job.task, report, now) : idle;
}

/**
 * Whether the database can move to a new directory now. The reconfiguration must have ended, the term must have been raised,
 * and the last shared entries must be known, because the seal records them. If the control plane's state was restored from a
 * backup, the storages must also have been searched, because that state may name an outdated directory.
 */
function canLeaveDirectory(input: PlannerInput, forks: readonly Fork[]): boolean {
  const { state } = input;
  const hasKnownEnds = ({ sets }: Fork): boolean =>
    Object.values(sets).every(({ ends }) => ends !== undefined);
  if (runningWork(state, 'ForceReconfig') !== undefined || awaitsTerm(state) || !forks.every(hasKnownEnds))
    return false;
  return !restoreStopsBackups(state) && storageSearchSteps(input).length === 0;
}

/**
 * Gives the database its next directory, and records the work that remains on each storage. If several forks happen before the
 * database has moved, it moves only once, and the old directory's restorable times end at the first of them.
 */
export function leaveForkedDirectory(input: PlannerInput): State {
  const { now } = input;
  const pending = forksOf(input.state).filter(({ left }) => left === undefined);
  const state = pending.length > 0 && canLeaveDirectory(input, pending) ? withBackupJobEnded(input) : null;
  if (state === null) return input.state;
  const directory = state.backupPrefix;
  const lacksData = state.earlierData !== undefined || parseDirectory(directory).kind === 'unrestored';
  const next = nextDirectory(directory, now, lacksData ? 'unrestored' : 'continued');
  const storages = isContinuous(input) ? destinationNames(input) : [];
  const storagesWithBackups = backupsOf(input).flatMap((backup) =>
    wasCompleted(backup.status) && !isEarlier(input, backup) ? (backup.status.storage ?? []) : [],
  );
  const storagesToSeal = [...new Set([...storages, ...storagesWithBackups])];
  const moved = pending.reduce(
    (each, fork, index) =>
      withFork(each, {
        ...fork,
        left: { directory, next, at: now },
        ...(index === 0 && { unsealed: storagesToSeal, unread: storages }),
      }),
    withDirectory(state, next),
  );
  // The origin makes each storage get a continuation, which leads from the old directory's snapshot to the new archive.
  const origin: DataOrigin = {
    epoch: state.restore?.epoch ?? 0,
    forkId: Math.max(epochAt(now), (backupState(state).origin?.forkId ?? 0) + 1),
    prefix: directory,
    storages,
    pending: storages,
  };
  return storages.length === 0 ? moved : withBackup(moved, { origin });
}

/** One step for each storage whose old directory is not sealed yet. A storage that has been deleted needs none. */
function missingSeals(input: PlannerInput): readonly SealStep[] {
  return forksOf(input.state).flatMap(({ left: move, unsealed: storagesToSeal = [] }) =>
    storagesToSeal
      .filter((storage) => storageOf(input, storage) !== undefined)
      .map((storage): SealStep => ({ kind: 'sealDirectory', storage, directory: move?.directory ?? '' })),
  );
}

export const sealSteps = (input: PlannerInput): readonly BackupStep[] =>
  missingSeals(input).filter(({ storage }) => storageObstacle(input, storage) === null);

/** The time after the move in which a lost member that reaches a storage reads the seal, and ends its uploads. */
const LAST_UPLOADS: Millis = waitingPeriod(MINUTE);

/**
 * The steps that save the abandoned writes from the old directory's archive. Each runs on the primaries, because only they can
 * tell which entries the survivors lack. It waits for the seal, without which the lost members may still add entries.
 * If a lost member returns, its agent also extracts the writes from its data directory, together with their documents.
 */
export function abandonedWriteSteps(input: PlannerInput): readonly BackupStep[] {
  const { state, now } = input;
  return forksOf(state).flatMap((fork): BackupStep[] => {
    const { left: move, unread: storagesToSearch = [], unsealed: storagesToSeal = [] } = fork;
    if (move === undefined || storagesToSearch.length === 0 || Math.abs(now - move.at) < LAST_UPLOADS)
      return [];
    const { directory } = move;
    const primaries = Object.entries(setsForkedIn(state, directory))
      .filter(([, { ends = [], leftOut }]) => ends.length > 0 && Object.keys(leftOut).length > 0)
      .map(([set]) => primaryOf(viewsOfSet(input, set)));
    const names = primaries.flatMap((view) => view?.member.name ?? []);
    if (names.length < primaries.length) return [];
    return storagesToSearch
      .filter((storage) => !storagesToSeal.includes(storage) && storageObstacle(input, storage) === null)
      .map((storage) => ({ kind: 'saveAbandoned', storage, directory, primaries: names }));
  });
}

/** Removes a storage from one of the fork's two lists of remaining work. */
const withStorageDone =
  (list: 'unsealed' | 'unread') =>
  (state: State, { storage, directory }: DirectoryOnStorage): State => {
    const fork = forkOfDirectory(state, directory);
    const remaining = fork?.[list]?.filter((name) => name !== storage) ?? [];
    return fork === undefined ? state : withFork(state, { ...fork, [list]: remaining });
  };

const targetOf = ({ storage, directory }: DirectoryOnStorage): string => `${storage}/${directory}`;

export const FORK_STEPS: StepTable<StepOf<'sealDirectory' | 'saveAbandoned'>> = {
  sealDirectory: { ...BACKGROUND_STEP, target: targetOf, onSuccess: withStorageDone('unsealed') },
  saveAbandoned: { ...BACKGROUND_STEP, target: targetOf, onSuccess: withStorageDone('unread') },
};

/** Warns of each storage that cannot be sealed. A seal that has not been tried yet is no cause for a warning. */
export const unsealedStorageWarnings = (input: PlannerInput): readonly ProblemDraft[] =>
  missingSeals(input).flatMap((seal) => {
    const { storage } = seal;
    const cause = storageObstacle(input, storage) ?? retryOf(input.state, seal.kind, targetOf(seal));
    if (cause === null) return [];
    const message = `BackupStorage ${storage} does not know of the forced reconfiguration yet, so it stops no lost member, and may offer their writes to a new installation: ${cause.message}`;
    return { ...problem('StorageNotFenced', message), subject: targetOf(seal) };
  });
