/** Runs a command that returns a cursor, and yields its documents without decoding or copying them. */
import { BSON, type Db, type Document, Long } from 'mongodb';
import { RawDocument } from '../backup/rawDocument.ts';
import { bounded, systemClock } from '../system/clock.ts';
import { BATCH_BYTES, BATCH_DOCUMENTS, COMMAND_TIMEOUT } from './limits.ts';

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

interface Batch {
  readonly id: Long;
  readonly collection: string;
  readonly documents: Buffer[];
  /** The number of such documents that fill `BATCH_BYTES`. */
  readonly nextSize: number;
}

function batchOf(reply: Document): Batch {
  const bytes = reply['cursor'] as Uint8Array;
  const cursor = new RawDocument(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
  const array = (cursor.rawField('firstBatch') ?? cursor.rawField('nextBatch'))?.value;
  if (array === undefined) throw new BSON.BSONError('a cursor has no batch');
  const documents = documentsIn(array);
  const namespace = cursor.text('ns');
  const fitting = Math.floor((BATCH_BYTES * documents.length) / array.length);
  return {
    id: Long.fromBigInt(BigInt.asIntN(64, cursor.uint64('id'))),
    collection: namespace.slice(namespace.indexOf('.') + 1),
    documents,
    nextSize: Math.max(1, Math.min(BATCH_DOCUMENTS, fitting)),
  };
}

/** Requests the next batch while the caller handles the current one. Leaving the loop closes the cursor. */
export async function* rawBatches(db: Db, command: Document): AsyncGenerator<Buffer[]> {
  const session = db.client.startSession({ causalConsistency: false });
  const run = (request: Document): Promise<Document> =>
    bounded(systemClock, db.command(request, { session, raw: true }), COMMAND_TIMEOUT);
  let pending: Promise<Batch> | undefined = run(command).then(batchOf);
  try {
    while (pending !== undefined) {
      const { id, collection, documents, nextSize }: Batch = await pending;
      pending = id.isZero() ? undefined : run({ getMore: id, collection, batchSize: nextSize }).then(batchOf);
      pending?.catch(() => {});
      if (documents.length > 0) yield documents;
    }
  } finally {
    const close = async (last: Batch | undefined): Promise<void> => {
      if (last && !last.id.isZero()) await run({ killCursors: last.collection, cursors: [last.id] });
    };
    // The server also closes an abandoned cursor, so the caller does not wait for this.
    void Promise.resolve(pending)
      .then(close)
      .finally(() => session.endSession())
      .catch(() => {});
  }
}

/** All documents of a cursor whose size is known to be small. */
export async function rawDocuments(db: Db, command: Document): Promise<RawDocument[]> {
  const all: RawDocument[] = [];
  for await (const batch of rawBatches(db, command))
    for (const bytes of batch) all.push(new RawDocument(bytes));
  return all;
}
