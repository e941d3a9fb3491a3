/** Setting recoveryWindow on a database whose oplog PBM saves. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { contents, insert, ONE_MEMBER, readAdmin } from '../../support/restores.ts';
import { snapshotPolicy, startWithPassword } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

const WITH_PBM = snapshotPolicy('disk', true);

let stack: Stack;
let db: Database;
let backups: Backups;
let pids: readonly number[];
const times: string[] = [];

async function mark(): Promise<void> {
  await insert(db, 'shop.marks', [times.length]);
  times.push(await nextSecond());
}

async function untilWithoutPbm(): Promise<void> {
  await stack.until(
    async () => (await readAdmin(db, 'pbmConfig')).length === 0,
    "the removal of PBM's config",
  );
  await backups.condition('Configured');
  expect([await readAdmin(db, 'pbmBackups'), stack.pbmAgents()]).toEqual([[], []]);
}

/** One range reaches from the first mark until now. */
async function untilOneRange(): Promise<void> {
  const now = await nextSecond();
  await backups.untilSummary(
    ({ restorable: [range] }) => range !== undefined && range.from < times[0]! && range.to >= now,
  );
  expect(stack.mongods()).toEqual(pids);
}

beforeAll(async () => {
  stack = await startWithPassword();
  const spec = { ...ONE_MEMBER, version: MONGODB_7, maintenance: { interruption: 'Allowed' } };
  db = await Database.create(stack, 'shop', { ...spec, ...WITH_PBM });
  backups = new Backups(db);
  await backups.untilSummary(({ restorable }) => restorable.length > 0);
  pids = stack.mongods();
});
afterAll(() => stack?.stop());

test('setting the field stops PBM and removes its keys', async () => {
  await mark();
  await db.apply(windowPolicy());
  await untilWithoutPbm();
  await mark();
  await untilOneRange();
});

test('a logical backup runs PBM only while it is taken', async () => {
  await backups.take('logical', { type: 'logical' });
  await untilWithoutPbm();
  await untilOneRange();
});

test('a time of each period is restored', async () => {
  for (const [i, time] of times.entries())
    await stack.run(
      'restore',
      'create',
      'shop',
      '--time',
      time,
      '--collection',
      'shop.marks',
      '--as',
      `shop.at${i}`,
      '--yes',
    );
  expect(await contents(db)).toMatchObject({ 'shop.at0': [0], 'shop.at1': [0, 1] });
});

test('the logical backup is restored under a recovery window', async () => {
  await stack.run('restore', 'create', 'shop', '--backup', 'logical', '--yes');
  await untilWithoutPbm();
  expect(await contents(db)).toEqual({ 'shop.marks': [0, 1] });
});
