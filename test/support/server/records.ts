/**
 * The API, the CLI and the keeper of records, with the database `a/shop` and storages in memory. No reconciler runs, so
 * only requests and the background tasks write.
 */

import { expect, onTestFinished } from 'vitest';
import { decryptWithPassword } from '../../../src/backup/archive/age.ts';
import type { Role } from '../../../src/base/access.ts';
import { MINUTE, SECOND } from '../../../src/base/units.ts';
import { Engine } from '../../../src/engine/engine.ts';
import { keyOf } from '../../../src/engine/informer.ts';
import { listAll } from '../../../src/engine/listAll.ts';
import { UserIndex } from '../../../src/mongodb/effects/changes/users/userObjects.ts';
import { BACKUP_FINALIZER, databaseCaSecrets } from '../../../src/mongodb/effects/core/names.ts';
import { PROVIDER_KINDS } from '../../../src/mongodb/effects/setup.ts';
import { recordProblems } from '../../../src/mongodb/plan/protection/recovery/taskResults.ts';
import { desiredFrom } from '../../../src/mongodb/plan/spec/desired.ts';
import { storageLocation } from '../../../src/protocol/storage.ts';
import type { StorageCommand, StorageResult } from '../../../src/protocol/storageCommands.ts';
import { openCertificateAuthority } from '../../../src/security/ca.ts';
import { cleanEarlierRecords } from '../../../src/server/features/recovery/earlierRecords.ts';
import { keepRecords } from '../../../src/server/features/recovery/recordKeeper.ts';
import { stateOf } from '../../../src/server/objects/scene.ts';
import { makeCli } from '../cli/rig.ts';

export const secretDocument = (name: string, stringData: object) => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name },
  stringData,
});
export const objectDocument = (kind: string, name: string, spec: object) => ({
  apiVersion: 'belay.dev/v1',
  kind,
  metadata: { name },
  spec,
});

/** Its Secret has the same name. */
export const bucket = (name: string, spec: object = {}) =>
  objectDocument('BackupStorage', name, {
    type: 'S3',
    bucket: 'backups',
    endpointUrl: `https://${name}.invalid`,
    credentialsSecretRef: { name },
    encryption: { passwordSecretKeyRef: { name } },
    ...spec,
  });
export const bucketSecret = (name: string, value: string) =>
  secretDocument(name, { accessKeyId: 'id', secretAccessKey: `${value}-key`, password: `${value}-password` });
export const shop = (spec: object = {}, name = 'shop') =>
  objectDocument('MongoDB', name, { type: 'ReplicaSet', version: '8.0.32-14', members: 3, ...spec });
export const backedUp = (fields: object = {}) => ({
  backup: { storage: 'main', recoveryWindow: '14d', ...fields },
});
export const shopUser = (name: string, spec: object = {}) =>
  objectDocument('MongoDBUser', name, {
    username: name,
    mongodbResourceRef: { name: 'shop' },
    roles: [{ name: 'read', db: 'shop' }],
    ...spec,
  });

export const MAIN = [bucketSecret('main', 'canary-main'), bucket('main')];

export type RecordRig = Awaited<ReturnType<typeof makeRecords>>;

export async function makeRecords() {
  const cli = await makeCli();
  const { api } = cli;
  const { store, clock, deps } = api;
  const tokenFor = async (role: Role, ...namespaces: string[]): Promise<string> =>
    (
      await api.call('POST', '/api/v1/tokens', {
        body: { name: role, role, ...(namespaces.length > 0 && { namespaces }) },
      })
    ).body.token;
  const send = (body: object, token = api.token.admin, namespace = 'a') =>
    api.call('POST', `/api/v1/apply?namespace=${namespace}`, { body, token });
  for (const document of [
    secretDocument('app', { password: 'canary-app' }),
    shopUser('app', { passwordSecretKeyRef: { name: 'app' } }),
    shop(),
  ])
    await send(document);
  await clock.advance(5 * MINUTE);
  await api.control.engine.close();
  const key = { kind: 'MongoDB', namespace: 'a', name: 'shop' } as const;
  const { uid, backupPrefix: prefix } = await stateOf(deps, desiredFrom((await store.get(key))!));

  /** The records, by the location of their directory. */
  const files = new Map<string, string>();
  const faults = { hidesFiles: false, delay: undefined as Promise<void> | undefined, waiting: 0 };
  const storage = async (_: string, command: StorageCommand): Promise<StorageResult> => {
    if (faults.delay) faults.waiting++;
    await faults.delay;
    const location = storageLocation(command.storage);
    if (command.kind === 'record' && command.data) files.set(location, command.data);
    if (faults.hidesFiles) return { ok: true, found: [] };
    const [record, at] = [files.get(location), clock.now()];
    const backup = {
      name: '2026-01-01T00:00:00Z',
      type: 'logical',
      state: 'succeeded',
      sizeBytes: 1,
      startedAt: at,
      finishedAt: at,
      restoreTo: at,
      mongodbVersion: '8.0.32-14',
      fcv: '8.0',
      replicaSets: [{ name: 'shop', configServer: false }],
    } as const;
    const found = [...files.keys()]
      .filter((directory) => directory.startsWith(location))
      .map((directory) => ({ prefix: directory.slice(location.length + 1), backups: [backup], ranges: [] }));
    return { ok: true, found, ...(record && { record }) };
  };
  const hosts = deps.agents.hosts();
  Object.assign(deps.agents, {
    storage,
    hosts: () => hosts,
    host: (name: string) => hosts.find(({ facts }) => facts.name === name) ?? null,
  });

  const engine = new Engine({ ...deps, store, holder: 'keeper', kinds: PROVIDER_KINDS });
  const { informer } = engine;
  const ca = await openCertificateAuthority(deps.secrets, clock, { organization: 'Belay' });
  const own = await openCertificateAuthority(deps.secrets, clock, {
    organization: 'Belay',
    prefix: databaseCaSecrets(uid),
    commonName: 'shop',
  });
  const authorities = { own };
  let secretsChanged = (_: string): void => {};
  const provider = {
    storages: deps.storages,
    userIndex: new UserIndex(informer),
    backupIndex: { backupsNaming: () => informer.all('Backup') },
    onSecretChange: (listener: typeof secretsChanged) => (secretsChanged = listener),
  };
  keepRecords({
    ...deps,
    informer,
    ca,
    installation: (await deps.agents.services(hosts[0]!.facts.name))[0]?.owner?.installation,
    databaseCas: { load: async () => authorities.own },
    engine,
    provider,
  } as never);
  cleanEarlierRecords({ ...deps, informer, engine });
  await engine.open();
  onTestFinished(async () => {
    await engine.close();
    await cli.close();
  });

  const settle = async (millis = SECOND): Promise<void> => {
    secretsChanged('users/');
    for (const step of [SECOND, millis, SECOND]) await clock.advance(step).then(() => engine.tasks.idle());
  };
  let backups = 0;
  /** Makes each storage of `a` Ready, and adds a snapshot of `shop` on it. */
  async function snapshot(state = 'Running'): Promise<void> {
    for (const each of await listAll(store, 'BackupStorage', { namespace: 'a' })) {
      await store.commit({
        status: [{ key: keyOf(each), uid: each.metadata.uid, value: { phase: 'Ready' } }],
      });
      await store.create({
        kind: 'Backup',
        namespace: 'a',
        name: `backup-${backups++}`,
        finalizers: [BACKUP_FINALIZER],
        spec: { mongodbResourceRef: { name: 'shop' }, type: 'snapshot' },
        status: { state, storage: each.metadata.name, prefix },
      });
    }
    await settle();
  }
  async function apply(documents: readonly object[], token?: string, namespace?: string): Promise<void> {
    for (const document of documents) {
      const { status, text } = await send(document, token, namespace);
      expect(status, text).toBe(200);
    }
    await settle();
  }
  const locationOn = (name: string): string => `https://${name}.invalid/backups/${prefix}`;
  await apply([...MAIN, shop(backedUp())]);
  await snapshot();
  return {
    informer,
    ...cli,
    key,
    files,
    faults,
    ca,
    authorities,
    provider,
    tokenFor,
    send,
    apply,
    settle,
    snapshot,
    locationOn,
    record: async (name: string, password = name === 'main' ? 'canary-main-password' : 'known-password') => {
      const file = files.get(locationOn(name));
      return JSON.parse(
        (file && (await decryptWithPassword(password, Buffer.from(file, 'base64')))) ?? 'null',
      );
    },
    /** The problems of the records, as `CODE STORAGE: MESSAGE`. */
    problems: async () => {
      const input = { desired: key, observed: { backup: { backups: await listAll(store, 'Backup') } } };
      return recordProblems(input as never, (await store.get(key))?.results)
        .map(({ code, subject, message }) => `${code} ${subject}: ${message}`)
        .join('\n');
    },
    audit: async (action: string) =>
      (await store.audit({ limit: 1000 })).filter((row) => row.action === action),
    value: async (path: string) => (await deps.secrets.get(`users/${path}`))?.reveal(),
  };
}
