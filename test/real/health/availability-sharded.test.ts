// @module-tag sharding
import { expect, onTestFinished, test } from 'vitest';
import type { TaskRow } from '../../../src/api/maintenance.ts';
import { Database } from '../../support/database.ts';
import { Stack } from '../../support/stack.ts';

test('C2.5 a default write concern set through a router applies to the locks of a shard', async () => {
  const stack = await Stack.start();
  onTestFinished(() => stack.stop());
  const events = await Database.create(stack, 'events', {
    type: 'ShardedCluster',
    shardCount: 1,
    mongodsPerShardCount: 3,
    configServerCount: 3,
    mongosCount: 1,
  });
  const [member, other] = await events.members({ replicaSet: 'events-s0', state: 'SECONDARY' });
  const explain = async () => {
    const body = { nodes: [`default/${member?.name}`] };
    return (await stack.server.api.request<TaskRow>('POST', '/api/v1/maintenance/explain', { body }))
      .groups[0]?.[0];
  };
  expect(await explain()).toMatchObject({ state: 'performed' });
  expect(JSON.stringify((await events.status()).warnings)).not.toContain('outside Belay');
  await events.command({ setDefaultRWConcern: 1, defaultWriteConcern: { w: 3 } });
  expect(await explain()).toMatchObject({ reason: 'WriteConcernUnsatisfiable' });
  await events.commandOn(other!, { replSetFreeze: 600 });
  await events.commandOn(other!, { fsync: 1, lock: true });
  await expect
    .poll(() => events.member({ name: other!.name }))
    .toMatchObject({ frozen: true, fsyncLocked: true });
});
