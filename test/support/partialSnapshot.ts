/** A snapshot whose checkpoint is behind its last write, and an oplog with the changes that make a selection of files difficult. */
import { createHash, randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import type { ClientSession, MongoClient } from 'mongodb';
import { withNamespaces } from '../../src/agent/features/snapshotRestore/namespaces.ts';
import type { Target } from '../../src/agent/features/snapshotRestore/replay.ts';
import type { RecoveryContext } from '../../src/agent/jobs/context.ts';
import { type Bytes, MIB } from '../../src/base/units.ts';
import type { RawDocument } from '../../src/collections/rawDocument.ts';
import { range } from './restores.ts';
import { SnapshotSource } from './snapshotSource.ts';

/** Its directory has an escaped name. */
export const TENANT = 'tenant-é[1]';
/** The size of `shop.big`, which no test asks for. The oplog's file has it once more. */
export const BIG_BYTES: Bytes = 16 * MIB;

const DATABASES = ['shop', 'other', TENANT, 'Again', 'odd'];
const MAJORITY = { writeConcern: { w: 'majority' } } as const;
const TIME_SERIES = { timeseries: { timeField: 'at', metaField: 'n' } };
const LAYOUT = {
  'storage.directoryPerDB': true,
  'storage.wiredTiger.engineConfig.directoryForIndexes': true,
};
const OPTIONS = [
  '--directoryperdb',
  '--wiredTigerDirectoryForIndexes',
  '--wiredTigerEngineConfigString=log=(file_max=10MB)',
];

/** By namespace: the type, UUID, options and indexes, and a digest of the documents' bytes. */
type Collections = Readonly<Record<string, unknown>>;

async function readCollections(client: MongoClient): Promise<Collections> {
  const found: Record<string, unknown> = {};
  for (const db of DATABASES.map((name) => client.db(name)))
    for (const { name, type, options, info } of await db.listCollections({}, { nameOnly: false }).toArray()) {
      if (name.startsWith('system.')) continue;
      const namespace = `${db.databaseName}.${name}`;
      found[namespace] = { type, options };
      if (type === 'view') continue;
      const digest = createHash('sha256');
      for await (const bytes of db.collection(name).find<Uint8Array>({}, { raw: true, sort: { _id: 1 } }))
        digest.update(bytes);
      const indexes = (await db.collection(name).indexes()).sort((a, b) => a.name!.localeCompare(b.name!));
      const { valid } = await db.command({ validate: name });
      found[namespace] = {
        type,
        options,
        uuid: String(info?.uuid),
        indexes,
        valid,
        digest: digest.digest('hex'),
      };
    }
  return found;
}

/** The part of the collections that these names and patterns ask for. */
export const only = (collections: Collections, namespaces: readonly string[]): Collections =>
  Object.fromEntries(
    Object.entries(collections).filter(
      ([namespace]) => namespaces.includes(namespace) || namespaces.includes(`${namespace.split('.')[0]}.*`),
    ),
  );

let serial = 0;

/** Inserts one document into each of the namespaces. */
async function insert(client: MongoClient, namespaces: string, session?: ClientSession): Promise<void> {
  for (const [db = '', name = ''] of namespaces.split(' ').map((namespace) => namespace.split('.')))
    await client
      .db(db)
      .collection(name)
      .insertOne({ n: serial++, at: new Date() }, session ? { session } : {});
}

/** Returns the function that commits. */
async function transaction(
  client: MongoClient,
  namespaces: string,
  prepared = false,
): Promise<() => Promise<unknown>> {
  const session = client.startSession();
  session.startTransaction();
  await insert(client, namespaces, session);
  const admin = client.db('admin');
  if (!prepared) return () => session.commitTransaction();
  const { prepareTimestamp } = await admin.command({ prepareTransaction: 1, ...MAJORITY }, { session });
  return () => admin.command({ commitTransaction: 1, commitTimestamp: prepareTimestamp }, { session });
}

const rename = (client: MongoClient, renameCollection: string, to: string): Promise<unknown> =>
  client.db('admin').command({ renameCollection, to, dropTarget: true });

async function beforeCheckpoint(client: MongoClient): Promise<void> {
  const [shop, tenant] = [client.db('shop'), client.db(TENANT)];
  await shop.collection('big').insertMany(range(BIG_BYTES / MIB).map(() => ({ data: randomBytes(MIB) })));
  await shop.createCollection('audited', { changeStreamPreAndPostImages: { enabled: true } });
  await shop.createCollection('capped', { capped: true, size: 4096, max: 2 });
  await shop.createCollection('clustered', { clusteredIndex: { key: { _id: 1 }, unique: true } });
  // mongod truncates a log entry at 10 KB by default.
  await shop.createCollection('validated', { validator: { text: { $ne: 'x'.repeat(20_000) } } });
  for (const db of [shop, tenant]) await db.createCollection('series', TIME_SERIES);
  const names =
    'orders side audited capped clustered validated series prices staging recreated converted swap sales';
  await insert(client, names.replace(/\w+/g, 'shop.$&'));
  await insert(client, `other.leaving again.a odd.y ${TENANT}.kept ${TENANT}.dropped ${TENANT}.series`);
  await shop.collection('orders').createIndexes([{ key: { n: 1 }, unique: true }, { key: { at: 1 } }]);
  await shop.createCollection('recent', { viewOn: 'sales', pipeline: [{ $limit: 5 }] });
  await shop.createCollection('first', { viewOn: 'recent', pipeline: [{ $limit: 1 }] });
  await shop.createCollection('onBig', { viewOn: 'big', pipeline: [] });
  await tenant.createCollection('onKept', { viewOn: 'kept', pipeline: [] });
  await tenant.createCollection('onDropped', { viewOn: 'dropped', pipeline: [] });
  await client.db('odd').createCollection('dangling', { viewOn: 'absent', pipeline: [] });
}

async function afterCheckpoint(client: MongoClient): Promise<void> {
  await client.db('shop').collection('orders').dropIndex('at_1');
  await rename(client, 'shop.staging', 'shop.prices');
  await insert(client, 'shop.orders shop.prices shop.side shop.late shop.renamed');
}

async function afterSnapshot(client: MongoClient): Promise<void> {
  const [shop, tenant] = [client.db('shop'), client.db(TENANT)];
  // Only the first entry of the longer transactions names a wanted collection.
  for (const [namespaces, prepared] of [
    ['shop.side shop.orders', false],
    ['shop.orders shop.side shop.side shop.side shop.side', false],
    ['shop.orders shop.side shop.side', true],
    ['shop.side shop.side shop.reused odd.x', false],
  ] as const)
    await (await transaction(client, namespaces, prepared))();
  await shop.dropCollection('reused');
  await rename(client, 'shop.swap', 'shop.reused');
  await shop.dropCollection('renamed');
  await rename(client, 'shop.late', 'shop.renamed');
  await rename(client, 'other.leaving', 'shop.arrived');
  await rename(client, 'odd.y', 'odd.x');
  await client.db('odd').dropCollection('x');
  await shop.dropCollection('recreated');
  await shop.command({ convertToCapped: 'converted', size: 4096 });
  const batch = range(1200).map(() => serial++);
  for (const name of ['side', 'orders']) {
    await shop.collection(name).insertMany(batch.map((n) => ({ n })));
    await shop.collection(name).findOneAndUpdate({}, { $set: { paid: true } });
    await shop.collection(name).createIndex({ paid: 1 });
    await shop.command({ collMod: name, validator: { n: { $exists: true } } });
    await shop
      .collection(name)
      .aggregate([{ $limit: 3 }, { $out: `${name}Out` }])
      .toArray();
  }
  await shop.collection('audited').updateOne({}, { $inc: { n: 1 } });
  await insert(
    client,
    'shop.recreated shop.capped shop.capped shop.clustered shop.series shop.reused shop.renamed',
  );
  await tenant.dropCollection('dropped');
  await tenant.dropCollection('series');
  await tenant.createCollection('series', TIME_SERIES);
  await tenant.createCollection('onNew', { viewOn: 'new', pipeline: [] });
  await client.db('again').dropDatabase();
  await insert(client, `${TENANT}.new ${TENANT}.kept ${TENANT}.series Again.a`);
}

interface Recovery {
  /** All that the temporary mongod had. */
  readonly collections: Collections;
  readonly namesInShop: readonly string[];
  readonly bytes: Bytes;
  readonly fallbacks: readonly string[];
}

export interface PartialSnapshot {
  readonly source: SnapshotSource;
  readonly target: Target;
  readonly checkpoint: bigint;
  /** It continues past the target. */
  readonly oplog: readonly RawDocument[];
  readonly atSnapshot: Collections;
  readonly atTarget: Collections;
  recover(
    namespaces: readonly string[],
    target?: Target,
    change?: Partial<RecoveryContext>,
  ): Promise<Recovery>;
}

export async function startPartialSnapshot(version: string): Promise<PartialSnapshot> {
  const source = await SnapshotSource.start(version, OPTIONS);
  const { client } = source;
  await beforeCheckpoint(client);
  const commit = await transaction(client, 'shop.orders shop.side shop.side shop.prices', true);
  await client.db('shop').collection('sales').insertOne({}, MAJORITY);
  const checkpoint = await source.holdCheckpoint();
  await commit();
  await afterCheckpoint(client);
  const snapshot = await source.takeSnapshot('snapshot-held');
  await source.releaseCheckpoint();
  const atSnapshot = await readCollections(client);
  await afterSnapshot(client);
  const target = { source: snapshot, ...(await source.position()) };
  const atTarget = await readCollections(client);
  await client.db('shop').dropCollection('orders');
  const recover: PartialSnapshot['recover'] = async (namespaces, to = target, change = {}) => {
    const download = { bytes: 0, fallbacks: [] as string[] };
    const context: RecoveryContext = {
      ...source.context(),
      options: LAYOUT,
      downloaded: ({ bytes = 0, fallbacks = [] }) => {
        download.bytes += bytes;
        download.fallbacks.push(...fallbacks);
      },
      ...change,
    };
    return withNamespaces(context, to, namespaces, async (recovered) => ({
      collections: await readCollections(recovered.client),
      namesInShop: await recovered.namesIn('shop'),
      ...download,
    })).finally(() => rmSync(context.directory, { recursive: true, force: true }));
  };
  return { source, target, checkpoint, oplog: await source.oplog(), atSnapshot, atTarget, recover };
}
