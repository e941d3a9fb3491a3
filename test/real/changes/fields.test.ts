/** Reads MongoDB spec fields back from real servers. */
import { once } from 'node:events';
import { connect } from 'node:tls';
import { type AuthMechanism, MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { serviceManager } from '../../../src/agent/core/process/launch.ts';
import { GIB } from '../../../src/base/units.ts';
import { Database, type Fields } from '../../support/database.ts';
import { MONGODB_6, MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

const maintenance = { interruption: 'Allowed' };

let stack: Stack;
beforeAll(async () => {
  stack = await Stack.start();
});
afterAll(() => stack?.stop());

async function logIn(database: Database, authMechanism: AuthMechanism): Promise<void> {
  const { connectionString, caPem } = await database.login(`${database.name}-app`);
  const client = new MongoClient(connectionString.replace(/&?authMechanism=[^&]*/, ''), {
    authMechanism,
    ca: caPem,
  });
  await client.connect().finally(() => client.close());
}

const parameter = async (database: Database, name: string): Promise<readonly unknown[]> =>
  (await database.commandOnEach({ getParameter: 1, [name]: 1 })).map((reply) => reply[name]);

const warningsOf = async (database: Database): Promise<string> =>
  ((await database.status()).warnings ?? []).join('\n');

async function oplogSizesMB(database: Database): Promise<readonly number[]> {
  const { connectionString, tls, caPem } = await database.login('clusterMonitor');
  const members = (await database.members()).filter(({ name }) => !name.includes('mongos'));
  return Promise.all(
    members.map(async (member) => {
      const url = `${connectionString.split('@')[0]}@${member.host}:${member.port}/admin`;
      const client = new MongoClient(url, { directConnection: true, ...(tls ? { tls, ca: caPem } : {}) });
      const stats = await client
        .db('local')
        .command({ collStats: 'oplog.rs' })
        .finally(() => client.close());
      return stats['maxSize'] / 2 ** 20;
    }),
  );
}

test('a removed authentication mode is refused after the restart, and a removed option before an upgrade', async () => {
  const database = await Database.create(stack, 'modes', {
    type: 'Standalone',
    version: MONGODB_6,
    maintenance,
    security: { authentication: { modes: ['SCRAM-SHA-256', 'SCRAM-SHA-1'] } },
    additionalMongodConfig: { 'storage.journal.enabled': true },
  });
  await logIn(database, 'SCRAM-SHA-1');
  await expect(database.apply({ version: MONGODB_7 })).rejects.toMatchObject({
    problems: [{ path: 'spec.additionalMongodConfig.storage.journal.enabled' }],
  });
  await database.change({ security: undefined });
  await expect(logIn(database, 'SCRAM-SHA-1')).rejects.toMatchObject({ codeName: 'MechanismUnavailable' });
  await logIn(database, 'SCRAM-SHA-256');
  expect(await warningsOf(database)).not.toContain('authentication.modes');
  await database.delete();
});

test('CFG-02 the fields of a replica set reach every member, at creation and after a change', async () => {
  const options = (sizeMB: number, hours: number): Fields => ({
    'replication.oplogSizeMB': sizeMB,
    storage: { oplogMinRetentionHours: hours, directoryPerDB: true },
    setParameter: { cursorTimeoutMillis: 123_000 },
  });
  const memberConfig = [
    { votes: 0, hidden: true, secondaryDelaySecs: 1 },
    { priority: 2.5, tags: { zone: 'a' } },
  ];
  const tls = { mode: 'preferTLS', additionalCertificateDomains: ['example.test'] };
  const database = await Database.create(stack, 'set', {
    type: 'ReplicaSet',
    version: MONGODB_7,
    featureCompatibilityVersion: '7.0',
    members: 2,
    memberConfig,
    maintenance,
    resources: { memory: '1536Mi', cpu: '2' },
    security: { tls },
    additionalMongodConfig: options(990, 1),
  });
  const expectEach = async (hours: number, cacheBytes: number): Promise<void> => {
    const status = {
      version: MONGODB_7,
      oplogTruncation: { oplogMinRetentionHours: hours },
      wiredTiger: { cache: { 'maximum bytes configured': cacheBytes } },
    };
    expect(await database.commandOnEach({ serverStatus: 1 })).toMatchObject([status, status]);
  };
  await expectEach(1, GIB / 2);
  expect((await database.replicaSetConfig()).members).toMatchObject(memberConfig);
  expect(await database.fcvs()).toEqual(['7.0']);
  expect(await oplogSizesMB(database)).toEqual([990, 990]);
  expect(await parameter(database, 'tlsMode')).toEqual(['preferTLS', 'preferTLS']);
  expect(await parameter(database, 'cursorTimeoutMillis')).toEqual([123_000, 123_000]);
  expect(await parameter(database, 'authenticationMechanisms')).toEqual([
    ['SCRAM-SHA-256'],
    ['SCRAM-SHA-256'],
  ]);
  expect((await warningsOf(database)).includes('without systemd')).toBe(serviceManager() === null);
  const { port: first = 0 } = await database.member({ name: 'set-0' });
  const socket = connect({
    host: '127.0.0.1',
    port: first,
    servername: 'set-0.example.test',
    ca: (await database.login()).caPem,
  });
  await once(socket, 'secureConnect').finally(() => socket.destroy());

  await expect(
    database.apply({ additionalMongodConfig: { 'replication.oplogSizeMB': 500 } }),
  ).rejects.toMatchObject({
    problems: ['storage.directoryPerDB', 'replication.oplogSizeMB'].map((key) => ({
      path: `spec.additionalMongodConfig.${key}`,
    })),
  });
  await database.change({
    additionalMongodConfig: options(1400, 2.5),
    resources: { memory: '2560Mi' },
    security: { tls, authentication: { modes: ['SCRAM-SHA-1', 'X509'] } },
  });
  await expectEach(2.5, GIB);
  expect(await oplogSizesMB(database)).toEqual([1400, 1400]);
  const all = ['MONGODB-X509', 'SCRAM-SHA-1', 'SCRAM-SHA-256'];
  expect(await parameter(database, 'authenticationMechanisms')).toEqual([all, all]);
  expect(await warningsOf(database)).toMatch(/SCRAM-SHA-256 stays enabled.*change that password/s);
  await stack.untilPhase('set-app', 'Ready', 'default', 'mongodbusers');
  await logIn(database, 'SCRAM-SHA-1');
  await database.delete();
});

test('CFG-02 the components of a sharded cluster get their own fields and inherit the rest', async () => {
  const options = (timeout: number, more: Fields = {}): Fields => ({
    additionalMongodConfig: { 'setParameter.cursorTimeoutMillis': timeout, ...more },
  });
  const configSrv = (sizeMB: number): Fields => ({
    ...options(100_000, {
      'replication.oplogSizeMB': sizeMB,
      'storage.wiredTiger.engineConfig.cacheSizePct': 0.1,
    }),
    storage: { size: '1Gi' },
  });
  const shard = (sizeMB: number): Fields => options(200_000, { 'replication.oplogSizeMB': sizeMB });
  const database = await Database.create(stack, 'cluster', {
    type: 'ShardedCluster',
    version: MONGODB_8,
    shardCount: 1,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
    maintenance,
    storage: { size: '2Gi' },
    resources: { memory: '1536Mi' },
    security: { authentication: { modes: ['SCRAM-SHA-256', 'X509'] } },
    configSrv: configSrv(1000),
    shard: shard(1100),
    mongos: options(300_000),
  });
  expect(await parameter(database, 'cursorTimeoutMillis')).toEqual([100_000, 200_000, 300_000]);
  expect(await parameter(database, 'authenticationMechanisms')).toEqual(
    Array(3).fill(['MONGODB-X509', 'SCRAM-SHA-256']),
  );
  expect(await database.members()).toMatchObject([{ volumeBytes: GIB }, { volumeBytes: 2 * GIB }, {}]);
  expect(await database.commandOnEach({ serverStatus: 1 }, { name: 'cluster-s0-0' })).toMatchObject([
    { wiredTiger: { cache: { 'maximum bytes configured': GIB / 2 } } },
  ]);
  await database.change({ configSrv: configSrv(1200), shard: shard(990) });
  expect(await oplogSizesMB(database)).toEqual([1200, 990]);
});
