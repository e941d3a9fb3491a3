/** conda-forge's 7.0 has ICU 75, and its 8.0 has ICU 57. The tests build on each other. */
import type { Db } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { clone, restoreDocument } from '../../support/restores.ts';
import { snapshotPolicy, startWithPassword } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

const collation = { locale: 'en_US', strength: 2 };
const SPEC = { type: 'ReplicaSet', members: 1, maintenance: { interruption: 'Allowed' } };
const NAMED =
  'has ICU 57 and cannot open collations of ICU 75: view app.active, collection app.names, collection app.readings, index name_1 of app.users';

let stack: Stack;
let db: Database;

const inApp = <T>(work: (app: Db) => Promise<T>, on = db): Promise<T> =>
  on.withClient((client) => work(client.db('app')), 'databaseAdmin');

async function createObjects(app: Db): Promise<void> {
  await app.collection('users').createIndex({ name: 1 }, { collation });
  await app.collection('users').createIndex({ plain: 1 }, { collation: { locale: 'simple' } });
  await app.createCollection('names', { collation });
  await app.createCollection('readings', { collation, timeseries: { timeField: 'at' } });
  await app.createCollection('active', { collation, viewOn: 'users', pipeline: [] });
}

const findsAda = (app: Db): Promise<number> => app.collection('names').countDocuments({ name: 'ADA' });

beforeAll(async () => {
  stack = await startWithPassword();
  db = await Database.create(stack, 'orders', {
    ...SPEC,
    version: MONGODB_7,
    ...snapshotPolicy('disk', false),
  });
  await inApp(createObjects);
  await inApp((app) => app.collection('names').insertOne({ name: 'Ada' }));
  for (const type of ['snapshot', 'logical']) await new Backups(db).take(type, { type });
});
afterAll(() => stack?.stop());

test('an upgrade names the collated objects, stops no member and starts no new one', async () => {
  const pids = stack.mongods();
  const { out, err } = await stack.belay(
    ['plan', '-f', '-'],
    JSON.stringify(db.document({ version: MONGODB_8 })),
  );
  expect.soft(out + err).toContain(NAMED);
  await db.apply({ version: MONGODB_8 });
  expect.soft(await db.blocked('IncompatibleCollation')).toContain(NAMED);
  await db.apply({ members: 3 });
  await stack.until(
    async () => (await db.status()).blocks?.some(({ members }) => members.includes('orders-1')) === true,
    'the block of the new members',
  );
  expect(stack.mongods()).toEqual(pids);
});

test('reverting the version lets the new members join', async () => {
  await db.change({ version: MONGODB_7 });
  expect((await db.commandOnEach({ buildInfo: 1 })).map(({ version }) => version)).toEqual(
    Array(3).fill(MONGODB_7),
  );
  expect((await db.status()).warnings?.join()).not.toContain('debug build');
});

test('following the advice completes the upgrade', async () => {
  await db.apply({ version: MONGODB_8 });
  await db.blocked('IncompatibleCollation');
  await inApp(async (app) => {
    await app
      .collection('names')
      .aggregate([{ $out: 'copy' }])
      .toArray();
    for (const name of ['names', 'readings', 'active']) await app.dropCollection(name);
    await app.collection('users').dropIndex('name_1');
  });
  await db.ready();
  await inApp(createObjects);
  await inApp((app) =>
    app
      .collection('copy')
      .aggregate([{ $out: 'names' }])
      .toArray(),
  );
  expect(await inApp(findsAda)).toBe(1);
  expect((await db.status()).warnings?.join()).toContain(`debug build of MongoDB ${MONGODB_8}`);
  expect(await stack.run('events')).not.toContain('SIGABRT');
});

test('earlier backups are refused, and restore into a clone with the old build', async () => {
  for (const backup of ['snapshot', 'logical'])
    await expect.soft(stack.apply(restoreDocument(db, 'back', { backup }))).rejects.toMatchObject({
      problems: [{ message: expect.stringContaining(`${NAMED}; clone backup ${backup}`) }],
    });
  db = await clone(stack, 'old', { ...SPEC, version: '7.0', dataSource: { backup: 'snapshot' } });
  expect(await inApp(findsAda)).toBe(1);
});

test('a member that could not be checked gets the cause and a way back', async () => {
  await db.apply({ suspend: true });
  await stack.untilPhase(db.name, 'Suspended');
  await db.apply({ suspend: false, version: MONGODB_8 });
  const text = await db.blocked('ProcessFailing');
  expect.soft(text).toContain('return to the build that created the collation');
  await db.change({ version: MONGODB_7 });
  expect(await inApp(findsAda)).toBe(1);
});
