/** The examples in the preview of a revert. They have values of documents, so they are in no report and no status. */
import type { z } from 'zod';
import { object, text } from './schema.ts';

export const MAX_REVERT_EXAMPLES = 10;

/** The values are Extended JSON, and long ones are cut. */
export const revertExample = object({
  namespace: text,
  id: text,
  field: text.describe('Empty for a whole document.'),
  before: text.nullable().describe('The value that would return. Null if it was absent.'),
  after: text.nullable().describe('The value that the write left. Null if it removed it.'),
});
export type RevertExample = z.output<typeof revertExample>;
