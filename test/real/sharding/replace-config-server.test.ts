import { expect, onTestFinished, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { MONGODB_8 } from '../../support/mongodb.ts';
import { LONG, Stack } from '../../support/stack.ts';

test('replacing a config server succeeds only when every router runs with the new one', async () => {
  const stack = await Stack.start();
  onTestFinished(() => stack.stop());
  stack.patience = LONG;
  const counts = { shardCount: 1, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 2 };
  const database = await Database.create(stack, 'events', {
    type: 'ShardedCluster',
    version: MONGODB_8,
    maintenance: { interruption: 'Allowed' },
    ...counts,
  });

  await database.operate({ type: 'Replace', member: 'events-cfg-0' });

  const { host, port } = await database.member({ name: 'events-cfg-1' });
  const options = await database.commandOnEach({ getCmdLineOpts: 1 }, { role: 'router' });
  expect(options.map(({ parsed }) => parsed.sharding.configDB)).toEqual(
    Array(2).fill(`events-cfg/${host}:${port}`),
  );
});
