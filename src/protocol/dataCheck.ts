import { z } from 'zod';
import type { DrillQuery } from '../model/kinds/drill.ts';

/** Counts the matches of `query` or, without one, validates all application collections. Repeat it to poll. */
export interface CheckDataCommand {
  readonly kind: 'checkData';
  readonly requestId: string;
  readonly query?: Pick<DrillQuery, 'collection' | 'filter'>;
}

export const dataCheckSchema = z.object({
  state: z.enum(['running', 'succeeded', 'failed']),
  /** The progress or the error. */
  message: z.string().max(2_000),
  collections: z.int(),
  documents: z.number(),
});
export type DataCheck = z.output<typeof dataCheckSchema>;
