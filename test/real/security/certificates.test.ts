/** Supplied certificates and X.509 logins on one replica set. */
import { X509Certificate } from 'node:crypto';
import { statSync } from 'node:fs';
import path from 'node:path';
import { MongoClient, type MongoClientOptions } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { DAY } from '../../../src/base/units.ts';
import { documentOf } from '../../support/backups.ts';
import { makeCertificate, tlsFiles } from '../../support/certificates.ts';
import { certificateSerials } from '../../support/clients.ts';
import { Database } from '../../support/database.ts';
import { Stack } from '../../support/stack.ts';
import { secretOf, untilCondition, untilServed } from '../../support/suppliedCertificates.ts';

const SUBJECT = 'CN=billing,OU=apps,O=Example\\, Inc.,C=DE,DC=example';
const authentication = { modes: ['SCRAM-SHA-256', 'X509'] };
const SUPPLIED = { security: { authentication, tls: { certsSecretPrefix: 'prod' } } };
const FAIL_FAST = { serverSelectionTimeoutMS: 2_000 };
const first = await makeCertificate('first');
const second = await makeCertificate('second', { endsInMillis: 20 * DAY });

let stack: Stack;
let live: Database;
let pids: readonly number[];
let belayCa: string;

beforeAll(async () => {
  stack = await Stack.start();
  const roles = [{ name: 'readWrite', db: 'billing' }];
  await stack.apply(
    documentOf('MongoDBUser', 'billing', {
      username: SUBJECT,
      db: '$external',
      roles,
      mongodbResourceRef: { name: 'live' },
    }),
  );
  live = await Database.create(stack, 'live', {
    type: 'ReplicaSet',
    members: 3,
    security: { authentication },
  });
  pids = stack.mongods();
  belayCa = (await live.login()).caPem;
});
afterAll(() => stack?.stop());

const supply = (files: Record<string, string>): Promise<unknown> =>
  stack.apply(secretOf('prod-live-cert', files));
const connect = async (options: MongoClientOptions): Promise<void> =>
  (await stack.connect('live', 'live-app', options)).close();

/** Writes continue for a client that trusts all the CAs, and no member restarts. */
async function online(work: () => Promise<unknown>): Promise<void> {
  await live.underWrites(async (writer) => {
    await writer.use(await stack.connect('live', 'live-app', { ca: belayCa + first.cert + second.cert }));
    await work();
  });
  expect(stack.mongods()).toEqual(pids);
}

test('A9.4 a database changes from issued to supplied certificates with an intermediate CA', async () => {
  const files = await tlsFiles(first, { issuer: await makeCertificate('intermediate', { issuer: first }) });
  await supply({ ...files, 'tls.key': first.key });
  await expect(live.apply(SUPPLIED)).rejects.toMatchObject({
    problems: [{ path: 'spec.security.tls.certsSecretPrefix' }],
  });
  await supply(files);
  const plan = await stack.server.api.request('POST', '/api/v1/apply', {
    body: live.document(SUPPLIED),
    query: { dryRun: 'plan' },
  });
  expect(plan).toMatchObject({ converges: true });
  await online(() => live.change(SUPPLIED));
  await untilServed(live, files);
  await connect({ ca: first.cert });
  expect(await untilCondition(live, 'Valid')).toContain('supplied');
});

test('A9.4 an expired certificate, a wrong key or a missing name is refused with the cause, and no member restarts', async () => {
  const before = await certificateSerials(live);
  for (const [cause, files] of Object.entries({
    'the certificate expired on': await tlsFiles(first, { endsInMillis: -DAY }),
    'tls.key does not match': { ...(await tlsFiles(first)), 'tls.key': second.key },
    'lacks the subject alternative name localhost': await tlsFiles(first, { names: ['db.example.com'] }),
  })) {
    const { code, err } = await stack.belay(
      ['apply', '-f', '-'],
      JSON.stringify(secretOf('prod-live-cert', files)),
    );
    expect(code).not.toBe(0);
    expect(err).toContain(cause);
    expect(err).not.toContain(files['tls.key'].split('\n')[2]);
  }
  await expect(live.operate({ type: 'RotateTLS' })).rejects.toThrow(/update their Secret/);
  expect(await certificateSerials(live)).toEqual(before);
  expect(stack.mongods()).toEqual(pids);
});

test('TLS-06 TLS-04 members keep their certificates while the Secret is missing, and load its renewal', async () => {
  const before = await certificateSerials(live);
  await stack.server.api.request('DELETE', '/api/v1/namespaces/default/secrets/prod-live-cert');
  expect(await untilCondition(live, 'SecretMissing')).toContain('members keep their certificates');
  await live.operate({ type: 'RotateUsers' });
  expect(await certificateSerials(live)).toEqual(before);
  const renewed = await tlsFiles(first);
  await online(() => supply(renewed).then(() => untilServed(live, renewed)));
  await untilCondition(live, 'Valid');
});

test('TLS-02 TLS-05 the CA and the certificate are replaced at once, and the expiry of the CA is reported', async () => {
  const files = await tlsFiles(second);
  await online(() => supply(files).then(() => untilServed(live, files)));
  expect(await untilCondition(live, 'ExpiresSoon')).toContain('CA CN=second expires in 19 days');
  const old = await tlsFiles(first);
  await expect(connect({ cert: old['tls.crt'], key: old['tls.key'], ...FAIL_FAST })).rejects.toThrow();
});

test('A9.4 the database returns to issued certificates', async () => {
  expect(await live.login()).toMatchObject({ belayCaPem: belayCa });
  await online(() => live.change({ security: { authentication } }));
  expect((await live.login()).caPem).toBe(belayCa);
  expect(new Set(await certificateSerials(live)).size).toBe(3);
});

test('an X.509 user logs in with an issued certificate, and clients without one are rejected once it is required', async () => {
  const file = path.join(stack.dir, 'billing.pem');
  const issued = JSON.parse(
    await stack.run('certificate', 'issue', 'live', '--user', 'billing', '--out', file, '-o', 'json'),
  );
  expect(new X509Certificate(issued.certificatePem).keyUsage).toEqual(['1.3.6.1.5.5.7.3.2']);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  await live.change({
    security: { authentication: { ...authentication, requireClientTLSAuthentication: true } },
  });
  const uri = await stack.run('connect', 'live', '--user', 'billing', '--certificate', file, '--print');
  const client = new MongoClient(uri.trim());
  try {
    const { authInfo } = await client.db('admin').command({ connectionStatus: 1 });
    expect(authInfo.authenticatedUsers).toEqual([{ user: SUBJECT, db: '$external' }]);
    await client
      .db('billing')
      .collection('invoices')
      .insertOne({}, { writeConcern: { w: 3 } });
  } finally {
    await client.close();
  }
  await expect(connect(FAIL_FAST)).rejects.toThrow();
  await connect({ tlsCertificateKeyFile: file });
  expect(JSON.stringify(await live.status())).not.toContain('is not enforced');
});

test('during a CA rotation, client certificates come from the new CA and work at once', async () => {
  await stack.run('rotate', 'ca', 'live', '--no-wait');
  const route = '/api/v1/namespaces/default/mongodb/live/ca/rotation';
  await stack.until(
    async () => (await stack.server.api.get<{ waiting: number }>(route)).waiting === 0,
    'the new CA is trusted',
  );
  const file = path.join(stack.dir, 'app.pem');
  const issued = await stack.run(
    'certificate',
    'issue',
    'live',
    '--user',
    'live-app',
    '--out',
    file,
    '-o',
    'json',
  );
  expect(new X509Certificate(JSON.parse(issued).certificatePem).issuer).not.toBe(
    new X509Certificate(belayCa).subject,
  );
  await connect({ tlsCertificateKeyFile: file });
});
