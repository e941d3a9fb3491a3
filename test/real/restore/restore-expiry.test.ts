/** Restores of documents that have expired since the backup. The tests build on each other. */
import { setTimeout } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { user } from '../../support/documents.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { clone, ONE_MEMBER } from '../../support/restores.ts';
import { startWithPassword } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

const SPEC = { ...ONE_MEMBER, additionalMongodConfig: { setParameter: { ttlMonitorSleepSecs: 1 } } };
/** Time for two passes of the TTL monitor. */
const OBSERVE_MILLIS = 2_500;
let stack: Stack;
let db: Database;

const sessions = (of: Database): Promise<number> =>
  of.withClient((client) => client.db('shop').collection('sessions').countDocuments(), 'databaseAdmin');

const monitors = async (of: Database): Promise<unknown[]> =>
  (await of.commandOnEach({ getParameter: 1, ttlMonitorEnabled: 1 })).map(
    (each) => each['ttlMonitorEnabled'],
  );

async function expectPaused(of: Database): Promise<void> {
  await of.ready();
  await setTimeout(OBSERVE_MILLIS);
  expect(await monitors(of)).not.toContain(true);
  expect(await sessions(of)).toBe(2);
  expect(await of.status()).toMatchObject({
    expiryPaused: true,
    warnings: expect.arrayContaining([expect.stringContaining('expiry is paused')]),
    remedies: expect.arrayContaining([
      expect.objectContaining({ command: `belay resume-expiry ${of.name} -n default` }),
    ]),
  });
}

async function resume(of: Database): Promise<void> {
  const pids = stack.mongods();
  await stack.run('resume-expiry', of.name);
  await expect.poll(() => sessions(of), { timeout: stack.patience }).toBe(0);
  expect(await of.status()).not.toHaveProperty('expiryPaused');
  expect(stack.mongods()).toEqual(pids);
}

beforeAll(async () => {
  stack = await startWithPassword();
  db = await Database.create(stack, 'orders', {
    ...SPEC,
    maintenance: { interruption: 'Allowed' },
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
  });
  await stack.run('backup', 'create', 'orders', '--name', 'without-ttl', '--type', 'snapshot');
  await db.command({ setParameter: 1, ttlMonitorEnabled: false });
  await db.withClient(async (client) => {
    const collection = client.db('shop').collection('sessions');
    await collection.createIndex({ at: 1 }, { expireAfterSeconds: 60 });
    await collection.insertMany([{ at: new Date(0) }, { at: new Date(0) }]);
  });
  await stack.apply(user('orders', 'former'));
  await stack.untilPhase('orders-former', 'Ready', 'default', 'mongodbusers');
  for (const type of ['logical', 'snapshot'])
    await stack.run('backup', 'create', 'orders', '--name', type, '--type', type);
  await stack.run('delete', 'mongodbusers', 'orders-former');
  await db.command({ setParameter: 1, ttlMonitorEnabled: true });
  await stack.until(async () => (await sessions(db)) === 0, 'the documents expired');
});
afterAll(() => stack?.stop());

test.each(['logical', 'snapshot'])(
  'the plan for the %s backup names the TTL collection and the deleted user',
  async (type) => {
    const { out, err } = await stack.belay(['restore', 'create', 'orders', '--backup', type, '--plan']);
    expect(out + err).toMatch(/shop\.sessions.*--pause-expiry/);
    expect(out + err).toMatch(/stay deleted: \w+\.former;/);
  },
);

test('the documents of a snapshot stay, also after a crash, until expiry is resumed', async () => {
  expect(
    await stack.run('restore', 'create', 'orders', '--backup', 'snapshot', '--pause-expiry', '--yes'),
  ).toMatch(/expiry is paused.*shop\.sessions.*\.former/s);
  await expectPaused(db);
  await db.crash(await db.member({}));
  await expect.poll(() => sessions(db).catch(String), { timeout: stack.patience }).toBe(2);
  await expectPaused(db);
  await resume(db);
  expect(await stack.belay(['resume-expiry', 'orders'])).toMatchObject({
    code: 0,
    out: expect.stringContaining('expiry is not paused'),
  });
});

test('the documents of a logical backup stay, also after a restart', async () => {
  await stack.run('restore', 'create', 'orders', '--backup', 'logical', '--pause-expiry', '--yes');
  await stack.run('restart', 'orders');
  await expectPaused(db);
  await resume(db);
});

test('a clone pauses expiry by default, also on a new member and after a restart', async () => {
  const spec = { ...SPEC, maintenance: { interruption: 'Allowed' }, dataSource: { backup: 'snapshot' } };
  const copy = await clone(stack, 'copy', spec);
  await expectPaused(copy);
  await copy.change({ members: 2, memberConfig: [{}, { votes: 0, priority: 0 }] });
  await stack.run('restart', copy.name);
  await expectPaused(copy);
  await resume(copy);
  await stack.run('delete', 'mongodb', copy.name, '--yes');
});

test('a clone of the latest data expires documents, and so does one of an earlier time that had no TTL', async () => {
  const cloned = async (name: string, dataSource: object): Promise<void> => {
    const copy = await clone(stack, name, { ...SPEC, dataSource });
    await expect.poll(() => monitors(copy), { timeout: stack.patience }).toEqual([true]);
    expect(await copy.ready()).not.toHaveProperty('expiryPaused');
    await stack.run('delete', 'mongodb', name, '--yes');
  };
  await stack.run('backup', 'create', 'orders', '--name', 'newest', '--type', 'snapshot');
  await cloned('latest', { database: 'orders' });
  await cloned('plain', { backup: 'without-ttl' });
});

test('a collection under its own name keeps its TTL, unless expiry is paused', async () => {
  const back = async (...options: string[]): Promise<string> => {
    await db.withClient((client) => client.db('shop').dropCollection('sessions'));
    const names = ['--collection', 'shop.sessions', '--as', 'shop.sessions'];
    return stack.run('restore', 'create', 'orders', '--backup', 'snapshot', ...names, ...options);
  };
  expect(await back('--pause-expiry')).toContain('left out 1 TTL');
  await setTimeout(OBSERVE_MILLIS);
  expect(await sessions(db)).toBe(2);
  expect(await back()).toContain('a TTL deletes 2 documents of shop.sessions at once');
  await expect.poll(() => sessions(db), { timeout: stack.patience }).toBe(0);
  await db.delete();
});

test('the shards of a clone keep the expired measurements of a time series collection', async () => {
  const sizes = { shardCount: 1, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 1 };
  const spec = {
    type: 'ShardedCluster',
    version: SPEC.version,
    ...sizes,
    maintenance: { interruption: 'Allowed' },
    shard: { additionalMongodConfig: SPEC.additionalMongodConfig },
  };
  const source = await Database.create(stack, 'events', {
    ...spec,
    backup: { storage: 'disk', schedules: [] },
  });
  await source.commandOn(await source.member({ role: 'shard' }), {
    setParameter: 1,
    ttlMonitorEnabled: false,
  });
  await source.withClient(async (client) => {
    const options = { timeseries: { timeField: 'at' }, expireAfterSeconds: 60 };
    const collection = await client.db('shop').createCollection('sessions', options);
    await collection.insertMany([{ at: new Date(1e12) }, { at: new Date(1e12) }]);
  });
  await stack.run('backup', 'create', 'events', '--name', 'cluster', '--type', 'snapshot');
  const copy = await clone(stack, 'events-copy', { ...spec, dataSource: { backup: 'cluster' } });
  expect(await copy.ready()).toMatchObject({ expiryPaused: true });
  await setTimeout(OBSERVE_MILLIS);
  expect(await sessions(copy)).toBe(2);
  await resume(copy);
}, 600_000);
