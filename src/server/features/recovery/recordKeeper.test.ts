/** The keeper on a real directory. The rig's database has no backups, so the test adds them to what the keeper sees. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Decrypter } from 'age-encryption';
import { expect, onTestFinished, test } from 'vitest';
import { admitted, appUser, clusterKey, create, replicaSet } from '../../../../test/support/effects/rig.ts';
import { makeApi } from '../../../../test/support/server/rig.ts';
import { runStorageCommand } from '../../../backup/stored/run.ts';
import { secret } from '../../../base/secret.ts';
import { HOUR, MINUTE } from '../../../base/units.ts';
import { databaseCaSecret, namedSecret } from '../../../mongodb/effects/core/names.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import type { StorageCommand, StorageResult } from '../../../protocol/storageCommands.ts';
import { openCertificateAuthority } from '../../../security/ca.ts';
import { stateOf } from '../../objects/scene.ts';
import { readRecord } from './recordFile.ts';
import { RecordKeeper } from './recordKeeper.ts';

const APP_PASSWORD = namedSecret('default', 'app', 'password');
const STORAGE_PASSWORD = namedSecret('default', 'key', 'password');

test('the record precedes the first backup, follows a password, survives a mistyped one, reports a failure, and is repaired', async () => {
  const api = await makeApi();
  const path = mkdtempSync(join(tmpdir(), 'belay-record-'));
  onTestFinished(() => api.close().then(() => rmSync(path, { recursive: true })));
  const { store, clock } = api;
  const { engine, secrets, provider } = api.control;
  const setSecret = (name: string, value: string): Promise<void> =>
    secrets.put(name, secret(value)).then(() => provider.secretChanged(name));
  await setSecret(APP_PASSWORD, 'first');
  await setSecret(STORAGE_PASSWORD, 'right');
  const created = await create(store, 'MongoDB', 'orders', replicaSet());
  await create(store, 'MongoDBUser', 'app', appUser({ passwordSecretKeyRef: { name: 'app' } }));
  await clock.advance(5 * MINUTE);
  const { backupPrefix } = await stateOf({ store }, desiredFrom(created));
  const ca = await openCertificateAuthority(secrets, clock, { organization: 'Belay' });
  // As during the rotation away from the control plane's CA.
  await setSecret(databaseCaSecret(created.metadata.uid), 'the key of the control plane');

  const storage = { type: 'filesystem', path } as const;
  const storages = {
    resolveRepository: async () => ({ storage, password: (await secrets.get(STORAGE_PASSWORD))! }),
    run: async (command: StorageCommand): Promise<StorageResult> => {
      if (command.kind !== 'list') return runStorageCommand(command, MINUTE);
      const problem = command.snapshots?.password?.reveal() === 'right' ? undefined : 'wrong password';
      return { ok: true, found: [{ backups: [{ type: 'snapshot', problem }] }] } as never;
    },
  };
  const spec = admitted('MongoDB', 'orders', replicaSet({ backup: { storage: 'main' } }));
  const withBackups = () => ({ ...engine.informer.get(clusterKey('orders')), spec });
  const storageObject = {
    metadata: { namespace: 'default' },
    spec: { encryption: { passwordSecretKeyRef: { name: 'key', key: 'password' } } },
    status: { phase: 'Ready' },
  };
  const backup = {
    metadata: { namespace: 'default' },
    spec: { mongodbResourceRef: { name: 'orders' } },
    status: { state: 'Running', storage: 'main', prefix: backupPrefix },
  };
  const informer = {
    get: () => storageObject,
    byUid: withBackups,
    all: () => [withBackups()],
    onChange() {},
  };
  const keeper = new RecordKeeper({
    ...api.deps,
    ca,
    databaseCas: { load: async () => ca },
    engine: { informer, leases: engine.leases, onLeasesGained: (listener: () => void) => listener() },
    provider: { ...provider, storages, backupIndex: { backupsNaming: () => [backup] } },
  } as never);
  onTestFinished(() => keeper.close());
  const stored = () => readRecord({ storages, storage, password: secret('right'), hosts: [] } as never);
  const after = async <T>(millis: number, read: () => Promise<T>): Promise<T> =>
    clock.advance(millis).then(read);
  const problems = async () =>
    (await store.get(clusterKey('orders')))?.status?.problems?.map(({ code }) => code);
  const POLL = { timeout: MINUTE / 2 };

  await expect.poll(stored, POLL).toMatchObject({ secrets: { 'app/password': 'first' } });
  backup.status.state = 'Succeeded';
  const decrypter = new Decrypter();
  decrypter.addPassphrase('right');
  const text = await decrypter.decrypt(readFileSync(join(path, 'database.json.age')), 'text');
  expect(text).not.toMatch(/key of the control plane|PRIVATE KEY|right/);

  await setSecret(STORAGE_PASSWORD, 'mistyped');
  await setSecret(APP_PASSWORD, 'second');
  await expect.poll(() => after(MINUTE, problems), POLL).toContain('RecordOutdated');
  expect(await stored()).toMatchObject({ secrets: { 'app/password': 'first' } });

  await setSecret(STORAGE_PASSWORD, 'right');
  await expect.poll(stored, POLL).toMatchObject({ secrets: { 'app/password': 'second' } });
  await expect.poll(() => after(MINUTE, problems), POLL).not.toContain('RecordOutdated');

  writeFileSync(join(path, 'database.json.age'), 'damaged');
  await expect
    .poll(() => after(2 * HOUR, stored), POLL)
    .toMatchObject({ secrets: { 'app/password': 'second' } });
}, 120_000);
