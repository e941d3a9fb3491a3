/** One driver client stays connected while its database is restored, deleted and created again at the same address. */
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Binary, type ClientSession, Long, MongoClient, Timestamp } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { STATUS_CAP } from '../../../src/agent/core/limits.ts';
import { HOUR, SECOND } from '../../../src/base/units.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { user } from '../../support/documents.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { contents, ONE_MEMBER, restore } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';
import { restoreControlPlane, takeStateBackup } from '../../support/stateRestores.ts';

/** With TLS, the client would not know the CA of a new database. */
const SPEC = {
  ...ONE_MEMBER,
  version: MONGODB_7,
  maintenance: { interruption: 'Allowed' },
  security: { tls: { mode: 'disabled' } },
};

let stack: Stack;
let db: Database;
let client: MongoClient;
let withoutDatabase: string;

const write = (_id: number, options: { session?: ClientSession } = {}): Promise<unknown> =>
  client
    .db('shop')
    .collection<{ _id: number }>('marks')
    .insertOne({ _id }, { ...options, writeConcern: { w: 'majority' } });
const userIsReady = (): Promise<unknown> => stack.untilPhase('shop-app', 'Ready', 'default', 'mongodbusers');

async function applyUser(): Promise<void> {
  const { spec, ...document } = user('shop');
  await stack.apply({
    ...document,
    spec: { ...(spec as object), passwordSecretKeyRef: { name: 'app', key: 'password' } },
  });
}

async function deleteDatabase(): Promise<void> {
  await stack.run('delete', 'mongodb', 'shop', '--accept-loss', 'writes', '--yes');
  await stack.untilGone('shop');
}

/** Has the effect of a clock that was ahead. A user with this privilege needs no signature. */
async function advanceClusterTime(time: number): Promise<void> {
  await db.withClient(async (userAdmin) => {
    const privileges = [{ resource: { cluster: true }, actions: ['advanceClusterTime'] }];
    await userAdmin.db('admin').command({ createRole: 'clock', privileges, roles: [] });
    await userAdmin.db('admin').command({ createUser: 'clock', pwd: 'clock', roles: ['clock'] });
  }, 'userAdmin');
  const { host, port } = await db.member({ state: 'PRIMARY' });
  const clock = new MongoClient(`mongodb://clock:clock@${host}:${port}/admin`);
  const session = clock.startSession();
  const signature = { hash: new Binary(Buffer.alloc(20)), keyId: Long.ZERO };
  session.advanceClusterTime({
    clusterTime: new Timestamp({ t: Math.floor(time / SECOND), i: 1 }),
    signature,
  });
  await clock
    .db('admin')
    .command({ ping: 1 }, { session })
    .finally(() => clock.close());
}

beforeAll(async () => {
  stack = await startWithoutPbm();
  await stack.apply({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'app' },
    stringData: { password: 'of-the-application' },
  });
  await applyUser();
  withoutDatabase = await takeStateBackup(stack, 'without-database');
  db = new Database(stack, 'shop', { ...SPEC, ...windowPolicy() });
  await db.change({});
  await userIsReady();
  client = await stack.connect('shop', 'shop-app', { serverSelectionTimeoutMS: 30_000 });
  await write(1);
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

test('after a restore and its undo, which put the term ahead of the clock', async () => {
  await new Backups(db).take('first', { type: 'snapshot' });
  await restore(db, 'back', { backup: 'first' });
  await write(2);
  await restore(db, 'undo', { undo: 'back' });
  await write(3);
  await nextBackup(db, Date.now());
});

test('after a deletion and a clone, by a control plane that knows only the storage', async () => {
  await deleteDatabase();
  await restoreControlPlane(stack, withoutDatabase);
  await stack.untilPhase('disk', 'Ready', 'default', 'backupstorages');
  await stack.run('backup', 'import', 'disk');
  await stack.run('restore', 'clone', 'shop', 'shop', '--time', 'latest', '-f', fileOf(db));
  await userIsReady();
  await write(4);
  expect(await contents(db)).toEqual({ 'shop.marks': [1, 3, 4] });
  await new Backups(db).condition('Configured');
});

test('after the database is created again, empty and without backups', async () => {
  await deleteDatabase();
  db = new Database(stack, 'shop', SPEC);
  await applyUser();
  await db.change({});
  await userIsReady();
  await write(5);
  expect(await contents(db)).toEqual({ 'shop.marks': [5] });
  expect((await db.status()).warnings?.join()).not.toContain('restart the applications');
});

test('the status asks for a restart if a clock was ahead, and the new database lacks the signing key', async () => {
  await advanceClusterTime(Date.now() + HOUR);
  // This driver keeps the cluster time only in sessions and connections. Others keep it in the client.
  const session = client.startSession();
  await write(6, { session });
  expect(session.clusterTime?.clusterTime.t).toBeGreaterThan((Date.now() + HOUR / 2) / SECOND);
  // Nothing shows when the agent has read the member's status again.
  await sleep(2 * STATUS_CAP);
  await deleteDatabase();
  await applyUser();
  await db.change({});
  await userIsReady();
  await expect(write(7, { session })).rejects.toMatchObject({ codeName: 'KeyNotFound' });
  await expect
    .poll(async () => (await db.status()).warnings)
    .toContainEqual(expect.stringMatching(/^restart .* refuse their cluster time/));
});

test('the status asks for a restart of the applications if the database has a new CA', async () => {
  await deleteDatabase();
  await db.apply({ security: { tls: { mode: 'requireTLS' } } });
  expect((await db.ready()).warnings).toContainEqual(
    expect.stringMatching(/^restart the applications .* has a new CA/),
  );
});

function fileOf(database: Database): string {
  const file = `${stack.dir}/${database.name}.json`;
  writeFileSync(file, JSON.stringify(database.document()));
  return file;
}
