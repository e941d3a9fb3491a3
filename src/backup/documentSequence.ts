// @ts-expect-error The driver publishes no types for its internal modules.
import * as wire from 'mongodb/lib/cmap/commands.js';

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
