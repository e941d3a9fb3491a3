/** Whether the restore of a snapshot has read the oplog's file, or has taken its entries from the saved oplog. */
import { z } from 'zod';
import type { DeepReadonly } from '../schema/fields.ts';

export const oplogFileSchema = z.strictObject({
  skippedBytes: z
    .number()
    .describe(
      "Size of the oplog's file and the journal, if the saved oplog replaced them. 0 if all files were read.",
    ),
  reason: z.string().exactOptional().describe('Why the file was read.'),
});
export type OplogFileUse = DeepReadonly<z.output<typeof oplogFileSchema>>;
