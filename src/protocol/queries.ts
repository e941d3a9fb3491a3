/** The REST API's reports on slow queries, indexes and current operations. None contains a value from a query. */
import { z } from 'zod';

const text = z.string();
const number = z.number();

export const SLOW_QUERY_HOURS = 24;
export const DEFAULT_QUERY_LIMIT = 20;

const missing = z
  .array(z.object({ member: text, reason: text }))
  .describe('Members whose data is absent or incomplete.');
export type MissingMember = z.output<typeof missing>[number];

const slowQuery = z.object({
  id: text,
  namespace: text.describe('DATABASE.COLLECTION'),
  operation: text,
  shape: text.describe('Filter, sort and pipeline stages, with ? for each value.'),
  count: number.describe('Slow executions and batches. Each shard counts separately.'),
  totalMillis: number,
  p95Millis: number.describe('Accurate to 10 %.'),
  maxMillis: number,
  examinedPerResult: number.describe('Documents examined per result. An empty result counts as one.'),
  plan: text.describe('Of the latest slow execution; empty if there is none.'),
  inMemorySort: z.boolean(),
  lastSeen: text,
  members: z.array(text),
  suggestions: z.array(text).describe('mongosh commands that give the query an index.'),
  note: text.optional().describe('Why there is no suggestion.'),
});
export type SlowQuery = z.output<typeof slowQuery>;

export const slowQueryReport = z.object({
  since: text.describe('Start of the period, rounded down to the hour.'),
  queries: z.array(slowQuery).describe('By total time, descending.'),
  shapes: number.describe('Number of shapes before the limit.'),
  dropped: number.describe('Executions of minor shapes that the agents had no room for.'),
  missing,
});
export type SlowQueryReport = z.output<typeof slowQueryReport>;

const unusedIndex = z.object({
  namespace: text,
  name: text,
  key: text,
  usage: z.enum(['unused', 'unknown']).describe('unknown: a missing member may use it.'),
  since: text.describe('Latest start of a counter. A restart resets the counters of a member.'),
  hidden: z.boolean(),
  command: text.optional().describe('mongosh command that hides an unused index.'),
});
export type UnusedIndex = z.output<typeof unusedIndex>;

export const unusedIndexReport = z.object({ indexes: z.array(unusedIndex), missing });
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

/** The plan, as tables show it. */
export const planText = ({ plan, inMemorySort }: SlowQuery): string =>
  `${plan}${inMemorySort ? ' + SORT' : ''}` || '–';

export function stateOf({ internal, killPending, waitingForLock }: CurrentOp): string {
  if (killPending) return 'killing';
  if (waitingForLock) return 'waiting for lock';
  return internal ? 'internal' : 'running';
}
