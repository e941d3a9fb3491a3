// @builds 7.0 8.3
/** The files of abandoned writes, applied to the data from the fork, must give the data of the member that was left out. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { type ClientSession, type Document, Double, Long, type MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { listPreserved, preserveIn } from '../../../src/agent/core/host/preserved.ts';
import { openLayout } from '../../../src/agent/core/layout.ts';
import { AbandonedData } from '../../../src/agent/features/abandoned/abandonedData.ts';
import { extractWrites } from '../../../src/agent/features/abandoned/extract.ts';
import { makeRng, type Rng } from '../../../src/base/rng.ts';
import { MIB } from '../../../src/base/units.ts';
import { storedAs, storesDocuments } from '../../../src/collections/collectionKind.ts';
import { rawDocuments } from '../../../src/collections/cursor.ts';
import { applicationCatalog } from '../../../src/collections/liveCatalog.ts';
import { exactKey } from '../../../src/collections/oplog/documentId.ts';
import { RawDocument, splitDocuments } from '../../../src/collections/rawDocument.ts';
import type { OpTime } from '../../../src/protocol/oplogRanges.ts';
import { WorkGroup } from '../../../src/system/work.ts';
import { ExternalSet } from '../../support/external/replicaSet.ts';
import { commandsOf, missingLines } from '../../support/markdown.ts';
import { installMongoTools } from '../../support/migration/install.ts';
import { FEATURES_OF_9_0, MONGODB, MONGODB_8_3, MONGODB_DIR } from '../../support/mongodb.ts';
import { read } from '../../support/pages.ts';
import { range } from '../../support/restores.ts';

const SEEDS = Number(process.env['BELAY_SEEDS'] ?? 3);
const DATABASES = ['shop', 'other'];
const NAMES = ['orders', 'prices', 'résumé/2026'];
const IDS = [1, new Double(1), Long.fromInt(2), 3, 'a', 'A', null, { b: 1, a: [2] }, new Date(5), 4, 5, 6];
const PARAMETERS = [
  // For `prepareTransaction`, and for transactions of several entries.
  'enableTestCommands=true',
  'maxNumberOfTransactionOperationsInSingleOplogEntry=2',
  ...(MONGODB === MONGODB_8_3 ? FEATURES_OF_9_0 : []),
];

type Stored = { _id: (typeof IDS)[number]; [field: string]: Document[string] };

let set: ExternalSet;
let client: MongoClient;

beforeAll(async () => {
  const args = PARAMETERS.flatMap((parameter) => ['--setParameter', parameter]);
  set = await ExternalSet.start({ members: [{}], auth: false, args });
  client = await set.connect(undefined, { w: 1 });
});
afterAll(() => client?.close().finally(() => set.stop()));

const collection = (name: string, db = 'shop') => client.db(db).collection<Stored>(name);
const admin = (command: object) => client.db('admin').command(command);
const clear = () => Promise.all(DATABASES.map((db) => client.db(db).dropDatabase()));

/** The bytes of each document, by namespace and `_id`. */
type Data = Map<string, Map<string, string>>;
const keyOf = (document: RawDocument) => exactKey(document.rawField('_id'));
const withoutEmpty = (data: Data) => new Map([...data].filter(([, documents]) => documents.size > 0));

async function currentData(): Promise<Data> {
  const data: Data = new Map();
  for await (const listed of applicationCatalog(client)) {
    if (!storesDocuments(listed)) continue;
    const { name, access } = storedAs(listed);
    const documents = await rawDocuments(client.db(listed.db), { find: name, ...access });
    data.set(
      `${listed.db}.${name}`,
      new Map(documents.map((each) => [keyOf(each), each.bytes.toString('hex')])),
    );
  }
  return data;
}

/** Does what the manual says. */
function putBack(data: Data, directory: string): Data {
  const catalog = path.join(directory, 'collections.json');
  for (const line of existsSync(catalog) ? readFileSync(catalog, 'utf8').trim().split('\n') : []) {
    const { drop, rename, to } = JSON.parse(line);
    expect([data.has(drop ?? rename), data.has(to)], line).toEqual([!drop?.endsWith('.system.views'), false]);
    if (rename) data.set(to, data.get(rename)!);
    data.delete(drop ?? rename);
  }
  for (const folder of readdirSync(directory).filter((name) =>
    /^(shop|other)\.(?!system\.views)/.test(name),
  )) {
    const documents = data.get(decodeURIComponent(folder)) ?? new Map();
    data.set(decodeURIComponent(folder), documents);
    const inFile = (name: string) =>
      [...splitDocuments(readFileSync(path.join(directory, folder, name)))].map(
        (each) => new RawDocument(each),
      );
    for (const id of inFile('deleted.ids')) expect(documents.delete(keyOf(id)), folder).toBe(true);
    for (const each of inFile('abandoned.bson')) documents.set(keyOf(each), each.bytes.toString('hex'));
  }
  return data;
}

/** The survivors have the oplog until `back` entries before its end. */
async function fork(back = 0): Promise<readonly OpTime[]> {
  const newestFirst = { sort: { $natural: -1 }, skip: back } as const;
  const { ts, t } = (await collection('oplog.rs', 'local').findOne(
    { op: { $ne: 'n' } },
    newestFirst,
  )) as Document;
  return [{ seconds: ts.t, increment: ts.i, term: t }];
}

async function extract(ends: readonly OpTime[]) {
  const directory = mkdtempSync(path.join(set.dir, 'files-'));
  return { directory, summary: await extractWrites(client, ends, directory, () => {}) };
}

/** Does one random thing. The server refuses many of them, such as a duplicate key, or a rename of what does not exist. */
async function act(rng: Rng): Promise<void> {
  const any = () => collection(rng.pick(NAMES), rng.chance(0.8) ? 'shop' : 'other');
  const [target, other] = [any(), any()];
  const write = (session?: ClientSession, to = target) => {
    const [id, n, options] = [{ _id: rng.pick(IDS) }, rng.below(1000), { ...(session && { session }) }];
    return rng.pick<() => Promise<unknown>>([
      () => to.updateOne(id, { $set: { n } }, { ...options, upsert: true }),
      () => to.replaceOne(id, { n }, { ...options, upsert: true }),
      () => to.deleteOne(id, options),
      () => to.deleteMany({ n: { $lt: n / 2 } }, options),
      () => to.updateMany({}, { $inc: { n: 1 } }, options),
      () =>
        to.insertMany(
          range(3).map((i) => ({ _id: rng.below(1e6), n: n + i })),
          options,
        ),
    ])();
  };
  const transaction = () =>
    client.withSession(async (session) => {
      session.startTransaction();
      for (const to of [target, other, target]) await write(session, to);
      await (rng.chance(0.8) ? session.commitTransaction() : session.abortTransaction());
    });
  const db = client.db(target.dbName);
  const { collectionName: name } = target;
  const output = { db: other.dbName, coll: other.collectionName };
  const measurements = range(3).map((i) => ({ at: new Date(rng.below(1e7)), meta: i }));
  const series = async () => {
    await db
      .createCollection('series', { timeseries: { timeField: 'at', metaField: 'meta' } })
      .catch(() => {});
    await db.collection('series').insertMany(measurements);
  };
  const rarely = [
    () => admin({ renameCollection: target.namespace, to: other.namespace, dropTarget: rng.chance(0.6) }),
    () => admin({ renameCollection: target.namespace, to: other.namespace }),
    () => target.aggregate([{ $match: { n: { $gt: 300 } } }, { $out: output }]).toArray(),
    () => target.aggregate([{ $merge: { into: output } }]).toArray(),
    () => target.drop(),
    () => target.drop().then(() => db.createCollection(name, { collation: { locale: 'en', strength: 1 } })),
    () => db.createCollection(name, { clusteredIndex: { key: { _id: 1 }, unique: true } }),
    () => db.command({ convertToCapped: name, size: MIB }),
    () => target.createIndex({ n: 1 }),
    () => client.db('other').dropDatabase(),
    () => db.collection('series').deleteMany({ meta: 1 }),
    () => db.collection('series').drop(),
    series,
    series,
  ];
  const action = rng.chance(0.3)
    ? rng.pick<() => Promise<unknown>>(rarely)
    : rng.chance(0.3)
      ? transaction
      : write;
  await action().catch((error) =>
    expect(error.name, error.message).toMatch(/^Mongo(Server|BulkWrite)Error$/),
  );
}

test.each(range(SEEDS))('random writes are put back exactly, seed %i', async (seed) => {
  const rng = makeRng(seed);
  await clear();
  for (const _ of range(4)) {
    const [data, ends] = [await currentData(), await fork()];
    for (const _ of range(25)) await act(rng);
    const { directory } = await extract(ends);
    expect(withoutEmpty(putBack(data, directory))).toEqual(withoutEmpty(await currentData()));
  }
});

test('a transaction whose first entries the survivors have is saved whole', async () => {
  await clear();
  await client.db('shop').createCollection('orders');
  const data = await currentData();
  await client.withSession((session) =>
    session.withTransaction(async () => {
      for (const _id of range(5)) await collection('orders').insertOne({ _id }, { session });
    }),
  );
  const { directory, summary } = await extract(await fork(1));
  expect([summary?.operations, putBack(data, directory)]).toEqual([5, await currentData()]);
});

/** Inserts a document in a prepared transaction, and returns the function that ends it. */
async function prepare(_id: string) {
  const session = client.startSession();
  session.startTransaction();
  const send = (command: object) => client.db('admin').command(command, { session });
  await collection('orders').insertOne({ _id }, { session });
  const { prepareTimestamp } = await send({
    prepareTransaction: 1,
    writeConcern: { w: 'majority' },
  });
  return (commits: boolean) =>
    send(commits ? { commitTransaction: 1, commitTimestamp: prepareTimestamp } : { abortTransaction: 1 });
}

test('the agent extracts the writes of a killed member, and the manual puts them back', async () => {
  const fill = async () => {
    await clear();
    await collection('orders').insertMany([{ _id: 'kept' }, { _id: 'deleted' }]);
    await collection('prices').insertOne({ _id: 'old' });
  };
  await fill();
  const endEarlier = await prepare('prepared before the fork');
  const ends = await fork();
  await endEarlier(true);
  await (await prepare('aborted'))(false);
  await collection('orders').insertMany(range(6).map((_id) => ({ _id })));
  await collection('orders').deleteOne({ _id: 'deleted' });
  await collection('orders').rename('orders_2026');
  await collection('orders').insertOne({ _id: 'new' });
  await collection('orders')
    .aggregate([{ $out: 'prices' }])
    .toArray();
  const expected = await currentData();
  await prepare('undecided');

  const member = set.member(0);
  const layout = openLayout(path.join(set.dir, 'agent'));
  await set.kill(member);
  const note = { kind: 'data', clusterUid: 'u', member: 'shop-0', at: 0 } as const;
  preserveIn(layout.preserved, path.join(member.directory, 'data'), {
    ...note,
    fork: { ends, version: MONGODB },
  });
  const [log, mongod] = [console as never, async () => `${MONGODB_DIR}/${MONGODB}/bin/mongod`];
  await new Promise<void>((changed) =>
    new AbandonedData({ layout, log, mongod, changed, work: new WorkGroup(log), isSyncing: () => true }).look(
      listPreserved(layout),
    ),
  );
  const preserved = listPreserved(layout).toSorted((a, b) => a.kind.localeCompare(b.kind));
  const namespaces = ['shop.orders', 'shop.orders_2026', 'shop.prices'];
  expect(preserved).toMatchObject([{ kind: 'abandoned', namespaces }, { extracted: true }]);
  const FILES = preserved[0]!.path;
  expect(readFileSync(`${FILES}/local.oplog.rs/abandoned.bson`).includes('undecided')).toBe(true);

  const survivor = await ExternalSet.start({ members: [{}], auth: false });
  onTestFinished(() => survivor.stop());
  await client.close();
  client = await survivor.connect();
  await fill();
  await collection('orders').rename('orders_2026');
  await collection('prices').drop();
  const URI = `mongodb://${survivor.member(0).host}`;
  const env = { PATH: `${await installMongoTools()}:${process.env['PATH']}`, FILES, URI };
  const run = (text: string) => execFileSync('sh', ['-c', `exec 2>&1; ${text}`], { env, encoding: 'utf8' });
  const commands = commandsOf(
    read('docs/tasks/failover.md').split('## Put the writes back')[1]!.split('\n## ')[0]!,
  );
  for (const { text, output } of commands) expect(missingLines(output, run(text)), text).toEqual([]);
  for (const name of ['orders', 'prices'])
    for (const { text } of commands) run(text.replaceAll('orders_2026', name));
  expect(await currentData()).toEqual(expected);
});
