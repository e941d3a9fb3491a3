/** Loss of the control plane, with real members and a state backup that is out of date. */
import { once } from 'node:events';
import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { commandsOf } from '../../support/markdown.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { read } from '../../support/pages.ts';
import { Stack } from '../../support/stack.ts';

test('a restored control plane adopts later changes, restarts no member and deletes nothing', async () => {
  const stack = await Stack.start();
  onTestFinished(() => stack.stop());
  const [data, key] = [join(stack.dir, 'server'), join(stack.dir, 'master.key')];
  const paths: Record<string, string> = {
    'state.db': join(stack.dir, 'state.db'),
    '/var/lib/belay/server': data,
    '/etc/belay/master.key': key,
  };
  const [backup = [], restore = []] = commandsOf(
    read('docs/tasks/control-plane-backup.md').replace(/^ +/gm, ''),
  ).map(({ text }) =>
    text
      .split(' ')
      .slice(1)
      .map((word) => paths[word] ?? word),
  );
  const killServer = (): Promise<unknown> => {
    stack.server.process.kill('SIGKILL');
    return once(stack.server.process, 'exit');
  };
  const spec = {
    type: 'ReplicaSet',
    members: 1,
    version: MONGODB,
    maintenance: { interruption: 'Allowed' },
  };
  const orders = await Database.create(stack, 'orders', { ...spec, members: 3 });
  await stack.run(...backup);

  // Two restarts put the agent's epochs beyond the one that a plain copy of the store would use next.
  for (let restarts = 0; restarts < 2; restarts++) {
    await killServer();
    stack.server = await stack.startServer('server');
  }
  await orders.ready();
  await orders.change({ additionalMongodConfig: { operationProfiling: { slowOpThresholdMs: 250 } } });
  await Promise.all([
    orders.operate({ type: 'Replace', member: 'orders-1' }),
    Database.create(stack, 'later', spec),
  ]);
  await orders.ready();
  const later = await stack.connect('later', 'later-app');
  onTestFinished(() => later.close());
  const pids = stack.mongods();
  expect(pids).toHaveLength(4);
  const config = await orders.replicaSetConfig();

  await killServer();
  renameSync(join(data, 'master.key'), key);
  rmSync(data, { recursive: true });
  expect(await stack.run(...restore)).toContain('paused mongodb default/orders');
  stack.server = await stack.startServer('server', { args: ['--master-key-file', key] });
  await orders.blocked('Paused');
  await orders.member({ name: 'orders-3' });

  await orders.underWrites(async () => {
    const plan = await stack.belay(['plan', '-f', '-'], JSON.stringify(orders.document()));
    expect(plan.out).toMatch(/adopt +orders-3/);
    await orders.change({});
    expect((await orders.members()).map(({ name }) => name)).toEqual(['orders-0', 'orders-2', 'orders-3']);
    // This needs an epoch and config versions that the agent accepts.
    await orders.operate({ type: 'RotateTLS' });
  });
  expect(stack.mongods()).toEqual(pids);
  expect(await orders.replicaSetConfig()).toEqual(config);
  expect(await stack.object('mongodb', 'later')).toBeNull();
  expect(await later.db('live').collection('writes').insertOne({})).toMatchObject({ acknowledged: true });
});
