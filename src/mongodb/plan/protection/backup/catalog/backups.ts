/** The database's Backup objects, and the results of each schedule. */

import { waitingPeriod } from '../../../../../base/periods.ts';
import { CLOCK_TOLERANCE, type Period } from '../../../../../base/uncertainTimes.ts';
import { MINUTE, type Millis, SECOND } from '../../../../../base/units.ts';
import type { BackupStorage } from '../../../../../model/index.ts';
import { storedNameOf, withStoredName } from '../../../../../model/kinds/backup.ts';
import { codeFor } from '../../../../../model/kinds/problemTable.ts';
import type { BackupInfo } from '../../../../../protocol/backupInfo.ts';
import { continuationName } from '../../../../../protocol/continuation.ts';
import {
  type MethodFields,
  measuresOf,
  methodFieldsOf,
  type SnapshotMetadata,
  type SnapshotPart,
} from '../../../../../protocol/snapshot.ts';
import { forksOf } from '../../../core/activity/forks.ts';
import { type PlannerInput, perInput } from '../../../core/planner.ts';
import type { PlainCode, ProblemDraft } from '../../../core/problems.ts';
import type { State } from '../../../core/types.ts';
import { backupState, isContinuous, isOnDemand, policyOf, withBackup } from '../state.ts';
import type { BackupRequest, BackupStatus, ObservedStorage } from '../types.ts';
import { continuationStatus, snapshotsOf } from './needs.ts';
import { withProof } from './proofs.ts';
import { timeOf, timeText } from './restorePoints.ts';
import { withSuspects } from './suspects.ts';

/** `spec.schedule` of an automatic base backup. No user's schedule can have this name. */
export const BASE_SCHEDULE = '@base';

export const isUnfinished = ({ state }: Partial<BackupStatus>): boolean =>
  state === undefined || state === 'Waiting' || state === 'Running';

/** Whether a backup succeeded, whether or not its files still exist. */
export const wasCompleted = ({ state }: Partial<BackupStatus>): boolean =>
  state === 'Succeeded' || state === 'Missing';

export const isSnapshot = ({ spec }: BackupRequest): boolean => spec.type === 'snapshot';

/** The oplog archive continues it. */
export const hasArchive = ({ status }: BackupRequest): boolean => status.continuous === true;

/** Whether a backup is a continuation. It has no files of its own, so it is no reason to take or to delete another backup. */
export const isContinuation = ({ status }: Pick<BackupRequest, 'status'>): boolean =>
  status.continues !== undefined;

export const storageOf = (
  { observed }: PlannerInput,
  name: string | undefined,
): ObservedStorage | undefined => observed.backup?.storages.get(name ?? '');

/** Why a storage cannot be used now. */
export function storageObstacle(input: PlannerInput, name: string): ProblemDraft | null {
  const storage = storageOf(input, name);
  if (storage === undefined)
    return { code: 'StorageNotFound', message: `BackupStorage ${name} does not exist; apply it` };
  if (storage.checkedAt === null)
    return { code: 'StorageUnchecked', message: `BackupStorage ${name} is being checked` };
  if (storage.problem === null) return null;
  const { reason } = storage.problem;
  const message = `BackupStorage ${name}: ${storage.problem.message}`;
  const code = codeFor('BackupReady', reason) as PlainCode | undefined;
  return code === undefined
    ? { code: 'StorageCheckFailed', message, details: { reason } }
    : { code, message };
}

export const storageNameOf = (input: PlannerInput, { spec, status }: BackupRequest): string =>
  status.storage ?? spec.storage ?? policyOf(input)?.storage ?? '';

/** Applies the results of storage checks, drills and restores. Files can come back, as when a volume is mounted again. */
export function withChecks(
  {
    uid,
    status,
    drillFailure,
    restoreFailure,
  }: Pick<BackupRequest, 'uid' | 'status' | 'drillFailure' | 'restoreFailure'>,
  storage?: Pick<NonNullable<BackupStorage['status']>, 'missing' | 'findings'>,
): Partial<BackupStatus> {
  if (!wasCompleted(status)) return status;
  const { problem: damage, continues } = storage?.findings?.find((finding) => finding.uid === uid) ?? {};
  const { problem: known, ...rest } = { ...status, ...(continues && { continues }) };
  if (storage?.missing?.includes(uid))
    return { ...rest, state: 'Missing', message: `its files are no longer at ${status.destination}` };
  const problem =
    (known?.reason === 'Inconsistent' && known) ||
    (damage && { reason: 'Damaged' as const, message: damage }) ||
    (drillFailure && { reason: 'DrillFailed' as const, message: drillFailure }) ||
    (restoreFailure && { reason: 'RestoreFailed' as const, message: restoreFailure });
  return {
    ...rest,
    state: 'Succeeded',
    ...(problem ? { problem, message: problem.message } : { message: `stored at ${status.destination}` }),
  };
}

type SnapshotStatus = NonNullable<BackupStatus['snapshot']>;

function methodStatus(copy: MethodFields): Pick<SnapshotStatus, 'method' | 'methodReason' | 'stalledWrites'> {
  const { online, ...fields } = methodFieldsOf(copy);
  return online ? { ...fields, method: 'online' } : fields;
}

function snapshotStatus(metadata: SnapshotMetadata): SnapshotStatus {
  const files = (copy: SnapshotMetadata | SnapshotPart) => {
    const { id, path, member, restoredBytes, addedBytes, lockedMillis, lastWrite } = copy;
    return {
      id,
      path,
      member,
      term: lastWrite.term,
      restoredBytes,
      addedBytes,
      lockedMillis,
      ...methodStatus(copy),
      ...measuresOf([copy]),
    };
  };
  const parts = metadata.cluster?.parts.map((part) => ({
    replicaSet: part.replicaSet,
    ...files(part),
    oplogId: part.oplogId,
  }));
  if (parts === undefined) return files(metadata);
  const others = metadata.cluster?.parts.filter(({ method }) => method !== 'reflink');
  const slowest = others?.find(({ online }) => !online) ?? others?.[0] ?? metadata.cluster?.parts[0];
  const stalledWrites = parts.some((part) => part.stalledWrites);
  return { ...files(metadata), ...methodStatus({ ...slowest, stalledWrites }), parts };
}

/** Where the data ends in the oplog, and its time of day. `job` is when the backup ran, by the control plane's clock. */
function dataPointOf(
  backup: BackupInfo,
  job: Period | undefined,
): Pick<BackupStatus, 'restoreTo' | 'oplogPosition'> {
  const { restoreTo, snapshot, finishedAt } = backup;
  const reported = snapshot?.capturedAt ?? finishedAt;
  const capturedAt = job ? Math.min(Math.max(reported, job.from), job.to) : reported;
  const isAhead = restoreTo > capturedAt + CLOCK_TOLERANCE;
  const increment = snapshot === undefined || snapshot.cluster ? 0 : snapshot.lastWrite.increment + 1;
  return {
    restoreTo: timeText(isAhead ? capturedAt - (capturedAt % SECOND) : restoreTo),
    ...((snapshot || isAhead) && { oplogPosition: `${Math.floor(restoreTo / SECOND)}:${increment}` }),
  };
}

export const succeededStatus = (backup: BackupInfo, job?: Period): Partial<BackupStatus> => ({
  state: 'Succeeded',
  ...withStoredName(backup.name),
  sizeBytes: backup.sizeBytes,
  ...dataPointOf(backup, job),
  mongodbVersion: backup.mongodbVersion,
  featureCompatibilityVersion: backup.fcv,
  replicaSets: backup.replicaSets.map(({ name }) => name),
  ...(backup.settings && { settings: backup.settings }),
  ...(backup.snapshot && { snapshot: snapshotStatus(backup.snapshot) }),
  ...(backup.snapshot?.continues && { continues: continuationStatus(backup.snapshot.continues) }),
  ...(backup.snapshot?.source.continuous && { continuous: true }),
  ...(backup.problem && { problem: { reason: 'Inconsistent', message: backup.problem } }),
});

/** The result of a backup that only a storage check has seen finish. */
export const foundInStorage = (
  input: PlannerInput,
  storage: string | undefined,
  uid: string,
): BackupInfo | undefined =>
  storageOf(input, storage)?.unreported?.find((backup) => backup.uid === uid)?.metadata;

/** A backup that was given up on can still finish. A storage check then finds its files. */
function withLateSuccess(
  input: PlannerInput,
  uid: string,
  status: Partial<BackupStatus>,
): Partial<BackupStatus> {
  const found = status.state === 'Failed' ? foundInStorage(input, status.storage, uid) : undefined;
  return found === undefined
    ? status
    : { ...status, ...succeededStatus(found), finishedAt: timeText(input.now) };
}

/** Gives each continuation the problem of the snapshot whose files it needs. */
function withProblemsOfSnapshots(backups: readonly BackupRequest[]): readonly BackupRequest[] {
  const snapshots = snapshotsOf(backups);
  return backups.map((backup) => {
    const { name, status: { problem } = {} } = snapshots.get(backup) ?? {};
    if (problem === undefined || backup.status.state !== 'Succeeded' || backup.status.problem) return backup;
    const message = `it needs snapshot ${name}: ${problem.message}`;
    return { ...backup, status: { ...backup.status, problem: { ...problem, message }, message } };
  });
}

/** Oldest first, with the results and storage checks that the objects do not show yet. */
export const backupsOf = perInput((input): readonly BackupRequest[] =>
  withSuspects(
    input,
    withProblemsOfSnapshots(
      (input.observed.backup?.backups ?? []).map((backup) => {
        const status =
          backupState(input.state).ended.find(({ uid }) => uid === backup.uid)?.status ?? backup.status;
        return withProof(input, {
          ...backup,
          status: withChecks(
            { ...backup, status: withLateSuccess(input, backup.uid, status) },
            storageOf(input, status.storage),
          ),
        });
      }),
    ),
  ),
);

export const unfinishedBackups = (input: PlannerInput): readonly BackupRequest[] =>
  backupsOf(input).filter(({ status }) => isUnfinished(status));

/** Whether a backup belongs to an earlier history: the database has since continued with other data. */
export const isEarlier = ({ state }: PlannerInput, { status }: BackupRequest): boolean =>
  (status.prefix ?? state.backupPrefix) !== state.backupPrefix;

/** Whether a backup belongs to the current history, and has files of its own. */
export const isCurrentCopy = (input: PlannerInput, backup: BackupRequest): boolean =>
  !isEarlier(input, backup) && !isContinuation(backup);

/** Successful backups whose files exist, oldest data first. */
export const allStoredBackups = perInput((input): readonly BackupRequest[] =>
  backupsOf(input)
    .filter(({ status, deleting }) => status.state === 'Succeeded' && !deleting)
    .sort((a, b) => timeOf(a.status.restoreTo) - timeOf(b.status.restoreTo)),
);

/** The stored backups of the current history, without the continuations. */
export const storedBackups = (input: PlannerInput): readonly BackupRequest[] =>
  allStoredBackups(input).filter((backup) => isCurrentCopy(input, backup));

/** The backups of `storedBackups`, and those that are `Missing`. Retention allows for their return, because a listing can be wrong. */
export const completedBackups = perInput((input): readonly BackupRequest[] =>
  backupsOf(input)
    .filter((backup) => wasCompleted(backup.status) && !backup.deleting && isCurrentCopy(input, backup))
    .sort((a, b) => timeOf(a.status.restoreTo) - timeOf(b.status.restoreTo)),
);

/** The stored backups without a known problem. */
export const goodBackups = (input: PlannerInput): readonly BackupRequest[] =>
  storedBackups(input).filter(({ status }) => status.problem === undefined);

/** The stored backups and continuations of the current history that have no known problem. */
export const startingPoints = (input: PlannerInput): readonly BackupRequest[] =>
  allStoredBackups(input).filter(
    (backup) => !isEarlier(input, backup) && backup.status.problem === undefined,
  );

/** Whether a backup was taken before the last restore or undo, so it does not lead to the writes since. Only a saved oplog would. */
export function precedesRestore(state: State, status: Partial<BackupStatus>): boolean {
  const { restoredAt = 0, epoch = 0 } = state.restore ?? {};
  // The base's time is corrected after a clock was ahead.
  const since = Math.min(restoredAt, backupState(state).base?.since ?? restoredAt);
  return storedNameOf(status) !== continuationName(epoch) && timeOf(status.startedAt) < since;
}

/** Oplog is saved only to the main storage. */
export const mainBackups = (input: PlannerInput): readonly BackupRequest[] =>
  storedBackups(input).filter(({ status }) => status.storage === input.desired.backup?.storage);

/** A storage check has looked for the backup's files since it ended. */
export function wasChecked(input: PlannerInput, { uid, status }: BackupRequest): boolean {
  const storage = storageOf(input, status.storage);
  if (storage?.unchecked?.includes(uid)) return false;
  return storage?.problem === null && (storage.checkedAt ?? 0) >= timeOf(status.finishedAt);
}

/** The backups that the saved oplog can continue. */
export function baseBackups(input: PlannerInput): readonly BackupRequest[] {
  const { base } = backupState(input.state);
  return base === null
    ? []
    : mainBackups(input).filter(
        (backup) =>
          timeOf(backup.status.startedAt) >= base.since && hasArchive(backup) === isContinuous(input),
      );
}

/** The newest snapshot without a known problem that the archive on the main storage can continue. */
export const newestSnapshot = (input: PlannerInput): BackupRequest | undefined =>
  baseBackups(input).findLast(({ status }) => status.snapshot !== undefined && status.problem === undefined);

export const hasBase = (input: PlannerInput): boolean => baseBackups(input).length > 0;

export function needsBase(input: PlannerInput): boolean {
  const { state, desired } = input;
  const restored = (state.restore?.restoredAt ?? null) !== backupState(state).coveredRestore;
  const forked =
    forksOf(state).at(-1)?.left?.next === state.backupPrefix && storedBackups(input).length === 0;
  return (
    desired.backup !== undefined &&
    (desired.backup.pitr || ((restored || forked) && !isOnDemand(input))) &&
    !hasBase(input)
  );
}

/** An automatic base backup has succeeded, and no storage check has found its files yet. */
export const awaitsBaseCheck = (input: PlannerInput): boolean =>
  hasBase(input) && (backupState(input.state).base?.attempts ?? 0) > 0;

/** The least time between two attempts at a base backup. */
export const BASE_RETRY: Millis = waitingPeriod(MINUTE);

/** How long a queued backup has had its turn. */
export const waitedFor = ({ state, now }: PlannerInput, { createdAt }: BackupRequest): Millis =>
  now - Math.max(createdAt, backupState(state).idleSince);

/** A restore or a proof has found damaged files since the last snapshot on this storage began. The next one must not reuse them unread. */
export function hasUnrepairedDamage(input: PlannerInput, storage: string): boolean {
  const snapshots = allStoredBackups(input).filter(
    (backup) => backup.status.snapshot && backup.status.storage === storage && !isEarlier(input, backup),
  );
  const lastStart = timeOf(snapshots.findLast((backup) => !isContinuation(backup))?.status.startedAt);
  // A time in the future comes from a clock that was ahead, and no snapshot would ever follow it.
  const isNew = (foundAt: Millis): boolean => lastStart < foundAt && foundAt <= input.now;
  return snapshots.some(
    ({ damageFoundAt = 0, status: { proof } }) =>
      isNew(damageFoundAt) || (proof?.cause === 'Damage' && isNew(timeOf(proof.failingSince))),
  );
}

/** Records the result of a Backup, until its object shows it. */
export function withResult(state: State, uid: string, status: Partial<BackupStatus>, now: Millis): State {
  const others = backupState(state).ended.filter((result) => result.uid !== uid);
  return withBackup(state, { ended: [...others, { uid, status: { ...status, finishedAt: timeText(now) } }] });
}

/** In the order in which they ended, without cancelled ones. */
export const finishedBackups = (input: PlannerInput): readonly BackupRequest[] =>
  backupsOf(input)
    .filter(({ status, deleting }) => !isUnfinished(status) && status.state !== 'Cancelled' && !deleting)
    .filter((backup) => isCurrentCopy(input, backup))
    .sort((a, b) => timeOf(a.status.finishedAt) - timeOf(b.status.finishedAt));

/** An unscheduled backup of the same type on the same storage counts as a run, so that a failed run can be repeated. */
export function lastGoodRun(input: PlannerInput, schedule: string): BackupRequest | undefined {
  const { schedules = [], storage: main } = input.desired.backup ?? {};
  const { type, storage = main } = schedules.find(({ name }) => name === schedule) ?? {};
  return goodBackups(input).findLast(({ spec, status }) =>
    schedules.some(({ name }) => name === spec.schedule)
      ? spec.schedule === schedule
      : spec.type === type && status.storage === storage,
  );
}

/** The last run of each schedule, if it is unusable and no good backup has replaced it. */
export function failedRuns(input: PlannerInput): readonly BackupRequest[] {
  const finished = finishedBackups(input);
  return (input.desired.backup?.schedules ?? []).flatMap(({ name }) => {
    const good = lastGoodRun(input, name);
    const last = finished.findLast((backup) => backup === good || backup.spec.schedule === name);
    return last === undefined || last === good ? [] : last;
  });
}
