// @module-tag security
/** X.509 between members in pods, with supplied certificates. */
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type CertificateOptions, makeCertificate, tlsFiles } from '../support/certificates.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

const MEMBERS = 'O=Example, OU=orders';
const ca = await makeCertificate('ca');
let belay: Installation;

beforeAll(async () => {
  belay = await Installation.create('x509');
});
afterAll(() => belay?.remove());

const hostOf = (pod: string): string => `${pod}.rs-svc.${belay.namespace}.svc.cluster.local`;

async function supply(name: string, options: CertificateOptions): Promise<string> {
  const files = await tlsFiles(ca, { names: [hostOf('*')], attributes: MEMBERS, ...options });
  await belay.apply(secretOf(name, files));
  return files['tls.key'] + files['tls.crt'];
}

/** What the member answers to a client that logs in with this certificate. */
function modeFor(pem: string): Promise<string> {
  const tls = { tls: true, ca: ca.cert, cert: pem, key: pem };
  const client = new MongoClient(`mongodb://${hostOf('rs-0')}`, {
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
}

test('B2.14 the operator checks the certificates, and the member changes to X.509 in its pod', {
  timeout: 900_000,
}, async () => {
  await supply('prod-rs-cert', {});
  await supply('prod-rs-clusterfile', { attributes: 'O=Example, OU=other' });
  const authentication = { enabled: true, modes: ['SCRAM'] };
  await belay.apply(mongodb('rs', { members: 1, security: { certsSecretPrefix: 'prod', authentication } }));
  await belay.phase('mdb/rs', 'Running');
  const { generation } = (await belay.get('sts/rs')).metadata;

  await belay.patch('mdb/rs', { spec: { security: { authentication: { internalCluster: 'X509' } } } });
  await until('the refusal', async () =>
    /prod-rs-clusterfile.*O, OU and DC must match/.test((await belay.get('mdb/rs')).status?.message ?? ''),
  );
  const member = await supply('prod-rs-clusterfile', { usages: ['clientAuth'] });
  await until('the mode x509', async () => (await modeFor(member)) === 'x509');
  await belay.phase('mdb/rs', 'Running');
  expect((await belay.get('sts/rs')).metadata.generation).toBe(generation);
  const app = await makeCertificate('app', { issuer: ca, names: ['app'], attributes: 'O=Example, OU=apps' });
  expect(await modeFor(app.key + app.cert)).toBe('MongoServerError');
});
