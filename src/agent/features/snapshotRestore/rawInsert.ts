/** Inserts BSON without decoding it, so that every byte is kept and memory is bounded by two batches. */
import { setImmediate as yieldToSocket } from 'node:timers/promises';
import { type Db, type Document, MongoServerError } from 'mongodb';
import type { Bytes } from '../../../base/units.ts';
import { documentSequence } from '../../../collections/documentSequence.ts';
import { bounded, systemClock } from '../../../system/clock.ts';
import { BATCH_BYTES, BATCH_DOCUMENTS, WRITE_TIMEOUT } from '../../jobs/limits.ts';

/** A socket takes a batch in pieces, one for each turn of the event loop, and reading from memory gives it no turn. */
const DOCUMENTS_PER_TURN = 100;

async function send(db: Db, command: Document, batch: Uint8Array): Promise<void> {
  const documents = documentSequence('documents', batch);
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
  // Copying each document at once lets it be collected young. One buffer is filled while the other is sent.
  let [batch, spare] = [Buffer.allocUnsafe(BATCH_BYTES), Buffer.allocUnsafe(BATCH_BYTES)];
  let [count, size, total] = [0, 0, 0];
  let sending: Promise<void> = Promise.resolve();
  const flush = async (bytes: Uint8Array = batch.subarray(0, size)): Promise<void> => {
    if (bytes.length === 0) return;
    await sending;
    inserted(total);
    total += bytes.length;
    sending = send(db, command, bytes);
    // It is awaited after the next batch has been read.
    sending.catch(() => {});
    [batch, spare, size] = [spare, batch, 0];
  };
  for await (const bytes of documents) {
    if (count++ % BATCH_DOCUMENTS === 0 || size + bytes.length > BATCH_BYTES) await flush();
    if (count % DOCUMENTS_PER_TURN === 0) await yieldToSocket();
    if (bytes.length > BATCH_BYTES) await flush(bytes);
    else {
      batch.set(bytes, size);
      size += bytes.length;
    }
  }
  await flush();
  await sending;
  return count;
}
