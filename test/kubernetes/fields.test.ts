/** Optional fields of a MongoDB, observed on the servers. Two operator replicas run. */
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { makeCertificate, tlsFiles } from '../support/certificates.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

let belay: Installation;

const fqdn = (name: string): string => `${name}.${belay.namespace}.svc.cluster.local`;

async function hello(
  address: string,
  options: { readonly tls?: true; readonly ca?: string } = {},
): Promise<unknown> {
  const client = new MongoClient(`mongodb://${address}`, { directConnection: true, ...options });
  return client
    .db('admin')
    .command({ hello: 1 })
    .finally(() => client.close());
}

beforeAll(async () => {
  belay = await Installation.create('fields', { operator: { replicas: 2 } });
});

afterAll(() => belay?.remove());

test('B2.2 B2.6 a running replica set gets TLS, an external Service and a horizon', async () => {
  await belay.apply(
    mongodb('db', { members: 1, service: 'front', additionalMongodConfig: { net: { port: 27100 } } }),
  );
  await belay.phase('mdb/db', 'Running');
  const secret = await belay.addUser('db');
  const [internal, external] = [fqdn('db-0.front'), fqdn('db-0-svc-external')];
  const ca = await makeCertificate('ca');
  await belay.apply(secretOf('prod-db-cert', await tlsFiles(ca, { names: [internal, external] })));
  await belay.patch('mdb/db', {
    spec: {
      security: { certsSecretPrefix: 'prod' },
      externalAccess: { externalService: { spec: { type: 'ClusterIP' } } },
      connectivity: { replicaSetHorizons: [{ outside: `${external}:27100` }] },
    },
  });
  await belay.phase('mdb/db', 'Running');
  for (const host of [internal, external])
    expect(await hello(`${host}:27100`, { tls: true, ca: ca.cert })).toMatchObject({
      hosts: [`${host}:27100`],
    });
  await (await belay.connect(secret, { srv: true, ca: ca.cert })).close();
  await belay.kubectl('delete', 'mdb/db', '--timeout=100s');
});

test('B2.3 B5.1 the standby takes over and applies shardOverrides and memberConfig', async () => {
  const holder = String((await belay.get('lease/belay-operator')).spec?.['holderIdentity']);
  await belay.kubectl('delete', 'pod', holder.replace(/_.*/, ''));
  const override = {
    shardNames: ['events-1'],
    members: 2,
    memberConfig: [{ tags: { tier: 'hot' } }, { votes: 0, priority: '0' }],
    additionalMongodConfig: { setParameter: { localLogicalSessionTimeoutMinutes: 45 } },
    podSpec: { persistence: { single: { storage: '2Gi' } } },
  };
  const counts = { shardCount: 2, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 1 };
  await belay.apply(
    mongodb('events', {
      type: 'ShardedCluster',
      ...counts,
      memberConfig: [{ tags: { tier: 'cold' } }],
      shardOverrides: [override],
    }),
  );
  await belay.phase('mdb/events', 'Running');
  expect(await hello(fqdn('events-0-0.events-sh'))).toMatchObject({
    tags: { tier: 'cold' },
    logicalSessionTimeoutMinutes: 30,
  });
  expect(await hello(fqdn('events-1-0.events-sh'))).toMatchObject({
    tags: { tier: 'hot' },
    logicalSessionTimeoutMinutes: 45,
    passives: [`${fqdn('events-1-1.events-sh')}:27017`],
  });
  expect((await belay.get('pvc/data-events-1-1')).spec).toMatchObject({
    resources: { requests: { storage: '2Gi' } },
  });
});
