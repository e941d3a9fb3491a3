// @module-tag exclusive
// @module-tag health
/** Mistakes and outages around one database. Webhooks are off, so that the reconciler sees invalid specs. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { auditedWrites, ownCluster, restartApiServer } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

let belay: Installation;
let connection: string;

const labelled = (round: string): object => ({
  spec: { podSpec: { podTemplate: { metadata: { labels: { round } } } } },
});
const podsOf = async (round: string): Promise<readonly string[]> =>
  (await belay.kubectl('get', 'pods', `--selector=round=${round}`, '-o', 'name')).split('\n').filter(Boolean);
const project = (name: string): object => ({ configMapRef: { name } });

async function expectStatus(resource: string, phase: string, text: string): Promise<void> {
  await expect
    .poll(async () => (await belay.get(resource)).status, { timeout: 120_000, interval: 1_000 })
    .toMatchObject({ phase, message: expect.stringContaining(text) });
}

/** Sends SIGKILL to the child of the container's init process. The exec session may end with the container. */
async function killOperator(): Promise<void> {
  const holder = async (): Promise<unknown> =>
    (await belay.get('lease/belay-operator')).spec?.['holderIdentity'];
  const before = await holder();
  const script =
    'for f in /proc/[0-9]*/stat; do read pid _ _ parent _ <$f; [ $parent != 1 ] || kill -9 $pid; done';
  await belay.kubectl('exec', String(before).replace(/_.*/, ''), '--', 'sh', '-c', script).catch(() => {});
  await until('a new leader', async () => (await holder()) !== before);
}

beforeAll(async () => {
  belay = await Installation.create('faults', { webhook: { enabled: false } });
  await belay.upgrade({
    operator: {
      extraArgs: ['--secrets-dir=/secrets'],
      volumes: [{ name: 'store', secret: { secretName: 'belay-credentials' } }],
      volumeMounts: [{ name: 'store', mountPath: `/secrets/${belay.namespace}/mounted` }],
    },
  });
});

afterAll(() => belay?.remove());

test('B2.1 B2.8 OPS-06 TEN-05 each mistake is named in the status and delays no other resource', async () => {
  const key = await belay.secret('belay-credentials');
  const { data } = await belay.get<{ data: object }>('configmap/belay-project');
  const configMap = (name: string, changes: object): object => ({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name },
    data: { ...data, ...changes },
  });
  const podSpec = (spec: object) => ({ podSpec: { podTemplate: { spec } } });
  const mistakes = [
    ['no-secret', { credentials: 'absent' }, 'Pending', '/absent does not exist'],
    ['no-project', { opsManager: project('absent') }, 'Pending', 'ConfigMap'],
    [
      'wrong-key',
      { credentials: 'wrong', security: { certsSecretPrefix: 'p' } },
      'Failed',
      'rejected the API key in Secret wrong',
    ],
    ['unreachable', { opsManager: project('closed-port') }, 'Pending', 'ECONNREFUSED'],
    ['invalid', { members: 4 }, 'Failed', 'spec.members: 4 is not allowed'],
    ['no-account', podSpec({ serviceAccountName: 'absent' }), 'Pending', 'serviceaccount "absent" not found'],
    ['typo', podSpec({ nodeSelecter: {} }), 'Failed', 'nodeSelecter'],
    ['taken', { service: 'belay' }, 'Failed', 'Service belay already exists'],
  ] as const;
  await belay.apply(
    secretOf('wrong', { ...key, privateKey: 'not-the-private-key' }),
    configMap('closed-port', { baseUrl: 'http://127.0.0.1:1' }),
    configMap('same-project', { projectName: `${belay.namespace}/db` }),
    ...mistakes.map(([name, spec]) => mongodb(name, spec)),
    mongodb('db', { credentials: 'mounted' }),
  );
  await belay.phase('mdb/db', 'Running');
  connection = await belay.addUser('db');
  for (const [name, , phase, text] of mistakes) await expectStatus(`mdb/${name}`, phase, text);
  expect(await belay.kubectl('events', '--for=mdb/wrong-key')).toContain('Unauthorized');
  const output = await belay.diagnostics();
  for (const value of [key['privateKey'], 'not-the-private-key']) expect(output).not.toContain(value);

  await belay.apply(secretOf('wrong', key));
  await expectStatus('mdb/wrong-key', 'Pending', "'p-wrong-key-cert'");
  await belay.kubectl('delete', 'mdb', ...mistakes.map(([name]) => name), '--timeout=100s');
});

test('B2.11 B3.4 B3.5 a project, a user name and a Secret each have one owner', async () => {
  const { spec } = await belay.get('mdbu/db-app');
  const user = (name: string, changes: object): object => ({
    apiVersion: 'mongodb.com/v1',
    kind: 'MongoDBUser',
    metadata: { name },
    spec: { ...spec, ...changes },
  });
  await belay.apply(
    mongodb('second', { opsManager: project('same-project') }),
    user('same-name', {}),
    user('same-secret', { username: 'other', connectionStringSecretName: 'db-app-password' }),
  );
  await expectStatus('mdb/second', 'Failed', `contains ${belay.namespace}/db`);
  await expectStatus('mdbu/same-name', 'Failed', `belongs to MongoDBUser ${belay.namespace}/db-app`);
  await expectStatus('mdbu/same-secret', 'Failed', 'is not managed by the operator');
  await belay.kubectl('delete', 'mdb/second', 'mdbu/same-name', 'mdbu/same-secret', '--timeout=5m');
  expect(Object.keys(await belay.secret('db-app-password'))).toEqual(['password']);
  await (await belay.connect(connection)).close();
});

test('B5.1 a rolling update finishes after the operator is killed', async () => {
  const writer = await MajorityWriter.start(await belay.connect(connection), 100);
  await belay.patch('mdb/db', labelled('one'));
  await until('the first new pod', async () => (await podsOf('one')).length);
  await killOperator();
  await belay.phase('mdb/db', 'Running');
  expect(await podsOf('one')).toHaveLength(3);
  await writer.proceeds();
  expect((await writer.stop()).lost).toBe(0);
});

test.skipIf(!ownCluster())('B2.12 B5.1 a new leader writes nothing but its Lease', async () => {
  const writes = () =>
    auditedWrites(`system:serviceaccount:${belay.namespace}:belay-operator`).filter(
      ({ objectRef }) => objectRef?.resource !== 'leases',
    );
  const before = writes().length;
  await killOperator();
  const metrics = (): Promise<string> =>
    fetch(`http://belay-webhook.${belay.namespace}.svc.cluster.local:8080/metrics`).then(
      (response) => response.text(),
      String,
    );
  for (const result of ['Running', 'Updated'])
    await until(`a reconcile to end ${result}`, async () => (await metrics()).includes(`result="${result}"`));
  expect(await metrics()).toContain('belay_operator_leader 1');
  expect(before).toBeGreaterThan(0);
  expect(writes().slice(before)).toEqual([]);
});

test.skipIf(!ownCluster())('a rolling update finishes after the API server restarts', async () => {
  const writer = await MajorityWriter.start(await belay.connect(connection), 100);
  await belay.patch('mdb/db', labelled('two'));
  await until('the first new pod', async () => (await podsOf('two')).length);
  await restartApiServer();
  await belay.patch('mdb/db', {
    spec: { externalAccess: { externalService: { spec: { type: 'ClusterIP' } } } },
  });
  await belay.phase('mdb/db', 'Running');
  expect(await podsOf('two')).toHaveLength(3);
  expect((await belay.get('service/db-2-svc-external')).spec).toMatchObject({ type: 'ClusterIP' });
  await writer.proceeds();
  expect((await writer.stop()).lost).toBe(0);
});

test('B2.10 B3.5 deletion works without the ConfigMap, and removes the volumes on request', async () => {
  await belay.kubectl('annotate', 'mdb/db', 'belay.dev/delete-volumes=true');
  await belay.kubectl('delete', 'configmap/belay-project', 'mdb/db', 'mdbu/db-app', '--timeout=100s');
  await until(
    'the claims to be deleted',
    async () => !(await belay.kubectl('get', 'pvc')).includes('data-db-'),
  );
  await expect
    .poll(() => belay.cli('get', 'mongodb', '-n', belay.namespace, '-o', 'name'), {
      timeout: 120_000,
      interval: 3_000,
    })
    .not.toMatch(/\/db$/m);
});
