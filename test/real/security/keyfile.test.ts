/** Keyfile rotation: in a sharded cluster, and between a restore and its undo. */
import { expect, onTestFinished, test } from 'vitest';
import { startWithoutPbm } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { keysBelow, membersAccepting, mongodsOf } from '../../support/keyfiles.ts';
import { searchableDatabase } from '../../support/mistakes.ts';
import { contents, insert, ONE_MEMBER, restore } from '../../support/restores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import { Stack } from '../../support/stack.ts';

const SEVERAL_ROLLOUTS = 600_000;

async function expectRotated(db: Database, old: string): Promise<void> {
  const keys = keysBelow(db.stack.dir);
  expect(keys).toHaveLength(1);
  expect(await membersAccepting(db, old)).toBe(0);
  expect(await membersAccepting(db, keys[0] ?? '')).toBe((await mongodsOf(db)).length);
}

test('a sharded cluster rotates its key', { timeout: SEVERAL_ROLLOUTS }, async () => {
  const stack = await Stack.start();
  onTestFinished(() => stack.stop());
  const db = await Database.create(stack, 'wide', {
    type: 'ShardedCluster',
    shardCount: 1,
    mongodsPerShardCount: 3,
    configServerCount: 1,
    mongosCount: 1,
    maintenance: { interruption: 'Allowed' },
  });
  const [old = ''] = keysBelow(stack.dir);
  await db.underWrites(() => stack.run('rotate', 'keyfile', 'wide'));
  await expectRotated(db, old);
});

test('an undo brings no old key back, and backups continue', { timeout: SEVERAL_ROLLOUTS }, async () => {
  const stack = await startWithoutPbm();
  onTestFinished(() => stack.stop());
  const db = await searchableDatabase(stack, ONE_MEMBER);
  const [original = ''] = keysBelow(stack.dir);
  await insert(db, 'shop.orders', [1]);
  await new Backups(db).take('first', SNAPSHOT);
  await insert(db, 'shop.orders', [2]);
  await restore(db, 'full', { backup: 'first' });
  await db.ready();
  const [restored = ''] = keysBelow(stack.dir);
  await db.operate({ type: 'RotateKeyfile' });
  await expectRotated(db, restored);
  await new Backups(db).take('second', SNAPSHOT);
  await stack.run('restore', 'undo', 'full', '--yes');
  await db.ready();
  await expectRotated(db, original);
  expect(await contents(db)).toEqual({ 'shop.orders': [1, 2] });
});
