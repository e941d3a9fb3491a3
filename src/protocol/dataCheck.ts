import { z } from 'zod';
import { login } from './login.ts';
import { object, text, type UnionOf } from './schema.ts';

export const dataCheckCommands = {
  /** Counts the matches of `query` or, without one, validates all application collections. Repeat it to poll. */
  checkData: {
    as: login,
    requestId: text,
    query: object({ collection: text, filter: text }).exactOptional(),
  },
};
export type CheckDataCommand = Omit<UnionOf<typeof dataCheckCommands>, 'as'>;

export const dataCheckSchema = z.object({
  state: z.enum(['running', 'succeeded', 'failed']),
  /** The progress or the error. */
  message: z.string().max(2_000),
  /** The check failed without finding anything wrong in the data, as when the disk is full. */
  inconclusive: z.boolean().optional(),
  /** Grows while the server advances within a collection. */
  progress: z.number().optional(),
  collections: z.int(),
  documents: z.number(),
});
export type DataCheck = z.output<typeof dataCheckSchema>;
