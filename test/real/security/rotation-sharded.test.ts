// @module-tag sharding
import { expect, onTestFinished, test } from 'vitest';
import { certificateSerials } from '../../support/clients.ts';
import { Database } from '../../support/database.ts';
import { Stack } from '../../support/stack.ts';

test('A13.4 A13.5 S12 a sharded cluster rotates certificates, passwords and its CA without a restart', async () => {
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
  const [pids, serials, login] = [stack.mongods(), await certificateSerials(db), await db.login()];
  await db.underWrites(async () => {
    expect((await db.operate({ type: 'RotateTLS' })).message).toBe('3 members have new certificates');
    expect(new Set([...serials, ...(await certificateSerials(db))]).size).toBe(6);
    expect((await db.operate({ type: 'RotateUsers' })).message).toBe('5 passwords were changed');
    for (const member of await db.members())
      await expect(db.commandOn(member, { ping: 1 }, login), member.name).rejects.toMatchObject({ code: 18 });
    expect(await db.commandOnEach({ ping: 1 })).toHaveLength(3);
    await stack.run('rotate', 'ca', 'wide');
  });
  await db.underWrites(() => stack.run('rotate', 'ca', 'wide', '--clients-updated'));
  expect((await db.login()).caPem).not.toContain(login.caPem);
  // The router has to open new connections to the shards, with the new CA alone.
  const hostAndPort = (await db.members()).map(({ host, port }) => `${host}:${port}`);
  await db.command({ dropConnections: 1, hostAndPort });
  await expect.poll(() => db.countWrites(), { timeout: stack.patience }).toBeGreaterThan(0);
  expect(stack.mongods()).toEqual(pids);
});
