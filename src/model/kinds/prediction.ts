/** What the backups on one storage are expected to take, in time and in bytes. */
import { z } from 'zod';
import { formatBytes, formatDuration, HOUR, type Millis } from '../../base/units.ts';
import { type DeepReadonly, timestampText } from '../schema/fields.ts';

const monthlyBytes = z.strictObject({
  storedBytes: z.number().describe('Size once the retention is reached.'),
  uploadedBytes: z.number().describe('Uploads in 30 days.'),
  downloadedBytes: z.number().describe('Downloads in 30 days, by proofs, reading back, drills and merges.'),
});

export const predictionSchema = z.strictObject({
  storage: z.string().describe('Name of the BackupStorage.'),
  snapshotMillis: z.number().describe('Duration of the next snapshot, in milliseconds.'),
  holdMillis: z.number().describe('The part of it in which a member is locked, or takes no checkpoints.'),
  restore: z
    .strictObject({
      from: timestampText().describe('Time of the newest snapshot.'),
      snapshotMillis: z.number().describe('Duration of a restore to that time, in milliseconds.'),
      countedUntil: timestampText().optional().describe('The later writes are counted until this time.'),
      replayMillis: z.number().optional().describe('What the replay of those writes adds to it.'),
      millisPerHour: z
        .number()
        .describe('What each further hour adds to it. It is 0 until the usual rate of writes is known.'),
      measuredBy: z
        .enum(['Drill', 'Snapshot'])
        .describe("Without a drill, the speed is that of the snapshots' uploads, and is a rough guess."),
    })
    .describe('Duration of a restore.'),
  monthly: monthlyBytes
    .optional()
    .describe(
      'Absent without regular snapshots, and until three days of writes and a snapshot of their changes are measured.',
    ),
  nightly: monthlyBytes
    .optional()
    .describe('The same with a snapshot each night, if Belay expects to take fewer.'),
});
export type Prediction = DeepReadonly<z.output<typeof predictionSchema>>;

const SNAPSHOT_REASONS = [
  'Break',
  'Unproven',
  'Unmeasured',
  'NewVersion',
  'RestoreTime',
  'Replay',
  'CollectionRestore',
  'Seeding',
  'Age',
] as const;
export type SnapshotReason = (typeof SNAPSHOT_REASONS)[number];

export const nextSnapshotSchema = z.strictObject({
  storage: z.string().describe('Name of the BackupStorage.'),
  at: timestampText().describe('When it is expected, at the current rate of writes.'),
  reason: z.enum(SNAPSHOT_REASONS).describe('The rule that makes it due.'),
  message: z.string().describe('That reason in words.'),
});
export type NextSnapshot = DeepReadonly<z.output<typeof nextSnapshotSchema>>;

/** The predicted time of a restore to a point. It changes all the time, so the status leaves it to its readers. */
export function restoreMillisAt({ restore }: Pick<Prediction, 'restore'>, time: Millis): Millis {
  const { snapshotMillis, replayMillis = 0, millisPerHour } = restore;
  const [from, countedUntil] = [Date.parse(restore.from), Date.parse(restore.countedUntil ?? restore.from)];
  const countedShare = time <= from ? 0 : Math.min(1, (time - from) / (countedUntil - from));
  const laterHours = Math.max(0, time - countedUntil) / HOUR;
  return Math.round(snapshotMillis + countedShare * replayMillis + laterHours * millisPerHour);
}

export const snapshotText = ({ snapshotMillis, holdMillis }: Prediction): string =>
  `${formatDuration(snapshotMillis)}, with a hold of ${formatDuration(holdMillis)}`;

export const restoreText = (prediction: Prediction, now: Millis): string =>
  formatDuration(restoreMillisAt(prediction, now)) +
  (prediction.restore.measuredBy === 'Drill' ? '' : ' (a guess until a drill has run)');

export const NOT_KNOWN_YET = 'not known yet; it needs three days of writes, and regular snapshots';

export const monthlyText = ({ monthly }: Prediction): string =>
  monthly === undefined
    ? NOT_KNOWN_YET
    : `${formatBytes(monthly.storedBytes)} stored, ${formatBytes(monthly.uploadedBytes)} uploaded, ${formatBytes(monthly.downloadedBytes)} downloaded`;

/** Compares the monthly bytes with those of a snapshot each night. Undefined if Belay takes one each night anyway. */
export function savingText({ monthly, nightly }: Prediction): string | undefined {
  if (monthly === undefined || nightly === undefined) return undefined;
  const compared = (field: keyof typeof monthly): string => {
    const percent = Math.round(100 * (monthly[field] / Math.max(1, nightly[field]) - 1));
    return `${Math.abs(percent)} % ${percent > 0 ? 'more' : 'less'}`;
  };
  return `${compared('storedBytes')} stored, ${compared('uploadedBytes')} uploaded and ${compared('downloadedBytes')} downloaded than with a snapshot each night`;
}
