/** Collects the facts from which `nextSnapshot` decides for one destination. */
import { CLOCK_TOLERANCE } from '../../../../base/uncertainTimes.ts';
import { DAY, HOUR, MIB, type Millis } from '../../../../base/units.ts';
import { seriesOf } from '../../../../model/index.ts';
import { flattenConfig } from '../../../../model/mongodb/managedKeys.ts';
import { millisOf } from '../../../../model/schema/quantity.ts';
import type { Writes } from '../../../../protocol/archive.ts';
import { lacks, upgradeAdvice } from '../../../../protocol/features.ts';
import { primaryOf } from '../../core/interpret.ts';
import { WORTH_SEEDING } from '../../core/limits.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
import { componentOf, isRouter } from '../../core/topology.ts';
import { archiveObstacle, failureIn, lagLimit } from '../backup/archive/archive.ts';
import { failedRuns, finishedBackups, isSnapshot, newestSnapshot } from '../backup/catalog/backups.ts';
import { areProofsOff } from '../backup/catalog/proofs.ts';
import { rangeEndOf } from '../backup/catalog/ranges.ts';
import { timeOf, uncertainPeriodsOf } from '../backup/catalog/restorePoints.ts';
import { automaticScheduleOf, type Destination } from '../backup/destinations.ts';
import { backedUpSets } from '../backup/state.ts';
import type { BackupRequest, ScheduleState } from '../backup/types.ts';
import { postponementOf } from '../proof/due.ts';
import { measurementsOn, snapshotsOn } from './measurements.ts';
import type { Growth, SnapshotFacts } from './nextSnapshot.ts';
import { type Measurements, nextSnapshotMillis, restoreModel } from './predict.ts';
import { reachesBackTo, writeLogsOf } from './writes.ts';

/** A night's proof that has not passed within this time, besides the delay of the archive, has failed. */
const PROOF_LIMIT: Millis = HOUR;
/** A rate is not taken from a shorter time than this, in which one burst would decide it. */
const SHORTEST_SPAN: Millis = HOUR;
const CONSTANT: Growth = { amount: 0, perDay: 0 };

interface Obstacle {
  readonly reason: NonNullable<SnapshotFacts['obstacle']>;
  readonly message: string;
}

export const storageName = ({ desired }: Destination): string => desired.backup?.storage ?? '';

/** Why the archive does not lead from this snapshot to the present; null if it does. */
function breakAfter(input: Destination, snapshot: BackupRequest): string | null {
  const range = rangeEndOf(input, snapshot);
  if (range.rangeEndReason !== undefined) return 'the restorable range has ended';
  if (failureIn(archiveObstacle(input)) !== null) return 'the oplog archive is behind';
  if (uncertainPeriodsOf(range).length > 0) return 'a clock was wrong since the last one';
  if (failedRuns(input).some(isSnapshot)) return 'the last one has failed';
  return snapshot.status.suspect === undefined ? null : 'the last one may have damaged files';
}

/** Says which agent cannot count the writes and prove them; null if all can. */
export function outdatedAgent({ all }: PlannerInput): string | null {
  const outdated = all.find(({ member, facts }) => !isRouter(member) && lacks(facts, 'replayProofs'));
  return outdated ? upgradeAdvice(outdated.member.host, 'replayProofs') : null;
}

/** Why no proof would replay the oplog after this snapshot; null if one would. */
function proofObstacle(input: Destination, { status }: BackupRequest): string | null {
  if (areProofsOff(input)) return 'spec.backup.proof.enabled is false';
  const isProven = status.proof?.state === 'Proven';
  return outdatedAgent(input) ?? (isProven ? null : 'no proof has restored data from the last one');
}

/** Whether proofs are expected to stand in for snapshots, although the newest snapshot may still await its own. */
export function canProve(input: Destination): boolean {
  const tested = snapshotsOn(input, storageName(input)).findLast(({ status }) => status.proof !== undefined);
  return tested !== undefined && proofObstacle(input, tested) === null;
}

/** Why a proof cannot stand in for a new snapshot; null if it can. */
export function obstacleOf(input: Destination): Obstacle | null {
  const snapshot = newestSnapshot(input);
  if (snapshot === undefined) return { reason: 'Break', message: 'no snapshot leads to the latest writes' };
  const { mongodbVersion = '', restoreTo } = snapshot.status;
  const hasOtherSeries = input.state.members.some(
    ({ deployedVersion }) => deployedVersion && seriesOf(deployedVersion) !== seriesOf(mongodbVersion),
  );
  const isCounted = writeLogsOf(input)?.every((log) => reachesBackTo(log, timeOf(restoreTo)));
  const obstacles = [
    ['Break', breakAfter(input, snapshot)],
    ['Unproven', proofObstacle(input, snapshot)],
    ['NewVersion', hasOtherSeries && 'the last one is from another release series'],
    ['Unmeasured', !isCounted && 'the writes since the last one are not counted'],
  ] as const;
  return obstacles.flatMap(([reason, message]) => (message ? { reason, message } : []))[0] ?? null;
}

/** Whether the proof that this night awaits has ended without reaching it, or is overdue. */
function hasFailed(input: Destination, night: Millis): boolean {
  const snapshot = newestSnapshot(input);
  if (snapshot === undefined) return true;
  const hasEnded = timeOf(snapshot.status.proof?.target) >= night;
  const wasGivenUp = (postponementOf(input, snapshot)?.at ?? 0) >= night;
  return hasEnded || wasGivenUp || Math.abs(input.now - night) > PROOF_LIMIT + lagLimit(input);
}

/** The size of a replica set's oplog, and the time for which it keeps entries beyond that. The size is unknown without a primary. */
export function oplogOf(input: PlannerInput, set: ReplicaSetState): { bytes: number; retention: Millis } {
  const config = new Map(flattenConfig(componentOf(input.desired, set)?.mongodConfig ?? {}));
  const sizeMB = primaryOf(input.all.filter(({ member }) => member.replicaSet === set.name))?.database?.oplog
    ?.sizeMB;
  return {
    bytes: sizeMB ? sizeMB * MIB : Number.POSITIVE_INFINITY,
    retention: Number(config.get('storage.oplogMinRetentionHours') ?? 0) * HOUR,
  };
}

/** How a cost of the writes since the newest snapshot grows. Until the usual day is known, it grows as it has so far. */
function growthOf(
  { snapshots, later, usualDay }: Measurements,
  costOf: (writes: readonly Writes[]) => number,
): Growth {
  if (later === undefined) return CONSTANT;
  const amount = costOf(later.writes);
  const span = Math.max(SHORTEST_SPAN, later.until - (snapshots.at(-1)?.takenAt ?? 0));
  return { amount, perDay: usualDay ? costOf(usualDay) : (amount * DAY) / span };
}

/** How much of the fullest oplog a seeded member would need. Any storage's snapshot seeds, so the main one's is enough. */
function oplogShareOf(input: Destination, measured: Measurements): Growth {
  const { initialSync } = input.desired;
  const last = measured.snapshots.at(-1);
  const isSeeded =
    initialSync === 'Snapshot' || (initialSync === 'Auto' && (last?.restoredBytes ?? 0) >= WORTH_SEEDING);
  if (!isSeeded || input.copy !== undefined) return CONSTANT;
  const oplogs = backedUpSets(input).map((set) => oplogOf(input, set));
  const bySize = growthOf(measured, (writes) =>
    Math.max(...writes.map(({ oplogBytes }, index) => oplogBytes / (oplogs[index]?.bytes ?? Infinity))),
  );
  const retention = Math.min(...oplogs.map((oplog) => oplog.retention));
  if (retention === 0 || DAY / retention >= bySize.perDay) return bySize;
  const age = (measured.later?.until ?? 0) - (last?.takenAt ?? 0);
  return { amount: age / retention, perDay: DAY / retention };
}

/** The restore of a collection reads the oplog twice, at the speed that the last proof has measured. */
function readingOf(input: Destination, measured: Measurements): Growth {
  const { wholeOplog } =
    snapshotsOn(input, storageName(input)).findLast(({ status }) => status.proof?.wholeOplog?.readMillis)
      ?.status.proof ?? {};
  // That proof has downloaded the oplog twice too.
  const perByte = (2 * (wholeOplog?.readMillis ?? 0)) / Math.max(MIB, (wholeOplog?.downloadedBytes ?? 0) / 2);
  return growthOf(
    measured,
    (writes) => perByte * writes.reduce((sum, { storedBytes }) => sum + storedBytes, 0),
  );
}

function limitOf(
  input: Destination,
  measured: Measurements,
  { ranAt = 0 }: ScheduleState,
): SnapshotFacts['limit'] {
  const maxMillis = millisOf(input.desired.backup?.maxRestoreTime);
  if (maxMillis === 0 || input.copy !== undefined || measured.snapshots.length === 0) return null;
  const endedAt = timeOf(finishedBackups(input).findLast(isSnapshot)?.status.finishedAt);
  // A time from a clock that was ahead must not put off the next snapshot.
  const times = [ranAt, endedAt].filter((time) => time <= input.now + CLOCK_TOLERANCE);
  return { maxMillis, snapshotMillis: nextSnapshotMillis(measured), lastEndedAt: Math.max(0, ...times) };
}

/** Undefined if only the user's schedules take this destination's snapshots. */
export function snapshotFacts(input: Destination): SnapshotFacts | undefined {
  const schedule = automaticScheduleOf(input);
  if (schedule === undefined) return undefined;
  const { provingSince } = schedule;
  const measured = measurementsOn(input, storageName(input));
  const { filesMillis, replayMillis } = restoreModel(measured);
  const obstacle = obstacleOf(input)?.reason ?? null;
  const isLost = provingSince !== undefined && (obstacle !== null || hasFailed(input, provingSince));
  // A snapshot on demand may be deleted at any time.
  const scheduled = snapshotsOn(input, storageName(input)).findLast(
    ({ spec }) => spec.schedule !== undefined,
  );
  return {
    now: input.now,
    night: schedule.next,
    obstacle,
    failedNight: isLost ? Math.min(provingSince, input.now) : null,
    scheduledAt: timeOf(scheduled?.status.restoreTo),
    window: input.desired.backup?.continuous?.window ?? 0,
    countedUntil: measured.later?.until ?? input.now,
    filesMillis,
    replay: growthOf(measured, replayMillis),
    reading: readingOf(input, measured),
    oplogShare: oplogShareOf(input, measured),
    limit: limitOf(input, measured, schedule),
  };
}
