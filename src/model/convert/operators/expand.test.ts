import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { formatPath, type Loose, splitPath, valueAt } from '../../schema/paths.ts';
import { validate } from '../../validate.ts';
import { type Expansion, expandResource } from './expand.ts';

const COMMUNITY: Loose = parse(`
apiVersion: mongodbcommunity.mongodb.com/v1
kind: MongoDBCommunity
metadata: {name: a}
spec:
  type: ReplicaSet
  version: 8.0.4
  members: 3
  arbiters: 0
  memberConfig: [{votes: 1, priority: "2.5", tags: {dc: east}}]
  replicaSetHorizons: [{out: a.example.com}, {out: b.example.com}, {out: c.example.com}]
  additionalMongodConfig: {net: {port: 30000}, systemLog.verbosity: 1, storage.dbPath: /data}
  security:
    tls: {enabled: true, optional: true, certificateKeySecretRef: {name: prod-a-cert}, caCertificateSecretRef: {name: ca}}
    authentication: {modes: [SCRAM, X509], ignoreUnknownUsers: true}
    roles: [{role: r, db: admin, privileges: [{resource: {cluster: true}, actions: [top]}], roles: [{name: read, db: b}]}]
  users:
    - {name: app, passwordSecretRef: {name: pw, key: k}, roles: [{name: r, db: admin}], connectionStringSecretName: uri}
    - {name: "CN=App", db: $external, roles: [{name: r, db: admin}]}
  statefulSet:
    spec:
      template: {spec: {containers: [{name: mongodb-agent}, {name: mongod, resources: {limits: {cpu: 2}, requests: {cpu: 2, memory: 2Gi}}}]}}
      volumeClaimTemplates: [{metadata: {name: data-volume}, spec: {resources: {requests: {storage: 20Gi}}}}]
`);

const PERCONA: Loose = parse(`
apiVersion: psmdb.percona.com/v1
kind: PerconaServerMongoDB
metadata: {name: a}
spec:
  image: registry.example.com:5000/psmdb:7.0.18-11
  pause: false
  tls: {mode: requireTLS, allowInvalidCertificates: false}
  secrets: {ssl: prod-a-cert}
  users: [{name: app, db: b, passwordSecretRef: {name: pw}, roles: [{name: read, db: b}]}]
  roles: [{role: r, db: admin, roles: [{role: read, db: b}]}]
  replsets:
    - name: rs0
      size: 3
      configuration: "{systemLog: {verbosity: 1}, security: {enableEncryption: false}}"
      storage: {engine: wiredTiger, directoryPerDB: true}
      hidden: {enabled: true, size: 1}
      nonvoting: {enabled: true, size: 1}
      replsetOverrides: {a-rs0-1: {priority: 3, tags: {dc: east}, host: x}}
      expose: {enabled: true, type: LoadBalancer, loadBalancerSourceRanges: [203.0.113.0/24]}
      resources: {limits: {memory: 4G}}
      volumeSpec: {persistentVolumeClaim: {resources: {requests: {storage: 20Gi}}}}
  backup:
    enabled: true
    storages:
      s3: {main: true, type: s3, s3: {bucket: backups/team, prefix: db, credentialsSecret: keys, serverSideEncryption: {sseAlgorithm: AES256}}}
      minio: {type: minio, minio: {bucket: backups, endpointUrl: "s3.example.com:9000", secure: true}}
      blob: {type: azure, azure: {container: c}}
    tasks:
      - {name: daily, enabled: true, schedule: 0 1 * * *, keep: 3, storageName: minio, compressionType: zstd}
      - {name: weekly, enabled: true, schedule: 0 1 * * 0, retention: {type: count, count: 2, deleteFromStorage: false}}
      - {name: never, enabled: false, schedule: 0 1 * * 1}
    pitr: {enabled: true, oplogSpanMin: 0.5, oplogOnly: false, compressionType: zstd}
`);

type Path = readonly (string | number)[];

function edit(document: Loose, at: Path | string, value: unknown): Loose {
  const [copy, path] = [structuredClone(document), typeof at === 'string' ? splitPath(at) : at];
  const parent = valueAt(copy, path.slice(0, -1));
  if (typeof parent === 'object' && parent !== null) Object.assign(parent, { [path.at(-1) ?? '']: value });
  return copy;
}

const configuration = 'security: {enableEncryption: false}';
const SHARDED = edit(
  edit(PERCONA, 'spec.replsets[1]', { name: 'rs1', size: 3, configuration }),
  'spec.sharding',
  {
    enabled: true,
    balancer: { enabled: true },
    configsvrReplSet: { size: 3, configuration },
    mongos: { size: 2, setParameter: { cursorTimeoutMillis: 1000 } },
  },
);

const refusals = ({ problems, documents }: Expansion): readonly string[] => [
  ...problems.map(({ path }) => path),
  ...documents.flatMap(({ value, origin }) => validate(value).problems.map(({ path }) => origin(path))),
];

function specsOf(resource: Loose): readonly unknown[] {
  const expansion = expandResource(resource);
  expect(refusals(expansion)).toEqual([]);
  return expansion.documents.map(({ value }) => value['spec']);
}

test('B1.3 a MongoDBCommunity becomes a database and its users', () => {
  expect(specsOf(COMMUNITY)).toMatchObject([
    {
      version: '8.0',
      port: 30_000,
      memberConfig: [{ priority: 2.5 }, {}, {}],
      resources: { cpu: '2', memory: '2Gi' },
      storage: { size: '20Gi' },
      security: {
        tls: { mode: 'preferTLS', certsSecretPrefix: 'prod', ca: 'ca' },
        roles: [{ roles: [{ role: 'read' }] }],
      },
    },
    { username: 'app', db: 'admin', passwordSecretKeyRef: { name: 'pw', key: 'k' } },
    { username: 'CN=App', db: '$external' },
  ]);
});

test('B1.3 a PerconaServerMongoDB becomes storages, a database and its users', () => {
  expect(specsOf(PERCONA)).toMatchObject([
    { bucket: 'backups', prefix: 'team/db', credentialsSecretRef: { accessKeyIdKey: 'AWS_ACCESS_KEY_ID' } },
    { endpointUrl: 'https://s3.example.com:9000' },
    {
      version: '7.0',
      members: 5,
      memberConfig: [
        { priority: 2 },
        { priority: 3 },
        { priority: 2 },
        { hidden: true, votes: 0 },
        { votes: 0 },
      ],
      additionalMongodConfig: { 'systemLog.verbosity': 1, 'storage.directoryPerDB': true },
      exposure: { cidrs: ['203.0.113.0/24'] },
      backup: {
        storage: 'a-s3',
        compression: 'zstd',
        schedules: [{ keep: 3, storage: 'a-minio' }, { keep: 10_000 }],
        pitr: { enabled: true, oplogSpan: '30s' },
      },
    },
    { username: 'app', db: 'b' },
  ]);
  expect(specsOf(SHARDED)[2]).toMatchObject({
    shardCount: 2,
    shardOverrides: [{ members: 5 }, { members: 3 }],
  });
  const splitHorizons = { 'a-rs0-0': { out: 'a.example.com' } };
  expect(
    specsOf(edit(PERCONA, 'spec.replsets', [{ name: 'rs0', size: 1, splitHorizons, configuration }]))[2],
  ).toMatchObject({ connectivity: { replicaSetHorizons: [{ out: 'a.example.com' }] } });
});

test.each([
  ['spec.arbiters', 1, COMMUNITY],
  ['spec.version', '4.4.0', COMMUNITY],
  ['spec.security.tls.enabled', 'true', COMMUNITY],
  ['spec.users[0].name', 'clusterAdmin', COMMUNITY],
  ['spec.users[1]', { name: 'app' }, COMMUNITY],
  ['spec.image', 'psmdb:latest', PERCONA],
  ['spec.replsets[0].configuration', 'a: [', PERCONA],
  ['spec.replsets[0].configuration', undefined, PERCONA],
  ['spec.sharding.configsvrReplSet.configuration', 'systemLog: {quiet: true}', SHARDED],
  ['spec.replsets[0].externalNodes', [{ host: 'x' }], PERCONA],
  ['spec.backup.tasks[1].type', 'incremental', PERCONA],
  ['spec.backup.storages.minio', { type: 'gcs' }, PERCONA],
  ['spec.backup.storages.s3.s3.serverSideEncryption.sseCustomerKey', 'key', PERCONA],
])('an unusable %s is refused at its own path', (path, value, base) => {
  expect(refusals(expandResource(edit(base, path, value)))).toEqual([path]);
});

function pathsIn(value: unknown, path: Path): readonly Path[] {
  if (typeof value !== 'object' || value === null) return [path];
  return [
    path,
    ...Object.entries(value).flatMap(([key, item]) =>
      pathsIn(item, [...path, Array.isArray(value) ? Number(key) : key]),
    ),
  ];
}

function otherValue(value: unknown): unknown {
  if (typeof value === 'boolean') return !value;
  return typeof value === 'number' ? value + 1 : `x${value}`;
}

/** The leaves that can change without a different result, an error or a warning about them. */
function droppedLeaves(resource: Loose): readonly string[] {
  const before = expandResource(resource);
  if (before.problems.length > 0) return [];
  const values = ({ documents }: Expansion): unknown => documents.map(({ value }) => value);
  return pathsIn(resource['spec'], ['spec'])
    .filter((path) => {
      const value = valueAt(resource, path);
      const covering = path.map((_, i) => formatPath(path.slice(0, i + 1))).slice(1);
      const warns = ({ warnings }: Expansion): boolean =>
        warnings.some((warning) => covering.includes(warning.path));
      if (typeof value === 'object' || warns(before)) return false;
      const after = expandResource(edit(resource, path, otherValue(value)));
      return !warns(after) && isDeepStrictEqual(values(before), values(after));
    })
    .map(formatPath);
}

test.each([
  ['MongoDBCommunity', COMMUNITY],
  ['Percona replica set', PERCONA],
  ['Percona sharded cluster', SHARDED],
])('B1.3 no leaf of a %s is silently dropped', { timeout: 120_000 }, async (_, base) => {
  const paths = pathsIn(base['spec'], ['spec']);
  const change = fc.tuple(fc.constantFrom(...paths), fc.constantFrom('remove', 'alter'));
  const apply = (resource: Loose, [path, how]: readonly [Path, string]): Loose => {
    const value = valueAt(resource, path);
    if (how === 'remove') return edit(resource, path, null);
    if (Array.isArray(value)) return edit(resource, path, value.toReversed());
    return typeof value === 'object'
      ? edit(resource, [...path, 'unknown'], { leaf: 1 })
      : edit(resource, path, otherValue(value));
  };
  await fc.assert(
    fc.property(fc.array(change, { minLength: 1, maxLength: 4 }), (changes) => {
      expect(droppedLeaves(changes.reduce(apply, base))).toEqual([]);
    }),
    { seed: 15, numRuns: 30, examples: [[[]]], endOnFailure: true },
  );
  for (const path of paths)
    for (const value of ['x', [null], { toString: 1 }])
      expect(() => expandResource(edit(base, path, value))).not.toThrow();
});
