// @module-tag changes
/**
 * Reads the effect of each row of the field table back from mongod or the pod. A row without a check fails. The fields
 * share a few databases, which run one after another, with two operator replicas.
 */

import { MongoClient, type MongoClientOptions } from 'mongodb';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { fieldRows } from '../../src/model/convert/fieldEffects.ts';
import { operatorMongodbSpec } from '../../src/model/convert/mongodbComSchema.ts';
import { seriesOf } from '../../src/model/mongodb/series.ts';
import type { Loose } from '../../src/model/schema/paths.ts';
import { schemaAt, typeName } from '../../src/model/schema/shapes.ts';
import { makeCertificate, type TestCertificate, tlsFiles } from '../support/certificates.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { setting, until } from '../support/kubernetes/kubectl.ts';
import { run } from '../support/kubernetes/tools.ts';
import { MONGODB, MONGODB_8 } from '../support/mongodb.ts';
import type { Document } from '../support/opsManager.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

const CONTAINER = 'mongodb-enterprise-database';
let belay: Installation;
let ca: TestCertificate;

/** backup.test.ts, x509.test.ts, adopt.test.ts, migration.test.ts, archive.test.ts, patches.test.ts, sites.test.ts and the operator's rollout.test.ts check these. */
const checked = new Set([
  ...['backup', 'dataSource'],
  'security.authentication.internalCluster',
  ...['adoption', 'migration', 'replicaSetName'],
  ...['deletionProtection', 'initialSync'],
  ...['maintenance.patches', 'timing'],
  'maintenance.maxParallelShards',
  ...['sites', 'replicaSetSettings'],
]);
/** A test of the rows whose paths it names. */
function field(paths: string, check: () => Promise<unknown>): void {
  for (const path of paths.split(' ')) checked.add(path);
  test(paths, check);
}

const fqdn = (name: string): string => `${name}.${belay.namespace}.svc.cluster.local`;
const get = (resource: string): Promise<Document> => belay.get(resource);
const limitsOf = async (pod: string): Promise<Loose> =>
  (await get(`pod/${pod}`)).spec.containers[0].resources.limits;
const claimOf = async (pod: string): Promise<Document> => (await get(`pvc/data-${pod}`)).spec;
const sizeOf = async (pod: string): Promise<string> => (await claimOf(pod)).resources.requests.storage;

const withResources = (resources: Loose): Loose => ({
  spec: { containers: [{ name: CONTAINER, resources }] },
});
const volume = (storage: string): Loose => ({ persistence: { single: { storage } } });
/** An option that `hello` reports without authentication. */
const sessionMinutes = (minutes: number): Loose => ({
  additionalMongodConfig: { setParameter: { localLogicalSessionTimeoutMinutes: minutes } },
});

async function hello(address: string, options: MongoClientOptions = {}): Promise<Document> {
  const client = new MongoClient(`mongodb://${address}`, {
    directConnection: true,
    serverSelectionTimeoutMS: 10_000,
    ...options,
  });
  return client
    .db('admin')
    .command({ hello: 1 })
    .finally(() => client.close());
}

/** The cache in MiB with which mongod last opened WiredTiger. */
async function cacheOf(pod: string): Promise<number> {
  const grep = ['sh', '-c', 'grep -hoE "cache_size=[0-9]+M" $(find /data -name mongod.log)'];
  return Number(/(\d+)M\s*$/.exec(await belay.kubectl('exec', pod, '--', ...grep))?.[1]);
}

async function change(name: string, spec: Loose): Promise<void> {
  await belay.patch(`mdb/${name}`, { spec });
  await belay.phase(`mdb/${name}`, 'Running');
}

const untilMessage = (name: string, pattern: RegExp): Promise<unknown> =>
  until(`the message ${pattern}`, async () => pattern.test((await get(`mdb/${name}`)).status.message ?? ''));

const remove = (...names: string[]): Promise<string> =>
  belay.kubectl('delete', 'mdb', ...names, '--timeout=120s');

beforeAll(async () => {
  ca = await makeCertificate('ca');
  const env = [{ name: 'BELAY_QUIESCE_MILLIS', value: '0' }];
  const resources = { requests: { cpu: '20m', memory: '256Mi' }, limits: { memory: '1536Mi' } };
  belay = await Installation.create('fields', {
    operator: { replicas: 2 },
    database: { podTemplate: { spec: { containers: [{ name: CONTAINER, env, resources }] } } },
  });
});

afterAll(() => belay?.remove());

describe('B2.2 B2.6 a replica set with supplied certificates', () => {
  let client: MongoClient;
  let tls: MongoClientOptions;
  const address = (): string => `${fqdn('rs-0.front')}:27100`;
  const command = (document: Loose): Promise<Document> => client.db('admin').command(document);
  const parameter = async (name: string): Promise<unknown> =>
    (await command({ getParameter: 1, [name]: 1 }))[name];
  const members = async (): Promise<Document[]> => (await command({ replSetGetConfig: 1 })).config.members;
  const certificate = async (...names: string[]): Promise<unknown> => {
    const { 'ca.crt': _, ...files } = await tlsFiles(ca, { names: [fqdn('*.front'), ...names] });
    return belay.apply(secretOf('prod-rs-cert', files));
  };
  let refusal: string;

  beforeAll(async () => {
    await certificate();
    await belay.apply(
      { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'my-ca' }, data: { 'ca-pem': ca.cert } },
      mongodb('rs', {
        topology: 'SingleCluster',
        featureCompatibilityVersion: seriesOf(MONGODB),
        members: 2,
        memberConfig: [
          { priority: '2.5', tags: { dc: 'a' } },
          { votes: 0, hidden: true, secondaryDelaySecs: 2 },
        ],
        port: 27100,
        service: 'front',
        additionalMongodConfig: { 'operationProfiling.slowOpThresholdMs': 123 },
        podSpec: {
          cpu: '1500m',
          memory: '8Gi',
          podTemplate: { metadata: { labels: { team: 'shop' } } },
          persistence: { single: { storage: '3Gi', storageClass: 'standard' } },
        },
        statefulSet: {
          metadata: { labels: { tier: 'data' } },
          spec: { template: { spec: { terminationGracePeriodSeconds: 99 } } },
        },
        dataAccess: { databases: ['catalog'] },
        security: {
          certsSecretPrefix: 'prod',
          tls: { ca: 'my-ca', additionalCertificateDomains: ['example.com'] },
          authentication: {
            enabled: true,
            modes: ['SCRAM', 'X509'],
            agents: { mode: 'SCRAM' },
            requireClientTLSAuthentication: true,
          },
          roles: [{ role: 'auditor', db: 'admin', roles: [{ role: 'read', db: 'logs' }] }],
        },
      }),
    );
    refusal = (await belay.phase('mdb/rs', 'Pending')).status?.message ?? '';
    await certificate('*.example.com');
    await belay.phase('mdb/rs', 'Running');
    const { cert, key } = await makeCertificate('app', { issuer: ca, names: ['app'] });
    tls = { tls: true, ca: ca.cert, cert, key };
    client = await belay.connect(await belay.addUser('rs'), tls);
  });

  afterAll(async () => {
    await client?.close();
    await remove('rs');
  });

  field('type topology members service port opsManager credentials', async () => {
    expect((await members()).map(({ host }) => host)).toEqual([address(), `${fqdn('rs-1.front')}:27100`]);
  });
  field('version featureCompatibilityVersion', async () => {
    expect((await command({ buildInfo: 1 })).version).toBe(MONGODB);
    expect(await parameter('featureCompatibilityVersion')).toEqual({ version: seriesOf(MONGODB) });
  });
  field('memberConfig memberConfig.priority memberConfig.tags', async () => {
    expect((await members())[0]).toMatchObject({ priority: 2.5, tags: { dc: 'a' } });
  });
  field('memberConfig.votes memberConfig.hidden memberConfig.secondaryDelaySecs', async () => {
    expect((await members())[1]).toMatchObject({ votes: 0, hidden: true, secondaryDelaySecs: 2 });
  });
  field('additionalMongodConfig', async () => {
    expect((await command({ profile: -1 })).slowms).toBe(123);
  });
  field('podSpec podSpec.cpu podSpec.memory', async () => {
    expect(await limitsOf('rs-0')).toEqual({ cpu: '1500m', memory: '8Gi' });
    expect((await command({ serverStatus: 1 })).wiredTiger.cache['maximum bytes configured']).toBe(
      3.5 * 2 ** 30,
    );
  });
  field('podSpec.podTemplate statefulSet statefulSet.metadata statefulSet.spec', async () => {
    expect(await get('pod/rs-0')).toMatchObject({
      metadata: { labels: { team: 'shop' } },
      spec: { terminationGracePeriodSeconds: 99 },
    });
    expect((await get('sts/rs')).metadata.labels.tier).toBe('data');
  });
  field('podSpec.persistence.single.storage', async () => {
    expect(await sizeOf('rs-1')).toBe('3Gi');
  });
  field('security.certsSecretPrefix security.tls.ca security.tls.additionalCertificateDomains', async () => {
    expect(refusal).toContain('lacks the host names rs-0.example.com, rs-1.example.com');
    expect((await hello(address(), { ...tls, servername: 'rs-0.example.com' })).setName).toBe('rs');
  });
  field('security.authentication.requireClientTLSAuthentication', async () => {
    await expect(hello(address(), { tls: true, ca: ca.cert })).rejects.toThrow();
    expect((await get('mdb/rs')).status.warnings?.join() ?? '').not.toContain(
      'requireClientTLSAuthentication',
    );
  });
  field('security.authentication.enabled security.authentication.modes', async () => {
    expect(await parameter('authenticationMechanisms')).toEqual(
      expect.arrayContaining(['MONGODB-X509', 'SCRAM-SHA-256']),
    );
    const anonymous = new MongoClient(`mongodb://${address()}`, tls);
    await expect(
      anonymous
        .db('shop')
        .collections()
        .finally(() => anonymous.close()),
    ).rejects.toThrow('requires authentication');
  });
  field('security.roles', async () => {
    expect((await command({ rolesInfo: 'auditor' })).roles).toMatchObject([
      { roles: [{ role: 'read', db: 'logs' }] },
    ]);
  });
  field('dataAccess', async () => {
    const privileges = async (): Promise<string> =>
      JSON.stringify([
        await command({ usersInfo: 1 }),
        await command({ rolesInfo: 1, showPrivileges: true }),
      ]);
    await expect.poll(privileges, { timeout: 60_000, interval: 1_000 }).toContain('"db":"catalog"');
  });
});

describe('B2.2 B2.6 a running member that is changed', () => {
  const internal = (): string => `${fqdn('db-0.db-svc')}:27017`;
  const external = (): string => `${fqdn('db-0-svc-external')}:27017`;
  const minutes = async (): Promise<number> => (await hello(internal())).logicalSessionTimeoutMinutes;
  const role = (): string => `${belay.namespace}-reader`;
  let secret: string;

  beforeAll(async () => {
    const spec = { role: 'reader', db: 'admin', roles: [{ role: 'read', db: 'shop' }] };
    await belay.apply(
      { apiVersion: 'mongodb.com/v1', kind: 'ClusterMongoDBRole', metadata: { name: role() }, spec },
      mongodb('db', {
        members: 1,
        security: {
          authentication: { enabled: true, modes: ['SCRAM'] },
          roleRefs: [{ kind: 'ClusterMongoDBRole', name: role() }],
        },
      }),
    );
    await belay.phase('mdb/db', 'Running');
    secret = await belay.addUser('db');
  });

  afterAll(async () => {
    await remove('db');
    await belay.kubectl('delete', 'cmdbr', role());
  });

  test("the cache follows the memory limit of the chart's pod template", async () => {
    expect(await cacheOf('db-0')).toBe(256);
  });
  field('resources', async () => {
    await change('db', { resources: { memory: '2560Mi' } });
    expect([await limitsOf('db-0'), await cacheOf('db-0')]).toEqual([{ memory: '2560Mi' }, 768]);
  });
  test('without a limit the cache follows the request', async () => {
    const podTemplate = withResources({ requests: { memory: '1792Mi' } });
    await belay.upgrade({
      database: {
        podTemplate: {
          spec: {
            containers: [
              {
                name: CONTAINER,
                env: [{ name: 'BELAY_QUIESCE_MILLIS', value: '0' }],
                resources: { requests: { cpu: '20m', memory: '256Mi' } },
              },
            ],
          },
        },
      },
    });
    // A former operator may still answer the webhook, and refuses the request with its limit.
    await expect
      .poll(() => belay.patch('mdb/db', { spec: { resources: null, podSpec: { podTemplate } } }), {
        timeout: 120_000,
        interval: 2_000,
      })
      .toContain('patched');
    await expect.poll(() => cacheOf('db-0').catch(() => 0), { timeout: 200_000, interval: 2_000 }).toBe(378);
    await belay.phase('mdb/db', 'Running');
  });
  field('security.roleRefs', async () => {
    const client = await belay.connect(secret);
    expect((await client.db('admin').command({ rolesInfo: 'reader' })).roles).toHaveLength(1);
    await client.close();
  });
  field('paused maintenance', async () => {
    await belay.patch('mdb/db', {
      spec: { paused: true, maintenance: { interruption: 'Never' }, ...sessionMinutes(35) },
    });
    await untilMessage('db', /paused/i);
    await belay.patch('mdb/db', { spec: { paused: null } });
    await untilMessage('db', /the only member/);
    expect(await minutes()).toBe(30);
    await change('db', { maintenance: null });
    expect(await minutes()).toBe(35);
  });
  field('acceptLoss', async () => {
    await change('db', { deletionProtection: true });
    await expect(change('db', { deletionProtection: null })).rejects.toThrow('loses the protection');
    await change('db', { deletionProtection: null, acceptLoss: ['protection'] });
  });
  field('security.tls.mode', async () => {
    const names = [fqdn('db-0.db-svc'), fqdn('db-0-svc-external')];
    await belay.apply(secretOf('db-cert', await tlsFiles(ca, { names })));
    await change('db', { security: { tls: { mode: 'preferTLS' } } });
    for (const options of [{}, { tls: true, ca: ca.cert }])
      expect((await hello(internal(), options)).setName).toBe('db');
  });
  field('security.tls.enabled', async () => {
    await change('db', { security: { tls: { mode: null, enabled: true } } });
    await (await belay.connect(secret, { srv: true, ca: ca.cert })).close();
    await expect(hello(internal())).rejects.toThrow();
  });
  field('connectivity externalAccess externalAccess.externalService', async () => {
    await change('db', {
      externalAccess: { externalService: { spec: { type: 'ClusterIP' } } },
      connectivity: { replicaSetHorizons: [{ outside: external() }] },
    });
    expect((await hello(internal(), { tls: true, ca: ca.cert })).hosts).toEqual([internal()]);
    const uri = await until(
      'the horizon in the Secret',
      async () => (await belay.secret(secret))['connectionString.horizon.outside'],
    );
    const client = new MongoClient(uri, { ca: ca.cert });
    expect(
      (
        await client
          .db('admin')
          .command({ hello: 1 })
          .finally(() => client.close())
      ).hosts,
    ).toEqual([external()]);
  });
  field('suspend', async () => {
    await belay.patch('mdb/db', { spec: { suspend: true } });
    await until('mongod to stop', () =>
      hello(internal(), { tls: true, ca: ca.cert }).then(
        () => false,
        () => true,
      ),
    );
    expect((await get('pod/db-0')).status.phase).toBe('Running');
  });
});

describe('B2.3 B5.1 a sharded cluster that the standby operator deploys', () => {
  const member = (pod: string): Promise<Document> =>
    hello(fqdn(`${pod}.events-${pod.includes('config') ? 'cs' : 'sh'}`));
  const tagged = (tier: string): Loose[] => [{ tags: { tier } }];

  beforeAll(async () => {
    const holder = String((await get('lease/belay-operator')).spec.holderIdentity);
    await belay.kubectl('delete', 'pod', holder.replace(/_.*/, ''), '--ignore-not-found');
    await belay.apply(
      mongodb('events', {
        type: 'ShardedCluster',
        shardCount: 2,
        mongodsPerShardCount: 1,
        configServerCount: 1,
        mongosCount: 1,
        storage: { size: '4Gi' },
        shard: { ...sessionMinutes(40), memberConfig: tagged('cold') },
        configSrv: { ...sessionMinutes(50), memberConfig: tagged('meta') },
        mongos: sessionMinutes(55),
        shardPodSpec: { memory: '1536Mi', cpu: 2 },
        shardSpecificPodSpec: [{ memory: '2Gi' }],
        configSrvPodSpec: { podTemplate: withResources({ limits: { memory: '2560Mi' } }) },
        mongosPodSpec: {
          cpu: '1500m',
          memory: '1Gi',
          podTemplate: { metadata: { labels: { role: 'router' } } },
        },
        shardOverrides: [
          {
            shardNames: ['events-1'],
            members: 2,
            memberConfig: [...tagged('hot'), { votes: 0, priority: '0' }],
            ...sessionMinutes(45),
            podSpec: volume('2Gi'),
            statefulSet: { spec: { template: withResources({ limits: { memory: '3Gi' } }) } },
          },
        ],
      }),
    );
    await belay.phase('mdb/events', 'Running', 500_000);
  });

  afterAll(() => remove('events'));

  field('shardCount mongodsPerShardCount configServerCount mongosCount', async () => {
    const pods = await belay.kubectl(
      'get',
      'pods',
      '-o',
      'name',
      '-l',
      'mongodb.com/v1.mongodbResourceOwner=events',
    );
    expect(pods.trim().split('\n')).toEqual(
      ['0-0', '1-0', '1-1', 'config-0', 'mongos-0'].map((pod) => `pod/events-${pod}`),
    );
  });
  field('shard.additionalMongodConfig shard.memberConfig', async () => {
    expect(await member('events-0-0')).toMatchObject({
      tags: { tier: 'cold' },
      logicalSessionTimeoutMinutes: 40,
    });
  });
  field('configSrv.additionalMongodConfig configSrv.memberConfig', async () => {
    expect(await member('events-config-0')).toMatchObject({
      tags: { tier: 'meta' },
      logicalSessionTimeoutMinutes: 50,
    });
  });
  field('mongos.additionalMongodConfig', async () => {
    expect((await hello(fqdn('events-mongos-0.events-svc'))).logicalSessionTimeoutMinutes).toBe(55);
  });
  field(
    'shardOverrides.shardNames shardOverrides.members shardOverrides.memberConfig shardOverrides.additionalMongodConfig',
    async () => {
      expect(await member('events-1-0')).toMatchObject({
        tags: { tier: 'hot' },
        logicalSessionTimeoutMinutes: 45,
        passives: [`${fqdn('events-1-1.events-sh')}:27017`],
      });
    },
  );
  field('shardPodSpec shardSpecificPodSpec configSrvPodSpec shardOverrides.statefulSet', async () => {
    expect(await limitsOf('events-0-0')).toEqual({ cpu: '2', memory: '2Gi' });
    expect(await Promise.all(['events-0-0', 'events-config-0', 'events-1-1'].map(cacheOf))).toEqual([
      512, 768, 1024,
    ]);
  });
  field('mongosPodSpec mongosPodSpec.cpu mongosPodSpec.memory mongosPodSpec.podTemplate', async () => {
    expect(await limitsOf('events-mongos-0')).toEqual({ cpu: '1500m', memory: '1Gi' });
    expect((await get('pod/events-mongos-0')).metadata.labels.role).toBe('router');
  });
  field('storage shardOverrides.podSpec', async () => {
    expect(await Promise.all(['events-0-0', 'events-1-1'].map(sizeOf))).toEqual(['4Gi', '2Gi']);
  });
});

describe('pods that this cluster cannot run', () => {
  const podTemplate = { spec: { nodeSelector: { 'belay.dev/absent': 'true' } } };
  const labelSelector = { matchLabels: { disk: 'ssd' } };
  const hostnameOf = async (pod: string): Promise<string> =>
    (await get(`pod/${pod}`)).spec.containers[0].env.find(({ name }: Document) => name === 'BELAY_HOSTNAME')
      .value;

  beforeAll(async () => {
    await belay.apply(
      mongodb('claims', {
        members: 1,
        clusterDomain: 'other.test',
        maintenance: { evictAfter: '7m' },
        statefulSet: { spec: { serviceName: 'named' } },
        podSpec: {
          podTemplate,
          persistence: { multiple: { data: { storage: '7Gi', storageClass: 'fast', labelSelector } } },
        },
      }),
      mongodb('memory', {
        type: 'Standalone',
        opsManager: undefined,
        cloudManager: { configMapRef: { name: 'belay-project' } },
        persistent: false,
        externalAccess: { externalDomain: 'example.com', externalService: { spec: { type: 'ClusterIP' } } },
        podSpec: { podTemplate },
      }),
    );
    await belay.kubectl('wait', '--for=create', 'pod/claims-0', '--timeout=120s');
    await belay.kubectl('wait', '--for=create', 'pod/memory-0', '--timeout=120s');
  });

  afterAll(() => remove('claims', 'memory'));

  field('clusterDomain statefulSet.spec.serviceName', async () => {
    expect(await hostnameOf('claims-0')).toBe(`$(POD_NAME).named.${belay.namespace}.svc.other.test`);
    expect((await get('pod/claims-0')).spec.subdomain).toBe('named');
  });
  field(
    'podSpec.persistence.multiple.data podSpec.persistence.single.storageClass podSpec.persistence.single.labelSelector',
    async () => {
      expect(await claimOf('claims-0')).toMatchObject({
        resources: { requests: { storage: '7Gi' } },
        storageClassName: 'fast',
        selector: labelSelector,
      });
    },
  );
  field('maintenance.evictAfter', async () => {
    expect((await get('pod/claims-0')).spec.tolerations).toContainEqual(
      expect.objectContaining({ key: 'node.kubernetes.io/unreachable', tolerationSeconds: 420 }),
    );
  });
  field('cloudManager externalAccess.externalDomain persistent', async () => {
    expect(await hostnameOf('memory-0')).toBe('$(POD_NAME).example.com');
    expect((await get('pod/memory-0')).spec.volumes).toContainEqual({ name: 'data', emptyDir: {} });
  });
});

describe('B1.4 the webhook', () => {
  /** What kubectl prints for a dry run. */
  async function admission(spec: Loose): Promise<string> {
    const apply = 'kubectl --kubeconfig "$0" -n "$1" apply --dry-run=server -f - 2>&1 || true';
    return run('sh', ['-c', apply, setting('BELAY_TEST_KUBECONFIG'), belay.namespace], {
      input: JSON.stringify(mongodb('dry', spec)),
    });
  }

  const SAMPLES: Readonly<Record<string, unknown>> = {
    logLevel: 'DEBUG',
    prometheus: { username: 'a', passwordSecretRef: { name: 'a' } },
    agents: { mode: 'SCRAM' },
  };

  /** A sharded spec that sets the field, and the path by which messages name it. */
  function withField(path: string): readonly [Loose, string] {
    const spec: Document = {
      type: 'ShardedCluster',
      shardCount: 1,
      mongodsPerShardCount: 3,
      configServerCount: 3,
      mongosCount: 2,
      shardOverrides: [{ shardNames: ['dry-0'] }],
      security: { authentication: { enabled: true, modes: ['SCRAM'] } },
    };
    const keys = path.split('.');
    let [section, shown] = [spec, 'spec'];
    for (const [i, key] of keys.entries()) {
      const schema = schemaAt(operatorMongodbSpec, keys.slice(0, i + 1));
      const type = schema === undefined ? '' : typeName(schema);
      const isList = type.startsWith('list');
      section[key] ??= SAMPLES[key] ?? (isList ? [{}] : type === 'true or false' ? true : {});
      section = isList ? section[key][0] : section[key];
      shown += `.${key}${isList && i < keys.length - 1 ? '[0]' : ''}`;
    }
    return [spec, shown];
  }

  for (const { path, effects } of fieldRows().filter(({ effects }) => effects.kubernetes.kind !== 'applied'))
    field(path, async () => {
      const [spec, shown] = withField(path);
      const output = await admission(spec);
      expect(output).toContain(`${shown}: ${effects.kubernetes.text}`);
      expect(output).toContain(effects.kubernetes.kind === 'refused' ? 'denied the request' : 'created');
    });

  test.each([
    [{ featureCompatibilityVersion: '4.0' }, /denied.*cannot run with feature compatibility version 4.0/],
    [{ version: MONGODB_8, featureCompatibilityVersion: '7.0' }, /denied.*a new database starts with/],
    [{ externalAccess: {} }, /Warning: spec.externalAccess: members advertise only their internal names/],
    [{ members: 1 }, /Warning: .*drain/],
  ])('answers %j with %s', async (spec, expected) => {
    expect(await admission(spec)).toMatch(expected);
  });
});

test('every row of the field table has a check', () => {
  expect([...checked].sort()).toEqual(
    fieldRows()
      .map(({ path }) => path)
      .sort(),
  );
});
