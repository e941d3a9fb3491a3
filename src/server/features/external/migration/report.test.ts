import { expect, test } from 'vitest';
import type { InspectionReport } from '../../../../api/external.ts';
import { GIB, HOUR, MINUTE } from '../../../../base/units.ts';
import type { DatabaseSize } from '../../../../migration/source/contents.ts';
import type { SourceSurvey } from '../../../../migration/source/survey.ts';
import { validate } from '../../../../model/index.ts';
import type { Manifest } from '../../../../operator/plan/objects.ts';
import { check } from '../../../../operator/plan/validate.ts';
import type { Target } from './documents.ts';
import { inspectionReport } from './report.ts';

const size = (name: string, gib: number): DatabaseSize => ({
  name,
  collections: 5,
  indexes: 10,
  documents: 1000,
  dataBytes: gib * GIB,
  storageBytes: (gib * GIB) / 4,
  indexBytes: (gib * GIB) / 10,
});
const TARGET: Target = {
  name: 'orders',
  namespace: 'shop',
  connectionString: '',
  members: 3,
  kubernetes: false,
  saveSecrets: true,
};
const SURVEY: SourceSurvey = {
  topology: 'ReplicaSet',
  version: '7.0.34',
  user: { user: 'reader', db: 'admin', missingReadRoles: [], canMonitor: true },
  allDatabases: ['admin', 'shop'],
  databases: ['shop'],
  sizes: [size('shop', 100)],
  uninspected: [],
  unreadable: [],
  unsupported: [],
  withOldPatterns: [],
  partialIndexes: [],
  isAtlas: false,
  majorityLag: 0,
  collated: [],
  collationVersions: [],
  timeseries: [],
  timeseriesBytes: 0,
  searchable: [],
  feed: { kind: 'oplog', reason: null, coversSystemCollections: true },
  hasTooManyCollections: false,
  oplogWindow: 48 * HOUR,
  sharding: null,
  adminCollections: [],
  accounts: null,
  roles: null,
};
const SHARDED: Partial<SourceSurvey> = {
  topology: 'ShardedCluster',
  sharding: { shards: 4, databases: ['shop'], zoned: ['shop.orders'] },
};

const report = (survey: Partial<SourceSurvey> = {}, target: Partial<Target> = {}): InspectionReport =>
  inspectionReport({ ...TARGET, ...target }, { ...SURVEY, ...survey }, null);
const codes = (list: readonly { code: string }[]): string[] => list.map(({ code }) => code);
const specOf = ({ documents }: InspectionReport): unknown => documents[0]?.['spec'];

test('the target is sized for the data, and only sharded databases are divided among its shards', () => {
  expect(report().findings).toEqual([]);
  expect(specOf(report())).toMatchObject({
    type: 'ReplicaSet',
    storage: { size: '120Gi' },
    resources: { memory: '20Gi' },
  });
  expect(specOf(report(SHARDED))).toMatchObject({ shardCount: 4, shard: { storage: { size: '30Gi' } } });
  expect(specOf(report({}, { shards: 4 }))).toMatchObject({ shard: { storage: { size: '120Gi' } } });
  expect(codes(report(SHARDED, { shards: 0 }).notCopied)).toEqual(
    expect.arrayContaining(['ShardKeys', 'Zones']),
  );
});

test.each([
  ['4.4.29', undefined, '7.0', ['VersionChanges']],
  ['8.0.23', undefined, '8.0', []],
  ['8.2.1', undefined, '8.3', ['VersionChanges']],
  ['8.0.23', '7.0', '7.0', ['SourceNewer']],
])('a source of %s with the option %s gets a target of %s', (source, option, version, findings) => {
  const result = report({ version: source }, { version: option });
  expect(specOf(result)).toMatchObject({ version });
  expect(codes(result.findings)).toEqual(findings);
});

test('a source without a feed is refused if it cannot report its write counters', () => {
  const feed = { kind: 'none', reason: 'Standalone', coversSystemCollections: true } as const;
  expect(report({ feed }).findings).toMatchObject([{ level: 'warning', code: 'NoChangeFeed' }]);
  expect(report({ feed, hasTooManyCollections: true })).toMatchObject({
    findings: [{ level: 'blocker', code: 'TooManyCollections' }],
    documents: [],
  });
});

test('the downtime depends on the feed, and a short oplog is a warning', () => {
  expect(report().estimate?.downtimeMillis).toBeLessThan(MINUTE);
  expect(codes(report({ oplogWindow: HOUR }).findings)).toEqual(['OplogWindowShort']);
  const feed = { kind: 'changeStream', reason: 'Router', coversSystemCollections: false } as const;
  const recopying = report({ feed, timeseries: ['shop.visits'], timeseriesBytes: 10 * GIB });
  expect(recopying.estimate?.downtimeMillis).toBeGreaterThan(10 * MINUTE);
  const { estimate } = report({
    feed: { kind: 'none', reason: 'Standalone', coversSystemCollections: true },
  });
  expect(estimate?.downtimeMillis).toBeGreaterThan(estimate?.durationMillis ?? Infinity);
});

test('a blocker withholds the documents', () => {
  const encrypted = { namespace: 'shop.cards', reason: 'uses Queryable Encryption' };
  for (const [result, code] of [
    [report({ unsupported: [encrypted] }), 'UnsupportedCollection'],
    [report({}, { excludeDatabases: ['Shop'] }), 'DatabaseNotFound'],
    [report({}, { members: 2 }), 'DocumentInvalid'],
    [report({ version: '11.0.0' }), 'DocumentInvalid'],
  ] as const)
    expect([codes(result.findings)[0], result.documents]).toEqual([code, []]);
});

test('users get valid documents with distinct names, on hosts and on Kubernetes', () => {
  const account = (user: string, db = 'admin') => ({ user, db, roles: [{ role: 'auditor', db: 'admin' }] });
  const accounts = [
    account('App'),
    account('app', 'shop'),
    account('日本'),
    account('x'.repeat(99)),
    account('backup'),
    account('CN=a', '$external'),
  ];
  const roles = [{ role: 'auditor', db: 'admin', privileges: [], roles: [{ role: 'read', db: 'shop' }] }];
  const { documents, notCopied } = report({ accounts, roles });
  expect(documents.map(({ metadata }) => (metadata as { name: string }).name)).toEqual([
    'orders',
    'orders-app',
    'orders-app-2',
    'orders-2',
    `orders-${'x'.repeat(41)}`,
  ]);
  expect(documents.flatMap((document) => validate(document).problems)).toEqual([]);
  expect(notCopied.map(({ message }) => message)).toContain('the users backup@admin and CN=a@$external');
  for (const survey of [{}, SHARDED]) {
    const resources = report({ ...survey, accounts, roles }, { kubernetes: true }).documents;
    expect(resources[0]).toMatchObject({ spec: { security: { roles } } });
    expect(resources.flatMap((resource) => check(resource as unknown as Manifest).problems)).toEqual([]);
  }
});

test('the report of 50,000 collections in 10,000 databases is small, and says what was not measured', () => {
  const databases = Array.from({ length: 10_000 }, (_, at) => `tenant${at}`);
  const namespaces = databases.flatMap((db) => [1, 2, 3, 4, 5].map((at) => `${db}.c${at}`));
  const result = report({
    databases,
    allDatabases: databases,
    sizes: databases.slice(5000).map((name) => size(name, 0.125)),
    uninspected: databases.slice(100),
    collated: namespaces,
    searchable: namespaces,
    unsupported: namespaces.map((namespace) => ({ namespace, reason: 'has no _id index' })),
  });
  expect(JSON.stringify(result).length).toBeLessThan(10_000);
  expect(result.source).toMatchObject({ collections: 50_000, dataBytes: 1250 * GIB });
  expect(codes(result.findings)).toEqual(expect.arrayContaining(['SizeUnknown', 'InspectionIncomplete']));
});

test('a missing privilege is reported together with the other obstacles', () => {
  const { findings } = report({
    version: '6.0.16',
    user: { user: 'app', db: 'shop', missingReadRoles: [], canMonitor: false },
    feed: { kind: 'none', reason: 'ChangeStreamRefused', coversSystemCollections: true },
    withOldPatterns: ['shop.users'],
  });
  expect(codes(findings.filter(({ level }) => level === 'blocker'))).toEqual([
    'PrivilegeMissing',
    'PatternRefused',
  ]);
  expect(findings[0]?.fix).toContain('clusterMonitor');
});

test('Atlas gets a warning about its archive, and no advice to read an oplog that it restricts', () => {
  const { findings, notCopied } = report({
    isAtlas: true,
    allDatabases: ['admin', 'shop', '__mdb_internal_atlas'],
    feed: { kind: 'changeStream', reason: 'OplogRestricted', coversSystemCollections: true },
  });
  expect(codes(findings)).toEqual(['OnlineArchive']);
  expect(codes(notCopied).filter((code) => code.endsWith('Databases'))).toEqual(['InternalDatabases']);
});

test('a stalled majority and an index on some shards get warnings', () => {
  const { findings } = report({ majorityLag: MINUTE, partialIndexes: ['a_1 of shop.orders'] });
  expect(codes(findings)).toEqual(['IndexOnSomeShards', 'MajorityStalled']);
});
