/** How an automation config is checked, stored and translated, and how its status is reported. */
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { database } from '../../../test/support/operator.ts';
import { type Document, replicaSetConfig, shardedConfig } from '../../../test/support/opsManager.ts';
import {
  applied,
  auditOf,
  clientFor,
  config,
  dir,
  endpoints,
  om,
  PRIVATE_KEY,
  project,
  rest,
  server,
  specOf,
  useOpsManager,
} from '../../../test/support/server/opsManagerRig.ts';
import { app, orders } from '../../../test/support/server/rig.ts';
import { hasOldDefaults, OLD_DEFAULTS } from '../../model/kinds/backupDefaults.ts';
import { automationConfigOf } from '../../operator/plan/automationConfig.ts';
import { readProject } from '../features/projects/projects.ts';
import { changeObject } from '../objects/objects.ts';
import { automationStatus, observeProject } from './status.ts';

useOpsManager();

const user = (more: object = {}): Document => ({
  user: 'app',
  db: 'admin',
  initPwd: 'user-password',
  ...more,
});

test('B4.2 keeps unknown fields, fills defaults, stores no plain secret and counts only changes', async () => {
  const document = { ...config(), cpsModules: [{ a: null }] };
  Object.assign(document.auth, {
    usersWanted: [user({ note: 1 })],
    autoPwd: 'agent-password',
    autoAuthMechanisms: ['SCRAM-SHA-256'],
  });
  document.processes[0].note = 2;
  document.replicaSets[0].members[0].note = 3;
  const { at, agentApiKey } = await project('round-trip', document);
  const url = `${at}/automationConfig`;
  const read = await om.call('GET', url);
  expect(read).toMatchObject({
    ...document,
    version: 2,
    sharding: [],
    auth: {
      autoAuthMechanism: 'SCRAM-SHA-256',
      usersWanted: [{ note: 1, scramSha256Creds: { iterationCount: 15_000 } }],
    },
  });
  expect(read.replicaSets[0].members[1]).toMatchObject({
    votes: 1,
    priority: 1,
    hidden: false,
    buildIndexes: true,
  });
  expect(JSON.stringify(read)).not.toContain('user-password');
  for (const same of [document, { ...read, version: 1 }])
    expect((await om.call('PUT', url, same)).version).toBe(2);
  expect((await om.send('GET', url, undefined, { 'if-none-match': '"2"' })).status).toBe(304);
  expect(await auditOf('namespace=round-trip')).toEqual([
    'change createProject',
    'change updateAutomationConfig',
    'secret-read getAutomationConfig',
  ]);
  const racing = await Promise.all(
    [1, 2, 3].map((n) => om.send('PUT', url, { ...read, n }, { 'if-match': '"2"' })),
  );
  expect(racing.map(({ status }) => status).sort()).toEqual([200, 412, 412]);
  await om.call('PUT', `${url}/monitoringAgentConfig`, { username: 'monitor' });
  expect(await om.call('GET', `${url}/monitoringAgentConfig`)).toEqual({ username: 'monitor' });
  const files = readdirSync(dir, { withFileTypes: true }).filter((entry) => entry.isFile());
  // Another process reads them: closing a file here would release SQLite's locks.
  const stored = execFileSync(
    'cat',
    files.map(({ name }) => name),
    { cwd: dir, maxBuffer: 2 ** 28 },
  );
  expect(stored.includes('round-trip')).toBe(true);
  for (const text of [
    'agent-password',
    PRIVATE_KEY,
    agentApiKey,
    read.auth.usersWanted[0].scramSha256Creds.storedKey,
  ])
    expect(stored.includes(text), text).toBe(false);
});

test('B4.2 B4.3 refuses a bad document at its own path and changes nothing', async () => {
  const { at } = await project('refusals', config());
  const each = (edit: (process: Document) => unknown) => (c: Document) => c.processes.forEach(edit);
  const set = Object.assign;
  const cases: readonly (readonly [string, (config: Document) => unknown])[] = [
    ['processes', (c) => set(c, { processes: 5 })],
    ['processes[1].hostname', (c) => set(c.processes[1], { hostname: 'db0.test' })],
    ['processes[1].hostname', (c) => set(c.processes[1], { hostname: 'no spaces' })],
    ['processes[2].args2_6.net.port', (c) => set(c.processes[2].args2_6.net, { port: 70_000 })],
    ['processes[1].version', (c) => set(c.processes[1], { version: '8.0.4' })],
    ['processes[0].version', each((p) => set(p, { version: '4.4.0' }))],
    ['processes[0].featureCompatibilityVersion', each((p) => set(p, { featureCompatibilityVersion: '7.0' }))],
    ['processes[0].args2_6.net.bindIp', each((p) => set(p.args2_6.net, { bindIp: '127.0.0.1' }))],
    [
      'processes[1].args2_6.systemLog.verbosity',
      (c) => set(c.processes[1].args2_6.systemLog, { verbosity: 1 }),
    ],
    ['processes[2]', (c) => c.replicaSets[0].members.pop()],
    ['replicaSets[0].members[2].host', (c) => c.processes.pop()],
    ['replicaSets[0].members[2].arbiterOnly', (c) => set(c.replicaSets[0].members[2], { arbiterOnly: true })],
    ['replicaSets[0].members[2].priority', (c) => set(c.replicaSets[0].members[2], { hidden: true })],
    ['replicaSets[0]._id', (c) => set(c, replicaSetConfig('renamed', endpoints(3)))],
    ['auth.deploymentAuthMechanisms[1]', (c) => c.auth.deploymentAuthMechanisms.push('PLAIN')],
    ['auth.deploymentAuthMechanisms', (c) => c.auth.deploymentAuthMechanisms.push('MONGODB-X509')],
    ['auth.usersWanted[0]', (c) => c.auth.usersWanted.push(user({ initPwd: null }))],
    ['auth.usersWanted[1]', (c) => c.auth.usersWanted.push(user(), user())],
    ['auth.usersWanted[0].user', (c) => c.auth.usersWanted.push(user({ user: 'userAdmin' }))],
    ['auth.usersWanted[0].initPwd', (c) => c.auth.usersWanted.push(user({ initPwd: 'user-password\n' }))],
    [
      'auth.usersWanted[0].scramSha1Creds.salt',
      (c) => c.auth.usersWanted.push(user({ scramSha1Creds: { salt: 'user-password' } })),
    ],
    ['roles[0].db', (c) => set(c, { roles: [{ role: 'r' }] })],
    ['belay.spec.platform', (c) => set(c, { belay: { spec: { platform: 'hosts' } } })],
    ['belay.deleteData', (c) => set(c, { belay: { deleteData: true } })],
  ];
  for (const [field, edit] of cases) {
    const document = config();
    edit(document);
    const { body } = await om.send('PUT', `${at}/automationConfig`, document);
    expect.soft(body.parameters, body.detail).toContain(field);
    expect.soft(body.detail).not.toContain('user-password');
  }
  expect((await om.call('GET', `${at}/automationConfig`)).version).toBe(2);
});

test('B4.3 B4.4 translates each topology, and reports no process at its goal without an agent', async () => {
  const four = config(4);
  four.auth.disabled = true;
  const status = await om.until((await project('even', four)).id, ({ belay }) =>
    belay.message.includes('db0.test'),
  );
  expect((await specOf('even')).memberConfig.map((member: Document) => member.votes)).toEqual([1, 1, 1, 0]);
  expect((await specOf('even')).maintenance.interruption).toBe('Never');
  expect(status.processes.map((process) => process.lastGoalVersionAchieved)).toEqual([-1, -1, -1, -1]);
  expect(status.belay).toMatchObject({
    ready: false,
    databaseReady: false,
    message: expect.stringContaining('db0.test'),
  });
  expect(status.belay.warnings.join()).toMatch(/always enables authentication.*orders-3 does not vote/);
  await project('single', { processes: [{ ...config().processes[0], name: 'orders', args2_6: {} }] });
  expect(await specOf('single')).toMatchObject({
    type: 'Standalone',
    maintenance: { interruption: 'Allowed' },
  });
  const { at } = await project('sharded', shardedConfig('orders', endpoints(4)));
  expect(await specOf('sharded')).toMatchObject({ shardCount: 2, configServerCount: 1, mongosCount: 1 });
  const { results } = await om.call('GET', `${at}/clusters`);
  expect(results.map((cluster: Document) => cluster.shardName ?? cluster.typeName)).toEqual([
    'SHARDED_REPLICA_SET',
    'CONFIG_SERVER_REPLICA_SET',
    'orders-0',
    'orders-1',
  ]);
  expect((await om.send('PATCH', `${at}/backupConfigs/${results[2].id}`, {})).body.errorCode).toBe(
    'CANNOT_MODIFY_SHARD_BACKUP_CONFIG',
  );
});

test('a draining shard needs permission, and keeps its processes outside shardCount', async () => {
  const document = shardedConfig('orders', endpoints(4));
  const { at } = await project('draining', document);
  document.sharding[0].draining = [document.sharding[0].shards.pop()._id];
  const refused = await om.send('PUT', `${at}/automationConfig`, document);
  expect(JSON.stringify(refused.body)).toContain('shardRemoval: Allowed');
  const belay = { spec: { maintenance: { shardRemoval: 'Allowed' } } };
  await om.call('PUT', `${at}/automationConfig`, { ...document, belay });
  const spec = { shardCount: 1, kubernetes: { groups: { length: 4 } } };
  await expect.poll(() => specOf('draining')).toMatchObject(spec);
});

test('B4.3 horizons reach the spec', async () => {
  const document = config(1);
  document.processes[0].args2_6.net.tls.mode = 'requireSSL';
  document.replicaSets[0].members[0].horizons = { outside: 'db.example.com:30000' };
  await project('horizons', document);
  expect((await specOf('horizons')).connectivity.replicaSetHorizons).toEqual([
    { outside: 'db.example.com:30000' },
  ]);
});

test('TEN-07 a database has one owner, and stays until it is deleted explicitly', async () => {
  const document = config();
  document.auth.usersWanted.push(user());
  const { id, at } = await project('owned/a', document);
  await rest('POST', '/namespaces/native/mongodb', orders());
  for (const name of ['owned/b', 'native'])
    await expect(project(name, config())).rejects.toThrow(/400 .*already exists outside this project/);
  const database = '/namespaces/owned/mongodb/orders';
  const users = '/namespaces/owned/mongodbusers';
  const { name } = (await rest('GET', users)).items[0].metadata;
  for (const answer of [
    await rest('PUT', database, orders()),
    await rest('DELETE', database),
    await rest('PUT', `${users}/${name}`, app({}, { name })),
  ])
    expect(answer.detail).toContain(`managed by Ops Manager project ${id}`);
  expect(
    (await rest('POST', '/namespaces/copy/mongodb', orders(await specOf('owned')))).errors,
  ).toMatchObject([{ path: 'spec.platform' }]);
  await om.call('PUT', `${at}/automationConfig`, {});
  expect((await om.until(id, ({ belay }) => belay.ready, 20_000)).processes).toEqual([]);
  expect((await specOf('owned')).suspend).toBe(true);
  expect((await om.send('DELETE', at)).status).toBe(409);
  await rest('DELETE', database);
  await expect.poll(async () => (await rest('GET', users)).items, { timeout: 20_000 }).toEqual([]);
  expect((await om.send('DELETE', at)).status).toBe(202);
});

const operate = (namespace: string, type: string): Promise<Document> =>
  rest('POST', `/namespaces/${namespace}/operations`, {
    spec: { type, mongodbResourceRef: { name: 'orders' } },
  });

test('a database that its automation config suspends cannot be resumed by an operation', async () => {
  const { id, at } = await project('stopped', config());
  await om.call('PUT', `${at}/automationConfig`, { ...config(), belay: { spec: { suspend: true } } });
  await om.until(id, ({ belay }) => belay.ready, 20_000);
  expect(JSON.stringify(await operate('stopped', 'Resume'))).toMatch(
    /Refused.*kubectl patch mongodb orders.*false/,
  );
});

test('a database that an operation suspended misses its goal until it is resumed', async () => {
  const { id } = await project('left', config());
  expect(await operate('left', 'Suspend')).toMatchObject({ kind: 'Operation' });
  const { belay, processes } = await om.until(id, ({ belay }) => belay.phase === 'Suspended', 20_000);
  expect(belay).toMatchObject({ databaseReady: false, blocked: true, reason: 'SuspendedOutsideConfig' });
  expect(processes[0]?.errorString).toContain('belay resume orders -n left');
  expect(await operate('left', 'Resume')).toMatchObject({ kind: 'Operation' });
  await expect.poll(async () => (await specOf('left')).suspend, { timeout: 20_000 }).toBe(false);
});

test('B4.1 TEN-01 backup settings become a policy, and use only the storages of the project', async () => {
  const { id, at } = await project('backups/a', config());
  const spec = { type: 'Filesystem', path: '/backups' };
  await rest('POST', '/namespaces/backups/backupstorages', {
    apiVersion: 'belay.dev/v1',
    kind: 'BackupStorage',
    metadata: { name: 'native' },
    spec,
  });
  const storages = `${at}/belay/backupstorages`;
  expect((await om.send('PUT', `${storages}/native`, { spec })).status).toBe(409);
  expect((await om.send('DELETE', `${storages}/native`)).status).toBe(404);
  await expect(
    om.edit(id, (c) => Object.assign(c, { belay: { spec: { backup: { storage: 'native' } } } })),
  ).rejects.toThrow('belay.spec.backup.storage');
  const s3 = {
    type: 'S3',
    bucket: 'bucket',
    endpointUrl: server.url,
    credentialsSecretRef: { name: 'native' },
  };
  expect((await om.send('PUT', `${storages}/default`, { spec: s3 })).status).toBe(400);
  const settings = `${at}/backupConfigs/${(await om.call('GET', `${at}/backupConfigs`)).results[0].clusterId}`;
  expect((await om.send('PATCH', settings, { statusName: 'STARTED' })).body.errorCode).toBe(
    'CANNOT_START_BACKUP_INVALID_STATE',
  );
  const storage = await om.call('PUT', `${storages}/default`, {
    spec: s3,
    credentials: { accessKeyId: 'a', secretAccessKey: 'b' },
  });
  expect(storage.spec.credentialsSecretRef.name).toMatch(/^storage-/);
  const encrypted = { ...spec, encryption: { passwordSecretKeyRef: { name: 'native', key: 'other' } } };
  expect((await om.send('PUT', `${storages}/encrypted`, { spec: encrypted })).status).toBe(400);
  const { name, key } = (await om.call('PUT', `${storages}/encrypted`, { spec: encrypted, password: 'p' }))
    .spec.encryption.passwordSecretKeyRef;
  expect([name, key]).toEqual([expect.stringMatching(/^storage-/), 'password']);
  expect((await rest('GET', `/namespaces/backups/secrets/${name}`)).spec.keys).toEqual([key]);
  const azure = { type: 'Azure', account: 'shop', container: 'backups', endpointUrl: server.url };
  // A blank key fails the storage's check before rclone is needed.
  const copied = await om.call('PUT', `${storages}/encrypted`, {
    spec: azure,
    credential: ' ',
    password: 'p',
  });
  expect(copied.spec.credentialsSecretRef).toEqual({ name, key: 'credential' });
  expect((await rest('GET', `/namespaces/backups/secrets/${name}`)).spec.keys).toEqual(['credential', key]);
  await om.call('DELETE', `${storages}/encrypted`);
  await expect(om.call('PATCH', settings, { statusName: 'STARTED' })).rejects.toThrow('has no password');
  const credentials = { accessKeyId: 'a', secretAccessKey: 'b' };
  await om.call('PUT', `${storages}/default`, { spec: s3, credentials, password: 'p' });
  await om.call('PATCH', settings, {
    statusName: 'STARTED',
    excludedNamespaces: [],
    includedNamespaces: null,
  });
  await om.call('PATCH', `${settings}/snapshotSchedule`, {
    snapshotIntervalHours: 12,
    referenceHourOfDay: 14,
  });
  await applied(id);
  expect((await specOf('backups')).backup).toMatchObject({
    recoveryWindow: '24h',
    schedules: [{ cron: '0 2,14 * * *', keep: 4, type: 'snapshot' }, {}, {}],
  });
  const backup = await om.call('PUT', `${at}/belay/backups/one`, {
    spec: { mongodbResourceRef: { name: 'other' } },
  });
  expect(backup.spec).toEqual({ mongodbResourceRef: { name: 'orders' }, type: 'snapshot' });
  expect((await om.send('PUT', `${at}/belay/backups/two`, { spec: { storage: 'native' } })).status).toBe(400);
  expect(
    (await om.send('PUT', `${at}/belay/restores/one`, { spec: { backup: 'one', backupNamespace: 'native' } }))
      .body.detail,
  ).toContain('in namespace backups');
  const restore = (spec: object) => om.call('PUT', `${at}/belay/restores/one`, { spec });
  await expect(restore({})).rejects.toThrow('orders has no successful backup');
  await expect(restore({ backup: 'typo' })).rejects.toThrow('Backup typo does not exist');
  await expect(restore({ pointInTime: '2026-01-01T00:00:00Z' })).rejects.toThrow(
    'orders has no successful backup',
  );
  expect((await om.call('GET', `${(await project('backups/b')).at}/belay/backups`)).results).toEqual([]);
  expect((await om.call('PATCH', settings, { statusName: 'STOPPED' })).statusName).toBe('STOPPED');
  expect((await om.call('PATCH', settings, { statusName: 'TERMINATING' })).statusName).toBe('INACTIVE');
});

test("a project's section of 0.7.0 keeps its meaning until its owner states one", async () => {
  const { id, at } = await project('old', config());
  await om.call('PUT', `${at}/belay/backupstorages/main`, { spec: { type: 'Filesystem', path: '/old' } });
  const { store } = server.controlPlane;
  const key = { kind: 'MongoDB', namespace: 'old', name: 'orders' } as const;
  const publish = async (backup: object): Promise<unknown> => {
    await om.edit(id, (c) => Object.assign(c, { belay: { spec: { backup } } }));
    await applied(id);
    const stored = await store.get(key);
    return [stored?.spec.backup?.schedules?.[0]?.type, hasOldDefaults(stored)];
  };
  const nightly = { name: 'nightly', cron: '0 2 * * *' };
  const explicit = { storage: 'main', schedules: [{ ...nightly, type: 'logical' }] };
  await publish(explicit);
  await changeObject({ store }, key, ({ metadata }) => ({
    annotations: { ...metadata.annotations, ...OLD_DEFAULTS },
  }));
  expect(await publish({ storage: 'main', schedules: [nightly] })).toEqual(['logical', true]);
  expect(await publish(explicit)).toEqual(['logical', false]);
  await expect(publish({ storage: 'main', schedules: [nightly] })).rejects.toThrow('has no password');
});

test('the scratch database of a drill gets TLS without files in its pods', async () => {
  const security = { tls: { mode: 'requireTLS' }, authentication: { requireClientTLSAuthentication: true } };
  const inputs = { isBelay: true, certificates: undefined, roles: [], backup: undefined };
  const published = automationConfigOf(database({ security }), inputs as never, {});
  await project('scratch', JSON.parse(JSON.stringify(published)));
  const { spec } = await rest('GET', '/namespaces/scratch/mongodb/db');
  expect(spec).toMatchObject({ security });
  expect(JSON.stringify(spec.kubernetes)).not.toMatch(/caFile|certificateKeyFile/);
});

test('B4.4 a retained database explains a refusal, and its members stay listed until they have left', async () => {
  const { id, at } = await project('retained', config());
  const before = await observeProject(
    server.controlPlane,
    (await readProject(server.controlPlane.store, id))!,
  );
  const goal = { ...before.project.goal, processes: before.project.goal.processes.slice(0, 1) };
  const { processes } = automationStatus({ ...before, project: { ...before.project, goal } });
  expect(processes.slice(1)).toMatchObject(
    [1, 2].map((i) => ({ hostname: `db${i}.test`, plan: ['RemoveMember'] })),
  );
  await om.call('PUT', `${at}/automationConfig`, {});
  await om.until(id);
  await expect(
    om.call('PUT', `${at}/automationConfig`, shardedConfig('orders', endpoints(4))),
  ).rejects.toThrow('was retained');
});

test('B1.3 shards may differ in size, member settings and options', async () => {
  const all = endpoints(5);
  const config = shardedConfig('orders', all.slice(0, 4));
  const larger = replicaSetConfig('orders-1', all.slice(3));
  for (const process of larger.processes) process.args2_6.operationProfiling = { mode: 'slowOp' };
  config.processes.splice(2, 1, ...larger.processes);
  config.replicaSets[2] = larger.replicaSets[0];
  config.replicaSets[0].members[0].priority = 5;
  await project('uneven', config);
  expect(await specOf('uneven')).toMatchObject({
    configSrv: { memberConfig: [{ priority: 5 }] },
    shardOverrides: [
      { shardIndexes: [0], members: 1 },
      {
        shardIndexes: [1],
        members: 2,
        memberConfig: [{ votes: 1 }, { votes: 0 }],
        additionalMongodConfig: { 'operationProfiling.mode': 'slowOp' },
      },
    ],
  });
});

test('an adoption uses only the key in its config, and a limited key makes the control plane connect nowhere', async () => {
  const adoption = { seeds: ['localhost:1'], keyFileSecretRef: { name: 'of-another-project' } };
  const belay = { name: 'orders', keyFile: 'theOldKey', spec: { adoption } };
  const { id, at } = await project('adopting/orders', { ...replicaSetConfig('rs0', endpoints(3)), belay });
  const name = `adopted-keyfile-${id}`;
  expect(await specOf('adopting')).toMatchObject({
    adoption: { keyFileSecretRef: { name } },
    kubernetes: { groups: [{ replicaSet: 'rs0' }] },
  });
  expect((await rest('GET', `/namespaces/adopting/secrets/${name}`)).spec).toEqual({ keys: ['keyfile'] });

  const limited = await clientFor({ namespaces: ['adopting'] });
  const request = { name: 'orders', connectionString: `mongodb://${new URL(server.url).host}/` };
  expect((await limited.call('POST', `${at}/belay/discoveries`, request)).findings).toMatchObject([
    { level: 'warning', code: 'NotDiscovered' },
  ]);
});

test('a migration uses only the connection string in its config, which must be safe', async () => {
  const spec = { migration: { secretRef: { name: 'of-another-project' } } };
  const configWith = (connectionString: string) => ({
    ...replicaSetConfig('orders', endpoints(3)),
    belay: { migrationSource: { connectionString }, spec },
  });
  const { id } = await project('migrating/orders', configWith('mongodb://localhost:1/'));
  const name = `migration-source-${id}`;
  expect(await specOf('migrating')).toMatchObject({ migration: { secretRef: { name } } });
  expect((await rest('GET', `/namespaces/migrating/secrets/${name}`)).spec).toEqual({
    keys: ['connectionString'],
  });
  await expect(project('unsafe/orders', configWith('mongodb://localhost:1/?tlsCAFile=a'))).rejects.toThrow(
    'tlsCAFile',
  );
});

test('pods wait for the declared build, and a series then stands for any that they offer', async () => {
  const { id } = await project('declared', replicaSetConfig('orders', endpoints(3), '8.0.5'));
  const versionAfter = async (version: string): Promise<string> => {
    await om.call('PUT', `/groups/${id}/automationConfig`, replicaSetConfig('orders', endpoints(3), version));
    await applied(id);
    return (await specOf('declared')).version;
  };
  expect(await versionAfter('8.0.5')).toBe('8.0.5');
  expect(await versionAfter('8.0.6-ent')).toBe('8.0.6');
  expect(await versionAfter('8.0')).toBe('8.0');
});

test('a config without a TLS mode gets preferTLS, unless its database runs without TLS', async () => {
  const unset = config();
  for (const process of unset.processes) process.args2_6.net.tls = undefined;
  const { id } = await project('plain', unset);
  const modeAfter = async (document: Document): Promise<string> => {
    await om.call('PUT', `/groups/${id}/automationConfig`, document);
    await applied(id);
    return (await specOf('plain')).security.tls.mode;
  };
  expect(await modeAfter(unset)).toBe('preferTLS');
  expect([await modeAfter(config()), await modeAfter(unset)]).toEqual(['disabled', 'disabled']);
});

test('a new database with public access requires TLS by default, and its status names the CA', async () => {
  const exposed = { ...config(), belay: { exposed: true } };
  for (const process of exposed.processes) process.args2_6.net.tls = undefined;
  const { id } = await project('public', exposed);
  await applied(id);
  expect((await specOf('public')).security.tls.mode).toBe('requireTLS');
  const status = async () => (await om.call('GET', `/groups/${id}/automationStatus`)).belay;
  await expect.poll(status).toMatchObject({ caPem: expect.stringContaining('BEGIN CERTIFICATE') });
});
