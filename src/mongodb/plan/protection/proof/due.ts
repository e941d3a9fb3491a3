/** Which snapshots need a proof, and how far it replays. */

import { waitingPeriod } from '../../../../base/periods.ts';
import { hash } from '../../../../base/rng.ts';
import { DAY, HOUR, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { Proof } from '../../../../model/kinds/proof.ts';
import { meetingOf } from '../../core/activity/underWay.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { isRouter } from '../../core/topology.ts';
import { isContinuation, newestSnapshot, startingPoints, storageOf } from '../backup/catalog/backups.ts';
import { areProofsOff, hasFailedProof, isProven } from '../backup/catalog/proofs.ts';
import { endPointOf, startPointOf, timeOf } from '../backup/catalog/restorePoints.ts';
import { hasOplog } from '../backup/catalog/selection.ts';
import { automaticScheduleOf, destinationFor, destinationNames } from '../backup/destinations.ts';
import type { BackupRequest } from '../backup/types.ts';
import type { ActiveProof, Postponement } from './types.ts';

/** How much of the oplog after a new snapshot is replayed. */
const REPLAYED: Millis = 30 * SECOND;
/** A new snapshot waits this long for saved oplog. If that arrives later, the snapshot is proven again. */
const OPLOG_WAIT: Millis = waitingPeriod(MINUTE);
const SNAPSHOT_WAIT: Millis = waitingPeriod(MINUTE);
/** An older snapshot without a result is from a time without proofs. It gets one only if no later snapshot restores. */
const RECENT: Millis = DAY;
const FIRST_RETRY: Millis = waitingPeriod(MINUTE);
const LONGEST_RETRY: Millis = HOUR;
/** The longest backoff for an older snapshot's proof. Many older snapshots can share one fault, and each of their proofs is a download. */
const LONGEST_RETRY_OF_OLDER: Millis = DAY;

/** The snapshots and continuations that can be proven, oldest data first. Empty if the database runs no proofs. */
export const provableSnapshots = (input: PlannerInput): readonly BackupRequest[] =>
  input.desired.backup === undefined
    ? []
    : startingPoints(input).filter(({ status }) => status.snapshot !== undefined);

/** Identifies all that a proof of this snapshot depends on, apart from the stored files. */
export function setupOf(input: PlannerInput, backup: BackupRequest): string {
  const builds = input.state.members
    .filter((member) => !isRouter(member) && member.activated !== null && !member.lost)
    .map(({ deployedVersion, activated }) => `${deployedVersion} ${activated?.configHash}`);
  const { revision, passwordRevision } = storageOf(input, backup.status.storage) ?? {};
  const limit = input.desired.backup?.proof?.maxDownload;
  const inputs = [[...new Set(builds)].sort(), revision, passwordRevision, limit, hasOplog(backup)];
  return hash(JSON.stringify(inputs)).toString(36);
}

/** Whether a night without a snapshot awaits a proof of this one, and the archive has reached that night. */
function awaitsNightProof(input: PlannerInput, { uid, status }: BackupRequest): boolean {
  const destination = destinationFor(input, status.storage);
  const night = automaticScheduleOf(destination)?.provingSince;
  if (night === undefined || newestSnapshot(destination)?.uid !== uid) return false;
  return timeOf(status.proof?.target) < night && night <= endPointOf(status).time;
}

/** A repeated proof replays as far as the last one did, so that it meets the same fault, and vouches for as much. */
export function targetOf(
  input: PlannerInput,
  backup: BackupRequest,
): Pick<ActiveProof, 'target' | 'wholeOplog'> {
  if (!hasOplog(backup)) return { target: null };
  const { status } = backup;
  const end = endPointOf(status);
  if (awaitsNightProof(input, backup)) return { target: end, wholeOplog: true };
  const earlier = status.proof?.target;
  const limit = earlier === undefined ? startPointOf(status).time + REPLAYED : timeOf(earlier);
  return { target: end.time > limit ? { time: limit } : end, ...(earlier && { wholeOplog: true }) };
}

export function awaitsOplog({ desired, now }: PlannerInput, backup: BackupRequest): boolean {
  const { storage = '', rangeEndReason, finishedAt } = backup.status;
  const isDestination = destinationNames({ desired }).includes(storage);
  const isSaved = desired.backup?.pitr === true && isDestination && !rangeEndReason;
  return isSaved && !hasOplog(backup) && Math.abs(now - timeOf(finishedAt)) < OPLOG_WAIT;
}

/**
 * Whether a proof waits for other work, such as a backup. A continuation is the only way to
 * the current data meanwhile, so its proof waits only for a snapshot that ends soon and takes its place.
 */
export function awaitsBackup(input: PlannerInput, backup: BackupRequest): boolean {
  if (!isContinuation(backup)) return meetingOf(input, 'Proof').waitsFor !== undefined;
  return Math.abs(input.now - timeOf(backup.status.finishedAt)) < SNAPSHOT_WAIT;
}

/** The delay after the attempt that ended `at` equals the age of the fault, so it doubles each time. */
export const isRetryDue = (since: Millis, at: Millis, now: Millis, longest = LONGEST_RETRY): boolean =>
  Math.abs(now - at) >= Math.min(Math.max(at - since, FIRST_RETRY), longest);

export const postponementOf = (
  { state }: PlannerInput,
  { status }: BackupRequest,
): Postponement | undefined => state.proofs?.postponedOn?.[status.storage ?? ''];

/** Whether a proof waits after a failed attempt. A snapshot that is newer than the last attempt on its storage does not wait. */
export function isPostponed(input: PlannerInput, backup: BackupRequest): boolean {
  const { since, at } = postponementOf(input, backup) ?? {};
  if (since === undefined || at === undefined) return false;
  const finishedAt = timeOf(backup.status.finishedAt);
  return !(at < finishedAt && finishedAt <= input.now) && !isRetryDue(since, at, input.now);
}

/** `snapshots` are those of one storage, newest first. */
function dueOnStorage(input: PlannerInput, snapshots: readonly BackupRequest[]): readonly BackupRequest[] {
  const lastPassedAt = Math.max(
    0,
    ...snapshots.filter(isProven).map(({ status }) => timeOf(status.proof?.at)),
  );
  // A restore would use this snapshot, or the ones before it in the list have a fault of their own.
  const firstCandidate = snapshots.findIndex(
    ({ status }) => !hasFailedProof(status) || status.proof?.cause === 'Setup',
  );
  const mayHaveRecovered = ({ failingSince, at }: Proof, isNewest: boolean): boolean =>
    (!isNewest && lastPassedAt > timeOf(at)) ||
    isRetryDue(
      timeOf(failingSince),
      timeOf(at),
      input.now,
      isNewest ? LONGEST_RETRY : LONGEST_RETRY_OF_OLDER,
    );
  return snapshots.filter((backup, index) => {
    const { proof, finishedAt } = backup.status;
    const isNeeded = index === 0 || index === firstCandidate;
    // A continuation's files are those of a snapshot that has had its own proof.
    if (proof === undefined)
      return isNeeded || (input.now - timeOf(finishedAt) < RECENT && !isContinuation(backup));
    if (awaitsNightProof(input, backup)) return true;
    if (isNeeded && proof.setup !== setupOf(input, backup)) return true;
    return proof.state === 'Failed' && mayHaveRecovered(proof, index === 0);
  });
}

/**
 * The snapshots whose proofs are due. The newest snapshot of each storage comes first, and the
 * storages take turns, so that a failing one holds up no other.
 */
export function dueSnapshots(input: PlannerInput): readonly BackupRequest[] {
  if (areProofsOff(input)) return [];
  const byStorage = Map.groupBy(provableSnapshots(input).toReversed(), ({ status }) => status.storage);
  const lastAttempt = (snapshots: readonly BackupRequest[]): Millis =>
    Math.max(...snapshots.map((each) => postponementOf(input, each)?.at ?? timeOf(each.status.proof?.at)));
  return [...byStorage.values()]
    .sort((a, b) => lastAttempt(a) - lastAttempt(b))
    .flatMap((snapshots) => dueOnStorage(input, snapshots));
}

/** When to plan again for a proof that waits or has failed, because no event marks the end of its delay. */
export function nextProofCheck(input: PlannerInput): Millis | undefined {
  if (areProofsOff(input)) return undefined;
  const isOpen =
    dueSnapshots(input).length > 0 || provableSnapshots(input).some(({ status }) => hasFailedProof(status));
  return isOpen ? input.now + FIRST_RETRY : undefined;
}
