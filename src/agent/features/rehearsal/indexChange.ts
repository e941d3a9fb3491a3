/** Creates, hides, unhides or drops an index on the copy, and measures it. */
import { BSON, type Db, type Document, type MongoClient, MongoServerError } from 'mongodb';
import { splitNamespace } from '../../../collections/namespace.ts';
import { STORAGE_STATS } from '../../../driver/oplog.ts';
import type { IndexChange, MeasuredIndex } from '../../../model/kinds/rehearsal.ts';
import type { Effect } from '../../../model/kinds/rehearsalReport.ts';
import { RecoveryFailure } from '../../jobs/context.ts';
import { effectsOf } from './indexEffects.ts';

/** FailedToParse, TypeMismatch, CannotCreateIndex, InvalidOptions, InvalidIndexSpecificationOption: they quote only the request. */
const INVALID_REQUEST: readonly unknown[] = [9, 14, 67, 72, 197];
const REASONS: Readonly<Record<number, string>> = {
  85: 'an index with this key exists under another name or with other options',
  86: 'another index has this name',
  171: 'a document has arrays in two of its fields',
  510: 'a document has an invalid geometry',
  511: 'a document has an invalid geometry',
  11000: 'the collection has duplicate keys',
  16755: 'a document has an invalid geometry',
};

const refusal = (message: string): RecoveryFailure => new RecoveryFailure('source', message);

async function sizeOf(client: MongoClient, db: Db, collection: string, index: string): Promise<number> {
  // The size is that of the file.
  await client.db('admin').command({ fsync: 1 });
  const stats = await db.collection(collection).aggregate([STORAGE_STATS]).next();
  return Number(stats?.['storageStats'].indexSizes[index] ?? 0);
}

function specOf({ key = '{}', options = '{}', name }: IndexChange): Document {
  const fields: Document = JSON.parse(key);
  return {
    key: fields,
    name: Object.entries(fields).flat().join('_'),
    ...BSON.EJSON.parse(options),
    ...(name && { name }),
  };
}

/** Throws if the change makes no sense for this collection. It runs on the live database first, to spare it the sampling. */
export async function checkIndexChange(client: MongoClient, change: IndexChange): Promise<void> {
  const [database, collection] = splitNamespace(change.collection);
  const db = client.db(database);
  const listed = await db.listCollections({ name: collection }, { nameOnly: true }).next();
  if (listed === null) throw refusal(`${change.collection} does not exist`);
  if (listed.type === 'view') throw refusal(`${change.collection} is a view, which has no indexes`);
  if (change.action === 'Create') return;
  const indexes = await db.collection(collection).indexes();
  const index = indexes.find(({ name }) => name === change.name);
  if (index === undefined)
    throw refusal(
      `${change.collection} has no index ${change.name}; it has ${indexes.map(({ name }) => name).join(', ') || 'none'}`,
    );
  if (change.action === 'Hide' && index.hidden) throw refusal(`index ${change.name} is already hidden`);
  if (change.action === 'Unhide' && !index.hidden) throw refusal(`index ${change.name} is not hidden`);
}

async function change(client: MongoClient, index: IndexChange): Promise<MeasuredIndex> {
  const [database, collection] = splitNamespace(index.collection);
  const db = client.db(database);
  if (index.action === 'Create') {
    const spec = specOf(index);
    const began = performance.now();
    const reply = await db.command({ createIndexes: collection, indexes: [spec] });
    const buildMillis = Math.round(performance.now() - began);
    if (reply['numIndexesAfter'] === reply['numIndexesBefore'])
      throw refusal(`${index.collection} already has this index`);
    return { name: spec['name'], buildMillis, sizeBytes: await sizeOf(client, db, collection, spec['name']) };
  }
  const { name = '' } = index;
  const sizeBytes = await sizeOf(client, db, collection, name);
  await db.command(
    index.action === 'Drop'
      ? { dropIndexes: collection, index: name }
      : { collMod: collection, index: { name, hidden: index.action === 'Hide' } },
  );
  return { name, sizeBytes };
}

function explained(error: unknown, { action }: IndexChange): unknown {
  if (!(error instanceof MongoServerError)) return error;
  // Other messages can quote documents.
  const reason = INVALID_REQUEST.includes(error.code) ? error.message : REASONS[Number(error.code)];
  return refusal(
    `cannot ${action.toLowerCase()} the index: ${reason ?? 'MongoDB refused'} (error ${error.code}, ${error.codeName})`,
  );
}

export interface ChangedIndexes {
  readonly indexes: readonly MeasuredIndex[];
  readonly effects: readonly Effect[];
}

export async function changeIndexes(
  client: MongoClient,
  namespace: string,
  changes: readonly IndexChange[],
): Promise<ChangedIndexes> {
  const [database, name] = splitNamespace(namespace);
  const collection = client.db(database).collection(name);
  const indexes: MeasuredIndex[] = [];
  let before: readonly Document[] | undefined;
  for (const each of changes) {
    await checkIndexChange(client, each);
    before ??= await collection.indexes();
    indexes.push(await change(client, each).catch((error) => Promise.reject(explained(error, each))));
  }
  return { indexes, effects: await effectsOf(collection, before ?? [], await collection.indexes()) };
}
