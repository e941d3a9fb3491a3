/** mongodb.com/v1 resources through `apply` and `convert`. Where an error gives advice, the test follows it. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { type CliRig, makeCli, ORDERS_YAML, type Ran, USER_YAML } from '../../../../test/support/cli/rig.ts';

vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 });
let cli: CliRig;
beforeAll(async () => {
  cli = await makeCli();
});
afterAll(() => cli.close());

const RS = 'type: ReplicaSet, members: 3';
const SH =
  'type: ShardedCluster, shardCount: 1, mongodsPerShardCount: 3, mongosCount: 1, configServerCount: 3';
const TLS = 'security: {tls: {enabled: true}}';
const resource = (spec: string, metadata = 'name: shop'): string =>
  `apiVersion: mongodb.com/v1\nkind: MongoDB\nmetadata: {${metadata}}\nspec: {version: 8.0.5, ${spec}}\n`;
const dryRun = (stdin: string): Promise<Ran> => cli.belay(['apply', '--dry-run', '-f', '-'], { stdin });
const convert = (stdin: string): Promise<Ran> => cli.belay(['convert', '-f', '-'], { stdin });
const tlsMode = (mode: string, components = ['shard', 'configSrv', 'mongos']): string =>
  components.map((name) => `${name}: {additionalMongodConfig: {net.tls.mode: ${mode}}}`).join(', ');
const template = (memory: string): string =>
  `{spec: {containers: [{name: mongodb-enterprise-database, resources: {limits: {memory: ${memory}, cpu: 2}}}]}}`;

async function admittedSpec(stdin: string): Promise<unknown> {
  const { code, out, err } = await cli.belay(['apply', '--dry-run', '-o', 'json', '-f', '-'], { stdin });
  expect(code, err).toBe(0);
  return JSON.parse(out).spec;
}

test.each([
  [
    'set spec.security.tls.enabled: true, or',
    `${SH}, ${tlsMode('requireTLS', ['mongos'])}`,
    `${SH}, ${TLS}, ${tlsMode('requireTLS', ['mongos'])}`,
    { security: { tls: { mode: 'requireTLS' } } },
  ],
  [
    'must be set to preferTLS',
    `${SH}, ${TLS}, ${tlsMode('preferTLS', ['mongos'])}`,
    `${SH}, ${TLS}, ${tlsMode('preferTLS')}`,
    { security: { tls: { mode: 'preferTLS' } } },
  ],
  [
    'set spec.security.tls.mode',
    `${RS}, additionalMongodConfig: {setParameter: {tlsMode: preferTLS}}`,
    `${RS}, security: {tls: {mode: preferTLS}}`,
    { security: { tls: { mode: 'preferTLS' } } },
  ],
  [
    'to require it, set spec.security.tls.enabled: true',
    RS,
    `${RS}, ${TLS}`,
    { security: { tls: { mode: 'requireTLS' } } },
  ],
  [
    'set spec.port',
    `${SH}, mongos: {additionalMongodConfig: {net: {port: 30000}}}`,
    `${SH}, port: 30000`,
    { port: 30000 },
  ],
  [
    'conflicts with spec.port; remove one',
    `${RS}, port: 30000, additionalMongodConfig: {net.port: 30001}`,
    `${RS}, additionalMongodConfig: {net.port: 30001}`,
    { port: 30001 },
  ],
  [
    'spec.maintenance.interruption',
    SH,
    `${SH}, maintenance: {interruption: Allowed}`,
    { maintenance: { interruption: 'Allowed' } },
  ],
  ['remove the quotes', 'type: ReplicaSet, members: "3"', RS, { members: 3 }],
  [
    'in spec.shardPodSpec',
    `${SH}, statefulSet: {spec: {template: ${template('2Gi')}}}`,
    `${SH}, shardPodSpec: {podTemplate: ${template('2Gi')}}`,
    { shard: { resources: { memory: '2Gi' } } },
  ],
])('the advice "%s" works', async (advice, before, after, expected) => {
  expect((await dryRun(resource(before))).err).toContain(advice);
  expect((await dryRun(resource(after))).err).not.toContain(advice);
  expect(await admittedSpec(resource(after))).toMatchObject(expected);
});

test.each([
  ['always enables authentication', resource(RS)],
  [
    'always enables authentication',
    resource(`${RS}, security: {authentication: {enabled: false, modes: [SCRAM]}}`),
  ],
  ['restarts cause downtime', resource(SH.replace('configServerCount: 3', 'configServerCount: 1'))],
  ['has such a member', resource(`${SH}, memberConfig: [{}, {}, {}, {priority: "2"}]`)],
  [
    'multiple.data  is overridden',
    resource(`${RS}, podSpec: {persistence: {single: {storage: 5Gi}, multiple: {data: {storage: 50Gi}}}}`),
  ],
  ['if it belongs in spec, indent it', `${resource(RS)}logLevel: WARN`],
])('apply and convert both warn once: %s', async (warning, input) => {
  for (const { code, err } of [await dryRun(input), await convert(input)])
    expect([code, err.split(warning).length - 1], err).toEqual([0, 1]);
});

test.each([
  ['remove the quotes', resource('type: ReplicaSet, members: "3"')],
  ['remove the quotes', resource(SH.replace('shardCount: 1', 'shardCount: "1"'))],
  ['remove the quotes', `${ORDERS_YAML}  paused: "true"`],
  ['no backups are taken', resource(`${RS}, backup: {mode: enabled}`)],
  ['if it belongs in spec, indent it', `${resource(RS)}${TLS}`],
  ['MultiCluster is not supported', resource('type: ShardedCluster, topology: MultiCluster')],
  [
    'only PerconaServerMongoDB is supported',
    'apiVersion: psmdb.percona.com/v1\nkind: PerconaServerMongoDBBackup\nmetadata: {name: a}',
  ],
  ['more than 10000 values', resource(`${RS}, memberConfig: [${'1,'.repeat(10_000)}]`)],
])('one mistake gives one error: %s', async (message, input) => {
  expect(await dryRun(input)).toMatchObject({
    code: 4,
    err: expect.stringMatching(`, 1 problem\n.*${message}`),
  });
});

test('statefulSet sets resources and the volume size, and overrides podSpec', async () => {
  const claim = '{metadata: {name: data}, spec: {resources: {requests: {storage: 20Gi}}}}';
  const input = resource(
    `${RS}, podSpec: {podTemplate: ${template('1Gi')}}, statefulSet: {spec: {template: ${template('2Gi')}, volumeClaimTemplates: [${claim}]}}`,
  );
  expect(await admittedSpec(input)).toMatchObject({
    resources: { memory: '2Gi', cpu: '2' },
    storage: { size: '20Gi' },
  });
  expect((await dryRun(input)).err).toContain('is overridden by spec.statefulSet');
});

test.each([2, 0.5])('cpu: %d needs no quotes', async (cpu) => {
  const expected = { resources: { cpu: String(cpu) } };
  const sharded = resource(`${SH}, mongos: {resources: {cpu: ${cpu}}}`).replace('mongodb.com', 'belay.dev');
  expect(await admittedSpec(`${ORDERS_YAML}  resources: {cpu: ${cpu}}`)).toMatchObject(expected);
  expect(await admittedSpec(sharded)).toMatchObject({ mongos: expected });
});

test('a kubectl export is applied without the metadata of its Kubernetes cluster', async () => {
  const metadata =
    'name: exported, labels: {team: a}, uid: k8s, resourceVersion: k8s, finalizers: [k8s], managedFields: [{manager: k8s}], annotations: {kubectl.kubernetes.io/last-applied-configuration: k8s}';
  const item = `${resource(RS, metadata)}status: {phase: k8s}`;
  const list = `apiVersion: v1\nkind: List\nitems:\n- ${item.replaceAll('\n', '\n  ')}`;
  expect((await cli.belay(['apply', '-f', '-'], { stdin: list })).out).toBe('mongodb/exported created\n');
  expect((await dryRun(item)).out).toContain('unchanged');
  const { out } = await convert(list);
  expect(out).toContain('team: a');
  expect(out).not.toContain('k8s');
});

const SECRET = 'apiVersion: v1\nkind: Secret\nmetadata: {name: pw}\nstringData: {password: canary-value}\n';

test('convert says that it omits a Secret', async () => {
  const result = await convert(SECRET);
  expect(result).toMatchObject({ code: 0, out: '', err: expect.stringContaining('Secret pw is omitted') });
  expect(result.err).not.toContain('canary');
});

test('a user gets warnings for a missing MongoDB and Secret, unless they are in the same input', async () => {
  const user = `${USER_YAML}  passwordSecretKeyRef: {name: pw}\n`;
  const stdin = `${SECRET}---\n${ORDERS_YAML}`;
  expect((await dryRun(user)).err).toMatch(/MongoDB default\/orders does not exist.*\n.*Secret default\/pw/);
  expect((await dryRun(`${user}---\n${stdin}`)).err).not.toContain('does not exist');
  expect((await dryRun(`${user}---\n${SECRET.replace('password', 'other')}`)).err).toContain(
    'with key password',
  );
  await cli.belay(['apply', '-f', '-'], { stdin });
  expect(await dryRun(user)).toMatchObject({ code: 0, err: '' });
});

test.each([['convert'], ['plan'], ['apply', '--dry-run']])(
  'B1.3 %s reports on a MongoDBCommunity with its own paths',
  async (...command) => {
    const run = (fields: string): Promise<Ran> =>
      cli.belay([...command, '-f', '-'], {
        stdin: `apiVersion: mongodbcommunity.mongodb.com/v1\nkind: MongoDBCommunity\nmetadata: {name: a}\nspec:\n  members: 3\n  version: 8.0.5\n  ${fields}`,
      });
    const { code, out, err } = await run('users: [{name: app, scramCredentialsSecretName: s}]');
    expect(code, err).toBe(command[0] === 'plan' ? 10 : 0);
    expect(out).toContain('a-admin-app');
    expect(out + err).toContain('spec.users[0].scramCredentialsSecretName  is not converted');
    expect(await run('users: [{name: backup}]')).toMatchObject({
      code: 4,
      err: expect.stringContaining('7:18  spec.users[0].name  backup is reserved'),
    });
    expect(await run('arbiters: 1')).toMatchObject({
      code: 4,
      err: expect.stringContaining('7:13  spec.arbiters  arbiters are not'),
    });
  },
);

test("the memory limit of Percona's chart is raised, so that apply accepts the converted document", async () => {
  const resources = 'resources: {limits: {cpu: 300m, memory: 0.5G}, requests: {cpu: 300m, memory: 0.5G}}';
  const { code, out, err } = await convert(`apiVersion: psmdb.percona.com/v1
kind: PerconaServerMongoDB
metadata: {name: chart}
spec:
  image: percona/percona-server-mongodb:8.0.8-3
  replsets:
    - {name: rs0, size: 3, configuration: "security: {enableEncryption: false}", ${resources}}
`);
  expect(code, err).toBe(0);
  expect(err).toMatch(/resources\.limits\.memory +is raised to 768Mi/);
  expect(await admittedSpec(out)).toMatchObject({ resources: { memory: '768Mi' } });
});

test('convert warns of a memory limit that it keeps and apply would refuse', async () => {
  const { err } = await convert(resource(`${RS}, podSpec: {memory: 0.5G}`));
  expect(err).toContain('is refused for a new database: mongod can stall with 0.5G');
});
