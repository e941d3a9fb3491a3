import type { z } from 'zod';
import { losses } from './losses.ts';
import { integer, list, named, object, text } from './schema.ts';

/** An error as problem+json (RFC 9457). */
export const problem = named('Problem', {
  type: text.exactOptional(),
  title: text,
  status: integer,
  code: text.describe('Machine-readable error code.'),
  detail: text.describe('Human-readable description of the error.'),
  fix: text.exactOptional().describe('Suggested fix.'),
  errors: list(object({ path: text, message: text }))
    .exactOptional()
    .describe('Validation errors in the document.'),
  losses,
});
export type ProblemDocument = z.output<typeof problem>;
