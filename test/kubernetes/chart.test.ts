/** The chart's options and its life cycle. */
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import net from 'node:net';
import { pipeline } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { CHART, Installation, mongodb } from '../support/kubernetes/installation.ts';
import { helm, kubectl, setting, until } from '../support/kubernetes/kubectl.ts';
import { startPostgres } from '../support/store/postgres.ts';

const ONE_OPERATOR = { operator: { replicas: 1 } };
const render = (...args: readonly string[]): Promise<string> =>
  helm(['template', 'belay', CHART, '--set=image=belay', ...args]);

async function namespace(): Promise<Installation> {
  const created = new Installation(`chart-${randomBytes(2).toString('hex')}`);
  await kubectl(['create', 'namespace', created.namespace]);
  onTestFinished(() => created.remove());
  await kubectl(['label', 'namespace', created.namespace, 'pod-security.kubernetes.io/enforce=restricted']);
  return created;
}

async function operatorMay(
  belay: Installation,
  verb: string,
  resource: string,
  namespace: string,
): Promise<boolean> {
  const user = `system:serviceaccount:${belay.namespace}:belay-operator`;
  const review = {
    apiVersion: 'authorization.k8s.io/v1',
    kind: 'SubjectAccessReview',
    spec: { user, resourceAttributes: { verb, resource, namespace } },
  };
  return JSON.parse(await kubectl(['create', '-f', '-', '-o', 'json'], JSON.stringify(review))).status
    .allowed;
}

test.each([
  ['image=', /set image/],
  ['server.replicas=2', /needs server.postgresqlSecret/],
  ['watchNamespace=a', /watchNamespace/],
  ['watchNamespaces={*,a}', /either/],
  ['existingSecrets.tls=own', /caCertificate/],
  ['existingSecrets.tls=own,caCertificate=ca', /webhook.evictionToken/],
  ['webhook.evictionToken=short', /webhook.evictionToken/],
  ['projectNamespaces={shop}', /set watchNamespaces to .*,shop/],
])('the value %s is refused', (value, message) =>
  expect(render('--set', value)).rejects.toThrow(new RegExp(`\\nError: .*${message.source}`, 's')),
);

test('with existing Secrets, the chart generates nothing', async () => {
  const values = `--set=existingSecrets.masterKey=a,existingSecrets.credentials=b,existingSecrets.tls=c,caCertificate=d,webhook.evictionToken=${'e'.repeat(32)}`;
  const manifests = await render(values);
  expect(manifests).not.toContain('kind: Secret');
  expect(await render(values)).toBe(manifests);
});

test('each installation has its own eviction token, and the operator gets its hash', async () => {
  const manifests = await render();
  const token = /path: \/evict\/(\w{64})\n/.exec(manifests)?.[1] ?? '';
  expect(manifests).toContain(`eviction-token.sha256: "${hash('sha256', token)}"`);
  expect(await render()).not.toContain(token);
});

test('B5.1 a database in another namespace outlives an upgrade and a reinstallation', async () => {
  const [team, belay] = [await namespace(), await namespace()];
  const values = { watchNamespaces: [belay.namespace, team.namespace], projectNamespaces: [team.namespace] };
  await belay.upgrade(ONE_OPERATOR, values);
  expect(await operatorMay(belay, 'list', 'secrets', team.namespace)).toBe(true);
  expect(await operatorMay(belay, 'list', 'secrets', 'kube-system')).toBe(false);
  expect(await operatorMay(belay, 'create', 'pods', team.namespace)).toBe(false);
  await team.apply(mongodb('orders', { members: 1 }));
  await team.phase('mdb/orders', 'Running');

  const state = async () => ({
    secrets: await Promise.all(
      ['master-key', 'tls', 'credentials'].map((name) => belay.secret(`belay-${name}`)),
    ),
    pod: (await team.get('pod/orders-0')).metadata.uid,
  });
  const before = await state();
  await belay.upgrade({ operator: { clusterRoles: false } });
  expect(await state()).toEqual(before);
  const next = await helm([
    'upgrade',
    'belay',
    CHART,
    '-n',
    belay.namespace,
    '--set=image=next',
    '--dry-run=server',
  ]);
  expect(next).toContain(`--image=${setting('BELAY_TEST_IMAGE')}`);

  await helm(['uninstall', 'belay', '-n', belay.namespace, '--wait', '--cascade=foreground']);
  await belay.upgrade(ONE_OPERATOR, values);
  const client = await team.connect(await team.addUser('orders'));
  expect(await client.db('shop').collection('items').insertOne({})).toMatchObject({ acknowledged: true });
  expect(await state()).toEqual(before);

  await belay.kubectl('delete', 'secret', 'belay-master-key');
  await expect(belay.upgrade()).rejects.toThrow('a new master key cannot open the store');
});

/** A PostgreSQL server that pods reach at the node's address. */
async function postgresUrl(): Promise<string> {
  const postgres = await startPostgres();
  const url = new URL(postgres.url);
  const port = Number(url.port);
  const relay = net.createServer((socket) =>
    pipeline(socket, net.connect(port, '127.0.0.1'), socket, () => {}),
  );
  url.hostname = '10.244.0.1';
  await once(relay.listen(port, url.hostname), 'listening');
  onTestFinished(async () => {
    relay.close();
    await postgres.stop();
  });
  return url.href;
}

test.runIf(ownCluster())('B5.1 two control planes keep their state in PostgreSQL', async () => {
  const url = await postgresUrl();
  const belay = await namespace();
  await belay.apply({ apiVersion: 'v1', kind: 'Secret', metadata: { name: 'store' }, stringData: { url } });
  await belay.upgrade(ONE_OPERATOR, { server: { postgresqlSecret: 'store', replicas: 2 } });
  expect(await belay.list('pvc')).toEqual([]);
  await belay.apply(mongodb('orders', { members: 1 }));
  await belay.phase('mdb/orders', 'Running');
  await belay.kubectl('delete', 'pod', 'belay-server-0', 'belay-server-1');
  const client = await belay.connect(await belay.addUser('orders'));
  expect(await client.db('shop').collection('items').insertOne({})).toMatchObject({ acknowledged: true });
});

// This operator would take over the resources of any other installation.
test.runIf(ownCluster())(
  'B5.1 an operator for all namespaces manages one created later, and its node can be drained',
  async ({ skip }) => {
    skip(
      (await helm(['list', '--all-namespaces', '--short'])).trim() !== '',
      'the cluster has other releases',
    );
    const belay = await namespace();
    await belay.upgrade(ONE_OPERATOR, { watchNamespaces: ['*'] });
    const team = await namespace();
    await team.apply(mongodb('orders', { members: 1 }));
    const message = await until('a status', async () => (await team.get('mdb/orders')).status?.message);
    expect(message).toMatch(/belay-project|belay-credentials/);
    await belay.upgrade({ projectNamespaces: [team.namespace] });
    await team.phase('mdb/orders', 'Running');
    await kubectl(['drain', 'n1', '--pod-selector=app=orders-svc', '--delete-emptydir-data', '--timeout=5m'])
      .then((output) => expect(output).toContain('pod/orders-0 evicted'))
      .finally(() => kubectl(['uncordon', 'n1']));
    await team.kubectl('delete', 'mdb/orders', '--timeout=5m');
  },
);
