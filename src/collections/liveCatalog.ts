/** The collections and indexes that a server has now. */

import type { CollectionInfo, Db, MongoClient } from 'mongodb';
import { NAMESPACE_NOT_FOUND, timeLimit, unless, WHOLE_DEFINITIONS } from '../driver/command.ts';
import type { Stored } from './collectionKind.ts';
import { rawDocuments } from './cursor.ts';
import { indexesByName, withoutSimpleCollation } from './indexes.ts';
import { CATALOG_TIMEOUT } from './limits.ts';
import { isApplicationDatabase, isDumped } from './namespace.ts';
import type { Fields, RawDocument } from './rawDocument.ts';

type Located = Pick<Stored, 'name'> & Partial<Stored>;

export async function applicationDatabases(client: MongoClient): Promise<string[]> {
  const { databases } = await client
    .db()
    .admin()
    .listDatabases({ nameOnly: true, ...timeLimit(CATALOG_TIMEOUT) });
  return databases.map(({ name }) => name).filter(isApplicationDatabase);
}

export async function namesIn(db: Db): Promise<readonly string[]> {
  const entries = await db.listCollections({}, { nameOnly: true }).toArray();
  return entries.map(({ name }) => name);
}

/** The entries of `listCollections` in all databases of applications. */
export async function* applicationCatalog(
  client: MongoClient,
): AsyncGenerator<CollectionInfo & { readonly db: string }> {
  for (const db of await applicationDatabases(client)) {
    const listing = client
      .db(db)
      .listCollections({}, { ...WHOLE_DEFINITIONS, ...timeLimit(CATALOG_TIMEOUT) });
    for (const listed of await listing.toArray()) yield { ...listed, db };
  }
}

/** The collections whose documents a logical backup copies. */
export async function* liveCollections(
  client: MongoClient,
): AsyncGenerator<{ readonly db: string; readonly name: string; readonly uuid: string }> {
  for await (const { db, name, info } of applicationCatalog(client))
    if (info?.uuid && isDumped(name)) yield { db, name, uuid: info.uuid.toString('hex').replaceAll('-', '') };
}

/** Includes the index on `_id`, and omits unfinished builds. Empty if the collection does not exist. */
export async function listIndexes(db: Db, { name, access }: Located): Promise<readonly RawDocument[]> {
  const listing = rawDocuments(db, { listIndexes: name, includeBuildUUIDs: true, ...access });
  const specs = (await unless([NAMESPACE_NOT_FOUND], listing)) ?? [];
  return specs.filter((spec) => !spec.has('buildUUID')).map(withoutSimpleCollation);
}

/** By name, without the index on `_id`. */
export const liveIndexes = (db: Db, collection: Located): Promise<Map<string, Fields>> =>
  listIndexes(db, collection).then(indexesByName);
