/** The bounds and the size of a running server's oplog. collections/oplog/ reads its entries. */
import type { Collection, Document, FindOneOptions, MongoClient, Timestamp } from 'mongodb';

/** The name of the collection in the database `local`. */
export const OPLOG = 'oplog.rs';
export const STORAGE_STATS: Document = { $collStats: { storageStats: {} } };

export const oplogOf = (client: MongoClient): Collection => client.db('local').collection(OPLOG);

/** The timestamp and the term of the oldest or the newest entry, or null if the oplog is empty. */
export const oplogEdge = (
  client: MongoClient,
  edge: 'oldest' | 'newest',
  options: FindOneOptions = {},
): Promise<{ readonly ts: Timestamp; readonly t: number } | null> =>
  oplogOf(client).findOne<{ ts: Timestamp; t: number }>(
    {},
    { ...options, sort: { $natural: edge === 'oldest' ? 1 : -1 }, projection: { ts: 1, t: 1 } },
  );
