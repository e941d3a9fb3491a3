import { z } from 'zod';
import { resolveVersion } from '../mongodb/catalog.ts';
import { commonStatus, envelope } from '../schema/envelope.ts';
import {
  checkedText,
  type DeepReadonly,
  durationWithin,
  lineText,
  nameText,
  timestampText,
  wholeNumber,
} from '../schema/fields.ts';
import { isMap, type Loose } from '../schema/paths.ts';
import { applicationCollection } from './drill.ts';
import { rehearsalReport } from './rehearsalReport.ts';

const MAX_JSON_LENGTH = 4096;
const MAX_INDEX_CHANGES = 16;

function parseObject(text: string): Loose | null {
  try {
    const value: unknown = JSON.parse(text);
    return isMap(value) ? value : null;
  } catch {
    return null;
  }
}

const jsonText = (example: string, problem: (value: Loose) => string | undefined): z.ZodString =>
  checkedText(example.replaceAll('"', '\\"'), (text) => {
    if (text.length > MAX_JSON_LENGTH) return `must be at most ${MAX_JSON_LENGTH} characters`;
    const value = parseObject(text);
    return value === null ? `must be a JSON object with quoted names, such as ${example}` : problem(value);
  });

const isDirection = (value: unknown): boolean =>
  typeof value === 'string' ? value !== '' : typeof value === 'number' && value !== 0;

function keyProblem(key: Loose): string | undefined {
  const values = Object.values(key);
  if (values.length === 0 || !values.every(isDirection))
    return 'must give each field 1, -1 or an index type, such as {"status": 1}';
  // JavaScript would move such a field to the front.
  return values.length > 1 && Object.keys(key).some((field) => /^\d+$/.test(field))
    ? 'must not combine a field whose name is a number with other fields'
    : undefined;
}

const indexChange = z
  .strictObject({
    action: z.enum(['Create', 'Hide', 'Unhide', 'Drop']).describe('What to do with the index on the copy.'),
    collection: applicationCollection().describe('Collection of the index, as "db.collection".'),
    name: lineText().min(1).max(1024).optional().describe('Name of the index. Required for an existing one.'),
    key: jsonText('{"status": 1}', keyProblem)
      .optional()
      .describe('Key of the new index, as a string of JSON.'),
    options: jsonText('{"unique": true}', (options) =>
      'key' in options ? 'must not contain key, which is a field of its own' : undefined,
    )
      .optional()
      .describe('Options of the new index, as a string of Extended JSON.'),
  })
  .superRefine(({ action, name, key, options }, context) => {
    const refuse = (field: string, message: string): void =>
      context.addIssue({ code: 'custom', path: [field], message });
    if (action === 'Create')
      return key === undefined ? refuse('key', 'is required to create an index') : undefined;
    if (name === undefined) refuse('name', `is required to ${action.toLowerCase()} an index`);
    if (name === '_id_' || name === '*') refuse('name', 'must name one index other than _id_');
    if (key !== undefined) refuse('key', 'is only for action Create');
    if (options !== undefined) refuse('options', 'is only for action Create');
  });
export type IndexChange = DeepReadonly<z.output<typeof indexChange>>;

function versionProblem(text: string): string | undefined {
  const resolved = resolveVersion(text);
  return resolved.kind === 'refused' ? resolved.message : undefined;
}

const rehearsalSpec = z
  .strictObject({
    mongodbResourceRef: z
      .strictObject({ name: nameText('orders').describe('Name of the MongoDB in this namespace.') })
      .describe('The database whose commands are sampled.'),
    version: checkedText('8.0', versionProblem)
      .optional()
      .describe('Release or release series to rehearse the upgrade to. Set either this or indexes.'),
    raiseFCV: z
      .boolean()
      .optional()
      .describe('Whether to run the samples once more with the FCV of the new series. Defaults to true.'),
    indexes: z
      .array(indexChange)
      .min(1, { error: 'must not be empty' })
      .max(MAX_INDEX_CHANGES, { error: `must have at most ${MAX_INDEX_CHANGES} entries` })
      .refine((all) => new Set(all.map(({ collection }) => collection)).size <= 1, {
        error: 'must all be on one collection',
      })
      .optional()
      .describe('Index changes to rehearse together. They are made in this order.'),
    sampling: z
      .strictObject({
        duration: durationWithin('1s', '30m').default('1m').describe('How long to sample, from 1s to 30m.'),
        perSecond: wholeNumber(1, 1000)
          .default(20)
          .describe('The cost limit: how many commands each sampled member records per second.'),
        limit: wholeNumber(1, 20_000).default(5000).describe('How many samples to keep.'),
        secondaries: z
          .boolean()
          .default(false)
          .describe(
            'Whether to sample the secondaries too. Parts of their reads can then reach a physical backup.',
          ),
      })
      .prefault({})
      .describe('Limits of the sampling on the live database.'),
    host: nameText('db2')
      .optional()
      .describe('Host, or member, that holds the samples and the copy. Defaults to that of a secondary.'),
  })
  .superRefine(({ version, indexes, raiseFCV }, context) => {
    if ((version === undefined) === (indexes === undefined))
      context.addIssue({
        code: 'custom',
        path: ['version'],
        message: 'is required unless indexes is set, and not allowed with it',
      });
    if (raiseFCV !== undefined && version === undefined)
      context.addIssue({ code: 'custom', path: ['raiseFCV'], message: 'needs version' });
  });
export type RehearsalSpec = DeepReadonly<z.output<typeof rehearsalSpec>>;

const measuredIndex = z.object({
  name: z.string().describe('Name of the index.'),
  sizeBytes: z.number().describe('Its size on disk.'),
  buildMillis: z.number().optional().describe('How long its build took on the copy.'),
});
export type MeasuredIndex = DeepReadonly<z.output<typeof measuredIndex>>;

/** What the agent reports. */
export const rehearsalResult = z.object({
  report: rehearsalReport.describe('Differences by query shape, and how much was compared.'),
  dataAsOf: timestampText().optional().describe('Time of the last write in the copy.'),
  indexes: z.array(measuredIndex).optional().describe('The indexes that were changed.'),
});
export type RehearsalResult = DeepReadonly<z.output<typeof rehearsalResult>>;

const rehearsalStatus = z.strictObject({
  ...commonStatus,
  state: z
    .enum(['Waiting', 'Running', 'Succeeded', 'Failed', 'Cancelled'])
    .optional()
    .describe('Succeeded means that samples were compared. report.verdict says what was found.'),
  stage: z
    .enum(['Sampling', 'Restoring', 'Changing', 'Replaying'])
    .optional()
    .describe('Current stage of a running rehearsal.'),
  member: z.string().optional().describe('The member whose agent runs it.'),
  backup: z.string().optional().describe('The snapshot that the copy is made from.'),
  fromVersion: z.string().optional().describe('The build that the database ran.'),
  toVersion: z.string().optional().describe('The build that the copy is upgraded to.'),
  toFCV: z.string().optional().describe('The feature compatibility version that the copy is raised to.'),
  ...rehearsalResult.partial().shape,
  startedAt: timestampText().optional().describe('When it started.'),
  finishedAt: timestampText().optional().describe('When it ended.'),
});
export type RehearsalStatus = DeepReadonly<z.output<typeof rehearsalStatus>>;

export const rehearsalSchema = envelope('Rehearsal', rehearsalSpec, rehearsalStatus);
export type Rehearsal = DeepReadonly<z.output<typeof rehearsalSchema>>;

export const isRehearsalOpen = (status: Partial<RehearsalStatus> | null | undefined): boolean =>
  ['Waiting', 'Running'].includes(status?.state ?? 'Waiting');
