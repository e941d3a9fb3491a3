// @module-tag security
/** X.509 between members in pods, with supplied certificates. */
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { type CertificateOptions, makeCertificate, tlsFiles } from '../support/certificates.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

const MEMBERS = 'O=Example, OU=orders';
const PODS = ['rs-0', 'rs-1', 'rs-2'];
const ca = await makeCertificate('ca');
let belay: Installation;

beforeAll(async () => {
  const env = [{ name: 'BELAY_QUIESCE_MILLIS', value: '1000' }];
  belay = await Installation.create('x509', {
    database: { podTemplate: { spec: { containers: [{ name: 'mongodb-enterprise-database', env }] } } },
  });
});
afterAll(() => belay?.remove());

const hostOf = (pod: string): string => `${pod}.rs-svc.${belay.namespace}.svc.cluster.local`;

async function supply(name: string, options: CertificateOptions): Promise<string> {
  const files = await tlsFiles(ca, { names: [hostOf('*')], attributes: MEMBERS, ...options });
  await belay.apply(secretOf(name, files));
  return files['tls.key'] + files['tls.crt'];
}

/** What each member answers to a client that logs in with this certificate. */
const modesFor = (pem: string): Promise<readonly string[]> =>
  Promise.all(
    PODS.map((pod) => {
      const tls = { tls: true, ca: ca.cert, cert: pem, key: pem };
      const client = new MongoClient(`mongodb://${hostOf(pod)}`, {
        ...tls,
        directConnection: true,
        authMechanism: 'MONGODB-X509',
      });
      return client
        .db('admin')
        .command({ getParameter: 1, clusterAuthMode: 1 })
        .then(
          (reply) => String(reply['clusterAuthMode']),
          (error: Error) => error.name,
        )
        .finally(() => client.close());
    }),
  );

test('B2.14 the operator checks the certificates, and the members change to X.509 under writes', {
  timeout: 900_000,
}, async () => {
  await supply('prod-rs-cert', {});
  await supply('prod-rs-clusterfile', { attributes: 'O=Example, OU=other' });
  const authentication = { enabled: true, modes: ['SCRAM'] };
  await belay.apply(mongodb('rs', { members: 3, security: { certsSecretPrefix: 'prod', authentication } }));
  await belay.phase('mdb/rs', 'Running');
  const client = await belay.connect(await belay.addUser('rs'), { tls: true, ca: ca.cert });
  const writer = await MajorityWriter.start(client, 100);
  onTestFinished(() => writer.close());
  const { generation } = (await belay.get('sts/rs')).metadata;

  await belay.patch('mdb/rs', { spec: { security: { authentication: { internalCluster: 'X509' } } } });
  await until('the refusal', async () =>
    /prod-rs-clusterfile.*O, OU and DC must match/.test((await belay.get('mdb/rs')).status?.message ?? ''),
  );
  const member = await supply('prod-rs-clusterfile', { usages: ['clientAuth'] });
  for (const mode of ['sendKeyFile', 'sendX509', 'x509'])
    await until(`a member in mode ${mode}`, async () => (await modesFor(member)).includes(mode));
  await belay.phase('mdb/rs', 'Running');
  expect(await modesFor(member)).toEqual(['x509', 'x509', 'x509']);
  expect((await belay.get('sts/rs')).metadata.generation).toBe(generation);
  const app = await makeCertificate('app', { issuer: ca, names: ['app'], attributes: 'O=Example, OU=apps' });
  expect(await modesFor(app.key + app.cert)).toEqual(Array(3).fill('MongoServerError'));
  await writer.proceeds();
  expect(await writer.stop()).toMatchObject({ errors: 0, lost: 0 });
});
