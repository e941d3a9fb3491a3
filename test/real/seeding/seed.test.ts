// @module-tag real-periods
/** Members are seeded from a snapshot that has old passwords, and in which the first member is the only voter. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startWithoutPbm } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { expectSkipped } from '../../support/oplogFile.ts';
import { insert, ONE_MEMBER, range } from '../../support/restores.ts';
import { expectEqualMembers, expectMethod, SEEDED } from '../../support/seeding.ts';
import { spareDirectories } from '../../support/snapshotRestores.ts';
import { SNAPSHOT, suspendRestic } from '../../support/snapshots.ts';
import { kill, type Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;

beforeAll(async () => {
  stack = await startWithoutPbm();
  const version = MONGODB;
  db = await Database.create(stack, 'shop', { ...ONE_MEMBER, version, ...SEEDED });
  await insert(db, 'shop.orders', range(1000));
  await new Backups(db).take('first', SNAPSHOT);
  await db.withClient((client) => client.db('shop').collection('orders').createIndex({ customer: 1 }));
  await db.operate({ type: 'RotateUsers' });
  await db.operate({ type: 'RotateKeyfile' });
  await db.ready();
});
afterAll(() => stack?.stop());

test('scaling seeds the new members', async () => {
  await db.underWrites(() => db.change({ members: 3 }));
  for (const name of ['shop-1', 'shop-2']) await expectMethod(db, name, 'Snapshot');
  expectSkipped((await db.member({ name: 'shop-1' })).initialSync?.oplogFile);
  expect((await db.replicaSetConfig()).members).toMatchObject(Array(3).fill({ votes: 1, hidden: false }));
  await expectEqualMembers(db);
});

test("a resync of the snapshot's own member loses no write when the primary is killed midway", async () => {
  const before = (await db.journal()).length;
  await db.underWrites(async (writer) => {
    const resync = stack.run('resync', 'shop', 'shop-0');
    const restic = await suspendRestic(stack, 'restore');
    await expect
      .poll(() => stack.run('describe', 'mongodb', 'shop'), { timeout: 30_000 })
      .toContain('is being seeded from snapshot');
    expect((await db.replicaSetConfig()).members).toHaveLength(2);
    await writer.proceeds();
    kill(db.pidOf(await db.member({ state: 'PRIMARY' }))!);
    kill(restic, 'SIGCONT');
    await resync;
  });
  const steps = (await db.journal()).slice(before).map(({ step }) => step);
  expect(steps.filter((step) => /reconfig|Seed|OnSnapshot|markOplog/.test(step)).join(' ')).toBe(
    'reconfig startOnSnapshot reconfig markOplog confirmSeed reconfig',
  );
  await expectMethod(db, 'shop-0', 'Snapshot');
  await expectEqualMembers(db);
  await stack.until(() => spareDirectories(stack).length === 0, 'the old directories are deleted');
});
