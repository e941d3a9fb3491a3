/**
 * After a forced reconfiguration, moves the backups to a new directory, which the lost members and their control plane do not know.
 * A continuation links it to the old one, which gets the record of the fork on every storage.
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

type Seal = StepOf<'sealDirectory'>;
type Place = Pick<Seal, 'storage' | 'directory'>;

/** A backup that was running may be of either history. A survivor is waited for, because its member may be locked. */
function withoutJob(input: PlannerInput): State | null {
  const { state, all, now } = input;
  const { job } = backupState(state);
  if (job === null) return state;
  const members = job.parts?.length ? job.parts.map(({ via }) => via) : [job.via];
  const survives = ({ member, facts }: PlannerInput['all'][number]): boolean =>
    members.includes(member.name) && facts !== null && !member.superseded;
  if (all.some(survives)) return null;
  const idle = withBackup(state, { job: null });
  const report = {
    state: 'failed',
    message: 'its member was lost, and a reconfiguration was forced',
  } as const;
  return job.task.kind === 'backup' ? endBackup(idle, job, job.task, report, now) : idle;
}

/** A restored state may be wrong about the directory until the storages have been searched. */
function mayLeave(input: PlannerInput, forks: readonly Fork[]): boolean {
  const { state } = input;
  const isLocated = ({ sets }: Fork): boolean => Object.values(sets).every(({ ends }) => ends !== undefined);
  if (runningWork(state, 'ForceReconfig') !== undefined || awaitsTerm(state) || !forks.every(isLocated))
    return false;
  return !restoreStopsBackups(state) && storageSearchSteps(input).length === 0;
}

/** Forks that follow each other before the database has left its directory count as one, which ends it at the earliest point. */
export function leaveForkedDirectory(input: PlannerInput): State {
  const { now } = input;
  const pending = forksOf(input.state).filter(({ left }) => left === undefined);
  const state = pending.length > 0 && mayLeave(input, pending) ? withoutJob(input) : null;
  if (state === null) return input.state;
  const directory = state.backupPrefix;
  const lacksData = state.earlierData !== undefined || parseDirectory(directory).kind === 'unrestored';
  const next = nextDirectory(directory, now, lacksData ? 'unrestored' : 'continued');
  const storages = isContinuous(input) ? destinationNames(input) : [];
  const used = backupsOf(input).flatMap((backup) =>
    wasCompleted(backup.status) && !isEarlier(input, backup) ? (backup.status.storage ?? []) : [],
  );
  const unsealed = [...new Set([...storages, ...used])];
  const moved = pending.reduce(
    (each, fork, index) =>
      withFork(each, {
        ...fork,
        left: { directory, next, at: now },
        ...(index === 0 && { unsealed, unread: storages }),
      }),
    withDirectory(state, next),
  );
  const origin: DataOrigin = {
    epoch: state.restore?.epoch ?? 0,
    forkId: Math.max(epochAt(now), (backupState(state).origin?.forkId ?? 0) + 1),
    prefix: directory,
    storages,
    pending: storages,
  };
  return storages.length === 0 ? moved : withBackup(moved, { origin });
}

function sealsOf(input: PlannerInput): readonly Seal[] {
  return forksOf(input.state).flatMap(({ left, unsealed = [] }) =>
    unsealed
      .filter((storage) => storageOf(input, storage) !== undefined)
      .map((storage): Seal => ({ kind: 'sealDirectory', storage, directory: left?.directory ?? '' })),
  );
}

export const sealSteps = (input: PlannerInput): readonly BackupStep[] =>
  sealsOf(input).filter(({ storage }) => storageObstacle(input, storage) === null);

/** The lost members that reach a storage have read the record by then, and have stopped uploading. */
const LAST_UPLOADS: Millis = waitingPeriod(MINUTE);

/** The agent of a member that has returned extracts the writes itself, together with their documents. */
export function abandonedWriteSteps(input: PlannerInput): readonly BackupStep[] {
  const { state, now } = input;
  return forksOf(state).flatMap(({ left, unread = [], unsealed = [] }): BackupStep[] => {
    if (left === undefined || unread.length === 0 || Math.abs(now - left.at) < LAST_UPLOADS) return [];
    const { directory } = left;
    const primaries = Object.entries(setsForkedIn(state, directory))
      .filter(([, { ends = [], leftOut }]) => ends.length > 0 && Object.keys(leftOut).length > 0)
      .map(([set]) => primaryOf(viewsOfSet(input, set)));
    const names = primaries.flatMap((view) => view?.member.name ?? []);
    if (names.length < primaries.length) return [];
    return unread
      .filter((storage) => !unsealed.includes(storage) && storageObstacle(input, storage) === null)
      .map((storage) => ({ kind: 'saveAbandoned', storage, directory, primaries: names }));
  });
}

const withDone =
  (list: 'unsealed' | 'unread') =>
  (state: State, { storage, directory }: Place): State => {
    const fork = forkOfDirectory(state, directory);
    const left = fork?.[list]?.filter((name) => name !== storage) ?? [];
    return fork === undefined ? state : withFork(state, { ...fork, [list]: left });
  };

const targetOf = ({ storage, directory }: Place): string => `${storage}/${directory}`;

export const FORK_STEPS: StepTable<StepOf<'sealDirectory' | 'saveAbandoned'>> = {
  sealDirectory: { ...BACKGROUND_STEP, target: targetOf, onSuccess: withDone('unsealed') },
  saveAbandoned: { ...BACKGROUND_STEP, target: targetOf, onSuccess: withDone('unread') },
};

export const unsealedWarnings = (input: PlannerInput): readonly ProblemDraft[] =>
  sealsOf(input).flatMap((seal) => {
    const { storage } = seal;
    const cause = storageObstacle(input, storage) ?? retryOf(input.state, seal.kind, targetOf(seal));
    if (cause === null) return [];
    const message = `BackupStorage ${storage} does not know of the forced reconfiguration yet, so it stops no lost member, and may offer their writes to a new installation: ${cause.message}`;
    return { ...problem('StorageNotFenced', message), subject: targetOf(seal) };
  });
