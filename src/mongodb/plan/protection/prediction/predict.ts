/** Predicts the times and the bytes of one storage's backups from what the database has measured. */
import { type Bytes, DAY, HOUR, MIB, type Millis, SECOND } from '../../../../base/units.ts';
import type { Prediction } from '../../../../model/kinds/prediction.ts';
import type { Replay } from '../../../../model/kinds/replay.ts';
import type { Writes } from '../../../../protocol/archive.ts';
import { timeText } from '../backup/catalog/restorePoints.ts';

const NIGHTS = 30;
export const MONTH: Millis = NIGHTS * DAY;
const RECENT_SNAPSHOTS = 3;
/** A snapshot's figures are not scaled by more than this if another will do, because a small one has mostly fixed costs. */
const LARGEST_SCALE = 4;

/** The following figures shape the estimate of a restore, and a drill then sets its scale. */
const RESTORE_OVERHEAD: Millis = 10 * SECOND;
/** The stored size of data files, against their size on the volume. */
const COMPRESSED_SHARE = 0.7;
/** The duration of a smaller upload shows the storage's latency, and not the speed of the link. */
const LARGE_UPLOAD: Bytes = 64 * MIB;
/** A restore's duration against a snapshot's, which compresses what it reads, and reads it several times. */
const RESTORE_SHARE = 0.5;
/** The assumed rate of a replay: between that of scattered updates from the disk and that of cached ones. */
const REPLAYED_PER_SECOND = 5000;
/** The same in bytes, for large documents and for entries that hold a batch of writes. */
const REPLAYED_BYTES_PER_SECOND: Bytes = 10 * MIB;

/** The duration of a shorter replay, by those rates, is mostly the start of mongod. */
const MEASURABLE_REPLAY: Millis = 10 * SECOND;

/** Whether a snapshot has stored a growth of the files by more than half. An empty journal file can be that growth, and stores little. */
const includesLoad = (snapshot: MeasuredSnapshot, previous: MeasuredSnapshot): boolean =>
  snapshot.restoredBytes > 1.5 * previous.restoredBytes && snapshot.addedBytes > MIB;
/** The change of an interval is derived only from snapshots that are at least this share of it apart. */
const SHORTEST_SHARE = 1 / 8;

interface Upload {
  readonly bytes: Bytes;
  readonly millis: Millis;
}

export interface MeasuredSnapshot {
  readonly takenAt: Millis;
  readonly millis: Millis;
  readonly holdMillis: Millis;
  readonly restoredBytes: Bytes;
  readonly addedBytes: Bytes;
  /** The upload of the spool, during which nothing is read or compressed. */
  readonly upload?: Upload | undefined;
  /** Downloaded by the snapshot's proof. */
  readonly downloadedBytes: Bytes;
}

export interface MeasuredRestore {
  readonly millis: Millis;
  readonly restoredBytes: Bytes;
  /** Undefined if an agent of 0.8.0 has run it. */
  readonly replay: Replay | undefined;
}

export interface Measurements {
  readonly storage: string;
  /** The measured snapshots, oldest first. */
  readonly snapshots: readonly MeasuredSnapshot[];
  /** The size of all stored files, if the read-back has listed them since the newest snapshot. */
  readonly storedBytes?: Bytes | undefined;
  readonly drill: MeasuredRestore | undefined;
  /** The writes of each replica set since the newest snapshot. Undefined if they are not counted. */
  readonly later: { readonly until: Millis; readonly writes: readonly Writes[] } | undefined;
  /** The writes of each replica set in a usual day. Empty without an archive, and undefined if they are not known yet. */
  readonly usualDay: readonly Writes[] | undefined;
}

export interface Policy {
  readonly snapshotsPerMonth: number;
  /** The number of snapshots that the schedules keep, whatever the window needs. */
  readonly keptBySchedules: number;
  /** Belay times the snapshots, and proves the oplog in the other nights. */
  readonly provesNights: boolean;
  /** The recovery window; 0 without one. */
  readonly window: Millis;
  readonly drillsPerMonth: number;
  /** The period of the read-back; 0 if only what the proofs leave of `proofBytes` is read back. */
  readonly readBackPeriod: Millis;
  /** The limit of each proof; 0 without proofs. */
  readonly proofBytes: Bytes;
}

/** The median. Of an even number of values it takes the lower one, because the first snapshot of a member is an exception. */
const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? 0;

const rounded = (value: number): number => Math.round(Number(value.toPrecision(2)));

/** The median of a figure of these snapshots, each scaled to the size of the newest. */
function atCurrentSize<T extends MeasuredSnapshot>(
  { snapshots }: Measurements,
  among: readonly T[],
  figureOf: (snapshot: T) => number,
): number {
  const size = snapshots.at(-1)?.restoredBytes ?? 0;
  const alike = among.filter(
    ({ restoredBytes }) => Math.max(size, restoredBytes) <= LARGEST_SCALE * Math.min(size, restoredBytes),
  );
  return median(
    (alike.length > 0 ? alike : among)
      .slice(-RECENT_SNAPSHOTS)
      .map((each) => (figureOf(each) * size) / Math.max(1, each.restoredBytes)),
  );
}

export const nextSnapshotMillis = (measured: Measurements): Millis =>
  atCurrentSize(measured, measured.snapshots, ({ millis }) => millis);

/** Predicts one storage's times and bytes. Null before the first snapshot. */
export function predict(measured: Measurements, policy: Policy): Prediction | null {
  const { storage, snapshots } = measured;
  const last = snapshots.at(-1);
  if (last === undefined) return null;
  const monthly = predictBytes(measured, last, policy);
  const skipsNights = policy.provesNights && policy.snapshotsPerMonth < NIGHTS;
  const nightly =
    monthly && skipsNights && predictBytes(measured, last, { ...policy, snapshotsPerMonth: NIGHTS });
  return {
    storage,
    snapshotMillis: rounded(nextSnapshotMillis(measured)),
    holdMillis: rounded(atCurrentSize(measured, snapshots, ({ holdMillis }) => holdMillis)),
    restore: predictRestore(measured, last),
    ...(monthly && { monthly }),
    ...(nightly && { nightly }),
  };
}

/** The time for one byte in the fastest large upload, of a spool or of a nearly full snapshot. Null without such an upload. */
function millisPerByte(snapshots: readonly MeasuredSnapshot[]): number | null {
  const spools = snapshots.flatMap(({ upload }) => upload ?? []);
  const fullSnapshots = snapshots
    .filter(({ addedBytes, restoredBytes }) => addedBytes >= (COMPRESSED_SHARE * restoredBytes) / 2)
    .map(({ addedBytes, millis }) => ({ bytes: addedBytes, millis }));
  const uploads = [...spools, ...fullSnapshots].filter(({ bytes }) => bytes >= LARGE_UPLOAD);
  return uploads.length === 0 ? null : Math.min(...uploads.map(({ bytes, millis }) => millis / bytes));
}

/** The two parts of a restore's duration. */
interface RestoreModel {
  /** For the newest snapshot, without a replay. */
  readonly filesMillis: Millis;
  /** For these writes of each replica set. */
  readonly replayMillis: (writes: readonly Writes[]) => Millis;
}

const assumedReplayMillis = ({ entries, oplogBytes }: Pick<Writes, 'entries' | 'oplogBytes'>): Millis =>
  SECOND * Math.max(entries / REPLAYED_PER_SECOND, oplogBytes / REPLAYED_BYTES_PER_SECOND);

/** A drill scales each part on its own, because the link limits the files, and the members' disks limit the replay. */
export function restoreModel(measured: Measurements): RestoreModel {
  const { snapshots, drill } = measured;
  const size = snapshots.at(-1)?.restoredBytes ?? 0;
  const link = millisPerByte(snapshots);
  const perByte =
    link === null
      ? (RESTORE_SHARE * nextSnapshotMillis(measured)) / Math.max(1, size)
      : COMPRESSED_SHARE * link;
  const filesMillis = (bytes: Bytes): Millis => RESTORE_OVERHEAD + perByte * bytes;
  const replay =
    drill?.replay && assumedReplayMillis(drill.replay) >= MEASURABLE_REPLAY ? drill.replay : undefined;
  const replayScale = replay ? replay.millis / assumedReplayMillis(replay) : 1;
  const filesScale = drill
    ? Math.max(SECOND, drill.millis - (replay?.millis ?? 0)) / filesMillis(drill.restoredBytes)
    : 1;
  return {
    filesMillis: filesScale * filesMillis(size),
    // The shards replay at the same time.
    replayMillis: (writes) => replayScale * Math.max(0, ...writes.map(assumedReplayMillis)),
  };
}

function predictRestore(measured: Measurements, last: MeasuredSnapshot): Prediction['restore'] {
  const { later, usualDay = [], drill } = measured;
  const { filesMillis, replayMillis } = restoreModel(measured);
  return {
    from: timeText(last.takenAt),
    snapshotMillis: rounded(filesMillis),
    ...(later && { countedUntil: timeText(later.until), replayMillis: rounded(replayMillis(later.writes)) }),
    millisPerHour: rounded((replayMillis(usualDay) * HOUR) / DAY),
    measuredBy: drill ? 'Drill' : 'Snapshot',
  };
}

/**
 * What a snapshot adds if it follows the previous one after this interval; undefined until a comparable one is measured. Each day
 * is taken to change the same share of the blocks, so the bytes approach those of a full snapshot.
 */
function addedAfter(measured: Measurements, interval: Millis): Bytes | undefined {
  const comparable = measured.snapshots.flatMap((snapshot, index, all) => {
    const previous = all[index - 1];
    if (previous === undefined || includesLoad(snapshot, previous)) return [];
    const span = snapshot.takenAt - previous.takenAt;
    return span >= SHORTEST_SHARE * interval ? { ...snapshot, span } : [];
  });
  if (comparable.length === 0) return undefined;
  return atCurrentSize(measured, comparable, ({ addedBytes, restoredBytes, span }) => {
    // A snapshot that has changed every block would not tell how soon it did so.
    const full = Math.max(1, COMPRESSED_SHARE * restoredBytes, addedBytes / 0.99);
    return full * (1 - (1 - addedBytes / full) ** (interval / span));
  });
}

function predictBytes(measured: Measurements, last: MeasuredSnapshot, policy: Policy): Prediction['monthly'] {
  const { snapshotsPerMonth, window, drillsPerMonth, readBackPeriod, proofBytes } = policy;
  const interval = MONTH / snapshotsPerMonth;
  const addedBytes = addedAfter(measured, interval);
  if (measured.usualDay === undefined || addedBytes === undefined) return undefined;
  const monthlyOplog = NIGHTS * measured.usualDay.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
  const oplogPerSnapshot = monthlyOplog / snapshotsPerMonth;
  const keptSnapshots = Math.max(policy.keptBySchedules, 1 + window / interval);
  const fullBytes = Math.min(last.restoredBytes, measured.storedBytes ?? last.restoredBytes);
  // The oldest snapshot needs all of its files. No later one keeps more, because a prune removes what its rounds have replaced.
  const laterSnapshots = (keptSnapshots - 1) * Math.min(addedBytes, fullBytes);
  // The oplog is kept from the last snapshot before the window, even if a schedule keeps older ones.
  const keptOplog = (monthlyOplog * window) / MONTH + oplogPerSnapshot;
  const stored = fullBytes + laterSnapshots + keptOplog;
  const provenNights = policy.provesNights ? Math.max(0, NIGHTS - snapshotsPerMonth) : 0;
  const proofCount = proofBytes > 0 ? snapshotsPerMonth + provenNights : 0;
  // On average, a night's proof follows half of the oplog between two snapshots, and reads it twice.
  const proofs = proofCount * last.downloadedBytes + provenNights * oplogPerSnapshot;
  const readBack =
    readBackPeriod > 0
      ? (stored * MONTH) / readBackPeriod
      : proofCount * Math.min(stored, Math.max(0, proofBytes - last.downloadedBytes));
  const drills = drillsPerMonth * (last.restoredBytes + oplogPerSnapshot / 2);
  // A merge downloads the oplog, and uploads it again.
  return {
    storedBytes: rounded(stored),
    uploadedBytes: rounded(snapshotsPerMonth * addedBytes + 2 * monthlyOplog),
    downloadedBytes: rounded(proofs + readBack + drills + monthlyOplog),
  };
}
