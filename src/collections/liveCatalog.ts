/** The application collections and indexes that a member has now. */

import type { Db, Document, MongoClient } from 'mongodb';
import { MINUTE } from '../base/units.ts';
import { codeOf, NAMESPACE_NOT_FOUND } from '../driver/command.ts';
import type { Stored } from './collectionKind.ts';
import { indexesByName, withoutSimpleCollation } from './indexes.ts';
import { isApplicationDatabase, isDumped } from './namespace.ts';
import { type Fields, RawDocument } from './rawDocument.ts';

const BOUNDED = { timeoutMS: MINUTE };

/** The documents of a command's first batch, undecoded. */
export async function rawBatch(db: Db, command: Document, options = {}): Promise<readonly RawDocument[]> {
  const { cursor } = await db.command(command, { fieldsAsRaw: { firstBatch: true }, ...options });
  return (cursor.firstBatch as Uint8Array[]).map((bytes) => new RawDocument(Buffer.from(bytes)));
}

export async function namesIn(db: Db): Promise<readonly string[]> {
  const entries = await db.listCollections({}, { nameOnly: true }).toArray();
  return entries.map(({ name }) => name);
}

export async function* liveCollections(
  client: MongoClient,
): AsyncGenerator<{ readonly db: string; readonly name: string; readonly uuid: string }> {
  const { databases } = await client
    .db('admin')
    .admin()
    .listDatabases({ nameOnly: true, ...BOUNDED });
  for (const db of databases.map(({ name }) => name).filter(isApplicationDatabase))
    for (const { name, info } of await client
      .db(db)
      .listCollections({}, { nameOnly: false, ...BOUNDED })
      .toArray())
      if (info?.uuid && isDumped(name))
        yield { db, name, uuid: info.uuid.toString('hex').replaceAll('-', '') };
}

/** Omits unfinished builds. A collection's indexes fit in one batch. */
export async function liveIndexes(
  client: MongoClient,
  db: string,
  name: string,
  access: Stored['access'] = {},
): Promise<Map<string, Fields>> {
  try {
    const specs = await rawBatch(
      client.db(db),
      { listIndexes: name, includeBuildUUIDs: true, ...access },
      BOUNDED,
    );
    return indexesByName(specs.filter((spec) => !spec.has('buildUUID')).map(withoutSimpleCollation));
  } catch (error) {
    if (codeOf(error) === NAMESPACE_NOT_FOUND) return new Map();
    throw error;
  }
}
