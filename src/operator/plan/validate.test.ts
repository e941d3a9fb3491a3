import { expect, test } from 'vitest';
import { makeCertificate, tlsFiles } from '../../../test/support/certificates.ts';
import { database, object, resourceOf, SHARDED } from '../../../test/support/operator.ts';
import { operatorMongodbSpec } from '../../model/convert/mongodbComSchema.ts';
import { certificateProblem } from './certificates.ts';
import { check } from './validate.ts';

const paths = (found: readonly { readonly path: string }[]): readonly string[] =>
  found.map(({ path }) => path).toSorted();

test('B1.2 B1.4 OPS-04 reports every problem with its path', () => {
  const spec = {
    members: 4,
    arbiters: 1,
    credentials: 'other/key',
    opsManager: null,
    podSpec: { persistence: { single: { storage: 'much' } } },
  };
  expect(paths(check(resourceOf(spec)).problems)).toEqual([
    'spec.arbiters',
    'spec.credentials',
    'spec.members',
    'spec.opsManager.configMapRef.name',
    'spec.podSpec.persistence.single.storage',
  ]);
  expect(
    paths(
      check(resourceOf({ ...SHARDED, shardOverrides: [{ shardNames: ['db-0', 'db-2', 'db-0'] }] })).problems,
    ),
  ).toEqual(['spec.shardOverrides[0].shardNames[1]', 'spec.shardOverrides[0].shardNames[2]']);
});

test('does not warn about the fields that it implements', () => {
  const spec = {
    service: 'front',
    clusterDomain: 'k8s.local',
    topology: 'SingleCluster',
    featureCompatibilityVersion: '7.0',
    externalAccess: { externalDomain: 'example.com' },
    podSpec: { podTemplate: { spec: { nodeSelector: { disk: 'ssd' } } } },
    security: {
      certsSecretPrefix: 'prod',
      tls: { enabled: true, ca: 'ca' },
      authentication: { requireClientTLSAuthentication: true },
      roleRefs: [{ kind: 'ClusterMongoDBRole', name: 'r' }],
    },
  };
  expect(check(resourceOf(spec))).toMatchObject({ problems: [], warnings: [] });
});

test('warns about every field without effect', () => {
  const spec = {
    memebers: 5,
    logLevel: 'DEBUG',
    placement: {},
    shardPodSpec: {},
    statefulSet: { spec: { replicas: 1 } },
    podSpec: {
      persistence: { multiple: { logs: {} } },
      podTemplate: { affinity: {}, spec: { containers: [{ name: 'mongodb-agent' }] } },
    },
  };
  expect(paths(check(resourceOf(spec)).warnings)).toEqual([
    'spec.logLevel',
    'spec.memebers',
    'spec.placement',
    'spec.podSpec.persistence.multiple.logs',
    'spec.podSpec.podTemplate.affinity',
    'spec.podSpec.podTemplate.spec.containers[0]',
    'spec.shardPodSpec',
    'spec.statefulSet.spec.replicas',
  ]);
});

test('names each quantity that Kubernetes would refuse', () => {
  const resources = { limits: { cpu: 0.5, memory: '700MB' }, requests: { cpu: '250m', memory: '129e6' } };
  const template = { spec: { containers: [{ name: 'mongodb-enterprise-database', resources }] } };
  const spec = {
    ...SHARDED,
    podSpec: { podTemplate: template },
    mongosPodSpec: { cpu: '2 cores', memory: '1.5Gi' },
    shardOverrides: [{ shardNames: ['db-0'], statefulSet: { spec: { template } } }],
  };
  expect(paths(check(resourceOf(spec)).problems)).toEqual([
    'spec.mongosPodSpec.cpu',
    'spec.podSpec.podTemplate.spec.containers[0].resources.limits.memory',
    'spec.shardOverrides[0].statefulSet.spec.template.spec.containers[0].resources.limits.memory',
  ]);
});

test('a Restore needs neither a backup nor a point in time', () => {
  const problems = (spec: object) =>
    paths(check(object('Restore', 'x', { spec: { mongodbResourceRef: { name: 'db' }, ...spec } })).problems);
  expect(problems({})).toEqual([]);
  expect(problems({ pointInTime: '2026-01-01T00:00:00Z' })).toEqual([]);
});

test('refuses the hosts of a restore drill', () => {
  const backup = { storage: 's3', drill: { cron: '0 4 * * sun', hosts: ['db1'] } };
  expect(paths(check(resourceOf({ backup })).problems)).toEqual(['spec.backup.drill.hosts']);
});

test.each([
  [{ featureCompatibilityVersion: '4.0' }, 'spec.featureCompatibilityVersion'],
  [{ featureCompatibilityVersion: '8.3' }, 'spec.featureCompatibilityVersion'],
  [{ maintenance: { autoReplaceAfter: '1h' } }, 'spec.maintenance.autoReplaceAfter'],
  [{ timing: { shutdownTimeout: '1h' } }, 'spec.timing.shutdownTimeout'],
  [{ resources: { memory: '8' } }, 'spec.resources.memory'],
  [{ podSpec: { memory: '512m' } }, 'spec.podSpec.memory'],
  [{ statefulSet: { spec: { serviceName: 'Front' } } }, 'spec.statefulSet.spec.serviceName'],
  [
    { security: { authentication: { requireClientTLSAuthentication: true } } },
    'spec.security.authentication.requireClientTLSAuthentication',
  ],
])('refuses %j, which could not run', (spec, path) => {
  expect(paths(check(resourceOf(spec)).problems)).toEqual([path]);
});

test.each([
  [{}, ['spec.externalAccess']],
  [{ type: 'Standalone', members: null }, ['spec.externalAccess']],
  [SHARDED, []],
  [
    {
      members: 1,
      security: { tls: { enabled: true } },
      connectivity: { replicaSetHorizons: [{ out: 'a.test:1' }] },
    },
    [],
  ],
])('external access to %j warns at %j', (spec, expected) => {
  expect(paths(check(resourceOf({ ...spec, externalAccess: {} })).warnings)).toEqual(expected);
});

test('the warnings depend on the server of the project', () => {
  const resource = resourceOf({
    version: '8.0.4-ent',
    paused: true,
    agent: { logLevel: 'DEBUG' },
    security: { authentication: null },
    podSpec: { podTemplate: { spec: { initContainers: [{ name: 'mongodb-kubernetes-init-database' }] } } },
  });
  expect(paths(check(resource).warnings)).toEqual([
    'spec.agent',
    'spec.podSpec.podTemplate.spec.initContainers[0]',
    'spec.security.authentication',
    'spec.version',
  ]);
  const status = { projectId: 'p', link: 'https://om.test/v2/p' };
  expect(check({ ...resource, status }).warnings).toEqual([
    { path: 'spec.paused', message: 'has no effect with Ops Manager' },
    { path: 'spec.agent', message: expect.stringContaining('does not pass it to Ops Manager') },
  ]);
});

test('warns about backups that are stored in the pod', () => {
  const warns = (path: string): boolean =>
    check(object('BackupStorage', 'x', { spec: { type: 'Filesystem', path } })).warnings.some(({ message }) =>
      message.includes('lost with the pod'),
    );
  expect(['/tmp/backups', '/data', '/database-backups'].map(warns)).toEqual([true, true, false]);
});

test('a value of the wrong type in any field is reported', () => {
  for (const field of Object.keys(operatorMongodbSpec.shape))
    for (const value of [-1.5, [[null]]]) {
      const { problems, warnings } = check(resourceOf({ ...SHARDED, [field]: value }));
      expect(paths([...problems, ...warnings]).join(), field).toContain(`spec.${field}`);
    }
});

test.each([
  [
    'ClusterMongoDBRole',
    { role: 'r', db: 'admin', privileges: [{ actions: [], resource: { cluster: true } }] },
    'spec.privileges[0].actions',
  ],
  ['MongoDBUser', { username: 'app', mongodbResourceRef: { name: 'db' } }, 'spec.passwordSecretKeyRef'],
  ['Backup', { mongodbResourceRef: { name: 'db', namespace: 'other' } }, 'spec.mongodbResourceRef.namespace'],
  [
    'Restore',
    { mongodbResourceRef: { name: 'db' }, backup: 'b', backupNamespace: 'other' },
    'spec.backupNamespace',
  ],
] as const)('refuses a %s with %j', (kind, spec, path) => {
  expect(new Set(paths(check(object(kind, 'x', { spec })).problems))).toEqual(new Set([path]));
});

test('B2.2 names the certificate Secret and what it lacks', async () => {
  const db = database({ ...SHARDED, security: { certsSecretPrefix: 'prod' } });
  const ca = await makeCertificate('ca');
  const files = await tlsFiles(ca, {
    names: ['*.db-sh.shop.svc.cluster.local', 'db-mongos-0.db-svc.shop.svc.cluster.local'],
  });
  const problem = (group: number, data?: Record<string, string>) =>
    certificateProblem(db, db.groups[group]!, data);
  expect(problem(0)).toMatch(/'prod-db-config-cert'.*does not exist.*db-config-2\.db-cs/);
  expect(problem(1, files)).toBeUndefined();
  expect(problem(2, { ...files, 'tls.key': ca.key })).toMatch(/'prod-db-1-cert'.*does not match/);
  expect(problem(2, {})).toContain('must be a PEM certificate');
  expect(problem(3, files)).toMatch(/'prod-db-mongos-cert'.*lacks the host names db-mongos-1\.db-svc[^,]*$/);
});
