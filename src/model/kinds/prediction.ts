/** What the backups on one storage are expected to take, in time and in bytes. */
import { z } from 'zod';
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
