/** Reads the entries of a running server's oplog, byte for byte. */
import { type Document, type MongoClient, Timestamp } from 'mongodb';
import type { Millis } from '../../base/units.ts';
import { LOCAL } from '../../driver/command.ts';
import { OPLOG } from '../../driver/oplog.ts';
import { eachDocument } from '../cursor.ts';
import type { RawDocument } from '../rawDocument.ts';

/** `options` are fields of `find`, and the time limit for each batch. */
export const readEntries = (
  client: MongoClient,
  filter: Document,
  { timeout, ...options }: Document & { readonly timeout?: Millis } = {},
): AsyncGenerator<RawDocument> =>
  eachDocument(client.db('local'), { find: OPLOG, filter, ...LOCAL, ...options }, { timeout });

/** The last `limit` entries at or before `end`, oldest first. */
export async function entriesUntil(
  client: MongoClient,
  end: Timestamp,
  limit: number,
): Promise<readonly RawDocument[]> {
  const newestFirst = readEntries(client, { ts: { $lte: end } }, { sort: { $natural: -1 }, limit });
  return (await Array.fromAsync(newestFirst)).reverse();
}

/** The entries of the transaction that ends with `ts`, newest first, as far as the oplog has them. */
export async function* transactionUntil(client: MongoClient, ts: bigint): AsyncGenerator<RawDocument> {
  for (let next = ts; next > 0n;) {
    const [entry] = await Array.fromAsync(readEntries(client, { ts: new Timestamp(next) }, { limit: 1 }));
    if (entry === undefined) return;
    yield entry;
    next = entry.document('prevOpTime').uint64('ts');
  }
}
