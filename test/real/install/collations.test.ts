/** conda-forge's 7.0 has ICU 75, and its 8.0 has ICU 57. The tests build on each other. */
import type { Db } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { clone, restoreDocument } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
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
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'orders', {
    ...SPEC,
    version: MONGODB_7,
    ...windowPolicy(),
  });
  await inApp(createObjects);
  await inApp((app) => app.collection('names').insertOne({ name: 'Ada' }));
  await nextBackup(db);
  await new Backups(db).take('snapshot', SNAPSHOT);
});
afterAll(() => stack?.stop());

test('an upgrade names the collated objects, and stops no member', async () => {
  const pids = stack.mongods();
  const { out, err } = await stack.belay(
    ['plan', '-f', '-'],
    JSON.stringify(db.document({ version: MONGODB_8 })),
  );
  expect.soft(out + err).toContain(NAMED);
  await db.apply({ version: MONGODB_8 });
  expect.soft(await db.blocked('IncompatibleCollation')).toContain(NAMED);
  expect(stack.mongods()).toEqual(pids);
});

test('following the advice completes the upgrade', async () => {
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

test('an earlier snapshot is refused, and restores into a clone with the old build', async () => {
  await expect.soft(stack.apply(restoreDocument(db, 'back', { backup: 'snapshot' }))).rejects.toMatchObject({
    problems: [{ message: expect.stringContaining(`${NAMED}; clone backup snapshot`) }],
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
