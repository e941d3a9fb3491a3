/** The search of a database's saved oplog. */
import type { z } from 'zod';
import { WRITE_FIELDS } from '../protocol/oplogSearch.ts';
import { flagParameter, integerParameter, routes, textParameter } from './route.ts';
import { flag, integer, list, named, object, text, timestamp } from './schema.ts';

const report = named('DestructiveWrites', {
  since: timestamp,
  until: timestamp,
  done: flag.describe(
    'If false, repeat the request with this since and until. The search pauses without requests. It begins with the newest oplog, and its items can change until it is done.',
  ),
  percent: integer.describe('How much of the period has been read.'),
  items: list(
    object({
      ...WRITE_FIELDS,
      time: timestamp,
      backup: text
        .optional()
        .describe('The snapshot to restore. Absent if no usable one precedes the position.'),
    }),
  ),
  omitted: integer.describe('At least this many more are recurring, or beyond the limit.'),
  warnings: list(text),
});
export type DestructiveWrites = z.output<typeof report>;

const MAX_TIME = 2 ** 32 * 1000;

export const OPLOG_SEARCH = routes('MongoDB', {
  // A viewer may not search, because that decrypts backups and keeps a member's host busy.
  findDestructiveWrites: {
    route: 'GET namespaces/{ns}/mongodb/{name}/destructive-writes',
    summary: 'Find drops and bursts of deletes or updates in the saved oplog, also of a deleted database',
    role: 'operator',
    query: {
      since: integerParameter(
        'In milliseconds since the epoch. Defaults to an hour before until.',
        0,
        MAX_TIME,
      ),
      until: integerParameter('Defaults to the end of the saved oplog.', 0, MAX_TIME),
      collection: textParameter('Only this DATABASE or DATABASE.COLLECTION.'),
      all: flagParameter('Include recurring writes.'),
      limit: integerParameter('Number of results. The largest of each kind are chosen.', 1, 1000, 20),
    },
    responses: { 200: ['The writes that began in the period, oldest first', report] },
  },
});
