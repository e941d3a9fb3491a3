/** What each changing REST route does to a database that a project owns. The CLI and the console use only these routes. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Document, OpsManagerClient, replicaSetConfig } from '../../../test/support/opsManager.ts';
import { app, orders } from '../../../test/support/server/rig.ts';
import { KUBERNETES_OPERATIONS, type OperationType } from '../../model/kinds/operation.ts';
import { type RunningServer, startServer } from '../start.ts';

const dir = mkdtempSync(path.join(os.tmpdir(), 'belay-one-writer-'));
const NS = '/namespaces/shop';
const mongodbResourceRef = { name: 'orders' };
let server: RunningServer;
let om: OpsManagerClient;
let at: string;
/** The names that the project chose. */
const names: Record<string, string> = {};

async function rest(method: string, url: string, body?: unknown): Promise<Document> {
  const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  const named = (text: string): string => text.replace(/USER|KEYS/g, (word) => names[word] ?? word);
  const answer = await fetch(`${server.url}/api/v1${named(url)}`, {
    method,
    headers: {
      authorization: `Bearer ${readFileSync(server.tokenFile, 'utf8').trim()}`,
      ...(body !== undefined && { 'content-type': type }),
    },
    ...(body !== undefined && { body: named(JSON.stringify(body)) }),
  });
  return JSON.parse((await answer.text()) || '{}');
}

const shown = async (): Promise<Document> => (await om.call('GET', `${at}/automationStatus`)).belay;

beforeAll(async () => {
  const listen = { host: '127.0.0.1', port: 0 };
  const log = { debug() {}, info() {}, warn() {}, error() {} };
  server = await startServer({ dataDir: dir, listen, agentListen: listen, tls: false, version: '1', log });
  const key = await rest('POST', '/api-keys', { description: 'operator', organization: null });
  om = new OpsManagerClient(server.url, key.publicKey, key.privateKey);
  const { id } = await om.call('POST', '/groups', { name: 'shop/orders' });
  at = `/groups/${id}`;
  const storage = await om.call('PUT', `${at}/belay/backupstorages/main`, {
    password: 'p',
    spec: { type: 'S3', bucket: 'bucket', endpointUrl: server.url },
    credentials: { accessKeyId: 'a', secretAccessKey: 'b' },
  });
  const endpoints = [0, 1, 2].map((i) => ({ hostname: `orders-${i}.test`, port: 27017 }));
  const config = replicaSetConfig('orders', endpoints);
  for (const { args2_6: args } of config.processes)
    args.net.tls = { mode: 'requireTLS', certificateKeyFile: '/mongodb-automation/tls/member' };
  await om.call('PUT', `${at}/automationConfig`, {
    ...config,
    tls: { CAFilePath: '/mongodb-automation/tls/ca' },
    auth: { ...config.auth, usersWanted: [{ user: 'app', db: 'admin', initPwd: 'user-password' }] },
    belay: { spec: { backup: { storage: 'main' } } },
  });
  await om.until(id, ({ belay }) => belay.reason !== 'ApplyConfig', 20_000);
  await om.call('PUT', `${at}/belay/backups/job`, { spec: {} });
  await om.call('PUT', `${at}/belay/operations/job`, { spec: { type: 'Restart' } });
  // Admission would need a finished backup.
  for (const kind of ['Restore', 'RestoreDrill'])
    await server.controlPlane.store.create({
      kind,
      namespace: 'shop',
      name: 'job',
      annotations: { 'belay.dev/managed-by': `project ${id}` },
      spec: { mongodbResourceRef, backup: 'job', namespaces: [] },
      status: { state: 'Failed' },
    });
  names['KEYS'] = storage.spec.credentialsSecretRef.name;
  names['USER'] = (await rest('GET', `${NS}/mongodbusers`)).items[0].metadata.name;
});
afterAll(async () => {
  await server.close();
  rmSync(dir, { recursive: true });
});

type Refusal = readonly [route: string, method: string, url: string, body: unknown, advice: string];

const document = (kind: string, name: string): object =>
  kind === 'Secret'
    ? { apiVersion: 'v1', kind, metadata: { name }, stringData: { key: 'value' } }
    : { apiVersion: 'belay.dev/v1', kind, metadata: { name }, spec: {} };

const changesOf = (kind: string, plural: string, name: string, advice: string): readonly Refusal[] => [
  [`replace${kind}`, 'PUT', `${NS}/${plural}/${name}`, document(kind, name), advice],
  [`patch${kind}`, 'PATCH', `${NS}/${plural}/${name}`, { metadata: { labels: { a: 'b' } } }, advice],
  ['apply', 'POST', '/apply?namespace=shop', document(kind, name), advice],
];
const [EDIT, USERS] = ['kubectl edit mongodb orders -n shop', 'kubectl get mongodbusers'];
const STORAGE = 'backupstorages.belay.dev main -n shop';
const DATABASE = `${NS}/mongodb/orders`;

const REFUSED: readonly Refusal[] = [
  ...changesOf('MongoDB', 'mongodb', 'orders', EDIT),
  ...changesOf('MongoDBUser', 'mongodbusers', 'USER', USERS),
  ...changesOf('BackupStorage', 'backupstorages', 'main', `kubectl edit ${STORAGE}`),
  ...changesOf('Backup', 'backups', 'job', 'kubectl get backups.belay.dev'),
  ...changesOf('Restore', 'restores', 'job', 'kubectl get restores.belay.dev'),
  ...changesOf('RestoreDrill', 'restoredrills', 'job', 'kubectl get restoredrills.belay.dev'),
  ['createMongoDB', 'POST', `${NS}/mongodb`, orders(), EDIT],
  ['deleteMongoDB', 'DELETE', DATABASE, undefined, 'kubectl delete mongodb orders -n shop'],
  ['deleteMongoDB', 'DELETE', `${DATABASE}?keepVolumes=true`, undefined, 'kubectl delete mongodb'],
  ['deleteMongoDBUser', 'DELETE', `${NS}/mongodbusers/USER`, undefined, USERS],
  ['resetPassword', 'POST', `${NS}/mongodbusers/USER/password`, {}, USERS],
  ['replaceSecret', 'PUT', `${NS}/secrets/USER`, document('Secret', 'USER'), USERS],
  ['apply', 'POST', '/apply?namespace=shop', document('Secret', 'KEYS'), `kubectl describe ${STORAGE}`],
  ['deleteSecret', 'DELETE', `${NS}/secrets/USER`, undefined, USERS],
  ['deleteSecret', 'DELETE', `${NS}/secrets/KEYS`, undefined, `kubectl describe ${STORAGE}`],
  [
    'rotateDatabaseCertificateAuthority',
    'POST',
    `${DATABASE}/ca/rotation`,
    { step: 'introduce' },
    'its Secret',
  ],
  [
    'issueClientCertificate',
    'POST',
    `${DATABASE}/client-certificates`,
    { user: 'USER', csrPem: '' },
    'that CA',
  ],
];

/** The other routes, by where Kubernetes shows their effect. */
const ALLOWED: Readonly<Record<string, string>> = {
  'status.otherObjects of the MongoDB': 'createOperation createRestore createMongoDBUser',
  'status.backup and status.drills of the MongoDB, and status.contents of the BackupStorage':
    'createBackup importBackups createRestoreDrill archiveLatestWrites chooseRestoreTarget',
  "the status of the object's resource":
    'cancelBackup deleteBackup deleteRestore deleteRestoreDrill cancelOperation deleteOperation',
  'status.warnings of the MongoDB': 'lockOut',
  'refused while it is used, and otherwise published again from its resource': 'deleteBackupStorage',
  'status.health, and the message of a rollout that waits for the lock': `
    createMaintenance refreshMaintenance completeMaintenance extendMaintenance withdrawMaintenance progressMaintenance
    dropMaintenance switchMaintenance createMaintenanceTask replaceMaintenanceTask patchMaintenanceTask deleteMaintenanceTask
    replaceMaintenanceTaskByName patchMaintenanceTaskByName deleteMaintenanceTaskByName`,
  'nowhere: they act on data or sessions, or only read': `
    readConnectionWithPassword explainMaintenance discoverReplicaSet inspectSource killOp
    sendMcpMessage endMcpSession sendMcpMessageReadWrite endMcpSessionReadWrite`,
  'nowhere: they change nothing that a resource describes': `
    createToken revokeToken confirmToken signIn signOut createSignInLink createJoinToken createApiKey revokeApiKey registerPodAgent
    rotateCertificateAuthority createBackupStorage approveStorage recoverDatabase
    createRehearsal replaceRehearsal patchRehearsal deleteRehearsal cancelRehearsal
    setNotificationDestination deleteNotificationDestination testNotificationDestination
    acknowledgeIncident setSilence deleteSilence setStateSchedule deleteStateSchedule
    createHost replaceHost patchHost deleteHost replaceHostByName patchHostByName deleteHostByName pushTopologyHealth
    createTopology replaceTopology patchTopology deleteTopology replaceTopologyByName patchTopologyByName deleteTopologyByName`,
};

test('every changing route is classified', async () => {
  const { paths }: Document = await (await fetch(`${server.url}/openapi.json`)).json();
  const changing = Object.values<Document>(paths).flatMap((methods) =>
    ['post', 'put', 'patch', 'delete'].flatMap((method) => methods[method]?.operationId ?? []),
  );
  const classified = new Set([
    ...REFUSED.map(([route]) => route),
    ...Object.values(ALLOWED).flatMap((routes) => routes.trim().split(/\s+/)),
  ]);
  expect(changing.toSorted()).toEqual([...classified].toSorted());
});

test.each(REFUSED)(
  '%s (%s %s) is refused with the way to do it in Kubernetes',
  async (_, method, url, body, advice) =>
    expect(await rest(method, url, body)).toMatchObject({
      code: 'Refused',
      fix: expect.stringContaining(advice),
    }),
);

const member = 'orders-1';
/** The fields of a request, and a part of its refusal. Null if it may run. `api.test.ts` covers Suspend, and a Resume has no work here. */
const OPERATIONS: Readonly<
  Record<Exclude<OperationType, 'Suspend' | 'Resume'>, readonly [object, string | null]>
> = {
  Restart: [{}, null],
  Resync: [{ member }, null],
  Compact: [{}, null],
  MoveData: [{ member, directory: '/mnt/data' }, 'platform or container'],
  Switchover: [{ member }, null],
  RotateUsers: [{}, null],
  RotateKeyfile: [{}, null],
  RaiseFCV: [{}, null],
  ForceReconfig: [{ acknowledge: 'LoseUnreplicatedWrites' }, null],
  OverrideWindows: [{ reason: 'test' }, null],
  ResumeExpiry: [{}, null],
  AcceptDataLoss: [{}, null],
  StartBalancer: [{}, null],
  StopBalancer: [{}, null],
  Replace: [{ member }, 'delete its pod and claim'],
  Move: [{ member }, 'evict'],
  RotateTLS: [{}, 'update their Secret'],
  Backup: [{ backup: 'job' }, 'Refused'],
  DeleteBackup: [{ backup: 'job' }, 'Refused'],
  Restore: [{ restore: 'job' }, 'Refused'],
  FinishAdoption: [{}, 'Refused'],
  AbortAdoption: [{}, 'Refused'],
  ResumeAdoption: [{}, 'Refused'],
  Cutover: [{}, 'Refused'],
  RetryPatch: [{}, null],
  SkipPatch: [{}, null],
  RevertPatch: [{}, null],
  RestartMigration: [{}, 'Refused'],
};

test.each(Object.entries(OPERATIONS))(
  'the operation %s is refused or shown',
  async (type, [fields, refusal]) => {
    const answer = await rest('POST', `${NS}/operations`, { spec: { type, mongodbResourceRef, ...fields } });
    if (refusal !== null) return expect(JSON.stringify(answer)).toContain(refusal);
    expect(KUBERNETES_OPERATIONS).toContain(type);
    // This database has no members yet, which most operations need.
    if (answer.code === 'Refused') return expect(answer.detail).toContain(`${type} of orders: `);
    await expect
      .poll(async () => (await shown()).otherObjects)
      .toContainEqual(expect.objectContaining({ name: answer.metadata.name, summary: type }));
  },
);

test("a user that Belay's API created is shown, and the project's own objects are not", async () => {
  await rest('POST', `${NS}/mongodbusers`, app({ username: 'report' }));
  const others = async () => (await shown()).otherObjects;
  await expect.poll(others).toContainEqual(expect.objectContaining({ summary: 'report@admin' }));
  expect((await others()).filter(({ name }: Document) => ['job', names['USER']].includes(name))).toEqual([]);
});

test("a lock-out disables the project's user, and is shown as a warning", async () => {
  const { users } = await rest('POST', '/lock-outs', { namespace: 'shop', users: ['USER'] });
  expect(users).toMatchObject([{ method: 'Disable', advice: expect.stringContaining(USERS) }]);
  await expect
    .poll(async () => (await shown()).warnings.join(), { timeout: 20_000 })
    .toContain('is locked out');
});

test('a reported risk is a warning, and outlasts a change of the config', async () => {
  const risks = [
    { reason: 'ClaimTerminating', object: 'claim', message: 'it is being deleted', remedies: [] },
  ];
  const warnings = async () => (await rest('GET', DATABASE)).status.warnings;
  await om.call('PUT', `${at}/belay/risks`, { risks });
  await om.edit(at.slice('/groups/'.length), (config) => Object.assign(config.belay.spec, { paused: true }));
  await expect.poll(async () => (await rest('GET', DATABASE)).spec.paused, { timeout: 20_000 }).toBe(true);
  await expect.poll(warnings, { timeout: 20_000 }).toContain('data is at risk: it is being deleted');
  expect((await shown()).risks).toEqual(risks);
  await om.call('PUT', `${at}/belay/risks`, { risks: [] });
  await expect.poll(warnings, { timeout: 20_000 }).not.toContain('data is at risk: it is being deleted');
  expect((await om.send('PUT', `${at}/belay/risks`, { risks: [{}] })).status).toBe(400);
});
