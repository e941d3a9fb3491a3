import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ApiRig, makeApi } from '../../../test/support/server/rig.ts';

const URI = 'mongodb://reader:reader-secret@old.test/';
const UNSAFE = `${URI}?tlsCAFile=ca.pem`;

let api: ApiRig;
let team: string;

const documentOf = (kind: string, name: string, spec: object): object => ({
  apiVersion: 'belay.dev/v1',
  kind,
  metadata: { name, namespace: 'shop' },
  spec,
});
const secretOf = (name: string, connectionString: string): object => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name, namespace: 'shop' },
  stringData: { connectionString },
});
const migrating = (name: string, fields: object = {}): object =>
  documentOf('MongoDB', name, {
    type: 'ReplicaSet',
    members: 3,
    migration: { secretRef: { name: 'source' }, excludeDatabases: ['hr', 'logs'], ...fields },
  });

const apply = (body: object, token?: string): ReturnType<ApiRig['call']> =>
  api.call('POST', '/api/v1/apply', { body, ...(token && { token }) });

beforeAll(async () => {
  api = await makeApi();
  const grant = { name: 'team', role: 'admin', namespaces: ['shop'], validFor: null } as const;
  team = (await api.tokens.createApiToken(grant)).token.reveal();
  for (const document of [secretOf('source', URI), secretOf('next-migration', URI), migrating('orders')])
    expect((await apply(document)).status).toBeLessThan(300);
});
afterAll(() => api.close());

const userWith = (fields: object): object =>
  documentOf('MongoDBUser', 'app', {
    username: 'app',
    db: 'admin',
    mongodbResourceRef: { name: 'orders' },
    roles: [{ name: 'read', db: 'shop' }],
    ...fields,
  });

test.each([
  ['start a migration', migrating('another')],
  ['change its Secret', secretOf('source', 'mongodb://other.test/')],
  ['name another Secret', migrating('orders', { secretRef: { name: 'own' } })],
  ['copy more databases', migrating('orders', { excludeDatabases: ['hr'] })],
  [
    'use its Secret as a password',
    userWith({ passwordSecretKeyRef: { name: 'source', key: 'connectionString' } }),
  ],
  ["publish a user's connection string in its Secret", userWith({ connectionStringSecretName: 'source' })],
  [
    'change the Secret of a migration that has not begun',
    secretOf('next-migration', 'mongodb://other.test/'),
  ],
  ['refer to that Secret', userWith({ connectionStringSecretName: 'next-migration' })],
  [
    'refer to the string of a future migration',
    userWith({ passwordSecretKeyRef: { name: 'later-migration', key: 'connectionString' } }),
  ],
])('the admin of one namespace may not %s', async (_, document) => {
  expect((await apply(document, team)).status).toBe(403);
});

test('the admin of one namespace may limit the rate, and apply other Secrets', async () => {
  for (const document of [migrating('orders', { maxBytesPerSecond: '1Mi' }), secretOf('own', UNSAFE)])
    expect((await apply(document, team)).status).toBeLessThan(300);
});

test('the password of a user may be in a Secret with a similar name', async () => {
  const secret = { ...secretOf('schema-migration', ''), stringData: { password: 'long-enough-password' } };
  const user = userWith({ passwordSecretKeyRef: { name: 'schema-migration', key: 'password' } });
  for (const document of [user, secret, secret])
    expect((await apply(document, team)).status).toBeLessThan(300);
});

test('an unsafe connection string is refused with the Secret or with the database, and not repeated', async () => {
  await apply(secretOf('unsafe', UNSAFE));
  for (const document of [
    secretOf('source', UNSAFE),
    migrating('second', { secretRef: { name: 'unsafe' } }),
  ]) {
    const { status, text } = await apply(document);
    expect([status, text]).toEqual([422, expect.stringContaining('tlsCAFile')]);
    expect(text).not.toContain('reader-secret');
  }
});
