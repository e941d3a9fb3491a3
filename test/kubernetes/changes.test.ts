// @module-tag changes
/** Changes to one TLS replica set under a majority writer. The tests build on each other. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import tls from 'node:tls';
import { MongoClient } from 'mongodb';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { makeCertificate, type TestCertificate, tlsFiles } from '../support/certificates.ts';
import { Installation, mongodb, primaryPod, type Resource } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { MONGODB_7, MONGODB_8 } from '../support/mongodb.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

const PODS = ['db-0', 'db-1', 'db-2'];
let belay: Installation;
let ca: TestCertificate;
let client: MongoClient;
let writer: MajorityWriter;

const hostname = (pod: string): string => `${pod}.db-svc.${belay.namespace}.svc.cluster.local`;
const volume = (storage: string): object => ({ podSpec: { persistence: { single: { storage } } } });
const container = (fields: object): object => ({
  podSpec: { podTemplate: { spec: { containers: [{ name: 'mongodb-enterprise-database', ...fields }] } } },
});
const podUids = async (): Promise<readonly string[]> =>
  (await belay.list('pods'))
    .filter(({ metadata }) => PODS.includes(metadata.name))
    .map(({ metadata }) => metadata.uid);

async function change(spec: object): Promise<Resource> {
  await belay.patch('mdb/db', { spec });
  return belay.phase('mdb/db', 'Running');
}

async function issueCertificate(): Promise<string> {
  const files = await tlsFiles(ca, { names: [hostname('*')] });
  await belay.apply({ ...secretOf('prod-db-cert', files), type: 'kubernetes.io/tls' });
  return new X509Certificate(files['tls.crt']).serialNumber;
}

async function servedSerial(pod: string): Promise<string> {
  const socket = tls.connect({ host: hostname(pod), port: 27017, ca: ca.cert });
  await once(socket, 'secureConnect');
  const { serialNumber } = socket.getPeerCertificate();
  socket.destroy();
  return serialNumber;
}

async function readWith(secret: Record<string, string>): Promise<unknown> {
  const reader = new MongoClient(String(secret['connectionString.standard']), { ca: ca.cert });
  return reader
    .db('live')
    .collection('writes')
    .findOne()
    .finally(() => reader.close());
}

beforeAll(async () => {
  belay = await Installation.create('changes');
  ca = await makeCertificate('ca');
  await issueCertificate();
  const security = {
    certsSecretPrefix: 'prod',
    tls: { ca: 'issuer' },
    authentication: { enabled: true, modes: ['SCRAM'] },
  };
  await belay.apply(
    { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'issuer' }, data: { 'ca-pem': ca.cert } },
    mongodb('db', { version: MONGODB_7, security, ...volume('1Gi') }),
  );
  await belay.phase('mdb/db', 'Running');
  client = await belay.connect(await belay.addUser('db'), { ca: ca.cert, srv: true });
  writer = await MajorityWriter.start(client, 100);
});

afterEach(() => writer.proceeds());

afterAll(async () => {
  await writer?.close();
  await belay?.kubectl('delete', 'cmdbr', belay.namespace, '--ignore-not-found');
  await belay?.remove();
});

test('B3.1 B3.2 B3.3 B3.5 a user with a ClusterMongoDBRole is renamed, gets a new password and is dropped', async () => {
  const role = { kind: 'ClusterMongoDBRole', name: belay.namespace };
  await belay.patch('mdb/db', { spec: { security: { roleRefs: [role] } } });
  await belay.apply(
    {
      apiVersion: 'mongodb.com/v1',
      kind: role.kind,
      metadata: { name: role.name },
      spec: {
        role: 'reporting',
        db: 'admin',
        privileges: [{ actions: ['find'], resource: { db: 'live', collection: '' } }],
      },
    },
    secretOf('report-password', { password: 'first p@ss' }),
    {
      apiVersion: 'mongodb.com/v1',
      kind: 'MongoDBUser',
      metadata: { name: 'report' },
      spec: {
        username: 'report',
        db: 'admin',
        mongodbResourceRef: { name: 'db' },
        passwordSecretKeyRef: { name: 'report-password' },
        connectionStringSecretName: 'report',
        roles: [{ name: 'reporting', db: 'admin' }],
      },
    },
  );
  await belay.phase('mdbu/report', 'Updated');
  const first = await belay.secret('report');
  expect(await readWith(first)).not.toBeNull();

  await belay.patch('mdbu/report', { spec: { username: 'analyst' } });
  await belay.phase('mdbu/report', 'Updated');
  const renamed = await belay.secret('report');
  expect(await readWith(renamed)).not.toBeNull();
  await expect(readWith(first)).rejects.toThrow('Authentication failed');

  await belay.apply(secretOf('report-password', { password: 'second p@ss' }));
  await until('the new password', async () => (await belay.secret('report'))['password'] === 'second p@ss');
  const changed = await belay.secret('report');
  expect(await readWith(changed)).not.toBeNull();
  await expect(readWith(renamed)).rejects.toThrow('Authentication failed');

  await belay.kubectl('delete', 'mdbu/report', '--timeout=5m');
  await expect(readWith(changed)).rejects.toThrow('Authentication failed');
});

test('B2.1 B2.2 a renewed certificate Secret is served without replacing a pod', async () => {
  const before = await podUids();
  const serial = await issueCertificate();
  for (const pod of PODS)
    await until(`${pod} to serve the new certificate`, async () => (await servedSerial(pod)) === serial);
  await belay.phase('mdb/db', 'Running');
  expect(Object.keys(await belay.secret('db-cert-pem'))).toHaveLength(2);
  expect(await podUids()).toEqual(before);
});

test('B2.9 volumes grow without replacing a pod, and cannot shrink', async () => {
  const before = await podUids();
  await change(volume('1.5Gi'));
  for (const pod of PODS)
    expect((await belay.get(`pvc/data-${pod}`)).status).toMatchObject({ capacity: { storage: '1536Mi' } });
  expect((await belay.get('statefulset/db')).spec).toMatchObject({
    volumeClaimTemplates: [{ spec: { resources: { requests: { storage: '1536Mi' } } } }],
  });
  expect(await podUids()).toEqual(before);
  await expect(change(volume('1Gi'))).rejects.toThrow('cannot shrink the volumes of db');
});

test('B2.7 STK-04 a broken pod template stops after one secondary, and a corrected one reaches the primary last', async () => {
  const [before, primary] = [await podUids(), await primaryPod(client)];
  await belay.patch('mdb/db', {
    spec: container({ image: 'localhost/missing:1', imagePullPolicy: 'Never' }),
  });
  await until('the status to name the image', async () =>
    (await belay.get('mdb/db')).status?.message?.includes('localhost/missing:1'),
  );
  await writer.proceeds();
  expect((await podUids()).filter((uid) => before.includes(uid))).toHaveLength(2);

  await change(container({ env: [{ name: 'TEAM', value: 'orders' }] }));
  for (const pod of PODS)
    expect(await belay.kubectl('exec', pod, '--', 'sh', '-c', 'echo $TEAM')).toContain('orders');
  const byAge = await belay.kubectl('get', 'pods', '--sort-by=.metadata.creationTimestamp', '-o', 'name');
  expect(byAge.trim().split('\n').at(-1)).toBe(`pod/${primary}`);
});

test('B2.7 B2.8 an upgrade keeps the feature compatibility version until the spec raises it', async () => {
  expect((await change({ version: MONGODB_8 })).status).toMatchObject({
    version: MONGODB_8,
    featureCompatibilityVersion: '7.0',
    members: 3,
  });
  expect(await client.db('admin').command({ buildInfo: 1 })).toMatchObject({ version: MONGODB_8 });
  await change({ featureCompatibilityVersion: '8.0' });
  expect(await client.db('admin').command({ getParameter: 1, featureCompatibilityVersion: 1 })).toMatchObject(
    {
      featureCompatibilityVersion: { version: '8.0' },
    },
  );
});

test('no acknowledged write was lost', async () => {
  const { acknowledged, lost } = await writer.stop();
  expect(acknowledged).toBeGreaterThan(10);
  expect(lost).toBe(0);
});
