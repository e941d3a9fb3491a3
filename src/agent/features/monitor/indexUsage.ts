/** Reads the definitions and access counters of a member's indexes. */

import type { Collection, Document, MongoClient } from 'mongodb';
import type { Clock } from '../../../base/clock.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import {
  BUCKETS,
  collectionNames,
  publicNamespace,
  type Stored,
  storedAs,
  storesDocuments,
} from '../../../collections/collectionKind.ts';
import { isApplicationDatabase, splitNamespace } from '../../../collections/namespace.ts';
import { unless, WHOLE_DEFINITIONS } from '../../../driver/command.ts';
import { readDatabaseNames } from '../../../driver/statistics.ts';
import type { IndexPage, IndexUsage, ShardKeys } from '../../../protocol/queryStatistics.ts';
import { OBSERVE_TIMEOUT } from '../../../system/clock.ts';
import { collationOf } from './queryShape.ts';
import { publicIndex } from './timeSeries.ts';

const PAGE_TIME: Millis = SECOND;
const PAGE_INDEXES = 2_000;
const LIMIT = { maxTimeMS: OBSERVE_TIMEOUT };
/** NamespaceNotFound, CommandNotSupportedOnView, and its variant for a sharded time series on MongoDB 7.0. */
const NO_COLLECTION = [26, 166, 169];

/** The indexes of the collections after `after`: of those in `only`, or else of all. */
export async function readIndexes(
  client: MongoClient,
  clock: Clock,
  only: readonly string[] | null,
  after: string | null,
): Promise<IndexPage> {
  const end = clock.now() + PAGE_TIME;
  const indexes: IndexUsage[] = [];
  let last: string | null = null;
  for await (const namespace of only?.toSorted() ?? collections(client, after ?? '')) {
    if (namespace <= (after ?? '')) continue;
    if (last !== null && (clock.now() > end || indexes.length >= PAGE_INDEXES))
      return { indexes, next: last };
    indexes.push(...(await indexesOf(client, namespace)));
    last = namespace;
  }
  return { indexes, next: null };
}

/** In ascending order, from the database of `after`. */
async function* collections(client: MongoClient, after: string): AsyncGenerator<string> {
  const prefixes = (await readDatabaseNames(client))
    .filter(isApplicationDatabase)
    .map((name) => `${name}.`)
    .filter((prefix) => prefix > after || after.startsWith(prefix));
  for (const prefix of prefixes.sort()) {
    const listed = await client
      .db(prefix.slice(0, -1))
      .listCollections({}, { nameOnly: true, ...LIMIT })
      .toArray();
    yield* collectionNames(listed)
      .map((name) => prefix + name)
      .sort();
  }
}

async function indexesOf(client: MongoClient, namespace: string): Promise<readonly IndexUsage[]> {
  const [database, name] = splitNamespace(namespace);
  const db = client.db(database);
  const own = await statsOf(db.collection(name));
  if (own.some((index) => index.name === '_id_')) return own;
  // Only the primary shard has the view of a time series, so its buckets are read.
  const filter = { name: { $in: [name, BUCKETS + name] } };
  const listing = await db.listCollections(filter, { ...WHOLE_DEFINITIONS, ...LIMIT }).toArray();
  const info = listing.find(storesDocuments);
  if (info === undefined) return own;
  const { timeseries, collation } = info.options ?? {};
  const indexes = timeseries
    ? (await statsOf(db.collection(info.name), storedAs(info).access)).map((index) =>
        publicIndex(index, timeseries),
      )
    : own;
  // A clustered collection is its own _id index, which $indexStats omits.
  const since = new Date(indexes.length === 0 ? 0 : Math.min(...indexes.map((index) => index.since)));
  const clustered = {
    name: '_id_',
    key: [{ k: '_id', v: 1 }],
    spec: { collation },
    accesses: { ops: 0, since },
  };
  return [usageOf(namespace, clustered), ...indexes];
}

async function statsOf(
  collection: Collection,
  access: Stored['access'] = {},
): Promise<readonly IndexUsage[]> {
  // As an array, the key keeps the order of fields whose names are integers.
  const pipeline = [{ $indexStats: {} }, { $set: { key: { $objectToArray: '$key' } } }];
  const stats = await unless(
    NO_COLLECTION,
    collection.aggregate(pipeline, { ...LIMIT, ...access }).toArray(),
  );
  return (stats ?? []).map((each) => usageOf(publicNamespace(collection.namespace), each));
}

/** The expression of a partial index contains values, so it stays here. */
function usageOf(namespace: string, { name, key, spec = {}, accesses, building }: Document): IndexUsage {
  return {
    namespace,
    name,
    key: key.map(({ k, v }: Document) => [k, typeof v === 'string' ? v : Number(v) < 0 ? -1 : 1]),
    collation: collationOf(spec.collation),
    unique: Boolean(spec.unique || spec.prepareUnique) || name === '_id_',
    expires: 'expireAfterSeconds' in spec,
    partial: Boolean(spec.sparse || spec.partialFilterExpression),
    hidden: Boolean(spec.hidden),
    building: Boolean(building),
    accesses: Number(accesses.ops),
    since: accesses.since.getTime(),
  };
}

/** On a router or a config server. */
export async function readShardKeys(client: MongoClient): Promise<ShardKeys> {
  const $project = { key: { $objectToArray: '$key' } };
  const sharded = await client
    .db('config')
    .collection('collections')
    .aggregate([{ $project }], LIMIT)
    .toArray();
  return sharded.map(({ _id, key }) => ({ namespace: _id, fields: (key ?? []).map(({ k }: Document) => k) }));
}
