/** Decides when the next snapshot is due on a storage whose snapshots no user has scheduled. */
import { waitingPeriod } from '../../../../base/periods.ts';
import { DAY, HOUR, MINUTE, type Millis } from '../../../../base/units.ts';
import type { SnapshotReason } from '../../../../model/kinds/prediction.ts';

const MAX_AGE: Millis = 7 * DAY;
/** A snapshot's data can be a little older than the night in which it was taken. */
const AGE_TOLERANCE: Millis = HOUR;
/** Saving less time than this is never worth a snapshot. */
const NEGLIGIBLE: Millis = 2 * MINUTE;
/** A seeded member needs the oplog since the snapshot. The rest of the oplog is left for the writes during its download. */
const SEEDING_SHARE = 0.75;
/** The least time between two snapshots for a restore time. */
const SHORTEST_PAUSE: Millis = waitingPeriod(15 * MINUTE);
/** The time until a due snapshot has begun. */
const START_DELAY: Millis = MINUTE;

/** An amount that grows with the writes since the snapshot. */
export interface Growth {
  /** At the time `countedUntil`. */
  readonly amount: number;
  readonly perDay: number;
}

export interface RestoreLimit {
  readonly maxMillis: Millis;
  /** The duration of a snapshot. */
  readonly snapshotMillis: Millis;
  /** When the last attempt at a snapshot ended. */
  readonly lastEndedAt: Millis;
}

export interface SnapshotFacts {
  readonly now: Millis;
  /** The first night that has had neither a snapshot nor a proof. Each later one is a day after it. */
  readonly night: Millis;
  /** Why no proof can stand in for a snapshot. */
  readonly obstacle: Extract<SnapshotReason, 'Break' | 'Unproven' | 'Unmeasured' | 'NewVersion'> | null;
  /** The time of the night whose proof has not passed, and will not. */
  readonly failedNight: Millis | null;
  /** The time of the newest snapshot that retention counts. */
  readonly scheduledAt: Millis;
  readonly window: Millis;
  readonly countedUntil: Millis;
  /** A restore's time without any replay. */
  readonly filesMillis: Millis;
  /** What the replay adds to it, in milliseconds. */
  readonly replay: Growth;
  /** What reading the oplog adds to the restore of one collection, in milliseconds. */
  readonly reading: Growth;
  /** The share of the fullest oplog that the writes take. It stays 0 if no member would be seeded. */
  readonly oplogShare: Growth;
  readonly limit: RestoreLimit | null;
}

/** A snapshot is due now if `at` has passed. */
export interface Due {
  readonly at: Millis;
  readonly reason: SnapshotReason;
}

const amountAt = ({ countedUntil }: SnapshotFacts, { amount, perDay }: Growth, time: Millis): number =>
  amount + (perDay * Math.max(0, time - countedUntil)) / DAY;

/** Members take snapshots for at most half of the time. */
const pauseOf = ({ snapshotMillis }: RestoreLimit): Millis => Math.max(SHORTEST_PAUSE, snapshotMillis);

/** The time from the decision until a restore can use the new snapshot. */
const leadOf = ({ snapshotMillis }: RestoreLimit): Millis => START_DELAY + snapshotMillis;

/** The shortest time that snapshots can guarantee for a restore, at the current rate of writes. */
export const shortestRestore = ({ filesMillis, replay }: SnapshotFacts, limit: RestoreLimit): Millis =>
  filesMillis + (replay.perDay * (pauseOf(limit) + leadOf(limit))) / DAY;

export const canMeet = (facts: SnapshotFacts, limit: RestoreLimit): boolean =>
  shortestRestore(facts, limit) < limit.maxMillis;

/** The longest replay that is acceptable: what a limit leaves if it can be met, and otherwise half of a restore. */
function replayBudget(facts: SnapshotFacts): Millis {
  const { limit, filesMillis } = facts;
  return limit && canMeet(facts, limit) ? limit.maxMillis - filesMillis : Math.max(filesMillis, NEGLIGIBLE);
}

/** Why the newest snapshot would not do until `time`; null if it would. */
function reasonUntil(facts: SnapshotFacts, time: Millis): SnapshotReason | null {
  const { limit, reading, scheduledAt } = facts;
  if (facts.obstacle !== null) return facts.obstacle;
  if (amountAt(facts, facts.replay, time + (limit ? leadOf(limit) : 0)) > replayBudget(facts))
    return limit ? 'RestoreTime' : 'Replay';
  // With a snapshot each night, a collection's restore reads up to one day of oplog.
  if (!limit && amountAt(facts, reading, time) > Math.max(2 * reading.perDay, reading.perDay + NEGLIGIBLE))
    return 'CollectionRestore';
  if (amountAt(facts, facts.oplogShare, time) > SEEDING_SHARE) return 'Seeding';
  // The age of a snapshot from a clock that was ahead is unknown.
  const isFromFuture = scheduledAt > facts.now + AGE_TOLERANCE;
  return isFromFuture || time - scheduledAt > Math.min(MAX_AGE, facts.window) + AGE_TOLERANCE ? 'Age' : null;
}

/** The first night after which the newest snapshot would not last until the following one. The age ends the search within a week. */
function nextNight(facts: SnapshotFacts): Due {
  const missedNights = Math.max(0, Math.floor((facts.now - facts.night) / DAY));
  for (let at = facts.night + missedNights * DAY; ; at += DAY) {
    const reason = reasonUntil(facts, at + DAY);
    if (reason !== null) return { at, reason };
  }
}

/** When a limit needs a snapshot, at any time of day. Infinite without writes. */
function limitReachedAt(facts: SnapshotFacts, limit: RestoreLimit): Millis {
  const { replay, countedUntil } = facts;
  const left = replayBudget(facts) - replay.amount;
  const reachedAt = left <= 0 ? countedUntil : countedUntil + (DAY * left) / replay.perDay;
  return Math.max(reachedAt - leadOf(limit), limit.lastEndedAt + pauseOf(limit));
}

/**
 * The next snapshot. Only a failed proof or a limit of the restore time makes one due outside the nights, so the default never
 * takes more snapshots than a nightly schedule.
 */
export function nextSnapshot(facts: SnapshotFacts): Due {
  if (facts.failedNight !== null) return { at: facts.failedNight, reason: facts.obstacle ?? 'Unproven' };
  const nightly = nextNight(facts);
  const at = facts.limit ? limitReachedAt(facts, facts.limit) : Number.POSITIVE_INFINITY;
  return at < nightly.at ? { at, reason: 'RestoreTime' } : nightly;
}

/** The usual time between two snapshots, if the writes continue at the rates in `facts`. */
export function usualInterval(facts: SnapshotFacts, canProve: boolean): Millis {
  const fresh = ({ perDay }: Growth): Growth => ({ amount: 0, perDay });
  return nextSnapshot({
    ...facts,
    ...{ now: 0, night: DAY, scheduledAt: 0, countedUntil: 0, failedNight: null },
    obstacle: canProve ? null : 'Unproven',
    replay: fresh(facts.replay),
    reading: fresh(facts.reading),
    oplogShare: fresh(facts.oplogShare),
    limit: facts.limit && { ...facts.limit, lastEndedAt: 0 },
  }).at;
}
