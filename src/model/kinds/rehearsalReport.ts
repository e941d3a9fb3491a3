/** What a rehearsal found. It holds query shapes, counts and error codes, and no value from a query or a document. */
import { z } from 'zod';
import type { DeepReadonly } from '../schema/fields.ts';

export const MAX_FINDINGS = 100;
export const MAX_UNCOMPARED = 50;

const count = (description: string): z.ZodNumber => z.number().describe(description);

const shape = {
  namespace: z.string().describe('Database and collection.'),
  operation: z.string().describe('The command, such as find or update.'),
  shape: z.string().describe('The query without its values.'),
};

export const FINDING_KINDS = [
  'NewError',
  'ResultChanged',
  'MoreWork',
  'NewSort',
  'UnspecifiedOrder',
  'ErrorGone',
  'LessWork',
] as const;
export type FindingKind = (typeof FINDING_KINDS)[number];

export const UNCOMPARED_REASONS = [
  'Truncated',
  'NotReplayable',
  'FailsBefore',
  'Nondeterministic',
  'TooLarge',
  'TimeLimit',
  'WorkNotCounted',
  'NoMatch',
  'KeyTaken',
] as const;
export type UncomparedReason = (typeof UNCOMPARED_REASONS)[number];

const measurement = z.object({
  documents: count('Documents returned, or matched by a write.').optional(),
  docsExamined: count('Documents examined.').optional(),
  keysExamined: count('Index keys examined.').optional(),
  plan: z.string().optional().describe('The plan summary.'),
  error: z
    .object({ code: count('Error code.'), codeName: z.string().describe('Name of the code.') })
    .optional()
    .describe('The error. Its message is omitted, because it can quote values.'),
  unfinished: z.enum(UNCOMPARED_REASONS).optional().describe('Why it did not complete on the copy.'),
});
export type Measurement = DeepReadonly<z.output<typeof measurement>>;

const finding = z.object({
  ...shape,
  kind: z.enum(FINDING_KINDS).describe('What differs.'),
  regression: z.boolean().describe('True for NewError, ResultChanged, MoreWork and NewSort.'),
  stages: z.array(z.string()).describe('The runs after the change that show the difference.'),
  samples: count('Samples of this shape.'),
  affected: count('Samples that show the difference.'),
  before: measurement.describe('The most affected sample before the change.'),
  after: measurement.describe('The same sample after the change.'),
});
export type Finding = DeepReadonly<z.output<typeof finding>>;

const effect = z.object({
  kind: z
    .enum(['UniqueAdded', 'UniqueRemoved', 'ExpiryAdded', 'ExpiryRemoved', 'WriteCost'])
    .describe('What changes.'),
  regression: z
    .boolean()
    .describe('True if documents would be deleted at once, or uniqueness or expiry ends.'),
  message: z.string().describe('The effect in one sentence.'),
});
export type Effect = DeepReadonly<z.output<typeof effect>>;

const samplingSummary = z.object({
  seconds: count('How long Belay sampled.'),
  samples: count('Distinct commands kept.'),
  warnings: z.array(z.string()).describe('Members that were not sampled, and limits that were reached.'),
});
export type SamplingSummary = DeepReadonly<z.output<typeof samplingSummary>>;

export const rehearsalReport = z.object({
  verdict: z
    .enum(['NoChange', 'Regressions', 'Failed'])
    .describe(
      'NoChange means no regression in what was compared. Failed means that too little could be compared.',
    ),
  message: z.string().describe('The verdict in one sentence.'),
  sampling: samplingSummary.describe('What was sampled.'),
  coverage: z
    .object({
      shapes: count('Query shapes sampled.'),
      comparedShapes: count('Shapes with at least one sample whose result was compared.'),
      comparedSamples: count('Samples whose result was compared.'),
      matchedNothing: count('Compared samples that matched no document before or after the change.'),
      regressedShapes: count('Shapes with a regression.'),
      improvedShapes: count('Shapes that examine at most half as much.'),
    })
    .describe('How much of the workload the verdict covers.'),
  findings: z.array(finding).max(MAX_FINDINGS).describe('Differences by query shape, regressions first.'),
  omittedFindings: count(`Findings beyond the first ${MAX_FINDINGS}.`),
  effects: z.array(effect).optional().describe('What an index change does to writes and stored documents.'),
  uncompared: z
    .array(
      z.object({
        ...shape,
        reason: z.enum(UNCOMPARED_REASONS).describe('Why the samples were not fully compared.'),
        samples: count('Samples with this reason.'),
      }),
    )
    .max(MAX_UNCOMPARED)
    .describe('Shapes with samples that could not be fully compared.'),
  omittedUncompared: count(`Such shapes beyond the first ${MAX_UNCOMPARED}.`),
});
export type RehearsalReport = DeepReadonly<z.output<typeof rehearsalReport>>;
