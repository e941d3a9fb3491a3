/** The bounds and the size of a running server's oplog. collections/oplog/ reads its entries. */
import type { Collection, Document, FindOneOptions, MongoClient, Timestamp } from 'mongodb';
import { type Millis, SECOND } from '../base/units.ts';
import { retry } from '../system/retry.ts';
import { codeOf, timeLimit } from './command.ts';

/** The name of the collection in the database `local`. */
export const OPLOG = 'oplog.rs';
export const STORAGE_STATS: Document = { $collStats: { storageStats: {} } };

export const oplogOf = (client: MongoClient): Collection => client.db('local').collection(OPLOG);

const CAPPED_POSITION_LOST = 136;

/** Repeats the read of one entry if the server has truncated the oplog under it, which a busy server does at any moment. */
export const despiteTruncation = <T>(read: () => Promise<T>): Promise<T> =>
  retry({ attempts: 5, pause: 0, isTemporary: (error) => codeOf(error) === CAPPED_POSITION_LOST }, read);

/** The timestamp and the term of the oldest or the newest entry, or null if the oplog is empty. */
export const oplogEdge = (
  client: MongoClient,
  edge: 'oldest' | 'newest',
  options: FindOneOptions = {},
): Promise<{ readonly ts: Timestamp; readonly t: number } | null> =>
  despiteTruncation(() =>
    oplogOf(client).findOne<{ ts: Timestamp; t: number }>(
      {},
      { ...options, sort: { $natural: edge === 'oldest' ? 1 : -1 }, projection: { ts: 1, t: 1 } },
    ),
  );

/** A scan backwards is not limited by a timestamp, so it is limited by a number. An idle server writes that many in half an hour. */
const RECENT_ENTRIES = 200;

/** The time of an application's newest write among the recent entries, or 0. Expiry by a TTL index, which has no session, is not one. */
export async function lastWriteTime(client: MongoClient, limit: Millis): Promise<Millis> {
  const byApplication = {
    op: { $ne: 'n' },
    ns: { $not: /^(config\.|admin\.(?!\$cmd))/ },
    $or: [{ op: { $ne: 'd' } }, { lsid: { $exists: true } }],
  };
  const entry = await oplogOf(client)
    .aggregate<{ ts: Timestamp }>(
      [
        { $limit: RECENT_ENTRIES },
        { $project: { ts: 1, op: 1, ns: 1, lsid: 1 } },
        { $match: byApplication },
        { $limit: 1 },
      ],
      {
        hint: { $natural: -1 },
        readPreference: 'nearest',
        readConcern: { level: 'local' },
        ...timeLimit(limit),
      },
    )
    .next();
  return (entry?.ts.t ?? 0) * SECOND;
}
