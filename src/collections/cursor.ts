/** Runs a command that returns a cursor, and yields its documents without decoding or copying them. */
import type { Db, Document } from 'mongodb';
import type { Bytes, Millis } from '../base/units.ts';
import { takeBatch } from '../internals/driver.ts';
import { bounded, systemClock } from '../system/clock.ts';
import { BATCH_BYTES, BATCH_DOCUMENTS, COMMAND_TIMEOUT } from './limits.ts';
import { RawDocument } from './rawDocument.ts';

export const inTime = <T>(answer: Promise<T>): Promise<T> => bounded(systemClock, answer, COMMAND_TIMEOUT);

export const sizeOf = (documents: readonly Buffer[]): Bytes =>
  documents.reduce((sum, document) => sum + document.length, 0);

/** The documents of a BSON array, as views of its bytes. */
function documentsIn(array: Buffer): Buffer[] {
  const documents: Buffer[] = [];
  for (let at = 4; at < array.length - 1;) {
    // Each element is a type, its index as a C string, and the document.
    while (array[at] !== 0) at++;
    const end = at + 1 + array.readInt32LE(at + 1);
    documents.push(array.subarray(at + 1, end));
    at = end;
  }
  return documents;
}

function batchIn(reply: Buffer): Buffer[] {
  const batches = new RawDocument(reply).document('cursor');
  const array = batches.rawField('firstBatch') ?? batches.rawField('nextBatch');
  return array === undefined ? [] : documentsIn(array.value);
}

interface CursorOptions {
  readonly batchBytes?: Bytes;
  /** For each batch. */
  readonly timeout?: Millis | undefined;
}

export interface RawCursor {
  /** Empty at the end. */
  readonly next: () => Promise<Buffer[]>;
  /** The server has closed the cursor, so `next` returns no further documents. */
  readonly isExhausted: () => boolean;
  readonly close: () => Promise<void>;
}

/**
 * The driver keeps an index of every document in a batch, which for the server's default of 16 MiB takes up to 1 GiB. So both size
 * and number are limited.
 */
export function rawCursor(
  db: Db,
  command: Document,
  { batchBytes = BATCH_BYTES, timeout = COMMAND_TIMEOUT }: CursorOptions = {},
): RawCursor {
  // The server's defaults are meant for applications. `defaultMaxTimeMS` would limit the whole cursor, however much it has to read.
  const unlimited = { maxTimeMS: 0, ...('sort' in command && { allowDiskUse: true }) };
  // Unlike `find`, this sends the read concern as it is.
  const cursor = db.runCursorCommand({ ...command, ...unlimited, ...command }, { raw: true });
  const next = async (): Promise<Buffer[]> => {
    if (!(await bounded(systemClock, cursor.hasNext(), timeout))) return [];
    const batch = await takeBatch(cursor, batchIn);
    const fitting = Math.floor((batchBytes * batch.length) / sizeOf(batch));
    cursor.setBatchSize(Math.max(1, Math.min(BATCH_DOCUMENTS, fitting)));
    return batch;
  };
  return { next, isExhausted: () => cursor.id?.isZero() === true, close: () => cursor.close() };
}

/** Requests the next batch while the caller handles the current one. Leaving the loop closes the cursor. */
export async function* batchesOf(cursor: RawCursor): AsyncGenerator<Buffer[]> {
  let pending = cursor.next();
  try {
    for (let batch = await pending; batch.length > 0; batch = await pending) {
      pending = cursor.next();
      pending.catch(() => {});
      yield batch;
    }
  } finally {
    // The server also closes an abandoned cursor, so the caller does not wait for this.
    void pending.finally(cursor.close).catch(() => {});
  }
}

export const rawBatches = (db: Db, command: Document, options?: CursorOptions): AsyncGenerator<Buffer[]> =>
  batchesOf(rawCursor(db, command, options));

/** Each document has its own bytes, so keeping one does not keep its batch. */
export async function* eachDocument(
  db: Db,
  command: Document,
  options?: CursorOptions,
): AsyncGenerator<RawDocument> {
  for await (const batch of rawBatches(db, command, options))
    for (const bytes of batch) yield new RawDocument(Buffer.from(bytes));
}

/** All documents of a cursor whose size is known to be small. */
export const rawDocuments = (db: Db, command: Document): Promise<RawDocument[]> =>
  Array.fromAsync(eachDocument(db, command));
