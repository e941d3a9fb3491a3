/** The REST API's reports on slow queries, indexes and current operations. None contains a value from a query. */

import { z } from 'zod';

const text = z.string();
const number = z.number();

export const SLOW_QUERY_HOURS = 24;
export const DEFAULT_QUERY_LIMIT = 20;
export const DEFAULT_UNUSED_SECONDS = 7 * 86_400;
export const MAX_UNUSED_SECONDS = 400 * 86_400;

export const missing = z
  .array(z.object({ member: text, reason: text }))
  .describe('Members whose data is absent or incomplete.');
export type MissingMember = z.output<typeof missing>[number];

const suggestedIndex = z.object({
  name: text,
  key: text.describe('As JSON.'),
  collation: z.record(text, z.union([text, number, z.boolean()])).optional(),
  unhide: z.boolean().describe('The index exists, and is hidden.'),
});
export type SuggestedIndex = z.output<typeof suggestedIndex>;

const queryPlan = z.object({
  plan: text,
  inMemorySort: z.boolean(),
  count: number,
  meanMillis: number,
  examinedPerResult: number,
  lastSeen: text,
});
export type QueryPlan = z.output<typeof queryPlan>;

const slowQuery = z.object({
  id: text,
  namespace: text.describe('DATABASE.COLLECTION'),
  operation: text,
  shape: text.describe('Filter, sort and pipeline stages, with ? for each value.'),
  count: number.describe('Slow executions and batches. Each shard counts separately.'),
  totalMillis: number,
  p95Millis: number.describe('Accurate to 10 %.'),
  maxMillis: number,
  examinedPerResult: number.describe(
    'Documents examined per result with the latest plan. An empty result counts as one.',
  ),
  plan: text.describe('Of the latest slow execution; empty if there is none.'),
  inMemorySort: z.boolean(),
  lastSeen: text,
  plans: z
    .array(queryPlan)
    .optional()
    .describe('The slow executions by plan, latest first, if there are several plans.'),
  members: z.array(text),
  apps: z.array(text).describe('Application names of recent executions.'),
  trend: z
    .array(z.object({ count: number, totalMillis: number }))
    .optional()
    .describe(
      'One entry for each hour from the start of the period. Absent if the period has totals from a release that kept no hours.',
    ),
  suggestions: z.array(text).describe('mongosh commands that give the query an index.'),
  indexes: z.array(suggestedIndex).optional().describe('The index of each suggestion.'),
  estimate: z
    .object({ before: number, after: number })
    .optional()
    .describe('Documents examined by an execution: as logged, and at most with all suggestions.'),
  note: text.optional().describe('Why there is no suggestion.'),
});
export type SlowQuery = z.output<typeof slowQuery>;

export const slowQueryReport = z.object({
  since: text.describe('Start of the period, rounded down to the hour.'),
  queries: z.array(slowQuery).describe('By total time, descending.'),
  shapes: number.describe('Number of shapes before the limit.'),
  otherShapes: number.describe('Shapes of commands that are not queries, if they were left out.'),
  dropped: number.describe('Executions of minor shapes that the agents had no room for.'),
  missing,
});
export type SlowQueryReport = z.output<typeof slowQueryReport>;

const unusedIndex = z.object({
  namespace: text,
  name: text,
  key: text,
  usage: z
    .enum(['unused', 'unknown'])
    .describe('unknown: a member is missing, or the index has not been observed for the whole period.'),
  since: text.describe('Start of the uninterrupted observation of all members.'),
  lastUsed: text.optional().describe('When a use was last noticed, before the period.'),
  warning: text.optional().describe('The queries that fail without the index.'),
  hidden: z.boolean(),
  command: text.optional().describe('mongosh command that hides an unused index.'),
});
export type UnusedIndex = z.output<typeof unusedIndex>;

export const unusedIndexReport = z.object({
  periodSeconds: number.describe('An index that was used within this time is not listed.'),
  indexes: z.array(unusedIndex),
  missing,
});
export type UnusedIndexReport = z.output<typeof unusedIndexReport>;

export const currentOp = z.object({
  id: text,
  runningMillis: number,
  namespace: text,
  operation: text,
  shape: text,
  plan: text,
  waitingForLock: z.boolean(),
  killPending: z.boolean(),
  user: text,
  client: text,
  appName: text,
  internal: z.boolean().describe('Belongs to the server, replication, a backup or Belay; cannot be killed.'),
  transaction: z
    .object({ openMillis: number, idle: z.boolean().describe('No statement is running.') })
    .optional()
    .describe('The open transaction that the operation belongs to.'),
  indexBuild: z
    .object({ phase: text, percent: number.optional().describe('Of this phase, if it can be measured.') })
    .optional()
    .describe("The progress of the member's thread that builds indexes."),
  ended: z.boolean().optional().describe('After a kill: the member no longer reports the operation.'),
});
export type CurrentOp = z.output<typeof currentOp>;

const memberOp = currentOp.extend({ member: text });
export type MemberOp = z.output<typeof memberOp>;

export const currentOpReport = z.object({
  operations: z.array(memberOp).describe('Longest first.'),
  missing,
});
export type CurrentOpReport = z.output<typeof currentOpReport>;

export const killedOp = memberOp;
