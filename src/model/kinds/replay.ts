/** How long the restore of a snapshot took to replay the saved oplog. It gives the predictions the database's own rate. */
import { z } from 'zod';
import type { DeepReadonly } from '../schema/fields.ts';

export const replaySchema = z
  .strictObject({
    entries: z.number().describe('Number of oplog entries.'),
    oplogBytes: z.number().describe('Their size.'),
    millis: z.number().describe('Time to download and apply them, in milliseconds.'),
  })
  .describe('The replay of the saved oplog, on the member that took longest.');
export type Replay = DeepReadonly<z.output<typeof replaySchema>>;
