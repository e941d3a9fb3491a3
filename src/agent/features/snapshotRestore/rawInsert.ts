/** Inserts BSON without decoding it, so that every byte is kept and memory is bounded by two batches. */
import { type Db, type Document, MongoServerError } from 'mongodb';
// @ts-expect-error The driver publishes no types for its internal modules.
import * as wire from 'mongodb/lib/cmap/commands.js';
import type { Bytes } from '../../../base/units.ts';
import { bounded, systemClock } from '../../../system/clock.ts';
import { BATCH_BYTES, BATCH_DOCUMENTS, WRITE_TIMEOUT } from '../../jobs/limits.ts';

/** The driver has no public way to send raw documents. It uses this class for `bulkWrite`. */
const { DocumentSequence } = wire as {
  readonly DocumentSequence: new (field: string) => { push(document: null, bytes: Uint8Array): number };
};

async function send(db: Db, command: Document, batch: readonly Uint8Array[]): Promise<void> {
  const documents = new DocumentSequence('documents');
  for (const bytes of batch) documents.push(null, bytes);
  const reply = await bounded(systemClock, db.command({ ...command, documents }), WRITE_TIMEOUT);
  const error = reply['writeErrors']?.[0] ?? reply['writeConcernError'];
  if (error) throw new MongoServerError(error);
}

/** `command` is an `insert` without its documents. Returns their number. */
export async function insertRaw(
  db: Db,
  command: Document,
  documents: AsyncIterable<Uint8Array>,
  inserted: (total: Bytes) => void = () => {},
): Promise<number> {
  let batch: Uint8Array[] = [];
  let [count, size, total] = [0, 0, 0];
  let sending: Promise<void> = Promise.resolve();
  const flush = async (): Promise<void> => {
    await sending;
    inserted(total);
    total += size;
    sending = send(db, command, batch);
    // It is awaited after the next batch has been read.
    sending.catch(() => {});
    [batch, size] = [[], 0];
  };
  for await (const bytes of documents) {
    batch.push(bytes);
    size += bytes.length;
    count++;
    if (size >= BATCH_BYTES || batch.length >= BATCH_DOCUMENTS) await flush();
  }
  if (batch.length > 0) await flush();
  await sending;
  return count;
}
