/** Keyfile rotation: with a dead member, in a sharded cluster, and between a restore and its undo. */
import { expect, onTestFinished, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { crashControlPlane, killHost, startHost } from '../../support/hosts.ts';
import { keysBelow, membersAccepting, mongodsOf } from '../../support/keyfiles.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { backUp, contents, insert, ONE_MEMBER, restore, startWithDisk } from '../../support/restores.ts';
import { Stack } from '../../support/stack.ts';

const SEVERAL_ROLLOUTS = 600_000;

async function expectRotated(db: Database, old: string, directory = db.stack.dir): Promise<void> {
  const keys = keysBelow(directory);
  expect(keys).toHaveLength(1);
  expect(await membersAccepting(db, old)).toBe(0);
  expect(await membersAccepting(db, keys[0] ?? '')).toBe((await mongodsOf(db)).length);
}

test('a rotation survives a lost host and a killed control plane', {
  timeout: SEVERAL_ROLLOUTS,
}, async () => {
  const stack = await Stack.start({ agents: [] });
  onTestFinished(() => stack.stop());
  for (const host of ['db1', 'db2', 'db3']) await startHost(stack, host);
  const db = await Database.create(stack, 'orders', { type: 'ReplicaSet', members: 3 });
  const [old = ''] = keysBelow(stack.dir);
  expect((await stack.belay(['rotate', 'keyfile', 'orders', '--plan'])).out).toMatch(
    /add the new key.*remove the unused key/s,
  );
  await db.underWrites(async () => {
    const operation = await stack.operate({ type: 'RotateKeyfile' }, 'orders');
    await stack.until(() => keysBelow(stack.dir).length === 2, 'a member has both keys');
    const victim = await db.member({ state: 'SECONDARY', stage: 'active' });
    await db.untilOperation(operation, ({ progressPercent = 0 }) => progressPercent > 0);
    await killHost(stack, victim.hostName ?? '');
    await crashControlPlane(stack);
    await db.untilOperation(operation, ({ message = '' }) => message.includes(victim.name));
    await startHost(stack, 'db4');
    await stack.run('replace', 'orders', victim.name);
    await db.succeeded(operation);
  });
  await expectRotated(db, old, stack.agentDir('db4'));
});

test('a sharded cluster rotates its key', { timeout: SEVERAL_ROLLOUTS }, async () => {
  const stack = await Stack.start();
  onTestFinished(() => stack.stop());
  const db = await Database.create(stack, 'wide', {
    type: 'ShardedCluster',
    shardCount: 1,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
    maintenance: { interruption: 'Allowed' },
  });
  const [old = ''] = keysBelow(stack.dir);
  await db.underWrites(() => stack.run('rotate', 'keyfile', 'wide'));
  await expectRotated(db, old);
});

test('an undo brings no old key back, and backups continue', { timeout: SEVERAL_ROLLOUTS }, async () => {
  const stack = await startWithDisk();
  onTestFinished(() => stack.stop());
  const spec = {
    ...ONE_MEMBER,
    maintenance: { interruption: 'Allowed' },
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
  };
  const db = await Database.create(stack, 'orders', spec);
  const [original = ''] = keysBelow(stack.dir);
  await insert(db, 'shop.orders', [1]);
  await backUp(db, 'first');
  await insert(db, 'shop.orders', [2]);
  await restore(db, 'full', { backup: 'first' });
  await db.ready();
  const [restored = ''] = keysBelow(stack.dir);
  await db.operate({ type: 'RotateKeyfile' });
  await expectRotated(db, restored);
  await backUp(db, 'second');
  await stack.run('restore', 'undo', 'full', '--yes');
  await db.ready();
  await expectRotated(db, original);
  expect(await contents(db)).toEqual({ 'shop.orders': [1, 2] });
});
