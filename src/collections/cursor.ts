/** Runs a command that returns a cursor, and yields its documents without decoding or copying them. */
import type { Db, Document, RunCommandCursor } from 'mongodb';
import type { Bytes } from '../base/units.ts';
import { bounded, systemClock } from '../system/clock.ts';
import { BATCH_BYTES, BATCH_DOCUMENTS, COMMAND_TIMEOUT } from './limits.ts';
import { RawDocument } from './rawDocument.ts';

export const inTime = <T>(answer: Promise<T>): Promise<T> => bounded(systemClock, answer, COMMAND_TIMEOUT);

export const sizeOf = (documents: readonly Buffer[]): Bytes =>
  documents.reduce((sum, document) => sum + document.length, 0);

/** The documents of a BSON array, as views of its bytes. */
function documentsIn(array: Buffer): Buffer[] {
  const documents: Buffer[] = [];
  for (let at = 4; at < array.length - 1; ) {
    // Each element is a type, its index as a C string, and the document.
    while (array[at] !== 0) at++;
    const end = at + 1 + array.readInt32LE(at + 1);
    documents.push(array.subarray(at + 1, end));
    at = end;
  }
  return documents;
}

/** The driver's own record of a cursor's last reply. */
interface Reply {
  toBytes?(): Buffer;
  clear?(): void;
}

/** The driver's public method parses the fields of each document, which doubles the CPU time of a verification. */
function takeBatch(cursor: RunCommandCursor): Buffer[] {
  const reply = Reflect.get(cursor, 'documents') as Reply | undefined;
  if (reply?.toBytes && reply.clear) {
    const batches = new RawDocument(reply.toBytes()).document('cursor');
    const array = batches.rawField('firstBatch') ?? batches.rawField('nextBatch');
    const documents = array === undefined ? [] : documentsIn(array.value);
    if (documents.length === cursor.bufferedCount()) {
      reply.clear();
      return documents;
    }
  }
  return cursor.readBufferedDocuments() as Buffer[];
}

/** Requests the next batch while the caller handles the current one. Leaving the loop closes the cursor. */
export async function* rawBatches(
  db: Db,
  command: Document,
  batchBytes: Bytes = BATCH_BYTES,
): AsyncGenerator<Buffer[]> {
  // Unlike `find`, this sends the read concern as it is.
  const cursor = db.runCursorCommand(command, { raw: true });
  const nextBatch = async (): Promise<Buffer[]> =>
    (await inTime(cursor.hasNext())) ? takeBatch(cursor) : [];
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
