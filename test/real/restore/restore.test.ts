/** Restores and clones of a replica set. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { SYSTEM_USERNAMES } from '../../../src/model/index.ts';
import { Database } from '../../support/database.ts';
import { user } from '../../support/documents.ts';
import { untilIdle } from '../../support/idle.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  backUp,
  clone,
  contents,
  insert,
  ONE_MEMBER,
  range,
  readAdmin,
  restore,
  restoreDocument,
  restoreUnderWriter,
  startWithStorage,
  timeBetweenMarks,
  untilRestore,
  WITH_PITR,
} from '../../support/restores.ts';
import type { TestS3 } from '../../support/s3.ts';
import type { Stack } from '../../support/stack.ts';

const BACKED_UP = { 'shop.orders': range(100), 'shop.stock': [1] };
let stack: Stack;
let s3: TestS3;
let db: Database;
let pointInTime: string;

beforeAll(async () => {
  ({ stack, s3 } = await startWithStorage());
  db = await Database.create(stack, 'orders', { ...ONE_MEMBER, ...WITH_PITR });
  for (const [namespace, ids] of Object.entries(BACKED_UP)) await insert(db, namespace, ids);
  await untilIdle(db);
  await backUp(db, 'first');
  // The backup now has outdated passwords, and its oplog changes the password of PBM's own user.
  await db.operate({ type: 'RotateUsers' });
  pointInTime = await timeBetweenMarks(db, 'first');
  await stack.apply(user('orders', 'late'));
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

async function expectOwnSystemUsers(target: Database): Promise<void> {
  for (const name of SYSTEM_USERNAMES)
    expect(await target.withClient((client) => client.db().command({ ping: 1 }), name)).toMatchObject({
      ok: 1,
    });
  expect(await readAdmin(target, 'system.users', { user: /recovery/ })).toEqual([]);
}

test('the plan of a Restore says what it destroys', async () => {
  const body = restoreDocument(db, 'planned', { backup: 'first' });
  expect(
    await stack.server.api.request('POST', '/api/v1/apply', { body, query: { dryRun: 'plan' } }),
  ).toMatchObject({
    destroys: expect.stringMatching(/all databases in default\/orders: writes after .* are lost/),
    steps: expect.arrayContaining([expect.objectContaining({ verb: 'switchData' })]),
  });
  expect(await stack.object('restores', 'planned')).toBeNull();
});

test('the plan of a clone ends with its restore', async () => {
  const body = new Database(stack, 'planned', ONE_MEMBER).document({ dataSource: { backup: 'first' } });
  expect(
    await stack.server.api.request('POST', '/api/v1/apply', { body, query: { dryRun: 'plan' } }),
  ).toMatchObject({
    converges: true,
    steps: expect.arrayContaining([expect.objectContaining({ verb: 'queueClone' })]),
  });
});

test('BKP-13 a time outside the window is refused with the range', async () => {
  const spec = { backup: 'first', pointInTime: new Date(Date.now() + 3_600_000).toISOString() };
  await expect(stack.apply(restoreDocument(db, 'future', spec))).rejects.toMatchObject({
    problems: [{ path: 'spec.pointInTime', message: expect.stringContaining('outside the range') }],
  });
});

test('A12.2 A12.3 a restore to a time between two writes has only the first', async () => {
  await restore(db, 'to-time', { backup: 'first', pointInTime });
  expect(await contents(db, 'orders-late')).toEqual({ ...BACKED_UP, 'shop.marks': [1] });
  await expectOwnSystemUsers(db);
});

test('A11.3 BKP-15 a fresh base backup follows a restore', async () => {
  const { startedAt = '' } = await untilRestore(stack, 'to-time');
  const later = { status: 'done', start_ts: { $gt: Date.parse(startedAt) / 1000 } };
  await expect
    .poll(() => readAdmin(db, 'pbmBackups', later), { timeout: stack.patience, interval: 1000 })
    .toHaveLength(1);
  await db.change({ backup: { storage: 's3', schedules: PBM_SCHEDULES } });
});

test('a restore of one collection blocks a writer and leaves the others alone, and a renamed one is refused', async () => {
  await insert(db, 'shop.orders', [100]);
  await insert(db, 'shop.stock', [2]);
  const before = await contents(db);
  await expect(restore(db, 'absent', { backup: 'first', namespaces: ['shop.marks'] })).rejects.toThrow(
    'does not contain shop.marks; no data was changed',
  );
  expect(
    await restoreUnderWriter(db, 'selected', { backup: 'first', namespaces: ['shop.stock'] }, 'stock'),
  ).toMatch(/writes blocked/i);
  // The writer has added one document after the restore.
  expect(await contents(db)).toEqual({ ...before, 'shop.stock': [1, expect.anything()] });

  await db.withClient((client) => client.db('shop').renameCollection('stock', 'archive'), 'databaseAdmin');
  await expect(restore(db, 'renamed', { backup: 'first', namespaces: ['shop.stock'] })).rejects.toThrow(
    /renamed to shop.archive.*no data was changed/,
  );
});

test('A11.6 A12.1 a full restore waits for a maintenance task, and then leaves exactly the data of the backup', async () => {
  await insert(db, 'later.things', [1]);
  await stack.run(
    'maintenance',
    'create',
    '--host',
    'local',
    '--mode',
    'force',
    '--name',
    'disk',
    '--reason',
    'disk',
    '--wait',
  );
  const restored = restore(db, 'full', { backup: 'first' });
  await untilRestore(stack, 'full', (s) => s.state === 'Waiting' && /task disk/.test(s.message ?? ''));
  await expect(stack.server.api.request('DELETE', objectPath('backups', 'default', 'first'))).rejects.toThrow(
    'full',
  );
  await db.withClient(async (client) => {
    const write = (): Promise<unknown> => client.db('shop').collection('orders').insertOne({});
    await stack.run('maintenance', 'drop', 'disk');
    await expect
      .poll(() => write().then(String, String), { timeout: stack.patience })
      .toMatch(/Authentication failed|writes blocked/i);
  });
  await restored;
  expect(await contents(db, 'orders-late')).toEqual(BACKED_UP);
  await expectOwnSystemUsers(db);
});

test('A11.5 A11.8 BKP-21 a deleted database is cloned to a point in time, with new system credentials', async () => {
  const oldLogin = await db.login();
  await stack.server.api.request('DELETE', objectPath('mongodb', 'default', 'orders'), {
    query: { keepBackups: 'true' },
  });
  await stack.untilGone('orders');
  const files = await s3.keys('default/');
  await stack.apply(user('copy'));
  const copy = await clone(stack, 'copy', {
    ...ONE_MEMBER,
    dataSource: { backup: 'first', pointInTime },
  });
  expect(await contents(copy, 'copy-app')).toEqual({ ...BACKED_UP, 'shop.marks': [1] });
  await expectOwnSystemUsers(copy);
  await expect(
    copy.commandOn(await copy.member({}), { ping: 1 }, { ...oldLogin, caPem: (await copy.login()).caPem }),
  ).rejects.toThrow('Authentication failed');
  expect(
    JSON.stringify([await readAdmin(copy, 'pbmConfig'), await readAdmin(copy, 'pbmBackups')]),
  ).not.toContain(s3.secretAccessKey);
  await copy.delete();
  expect(await s3.keys('default/')).toEqual(files);
});
