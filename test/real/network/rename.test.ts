/** Databases with several members on localhost take their host's address under writes. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { CONTROL, createNetwork, isolated } from '../../support/namespaces.ts';
import { Stack } from '../../support/stack.ts';

let stack: Stack;
let set: Database;
let cluster: Database;

async function rename(db: Database): Promise<void> {
  await db.underWrites(() => db.change({ listenOn: 'HostAddress' }), { bursts: false });
  expect(new Set((await db.members()).map(({ host }) => host))).toEqual(new Set([CONTROL]));
}

isolated('members leave localhost', import.meta.filename, () => {
  beforeAll(async () => {
    createNetwork({ hosts: ['db2'] });
    stack = await Stack.start();
    const small = { shardCount: 1, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 1 };
    set = await Database.create(stack, 'set', { type: 'ReplicaSet', members: 3 });
    cluster = await Database.create(stack, 'cluster', {
      type: 'ShardedCluster',
      ...small,
      maintenance: { interruption: 'Allowed' },
    });
    await killChild(stack.agents.get('local'));
    await stack.startAgent('local', { address: CONTROL });
  });
  afterAll(() => stack?.stop());

  test('one reconfiguration renames three members', async () => {
    await rename(set);
    expect((await set.journal()).filter(({ step }) => step === 'reconfig')).toHaveLength(1);
  });

  test("a sharded cluster's list of shards follows", async () => {
    await rename(cluster);
    const shards = async (): Promise<string> => (await cluster.command({ listShards: 1 }))['shards'][0].host;
    await expect.poll(shards, { timeout: stack.patience, interval: 1000 }).toContain(`/${CONTROL}:`);
  });
});
