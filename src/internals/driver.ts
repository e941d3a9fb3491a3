import type { RunCommandCursor } from 'mongodb';
// @ts-expect-error The driver publishes no types for its internal modules.
import * as wire from 'mongodb/lib/cmap/commands.js';

/** The driver uses this class for `bulkWrite`. */
const { DocumentSequence } = wire as {
  readonly DocumentSequence?: new (field: string) => { push(document: null, bytes: Uint8Array): number };
};

/**
 * The value of a command's array `field`, which sends these concatenated documents as they are. It can be sent once.
 * Undefined if the driver cannot, so that the caller must decode them.
 */
export function documentSequence(field: string, documents: Uint8Array): object | undefined {
  const sequence = DocumentSequence && new DocumentSequence(field);
  sequence?.push(null, documents);
  return sequence;
}

/** The driver's own record of a cursor's last reply. */
interface Reply {
  toBytes?(): Buffer;
  clear?(): void;
}

/** Takes the buffered documents of a raw cursor from its reply. The public method parses the fields of each document. */
export function takeBatch(cursor: RunCommandCursor, batchIn: (reply: Buffer) => Buffer[]): Buffer[] {
  const reply = Reflect.get(cursor, 'documents') as Reply | undefined;
  const documents = reply?.toBytes && batchIn(reply.toBytes());
  if (!reply?.clear || documents?.length !== cursor.bufferedCount()) return cursor.readBufferedDocuments();
  reply.clear();
  return documents;
}
