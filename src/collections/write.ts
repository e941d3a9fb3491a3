/** Writes documents to a running database without decoding them. */
import { type Db, type Document, MongoServerError, type WriteConcernSettings } from 'mongodb';
import type { Millis } from '../base/units.ts';
import { codeOf } from '../driver/command.ts';
import { documentSequence } from '../internals/driver.ts';
import { publicName } from './collectionKind.ts';
import { RawDocument, splitDocuments } from './rawDocument.ts';

const EMPTY_BATCH = 16;
const MIXED_SCHEMA_BUCKET = 408;

/** A write that waits for a majority cannot be undone by an election. The wait gets half of the command's time limit. */
export const majorityWithin = (limit: Millis): { readonly writeConcern: WriteConcernSettings } => ({
  writeConcern: { w: 'majority', wtimeout: limit / 2 },
});

/** A command's array `field` with these concatenated documents. Decoding, which is the fallback, alters invalid UTF-8. */
export function rawArray(field: string, documents: Buffer): Document {
  const sequence = documentSequence(field, documents);
  if (sequence !== undefined) return { [field]: sequence };
  return { [field]: Array.from(splitDocuments(documents), (bytes) => new RawDocument(bytes).fields()) };
}

export const insertOf = (documents: readonly Buffer[]): Document =>
  rawArray('documents', Buffer.concat(documents));

export interface WriteError {
  readonly document: Buffer;
  readonly error: MongoServerError;
}

interface Writer {
  readonly collection: string;
  /** Returns the reply. For buckets, the write must be unordered. */
  readonly write: (documents: readonly Buffer[]) => Promise<Document>;
  readonly modify: (collMod: Document) => Promise<unknown>;
}

/** Returns the documents that the server has refused. */
export async function storeDocuments(
  { collection, write, modify }: Writer,
  documents: readonly Buffer[],
): Promise<readonly WriteError[]> {
  const send = async (batch: readonly Buffer[]): Promise<WriteError[]> => {
    const errors: readonly Document[] = batch.length === 0 ? [] : ((await write(batch))['writeErrors'] ?? []);
    return errors.map((error) => ({ document: batch[error['index']]!, error: new MongoServerError(error) }));
  };
  const refused = await send(documents);
  if (!refused.some(({ error }) => error.code === MIXED_SCHEMA_BUCKET)) return refused;
  // MongoDB 5.0 put values of different types into one bucket. Later releases must be told so.
  await modify({ collMod: publicName(collection), timeseriesBucketsMayHaveMixedSchemaData: true });
  return send(refused.map(({ document }) => document));
}

/**
 * The option of a write with which the server keeps an empty timestamp. Older patch releases lack it, and replace such a
 * timestamp with the time. The probe has no documents, so it writes nothing.
 */
export async function keepEmptyTimestamps(db: Db, collection: string): Promise<Document> {
  const option = { bypassEmptyTsReplacement: true };
  try {
    await db.command({ insert: collection, documents: [], ...option });
  } catch (error) {
    if ((error as Error).message.includes('bypassEmptyTsReplacement')) return {};
    if (codeOf(error) !== EMPTY_BATCH) throw error;
  }
  return option;
}
