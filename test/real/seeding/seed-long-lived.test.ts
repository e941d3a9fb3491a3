import { expect, onTestFinished, test } from 'vitest';
import { startWithoutPbm } from '../../support/archive.ts';
import { withDeployment } from '../../support/comparison/deployment.ts';
import { Database } from '../../support/database.ts';
import { killHost, startHost } from '../../support/hosts.ts';
import { SPECS } from '../../support/longLived/database.ts';
import { age, changeAgain, changeOnce } from '../../support/longLived/history.ts';
import { expectEqualMembers, expectMethod, SEEDED } from '../../support/seeding.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';

test('a dead member of a long-lived database is moved from a snapshot, while a rotation waits for it', async () => {
  const stack = await startWithoutPbm([]);
  onTestFinished(() => stack.stop());
  await Promise.all(['db1', 'db2', 'db3'].map((host) => startHost(stack, host)));
  const db = await Database.create(stack, 'aged', SPECS.ReplicaSet);
  await withDeployment(db, age);
  await db.underWrites(async () => {
    await db.apply(SEEDED);
    await nextBackup(db);
  });
  await withDeployment(db, changeOnce);
  await withDeployment(db, changeAgain);
  await startHost(stack, 'db4');
  await db.underWrites(async () => {
    await killHost(stack, (await db.member({ name: 'aged-1' })).hostName ?? '');
    await db.member({ name: 'aged-1', health: 'unknown' });
    const rotation = await stack.operate({ type: 'RotateUsers' }, db.name);
    const move = ['move', 'aged', 'aged-1', '--to', 'db4'];
    expect((await stack.belay([...move, '--plan'])).out).toContain('seed from snapshot');
    expect(await stack.run(...move)).toContain('aged-3 on host db4 replaced aged-1');
    await db.succeeded(rotation);
  });
  await expectMethod(db, 'aged-3', 'Snapshot');
  expect((await db.replicaSetConfig()).members.at(-1)).toMatchObject({
    votes: 1,
    hidden: true,
    tags: { rack: '2' },
  });
  await expectEqualMembers(db);
});
