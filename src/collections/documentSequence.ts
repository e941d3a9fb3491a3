import type { Db, Document } from 'mongodb';
// @ts-expect-error The driver publishes no types for its internal modules.
import * as wire from 'mongodb/lib/cmap/commands.js';
import { codeOf } from '../driver/command.ts';

/** The driver has no public way to send raw documents. It uses this class for `bulkWrite`. */
const { DocumentSequence } = wire as {
  readonly DocumentSequence: new (field: string) => { push(document: null, bytes: Uint8Array): number };
};

/** The value of a command's array `field`, which sends these concatenated documents as they are. It can be sent once. */
export function documentSequence(field: string, documents: Uint8Array): unknown {
  const sequence = new DocumentSequence(field);
  sequence.push(null, documents);
  return sequence;
}

const EMPTY_BATCH = 16;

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
