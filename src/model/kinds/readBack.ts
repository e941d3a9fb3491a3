/** Belay reads the stored files of snapshots and of the oplog archive back in rounds, and checks their hashes. */
import { z } from 'zod';
import { type DeepReadonly, timestampText } from '../schema/fields.ts';

export const readBackSummarySchema = z.strictObject({
  storage: z.string().describe('Name of the BackupStorage.'),
  since: timestampText().describe('When the latest round began.'),
  readBytes: z.number().describe('The stored bytes that have had their turn in that round.'),
  totalBytes: z.number().describe('The size of the snapshots and of the oplog archive on the storage.'),
  completeSince: timestampText()
    .optional()
    .describe('Every file that existed at this time has been read since. Absent until a round has ended.'),
  suspectFiles: z.number().describe('The number of files that read wrong at the last attempt.'),
});
export type ReadBackSummary = DeepReadonly<z.output<typeof readBackSummarySchema>>;
