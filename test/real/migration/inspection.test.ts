/** `belay migrate` on each kind of source. No test here starts a copy. */
import { lookup } from 'node:dns';
import { once } from 'node:events';
import type { LookupFunction } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import type { InspectionReport } from '../../../src/api/external.ts';
import { Secret } from '../../../src/base/secret.ts';
import { connectSource } from '../../../src/migration/source/connect.ts';
import { surveySource } from '../../../src/migration/source/survey.ts';
import { startDnsServer } from '../../support/dnsServer.ts';
import { READER, ROOT, Source } from '../../support/migration/source.ts';
import { MONGODB_5, MONGODB_7 } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

let stack: Stack;
let source: Source;
beforeAll(async () => {
  stack = await Stack.start();
});
afterAll(() => stack?.stop());

async function migrate(uri: string, ...args: readonly string[]) {
  const { url, token } = stack.server;
  const child = stack.spawn(['migrate', 'orders', ...args], {
    BELAY_MIGRATE_URI: uri,
    BELAY_SERVER: url,
    BELAY_TOKEN: token,
  });
  const [out, err, [code]] = await Promise.all([
    text(child.stdout!),
    text(child.stderr!),
    once(child, 'close'),
  ]);
  if (process.env['BELAY_TEST_TRANSCRIPT']) process.stderr.write(`${out}${err}\n`);
  expect(out + err).not.toMatch(/-secret-|storedKey/);
  return { code, out, err };
}

const inspect = (connectionString: string, fields: object = {}): Promise<InspectionReport> =>
  stack.server.api.request('POST', '/api/v1/namespaces/default/inspections', {
    body: { name: 'orders', connectionString, caPem: source.caPem, saveSecrets: false, ...fields },
  });
const codes = (list: readonly { code: string }[]): string[] => list.map(({ code }) => code);
const secretsOf = (uri: string) => ({
  uri: new Secret(uri),
  caPem: new Secret(source.caPem),
  clientPem: null,
});

describe('a replica set', () => {
  beforeAll(async () => {
    source = await Source.start({ version: MONGODB_7, args: ['--setParameter', 'enableTestCommands=1'] });
    const root = await source.connect(ROOT);
    await root.db('shop').createCollection('names', { collation: { locale: 'de' } });
    await root
      .db('shop')
      .collection('orders')
      .insertMany([{ n: 1 }, { n: 2 }]);
    await root.db('scratch').collection('notes').insertOne({});
    await root.db('admin').collection('datakeys').insertOne({});
    await root.db('admin').command({
      createRole: 'auditor',
      privileges: [{ resource: { db: 'shop', collection: '' }, actions: ['find'] }],
      roles: [],
    });
    await root
      .db('shop')
      .command({ createUser: 'audit', pwd: 'audit-secret-4', roles: [{ role: 'auditor', db: 'admin' }] });
  });
  afterAll(() => source?.stop());

  test('is described, and its connection string is stored but never printed', async () => {
    const { code, out, err } = await migrate(
      source.uri(),
      '--source-ca',
      source.caFile,
      '--exclude',
      'scratch',
    );
    expect(code, err).toBe(0);
    expect(err).toMatch(/^shop +2 +2 /m);
    for (const part of [
      'the oplog, which holds',
      'left out: scratch',
      'admin.datakeys',
      'collations of shop.names',
      'cannot list',
    ])
      expect(err).toContain(part);
    expect((await stack.belay(['apply', '-f', '-', '--dry-run'], out)).out).toContain(
      'mongodb/orders created',
    );
    expect(await stack.object('secrets', 'orders-migration')).toMatchObject({
      spec: { keys: ['ca.crt', 'connectionString'] },
    });
  });

  test('visible users and roles are declared', async () => {
    const { out } = await migrate(source.uri(ROOT), '--source-ca', source.caFile);
    const [database, ...users] = parseAllDocuments(out).map((document) => document.toJS());
    expect(database.spec.security.roles).toMatchObject([{ role: 'auditor', db: 'admin' }]);
    expect(users.map(({ spec }) => spec.username).sort()).toEqual(['app', 'audit', 'reader']);
    expect(await stack.belay(['apply', '-f', '-', '--dry-run'], out)).toMatchObject({ code: 0 });
    const pods = await migrate(source.uri(), '--source-ca', source.caFile, '--kubernetes');
    expect(pods.out).toContain('mongodb.com/v1');
    expect(pods.err).toContain('--from-file=connectionString=/dev/stdin');
  });

  test('the printed command grants the missing privileges', async () => {
    const root = await source.connect(ROOT);
    const login = { user: 'few"rights', pwd: 'few-secret-5', roles: [{ role: 'read', db: 'shop' }] };
    await root.db('admin').command({ createUser: login.user, pwd: login.pwd, roles: login.roles });
    const uri = source.uri({ ...login, user: encodeURIComponent(login.user) });
    const { findings, documents } = await inspect(uri);
    expect([codes(findings), documents]).toEqual([['PrivilegeMissing'], []]);
    const [, user, roles] = /grantRolesToUser\((".*"), (\[.*\])\)$/.exec(findings[0]?.fix ?? '') ?? [];
    await root.db('admin').command({ grantRolesToUser: JSON.parse(user!), roles: JSON.parse(roles!) });
    expect((await inspect(uri)).source).toMatchObject({ feed: 'oplog', databaseCount: 2 });
    await root.db('admin').command({ revokeRolesFromUser: login.user, roles: ['clusterMonitor'] });
    expect(codes((await inspect(uri)).findings)).toEqual(
      expect.arrayContaining(['ClientsNotVisible', 'OplogNotReadable']),
    );
  });

  test('each mistake in the access gets its own message', async () => {
    const uri = source.uri();
    const cases: readonly [string, object, RegExp][] = [
      [uri.replace(READER.pwd, 'wrong'), {}, /SourceLoginFailed.*password is wrong/],
      [uri.replace(/\/\/.*@/, '//'), {}, /LoginMissing/],
      [uri, { caPem: undefined }, /TLS failed.*--source-ca/],
      [uri.replace('tls=true', 'tls=false'), { caPem: undefined }, /may require TLS/],
      [
        uri.replace('replicaSet=source', 'replicaSet=other'),
        {},
        /no host is a member of the replica set other/,
      ],
      [uri, { includeDatabases: ['Shop'] }, /no database Shop/],
    ];
    for (const [string, fields, message] of cases)
      expect.soft(JSON.stringify((await inspect(string, fields)).findings)).toMatch(message);
    const refused = await migrate(`${uri}&tlsCAFile=${source.caFile}`);
    expect(refused).toMatchObject({ code: 4, out: '', err: expect.stringContaining('names a local file') });
    expect((await inspect(`${uri}&directConnection=true`)).source?.feed).toBe('oplog');
  });

  test('mongodb+srv finds the members and the options in DNS, and implies TLS', async () => {
    const port = Number(/:(\d+)\//.exec(source.uri())?.[1]);
    const dns = await startDnsServer({
      'shop.example.test': { srv: [['db1.example.test', port]], txt: 'replicaSet=source&authSource=admin' },
    });
    onTestFinished(dns.close);
    const toLoopback: LookupFunction = (_name, options, done) => lookup('127.0.0.1', options, done);
    const connect = (options: string) =>
      connectSource(
        secretsOf(`mongodb+srv://reader:${READER.pwd}@shop.example.test/shop?${options}`),
        { lookup: toLoopback },
        dns.resolver,
      );
    // The certificate is for localhost.
    await expect(connect('')).rejects.toThrow(/TLS failed.*db1\.example\.test/);
    const client = await connect('tlsAllowInvalidHostnames=true');
    onTestFinished(() => client.close());
    expect(await client.db('shop').collection('orders').countDocuments()).toBe(2);
  });

  test('a survey ends although the source does not answer', async () => {
    const [root, client] = await Promise.all([source.connect(ROOT), connectSource(secretsOf(source.uri()))]);
    onTestFinished(() => void client.close().catch(() => undefined));
    const data = {
      failCommands: ['dbStats', 'listIndexes'],
      blockConnection: true,
      blockTimeMS: 3_600_000,
      appName: 'belay-migrate',
    };
    await root.db('admin').command({ configureFailPoint: 'failCommand', mode: 'alwaysOn', data });
    expect(await surveySource(client, {}, 10_000)).toMatchObject({
      sizes: [],
      uninspected: ['scratch', 'shop'],
    });
  });
});

test('a sharded cluster of 5.0 has a change stream without time series, and zones', async () => {
  source = await Source.start({ version: MONGODB_5, topology: 'sharded' });
  onTestFinished(() => source.stop());
  const root = await source.connect(ROOT);
  const admin = root.db('admin');
  await admin.command({ enableSharding: 'shop' });
  await admin.command({ shardCollection: 'shop.orders', key: { n: 1 } });
  await admin.command({ addShardToZone: 's0', zone: 'eu' });
  await admin.command({ updateZoneKeyRange: 'shop.orders', min: { n: 0 }, max: { n: 9 }, zone: 'eu' });
  await root.db('shop').createCollection('visits', { timeseries: { timeField: 'at' } });
  await root.db('shop').collection('visits').insertOne({ at: new Date() });
  const report = await inspect(source.uri());
  expect(report.source).toMatchObject({ topology: 'ShardedCluster', feed: 'changeStream', databaseCount: 1 });
  expect(codes(report.findings)).toEqual(expect.arrayContaining(['VersionChanges', 'RecopiedAtCutover']));
  expect(codes(report.findings)).not.toContain('InspectionIncomplete');
  expect(codes(report.notCopied)).toContain('Zones');
  expect(report.documents[0]).toMatchObject({ spec: { shardCount: 2, version: '7.0' } });
  const { out } = await migrate(
    source.uri(),
    '--source-ca',
    source.caFile,
    '--shards',
    '0',
    '--version',
    '8.0',
  );
  expect(out).toMatch(/type: ReplicaSet[\s\S]*version: "8.0"/);
});

test('a standalone server needs its writes stopped, and an index that it cannot list is a blocker', async () => {
  source = await Source.start({
    version: MONGODB_5,
    topology: 'standalone',
    args: ['--setParameter', 'enableTestCommands=1'],
  });
  onTestFinished(() => source.stop());
  const root = await source.connect(ROOT);
  await root.db('shop').collection('orders').insertOne({});
  const { code, err } = await migrate(source.uri(), '--source-ca', source.caFile);
  expect(code, err).toBe(0);
  expect(err).toContain('warning NoChangeFeed');
  expect(err).toContain('stop the writes, and start');
  // Releases before 3.4 stored any option that a driver sent.
  await root
    .db('admin')
    .command({ configureFailPoint: 'skipIndexCreateFieldNameValidation', mode: 'alwaysOn' });
  await root
    .db('shop')
    .command({ createIndexes: 'orders', indexes: [{ key: { n: 1 }, name: 'n', w: 1, safe: null }] });
  expect((await inspect(source.uri())).findings[0]).toMatchObject({
    level: 'blocker',
    code: 'CatalogUnreadable',
  });
});
