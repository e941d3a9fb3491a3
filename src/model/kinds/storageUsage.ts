/** The size of the backups on a storage, and how fast it changes. */

import { z } from 'zod';
import { type Bytes, DAY, type Millis } from '../../base/units.ts';
import { type DeepReadonly, timestampText } from '../schema/fields.ts';

/** The number of daily samples. A week evens out the weekend and the deletion of old snapshots. */
const SAMPLES = 8;

export const storageUsageSchema = z.strictObject({
  bytes: z.number().describe('Size of the known backups and their oplog, without earlier versions of files.'),
  dailyGrowthBytes: z
    .number()
    .optional()
    .describe('Mean change per day, over up to a week. Absent on the first day.'),
  samples: z
    .array(
      z.strictObject({
        at: timestampText().describe('Time of the check.'),
        bytes: z.number().describe('The size then.'),
      }),
    )
    .describe('One earlier size for each day, oldest first.'),
});
export type StorageUsage = DeepReadonly<z.output<typeof storageUsageSchema>>;

/** Adds a sample of the storage's size. Samples from a clock that was ahead are dropped. */
export function nextUsage(before: StorageUsage | undefined, bytes: Bytes, now: Millis): StorageUsage {
  const age = ({ at }: { readonly at: string }): Millis => now - Date.parse(at);
  const past = before?.samples.filter((sample) => age(sample) >= 0) ?? [];
  const samples = past.every((sample) => age(sample) >= DAY)
    ? [...past, { at: new Date(now).toISOString(), bytes }].slice(-SAMPLES)
    : past;
  // The first backup is no growth.
  const oldest = samples.find((sample) => sample.bytes > 0 && age(sample) >= DAY);
  const growth = oldest && { dailyGrowthBytes: Math.round(((bytes - oldest.bytes) * DAY) / age(oldest)) };
  return { bytes, ...growth, samples };
}
