// @module-tag archive
// @module-tag backup
/** The restorable ranges of a cluster that loses a shard and gains it again. `BELAY_TEST_ARCHIVE=0` uses PBM. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { Backups } from '../../support/backups.ts';
import { type Books, bankSpec, nextSecond, openBank, readBooks, transfer } from '../../support/bank.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { runRestore } from '../../support/longLived/restores.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { usesArchive } from '../../support/pbm.ts';
import { nextBackup, snapshotPolicy, startWithPassword } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

vi.stubEnv('BELAY_TEST_ARCHIVE', process.env['BELAY_TEST_ARCHIVE'] ?? '1');

let stack: Stack;
let db: Database;
let backups: Backups;
const periods = new Map<string, { backup: string; time: string; books: Books }>();

/** Makes a write that only the oplog after the backup has. */
async function record(period: string, backup: string): Promise<void> {
  await db.withClient((client) => transfer(client, 1, 101), 'databaseAdmin');
  const time = await nextSecond();
  await untilSaved(db, backup, time);
  periods.set(period, { backup, time, books: await readBooks(db) });
}

async function baseWith(shardCount: number): Promise<string> {
  const since = Date.now();
  await db.change({ shardCount });
  return nextBackup(db, since);
}

beforeAll(async () => {
  stack = await startWithPassword();
  db = await Database.create(stack, 'bank', {
    ...bankSpec(1),
    version: MONGODB,
    maintenance: { interruption: 'Allowed', shardRemoval: 'Allowed' },
  });
  backups = new Backups(db);
  await openBank(db);
  await db.apply(snapshotPolicy('disk', true));
  await record('before', await nextBackup(db));
});
afterAll(() => stack?.stop());

test('a new base follows the removal', async () => {
  const base = await baseWith(1);
  if (!usesArchive()) await backups.take('logical', { type: 'logical' });
  await record('during', base);
});

test('a new base follows the addition, and the earlier ranges stay', async () => {
  const base = await baseWith(2);
  await db.command({ moveChunk: 'bank.accounts', find: { _id: 100 }, to: 'bank-s1', _waitForDelete: true });
  await record('after', base);
  const statuses = await Promise.all([...periods.values()].map(({ backup }) => backups.finished(backup)));
  expect(statuses.map(({ rangeEndReason }) => rangeEndReason)).toEqual([
    expect.stringContaining('removed'),
    expect.stringContaining('added'),
    undefined,
  ]);
});

test.each(['before', 'during', 'after'])('the last time offered %s the absence restores', async (period) => {
  const { backup, books } = periods.get(period)!;
  const { restorableUntil = '' } = await backups.finished(backup);
  await stack.run(
    'restore',
    'clone',
    'bank',
    period,
    '--backup',
    backup,
    '--time',
    restorableUntil,
    '--no-wait',
  );
  const copy = new Database(stack, period, {});
  await copy.ready();
  expect(await readBooks(copy)).toEqual(books);
  await stack.run('delete', 'mongodb', period, '--yes');
});

test.skipIf(usesArchive())('a logical backup restores a time of the absence in place', async () => {
  const { time, books } = periods.get('during')!;
  await runRestore(stack, 'back', 'create', 'bank', '--backup', 'logical', '--time', time);
  expect(await readBooks(db)).toEqual(books);
});
