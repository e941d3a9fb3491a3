/** Reads the entries of a running server's oplog, byte for byte. */
import { type Document, type FindOptions, type MongoClient, Timestamp } from 'mongodb';
import { RAW_BATCHES } from '../../driver/command.ts';
import { oplogOf } from '../../driver/oplog.ts';
import { RawDocument } from '../rawDocument.ts';

const entryOf = (bytes: Uint8Array): RawDocument => new RawDocument(Buffer.from(bytes));

export async function* readEntries(
  client: MongoClient,
  filter: Document,
  options: FindOptions,
): AsyncGenerator<RawDocument> {
  for await (const bytes of oplogOf(client).find<Uint8Array>(filter, { ...RAW_BATCHES, ...options }))
    yield entryOf(bytes);
}

/** The last `limit` entries at or before `end`, oldest first. */
export async function entriesUntil(
  client: MongoClient,
  end: Timestamp,
  options: FindOptions & { readonly limit: number },
): Promise<readonly RawDocument[]> {
  const newestFirst = { ...options, sort: { $natural: -1 }, raw: true } as const;
  const found = oplogOf(client).find<Uint8Array>({ ts: { $lte: end } }, newestFirst);
  return (await found.toArray()).map(entryOf).reverse();
}

/** The entries of the transaction that ends with `ts`, newest first, as far as the oplog has them. */
export async function* transactionUntil(client: MongoClient, ts: bigint): AsyncGenerator<RawDocument> {
  for (let next = ts; next > 0n; ) {
    const bytes = await oplogOf(client).findOne<Uint8Array>({ ts: new Timestamp(next) }, { raw: true });
    if (bytes === null) return;
    const entry = entryOf(bytes);
    yield entry;
    next = entry.document('prevOpTime').uint64('ts');
  }
}
