// @module-tag migration
/** A migration into pods, from a server in the cluster that has TLS and a read-only user. */

import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { makeCertificate, tlsFiles } from '../support/certificates.ts';
import { operate, untilStatus } from '../support/kubernetes/adoption.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { type OldSet, x509Set } from '../support/kubernetes/oldSets.ts';
import { expectWritesRefused, OrderWriter, ordersOf } from '../support/migration/orders.ts';
import { READER } from '../support/migration/source.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

let belay: Installation;
let source: OldSet;
let caPem: string;

const sourceSecret = () =>
  secretOf('shop-source', {
    connectionString: `mongodb://${READER.user}:${READER.pwd}@${source.hosts.join()}/?tls=true`,
    'ca.crt': caPem,
  });

beforeAll(async () => {
  belay = await Installation.create('migration');
  const issuer = await makeCertificate('source CA');
  const names = [`ledger-0.ledger.${belay.namespace}.svc.cluster.local`];
  const files = await tlsFiles(issuer, { names, attributes: 'O=Example, OU=ledger' });
  caPem = issuer.cert;
  source = await x509Set(belay, caPem, files['tls.key'] + files['tls.crt']);
  await source.command({ createUser: READER.user, pwd: READER.pwd, roles: READER.roles });
});
afterAll(() => belay?.remove());

test('a database in pods copies its source through the loss of a pod, and is cut over with an Operation', async () => {
  const application = await source.connect();
  const writer = new OrderWriter(application);
  onTestFinished(() => writer.stop().then(() => application.close()));
  await belay.apply(mongodb('shop', { members: 1, migration: { secretRef: { name: 'shop-source' } } }));
  await untilStatus(belay, 'shop', /shop-source/);
  await belay.apply(sourceSecret(), secretOf('shop-app-password', { password: 'app-password-1' }), {
    apiVersion: 'mongodb.com/v1',
    kind: 'MongoDBUser',
    metadata: { name: 'app' },
    spec: {
      username: 'app',
      db: 'admin',
      mongodbResourceRef: { name: 'shop' },
      passwordSecretKeyRef: { name: 'shop-app-password', key: 'password' },
      roles: [{ name: 'readWrite', db: 'shop' }],
    },
  });
  await untilStatus(belay, 'shop', /"stage":"Following"/);
  await belay.kubectl('wait', 'mdb/shop', '--for=condition=CaughtUp', '--timeout=3m');
  expect((await belay.get('mdb/shop')).status?.phase).toBe('Pending');
  await belay.phase('mdbu/app', 'Updated');
  await expect(belay.patch('mdb/shop', { spec: { migration: null } })).rejects.toThrow('before the cutover');

  await belay.kubectl('delete', 'pod/shop-0');
  await until('the new pod', () => belay.get('pod/shop-0').catch(() => false));
  await belay.kubectl('wait', 'pod/shop-0', '--for=condition=Ready', '--timeout=3m');
  const client = await belay.connect('shop-app-admin', { serverSelectionTimeoutMS: 120_000 });
  await expectWritesRefused(client);

  const orders = await writer.stop();
  await operate(belay, 'shop', 'Cutover', { waitForClients: false });
  expect(await ordersOf(client).find().sort({ _id: 1 }).toArray()).toEqual(orders);
  await ordersOf(client).insertOne({ _id: -1 });
  await belay.phase('mdb/shop', 'Running');
  await ordersOf(application).insertOne({ _id: -2 });
  const status = await untilStatus(belay, 'shop', /"code":"LateWrites"/);
  const logs = await belay.kubectl('logs', '-l', 'app.kubernetes.io/instance=belay', '--tail=-1');
  const agentLog = await belay.kubectl('logs', 'pod/shop-0');
  expect(JSON.stringify(status) + logs + agentLog).not.toContain(READER.pwd);

  await belay.patch('mdb/shop', { spec: { migration: null } });
  await belay.phase('mdb/shop', 'Running');
  expect(await belay.cli('get', 'secrets', '-A')).not.toContain('migration-source');
  const again = { spec: { migration: { secretRef: { name: 'shop-source' } } } };
  await expect(belay.patch('mdb/shop', again)).rejects.toThrow('cannot be added');
});
