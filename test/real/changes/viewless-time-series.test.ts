// @module-tag restore
// @module-tag migration
// @module-tag queries
/**
 * The time series of MongoDB 9.0, on plain servers of 8.3 with its feature flags, and beside those of 7.0.
 * test/real/selftest/selftest-upgrade.test.ts has the upgrade, a drill and the restores from a snapshot.
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { type Db, type Document, MinKey, type MongoClient } from 'mongodb';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { ClusterReader } from '../../../src/agent/core/database/clusterReader.ts';
import { estimateBenefit } from '../../../src/agent/features/monitor/indexBenefit.ts';
import { readIndexes } from '../../../src/agent/features/monitor/indexUsage.ts';
import { SlowEntries } from '../../../src/agent/features/monitor/slowEntries.ts';
import { SlowTotals } from '../../../src/agent/features/monitor/slowTotals.ts';
import { markTimeSeries } from '../../../src/agent/features/monitor/timeSeries.ts';
import { changeIndexes } from '../../../src/agent/features/rehearsal/indexChange.ts';
import { readBaselines, readRun } from '../../../src/agent/features/rehearsal/replay/outcomes.ts';
import { replaySamples } from '../../../src/agent/features/rehearsal/replay/replay.ts';
import { InsertSampler } from '../../../src/agent/features/rehearsal/sampling/inserts.ts';
import { SampleWriter } from '../../../src/agent/features/rehearsal/sampling/samples.ts';
import { inspectShards } from '../../../src/agent/features/shardRemoval/inspect.ts';
import { Measurements } from '../../../src/agent/features/shardRemoval/measurements.ts';
import {
  type CopyRecord,
  type CopyTarget,
  restoreCollections,
} from '../../../src/agent/features/snapshotRestore/collections/job.ts';
import type { RecoveryContext } from '../../../src/agent/jobs/context.ts';
import { unsupportedReason } from '../../../src/backup/pbm/replay/limits.ts';
import { OplogSample } from '../../../src/backup/replay/sample.ts';
import { type CollectionName, checkSample } from '../../../src/backup/replay/sampleCheck.ts';
import { Detector } from '../../../src/backup/search/detector.ts';
import { Digest } from '../../../src/backup/search/digest.ts';
import { Findings } from '../../../src/backup/search/findings.ts';
import { GIB } from '../../../src/base/units.ts';
import { liveCollections, namesIn } from '../../../src/collections/liveCatalog.ts';
import { readEntries } from '../../../src/collections/oplog/live.ts';
import { Outline } from '../../../src/collections/oplog/outline.ts';
import type { RawDocument } from '../../../src/collections/rawDocument.ts';
import { activitySince, markWrites } from '../../../src/migration/feed/activity.ts';
import { openFeed } from '../../../src/migration/feed/feed.ts';
import { isWorthwhile } from '../../../src/protocol/queryStatistics.ts';
import type { CollectionJob } from '../../../src/protocol/recovery.ts';
import { recordData } from '../../../src/selftest/state.ts';
import { systemClock } from '../../../src/system/clock.ts';
import { Pair } from '../../support/migration/engine.ts';
import { Source } from '../../support/migration/source.ts';
import { FEATURES_OF_9_0, MONGODB_7, MONGODB_8_3 } from '../../support/mongodb.ts';
import { range } from '../../support/restores.ts';
import { stateUnder } from '../../support/tenants.ts';

const FLAGS = FEATURES_OF_9_0.flatMap((parameter) => ['--setParameter', parameter]);
const SERIES = { timeseries: { timeField: 'at', metaField: 'sensor' } };
const CONSTRAINT = { validator: { n: { $type: 'number' } }, validationLevel: 'constraint' };

let time = 1.7e12;
/** In the order of their times, because MongoDB 7.0 cannot read the buckets of others. */
const measurements = (count: number, sensors = 4): Document[] =>
  range(count).map((n) => ({ at: new Date(++time), sensor: n % sensors, n }));

interface Server {
  readonly source: Source;
  readonly client: MongoClient;
}

let old: Server;
let viewless: Server;
let cluster: Server;
/** Direct connections to the cluster's replica sets. */
let replicaSets: ReadonlyMap<string, MongoClient>;
const sources: Source[] = [];
const pairs: Pair[] = [];

async function start(options: Parameters<typeof Source.start>[0]): Promise<Server> {
  const source = await Source.start(options);
  sources.push(source);
  return { source, client: await source.connect() };
}

const admin = ({ client }: Server, command: Document): Promise<Document> =>
  client.db('admin').command(command);

beforeAll(async () => {
  [old, viewless, cluster] = await Promise.all([
    start({ version: MONGODB_7 }),
    start({ version: MONGODB_8_3, args: [...FLAGS, '--setParameter', 'ttlMonitorEnabled=false'] }),
    start({ version: MONGODB_8_3, args: FLAGS, routerArgs: FLAGS, topology: 'sharded' }),
  ]);
  replicaSets = new Map((await cluster.source.deployment()).sets.map(({ name, primary }) => [name, primary]));
  await admin(cluster, { balancerStop: 1 });
});
afterEach(() => Promise.all(pairs.splice(0).map((pair) => pair.stopRuns())));
afterAll(() => Promise.all(sources.map((source) => source.stop())));

async function fill({ client }: Server, name: string): Promise<Db> {
  const db = client.db(name);
  await db.createCollection('series', { ...SERIES, expireAfterSeconds: 1e9 });
  await db.collection('series').insertMany(measurements(40));
  await db.collection('series').createIndex({ n: 1 }, { partialFilterExpression: { n: { $gt: 5 } } });
  await db.createCollection('high', { viewOn: 'series', pipeline: [{ $match: { n: { $gt: 20 } } }] });
  return db;
}

/** Adds the collection `spread`, which has buckets on both shards. The donor keeps the moved ones as orphans. */
async function fillCluster(name: string): Promise<Db> {
  await admin(cluster, { enableSharding: name, primaryShard: 's0' });
  const db = await fill(cluster, name);
  await db.createCollection('spread', SERIES);
  await admin(cluster, { shardCollection: `${name}.spread`, key: { sensor: 1, at: 1 } });
  await db.collection('spread').insertMany(measurements(40));
  const min = { meta: 2, 'control.min.at': new MinKey() };
  await admin(cluster, { moveRange: `${name}.spread`, min, toShard: 's1' });
  return db;
}

async function oplogOf(work: () => Promise<unknown>): Promise<readonly RawDocument[]> {
  const { operationTime } = await admin(viewless, { ping: 1 });
  await work();
  const entries: RawDocument[] = [];
  for await (const entry of readEntries(viewless.client, { ts: { $gt: operationTime } }, {}))
    entries.push(entry);
  return entries;
}

test('the servers have the layout of MongoDB 9.0', async () => {
  const db = await fill(viewless, 'layout');
  expect((await namesIn(db)).toSorted()).toEqual(['high', 'series', 'system.views']);
  await expect(db.collection('system.buckets.series').findOne()).rejects.toMatchObject({ code: 491 });
});

describe('a restore of collections', () => {
  /** The running servers of `from` stand in for the recovered data. */
  async function expectRestored(from: Server, to: Server, name: string): Promise<string> {
    const shards = from === cluster && { cluster: { shards: [{ replicaSet: 's0' }, { replicaSet: 's1' }] } };
    const job = { from: [`${name}.*`], to: `${name}_copy.*`, source: { replicaSet: 'cfg' }, ...shards };
    const context = {
      directory: `${to.source.dir}/job`,
      options: {},
      memory: () => GIB,
      measures: new Set(),
      signal: new AbortController().signal,
      warn: () => {},
      progress: () => {},
    } as unknown as RecoveryContext;
    let record: CopyRecord = { temporary: `${name}_copy.belay.restoring.${randomBytes(8).toString('hex')}` };
    const target: CopyTarget = {
      live: (_, work) => work(to.client),
      record: () => record,
      save: (saved) => {
        record = saved;
      },
    };
    const message = await restoreCollections(
      context,
      job as never as CollectionJob,
      target,
      (_, { source }, __, work) => {
        const client = from === cluster ? replicaSets.get(source.replicaSet)! : from.client;
        return work({ client, last: { ts: 0n, term: 0n }, namesIn: (db) => namesIn(client.db(db)) });
      },
    );
    const [original, copy] = await Promise.all([recordData(from.client), recordData(to.client)]);
    expect(stateUnder(copy, `${name}_copy.`)).toEqual(stateUnder(original, `${name}.`));
    return message;
  }

  test('copies a time series, and a collection with a constraint', async () => {
    const db = await fill(viewless, 'same');
    await db.command({ create: 'checked', ...CONSTRAINT });
    await db.collection('checked').insertOne({ n: 1 });
    expect(await expectRestored(viewless, viewless, 'same')).toContain('2 collections with 41 documents');
  });

  test('converts a time series of a snapshot from before the upgrade', async () => {
    await fill(old, 'earlier');
    expect(await expectRestored(old, viewless, 'earlier')).toContain('with 40 documents');
  });

  test('copies a sharded time series without its orphans', async () => {
    await fillCluster('shards');
    expect(await expectRestored(cluster, cluster, 'shards')).toContain('2 collections with 80 documents');
  });
});

test('the check after a replay compares the buckets', async () => {
  const db = await fill(viewless, 'replayed');
  const sample = new OplogSample();
  for (const entry of await oplogOf(() => db.collection('series').insertMany(measurements(8, 8))))
    sample.add(entry);
  const names = new Map<string, CollectionName>();
  for await (const collection of liveCollections(viewless.client)) names.set(collection.uuid, collection);
  expect(await checkSample(viewless.client, sample, names)).toBeNull();
  await db.command({ collMod: 'series', expireAfterSeconds: 'off' });
  await db.collection('series').deleteMany({ sensor: 7 });
  expect(await checkSample(viewless.client, sample, names)).toMatch(/replayed\.series .* is missing/);
});

test("PBM's replay is refused for the collections that it would restore wrongly", async () => {
  const db = viewless.client.db('logical');
  const entries = await oplogOf(async () => {
    await db.createCollection('series', SERIES);
    await db.command({ create: 'checked', ...CONSTRAINT });
  });
  expect(entries.flatMap((entry) => unsupportedReason(entry) ?? [])).toEqual([
    expect.stringContaining('logical.series is a time series collection'),
    expect.stringContaining('logical.checked has the validation level constraint'),
  ]);
});

test('restore find counts deleted and dropped buckets, and takes no insert for an update', async () => {
  const series = await viewless.client.db('lost').createCollection('series', SERIES);
  const entries = await oplogOf(async () => {
    for (const _ of range(3)) await series.insertMany(measurements(200, 200));
    await series.deleteMany({ sensor: { $gte: 50 } });
    await series.drop();
  });
  const [digest, detector] = [new Digest(), new Detector(new Findings(() => true))];
  for (const { bytes } of entries) digest.add(new Outline().read(bytes, 0));
  for (const event of digest.take()) detector.add(event);
  expect(detector.found.toSorted((a, b) => Number(a.ts - b.ts))).toMatchObject([
    { kind: 'delete', namespace: 'lost.series', count: 150, buckets: true },
    { kind: 'drop', namespace: 'lost.series', count: 50, buckets: true, copyable: true },
  ]);
  expect(detector.unknownCommands.size).toBe(0);
});

test('index usage is the same in both layouts', async () => {
  const usage = async (server: Server): Promise<unknown> => {
    await fill(server, 'a');
    const { indexes } = await readIndexes(server.client, systemClock, null, null);
    const own = indexes.filter(({ namespace }) => namespace.startsWith('a.'));
    return Object.fromEntries(own.map(({ since, accesses, ...index }) => [index.name, index]));
  };
  const expected = await usage(old);
  expect(expected).toMatchObject({ sensor_1_at_1: { timeSeries: { findsBuckets: true } }, n_1: {} });
  expect(await usage(viewless)).toEqual(expected);
});

test('slow queries and writes get advice for the buckets', async () => {
  const { client, source } = viewless;
  const db = client.db('slow');
  const series = await db.createCollection('series', { timeseries: { timeField: 'at', metaField: 'm' } });
  await series.insertMany(range(2_000).map((n) => ({ at: new Date(n), m: { id: n }, n })));
  await db.collection('plain').insertOne({ n: 1 });
  await db.command({ profile: 0, slowms: -1 });
  await series.find({ n: { $lt: 3 } }).toArray();
  await series.updateMany({ 'm.id': 5 }, { $set: { 'm.place': 1 } });
  await series.deleteMany({ n: { $lt: 3 } });
  await db.collection('plain').deleteMany({ n: 2 });
  await db.command({ profile: 0, slowms: 100 });
  const log = readdirSync(source.dir).find((name) => name.endsWith('.log')) ?? '';
  const parser = new SlowEntries();
  const entries = readFileSync(path.join(source.dir, log), 'utf8')
    .split('\n')
    .flatMap((line) => parser.parse(line, 0) ?? [])
    .filter(({ query }) => /^slow\./.test(query.namespace) && /^(find|update|delete)$/.test(query.operation));
  const totals = new SlowTotals();
  for (const entry of entries) totals.add(entry);
  const shapes = await markTimeSeries(client, totals.since(0).shapes);
  expect(shapes.map(({ query }) => query.timeSeries)).toEqual([true, true, true, undefined]);
  const onMeasurement = { patterns: [{ sort: [['n', 1]] }] };
  const estimates = await Promise.all(entries.slice(0, 3).map((entry) => estimateBenefit(client, [entry])));
  expect(estimates).toMatchObject([onMeasurement, { patterns: [{ equality: ['m.id'] }] }, onMeasurement]);
  expect(estimates.map(isWorthwhile)).toEqual([true, true, true]);
});

/** Replays a query and a sampled insert before and after the change, and returns their outcomes. */
async function rehearse(db: Db, change: () => Promise<unknown>): Promise<readonly unknown[]> {
  const { client, source } = viewless;
  const directory = path.join(source.dir, db.databaseName);
  mkdirSync(directory);
  const [writer, inserts] = [new SampleWriter(directory, 10), new InsertSampler(client)];
  const command = { find: 'series', filter: { n: { $lt: 3 } } };
  const namespace = `${db.databaseName}.series`;
  writer.add({ namespace, operation: 'find', shape: '', variant: 'a', at: new Date(), command });
  await inserts.next([db.databaseName], 1);
  await db.collection('series').insertOne({ at: new Date(), sensor: 'new', n: 9 });
  for (const sample of await inserts.next([db.databaseName], 1)) writer.add(sample);
  writer.close();
  const replay = (run: string) =>
    replaySamples(client, { directory, run, signal: new AbortController().signal });
  await replay('before');
  await change();
  await replay('after');
  return [readBaselines(directory).map(({ first }) => first), readRun(directory, 'after')];
}

const rehearsed = (docsExamined: number): readonly unknown[] => [
  { kind: 'completed', documents: 3, work: { docsExamined } },
  { kind: 'skipped', reason: 'NotReplayable' },
];

test('a rehearsal measures a new index', async () => {
  const db = viewless.client.db('rehearsed');
  await (await db.createCollection('series', SERIES)).insertMany(measurements(2_000, 2_000));
  const outcomes = await rehearse(db, async () => {
    const { indexes } = await changeIndexes(viewless.client, 'rehearsed.series', [
      { action: 'Create', collection: 'rehearsed.series', key: '{"n":1}' },
    ]);
    expect(indexes[0]?.sizeBytes).toBeGreaterThan(0);
  });
  expect(outcomes).toMatchObject([rehearsed(2_001), rehearsed(3)]);
});

const setFcv = (version: string): Promise<Document> =>
  admin(viewless, { setFeatureCompatibilityVersion: version, confirm: true });

/** Drops every database first, because a constraint would prevent the lower FCV. */
async function startWithEarlierFcv(): Promise<void> {
  const filter = { name: { $nin: ['admin', 'config', 'local'] } };
  const { databases } = await admin(viewless, { listDatabases: 1, filter });
  for (const { name } of databases) await viewless.client.db(name).dropDatabase();
  await setFcv('8.0');
}

test('a rehearsal finds the same result and work after a higher FCV converts the collection', async () => {
  await startWithEarlierFcv();
  const db = viewless.client.db('upgraded');
  await (await db.createCollection('series', SERIES)).insertMany(measurements(200, 200));
  expect(await namesIn(db)).toContain('system.buckets.series');
  expect(await rehearse(db, () => setFcv('8.3'))).toMatchObject([rehearsed(201), rehearsed(201)]);
});

describe('a migration', () => {
  async function expectMigrated(
    from: Server,
    to: Server,
    db: Db,
    meanwhile?: () => Promise<unknown>,
  ): Promise<void> {
    const pair = await Pair.connect(from.source, to.source);
    pairs.push(pair);
    const run = pair.migration(db.databaseName)();
    await run.caughtUp();
    await meanwhile?.();
    for (const { name } of await db.listCollections({ type: 'timeseries' }).toArray()) {
      await db.collection(name).insertMany(measurements(12, 6));
      await db.collection(name).deleteMany({ sensor: 1 });
      // No update changes a shard key.
      if (name !== 'spread') await db.collection(name).updateMany({ sensor: 2 }, { $set: { sensor: 3 } });
    }
    await run.cutOver();
    await pair.expectEqual(db.databaseName);
  }

  test('from separate buckets', async () => {
    await expectMigrated(old, viewless, await fill(old, 'up'));
  });

  test('to separate buckets, with a rename', async () => {
    const db = await fill(viewless, 'down');
    await expectMigrated(viewless, old, db, () => db.renameCollection('series', 'renamed'));
  });

  test('through a change stream, with a constraint that is lifted', async () => {
    const db = await fillCluster('streamed');
    for (const name of ['checked', 'lifted']) {
      await db.command({ create: name, ...CONSTRAINT });
      await db.collection(name).insertOne({ n: 1 });
    }
    await expectMigrated(cluster, viewless, db, async () => {
      await db.command({ collMod: 'lifted', validationLevel: 'moderate' });
      await db.collection('checked').updateOne({}, { $inc: { n: 1 } });
    });
  });

  test.each(['oplog', 'changeStream', 'none'] as const)(
    'notices a late write with the feed %s',
    async (kind) => {
      const db = await fill(viewless, `late_${kind}`);
      const feed = await openFeed(
        { client: viewless.client, includes: (name) => name === db.databaseName },
        kind,
      );
      const series = db.collection('series');
      // Outside a session, a delete looks like one of the TTL monitor.
      for (const write of [
        () => series.insertMany(measurements(1)),
        () => series.deleteMany({ sensor: 1 }),
      ]) {
        const mark = await markWrites(feed);
        await write();
        expect((await activitySince(feed, mark)).writes).toMatchObject([{ namespace: series.namespace }]);
      }
    },
  );

  test('while a higher FCV converts the source', async () => {
    await startWithEarlierFcv();
    const db = await fill(viewless, 'converted');
    expect(await namesIn(db)).toContain('system.buckets.series');
    await expectMigrated(viewless, cluster, db, () => setFcv('8.3'));
    expect(await namesIn(db)).not.toContain('system.buckets.series');
  });
});

test('a shard that leaves reports a time series that no router sees, and moves the others with their database', async () => {
  await admin(cluster, { enableSharding: 'leaving', primaryShard: 's1' });
  const db = await fill(cluster, 'leaving');
  await replicaSets.get('s1')?.db('stray').createCollection('series', SERIES);
  const reader = { router: cluster.client, primaryOf: async ({ _id }: Document) => replicaSets.get(_id) };
  const facts = await inspectShards(reader as ClusterReader, ['s1'], new Measurements(systemClock));
  expect(facts.unregistered).toEqual(['stray.series']);
  expect(facts.collections.map(({ name }) => name)).not.toContain('leaving.series');
  expect(facts.databases.find(({ name }) => name === 'leaving')?.bytes).toBeGreaterThan(0);
  const before = stateUnder(await recordData(cluster.client), 'leaving.');
  await admin(cluster, { movePrimary: db.databaseName, to: 's0' });
  expect(stateUnder(await recordData(cluster.client), 'leaving.')).toEqual(before);
});
