// @module-tag exclusive
/** A release that only values and manifests configure. The tests build on each other. */
import fs from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Destination } from '../../src/api/notifications.ts';
import { listAt, textAt } from '../../src/model/schema/paths.ts';
import { argoHealth } from '../support/argocd/health.ts';
import { makeCertificate, tlsFiles } from '../support/certificates.ts';
import { Installation, mongodb, type Resource, SMALL } from '../support/kubernetes/installation.ts';
import { helm, kubectl, until } from '../support/kubernetes/kubectl.ts';
import { clusterCommands, Shell } from '../support/kubernetes/manual.ts';
import { installMonitoring, scrapeMonitors } from '../support/kubernetes/monitoring.ts';
import { type Receiver, startReceiver, URL_SECRET } from '../support/receiver.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

const NODE_ADDRESS = '10.244.0.1';
const POLL = { timeout: 120_000, interval: 2_000 };
const PAGE = 'docs/tasks/kubernetes-gitops.md';
const belay = new Installation(`declarative-${crypto.randomUUID().slice(0, 4)}`);
const shell = new Shell(belay.namespace);
let first: Receiver;
let second: Receiver;

beforeAll(async () => {
  [first, second] = await Promise.all([startReceiver(NODE_ADDRESS), startReceiver(NODE_ADDRESS)]);
  for (const file of await installMonitoring()) await kubectl(['apply', '--server-side', '-f', file]);
  await kubectl(['create', 'namespace', belay.namespace]);
  await belay.apply(secretOf('hooks', { oncall: first.url }));
  await belay.upgrade(SMALL, {
    notifications: {
      oncall: { secret: 'hooks', key: 'oncall' },
      late: { secret: 'late', namespaces: ['shop'] },
    },
    serviceMonitor: { enabled: true, interval: '30s', labels: { release: 'prometheus' } },
    prometheusRule: { enabled: true },
  });
});
afterAll(async () => {
  shell.remove();
  await Promise.all([first?.close(), second?.close(), belay.remove()]);
});

const destinations = async (): Promise<readonly Destination[]> =>
  JSON.parse(await belay.cli('notifications', 'list', '-o', 'json'));
const alerts = ({ requests }: Receiver): readonly string[] =>
  requests.flatMap(({ body }) => body.alerts.map(({ type, state }) => `${type} ${state}`));
const trueConditions = ({ status }: Resource): readonly unknown[] =>
  listAt(status, 'conditions').flatMap((one) =>
    textAt(one, 'status') === 'True'
      ? ['Ready', 'Available', 'Reconciling', 'Stalled'].filter((type) => type === textAt(one, 'type'))
      : [],
  );
const healthOf = async (resource: unknown): Promise<string | undefined> =>
  (await argoHealth([resource]))[0]?.status;

test('helm --wait, which judges as Flux does, returns only when a MongoDB is Running', async () => {
  const ca = await makeCertificate('ca');
  const files = await tlsFiles(ca, { names: [`*.orders-svc.${belay.namespace}.svc.cluster.local`] });
  await belay.apply({ ...secretOf('prod-orders-cert', files), type: 'kubernetes.io/tls' });
  const security = { certsSecretPrefix: 'prod', authentication: { enabled: true, modes: ['SCRAM'] } };
  const chart = path.join(shell.directory, 'orders');
  fs.mkdirSync(path.join(chart, 'templates'), { recursive: true });
  fs.writeFileSync(path.join(chart, 'Chart.yaml'), '{apiVersion: v2, name: orders, version: 1.0.0}');
  fs.writeFileSync(
    path.join(chart, 'templates/db.yaml'),
    JSON.stringify(mongodb('orders', { members: 1, security }), null, 1),
  );
  const installed = helm(['install', 'orders', chart, '-n', belay.namespace, '--wait']);
  const pending = await until('a phase', async () =>
    (await belay.list('mdb')).find(({ status }) => status?.phase === 'Pending'),
  );
  await installed;
  const running = await belay.get('mdb/orders');
  expect([pending, running].map(trueConditions)).toEqual([['Reconciling'], ['Ready', 'Available']]);
  expect([await healthOf(pending), await healthOf(running)]).toEqual(['Progressing', 'Healthy']);
});

test('every kind is Reconciling or Stalled until it is Ready, and no generation is Ready before it is observed', async () => {
  const ref = { mongodbResourceRef: { name: 'absent' } };
  const specs = {
    Backup: { ...ref, storage: 'absent' },
    Restore: { ...ref, backup: 'absent' },
    RestoreDrill: ref,
    Operation: { ...ref, type: 'RotateKeyfile' },
    BackupStorage: { type: 'S3', bucket: 'backups', credentialsSecretRef: { name: 'absent' } },
  };
  const manifests = Object.entries(specs).map(([kind, spec]) => ({
    apiVersion: 'belay.dev/v1',
    kind,
    metadata: { name: 'waits' },
    spec,
  }));
  const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: manifests });
  const names = Object.keys(specs).map((kind) => `${kind.toLowerCase()}s.belay.dev/waits`);
  await kubectl(['-n', belay.namespace, 'create', '-f', '-'], list);
  await belay.kubectl('wait', ...names, '--for=condition=Reconciling', '--timeout=1m');
  const waiting = await Promise.all(names.map((name) => belay.get(name)));
  expect((await argoHealth(waiting)).map(({ status }) => status)).toEqual(names.map(() => 'Progressing'));
  await belay.kubectl('delete', ...names, '--wait=false');

  await belay.addUser('orders');
  expect(await healthOf(await belay.get('mdbu/orders-app'))).toBe('Healthy');
  const change = JSON.stringify({ spec: { roles: [{ name: 'read', db: 'shop' }] } });
  const changed = JSON.parse(
    await belay.kubectl('patch', 'mdbu/orders-app', '--type=merge', '-p', change, '-o', 'json'),
  );
  expect(await healthOf(changed)).toBe('Progressing');
  await belay.kubectl('wait', 'mdbu/orders-app', '--for=condition=Ready', '--timeout=2m');
  expect((await belay.get('mdbu/orders-app')).status).toMatchObject({
    observedGeneration: 2,
    roles: [{ name: 'read' }],
  });

  const twin = { ...changed, metadata: { name: 'twin' }, status: undefined };
  const created = JSON.parse(
    await kubectl(['-n', belay.namespace, 'create', '-f', '-', '-o', 'json'], JSON.stringify(twin)),
  );
  expect(created.status).toEqual({ observedGeneration: -1 });
  await belay.kubectl('wait', 'mdbu/twin', '--for=condition=Stalled', '--timeout=1m');
  expect([await healthOf(created), await healthOf(await belay.get('mdbu/twin'))]).toEqual([
    'Progressing',
    'Degraded',
  ]);
});

test('the manual opens mongosh, also with TLS, and installs the health checks', async () => {
  for (const command of clusterCommands('docs/tasks/kubernetes.md', 'Open a shell'))
    await shell.check(command);
  await belay.apply({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'argocd-cm' },
    data: { url: 'kept' },
  });
  for (const { text } of clusterCommands(PAGE, 'Argo CD'))
    await shell.run(text.replace('-n argocd', '-n mongodb'));
  expect(Object.keys((await belay.get<{ data: object }>('cm/argocd-cm')).data)).toEqual(
    expect.arrayContaining(['url', 'resource.customizations.health.mongodb.com_MongoDB']),
  );
});

test('destinations come from the values, follow their Secrets, and refuse other changes', async () => {
  const problem = `the key url of Secret ${belay.namespace}/late does not exist`;
  expect(await destinations()).toMatchObject([
    { name: 'late', declared: true, namespaces: ['shop'], problem },
    { name: 'oncall', declared: true, domain: NODE_ADDRESS },
  ]);
  expect(await helm(['get', 'notes', 'belay', '-n', belay.namespace])).toMatch(/to late are queued/);
  await expect(belay.cli('notifications', 'remove', 'oncall')).rejects.toThrow(
    "chart's value `notifications`",
  );
  for (const command of clusterCommands(PAGE, 'Notifications').slice(-1)) await shell.check(command);
  expect(alerts(first)).toEqual(['Test firing']);

  await belay.apply(secretOf('late', { url: `${first.url}\n` }), secretOf('hooks', { oncall: second.url }));
  await expect.poll(async () => (await destinations())[0]?.problem, POLL).toBeUndefined();
  await until(
    'the new URL',
    async () => (await belay.cli('notifications', 'test', 'oncall')) && second.requests.length,
  );
  expect(await belay.kubectl('logs', 'belay-server-0')).not.toContain(URL_SECRET);
});

test("destinations and scrapes survive the loss of the control plane's volume", async () => {
  const members = await belay.processes('orders');
  await belay.upgrade({ notifications: { late: null } });
  expect(await destinations()).toMatchObject([{ name: 'oncall' }]);
  await belay.kubectl('delete', 'pvc/data-belay-server-0', 'pod/belay-server-0');
  await until('the database to be recovered', () =>
    belay.cli('wait', 'mongodb', 'orders', '--for', 'Ready').catch(() => ''),
  );
  expect(await destinations()).toMatchObject([{ name: 'oncall', declared: true }]);
  expect(await belay.processes('orders')).toEqual(members);

  const prometheus = await scrapeMonitors(belay, shell.directory);
  onTestFinished(() => prometheus.close());
  const labels = async (query: string, label: string) =>
    (await prometheus.query(query)).map(({ metric }) => metric[label]).sort();
  await expect
    .poll(() => labels('up == 1', 'job'), POLL)
    .toEqual(['belay', 'belay-databases', 'belay-operator']);
  expect(await labels('belay_database_writable == 1', 'namespace')).toEqual([belay.namespace]);

  await belay.kubectl('exec', 'orders-0', '--', 'sh', '-c', 'kill -9 $(pidof mongod)');
  await expect.poll(() => alerts(second), POLL).toContain('Degraded firing');
});
