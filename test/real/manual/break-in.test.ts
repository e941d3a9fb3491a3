// @module-tag security
/** The page about a break-in, on an installation in which the stolen token has been used. */
import { join } from 'node:path';
import { type Document, MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { AccessList } from '../../../src/api/lockOut.ts';
import { Secret } from '../../../src/base/secret.ts';
import { joinHost } from '../../../src/channel/join.ts';
import { TestClient } from '../../support/apiClient.ts';
import { startWithoutPbm } from '../../support/archive.ts';
import type { Database } from '../../support/database.ts';
import { user } from '../../support/documents.ts';
import { commandsOf } from '../../support/markdown.ts';
import { searchableDatabase, searchOplog } from '../../support/mistakes.ts';
import { BREAK_IN, expectCommandsToRun, prepareHome, read } from '../../support/pages.ts';
import { ONE_MEMBER } from '../../support/restores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await searchableDatabase(stack, {
    ...ONE_MEMBER,
    security: { authentication: { modes: ['SCRAM-SHA-256', 'X509'] } },
  });
});
afterAll(() => stack?.stop());

const post = (api: TestClient, path: string, body: object): Promise<Document> =>
  api.request('POST', `/api/v1/${path}`, { body });

async function adminToken(
  api: TestClient,
  name: string,
): Promise<{ id: string; token: string; api: TestClient }> {
  const { id, token } = await post(api, 'tokens', { name, role: 'admin' });
  return { id, token, api: new TestClient(stack.server.url, new Secret(token)) };
}

const joinWith = ({ token, caFingerprint }: Document, hostName: string): Promise<unknown> =>
  joinHost({ url: stack.server.agentUrl, token: new Secret(token), caFingerprint, hostName });

function closedAtEnd(client: MongoClient): MongoClient {
  onTestFinished(() => client.close().catch(() => {}));
  return client;
}

test('its five commands end every access of the intruder, and show what was changed', async () => {
  for (const username of ['app', 'reports']) {
    const spec = {
      username,
      mongodbResourceRef: { name: 'shop' },
      roles: [{ name: 'readWrite', db: 'sales' }],
    };
    await stack.apply({ ...user('shop', username), spec });
    await stack.untilPhase(`shop-${username}`, 'Ready', 'default', 'mongodbusers');
  }
  const laptop = await adminToken(stack.server.api, 'laptop');
  const ci = await adminToken(laptop.api, 'ci');
  const invitation = await post(laptop.api, 'join-tokens', {});
  const { connectionString, caPem } = await post(laptop.api, 'namespaces/default/mongodb/shop/connection', {
    user: 'userAdmin',
  });
  const options = { ca: caPem, maxPoolSize: 1 };
  const userAdmin = closedAtEnd(new MongoClient(connectionString, options));
  await userAdmin.db('admin').command({ createUser: 'support', pwd: 'known', roles: ['root'] });
  const support = closedAtEnd(
    new MongoClient(connectionString.replace(/\/\/.*@/, '//support:known@'), options),
  );
  const reports = closedAtEnd(await stack.connect('shop', 'shop-reports', options));
  const application = closedAtEnd(await stack.connect('shop', 'shop-app', options));
  const invoices = application.db('sales').collection('invoices');
  await invoices.insertMany(Array.from({ length: 20 }, (_, n) => ({ n })));
  await support.db('sales').collection('invoices').deleteMany({});
  await searchOplog(db);

  const page = read(BREAK_IN)
    .replaceAll('3f9c2a71d04be865', laptop.id)
    .replaceAll('b27e90c4518fa3d6', ci.id)
    .replaceAll('orders', 'shop');
  expect(commandsOf(page)).toHaveLength(5);
  await expectCommandsToRun(
    stack,
    prepareHome(join(stack.dir, 'home'), BREAK_IN),
    BREAK_IN,
    commandsOf(page),
  );

  for (const client of [userAdmin, support, reports])
    await expect(client.db('admin').command({ listDatabases: 1 })).rejects.toMatchObject({
      codeName: 'Unauthorized',
    });
  for (const { api } of [laptop, ci])
    await expect(api.get('/api/v1/whoami')).rejects.toMatchObject({ code: 'TokenUnknown' });
  await expect(joinWith(invitation, 'theirs')).rejects.toMatchObject({ code: 'TokenUnknown' });
  expect(await stack.run('audit', '--type', 'denial')).toMatch(/joinHost .* Host\/theirs/);
  await invoices.insertOne({});
});

test('a revoked token names the host and the certificate that it created, and a lock-out ends the certificate', async () => {
  const subject = { username: 'CN=billing', db: '$external', roles: [{ name: 'read', db: 'sales' }] };
  await stack.apply({
    ...user('shop', 'billing'),
    spec: { ...subject, mongodbResourceRef: { name: 'shop' } },
  });
  await stack.untilPhase('shop-billing', 'Ready', 'default', 'mongodbusers');
  const { id, token, api } = await adminToken(stack.server.api, 'desk');
  const invitation = await post(api, 'join-tokens', {});
  await joinWith(invitation, 'extra');
  expect(await stack.run('audit', 'host', 'extra')).toContain(
    `with join token ${invitation['id']} from token ${id}`,
  );
  const file = join(stack.dir, 'billing.pem');
  await stack.run('--token', token, 'certificate', 'issue', 'shop', '--user', 'shop-billing', '--out', file);
  const { connectionString, caPem } = await db.login('shop-billing');
  const connect = (): MongoClient =>
    closedAtEnd(new MongoClient(connectionString, { ca: caPem, tlsCertificateKeyFile: file }));
  const readAs = (client: MongoClient): Promise<unknown> =>
    client.db('sales').collection('invoices').findOne();
  const client = connect();
  await readAs(client);

  expect((await stack.belay(['lock-out', '--token', token])).err).toContain(`pass --token ${id}`);
  const { err } = await stack.belay(['token', 'revoke', id]);
  expect(err).toContain('belay delete host extra');
  expect(err).toContain(`belay lock-out --user 'shop/$external.CN=billing'`);
  await stack.run('lock-out', '--user', 'shop/$external.CN=billing');
  await expect(readAs(client)).rejects.toMatchObject({ codeName: 'Unauthorized' });
  await expect(readAs(connect())).rejects.toThrow();
  await expect
    .poll(() => stack.run('describe', 'mongodbuser', 'shop-billing'), { timeout: stack.patience })
    .toContain('locked out');
  const { items } = await stack.server.api.get<AccessList>('/api/v1/access');
  expect(items.filter(({ name }) => name === 'CN=billing')).toMatchObject([
    { kind: 'user', disabled: true },
    { kind: 'certificate', createdBy: id },
  ]);
});
