import { expect, test } from 'vitest';
import { desired } from '../../../../test/support/plan/fixtures.ts';
import {
  backedUp,
  MAIN,
  makeRecords,
  objectDocument,
  type RecordRig,
  secretDocument,
  shop,
  shopUser,
} from '../../../../test/support/server/records.ts';
import { secret } from '../../../base/secret.ts';
import { MINUTE } from '../../../base/units.ts';
import type { HostReport } from '../../../channel/agents.ts';
import { initialState } from '../../../mongodb/plan/core/state.ts';
import { inherit } from './inheritance.ts';
import { ownDataFinder } from './ownData.ts';

const recover = (rig: RecordRig, namespace: string, body: object = {}, token = rig.api.token.admin) =>
  rig.api.call('POST', `/api/v1/namespaces/${namespace}/backupstorages/main/recover`, {
    token,
    body: { database: 'shop', setIsLost: true, ...body },
  });
const TRIAL = { fromNamespace: 'a', trial: true };

const forget = (rig: RecordRig, kind: string, name: string, namespace = 'a') =>
  rig.api.store.update({ kind, namespace, name }, { delete: true, finalizers: [] });

/** Removes the database and its user from the store, while the members stay on their hosts. */
async function lose(rig: RecordRig): Promise<void> {
  await forget(rig, 'MongoDB', 'shop');
  await rig.settle();
  await forget(rig, 'MongoDBUser', 'app');
}

const findOwnData = (rig: RecordRig, namespace: string) =>
  ownDataFinder(rig.api.deps)(
    {
      desired: desired({ namespace, name: 'shop' }),
      state: initialState(desired()),
      reading: { hosts: [], capabilities: {} },
    } as never,
    'main',
  );

test("a record needs an admin of its own namespace, also in another namespace's directory", async () => {
  const rig = await makeRecords();
  await rig.apply(MAIN, undefined, 'b');
  rig.files.set(rig.locationOn('main').replace('/a/', '/b/'), rig.files.get(rig.locationOn('main'))!);
  const token = await rig.tokenFor('admin', 'b');
  for (const body of [TRIAL, { ...TRIAL, dryRun: true }, {}, { dryRun: true }])
    expect((await recover(rig, 'b', body, token)).status).toBe(403);
  await expect(findOwnData(rig, 'b')).rejects.toMatchObject({ code: 'Forbidden' });
  expect(await rig.value('b/app/password')).toBeUndefined();
});

test('spec.dataSource takes secrets only from an approved storage', async () => {
  const rig = await makeRecords();
  await lose(rig);
  await expect(findOwnData(rig, 'a')).rejects.toMatchObject({ code: 'OriginalRunning' });
  await forget(rig, 'BackupStorage', 'main');
  await rig.apply(MAIN, rig.api.token.operator);
  await expect(findOwnData(rig, 'a')).rejects.toThrow('belay backup approve main');
});

test('the audit log has the source, the options and the secrets of a recovery, in both namespaces', async () => {
  const rig = await makeRecords();
  await rig.apply(MAIN, undefined, 'b');
  await recover(rig, 'b', { ...TRIAL, dryRun: true });
  const { body } = await recover(rig, 'b', TRIAL, await rig.tokenFor('admin', 'a', 'b'));
  expect(body).toMatchObject({ users: ['app'], restoredSecrets: ['app'] });
  expect(await rig.audit('recoverDatabase')).toMatchObject([
    { detail: expect.stringMatching(/storage=main fromNamespace=a trial=true.* backup=.*users=\["app"\]/) },
  ]);
  const detail = expect.stringContaining("into namespace b: app/password, the CA's key");
  expect(await rig.audit('importSecrets')).toMatchObject([
    { namespace: 'a', actor: 'admin', detail },
    { namespace: 'b', detail },
  ]);

  // The end of a trial does not keep its Secrets from returning.
  await forget(rig, 'MongoDB', 'shop', 'b');
  await rig.api.call('DELETE', '/api/v1/namespaces/b/secrets/app');
  expect((await recover(rig, 'b', TRIAL)).body).toMatchObject({ restoredSecrets: ['app'] });
});

test('two imports at once both succeed, and create each Backup once', async () => {
  const { api } = await makeRecords();
  const path = '/api/v1/namespaces/a/backupstorages/main/import';
  const answers = await Promise.all([api.call('POST', path), api.call('POST', path)]);
  expect(answers.map(({ body }) => body.items?.length).toSorted()).toEqual([0, 1]);
});

test('the audit log has the database and the options of a restore', async () => {
  const rig = await makeRecords();
  const { body } = await rig.api.call('POST', '/api/v1/namespaces/a/backupstorages/main/import');
  const backup = body.items[0].metadata.name;
  await rig.apply([
    objectDocument('Restore', 'one', { mongodbResourceRef: { name: 'shop' }, backup, skipChecks: true }),
  ]);
  expect((await rig.audit('apply'))[0]?.detail).toMatch(
    new RegExp(`created database=a/shop backup=${backup}.*skipChecks=true`),
  );
});

test('a recovery replaces only a generated password that nobody has set or used', async () => {
  const rig = await makeRecords();
  const { secrets } = rig.api.deps;
  const generate = async (value: string) => {
    for (const name of ['unused', 'reset'])
      await secrets.put(`users/a/shop-${name}-admin/password`, secret(value));
  };
  await generate('recorded');
  await rig.apply([
    shopUser('unused'),
    shopUser('reset'),
    secretDocument('gone', { password: 'recorded' }),
    shopUser('gone', { passwordSecretKeyRef: { name: 'gone' } }),
  ]);
  await lose(rig);
  await forget(rig, 'MongoDBUser', 'gone');
  await generate('generated');
  await rig.apply([secretDocument('app', { password: 'set' })]);
  await rig.api.call('DELETE', '/api/v1/namespaces/a/secrets/gone');
  const reset = rig.api.call('POST', '/api/v1/namespaces/a/mongodbusers/reset/password', {
    body: { password: 'set' },
  });
  await expect.poll(() => rig.value('a/shop-reset-admin/password')).toBe('set');
  await Promise.all([reset, rig.settle(MINUTE)]);
  expect((await recover(rig, 'a')).body).toMatchObject({
    users: ['app'],
    changedSecrets: ['app', 'shop-reset-admin'],
  });
  const values = ['app', 'gone', 'shop-reset-admin', 'shop-unused-admin'].map((name) =>
    rig.value(`a/${name}/password`),
  );
  expect(await Promise.all(values)).toEqual(['set', undefined, 'set', 'recorded']);
});

test('the recorded CA is not added to a Secret with a new certificate', async () => {
  const rig = await makeRecords();
  await rig.api.deps.secrets.put('users/a/own-cert/tls.crt', secret('new'));
  const record = {
    ...(await rig.record('main')),
    secrets: { 'own-cert/tls.crt': 'old', 'own-cert/ca-pem': 'old' },
  };
  const storage = await rig.api.store.get({ kind: 'BackupStorage', namespace: 'a', name: 'main' });
  const inherited = await inherit(
    rig.api.deps,
    rig.key,
    { record, storage, backup: { status: {} } } as never,
    { mode: 'trial', backup: 'one' },
  );
  expect(inherited).toMatchObject({ changedSecrets: ['own-cert'], restoredSecrets: [] });
});

test('the files of a recovery change nothing that another database uses', async () => {
  const rig = await makeRecords();
  const files = [
    secretDocument('app', { password: 'older' }),
    secretDocument('main', { password: 'older' }),
    MAIN[1],
    shop(backedUp()),
  ];
  const { err } = await rig.belay(['restore', 'recover', 'other', '-n', 'a', '-f', '-'], {
    stdin: files.map((each) => JSON.stringify(each)).join('\n---\n'),
  });
  expect(err).toContain('has no backups of a/other');
  expect([await rig.value('a/app/password'), await rig.value('a/main/password')]).toEqual([
    'canary-app',
    'canary-main-password',
  ]);
});

test('a take-over needs an admin of the installation, names a missing host, and drops no user that has lost its object', async () => {
  const rig = await makeRecords();
  const { store, deps } = rig.api;
  const { uid } = (await store.get(rig.key))!.metadata;
  await lose(rig);
  await rig.api.call('DELETE', '/api/v1/namespaces/a/secrets/app');
  const [missing] = (deps.agents.hosts() as HostReport[]).splice(0, 1).map(({ facts }) => facts.name);
  const request = { takeOver: true, setIsLost: false };
  expect((await recover(rig, 'a', request, await rig.tokenFor('admin', 'a'))).status).toBe(403);
  expect((await recover(rig, 'a', request)).body).toMatchObject({
    nextSteps: [expect.stringContaining(`belay host lost ${missing}`)],
  });
  expect(await store.get(rig.key)).toMatchObject({ metadata: { uid }, spec: { paused: false } });
  expect((await store.loadState(uid))?.value).toMatchObject({ users: [] });
});
