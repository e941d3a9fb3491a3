// @module-tag archive
/** Clones, drills and a lost database, each with the shortest input. Each test continues from the previous one. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { DrillStatus } from '../../../src/model/kinds/drill.ts';
import type { MongoDBStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { documentOf, untilStatus } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { user } from '../../support/documents.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { contents, insert, ONE_MEMBER, range } from '../../support/restores.ts';
import type { Stack } from '../../support/stack.ts';

const SPEC = { ...ONE_MEMBER, version: MONGODB, maintenance: { interruption: 'Allowed' }, ...windowPolicy() };

let stack: Stack;
let shop: Database;

const run = (line: string): Promise<string> => stack.run(...line.split(' '));
const statusOf = async (db: Database) => (await db.status()) as MongoDBStatus;

async function untilRestorable(db = shop): Promise<void> {
  const time = Date.now();
  const reaches = async () => (await statusOf(db)).backup?.restorable.some(({ to }) => Date.parse(to) > time);
  await stack.until(async () => (await reaches()) === true, 'a restorable range');
}

/** Logs in with a password and the CA, but without a client certificate. */
async function expectRefusal(name: string): Promise<void> {
  const login = stack.connect(name, 'databaseAdmin', { serverSelectionTimeoutMS: 2000 });
  await expect(login).rejects.toThrow(/certificate|closed|ECONNRESET/);
}

/** Returns the commands that the waiting database offers. */
async function deleteAndApply(db = shop): Promise<readonly (readonly string[])[]> {
  await db.delete();
  await stack.apply(user(db.name));
  await db.apply({});
  expect(await db.blocked('DataSourceUnavailable')).toContain('has earlier data');
  const { remedies = [], members } = await statusOf(db);
  expect(members.flatMap(({ serviceId }) => serviceId ?? [])).toEqual([]);
  expect(remedies.map(({ action }) => action)).toEqual(['RestoreBackup', 'AcceptDataLoss']);
  return remedies.map(({ command = '' }) => command.split(' ').slice(1));
}

beforeAll(async () => {
  stack = await startWithoutPbm();
  shop = await Database.create(stack, 'shop', SPEC);
  await untilRestorable();
  await insert(shop, 'shop.orders', range(100));
  await untilRestorable();
});
afterAll(() => stack?.stop());

test('a Restore and a drill have the archived writes, and the drill admits no password', async () => {
  const copy = { mongodbResourceRef: { name: 'shop' }, namespaces: ['shop.orders'], restoreAs: 'shop.copy' };
  await stack.apply(documentOf('Restore', 'copy', copy));
  await run('wait restore copy --for Succeeded --timeout 5m');
  expect(await contents(shop)).toEqual({ 'shop.orders': range(100), 'shop.copy': range(100) });
  await shop.withClient((client) => client.db('shop').dropCollection('copy'));
  await untilRestorable();

  await run('backup drill shop --name drill --no-wait --collection shop.orders --min-count 100');
  const isRestoring = ({ stage }: DrillStatus): boolean => stage === 'Restoring';
  const { scratch = '' } = await untilStatus<DrillStatus>(stack, 'restoredrills', 'drill', isRestoring);
  await stack.until(async () => Boolean((await stack.status(scratch))['primary']), 'the scratch primary');
  await expectRefusal(scratch);
  expect(await run('wait drill drill --timeout 5m')).toContain('the query matched 100');
});

test('a database that is created again waits, and the first remedy returns its data and its user', async () => {
  const [recover = []] = await deleteAndApply();
  await stack.run(...recover, '--yes');
  await shop.ready();
  await run('wait mongodbusers shop-app --for Ready --timeout 2m');
  expect(await contents(shop, 'shop-app')).toEqual({ 'shop.orders': range(100) });
  await untilRestorable();
});

test('a database that began as a clone waits too, and returns with its own data or as a new clone', async () => {
  const live = await Database.create(stack, 'live', { ...SPEC, dataSource: { database: 'shop' } });
  await insert(live, 'shop.own', range(5));
  const again = async (): Promise<readonly (readonly string[])[]> => {
    await untilRestorable(live);
    return deleteAndApply(live);
  };
  const [recover = []] = await again();
  await stack.run(...recover, '--yes');
  await live.ready();
  expect(await contents(live)).toEqual({ 'shop.orders': range(100), 'shop.own': range(5) });

  const [, accept = []] = await again();
  await stack.run(...accept);
  await live.ready();
  expect(await contents(live)).toEqual({ 'shop.orders': range(100) });
  await untilRestorable(live);
  expect((await statusOf(live)).conditions.map(({ type }) => type)).not.toContain('DataMissing');
  await live.delete();
});

test('the second remedy starts it empty', async () => {
  const [, accept = []] = await deleteAndApply();
  await stack.run(...accept);
  await shop.ready();
  expect(await contents(shop)).toEqual({});
  await untilRestorable();
  expect((await statusOf(shop)).conditions.map(({ type }) => type)).not.toContain('DataMissing');
});

test('the clone of a deleted database has its last writes, and needs its client certificates', async () => {
  await insert(shop, 'shop.orders', [7]);
  await shop.change({ security: { authentication: { requireClientTLSAuthentication: true } } });
  await untilRestorable();
  await shop.delete();
  await run('restore clone shop copy --members 1');
  await expectRefusal('copy');
  await run('delete mongodb copy --yes');

  const weaker = { ...SPEC, backup: undefined, dataSource: { database: 'shop' } };
  const open = new Database(stack, 'open', weaker);
  await expect(open.apply({})).rejects.toMatchObject({
    problems: [{ path: 'spec.dataSource.allowLessProtection' }],
  });
  await open.change({ dataSource: { database: 'shop', allowLessProtection: true } });
  expect(await contents(open)).toEqual({ 'shop.orders': [7] });
});
