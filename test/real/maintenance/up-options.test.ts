import { expect, onTestFinished, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { MONGODB_7, MONGODB_DIR } from '../../support/mongodb.ts';
import { LONG, Stack } from '../../support/stack.ts';

test("belay up applies the maintenance limit and priority to Belay's restarts", {
  timeout: LONG,
}, async () => {
  const options = ['--maintenance-max-unavailable', '1', '--maintenance-priority', '42'];
  const stack = await Stack.up(['--bin-dir', MONGODB_DIR, ...options]);
  onTestFinished(() => stack.stop());
  await Promise.all([
    Database.create(stack, 'orders', { type: 'ReplicaSet', members: 3, version: MONGODB_7 }),
    Database.create(stack, 'carts', { type: 'Standalone', version: MONGODB_7 }),
  ]);
  await stack.run('maintenance', 'create', '--node', 'carts-0', '--mode', 'force', '--wait');
  await stack.operate({ type: 'Restart' }, 'orders');
  const tasks = (): Promise<string> => stack.run('maintenance', 'list', '--all', '-o', 'json');
  await expect.poll(tasks, { timeout: LONG / 4, interval: 2000 }).toContain('DisabledNodesLimitReached');
  expect(await tasks()).toContain('"priority": 42');
});
