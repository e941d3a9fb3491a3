// @builds 8.0
// @module-tag changes
/** Applies and reverts every field. A quota keeps the pods from being created, so only the generated objects change. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, type ExpectStatic, test } from 'vitest';
import { equalValues } from '../../src/base/equal.ts';
import { isMap, type Loose, mapAt, textAt } from '../../src/model/schema/paths.ts';
import { hasStatus } from '../../src/operator/http.ts';
import { KubeClient } from '../../src/operator/kubernetes/client.ts';
import { OpsManagerClient } from '../../src/operator/opsmanager/client.ts';
import { merge } from '../../src/operator/plan/merge.ts';
import { type KubeObject, type Manifest, OWNER_LABEL } from '../../src/operator/plan/objects.ts';
import { makeCertificate, tlsFiles } from '../support/certificates.ts';
import { crdCases, type FieldCase, SERVICE_CASES, TEMPLATE_CASES } from '../support/kubernetes/fieldCases.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { setting } from '../support/kubernetes/kubectl.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

const SHARDED = {
  type: 'ShardedCluster',
  shardCount: 1,
  mongodsPerShardCount: 3,
  configServerCount: 3,
  mongosCount: 1,
};
const isSharded = ({ name }: FieldCase): boolean => /^(shard|mongos|mongods|config)/.test(name);

/** Without pods, the control plane cannot finish removing a member, and a later `suspend` would wait for it. */
const CASES = crdCases().toSorted((a, b) => Number(a.name === 'members') - Number(b.name === 'members'));

/** Immutable and unsupported fields. Admission must refuse these changes and no others. */
const REFUSED = [
  /^type=(Standalone|ShardedCluster)$|^(service|clusterDomain|persistent=false|externalAccess\.externalDomain)$/,
  /^(podSpec|configSrvPodSpec|shardPodSpec|shardSpecificPodSpec\[0\]|shardOverrides\[0\]\.podSpec)\.persistence\.(single|multiple\.data)\./,
  /^(replicaSetName|adoption|migration)$/,
  /arbiterOnly$|^topology=MultiCluster$|^configSrv.*secondaryDelaySecs$/,
  // Without TLS, this protection would have no effect.
  /\.internalCluster$/,
  // These exclude a field that is already set.
  /^cloudManager\.|\.resource\.cluster=/,
];

let belay: Installation;
let kube: KubeClient;
let api: OpsManagerClient;

beforeAll(async () => {
  belay = await Installation.create('revert');
  kube = new KubeClient(setting('BELAY_TEST_KUBECONFIG'));
  const dataOf = async (name: string) =>
    (await belay.get<{ data: Record<string, string> }>(`configmap/${name}`)).data;
  const [project, { publicKey = '', privateKey = '' }] = [
    await dataOf('belay-project'),
    await belay.secret('belay-credentials'),
  ];
  api = new OpsManagerClient({
    baseUrl: String(project['baseUrl']),
    publicKey,
    privateKey,
    credentials: 'belay-credentials',
    ca: (await dataOf('belay-ca'))['mms-ca.crt'],
    verifyCertificate: true,
  });
  const ca = await makeCertificate('ca');
  const files = await tlsFiles(ca, {
    names: [`*.set-svc.${belay.namespace}.svc.cluster.local`, '*.example.com'],
  });
  await belay.apply(
    { apiVersion: 'v1', kind: 'ResourceQuota', metadata: { name: 'no-pods' }, spec: { hard: { pods: 0 } } },
    { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'issuer' }, data: { 'ca-pem': ca.cert } },
    secretOf('prod-set-cert', { ...files, 'ca.crt': ca.cert }),
  );
  await belay.kubectl('wait', 'quota/no-pods', '--for=jsonpath={.status.hard.pods}=0', '--timeout=5m');
});

afterAll(() => belay?.remove());

/** Returns the last value, whether or not it was accepted within the time. */
async function poll<T>(read: () => Promise<T>, accept: (value: T) => boolean): Promise<T> {
  for (const deadline = Date.now() + 180_000; ; await sleep(150)) {
    const value = await read();
    if (accept(value) || Date.now() > deadline) return value;
  }
}

async function reconciled(name: string): Promise<KubeObject> {
  const isCurrent = (db: KubeObject | undefined) =>
    db?.status?.['observedGeneration'] === db?.metadata.generation;
  const db = await poll(() => kube.get('MongoDB', belay.namespace, name), isCurrent);
  if (db === undefined || !isCurrent(db)) throw new Error(`${name} was not reconciled`);
  return db;
}

/**
 * Without the values that the API server or the control plane counts or allocates, and without the certificate Secret,
 * which stays until running members have left TLS.
 */
async function generatedObjects({ metadata: { name }, status }: KubeObject): Promise<Loose> {
  const objects: Record<string, unknown> = {};
  const selector = { labelSelector: `${OWNER_LABEL}=${name}` };
  const visit = ({ kind, metadata: { name, uid, labels, annotations }, spec }: KubeObject): void => {
    const text = JSON.stringify({ uid, labels, annotations, spec });
    objects[`${kind}/${name}`] = JSON.parse(text, (key, value) => (key === 'nodePort' ? 'allocated' : value));
  };
  const [{ body }] = await Promise.all([
    api.send('GET', `/groups/${textAt(status, 'projectId')}/automationConfig`),
    ...(['StatefulSet', 'Service'] as const).map((kind) => kube.list(kind, belay.namespace, selector, visit)),
  ]);
  return { ...objects, automationConfig: { ...mapAt(body), version: undefined } };
}

/** `visible` requires each change to reach a generated object. */
async function applyAndRevert(
  expect: ExpectStatic,
  name: string,
  spec: Loose,
  cases: readonly FieldCase[],
  visible: boolean,
): Promise<void> {
  const created = await kube.create(
    merge(mongodb(name, spec) as Manifest, { metadata: { namespace: belay.namespace } }),
  );
  const db = await poll(
    () => reconciled(name),
    ({ status }) => status?.['projectId'] !== undefined,
  );
  let first = await generatedObjects(db);
  for (const { name: field, change } of cases) {
    const patch = JSON.parse(JSON.stringify(change).replaceAll('NAME-', `${name}-`));
    const refusal = await kube.patch(created, { spec: patch }).then(
      () => undefined,
      (error) => (hasStatus(error, 400, 422) ? error.message : Promise.reject(error)),
    );
    const expected = REFUSED.some((pattern) => pattern.test(field));
    expect.soft(refusal !== undefined, `${field} is refused: ${refusal}`).toBe(expected);
    if (refusal !== undefined) continue;
    const { status } = await reconciled(name);
    // Admission refuses a new data source only once the database is Running.
    if (field !== 'dataSource')
      expect.soft(status?.['phase'], `${field}: ${status?.['message']}`).not.toBe('Failed');
    if (visible) expect.soft(await generatedObjects(db), `${field} has an effect`).not.toEqual(first);

    // A protection that is merely omitted is refused.
    if (field === 'deletionProtection') {
      await kube.patch(created, { spec: { deletionProtection: false } });
      await reconciled(name);
    }
    await kube.patch(created, { spec: revertOf(patch, created.spec) });
    await reconciled(name);
    const last = await poll(
      () => generatedObjects(db),
      (objects) => equalValues(objects, first),
    );
    expect.soft(last, `after the revert of ${field}`).toEqual(first);
    first = last;
  }
}

/** The merge patch that undoes `patch`. */
const revertOf = (patch: Loose, original: unknown): Loose =>
  Object.fromEntries(
    Object.entries(patch).map(([key, value]) => {
      const before = mapAt(original)[key];
      return [key, isMap(value) && isMap(before) ? revertOf(value, before) : (before ?? null)];
    }),
  );

test.concurrent.for([
  ['set', 'the fields of a replica set', {}, CASES.filter((one) => !isSharded(one)), false],
  ['sharded', 'the fields of a sharded cluster', SHARDED, CASES.filter(isSharded), false],
  ['pods', 'the common fields of a pod template', {}, TEMPLATE_CASES, true],
  ['exposed', 'the fields of external Services', { externalAccess: {} }, SERVICE_CASES, true],
] as const)(
  '%s: the generated objects return to their first state after a revert of %s',
  { timeout: 1_800_000 },
  ([name, , spec, cases, visible], { expect }) => applyAndRevert(expect, name, spec, cases, visible),
);
