// @module-tag exclusive
/** The chart's options and its life cycle. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import net from 'node:net';
import { pipeline } from 'node:stream';
import { isDeepStrictEqual } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { type Loose, listAt, mapAt } from '../../src/model/schema/paths.ts';
import { MANAGED_BY_LABEL, OPERATOR } from '../../src/operator/plan/objects.ts';
import { newApiKey, newCertificate, newMasterKey } from '../../src/operator/release/objects.ts';
import { declareDestinations } from '../../src/server/features/notifications/declared.ts';
import { listDestinations } from '../../src/server/features/notifications/destinations.ts';
import { makeCli } from '../support/cli/rig.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import {
  applyCrds,
  CHART,
  Installation,
  mongodb,
  SHORT_GRACE,
  SMALL,
} from '../support/kubernetes/installation.ts';
import { helm, kubectl, setting, until } from '../support/kubernetes/kubectl.ts';
import { ROUTING_KEY } from '../support/pagerduty.ts';
import { startPostgres } from '../support/store/postgres.ts';

const ONE_OPERATOR = { operator: { replicas: 1 } };
const POLL = { timeout: 300_000, interval: 2_000 };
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
  ['watchNamespaces={a\\,b}', /"a,b" is not a namespace name/],
  ['watchNamespaces={ a }', /" a " is not a namespace name/],
  ['projectNamespaces={*}', /not a namespace name/],
  ['caCertificate=ca', /needs existingSecrets.tls/],
  ['server.storage=5 GB', /server.storage must be a size/],
  ['operator.mdbDefaultArchitecture=fixed', /must be static or non-static/],
  ['serviceMonitor.interval=soon', /must be a duration/],
  ['notifications.On_call.secret=a', /the name "On_call" must be/],
  ['notifications.a=b', /notifications.a must be a map/],
  ['notifications.a.url=b', /unknown field url/],
  ['notifications.a.key=b', /notifications.a.secret must be/],
  ['notifications.a.secret=b,notifications.a.key=c/d', /notifications.a.key must be/],
  ['notifications.a.secret=b,notifications.a.format=xml', /must be generic, slack, email/],
  ['notifications.a.secret=b,notifications.a.interval=1m', /unknown field interval for the format generic/],
  ['notifications.a.secret=b,notifications.a.format=email', /a.from must be an e-mail address/],
  [
    'notifications.a.secret=b,notifications.a.format=email,notifications.a.from=a@b,notifications.a.to=a@b',
    /a.to must be a list/,
  ],
  ['notifications.a.secret=b,notifications.a.remindEvery=5s', /remindEvery must be a duration/],
  ['notifications.a.secret=b,notifications.a.thresholds=1m', /thresholds must be a map/],
  ['notifications.a.secret=b,notifications.a.thresholds.lag=1m', /unknown field lag/],
  ['notifications.a.secret=b,notifications.a.thresholds.diskFree=20', /diskFree must be a percentage/],
  ['notifications.a.secret=b,notifications.a.namespaces=shop', /namespaces must list/],
  ['notifications.a.secret=b,notifications.a.namespaces={*}', /namespaces must list/],
  ['notifications.a.secret=b,notifications.a.groupAlerts=yes', /groupAlerts must be true or false/],
  ['server.incidentQuietPeriod=2h', /from 20s to 1h/],
  ['fsGroup=any', /fsGroup must be/],
  ['webhook.evictionToken=short', /webhook.evictionToken/],
  ['projectNamespaces={shop}', /set watchNamespaces to .*,shop/],
])('the value %s is refused', (value, message) =>
  expect(render('--set', value)).rejects.toThrow(new RegExp(`\\nError: .*${message.source}`, 's')),
);

test.each([
  'webhook.enabled=true',
  `existingSecrets.masterKey=a,existingSecrets.credentials=b,existingSecrets.tls=c,caCertificate=d,webhook.evictionToken=${'e'.repeat(32)}`,
])('with %s, rendering is deterministic and gives no Secret', async (values) => {
  const manifests = await render('--set', values);
  expect(manifests).not.toContain('kind: Secret');
  expect(await render('--set', values)).toBe(manifests);
});

test('the control plane reads the destinations that the chart declares', async () => {
  const notifications = {
    oncall: { secret: 'all', remindEvery: '30m', thresholds: { diskFree: '20%', oplogWindow: 'never' } },
    dbas: {
      secret: 'all',
      key: 'smtp',
      format: 'email',
      from: 'belay@example.com',
      to: ['a@example.com', 'b@example.com'],
    },
    pager: { secret: 'all', format: 'pagerduty', urlKey: 'url', groupAlerts: true },
    alive: { secret: 'all', format: 'heartbeat', interval: '30s' },
  };
  const data: Record<string, string> = {
    url: 'http://127.0.0.1/',
    smtp: 'smtp://127.0.0.1',
    routingKey: ROUTING_KEY,
  };
  const { metadata, spec } = parseAllDocuments(
    await render('--set-json', `notifications=${JSON.stringify(notifications)}`),
  )
    .map((document) => document.toJS())
    .find((object) => object?.kind === 'StatefulSet').spec.template;
  const cli = await makeCli();
  onTestFinished(() => cli.close());
  for (const { secret } of spec.volumes.flatMap((volume: Loose) => listAt(volume, 'projected', 'sources')))
    for (const { key, path } of secret?.name === 'all' ? secret.items : [])
      cli.file(path.replace('notifications/', ''), data[key] ?? '');
  const file = cli.file('destinations.json', metadata.annotations['belay.dev/notifications']);
  onTestFinished(await declareDestinations(cli.api.deps, file));
  const stored = await listDestinations(cli.api.deps);
  expect(stored.filter(({ problem }) => problem)).toEqual([]);
  expect(stored).toMatchObject([
    { format: 'heartbeat', interval: '30s' },
    { format: 'email', to: notifications.dbas.to },
    { format: 'generic', remindEvery: '30m', thresholds: notifications.oncall.thresholds },
    { format: 'pagerduty', domain: '127.0.0.1', groupAlerts: true },
  ]);
});

test('metric history is on unless a value turns it off', async () => {
  expect(await render('--set=server.metricHistory=null')).not.toContain('--no-metric-history');
  expect(await render('--set=server.metricHistory=false')).toContain('--no-metric-history');
});

test('a value sets the quiet period of incidents', async () => {
  expect(await render('--set=server.incidentQuietPeriod=90s')).toContain('--incident-quiet-period=90s');
});

async function rendered(kind: RegExp, ...args: readonly string[]): Promise<readonly Loose[]> {
  const documents = parseAllDocuments(await render(...args)).map((document) => document.toJS());
  return documents.filter((document) => kind.test(document?.kind ?? ''));
}

test('every container has the requests and limits that a quota demands, and a larger request raises its limit', async () => {
  const resources = async (...args: readonly string[]): Promise<readonly unknown[]> =>
    (await rendered(/^(Deployment|StatefulSet|Job)$/, ...args)).flatMap((workload) =>
      ['initContainers', 'containers']
        .flatMap((field) => listAt(workload, 'spec', 'template', 'spec', field))
        .map((container) => mapAt(container, 'resources')),
    );
  const both = { cpu: expect.any(String), memory: expect.any(String) };
  expect(await resources()).toEqual(Array(2).fill({ requests: both, limits: both }));
  const larger = 'server.resources.requests.cpu=2500m,server.resources.requests.memory=3Gi';
  expect(await resources('--set', `${larger},operator.resources.limits.cpu=null`)).toEqual([
    { requests: both, limits: { memory: '1Gi' } },
    { requests: both, limits: { cpu: '2500m', memory: '3Gi' } },
  ]);
});

test('the NetworkPolicies are off by default, and admit database pods from the watched namespaces', async () => {
  expect(await rendered(/^NetworkPolicy$/)).toEqual([]);
  const values =
    'networkPolicy.enabled=true,watchNamespaces={shop},networkPolicy.from[0].ipBlock.cidr=192.0.2.0/24';
  const [server, operator] = (await rendered(/^NetworkPolicy$/, '--set', values)).map((policy) =>
    listAt(policy, 'spec', 'ingress'),
  );
  const client = { ipBlock: { cidr: '192.0.2.0/24' } };
  expect(listAt(server?.[0], 'from').slice(2)).toMatchObject([
    {
      podSelector: { matchLabels: { [MANAGED_BY_LABEL]: OPERATOR } },
      namespaceSelector: { matchExpressions: [{ values: ['shop'] }] },
    },
    client,
  ]);
  expect(operator).toEqual([{ ports: [{ port: 9443 }] }, { ports: [{ port: 8080 }], from: [client] }]);
});

test('no user is forced, and no group on OpenShift', async () => {
  expect(await render()).not.toContain('runAsUser');
  for (const flag of ['--api-versions=security.openshift.io/v1', '--set=fsGroup=none'])
    expect(await render(flag)).not.toContain('2000');
});

test('rendered manifests are applied twice, keys are replaced, and the namespace is deleted', {
  timeout: 1_200_000,
}, async () => {
  const belay = await namespace();
  const placement = {
    priorityClassName: 'system-cluster-critical',
    affinity: {
      nodeAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: {
          nodeSelectorTerms: [
            { matchExpressions: [{ key: 'kubernetes.io/os', operator: 'In', values: ['linux'] }] },
          ],
        },
      },
    },
    podLabels: { team: 'data' },
    podAnnotations: { note: 'a: b' },
    // As OpenShift would assign them. The image has no such user.
    podSecurityContext: { runAsUser: 1_000_680_000, fsGroup: 1_000_680_000 },
  };
  const values = [
    SMALL,
    SHORT_GRACE,
    { server: placement, operator: placement },
    { database: { podTemplate: { spec: { securityContext: placement.podSecurityContext } } } },
  ];
  const manifests = await helm(
    [
      'template',
      'belay',
      CHART,
      '-n',
      belay.namespace,
      `--set=image=${setting('BELAY_TEST_IMAGE')}`,
      '--values=-',
    ],
    values.map((part) => JSON.stringify(part)).join('\n---\n'),
  );
  await applyCrds();
  await kubectl(['apply', '-f', '-'], manifests);
  onTestFinished(async () => {
    await kubectl(['delete', '--ignore-not-found', '--wait=false', '-f', '-'], manifests);
  });
  await belay.apply(mongodb('orders', { members: 1 }));
  await belay.phase('mdb/orders', 'Running');
  const client = await belay.connect(await belay.addUser('orders'));
  const { priorityClassName, affinity, podLabels: labels, podAnnotations: annotations } = placement;
  for (const pod of (await belay.list('pods')).filter(({ metadata }) => metadata.name.startsWith('belay-')))
    expect(pod).toMatchObject({ metadata: { labels, annotations }, spec: { priorityClassName, affinity } });

  const webhooks = `validatingwebhookconfiguration/belay.${belay.namespace}`;
  const state = () =>
    Promise.all([
      belay.kubectl('get', 'pods', '-o', 'jsonpath={..metadata.uid} {..containerID}'),
      belay.kubectl('get', webhooks, '-o', 'jsonpath={.webhooks}'),
      belay.secret('belay-master-key'),
      belay.secret('belay-credentials'),
      belay.secret('belay-tls'),
    ]);
  const before = await state();
  await kubectl(['apply', '-f', '-'], manifests);
  expect(await state()).toEqual(before);
  // Fails if there is a difference.
  await kubectl(['diff', '-f', '-'], manifests);

  await belay.kubectl('delete', 'secret', 'belay-credentials', 'belay-tls');
  for (const name of ['belay-credentials', 'belay-tls'])
    await belay.kubectl('wait', `secret/${name}`, '--for=create', '--timeout=5m');
  await belay.patch('secret/orders-app-password', { stringData: { password: 'another password' } });
  await until(
    'the new password',
    async () => (await belay.secret('orders-orders-app-admin'))['password'] === 'another password',
  );
  await expect.poll(() => belay.evict('orders-0', true), POLL).toBeNull();
  const after = await state();
  expect(after.map((part, i) => isDeepStrictEqual(part, before[i]))).toEqual([
    true,
    false,
    true,
    false,
    false,
  ]);

  await client.close();
  await kubectl(['delete', 'namespace', belay.namespace, '--timeout=5m']);
  await kubectl(['wait', webhooks, '--for=delete', '--timeout=2m']);
});

test('existing Secrets are used, and none is generated', async () => {
  const belay = await namespace();
  const { 'ca.crt': caCertificate, ...pair } = await newCertificate({
    name: 'belay',
    namespace: belay.namespace,
    hostname: `belay.${belay.namespace}.svc.cluster.local`,
  });
  const secrets = { 'own-key': newMasterKey(), 'own-api': newApiKey(), 'own-tls': pair };
  for (const [name, stringData] of Object.entries(secrets))
    await belay.apply({ apiVersion: 'v1', kind: 'Secret', metadata: { name }, stringData });
  const existingSecrets = { masterKey: 'own-key', credentials: 'own-api', tls: 'own-tls' };
  const evictionToken = 'e'.repeat(32);
  await belay.upgrade(SMALL, { existingSecrets, caCertificate, webhook: { evictionToken } });
  await belay.apply(mongodb('orders', { members: 1, credentials: 'own-api' }));
  await belay.phase('mdb/orders', 'Running');
  await expect.poll(() => belay.evict('orders-0', true), POLL).toBeNull();
  const webhooks = `validatingwebhookconfiguration/belay.${belay.namespace}`;
  expect(await belay.kubectl('get', webhooks, '-o', 'jsonpath={..path}')).toContain(
    `/evict/${evictionToken}`,
  );
  expect(await belay.kubectl('get', 'secrets', '-o', 'name')).not.toContain('secret/belay-');

  await belay.upgrade({ webhook: { enabled: false } });
  await expect(belay.kubectl('get', webhooks)).rejects.toThrow('not found');
  await belay.addUser('orders');
});

test('B5.1 a database in another namespace outlives an upgrade and a reinstallation', async () => {
  const [team, belay] = [await namespace(), await namespace()];
  const values = { watchNamespaces: [belay.namespace, team.namespace], projectNamespaces: [team.namespace] };
  await belay.upgrade(ONE_OPERATOR, values);
  expect(await operatorMay(belay, 'list', 'secrets', team.namespace)).toBe(true);
  expect(await operatorMay(belay, 'list', 'secrets', 'kube-system')).toBe(false);
  expect(await operatorMay(belay, 'create', 'pods', 'kube-system')).toBe(false);
  expect(await operatorMay(belay, 'patch', 'pods', team.namespace)).toBe(false);
  await team.apply(mongodb('orders', { members: 1 }));
  await team.phase('mdb/orders', 'Running');

  const state = async () => ({
    secrets: await Promise.all(
      ['master-key', 'tls', 'credentials'].map((name) => belay.secret(`belay-${name}`)),
    ),
    pod: (await team.get('pod/orders-0')).metadata.uid,
  });
  const before = await state();
  const other = await namespace();
  await other.apply(mongodb('unwatched'));
  await expect(
    kubectl(
      [
        'apply',
        '--server-side',
        '-n',
        other.namespace,
        '-f',
        '-',
        `--as=system:serviceaccount:${belay.namespace}:belay-operator`,
      ],
      JSON.stringify(mongodb('unwatched', { logLevel: 'DEBUG' })),
    ),
  ).rejects.toThrow('only in its watchNamespaces');
  await belay.upgrade({ operator: { clusterRoles: false }, server: { storage: '6Gi' } });
  await belay.kubectl(
    'wait',
    'pvc/data-belay-server-0',
    '--for=jsonpath={.status.capacity.storage}=6Gi',
    '--timeout=2m',
  );
  await expect(belay.upgrade({ server: { storage: '1Gi' } })).rejects.toThrow('a volume cannot shrink');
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
  expect(next).toContain('--image=next');

  await belay.uninstall();
  await team.kubectl('wait', 'secret/belay-credentials', '--for=delete', '--timeout=2m');
  await belay.upgrade(ONE_OPERATOR, values);
  const client = await team.connect(await team.addUser('orders'));
  expect(await client.db('shop').collection('items').insertOne({})).toMatchObject({ acknowledged: true });
  expect(await state()).toEqual(before);

  await belay.kubectl('delete', 'secret', 'belay-master-key');
  await expect(belay.upgrade()).rejects.toThrow('a new master key cannot open the store');
});

test("a deleted database returns on its claims after the control plane's volume was lost", async () => {
  const belay = await namespace();
  await belay.upgrade(SMALL);
  await belay.apply(mongodb('orders', { members: 1 }));
  await belay.phase('mdb/orders', 'Running');
  const secret = await belay.addUser('orders');
  const items = async () => (await belay.connect(secret)).db('shop').collection('items');
  await (await items()).insertOne({ name: 'rope' });
  await belay.kubectl('delete', 'mdb/orders', '--cascade=foreground', '--timeout=5m');
  await belay.kubectl('delete', 'pvc/data-belay-server-0', 'pod/belay-server-0');

  await belay.apply(mongodb('orders', { members: 1 }));
  await belay.phase('mdb/orders', 'Running');
  await belay.addUser('orders');
  await expect.poll(async () => (await items()).findOne(), POLL).toMatchObject({ name: 'rope' });
  await belay.kubectl('annotate', 'mdb/orders', 'belay.dev/delete-volumes=true');
  await belay.kubectl('delete', 'mdb/orders', '--timeout=5m');
  await expect(belay.get('secret/orders-recovery-record')).rejects.toThrow('not found');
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
  url.searchParams.set('sslmode', 'disable');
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
  await belay.deleteTogether(['pod/belay-server-0', 'pod/belay-server-1']);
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
