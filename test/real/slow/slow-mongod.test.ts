// @module-tag restore
/** Phases of mongod outlast their limit on the time without progress. The tests mostly sleep, for about six minutes. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { MINUTE, SECOND } from '../../../src/base/units.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  contents,
  insert,
  ONE_MEMBER,
  restoreDocument,
  timeBetweenMarks,
  untilRestore,
} from '../../support/restores.ts';
import { hold, installSlowMongod } from '../../support/slow/mongod.ts';
import { nextBackup, snapshotPolicy, startWithPassword } from '../../support/snapshotRestores.ts';
import { lockedMembers, SNAPSHOT } from '../../support/snapshots.ts';
import { kill, type Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: 20 * MINUTE });

const MARGIN = 15 * SECOND;
const STARTING = /is starting: .* MiB of I\/O .* so far, at "/;

let stack: Stack;

beforeAll(async () => {
  stack = await startWithPassword([]);
  await stack.startAgent('local', { binDir: installSlowMongod(stack, MONGODB_7) });
});
afterAll(() => stack?.stop());

const create = (name: string, spec = {}): Promise<Database> =>
  Database.create(stack, name, {
    ...ONE_MEMBER,
    version: MONGODB_7,
    maintenance: { interruption: 'Allowed' },
    backup: { storage: 'disk', schedules: PBM_SCHEDULES, snapshotMethod: 'Locked' },
    ...spec,
  });

/** The snapshot has the database's name, and only the first of two documents. */
async function createWithSnapshot(name: string): Promise<Database> {
  const db = await create(name);
  await insert(db, 'shop.items', [1]);
  await new Backups(db).take(name, SNAPSHOT);
  await insert(db, 'shop.items', [2]);
  return db;
}

test.concurrent('a restore waits for a slow start, and reports its outage', async () => {
  const db = await createWithSnapshot('slow');
  const start = await hold(db, 'member.start');
  await stack.apply(restoreDocument(db, 'slow', { backup: 'slow' }));
  await start.lasts(5 * MINUTE + MARGIN);
  expect((await untilRestore(stack, 'slow', () => true)).message).toMatch(STARTING);
  start.release();
  const { state, message, outageMillis = 0 } = await untilRestore(stack, 'slow');
  expect(state, message).toBe('Succeeded');
  expect(await contents(db)).toEqual({ 'shop.items': [1] });
  expect(outageMillis).toBeGreaterThan(5 * MINUTE);
});

test.concurrent('a restore waits for a slow index build in its replay', async () => {
  const db = await create('replay', snapshotPolicy('disk', true));
  const backup = await nextBackup(db);
  await insert(db, 'shop.items', [1]);
  await db.withClient((client) => client.db('shop').collection('items').createIndex({ sku: 1 }));
  const pointInTime = await timeBetweenMarks(db, backup);
  const build = await hold(db, 'replay.index');
  await stack.apply(restoreDocument(db, 'replay', { backup, pointInTime }));
  await build.lasts(4 * MINUTE);
  expect((await untilRestore(stack, 'replay', () => true)).message).toContain('replaying the oplog');
  build.release();
  expect(await untilRestore(stack, 'replay')).toMatchObject({ state: 'Succeeded' });
  expect(await db.withClient((client) => client.db('shop').collection('items').indexExists('sku_1'))).toBe(
    true,
  );
});

test.concurrent('a slow crash recovery and a slow fsyncLock are told from frozen ones', async () => {
  const db = await create('lock');
  const [backups, member, recovery] = [new Backups(db), await db.member({}), await hold(db, 'member.start')];
  const pid = (): number => db.pidOf(member) ?? expect.unreachable();
  kill(pid());
  await recovery.lasts(MARGIN);
  kill(pid(), 'SIGSTOP');
  expect(await db.blocked('MemberUnresponsive')).toContain('kill and restart');
  kill(pid(), 'SIGCONT');
  const status = await backups.untilDatabase(({ members }) => STARTING.test(members[0]?.message ?? ''));
  expect(JSON.stringify(status)).not.toContain('kill and restart');
  recovery.release();
  await db.ready();

  const slow = await hold(db, 'member.lock');
  await backups.request('slow-lock', SNAPSHOT);
  await slow.lasts(2 * MINUTE + MARGIN);
  slow.release();
  expect(await backups.finished('slow-lock')).toMatchObject({ state: 'Succeeded' });

  const hung = await hold(db, 'member.lock', 'hung');
  await backups.request('hung-lock', SNAPSHOT);
  await hung.lasts(2 * MINUTE);
  expect((await backups.finished('hung-lock')).message).toContain('fsyncLock made no progress for 2 min');
  hung.release();
  await insert(db, 'shop.items', [1]);
  expect(await lockedMembers(db)).toBe(0);
});
