/** The commands that create a collection with its options, indexes and shard key. */

import { type Db, type Document, UUID } from 'mongodb';
import { formatList } from '../../../../base/units.ts';
import { hasConstraint, type Stored } from '../../../../collections/collectionKind.ts';
import { keepEmptyTimestamps } from '../../../../collections/documentSequence.ts';
import { measurementKey } from '../../../../collections/indexes.ts';
import { liveIndexes } from '../../../../collections/liveCatalog.ts';
import { canonical, type Fields } from '../../../../collections/rawDocument.ts';
import { RecoveryFailure } from '../../../jobs/context.ts';
import type { Definition } from './journal.ts';
import { findStored, type Listed, MAJORITY, write } from './live.ts';

/** Every write names the UUID, so that it fails if the collection has been replaced. */
export interface Copy extends Stored {
  readonly db: Db;
  readonly uuid: string;
}

export const create = (db: Db, name: string, options: Fields): Promise<void> =>
  write(db, { create: name, ...Object.fromEntries(options) });

export const copyOf = (db: Db, { stored, uuid }: Listed): Copy => ({ db, ...stored, uuid });

/** Creates a collection, and returns it as it is stored. The running database decides the layout of a time series collection. */
export async function createStored(db: Db, name: string, options: Fields): Promise<Listed> {
  await create(db, name, options);
  const created = await findStored(db.client, `${db.databaseName}.${name}`);
  if (created === null) throw new RecoveryFailure('transient', `${db.databaseName}.${name} was dropped`);
  return created;
}

/** Leaves the collection with only these indexes, besides that on `_id`. A new time series collection has one that its source may lack. */
export async function createIndexes(
  { db, name, access, uuid }: Copy,
  indexes: readonly Fields[],
): Promise<void> {
  const collectionUUID = new UUID(uuid);
  const existing = await liveIndexes(db.client, db.databaseName, name, access);
  for (const [index, spec] of existing)
    if (!spec.has('clustered') && !indexes.some((wanted) => isSameIndex(wanted, spec)))
      await write(db, { dropIndexes: name, index, collectionUUID, ...access });
  // By default the build waits for every voting member, also for one that is down.
  if (indexes.length > 0)
    await write(db, { createIndexes: name, indexes, collectionUUID, commitQuorum: 'majority', ...access });
}

/** Compares only these fields, because the server may normalize the others. */
const isSameIndex = (a: Fields, b: Fields | undefined): boolean =>
  ['name', 'key', 'partialFilterExpression'].every(
    (field) => canonical(a.get(field)) === canonical(b?.get(field)),
  );

export async function missingIndexes(
  { db, name, access }: Copy,
  indexes: readonly Fields[],
): Promise<string | null> {
  const existing = await liveIndexes(db.client, db.databaseName, name, access);
  const missing = indexes.filter((index) => !isSameIndex(index, existing.get(String(index.get('name')))));
  return missing.length === 0
    ? null
    : `it lacks the index ${formatList(missing.map((index) => String(index.get('name'))))}`;
}

export function shard(
  db: Db,
  name: string,
  { key, unique }: NonNullable<Definition['sharding']>,
  options: Fields,
): Promise<void> {
  const timeseries = options.get('timeseries') as Fields | undefined;
  return write(db.client.db('admin'), {
    shardCollection: `${db.databaseName}.${name}`,
    key: timeseries ? measurementKey(key, timeseries) : key,
    unique,
    collation: { locale: 'simple' },
  });
}

/** An `insert` without its documents, which stores them unchanged. */
export async function insertCommand({ db, name, access, uuid }: Copy, options: Fields): Promise<Document> {
  return {
    insert: name,
    collectionUUID: new UUID(uuid),
    bypassDocumentValidation: options.has('validator') && !hasConstraint(options),
    ...access,
    ...(await keepEmptyTimestamps(db, name)),
    ...MAJORITY,
  };
}
