/** The search of a database's saved oplog. */

import type { z } from 'zod';
import { historySchema } from '../model/kinds/continuation.ts';
import { CHANGE_FIELDS, COUNT_FIELDS, WRITE_FIELDS } from '../protocol/oplogSearch.ts';
import { flagParameter, integerParameter, routes, textParameter } from './route.ts';
import { flag, integer, list, named, object, text, timestamp } from './schema.ts';

const ITEM_FIELDS = {
  ...WRITE_FIELDS,
  time: timestamp,
  history: historySchema.exactOptional(),
  backup: text.optional().describe('The snapshot to restore. Absent if no usable one precedes the position.'),
};
const item = object({
  ...ITEM_FIELDS,
  inRun: flag.exactOptional().describe('It is part of one of the runs.'),
});
export type WriteItem = z.output<typeof item>;

const { namespace, count, position, time } = ITEM_FIELDS;
const run = object({
  ...ITEM_FIELDS,
  collections: list(object({ namespace, count, position, time })).describe(
    'In the order of their first writes.',
  ),
  complete: flag.describe('If false, collections with too few writes for a burst may be missing.'),
});
export type WriteRun = z.output<typeof run>;
/** A run, or a write outside the runs. */
export type WriteRow = WriteItem & Partial<WriteRun>;

const swap = object({
  restore: text.describe('The name of the Restore.'),
  namespaces: list(text),
  time,
  position,
  endPosition: text.describe('A restore to this oplog position has all of its effects.'),
});
export type SwapRow = z.output<typeof swap>;

const report = named('DestructiveWrites', {
  since: timestamp,
  until: timestamp,
  done: flag.describe(
    'If false, repeat the request with this since and until. The search pauses without requests. It begins with the newest oplog, and its items can change until it is done.',
  ),
  percent: integer.describe('How much of the period has been read.'),
  items: list(item),
  runs: list(run).describe(
    'Similar writes to several collections. A run has the fields of its first write, and the count of all.',
  ),
  swaps: list(swap)
    .exactOptional()
    .describe('The Restores that replaced collections. Their writes are not among the items.'),
  omitted: integer.describe('At least this many more are recurring, or beyond the limit.'),
  recurring: integer.describe('How many of those are recurring.'),
  cut: object({ rows: integer, earliest: timestamp })
    .exactOptional()
    .describe('The runs and single writes that are beyond the limit.'),
  warnings: list(text),
});
export type DestructiveWrites = z.output<typeof report>;

const writes = named('Writes', {
  since: timestamp,
  until: timestamp,
  done: flag.describe('If false, the lists are incomplete. Repeat the request with this since and until.'),
  percent: integer.describe('How much of the period has been read.'),
  collections: list(object({ ...COUNT_FIELDS, firstTime: timestamp, lastTime: timestamp })).describe(
    'By name. The numbers count documents, or the buckets of a time series collection.',
  ),
  changes: list(object({ ...CHANGE_FIELDS, time: timestamp })).describe('Oldest first.'),
  warnings: list(text),
});
export type Writes = z.output<typeof writes>;

const MAX_TIME = 2 ** 32 * 1000;

const SCOPE = {
  since: integerParameter('In milliseconds since the epoch. Defaults to an hour before until.', 0, MAX_TIME),
  until: integerParameter('Defaults to the end of the saved oplog.', 0, MAX_TIME),
  collection: textParameter('Only this DATABASE or DATABASE.COLLECTION.'),
};

export const OPLOG_SEARCH = routes('MongoDB', {
  // A viewer may not search, because that decrypts backups and keeps a member's host busy.
  findDestructiveWrites: {
    route: 'GET namespaces/{ns}/mongodb/{name}/destructive-writes',
    summary: 'Find drops and bursts of deletes or updates in the saved oplog, also of a deleted database',
    role: 'operator',
    query: {
      ...SCOPE,
      all: flagParameter('Include recurring writes.'),
      limit: integerParameter(
        'Number of items, and of runs and single writes. The largest of each kind are chosen.',
        1,
        1000,
        20,
      ),
    },
    responses: { 200: ['The writes that began in the period, oldest first', report] },
  },
  listWrites: {
    route: 'GET namespaces/{ns}/mongodb/{name}/writes',
    summary:
      'Count the writes in the saved oplog, and list the changes to users, roles, indexes and collections',
    role: 'operator',
    query: SCOPE,
    responses: { 200: ['The writes of the period. Changes to users and roles ignore collection', writes] },
  },
});
