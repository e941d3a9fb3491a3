/** The chart and the operator beside what managed clusters do to webhooks: AKS edits them, and a private GKE cluster blocks their port. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { pipeline } from 'node:stream';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type ApiServer, startApiServer } from '../../support/kubernetes/apiServer.ts';
import { CHART, mongodb } from '../../support/kubernetes/installation.ts';
import { run } from '../../support/kubernetes/tools.ts';
import { freePorts, LONG, ROOT } from '../../support/stack.ts';

/** The last release whose chart left AKS's enforcer on. */
const RELEASE_0_8 = 'ef6d1170';
const CONFIGURATIONS = ['validating', 'mutating'].map((kind) => `${kind}webhookconfiguration/belay.db`);
const NOT_AKS = { key: 'kubernetes.azure.com/managedby', operator: 'NotIn', values: ['aks'] };
const POLL = { timeout: 120_000, interval: 1_000 };

const cwd = fs.mkdtempSync(path.join(os.tmpdir(), 'belay-managed-'));
let api: ApiServer;
let operator: ChildProcess | undefined;
/** The API server calls the first, and the operator listens on the second. */
let calledPort: number | undefined;
let webhookPort: number | undefined;

const kubectl = (...args: readonly string[]): Promise<string> => api.kubectl(['-n', 'db', ...args]);
const upgrade = (chart: string, ...values: readonly string[]): Promise<string> =>
  api.helm([
    ...[
      'upgrade',
      '--install',
      'belay',
      chart,
      '-n',
      'db',
      '--create-namespace',
      '--reset-then-reuse-values',
    ],
    ...values.map((value) => `--set=${value}`),
  ]);

interface Webhook {
  clientConfig: { service: { port: number } };
  namespaceSelector: { matchExpressions?: object[] };
}

async function editWebhooks(manager: string, edit: (webhook: Webhook) => void): Promise<void> {
  for (const name of CONFIGURATIONS) {
    const configuration = JSON.parse(await kubectl('get', name, '-o=json'));
    configuration.webhooks.forEach(edit);
    await api.kubectl(['replace', `--field-manager=${manager}`, '-f-'], JSON.stringify(configuration));
  }
}

beforeAll(async () => {
  api = await startApiServer(cwd);
  [calledPort, webhookPort] = await freePorts(2);
  await run('sh', ['-c', `git archive ${RELEASE_0_8} packaging/helm | tar -x -C ${cwd}`], { cwd: ROOT });
  await upgrade(`${cwd}/packaging/helm/belay`, 'image=belay:old');
  const loopback = { spec: { type: 'ExternalName', externalName: 'localhost' } };
  await kubectl('patch', 'service/belay-webhook', '--type=merge', '-p', JSON.stringify(loopback));
}, 2 * LONG);

afterAll(async () => {
  if (operator?.kill('SIGKILL')) await once(operator, 'exit');
  await api?.stop();
  if (!process.env['BELAY_KEEP']) fs.rmSync(cwd, { recursive: true, force: true });
});

test("an upgrade from 0.8.0 passes after AKS's enforcer has edited the webhooks, and turns it off", async () => {
  await editWebhooks('admissionsenforcer', ({ namespaceSelector: selector }) => {
    selector.matchExpressions = [...(selector.matchExpressions ?? []), NOT_AKS];
  });
  await expect(upgrade(`${cwd}/packaging/helm/belay`)).rejects.toThrow('admissionsenforcer');
  await api.kubectl(['apply', '--server-side', '--force-conflicts', '-f', `${CHART}/crds`]);
  await upgrade(CHART, 'image=belay:new', 'webhook.port=10250');
  const annotation = '-o=jsonpath={.items[*].metadata.annotations.admissions\\.enforcer/disabled}';
  expect(await kubectl('get', ...CONFIGURATIONS, annotation)).toBe('true true');
  const [container] = JSON.parse(await kubectl('get', 'deploy/belay-operator', '-o=json')).spec.template.spec
    .containers;
  expect(container.args).toContain('--webhook-listen=0.0.0.0:10250');
  expect(container.ports).toContainEqual(expect.objectContaining({ name: 'webhook', containerPort: 10250 }));
  await expect(upgrade(CHART, 'webhook.port=443')).rejects.toThrow('webhook.port must be from 1024');
});

test('the operator reports webhooks that the API server cannot call, until it can', async () => {
  await editWebhooks('test', ({ clientConfig }) => {
    clientConfig.service.port = calledPort!;
  });
  const [probes, noControlPlane] = await freePorts(2);
  await kubectl(
    'create',
    'configmap',
    'project',
    `--from-literal=baseUrl=https://127.0.0.1:${noControlPlane}`,
  );
  const orders = mongodb('orders', { opsManager: { configMapRef: { name: 'project' } } });
  await api.kubectl(['-n', 'db', 'apply', '-f-'], JSON.stringify(orders));
  const token = (await kubectl('create', 'token', 'belay-operator')).trim();
  const log = fs.openSync(path.join(cwd, 'operator.log'), 'a');
  const args = [
    ...['operator', '--image=belay:new', '--release-config=belay-operator', '--watch-namespace=db'],
    ...['--kubeconfig', api.kubeconfig('operator', token), '--lease-namespace=db'],
    ...[`--listen=127.0.0.1:${probes}`, `--webhook-listen=127.0.0.1:${webhookPort}`],
  ];
  operator = spawn(path.join(ROOT, 'bin/belay'), args, { stdio: ['ignore', log, log] });
  const status = (): Promise<string> => kubectl('get', 'mdb/orders', '-o=jsonpath={.status}');
  await expect.poll(status, POLL).toMatch(/cannot call the operator's webhooks.*connection refused.*10250/);
  expect(await kubectl('get', 'events')).toContain('WebhookUnreachable');

  const opening = net.createServer((socket) =>
    pipeline(socket, net.connect(webhookPort!, '127.0.0.1'), socket, () => {}),
  );
  onTestFinished(() => void opening.close());
  await once(opening.listen(calledPort, '127.0.0.1'), 'listening');
  await expect.poll(status, POLL).not.toMatch(/webhook/i);
  expect(await kubectl('get', 'leases', '-o=name')).not.toContain('check');
});

test('once the operator has run, Helm can change the selectors that the enforcer had edited', async () => {
  await kubectl('create', 'namespace', 'shop');
  await upgrade(CHART, 'watchNamespaces={db,shop}');
  const selectors = '-o=jsonpath={.items[*].webhooks[0].namespaceSelector.matchExpressions[*].values}';
  expect(await kubectl('get', ...CONFIGURATIONS, selectors)).toBe('["db","shop"] ["db","shop"]');
});
