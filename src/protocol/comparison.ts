/** The comparison of a primary with its backup storage, which shows whether the members started from outdated data. */
import { z } from 'zod';
import { list, number, object, text } from './schema.ts';

export const comparisonFacts = object({
  /** The `storageLocation` of the archive's goal. */
  location: text,
  /** A `failed` comparison is retried. A single failure is not reported. */
  state: z.enum(['pending', 'failed', 'done']),
  /** Redacted. */
  error: text.exactOptional(),
  /** Present if the archive has writes that the primary's oplog lacks. */
  lostWrites: object({
    /** The election term in which the archive of those writes ends. */
    term: number,
    /** The second of the last one's timestamp. */
    lastAt: number,
    /** When the archive continued with the outdated data, if it has. */
    replacedAt: number.exactOptional(),
  }).exactOptional(),
  /** The names of the directories in which the database continued while these members were down. */
  laterDirectories: list(text).exactOptional(),
});
export type ComparisonFacts = z.output<typeof comparisonFacts>;
