/** A recovery window from its first snapshot to its retention, on a host that cannot install PBM. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { chainsOf } from '../../../src/backup/archive/chains.ts';
import { segmentsIn, startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { rehearsalStatus, underQueries } from '../../support/rehearsals.ts';
import {
  contents,
  insert,
  ONE_MEMBER,
  restore,
  timeBetweenMarks,
  untilRestore,
} from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backups: Backups;
let base: string;
let path: string;

const segments = () => segmentsIn({ type: 'filesystem', path }, db.name);

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'shop', {
    ...ONE_MEMBER,
    version: MONGODB,
    maintenance: { interruption: 'Allowed' },
    ...windowPolicy(),
  });
  backups = new Backups(db);
});
afterAll(() => stack?.stop());

test('one field takes a snapshot and archives the oplog, without PBM', async () => {
  base = await nextBackup(db);
  path = (await backups.finished(base)).destination ?? '';
  await backups.condition('Configured');
  expect(await backups.untilSummary(({ restorable }) => restorable.length > 0)).toMatchObject({
    pitr: 'Running',
    archive: { members: ['shop-0'] },
    schedules: [{ name: '@daily' }],
  });
  const ofPbm = await db.withClient(
    (client) => client.db('admin').listCollections({ name: /^pbm/ }).toArray(),
    'backup',
  );
  expect([ofPbm, stack.pbmAgents()]).toEqual([[], []]);
});

test('a restore first archives the last writes, which can then be restored', async () => {
  const between = await timeBetweenMarks(db, base);
  await db.change(windowPolicy('disk', { archiveInterval: '10m' }));
  await nextSecond().then(nextSecond);
  await insert(db, 'shop.marks', [3]);
  const last = await nextSecond();
  await restore(db, 'back', { backup: base, pointInTime: between });
  expect((await untilRestore(stack, 'back')).message).not.toContain('oplog');
  expect(await contents(db)).toEqual({ 'shop.marks': [1] });
  await db.change(windowPolicy());
  await untilSaved(db, base, last);
  await restore(db, 'forward', { backup: base, pointInTime: last });
  expect(await contents(db)).toEqual({ 'shop.marks': [1, 2, 3] });
  await backups.until(base, ({ rangeEndReason }) => rangeEndReason === 'the database was restored');
});

test('a rehearsal runs on the snapshot of a window', async () => {
  await insert(db, 'shop.orders', [1]);
  await backups.take('newer', SNAPSHOT);
  const args = ['--collection', 'shop.orders', '--create-index', '{"customer":1}', '--sample-for', '2s'];
  const { out, err } = await db.withClient((client) =>
    underQueries(client.db('shop'), () => stack.belay(['rehearse', 'shop', '--name', 'index', ...args])),
  );
  expect((await rehearsalStatus(stack, 'index')).report?.coverage.comparedShapes, out + err).toBeGreaterThan(
    0,
  );
});

test('retention deletes what precedes the window, whose start still restores', async () => {
  const schedules = [{ name: 'often', cron: '0 0 29 2 *', keep: 1, ...SNAPSHOT }];
  const first = await backups.take('first', { ...SNAPSHOT, schedule: 'often' });
  await insert(db, 'shop.orders', [2]);
  const pointInTime = await nextSecond();
  await insert(db, 'shop.orders', [3]);
  await untilSaved(db, 'first', new Date(Date.parse(pointInTime) + 12_000).toISOString());
  await backups.take('second', { ...SNAPSHOT, schedule: 'often' });
  await db.change(windowPolicy('disk', { recoveryWindow: '10s', schedules }));
  await backups.gone(base);
  await stack.until(async () => chainsOf(await segments()).length === 1, 'the pruning');
  await backups.untilSummary(({ restorable }) => restorable[0]?.from === first.restoreTo);
  await restore(db, 'oldest', { backup: 'first', pointInTime });
  expect(await contents(db)).toMatchObject({ 'shop.orders': [1, 2] });
});
