/** Reads documents by their ids, byte for byte and within a limit of memory. */
import type { ClientSession, Document, MongoClient } from 'mongodb';
import { type Bytes, MIB } from '../../../../base/units.ts';
import { splitNamespace } from '../../../../collections/namespace.ts';
import { exactKey } from '../../../../collections/oplog/documentId.ts';
import { RawDocument } from '../../../../collections/rawDocument.ts';
import { LOCAL } from '../../../../driver/command.ts';
import { documentValue, type Value } from './edits.ts';

export interface DocumentName {
  readonly namespace: string;
  readonly id: Value;
}

export const keyOf = ({ namespace, id }: DocumentName): string =>
  `${namespace}\0${exactKey({ ...id, name: '_id' })}`;

export const READ_LIMIT: Bytes = 8 * MIB;

/** The documents are too large to be read together. */
export class BatchTooLarge extends Error {}

interface ReadOptions {
  readonly session?: ClientSession;
  /** Only the ids of the documents that match are read. */
  readonly matching?: Document;
  /** Does not apply to a single document. */
  readonly limit?: Bytes;
}

/** The documents that exist, by `keyOf`. */
export async function readDocuments(
  client: MongoClient,
  names: readonly DocumentName[],
  { session, matching, limit = Number.POSITIVE_INFINITY }: ReadOptions = {},
): Promise<ReadonlyMap<string, Value>> {
  const found = new Map<string, Value>();
  let size = 0;
  for (const [namespace, own] of Map.groupBy(names, (name) => name.namespace)) {
    const [db, collection] = splitNamespace(namespace);
    const byId: Document = { _id: { $in: own.map(({ id }) => RawDocument.decode({ ...id, name: '_id' })) } };
    const cursor = client
      .db(db)
      .collection(collection)
      .find<Buffer>(matching ? { $and: [byId, matching] } : byId, {
        raw: true,
        batchSize: own.length + 1,
        ...(session ? { session } : LOCAL),
        ...(matching && { projection: { _id: 1 } }),
      });
    for await (const bytes of cursor) {
      size += bytes.length;
      if (size > limit && names.length > 1) throw new BatchTooLarge();
      found.set(
        keyOf({ namespace, id: new RawDocument(bytes).rawField('_id') as Value }),
        documentValue(bytes),
      );
    }
  }
  return found;
}
