/** Loss of the control plane, with real members and a state backup that is out of date. */

import { once } from 'node:events';
import { mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { MongoClient } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { commandsOf } from '../../support/markdown.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { read } from '../../support/pages.ts';
import { Stack } from '../../support/stack.ts';
import { killControlPlane } from '../../support/stateRestores.ts';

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

test('access that was revoked after a scheduled backup stays revoked on a new machine', async () => {
  const stack = await Stack.start();
  onTestFinished(() => stack.stop());
  const at = (name: string): string => join(stack.dir, name);
  const storage = documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: at('disk') });
  const spec = { type: 'ReplicaSet', members: 1, version: MONGODB, security: { tls: { mode: 'disabled' } } };
  const user = (name: string, fields = {}) =>
    documentOf('MongoDBUser', name, { username: name, mongodbResourceRef: { name: 'orders' }, ...fields });
  const password = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'app' },
    stringData: { password: 'leaked-4711' },
  };
  const file = [
    documentOf('MongoDB', 'orders', spec),
    password,
    user('app', { passwordSecretKeyRef: { name: 'app' } }),
  ];
  const apply = (documents: readonly object[], ...flags: string[]) =>
    stack.belay(
      ['apply', '-f', '-', ...flags],
      documents.map((each) => JSON.stringify(each)).join('\n---\n'),
    );
  const newToken = async (name: string) => JSON.parse(await stack.run('token', 'create', name, '-o', 'json'));
  const refusalOf = async (token: string) => (await stack.belay(['get', 'mongodb', '--token', token])).err;
  const loginOf = (name: string) =>
    stack.run('connect', 'orders', '--user', name, '--print').then((uri) => uri.trim());
  const accepts = (uri: string): Promise<boolean> => {
    const client = new MongoClient(uri);
    return client
      .connect()
      .then(
        () => true,
        () => false,
      )
      .finally(() => client.close());
  };
  mkdirSync(at('disk'));
  expect((await apply([storage, ...file, user('former')], '--wait')).code).toBe(0);
  const [stolen, ci, leaked, former] = [
    await newToken('laptop'),
    await newToken('ci'),
    await loginOf('app'),
    await loginOf('former'),
  ];
  await stack.run('state', 'schedule', 'disk');

  await stack.run('token', 'revoke', stolen.id);
  await stack.run('delete', 'mongodbuser', 'former');
  await stack.run('reset-password', 'app');
  const current = await loginOf('app');
  expect((await apply(file, '--wait')).err).toContain('the current one stays');
  expect(await Promise.all([current, leaked].map(accepts))).toEqual([true, false]);

  await killControlPlane(stack);
  renameSync(at('server/master.key'), at('master.key'));
  rmSync(at('server'), { recursive: true });
  const key = ['--master-key-file', at('master.key')];
  const { out } = await stack.belay(
    ['state', 'restore', 'latest', '-f', '-', '--data', at('server'), ...key],
    JSON.stringify(storage),
  );
  expect(out).toContain(`token ${stolen.id} (laptop) stays revoked`);
  expect(out).toContain(`disabled token ${ci.id} (ci)`);
  stack.server = await stack.startServer('server', { args: key });
  expect(await refusalOf(stolen.token)).toContain('unknown token');
  expect(await refusalOf(ci.token)).toContain(`belay token confirm ${ci.id}`);
  await stack.run('token', 'confirm', ci.id);
  expect(await refusalOf(ci.token)).toBe('');

  // Another role would make Belay send the restored Secret's password.
  const roles = [{ name: 'read', db: 'shop' }];
  await apply(file.with(2, user('app', { passwordSecretKeyRef: { name: 'app' }, roles })));
  await stack.untilReady('orders');
  expect(await stack.run('describe', 'mongodbuser', 'app')).toContain('was replaced since');
  expect(await stack.object('mongodbusers', 'former')).toBeNull();
  expect(await Promise.all([current, leaked, former].map(accepts))).toEqual([true, false, false]);
  await stack.run('reset-password', 'app');
  await stack.untilPhase('app', 'Ready', 'default', 'mongodbusers');

  // A new database of the same name gets the user only when that is applied again.
  await stack.run('delete', 'mongodb', 'orders', '--yes');
  await apply(file.slice(0, 1), '--wait');
  expect(await stack.run('describe', 'mongodbuser', 'app')).toContain('belongs to the deleted MongoDB');
  const admin = await stack.connect('orders', 'userAdmin');
  onTestFinished(() => admin.close());
  expect(await admin.db('admin').command({ usersInfo: 'app' })).toMatchObject({ users: [] });
  expect((await apply(file, '--wait')).code).toBe(0);
  expect(await accepts(await loginOf('app'))).toBe(true);
});
