// @builds 8.0
// @module-tag archive
/** Removes a shard of the long-lived cluster under the busy workload. `BELAY_TEST_VERSION` chooses the release. */
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type RecordedState, recordState } from '../../../src/selftest/state.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { BusyWorkload } from '../../support/comparison/busy.ts';
import { withDeployment } from '../../support/comparison/deployment.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { Database, type Fields } from '../../support/database.ts';
import { crashControlPlane, storedOn } from '../../support/hosts.ts';
import { SPECS } from '../../support/longLived/database.ts';
import { age, readQueue, workQueue } from '../../support/longLived/history.ts';
import { mongodOptions } from '../../support/longLived/options.ts';
import { clone } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

const version = String(SPECS.ShardedCluster['version']);
const ONE_SHARD = { shardCount: 1, maintenance: { interruption: 'Allowed', shardRemoval: 'Allowed' } };

let stack: Stack;
let db: Database;
let backups: Backups;
let client: MongoClient;
let busy: BusyWorkload;
let draining: { backup: string; pointInTime: string; state: RecordedState };

/** The largest documents need a larger cache. */
function withParameters(parameters: Fields): Fields {
  const options = mongodOptions(version);
  Object.assign(options['setParameter'], parameters);
  options['storage'].wiredTiger.engineConfig.cacheSizeGB = 1.5;
  return { additionalMongodConfig: options };
}

const config = (name: string) => client.db('config').collection<{ _id: string }>(name);
const untilMessage = (text: RegExp): Promise<unknown> =>
  backups.untilDatabase(({ now = '' }) => text.test(now));
const inconsistencies = (of: MongoClient): Promise<unknown[]> =>
  of.db('admin').runCursorCommand({ checkMetadataConsistency: 1, checkIndexes: true }).toArray();
const only = (state: RecordedState, keys: RegExp): RecordedState =>
  Object.fromEntries(Object.entries(state).filter(([key]) => keys.test(key)));

beforeAll(async () => {
  stack = await startWithoutPbm();
  stack.patience *= 2;
  db = await Database.create(stack, 'aged', {
    ...SPECS.ShardedCluster,
    shard: withParameters({}),
    configSrv: withParameters({
      reshardingMinimumOperationDurationMillis: 0,
      ...(!version.startsWith('7.') && { reshardingDelayBeforeRemainingOperationTimeQueryMillis: 0 }),
    }),
  });
  backups = new Backups(db);
  client = await stack.connect('aged', 'backup');
  for (const name of ['live', 'annex']) await db.command({ enableSharding: name, primaryShard: 'aged-s1' });
  // The workload stops at a failed write, and moveCollection at its reuse of unique keys.
  busy = await BusyWorkload.create(client, 1, 'aged-s0');
  await withDeployment(db, age);
  await withDeployment(db, (deployment) => workQueue(deployment, 100, (jobs) => jobs === 3));
  if (!version.startsWith('7.')) await db.command({ moveCollection: 'shop.carts', toShard: 'aged-s1' });
  await db.command({ shardCollection: 'annex.hashed', key: { _id: 'hashed' } });
  const annex = client.db('annex');
  await annex.createCollection('series', { timeseries: { timeField: 'at' } });
  await annex.createCollection('log', { capped: true, size: 65_536 });
  await annex.createCollection('recent', { viewOn: 'log', pipeline: [] });
  for (const name of ['series', 'log', 'hashed'])
    await annex
      .collection<{ _id: number; at: Date }>(name)
      .insertMany([3, 1, 2].map((_id) => ({ _id, at: new Date() })));
  await db.apply(windowPolicy());
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

test('the plan names every obstacle, and nothing drains until they are resolved', async () => {
  const member = await db.member({ replicaSet: 'aged-s1' });
  const directly = async (command: Fields) => db.commandOn(member, command, await db.login('backup'), 'own');
  await directly({ insert: 'notes', documents: [{}] });
  const { out, err } = await stack.belay(['plan', '-f', '-'], JSON.stringify(db.document(ONE_SHARD)));
  for (const text of [
    'in zone US',
    'directly written collections own.notes',
    'disabled for shop.events',
    'the balancer runs only from',
    'orphanCleanupDelaySecs',
    'change streams',
  ])
    expect.soft((out + err).replace(/\s+/g, ' ')).toContain(text);
  await db.apply(ONE_SHARD);
  expect(await db.blocked('CannotRemoveShard')).toContain('sh.addShardToZone()');
  expect(await config('shards').countDocuments({ draining: true })).toBe(0);
  await directly({ drop: 'notes' });
});

test('a drain says what it waits for, and its times are restorable', async () => {
  const backup = await nextBackup(db);
  await db.command({ addShardToZone: 'aged-s0', zone: 'US' });
  await config('collections').updateOne({ _id: 'shop.events' }, { $set: { noBalance: false } });
  await untilMessage(
    /draining aged-s1: \d+ chunks with .* runs only from .* aged-s0 accepts a range of shop.customers/,
  );
  draining = { backup, state: await recordState(client), pointInTime: await nextSecond() };
  await untilSaved(db, backup, draining.pointInTime);
});

test('raising the count cancels the drain on 8.3, and otherwise says what follows', async () => {
  const cancels = version.startsWith('8.3');
  await db.apply({ shardCount: 2 });
  if (cancels) await db.ready();
  else await backups.untilDatabase(({ warnings }) => warnings.join().includes('then added as a new shard'));
  expect(await config('shards').countDocuments({ draining: true })).toBe(cancels ? 0 : 1);
  await db.apply(ONE_SHARD);
  await untilMessage(/draining aged-s1/);
});

test('the shard is removed under writes, across a restart of its members and crashes of the control plane', async () => {
  await db.apply({ shard: withParameters({ orphanCleanupDelaySecs: 0 }) });
  await db.operate({ type: 'Restart', members: ['aged-s0-0', 'aged-s1-0'] });
  const remove = async (): Promise<void> => {
    await config('settings').updateOne({ _id: 'balancer' }, { $unset: { activeWindow: 1 } });
    await untilMessage(/mov(e|ing) (collection|database)/);
    await crashControlPlane(stack);
    await stack.until(
      async () => (await config('databases').countDocuments({ primary: 'aged-s1' })) < 3,
      'a moved database',
    );
    await stack.until(async () => (await config('shards').countDocuments()) === 1, 'the removal');
    await crashControlPlane(stack);
    await db.ready();
  };
  await db.underWrites(() => busy.during(remove()));
  expect(await inconsistencies(client)).toEqual([]);
  // moveCollection gives a collection an internal shard key.
  const idle = /^annex\.(?!log shard key)|^queue\.(?!\w+ shard key)/;
  expect(Object.keys(only(draining.state, idle)).join()).toContain('annex.series');
  expect(only(await recordState(client), idle)).toEqual(only(draining.state, idle));
  expect(await withDeployment(db, readQueue)).toEqual({ counter: 3, jobs: [3] });
  expect(stack.mongods()).toHaveLength(3);
  expect(storedOn(stack, 'local', 'volumes')).toHaveLength(3);
});

test('a new range follows, and a time of the drain restores as a clone whose shards both stay', async () => {
  const { restorable } = await backups.untilSummary((summary) =>
    summary.restorable.some(({ cloneOnly }) => !cloneOnly),
  );
  expect(restorable[0]).toMatchObject({ cloneOnly: true, endReason: expect.stringMatching(/moved/) });
  const { state, ...dataSource } = draining;
  const copy = await clone(stack, 'copy', { ...SPECS.ShardedCluster, shard: withParameters({}), dataSource });
  await withDeployment(copy, async ({ client: cloned }) => {
    const data = /(annex|queue|shop|crm|busy)\./;
    expect(only(await recordState(cloned), data)).toEqual(only(state, data));
    expect(await inconsistencies(cloned)).toEqual([]);
    expect(
      await cloned
        .db('config')
        .collection('shards')
        .countDocuments({ draining: { $ne: true } }),
    ).toBe(2);
  });
});
