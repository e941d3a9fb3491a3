/** What the operator's webhook admits, the control plane accepts and runs as it was written. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import os from 'node:os';
import path from 'node:path';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { StoredObject } from '../src/engine/store.ts';
import { type MongoDB, type MongoDBSpec, seriesOf } from '../src/model/index.ts';
import type { Loose } from '../src/model/schema/paths.ts';
import { groupsOf } from '../src/mongodb/plan/core/topology.ts';
import { desiredFrom } from '../src/mongodb/plan/spec/desired.ts';
import { checkAdmission } from '../src/operator/controllers/admission.ts';
import type { Reader } from '../src/operator/controllers/reader.ts';
import { automationConfigOf } from '../src/operator/plan/automationConfig.ts';
import { describeDatabase } from '../src/operator/plan/database.ts';
import { merge } from '../src/operator/plan/merge.ts';
import type { KubeObject } from '../src/operator/plan/objects.ts';
import { describeProblem } from '../src/operator/plan/validate.ts';
import { admit } from '../src/server/objects/admission.ts';
import { translate } from '../src/server/opsmanager/translate.ts';
import { type RunningServer, startServer } from '../src/server/start.ts';
import { resourceOf, SHARDED } from './support/operator.ts';
import { OpsManagerClient } from './support/opsManager.ts';

const KEY = { orgId: 'a'.repeat(24), publicKey: 'webhook', privateKey: 'a-private-key-of-the-test' };
const dir = mkdtempSync(path.join(os.tmpdir(), 'belay-webhook-'));
let server: RunningServer;

beforeAll(async () => {
  const opsManagerBootstrap = path.join(dir, 'bootstrap');
  mkdirSync(opsManagerBootstrap);
  for (const [name, text] of Object.entries(KEY)) writeFileSync(path.join(opsManagerBootstrap, name), text);
  const listen = { host: '127.0.0.1', port: 0 };
  const log = { debug() {}, info() {}, warn() {}, error() {} };
  server = await startServer({
    dataDir: dir,
    listen,
    agentListen: listen,
    tls: false,
    version: '1.2.3',
    log,
    opsManagerBootstrap,
  });
});

afterAll(async () => {
  await server.close();
  rmSync(dir, { recursive: true });
});

const readerOf = (baseUrl: string | undefined, claims: readonly object[] = []): Reader =>
  ({
    context: {
      clusterDomain: 'cluster.local',
      pods: { image: 'belay:1', imagePullSecrets: [], template: {} },
    },
    related: (kind: string) => (kind === 'PersistentVolumeClaim' ? claims : []),
    data: async () => ({ baseUrl }),
  }) as never;

const review = (resource: KubeObject, previous?: KubeObject, reader = readerOf(server.url)) =>
  checkAdmission(reader, resource, previous);

const X509 = { enabled: true, modes: ['X509', 'SCRAM'], agents: { mode: 'SCRAM' } };
const OPTIONS: readonly Loose[] = [
  { 'operationProfiling.mode': 'slowOp' },
  { storage: { directoryPerDB: true } },
  { replication: { oplogSizeMB: 100 } },
  { replication: { oplogSizeMB: 2000 } },
  { net: { port: 27100 } },
  { 'net.tls.mode': 'preferSSL' },
  { 'net.tls.disabledProtocols': 'TLS1_0' },
  { systemLog: { logAppend: true, verbosity: 1 } },
  { 'storage.journal.enabled': true },
  { setParameter: { authenticationMechanisms: 'PLAIN' } },
];
const MEMBERS: readonly Loose[][] = [
  [{ priority: '2.5', tags: { dc: 'a' } }],
  [{}, { hidden: true }, { secondaryDelaySecs: 5, votes: 0 }],
  [{}, { votes: 0 }],
  [{}, { priority: 0 }, { priority: 0 }],
  [{ hidden: 'yes' }],
];

/** Values near the edge of what is accepted. */
const COMMON: readonly Loose[] = [
  ...['6.0.16', '7.0.14', '8.0.4-ent', '8.0', '8.0.32-14', '8.3.1'].map((version) => ({ version })),
  ...['4.0', '6.0', '7.0', '8.0', '8.3', 'AlwaysMatchVersion'].map((fcv) => ({
    featureCompatibilityVersion: fcv,
  })),
  ...MEMBERS.map((memberConfig) => ({ memberConfig })),
  ...[{ enabled: true }, { mode: 'allowTLS' }, { mode: 'preferTLS' }].map((tls) => ({ security: { tls } })),
  { security: { certsSecretPrefix: 'prod' } },
  ...[
    null,
    X509,
    { enabled: false },
    { modes: ['MONGODB-CR'] },
    { requireClientTLSAuthentication: true },
  ].map((authentication) => ({ security: { authentication } })),
  { security: { roles: [{ role: 'r', db: 'admin', roles: [{ role: 'read', db: 'a' }] }] } },
  ...[
    { autoReplaceAfter: '1h' },
    { evictAfter: '5m' },
    { interruption: 'Never' },
    { patches: 'Automatic' },
    { windows: [{ cron: '0 2 * * 6', duration: '2h' }] },
  ].map((maintenance) => ({ maintenance })),
  ...['example.com', Array(4).fill('a'.repeat(62)).join('.')].flatMap((domain) => [
    { clusterDomain: domain },
    { externalAccess: { externalDomain: domain } },
  ]),
  { port: 27200 },
  { paused: true },
  { suspend: true },
  { dataAccess: { readWrite: true } },
  { dataSource: { backup: 'b', namespace: 'other' } },
  { resources: { memory: '1Gi' } },
  { placement: { spread: 'required' } },
  { exposure: { cidrs: ['10.0.0.0/8'] } },
];
const UNSHARDED: readonly Loose[] = OPTIONS.map((additionalMongodConfig) => ({ additionalMongodConfig }));
const BY_TYPE: readonly (readonly [Loose, readonly Loose[]])[] = [
  [{ type: 'Standalone', members: null }, UNSHARDED],
  [
    {},
    [
      ...UNSHARDED,
      ...[1, 2, 4, 5].map((members) => ({ members })),
      {
        security: { tls: { enabled: true } },
        connectivity: { replicaSetHorizons: [1, 2, 3].map((i) => ({ out: `db${i}.test` })) },
      },
    ],
  ],
  [
    SHARDED,
    [
      ...['shardCount', 'mongodsPerShardCount', 'configServerCount', 'mongosCount'].flatMap((field) =>
        [1, 3].map((count) => ({ [field]: count })),
      ),
      ...[...UNSHARDED, ...MEMBERS.map((memberConfig) => ({ memberConfig }))].flatMap((part) => [
        { shard: part },
        { configSrv: part },
        { mongos: part },
        { shardOverrides: [{ shardNames: ['db-1'], ...part }] },
      ]),
    ],
  ],
];

/** A spec, and the same with one more change. */
const specs = fc.constantFrom(...BY_TYPE).chain(([base, own]) => {
  const change = fc.oneof(fc.constantFrom(...COMMON), fc.constantFrom(...own));
  return fc.tuple(fc.array(change, { maxLength: 3 }), change).map(([changes, last]) => {
    const first = merge(resourceOf(base), ...changes.map((spec) => ({ spec })));
    return [first, merge(first, { spec: last })] as const;
  });
});

function configOf(resource: KubeObject, { spec }: MongoDB): Loose {
  const database = describeDatabase(resource, spec, 'cluster.local');
  const byGroup = Object.fromEntries(database.groups.map(({ name }) => [name, name]));
  const inputs = {
    isBelay: true,
    certificates: spec.security.tls.mode === 'disabled' ? undefined : { ca: 'ca', byGroup },
    roles: spec.security.roles,
    backup: undefined,
    generated: { password: '', key: '' },
  };
  return JSON.parse(JSON.stringify(automationConfigOf(database, inputs, {})));
}

const OWNER = { id: 'b'.repeat(24), orgId: KEY.orgId, namespace: 'shop' };
const METADATA = { uid: 'u', namespace: 'shop', name: 'db', generation: 1, deletionTimestamp: null };

function admitted(config: Loose, current: StoredObject | null): MongoDBSpec {
  const document = translate(config, OWNER)?.document as MongoDB;
  // Admission chooses a build for an Enterprise version.
  const version = document.spec.version.replace('-ent', '');
  const result = admit(merge(document, { spec: { version } }), current, 0);
  return (result as { object: { spec: MongoDBSpec } }).object.spec;
}

/** What the members would run. */
const effects = (spec: MongoDBSpec): unknown => ({
  groups: groupsOf(
    desiredFrom({ metadata: METADATA, spec: { ...spec, platform: 'hosts', kubernetes: undefined } }),
  ).map(({ component: { members, mongodConfig } }) => ({ members, mongodConfig })),
  tls: spec.security.tls.mode,
  roles: spec.security.roles,
  switches: [spec.paused, spec.suspend, spec.dataAccess, spec.maintenance.windows],
});

test('B1.4 the control plane accepts every new MongoDB that the webhook admits', {
  timeout: 120_000,
}, async () => {
  const client = new OpsManagerClient(server.url, KEY.publicKey, KEY.privateKey);
  let count = 0;
  const property = fc.property(specs, async ([, resource]) => {
    const { object, problems } = await review(resource);
    fc.pre(problems.length === 0);
    const config = configOf(resource, object as MongoDB);
    const name = `p${count++}`;
    const { id } = await client.call('POST', '/groups', {
      name,
      orgId: KEY.orgId,
      belay: { namespace: name },
    });
    await client.call('PUT', `/groups/${id}/automationConfig`, config);
    expect(effects(admitted(config, null))).toEqual(effects((object as MongoDB).spec));
  });
  await fc.assert(property, { seed: 24, numRuns: 50 });
});

const running = (resource: KubeObject, fcv: string | undefined): KubeObject => ({
  ...resource,
  status: {
    phase: 'Running',
    observedGeneration: 1,
    projectId: 'p',
    link: 'https://belay.test',
    featureCompatibilityVersion: fcv,
  },
});

test('B1.4 the control plane accepts every change that the webhook admits', {
  timeout: 120_000,
}, async () => {
  const property = fc.property(specs, async ([first, second]) => {
    const before = await review(first);
    fc.pre(before.problems.length === 0);
    const spec = admitted(configOf(first, before.object as MongoDB), null);
    const fcv = seriesOf(spec.version);
    const after = await review(second, running(first, fcv));
    // The StatefulSets have their own rule against new hostnames.
    const hostnames = ({ spec }: KubeObject): string =>
      JSON.stringify([spec?.['clusterDomain'], spec?.['externalAccess']]);
    fc.pre(after.problems.length === 0 && hostnames(first) === hostnames(second));
    const members = (spec.kubernetes?.groups ?? []).map(({ replicaSet }, i) => ({
      replicaSet,
      hostName: 'pod',
      stage: 'active',
      role: spec.type !== 'ShardedCluster' ? 'replica' : i === 0 ? 'config' : replicaSet ? 'shard' : 'router',
    }));
    const stored = {
      kind: 'MongoDB',
      metadata: METADATA,
      spec,
      status: { phase: 'Ready', featureCompatibilityVersion: fcv, members },
    };
    const accepted = admitted(configOf(second, after.object as MongoDB), stored as never);
    expect(effects(accepted)).toEqual(effects((after.object as MongoDB).spec));
  });
  await fc.assert(property, { seed: 24, numRuns: 150 });
});

const messages = (found: readonly { path: string; message: string }[]): string =>
  found.map(describeProblem).join('\n');

test.each([
  ['7.0.14', '7.0', { version: '8.0.23', featureCompatibilityVersion: '7.0' }, /^$/],
  ['8.0.23', '7.0', { featureCompatibilityVersion: '8.0' }, /^$/],
  ['8.0.23', '8.0', { featureCompatibilityVersion: '7.0' }, /cannot be lowered; it is 8.0/],
  ['7.0.14', '6.0', { version: '8.0.23' }, /first set spec.featureCompatibilityVersion to 7.0/],
  ['6.0.16', '6.0', { version: '8.0.23' }, /upgrade to 7.0 first/],
  ['8.0.23', '8.0', { version: '7.0.14' }, /cannot downgrade/],
  ['8.0.23', '8.0', { port: 27018 }, /^spec.port: cannot be changed/],
])('from version %s with FCV %s, %j gives %s', async (version, fcv, spec, expected) => {
  const previous = running(resourceOf({ version }), fcv);
  expect(messages((await review(merge(previous, { spec }), previous)).problems)).toMatch(expected);
});

test('a change is checked while a member is down', async () => {
  const degraded = merge(running(resourceOf(), '8.0'), {
    status: { phase: 'Pending', runningGeneration: 1 },
  });
  expect(messages((await review(resourceOf({ port: 1 }), degraded)).problems)).toContain('spec.port');
});

test('a change that has not reached Running can be reverted', async () => {
  const stuck = merge(running(resourceOf(), '7.0'), { status: { phase: 'Failed' } });
  expect(
    (await review(resourceOf({ version: '7.0.14' }), stuck, readerOf(server.url, [{}]))).problems,
  ).toEqual([]);
});

test('an older FCV is refused only for a database that Belay would create empty', async () => {
  const resource = resourceOf({ featureCompatibilityVersion: '7.0' });
  const other = createServer((_, response) => response.writeHead(401).end());
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
  const readers = [
    readerOf(server.url),
    readerOf(server.url, [{}]),
    readerOf(`http://127.0.0.1:${(other.address() as AddressInfo).port}`),
    readerOf(undefined),
  ];
  const results = await Promise.all(readers.map((reader) => review(resource, undefined, reader)));
  other.close();
  expect(results.map(({ problems, warnings }) => [messages(problems), messages(warnings)])).toEqual([
    [expect.stringContaining('a new database starts with'), ''],
    ['', ''],
    ['', ''],
    ['', expect.stringContaining('unless the project is in Ops Manager')],
  ]);
});

test("Belay's own fields are accepted while the project's server is unknown", async () => {
  const resource = resourceOf({ backup: { storage: 'main', recoveryWindow: '14d' } });
  const { problems, warnings } = await review(resource, undefined, readerOf(undefined));
  expect(problems).toEqual([]);
  expect(messages(warnings)).toContain('spec.backup: if the project is in Ops Manager: has no effect');
});
