import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { LONG, Stack } from '../../support/stack.ts';

let stack: Stack;
beforeAll(async () => {
  stack = await Stack.start();
});
afterAll(() => stack?.stop());

test('B1.3 a shard has its own members and options, and changes without the others', {
  timeout: 2 * LONG,
}, async () => {
  const shardOverrides = [
    { shardIndexes: [1], members: 2, memberConfig: [{ votes: 0, hidden: true }, { priority: 3 }] },
  ];
  const database = await Database.create(stack, 'uneven', {
    type: 'ShardedCluster',
    version: MONGODB,
    shardCount: 2,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
    maintenance: { interruption: 'Allowed' },
    memberConfig: [{ priority: 2, tags: { dc: 'east' } }],
    shard: { additionalMongodConfig: { 'operationProfiling.slowOpThresholdMs': 150 } },
    shardOverrides,
  });
  const ask = async (name: string, command: string) =>
    database.commandOn(await database.member({ name }), { [command]: 1 });
  const membersOf = async (name: string): Promise<unknown> =>
    (await ask(name, 'replSetGetConfig'))['config'].members;
  for (const name of ['uneven-cfg-0', 'uneven-s0-0'])
    expect(await membersOf(name)).toMatchObject([{ priority: 2, tags: { dc: 'east' } }]);
  expect(await membersOf('uneven-s1-1')).toMatchObject([{ votes: 0, hidden: true }, { priority: 3 }]);
  expect((await database.command({ listShards: 1 }))['shards']).toHaveLength(2);

  const before = stack.mongods();
  const options = {
    shardIndexes: [0],
    additionalMongodConfig: {
      'operationProfiling.slowOpSampleRate': 0.5,
      'net.maxIncomingConnections': 5000,
    },
  };
  await database.underWrites(() => database.change({ shardOverrides: [...shardOverrides, options] }));
  const restarted = (await database.members()).filter(
    (member) => !before.includes(database.pidOf(member) ?? 0),
  );
  expect(restarted.map(({ name }) => name)).toEqual(['uneven-s0-0']);
  const profiling = async (name: string): Promise<unknown> =>
    (await ask(name, 'getCmdLineOpts'))['parsed'].operationProfiling;
  expect(await profiling('uneven-s0-0')).toEqual({ slowOpThresholdMs: 150, slowOpSampleRate: 0.5 });
  expect(await profiling('uneven-s1-1')).toEqual({ slowOpThresholdMs: 150 });
});
