/** The certificate and memory fields of a mongodb.com/v1 MongoDB on hosts, read back from mongod. */
import { MongoClient, type MongoClientOptions } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { makeCertificate, tlsFiles } from '../../support/certificates.ts';
import { Database } from '../../support/database.ts';
import { user } from '../../support/documents.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';
import { secretOf } from '../../support/suppliedCertificates.ts';

let stack: Stack;

beforeAll(async () => {
  stack = await Stack.start();
});
afterAll(() => stack?.stop());

test('B1.3 supplied certificates, client certificates and the memory limit take effect', async () => {
  const ca = await makeCertificate('ca');
  const database = new Database(stack, 'orders', {});
  const { 'ca.crt': caPem, ...files } = await tlsFiles(ca);
  await stack.apply(secretOf('my-ca', { 'ca-pem': caPem }));
  await stack.apply(secretOf('prod-orders-cert', files));
  await stack.apply({
    apiVersion: 'mongodb.com/v1',
    kind: 'MongoDB',
    metadata: { name: 'orders' },
    spec: {
      type: 'Standalone',
      version: MONGODB,
      podSpec: { memory: '1536Mi' },
      security: {
        certsSecretPrefix: 'prod',
        tls: { ca: 'my-ca' },
        authentication: { enabled: true, modes: ['SCRAM'], requireClientTLSAuthentication: true },
      },
    },
  });
  await stack.apply(user('orders'));
  await database.ready();

  const { connectionString } = await database.login();
  const serverStatus = (options: MongoClientOptions) => {
    const client = new MongoClient(connectionString, {
      ca: ca.cert,
      ...options,
    });
    return client
      .db('admin')
      .command({ serverStatus: 1 })
      .finally(() => client.close());
  };
  const { cert, key } = await makeCertificate('app', { issuer: ca, names: ['app'] });
  expect((await serverStatus({ cert, key }))['wiredTiger'].cache['maximum bytes configured']).toBe(2 ** 29);
  await expect(serverStatus({ serverSelectionTimeoutMS: 3_000 })).rejects.toThrow();
});

test('the output of belay convert uses the certificate Secrets if they exist, and works without them', async () => {
  const ca = await makeCertificate('converted-ca');
  const { 'ca.crt': caPem, ...files } = await tlsFiles(ca);
  await stack.apply(secretOf('converted-ca', { 'ca-pem': caPem }));
  await stack.apply(secretOf('mdb-supplied-cert', files));
  const usesOwnCa = async (name: string): Promise<boolean> => {
    const security = { certsSecretPrefix: 'mdb', tls: { ca: 'converted-ca' } };
    const spec = { type: 'Standalone', version: MONGODB, security };
    const resource = { apiVersion: 'mongodb.com/v1', kind: 'MongoDB', metadata: { name }, spec };
    const { out } = await stack.belay(['convert', '-f', '-'], JSON.stringify(resource));
    expect(await stack.belay(['apply', '-f', '-', '--wait'], out)).toMatchObject({ code: 0 });
    const database = new Database(stack, name, {});
    expect(await database.command({ ping: 1 })).toMatchObject({ ok: 1 });
    return (await database.login()).caPem?.includes(ca.cert.trim()) === true;
  };
  expect(await Promise.all(['supplied', 'issued'].map(usesOwnCa))).toEqual([true, false]);
});
