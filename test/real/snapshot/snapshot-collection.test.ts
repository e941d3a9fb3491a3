// @module-tag restore
/** Getting one collection back under another name. The tests share one database and one snapshot. */

import { type Db, type MongoClient, Timestamp } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type RecordedState, recordState } from '../../../src/selftest/state.ts';
import { Workload } from '../../../src/selftest/workload.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { ONE_MEMBER, range, untilRestore } from '../../support/restores.ts';
import { nextBackup, spareDirectories } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

const version = MONGODB;
const YEARS = 1_000_000_000;
let stack: Stack;
let db: Database;
let client: MongoClient;
let shop: Db;
let base: string;
let time: string;
let before: RecordedState;

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    version,
    maintenance: { interruption: 'Allowed' },
    additionalMongodConfig: { storage: { directoryPerDB: true } },
    ...windowPolicy(),
  });
  base = await nextBackup(db);
  client = await stack.connect('orders', 'backup');
  shop = client.db('shop');
  await shop.createCollection('orders', { collation: { locale: 'fr' }, validator: { n: { $type: 'int' } } });
  await shop.collection('orders').insertMany(range(100).map((n) => ({ n, at: new Date() })));
  await shop.collection('orders').insertOne({ n: 'invalid' }, { bypassDocumentValidation: true });
  await shop.collection('orders').updateOne({ n: 1 }, { $set: { empty: new Timestamp(0n) } });
  await shop.collection('orders').createIndexes([
    { key: { n: 1 }, unique: true, collation: { locale: 'simple' } },
    { key: { at: 1 }, expireAfterSeconds: YEARS },
  ]);
  await shop.createCollection('series', { timeseries: { timeField: 'at', metaField: 'n' } });
  await shop.collection('series').insertMany(range(10).map((n) => ({ n, at: new Date() })));
  await shop.createCollection('view', { viewOn: 'orders' });
  ({ time, state: before } = await new Workload(client, 1).moment());
  await shop.collection('orders').deleteMany({ n: { $gt: 9 } });
  await shop.dropCollection('series');
  await untilSaved(db, base, time);
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

const command = (from: string, to: string): string[] => [
  ...['restore', 'create', 'orders', '--time', time],
  ...['--collection', from, '--as', to],
];

const only = (state: RecordedState, namespace: string): RecordedState =>
  Object.fromEntries(
    Object.entries(state)
      .filter(([key]) => key.startsWith(`${namespace} `))
      .map(([key, value]) => [key.slice(namespace.length + 1), value]),
  );

test('the copy has the documents, options and indexes of that time, and the database keeps running', async () => {
  const { pid } = await db.command({ serverStatus: 1 });
  const restore = command('shop.orders', 'shop.orders_old');
  expect((await stack.belay([...restore, '--plan'])).out).toMatch(
    /into a temporary directory.*new collection shop.orders_old/s,
  );
  await db.underWrites(() => stack.run(...restore, '--name', 'back'));
  expect((await untilRestore(stack, 'back')).message).toMatch(
    /101 documents .*index at_1 with expireAfterSeconds/,
  );
  const expected = only(before, 'shop.orders');
  expect(only(await recordState(client), 'shop.orders_old')).toEqual({
    ...expected,
    'index at_1': expected['index at_1']?.replace(`["expireAfterSeconds",${YEARS}],`, ''),
  });
  expect(await shop.collection('orders').countDocuments()).toBe(11);
  expect(await db.command({ serverStatus: 1 })).toMatchObject({ pid });
  expect(spareDirectories(stack)).toEqual([]);
});

test('a dropped time series collection returns under its own name', async () => {
  await stack.run(...command('shop.series', 'shop.series'));
  expect(only(await recordState(client), 'shop.series')).toEqual(only(before, 'shop.series'));
  expect(await shop.listCollections({ name: /belay/ }).toArray()).toEqual([]);
});

test.each([
  // Only the check before the download omits the view.
  ['shop.*', 'shop.*', 'shop.orders and shop.series already exist'],
])('%s as %s fails and changes nothing', async (from, to, message) => {
  const state = await recordState(client);
  const { code, out, err } = await stack.belay(command(from, to));
  expect(out + err).toContain(message);
  expect(code).not.toBe(0);
  expect(await recordState(client)).toEqual(state);
});

test('a database is rewound in place, the time after that is restorable, and an undo returns the replaced data', async () => {
  const tenant = (state: RecordedState): RecordedState =>
    Object.fromEntries(Object.entries(state).filter(([key]) => /^shop\.(?!belay\.)/.test(key)));
  const rewind = (to: string, name: string): string[] => [
    ...['restore', 'create', 'orders', '--time', to],
    ...['--collection', 'shop.*', '--replace', '--name', name],
  ];
  // Belay may drop a replaced collection while it is being read.
  const tenantNow = (): Promise<RecordedState> =>
    recordState(client).then(tenant, (error) =>
      error.codeName === 'NamespaceNotFound' ? tenantNow() : Promise.reject(error),
    );
  const replacedNames = (): Promise<unknown[]> => shop.listCollections({ name: /belay/ }).toArray();
  await shop.collection('series').insertOne({ n: 1, at: new Date() });
  const damaged = await tenantNow();
  expect((await stack.belay(rewind(time, 'unconfirmed'))).err).toMatch(
    /replaces the contents of shop\.\*.*--yes/s,
  );
  const plan = await stack.belay([...rewind(time, 'planned'), '--plan']);
  expect(plan.out + plan.err).toContain('the time series shop.series');
  await stack.run(...rewind(time, 'first'), '--yes');
  const { time: later, state } = await new Workload(client, 1).moment();
  expect(tenant(state)).toEqual(tenant(before));

  await stack.run('restore', 'undo', 'first', '--name', 'undone', '--yes');
  expect(await tenantNow()).toEqual(damaged);
  expect((await stack.belay(['restore', 'undo', 'first', '--yes'])).err).toContain('no data from before');
  await untilSaved(db, base, later);
  const found = await stack.run('restore', 'find', 'orders');
  expect(found).not.toMatch(/ rename | delete +shop\.series/);
  const [, second, increment] = /swap +shop\.\* +- +(\d+):(\d+) +by restore first/.exec(found) ?? [];
  const inside = ['--position', `${second}:${Number(increment) + 1}`];
  for (const command of [
    ['create', 'orders', '--yes'],
    ['clone', 'orders', 'torn'],
  ])
    expect((await stack.belay(['restore', ...command, ...inside])).err).toContain(
      'restore first was swapping',
    );
  await stack.run(...rewind(later, 'second'), '--previous-data', 'discard', '--yes');
  expect(await tenantNow()).toEqual(tenant(before));
  expect(await untilRestore(stack, 'first')).not.toHaveProperty('undoUntil');
  expect(await replacedNames()).not.toEqual([]);
  await stack.run('delete', 'restore', 'undone', '--yes');
  await expect.poll(replacedNames, { timeout: stack.patience }).toEqual([]);
});
