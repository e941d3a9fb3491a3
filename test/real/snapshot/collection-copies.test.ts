// @module-tag restore
// @module-tag sharding
/**
 * The agent's copy of collections under new names, on plain servers. The servers also provide the recovered data, and the
 * tests interrupt the job at exact steps. `BELAY_TEST_VERSION` chooses the release.
 */
import { randomBytes } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import { type Db, type Document, Long, MongoClient, ObjectId } from 'mongodb';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { destinationsOf } from '../../../src/agent/features/snapshotRestore/collections/room.ts';
import { OMISSIONS_COLLECTION } from '../../../src/model/kinds/omissionsCollection.ts';
import { MAX_LISTED_OMISSIONS } from '../../../src/model/kinds/restoreOmissions.ts';
import { OPERATIONS } from '../../../src/selftest/operations.ts';
import { recordData } from '../../../src/selftest/state.ts';
import { Workload } from '../../../src/selftest/workload.ts';
import {
  admin,
  client,
  expectEqual,
  fillShardedTenant,
  fillTenant,
  Job,
  measurements,
  replicaSets,
  SERIES,
  servers,
  shardKeys,
  startServers,
  stopServers,
  visibleNames,
} from '../../support/collectionJobs.ts';
import { SEED } from '../../support/comparison/restores.ts';
import { range } from '../../support/restores.ts';
import { EXPIRING, fillExpiring, listedTtls, PARTIAL_TTL } from '../../support/tenants.ts';

/** Restores data that the server refuses unless it is created in the right order. */
async function restoreLegacyData(isSharded: boolean): Promise<void> {
  const db = client.db('legacy');
  const orders = db.collection('orders');
  await orders.createIndex({ code: 1 });
  if (isSharded) await db.admin().command({ shardCollection: 'legacy.orders', key: { code: 1 } });
  await orders.insertMany([{ code: 1 }, { code: 1 }]);
  await db.command({ collMod: 'orders', index: { name: 'code_1', prepareUnique: true } });

  // As after an upgrade from MongoDB 5.0, whose buckets mix types without the collection's options saying so.
  await db.createCollection('series', SERIES);
  const allowMixed = (timeseriesBucketsMayHaveMixedSchemaData: boolean): Promise<unknown> =>
    db.command({ collMod: 'series', timeseriesBucketsMayHaveMixedSchemaData });
  const at = new Date(6e11);
  const bucket = {
    _id: ObjectId.createFromTime(6e8),
    control: { version: 1, min: { at, value: 1 }, max: { at, value: 'text' } },
    data: { at: { 0: at, 1: at }, value: { 0: 1, 1: 'text' } },
  };
  await allowMixed(true);
  await db.collection('system.buckets.series').insertOne(bucket);
  await allowMixed(false);

  expect(await new Job(['legacy.*'], 'old.*').run()).toContain('restored 2 collections with 4 documents');
  const restored = client.db('old');
  expect(await restored.collection('orders').indexes()).toEqual(await orders.indexes());
  await expect(restored.collection('orders').insertOne({ code: 1 })).rejects.toMatchObject({ code: 11_000 });
  expect(await restored.collection('series').countDocuments({ value: 'text' })).toBe(1);
  // The options of the copy say that its buckets mix types.
  expect(await new Job(['old.series'], 'old.again').run()).toContain('restored 2 documents');
  await db.dropDatabase();
}

const documentCounts = (db: Db): Promise<number[]> =>
  Promise.all(EXPIRING.map((name) => db.collection(name).countDocuments()));

// Morphium #340: after a restore, the TTL indexes silently stopped working.
async function restoreExpiringData(isSharded: boolean): Promise<void> {
  const [source, copy] = [client.db('expiring'), client.db('old')];
  const setParameter = (parameter: Document): Promise<unknown> =>
    servers.onEveryMongod({ setParameter: 1, ...parameter });
  await setParameter({ ttlMonitorEnabled: false, ttlMonitorSleepSecs: 1 });
  await fillExpiring(source);
  if (isSharded) {
    await source.admin().command({ shardCollection: 'expiring.plain', key: { _id: 1 } });
    await source.admin().command({ shardCollection: 'expiring.partialSeries', key: { kind: 1 } });
  }
  const job = new Job(['expiring.*'], 'old.*');
  await job.run();
  expect(job.omissions.ttls).toHaveLength(6);
  expect(job.omissions.ttls).toContainEqual({ namespace: 'old.clustered', expireAfterSeconds: 30 });

  await setParameter({ ttlMonitorEnabled: true });
  const untilExpired = (db: Db): Promise<void> =>
    expect.poll(() => documentCounts(db), { timeout: 150_000, interval: 1_000 }).toEqual([0, 0, 0, 0, 0]);
  await untilExpired(source);
  expect([await listedTtls(copy), await documentCounts(copy)]).toEqual([{}, [1, 1, 1, 1, 1]]);

  await copy.collection('plain').rename('renamed');
  expect(await job.setTtls()).toMatchObject({ total: 6, set: 6 });
  await copy.collection('renamed').rename('plain');
  expect(await listedTtls(copy)).toEqual(await listedTtls(source));
  await untilExpired(copy);
  await copy.collection('partialSeries').createIndex({ at: 1 }, PARTIAL_TTL);
  await source.dropDatabase();
}

/** The servers also provide the recovered data, so the accounts are dropped once the job has read them. */
async function restoreDroppedUsers(): Promise<void> {
  const tenant = client.db('tenant');
  const stored = client.db('admin').collection('system.users');
  await tenant.command({ createRole: 'clerk', privileges: [], roles: ['read'] });
  await tenant.command({ createUser: 'app', pwd: 'old-password', roles: ['clerk'] });
  const before = await stored.findOne({ db: 'tenant' });
  const users = { action: 'restore', managedUsers: [], managedRoles: [], withinDatabases: false };
  const job = new Job(['tenant.*'], { to: 'old.*', users });
  job.afterCopy = async () => {
    await tenant.command({ dropUser: 'app' });
    await tenant.command({ dropRole: 'clerk' });
    // CockroachDB docs #8024: a user that was created during the restore was removed.
    await tenant.command({ createUser: 'newcomer', pwd: 'new-password', roles: [] });
    await servers.onEveryMongod({ profile: 0, slowms: -1 });
  };
  await job.run();
  await servers.onEveryMongod({ profile: 0, slowms: 100 });
  expect(job.omissions).toMatchObject({
    missingUsers: [],
    restoredUsers: [{ name: 'tenant.clerk' }, { name: 'tenant.app' }],
  });
  const after = await stored.find({ db: 'tenant' }).sort({ _id: 1 }).toArray();
  expect(after).toEqual([before, expect.objectContaining({ user: 'newcomer' })]);
  const login = servers.uri({ user: 'app', pwd: 'old-password', roles: [] });
  const app = new MongoClient(login, { authSource: 'tenant', tls: true, ca: servers.caPem });
  expect(await app.db('old').collection('a').countDocuments().catch(String)).toContain('not authorized');
  expect(
    await app
      .db('tenant')
      .collection('a')
      .countDocuments()
      .finally(() => app.close()),
  ).toBe(20);
  const logs = globSync(`${servers.dir}/*.log`).map((file) => readFileSync(file, 'utf8'));
  const lines = logs.flatMap((log) => log.split('\n'));
  expect(lines.filter((line) => line.includes('"insert":"system.users"'))).not.toEqual([]);
  expect(lines.filter((line) => line.includes('"ordered":false') && line.includes('storedKey'))).toEqual([]);
}

afterEach(async () => {
  await client.db('old').dropDatabase();
});

describe('a replica set', () => {
  beforeAll(async () => {
    await startServers();
    await fillTenant(client.db('tenant'));
  });
  afterAll(stopServers);

  test('a database comes back with its views and time series', async () => {
    expect(await new Job(['tenant.*'], 'old.*').run()).toBe(
      'restored 3 collections with 80 documents and 1 view of tenant.* as old.*',
    );
    await expectEqual('tenant.', 'old.');
  });

  test('a view reads the restored collections, and the result names any others', async () => {
    const [whole, part] = [
      new Job(['tenant.*'], 'old.*_1'),
      new Job(['tenant.a', 'tenant.joined'], 'old.*_2'),
    ];
    for (const job of [whole, part]) await job.run();
    const rows = (db: string, view: string) => client.db(db).collection(view).find().toArray();
    expect(await rows('old', 'joined_1')).toEqual(await rows('tenant', 'joined'));
    expect([whole.warnings, part.warnings]).toEqual([
      [],
      [expect.stringContaining('old.joined_2 reads the current old.b,')],
    ]);
  });

  // Other tools have failed on a percent sign (TOOLS-2290), a slash (TOOLS-1163), a line break (TOOLS-3194) and a long name (TOOLS-2530).
  test('unusual names are kept, and system collections are left out', async () => {
    const db = client.db('ödd*');
    const names = ['*', 'a*', 'a.b.c', '100%21', 'a/b', 'a\nb', 'Case', 'case', '__proto__', 'x'.repeat(248)];
    for (const name of names) await db.collection(name).insertOne({ name });
    await db.collection('system.js').insertOne({ _id: 'f' as never, value: 1 });
    await db.command({ create: 'system.profile', capped: true, size: 4_096 });
    const job = new Job(['ödd*.*'], 'old.*');
    await job.run();
    expect(await visibleNames('old')).toEqual(names.toSorted());
    for (const name of names)
      expect(await client.db('old').collection(name).distinct('name')).toEqual([name]);
    expect(job.warnings).toEqual([expect.stringContaining('ödd*.system.js are not restored')]);
    await expect(new Job(['ödd*.*'], 'old.longer_*').run()).rejects.toThrow(
      'has 259 bytes, and MongoDB allows 255',
    );
  });

  test.each([
    [['tenant.*', 'Tenant2.*'], '*_old.*', 'Tenant2.* matches nothing'],
    [
      ['tenant.a', 'tenant.a*'],
      'old.*',
      'tenant.a* did not exist at that time; tenant had a, b, joined, series;',
    ],
    [['tenant.*'], 'Tenant.*', 'tenant exists and differs only in case'],
    [['tenant.*'], 'tenant.*', 'tenant.a, tenant.b, tenant.joined and tenant.series already exist'],
  ])('%j as %s fails and changes nothing', async (from, to, message) => {
    const [before, job] = [await recordData(client), new Job(from, to)];
    await expect(job.run()).rejects.toThrow(message);
    await job.cancel();
    expect(await recordData(client)).toEqual(before);
  });

  test('an interrupted copy shows no new name, and a cancellation or another restore removes it', async () => {
    const [cancelled, lost] = [new Job(['tenant.*'], 'old.*'), new Job(['tenant.*'], 'old.*')];
    await expect(cancelled.run('checking the copy of tenant.series')).rejects.toThrow('aborted');
    expect((await visibleNames('old')).filter((name) => !name.includes('belay.restoring.'))).toEqual([]);
    await cancelled.cancel();
    expect(await visibleNames('old')).toEqual([]);
    await expect(lost.run('(3 of 3)')).rejects.toThrow('aborted');
    await new Job(['tenant.*'], 'old.*').run();
    await expectEqual('tenant.', 'old.');
  });

  test.each(['another member', 'a cancellation'])('%s finishes interrupted renames', async (finisher) => {
    const key = randomBytes(8).toString('hex');
    const job = new Job(['tenant.*'], 'old.*', key);
    await expect(job.run('renaming the copies (3 of 4)')).rejects.toThrow('aborted');
    expect(await visibleNames('old')).toEqual(
      expect.arrayContaining(['a', expect.stringContaining('belay.restoring.')]),
    );
    if (finisher === 'a cancellation') await job.cancel();
    else
      expect(await new Job(['tenant.*'], 'old.*', key).run()).toContain(
        'restored 3 collections with 80 documents',
      );
    await expectEqual('tenant.', 'old.');
  });

  test('an agent that was restarted after the last step reports the same result', async () => {
    const job = new Job(['tenant.a', 'tenant.b'], 'old.*');
    expect(await job.run()).toBe(await job.run());
  });

  test('a job whose copies another attempt has dropped gives out no name', async () => {
    const job = new Job(['tenant.a', 'tenant.b'], 'old.*');
    await expect(job.run('checking the copy of tenant.b', () => job.cancel())).rejects.toMatchObject({
      fault: 'transient',
    });
    await job.cancel();
    expect(await visibleNames('old')).toEqual([]);
  });

  const intrude = (): Promise<unknown> => client.db('old').collection('b').insertOne({ name: 'new' });

  test('a name that appears during the copy fails the whole restore, and stays as it is', async () => {
    const job = new Job(['tenant.*'], 'old.*');
    await expect(job.run('(3 of 3)', intrude)).rejects.toThrow('old.b already exists');
    await job.cancel();
    expect(await visibleNames('old')).toEqual(['b']);
  });

  test('a name that appears during the renames stays as it is, and the failure says where the copy is', async () => {
    const failure = await new Job(['tenant.*'], 'old.*')
      .run('renaming the copies (2 of 4)', intrude)
      .catch(String);
    const [, kept] =
      /old\.b \(it was created in the meantime; the restored one is (\S+)\)/.exec(failure) ?? [];
    await expectEqual('tenant.b ', `${kept} `);
    await expectEqual('tenant.series ', 'old.series ');
    expect(await client.db('old').collection('b').distinct('name')).toEqual(['new']);
  });

  test('a copy that differs from its source fails the restore', async () => {
    const job = new Job(['tenant.a', 'tenant.b'], 'old.*');
    const alter = (): Promise<unknown> =>
      client
        .db('old')
        .collection(`${job.record.attempt?.name}.1`)
        .updateOne({}, { $set: { name: 'c' } });
    await expect(job.run('checking the copy of tenant.b', alter)).rejects.toThrow(
      'its documents have other contents',
    );
  });

  test('a copy whose index has other options fails the restore', async () => {
    const job = new Job(['tenant.a'], 'old.a');
    const hide = (): Promise<unknown> =>
      client.db('old').command({
        collMod: `${job.record.attempt?.name}.0`,
        index: { name: 'name_1__id_-1', hidden: true },
      });
    await expect(job.run('checking the copy', hide)).rejects.toThrow(
      'name_1__id_-1, or has it with other options',
    );
  });

  test('buckets with mixed types, and duplicates under a prepareUnique index, come back', () =>
    restoreLegacyData(false));

  test('a capped collection that is over its limit keeps its newest documents', async () => {
    const db = client.db('capped');
    await db.createCollection('log', { capped: true, size: 100_000 });
    await db.collection('log').insertMany(range(10).map((n) => ({ n })));
    await db.command({ collMod: 'log', cappedMax: 4 });
    const job = new Job(['capped.*'], 'old.*');
    expect(await job.run()).toContain('with 4 documents');
    expect(job.warnings).toEqual([expect.stringContaining('lacks its oldest 6 documents')]);
  });

  test('a copy has no TTL until they are set, and lists the TTLs that act', () => restoreExpiringData(false));

  test('TTLs are set on a copy that was moved to the old name, but not over a new value or on another index', async () => {
    const [source, copy] = [client.db('changed'), client.db('old')];
    for (const name of ['moved', 'own', 'widened', 'dropped'])
      await source
        .collection(name)
        .createIndex({ at: 1 }, { expireAfterSeconds: 60, partialFilterExpression: { a: 1 } });
    const job = new Job(['changed.*'], 'old.*');
    await job.run();
    await source.admin().command({ renameCollection: 'old.moved', to: 'changed.moved', dropTarget: true });
    await copy.command({ collMod: 'own', index: { name: 'at_1', expireAfterSeconds: 5 } });
    await copy.collection('widened').dropIndex('at_1');
    await copy.collection('widened').createIndex({ at: 1 });
    await copy.collection('dropped').drop();
    await source.collection('dropped').dropIndex('at_1');
    await source.collection('dropped').createIndex({ at: 1 }, { partialFilterExpression: { a: 1 } });
    const progress = await job.setTtls();
    expect(progress).toMatchObject({ set: 1, kept: 1, gone: 2 });
    expect(progress.examples.join()).toContain('old.dropped index at_1 with expireAfterSeconds 60');
    expect(await job.setTtls()).toEqual(progress);
    expect(await listedTtls(copy)).toEqual({ 'own at_1': 5 });
    expect(await listedTtls(source)).toEqual({ 'moved at_1': 60, 'own at_1': 60, 'widened at_1': 60 });
  });

  test('dropped users and roles come back, and no log has their credentials', restoreDroppedUsers);

  test('the database has every difference that the result has no room for', async () => {
    const [db, count] = [client.db('viewed'), MAX_LISTED_OMISSIONS + 1];
    for (const n of range(count)) await db.createCollection(`v${n}`, { viewOn: 'absent', pipeline: [] });
    const job = new Job(['viewed.*'], 'old.*');
    await job.run();
    expect(job.warnings.slice(4)).toEqual([`and ${count - 4} more such differences`]);
    expect([job.omissions.notes.length, job.omissions.totals.notes]).toEqual([count - 1, count]);
    const record = client.db('admin').collection(OMISSIONS_COLLECTION);
    expect(await record.countDocuments({ list: 'notes' })).toBe(count);
    await db.dropDatabase();
  });

  test('the result stays short, however many collections there are', async () => {
    const count = Number(process.env['BELAY_TEST_COLLECTIONS'] ?? 30);
    for (const n of range(count))
      await client.db('many').collection(`c${n}`).createIndex({ at: 1 }, { expireAfterSeconds: 60 });
    const job = new Job(['many.*'], 'old.*');
    expect(await job.run()).toContain(`restored ${count} collections`);
    expect([job.warnings, job.omissions.totals.ttls]).toEqual([[], count]);
    expect(await job.setTtls()).toMatchObject({ set: count });
    expect(await visibleNames('old')).toEqual(await visibleNames('many'));
    await expect(new Job(['many.*'], 'old.*').run()).rejects.toThrow(`and ${count - 4} more already exist`);
  });
});

describe('a sharded cluster', () => {
  beforeAll(async () => {
    await startServers('sharded');
    await fillShardedTenant('tenant');
  });
  afterAll(stopServers);

  test('a database comes back with its shard keys, views and time series, and without orphans', async () => {
    expect(await new Job(['tenant.*'], 'old.*').run()).toBe(
      'restored 4 collections with 120 documents and 1 view of tenant.* as old.*',
    );
    await expectEqual('tenant.', 'old.');
    expect(await shardKeys('old')).toEqual(await shardKeys('tenant'));
  });

  test('buckets with mixed types, and duplicates under a prepareUnique shard key index, come back', () =>
    restoreLegacyData(true));

  test('every kind of collection and index comes back, also from a shard other than the primary', async () => {
    await admin({ enableSharding: 'shop', primaryShard: 's0' });
    const indexBuilds = Object.entries(OPERATIONS).filter(([name]) => name.startsWith('createIndexes'));
    await new Workload(client, SEED, Object.fromEntries(indexBuilds)).round();
    await client
      .db('shop')
      .collection('hashed')
      .insertMany(range(50).map((n) => ({ n })));
    await client.db('shop').collection('hashed').createIndex({ n: 'hashed' });
    await admin({ shardCollection: 'shop.hashed', key: { n: 'hashed' } });
    await admin({ moveRange: 'shop.hashed', min: { n: Long.ZERO }, toShard: 's1' });
    await servers.onEveryMongod({ setParameter: 1, reshardingMinimumOperationDurationMillis: 0 });
    if ((await admin({ buildInfo: 1 }))['versionArray'][0] >= 8)
      await admin({ moveCollection: 'tenant.b', toShard: 's0' });
    await new Job(['shop.*'], 'old.*').run();
    await expectEqual('shop.', 'old.');
    await new Job(['tenant.b'], 'old.moved').run();
    await expectEqual('tenant.b ', 'old.moved ');
  });

  test('a cancellation fills a time series collection whose restore was interrupted', async () => {
    const job = new Job(['tenant.b', 'tenant.spread'], 'old.*');
    await expect(job.run('renaming the copies (2 of 2)')).rejects.toThrow('aborted');
    await job.cancel();
    await expectEqual('tenant.spread ', 'old.spread ');
    expect(await visibleNames('old')).toEqual(['b', 'spread', 'system.buckets.spread']);
  });

  test('a time series collection that appears during the renames gets no restored measurement', async () => {
    const intrude = async (): Promise<void> => {
      await client.db('old').createCollection('series', SERIES);
      await client.db('old').collection('series').insertMany(measurements(1));
    };
    const failure = await new Job(['tenant.series'], 'old.*')
      .run('renaming the copies', intrude)
      .catch(String);
    await expectEqual('tenant.series ', `${/the restored one is (\S+)\)/.exec(failure)?.[1]} `);
    expect(await client.db('old').collection('series').countDocuments()).toBe(1);
  });

  test('a copy has no TTL until they are set, and lists the TTLs that act', () => restoreExpiringData(true));

  test('dropped users and roles come back, and no log has their credentials', restoreDroppedUsers);

  test('the space of the copies is counted on the shards that get them', async () => {
    await admin({ enableSharding: 'placed', primaryShard: 's0' });
    const copying = {
      scratch: replicaSets.get('s1') as MongoClient,
      live: client,
      isCluster: true,
      replaces: false,
      advance: () => {},
    };
    const documentsBy = async (chunks: object): Promise<Document> => {
      const part = {
        from: 'tenant.b',
        to: 'placed.b',
        original: { stored: { name: 'b' } },
        ...chunks,
      } as never;
      const destinations = [...(await destinationsOf(copying, [part]))];
      return Object.fromEntries(destinations.map(([shard, { size }]) => [shard, size.documents]));
    };
    const count = await replicaSets.get('s1')!.db('tenant').collection('b').countDocuments();
    expect(count).toBeGreaterThan(0);
    expect(await documentsBy({})).toEqual({ s0: count });
    expect(await documentsBy({ chunks: { key: new Map([['a', 1]]) } })).toEqual({ s0: count, s1: 0 });
    expect(await documentsBy({ chunks: { key: new Map([['a', 'hashed']]) } })).toEqual({
      s0: count / 2,
      s1: count / 2,
    });
    const job = new Job(['tenant.b'], 'placed.*');
    await job.run();
    expect(job.warnings).toEqual([]);
  });

  test('a database that did not exist is refused', async () => {
    await expect(new Job(['Tenant.*'], 'old.*').run()).rejects.toThrow('database Tenant did not exist');
  });
});
