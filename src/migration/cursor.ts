/** Runs a command that returns a cursor, and yields its documents without decoding or copying them. */
import type { Db, Document } from 'mongodb';
import { RawDocument } from '../backup/rawDocument.ts';
import type { Bytes } from '../base/units.ts';
import { bounded, systemClock } from '../system/clock.ts';
import { BATCH_BYTES, BATCH_DOCUMENTS, COMMAND_TIMEOUT } from './limits.ts';

export const sizeOf = (documents: readonly Buffer[]): Bytes =>
  documents.reduce((sum, document) => sum + document.length, 0);

/** Requests the next batch while the caller handles the current one. Leaving the loop closes the cursor. */
export async function* rawBatches(
  db: Db,
  command: Document,
  batchBytes: Bytes = BATCH_BYTES,
): AsyncGenerator<Buffer[]> {
  // Unlike `find`, this sends the read concern as it is.
  const cursor = db.runCursorCommand(command, { raw: true });
  const nextBatch = async (): Promise<Buffer[]> =>
    (await bounded(systemClock, cursor.hasNext(), COMMAND_TIMEOUT))
      ? (cursor.readBufferedDocuments() as Buffer[])
      : [];
  let pending = nextBatch();
  try {
    for (let batch = await pending; batch.length > 0; batch = await pending) {
      const fitting = Math.floor((batchBytes * batch.length) / sizeOf(batch));
      cursor.setBatchSize(Math.max(1, Math.min(BATCH_DOCUMENTS, fitting)));
      pending = nextBatch();
      pending.catch(() => {});
      yield batch;
    }
  } finally {
    // The server also closes an abandoned cursor, so the caller does not wait for this.
    void pending.finally(() => cursor.close()).catch(() => {});
  }
}

/** All documents of a cursor whose size is known to be small. */
export async function rawDocuments(db: Db, command: Document): Promise<RawDocument[]> {
  const all: RawDocument[] = [];
  for await (const batch of rawBatches(db, command))
    for (const bytes of batch) all.push(new RawDocument(bytes));
  return all;
}
