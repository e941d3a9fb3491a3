/** Appends entries to the oplog of a standalone mongod. Every byte is kept, and memory is bounded by two batches. */
import { setImmediate as yieldToSocket } from 'node:timers/promises';
import { BSON, type Db, type Document, MongoServerError } from 'mongodb';
import { type Bytes, MIB } from '../../base/units.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import { BATCH_DOCUMENTS, RESTORE_BATCH_BYTES, RESTORE_WRITE_TIMEOUT } from '../limits.ts';
import { RawDocument } from '../rawDocument.ts';
import { rawArray } from '../write.ts';

/** A socket takes a batch in pieces, one for each turn of the event loop, and reading from memory gives it no turn. */
const DOCUMENTS_PER_TURN = 100;

const MAX_USER_DOCUMENT: Bytes = 16 * MIB;

/**
 * Early patch releases of 6.0 and 7.0 cannot be told to insert a document over the size limit. Their test command `godinsert`
 * does not check it. Returns false if the server lacks that command too, or if decoding would alter the document.
 */
async function insertUnchecked(db: Db, command: Document, document: Buffer): Promise<boolean> {
  const fields = new RawDocument(document).fields();
  if (!document.equals(BSON.serialize(fields))) return false;
  const unchecked = db.command({ godinsert: command['insert'], obj: fields });
  return bounded(systemClock, unchecked, RESTORE_WRITE_TIMEOUT).then(
    () => true,
    (error: unknown) => (error instanceof MongoServerError ? false : Promise.reject(error)),
  );
}

async function send(db: Db, command: Document, batch: Buffer): Promise<void> {
  const documents = rawArray('documents', batch);
  const reply = await bounded(systemClock, db.command({ ...command, ...documents }), RESTORE_WRITE_TIMEOUT);
  const error = reply['writeErrors']?.[0];
  if (!error) return;
  const isInserted = batch.length > MAX_USER_DOCUMENT && (await insertUnchecked(db, command, batch));
  if (!isInserted) throw new MongoServerError(error);
}

/** `command` is an `insert` without its documents. Returns their number. */
export async function insertRaw(
  db: Db,
  command: Document,
  documents: AsyncIterable<Buffer>,
): Promise<number> {
  // Copying each document at once lets it be collected young. One buffer is filled while the other is sent.
  let [batch, spare] = [Buffer.allocUnsafe(RESTORE_BATCH_BYTES), Buffer.allocUnsafe(RESTORE_BATCH_BYTES)];
  let [count, size] = [0, 0];
  let sending: Promise<void> = Promise.resolve();
  const flush = async (bytes: Buffer = batch.subarray(0, size)): Promise<void> => {
    if (bytes.length === 0) return;
    await sending;
    sending = send(db, command, bytes);
    // It is awaited after the next batch has been read.
    sending.catch(() => {});
    [batch, spare, size] = [spare, batch, 0];
  };
  for await (const bytes of documents) {
    if (count++ % BATCH_DOCUMENTS === 0 || size + bytes.length > RESTORE_BATCH_BYTES) await flush();
    if (count % DOCUMENTS_PER_TURN === 0) await yieldToSocket();
    if (bytes.length > RESTORE_BATCH_BYTES) await flush(bytes);
    else {
      batch.set(bytes, size);
      size += bytes.length;
    }
  }
  await flush();
  await sending;
  return count;
}
