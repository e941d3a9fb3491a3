/** Finds what is left on the shards that leave. It only reads: `removeShard` would also start a drain or commit it. */

import type { CollectionInfo, Document, MongoClient } from 'mongodb';
import { DDL_COORDINATORS } from '../../../backup/oplog/breaks.ts';
import { collectionNames, kindOf, publicNamespace } from '../../../collections/collectionKind.ts';
import { isApplicationDatabase, splitNamespace } from '../../../collections/namespace.ts';
import { NAMESPACE_NOT_FOUND, timeLimit, unless, WHOLE_DEFINITIONS } from '../../../driver/command.ts';
import { type DrainFacts, MAX_LISTED, type UnshardedCollection } from '../../../protocol/shardRemoval.ts';
import { type ClusterReader, readConfig } from '../../core/database/clusterReader.ts';
import { blockingOrphans, chunkBytes, collectionsOn, lastMigration, strandedZones } from './chunks.ts';
import { compareIndexes } from './indexes.ts';
import type { Measurements } from './measurements.ts';

const idsOf = (documents: readonly Document[]): string[] =>
  [...new Set(documents.map(({ _id }) => _id))].slice(0, MAX_LISTED);
const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
/** Ignores the failure of a read whose details only explain the drain, so that the drain goes on without them. */
const optional = <T>(reading: Promise<T>): Promise<Partial<T>> => reading.catch(() => ({}));

export async function inspectShards(
  cluster: ClusterReader,
  names: readonly string[],
  measurements: Measurements,
): Promise<DrainFacts> {
  const { router } = cluster;
  // First, so that a move which ends meanwhile is not started again.
  const [resharding] = await readConfig(router, 'reshardingOperations', { state: { $ne: 'quiesced' } });
  const shards = await readConfig(router, 'shards');
  const leaving = shards.filter(({ _id }) => names.includes(_id));
  const staying = shards.filter(({ _id, draining }) => !names.includes(_id) && !draining);
  const contents = await Promise.all(leaving.map((shard) => contentsOf(cluster, shard, measurements)));
  const sharded = contents.flatMap((shard) => shard.sharded);
  const databases = contents.flatMap((shard) => shard.databases);
  const unsharded = contents
    .flatMap(({ movable }) => movable)
    .sort((a, b) => Number(b.tracked) - Number(a.tracked) || b.bytes - a.bytes);
  // Once a shard drains, its failing migrations show these faults, at less cost.
  const indexes = await Promise.all(
    leaving.map((shard, i) =>
      compareIndexes(cluster, shard['draining'] ? [] : (contents[i]?.sharded ?? []), shard, staying),
    ),
  );
  const window = (await readConfig(router, 'settings', { _id: 'balancer' }))[0]?.['activeWindow'];
  const progress = sharded.length > 0 && {
    ...(await optional(lastMigration(router, names))),
    ...(await optional(chunkBytes(router, names))),
    ...(await optional(blockingOrphans(cluster, names, staying))),
  };
  return {
    shards: shards.map(({ _id, draining }) => ({ name: _id, draining: draining === true })),
    diskBytes: sum(contents.map(({ diskBytes }) => diskBytes)),
    chunks: sum(sharded.map(({ chunks }) => chunks)),
    zones: await strandedZones(router, leaving, staying),
    jumbo: idsOf(sharded.filter(({ jumbo }) => jumbo)),
    unbalanced: idsOf(
      sharded.filter(({ noBalance, permitMigrations }) => noBalance || permitMigrations === false),
    ),
    missingIndexes: indexes.flatMap(({ missingIndexes }) => missingIndexes),
    withoutShardKeyIndex: indexes.flatMap(({ withoutShardKeyIndex }) => withoutShardKeyIndex),
    ...(window && { balancerWindow: `${window.start} to ${window.stop}` }),
    ...progress,
    collectionCount: unsharded.length + sum(contents.map(({ unmovable }) => unmovable)),
    collections: unsharded.slice(0, MAX_LISTED),
    unregistered: contents.flatMap(({ unregistered }) => unregistered).slice(0, MAX_LISTED),
    databaseCount: databases.length,
    databases: databases.slice(0, MAX_LISTED),
    ...Object.assign({}, ...contents.map(({ work }) => work)),
    ...(resharding && { moving: { command: 'moveCollection', name: publicNamespace(resharding['ns']) } }),
  };
}

interface Contents extends Pick<DrainFacts, 'diskBytes' | 'databases' | 'unregistered'> {
  readonly sharded: readonly Document[];
  /** The unsharded collections, by whether `moveCollection` suits them. */
  readonly movable: readonly UnshardedCollection[];
  readonly unmovable: number;
  readonly work: Pick<DrainFacts, 'moving' | 'coordinator'>;
}

async function contentsOf(
  cluster: ClusterReader,
  shard: Document,
  measurements: Measurements,
): Promise<Contents> {
  const { _id: id } = shard;
  const primary = await cluster.primaryOf(shard);
  const work = await workOf(primary, id);
  const registered = await readConfig(cluster.router, 'collections', {}, { projection: { _id: 1 } });
  const tracked = new Set(registered.map(({ _id }) => publicNamespace(_id)));
  const own = await collectionsOn(cluster.router, id);
  const measuredSize = (namespace: string): Promise<number> =>
    measurements.of(`${id} size ${namespace}`, () => sizeOf(primary, namespace));
  const movable: UnshardedCollection[] = [];
  for (const { _id } of own.filter(({ unsplittable }) => unsplittable))
    movable.push({ name: publicNamespace(_id), bytes: await measuredSize(_id), tracked: true });
  const databases: { name: string; bytes: number }[] = [];
  let unmovable = 0;
  for (const { _id: db } of await readConfig(cluster.router, 'databases', { primary: id })) {
    const database = { name: db, bytes: 0 };
    databases.push(database);
    for (const collection of await measurements.of(`${id} list ${db}`, () => collectionsIn(primary, db))) {
      if (tracked.has(collection.name)) continue;
      const bytes = await measuredSize(collection.name);
      database.bytes += bytes;
      if (collection.movable) movable.push({ name: collection.name, bytes, tracked: false });
      else unmovable++;
    }
  }
  const primaryFor = new Set(databases.map(({ name }) => name));
  // A DDL command may not have dropped its old copies yet.
  const readFiles = (): ReturnType<typeof filesOf> =>
    filesOf(primary, primaryFor, work.coordinator ? null : tracked);
  // The commit, and a block that the user must clear, rely on a current reading.
  const known = databases.length > 0 ? await measurements.of(`${id} files`, readFiles) : undefined;
  const files = known?.unregistered.length === 0 ? known : await readFiles();
  const sharded = own.filter(({ unsplittable }) => !unsplittable);
  return { ...files, databases, sharded, movable, unmovable, work };
}

async function collectionsIn(
  primary: MongoClient,
  db: string,
): Promise<readonly { name: string; movable: boolean }[]> {
  const listed = await primary
    .db(db)
    .listCollections({}, { ...WHOLE_DEFINITIONS, ...timeLimit() })
    .toArray();
  return listed
    .filter((collection) => ['collection', 'timeseries', 'unknown'].includes(kindOf(collection)))
    .map((collection) => ({ name: `${db}.${collection.name}`, movable: isMovable(collection) }));
}

/** The size of the shard, and the collections that no router sees. Without `tracked`, it does not look for those. */
async function filesOf(
  primary: MongoClient,
  primaryFor: ReadonlySet<string>,
  tracked: ReadonlySet<string> | null,
): Promise<Pick<Contents, 'diskBytes' | 'unregistered'>> {
  const { totalSize = 0, databases } = await primary
    .db()
    .admin()
    .listDatabases({ filter: { name: { $ne: 'local' } }, ...timeLimit() });
  const others = databases
    .map(({ name }) => name)
    .filter((db) => isApplicationDatabase(db) && !primaryFor.has(db));
  const unregistered =
    tracked === null ? [] : (await namespacesIn(primary, others)).filter((name) => !tracked.has(name));
  return { diskBytes: totalSize, unregistered };
}

async function namespacesIn(primary: MongoClient, databases: readonly string[]): Promise<readonly string[]> {
  const found: string[] = [];
  for (const db of databases) {
    const listing = await primary
      .db(db)
      .listCollections({}, { nameOnly: true, ...timeLimit() })
      .toArray();
    for (const name of collectionNames(listing)) found.push(`${db}.${name}`);
  }
  return found;
}

/** After `moveCollection`, a time series collection is taken for a sharded one, and logical backups are refused. */
const isMovable = (listed: CollectionInfo): boolean =>
  kindOf(listed) === 'collection' &&
  listed.options?.['encryptedFields'] === undefined &&
  !listed.name.startsWith('enxcol_.');

/** A collection that has been dropped meanwhile has the size 0. */
async function sizeOf(primary: MongoClient, namespace: string): Promise<number> {
  const [db, name] = splitNamespace(namespace);
  const pipeline = [{ $collStats: { storageStats: {} } }, { $project: { size: '$storageStats.totalSize' } }];
  const rows = await unless(
    [NAMESPACE_NOT_FOUND],
    primary.db(db).collection(name).aggregate(pipeline, timeLimit()).toArray(),
  );
  return Number(rows?.[0]?.size ?? 0);
}

/** Other shards would wait forever for a coordinator that has been deleted. */
async function workOf(primary: MongoClient, shard: string): Promise<Contents['work']> {
  const records = await Promise.all(
    [DDL_COORDINATORS, 'transaction_coordinators', 'migrationCoordinators'].map((collection) =>
      readConfig(primary, collection, {}, { readConcern: { level: 'local' }, projection: { _id: 1 } }),
    ),
  );
  const name = records.flat().find(({ _id }) => _id.operationType === 'movePrimary')?.['_id'].namespace;
  return {
    ...(records.flat().length > 0 && { coordinator: shard }),
    ...(name && { moving: { command: 'movePrimary', name } }),
  };
}
