/** Interrupts PBM while it is writing the data of a restore or a clone. Each test can run alone. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { Database } from '../../support/database.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  backUp,
  contents,
  insert,
  ONE_MEMBER,
  range,
  readAdmin,
  restore,
  restoreDocument,
  startClone,
  startWithStorage,
  untilRestore,
} from '../../support/restores.ts';
import type { TestS3 } from '../../support/s3.ts';
import { kill, type Stack } from '../../support/stack.ts';

/** PBM downloads one file per collection, so it needs the storage for a while. */
const COLLECTIONS = range(40).map((index) => `c${index}`);
const BACKED_UP = Object.fromEntries(COLLECTIONS.map((name) => [`shop.${name}`, range(100)]));
const SOURCE = { backup: 'first' };
let stack: Stack;
let s3: TestS3;

beforeAll(async () => {
  ({ stack, s3 } = await startWithStorage());
  const source = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    backup: { storage: 's3', schedules: PBM_SCHEDULES },
  });
  await source.withClient(async (client) => {
    for (const name of COLLECTIONS)
      await client
        .db('shop')
        .collection<{ _id: number }>(name)
        .insertMany(range(100).map((_id) => ({ _id })));
  });
  await backUp(source, 'first');
  await remove(source, { keepBackups: 'true' });
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

async function remove(
  { name }: Database,
  query: Record<string, string> = { deleteBackups: 'true' },
): Promise<void> {
  await stack.server.api.request('DELETE', objectPath('mongodb', 'default', name), { query });
  await stack.untilGone(name);
}

async function startInPlace(name: string): ReturnType<typeof startClone> {
  const db = await Database.create(stack, name, ONE_MEMBER);
  await insert(db, 'old.things', [1]);
  await stack.apply(restoreDocument(db, name, SOURCE));
  return { db, restore: name };
}

/** Returns when the first collection of the backup has appeared. */
async function startHalfway(kind: string, name: string, spec = {}): ReturnType<typeof startClone> {
  const started = await (kind === 'clone'
    ? startClone(stack, name, { ...ONE_MEMBER, ...spec, dataSource: SOURCE })
    : startInPlace(name));
  await untilRestore(stack, started.restore, ({ stage }) => stage === 'restoreData');
  await started.db.withClient(
    (client) =>
      stack.until(async () => (await client.db('shop').collections()).length > 0, 'the first collection'),
    'backup',
  );
  return started;
}

const nativeRestores = async (db: Database): Promise<number> =>
  (await readAdmin(db, 'pbmCmd', { cmd: 'restore' })).length;

async function expectRestored(db: Database, name: string): Promise<void> {
  expect(await untilRestore(stack, name)).toMatchObject({ state: 'Succeeded' });
  await db.ready();
  expect(await contents(db)).toEqual(BACKED_UP);
  expect(await nativeRestores(db)).toBe(1);
}

test('A12.4 BKP-04 a restore whose pbm-agent is killed is rolled back, and a new Restore succeeds', async () => {
  const { db, restore: name } = await startHalfway('restore', 'pbm');
  for (const pid of stack.pbmAgents()) kill(pid);
  await expect(stack.server.api.request('DELETE', objectPath('restores', 'default', name))).rejects.toThrow(
    'cannot be cancelled',
  );
  expect(await untilRestore(stack, name)).toMatchObject({ state: 'Failed', rolledBack: true });
  await db.ready();
  expect(await contents(db)).toEqual({ 'old.things': [1] });

  await restore(db, 'again', SOURCE);
  expect(await contents(db)).toEqual(BACKED_UP);
  await remove(db);
});

test("A14.3 deleting a clone halfway leaves its source's backups intact", async () => {
  const files = await s3.keys('default/');
  const { db, restore: name } = await startHalfway('clone', 'halfway', {
    backup: { storage: 's3', schedules: PBM_SCHEDULES },
  });
  await remove(db);
  expect(await untilRestore(stack, name)).toMatchObject({
    state: 'Failed',
    message: 'the database is being deleted',
  });
  expect(await s3.keys('default/')).toEqual(files);
  expect(await stack.object('backups', 'first')).toMatchObject({ status: { state: 'Succeeded' } });
});

test('a clone backs up into its own folder, and a restore from an emptied bucket changes nothing', async () => {
  const files = await s3.keys('default/');
  const { db, restore: name } = await startHalfway('clone', 'emptied', {
    backup: { storage: 's3', schedules: PBM_SCHEDULES },
  });
  await expectRestored(db, name);
  const { prefix } = await backUp(db, 'lost');
  await s3.empty(prefix);
  expect(await s3.keys('default/orders')).toEqual(files);
  await expect(restore(db, 'lost', { backup: 'lost' })).rejects.toThrow('no data was changed');
  await db.ready();
  expect(await contents(db)).toEqual(BACKED_UP);
  await remove(db);
});
