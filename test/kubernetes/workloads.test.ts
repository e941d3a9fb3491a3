/** Bad pod templates, a second release, and the pods for Ops Manager. */
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { type Loose, textAt } from '../../src/model/schema/paths.ts';
import { merge } from '../../src/operator/plan/merge.ts';
import { INIT_CONTAINER } from '../../src/operator/plan/opsManagerPod.ts';
import { CONTAINER, statefulSetOf } from '../../src/operator/plan/statefulSet.ts';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { kubectl, setting, until } from '../support/kubernetes/kubectl.ts';
import { database } from '../support/operator.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

let belay: Installation;
let writer: MajorityWriter;

const template = (spec: Loose): Loose => ({ podSpec: { podTemplate: { spec } } });
const container = (fields: Loose): Loose => template({ containers: [{ name: CONTAINER, ...fields }] });
const sidecar = (): Loose =>
  template({ containers: [{ name: 'sidecar', image: 'localhost/missing:1', imagePullPolicy: 'Never' }] });
const change = (spec: Loose): Promise<string> => belay.patch('mdb/db', { spec });
const operator = async (resource: string): Promise<string | undefined> =>
  textAt(await belay.get(resource), 'metadata', 'annotations', 'belay.dev/operator');
const pods = async (): Promise<ReadonlyMap<string, string>> =>
  new Map(
    (await belay.list('pods'))
      .filter(({ metadata }) => metadata.name.startsWith('db-'))
      .map(({ metadata }) => [metadata.uid, metadata.name]),
  );
const survivors = async (before: ReadonlyMap<string, string>): Promise<readonly string[]> =>
  [...(await pods())].filter(([uid]) => before.has(uid)).map(([, name]) => name);
const statusSays = (text: string): Promise<unknown> =>
  until(`the status to say ${text}`, async () => (await belay.get('mdb/db')).status?.message?.includes(text));

beforeAll(async () => {
  belay = await Installation.create('workloads');
  await belay.apply(mongodb('db'));
  await belay.phase('mdb/db', 'Running');
  writer = await MajorityWriter.start(await belay.connect(await belay.addUser('db')), 200);
});
beforeEach(({ onTestFailed }) => onTestFailed(async () => console.error(await belay.diagnostics())));
afterAll(async () => {
  await writer?.close();
  await belay?.remove();
});

test('members request resources, and all run on one node', async () => {
  for (const name of (await pods()).values())
    expect((await belay.get(`pod/${name}`)).status).toMatchObject({
      qosClass: 'Burstable',
      phase: 'Running',
    });
});

test('admission refuses what the API server would refuse later, and warns about a single member', async () => {
  const claim = { metadata: { name: 'data', labels: { team: 'a' } } };
  const mistakes = [
    [template({ nodeSelecter: {} }), /invalid StatefulSet db: .*nodeSelecter/],
    [container({ resources: { requests: { memory: '2Gi' }, limits: { memory: '1Gi' } } }), /memory limit/],
    [template({ containers: [{ name: 'sidecar' }] }), /containers\[1\]\.image/],
    [{ externalAccess: { externalService: { spec: { type: 'Balancer' } } } }, /invalid Service.*Balancer/],
    [
      { statefulSet: { spec: { volumeClaimTemplates: [claim] } } },
      /\[0\]\.metadata\.labels\.team: .*kubectl label pvc/,
    ],
  ] as const;
  for (const [spec, message] of mistakes) await expect(change(spec)).rejects.toThrow(message);
  const strict = ['-n', belay.namespace, 'create', '--dry-run=server', '--warnings-as-errors', '-f', '-'];
  await expect(kubectl(strict, JSON.stringify(mongodb('single', { members: 1 })))).rejects.toThrow(
    'a node drain',
  );
});

test('a missing ServiceAccount stops at the first pod, and a revert brings it back', async () => {
  const before = await pods();
  await change(template({ serviceAccountName: 'absent' }));
  await statusSays('serviceaccount "absent" not found');
  await writer.proceeds();
  await change({ podSpec: null });
  await belay.phase('mdb/db', 'Running');
  expect(await survivors(before)).toHaveLength(2);
});

test('B2.7 a broken sidecar stops at the first pod, and a revert recovers', async () => {
  const before = await pods();
  await change(sidecar());
  await statusSays('localhost/missing:1');
  // The maintenance service would grant the next pod once the first one's member is healthy and its lock has ended.
  await until('the lock to end', async () => {
    const [next] = await survivors(before);
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: next } };
    const url = `/api/v1/namespaces/${belay.namespace}/pods/${next}/eviction?dryRun=All`;
    return kubectl(['create', '--raw', url, '-f', '-'], JSON.stringify(eviction)).catch(() => false);
  });
  await change({ logLevel: 'INFO' });
  await belay.phase('mdb/db', 'Pending');
  expect(await survivors(before)).toHaveLength(2);
  await change({ podSpec: null, logLevel: null });
  await belay.phase('mdb/db', 'Running');
  expect(await survivors(before)).toHaveLength(2);
});

test('with a member down, a bad template takes no other, and a revert brings the member back', async () => {
  const before = await pods();
  await change(container({ command: ['false'] }));
  await statusSays('back-off');
  await change(sidecar());
  await statusSays('localhost/missing:1');
  await change({ podSpec: null });
  await belay.phase('mdb/db', 'Running');
  expect(await survivors(before)).toHaveLength(2);
  await writer.proceeds();
});

test('a second release stays passive and says why, until a database is handed over', async () => {
  const [before, { generation }] = [await pods(), (await belay.get('sts/db')).metadata];
  const second = await Installation.create('second', {
    watchNamespaces: [belay.namespace],
    database: { podTemplate: { metadata: { labels: { release: 'second' } } } },
  });
  onTestFinished(() => second.remove());
  const [first, other] = [belay, second].map(({ namespace }) => `${namespace}/belay-operator`);
  await belay.apply(mongodb('later', { members: 1, ...template({ schedulingGates: [{ name: 'test' }] }) }));
  for (const resource of ['mdb/db', 'mdbu/db-app', 'mdb/later']) {
    await until(`an Event about ${resource}`, async () =>
      (await belay.kubectl('events', `--for=${resource}`)).includes(`because operator ${first} manages it`),
    );
    expect(await operator(resource)).toBe(first);
  }
  expect((await belay.get('sts/db')).metadata.generation).toBe(generation);
  expect(await survivors(before)).toHaveLength(3);

  await belay.kubectl('annotate', '--overwrite', 'mongodb.mongodb.com/later', `belay.dev/operator=${other}`);
  await belay.kubectl(
    'wait',
    'sts/later',
    '--for=jsonpath={.spec.template.metadata.labels.release}=second',
    '--timeout=5m',
  );
  await belay.kubectl('delete', 'mdb/later', '--timeout=5m');
});

test('no acknowledged write was lost', async () => {
  const { acknowledged, lost } = await writer.stop();
  expect(acknowledged).toBeGreaterThan(0);
  expect(lost).toBe(0);
});

/** MongoDB's images are not available here, so shell commands take their place. */
test('a pod for Ops Manager gets the scripts and keeps its journal', async () => {
  const image = setting('BELAY_TEST_IMAGE');
  const launcher = [
    '#!/bin/sh -eu',
    'touch /mongodb-automation/pid /var/lib/mongodb-mms-automation/keyfile "$MDB_LOG_FILE_MONGODB"',
    'test -s /mongodb-automation/agent-api-key/agentApiKey; test ! -d /data/journal -o -L /data/journal',
    'ln -sf /journal /data/; echo start >>/data/journal/starts; exec sleep 1d',
  ].join('\n');
  const install = `cd /opt/scripts; echo "$LAUNCHER" >agent-launcher.sh; echo '#!/bin/sh' | tee probe.sh readinessprobe; chmod +x *`;
  const db = database(
    template({
      terminationGracePeriodSeconds: 1,
      initContainers: [
        {
          name: INIT_CONTAINER,
          image,
          command: ['sh', '-ec', install],
          env: [{ name: 'LAUNCHER', value: launcher }],
        },
      ],
      containers: [
        {
          name: CONTAINER,
          startupProbe: { periodSeconds: 1, failureThreshold: 300 },
          resources: { requests: { cpu: '1m' } },
        },
      ],
    }),
  );
  const agent = {
    isBelay: false,
    projectId: 'p',
    baseUrl: 'https://ops-manager.test',
    caConfigMap: undefined,
  };
  const set = statefulSetOf(
    db,
    { ...db.groups[0]!, name: 'om', size: 1 },
    { image, imagePullSecrets: [], template: {} },
    agent,
  );
  const unmanaged = { 'app.kubernetes.io/managed-by': 'test' };
  await belay.apply(
    secretOf('p-group-secret', { agentApiKey: 'key' }),
    merge(set, {
      metadata: { namespace: null, ownerReferences: null, labels: unmanaged },
      spec: { selector: { matchLabels: unmanaged }, template: { metadata: { labels: unmanaged } } },
    }),
  );
  const starts = (): Promise<string> =>
    belay.kubectl('exec', 'om-0', '--', 'cat', '/journal/starts').catch(() => '');
  await until('the first start', starts);
  await belay.kubectl('delete', 'pod/om-0');
  await until('the second start', async () => (await starts()).trim() === 'start\nstart');
  await belay.kubectl('wait', 'pod/om-0', '--for=condition=Ready', '--timeout=5m');
});
