/** The checks of backup documents and deletions that depend on other objects. */

import { X509Certificate } from 'node:crypto';
import { belay } from '../../base/commandLine.ts';
import { equalValues } from '../../base/equal.ts';
import { type BelayError, malformed, type Problem, refused } from '../../base/error.ts';
import { listAll } from '../../engine/listAll.ts';
import {
  isKind,
  type ObjectChange,
  type ObjectKey,
  type Store,
  type StoredObject,
} from '../../engine/store.ts';
import type { Backup, BelayObject, SecretDocument, Warning } from '../../model/index.ts';
import { usesFilesOf } from '../../model/kinds/backup.ts';
import { physicalBackupProblem } from '../../model/kinds/backupRules.ts';
import { isBackupsOnlySpec, onlySnapshotsText } from '../../model/kinds/backupsOnly.ts';
import { refuseUnsavedWrites } from '../../model/kinds/deletion.ts';
import { destinationStorages, storageReferences, windowOf } from '../../model/kinds/recoveryWindow.ts';
import { noPasswordText, notEncryptedText, orLogicalText } from '../../model/kinds/snapshotRules.ts';
import { flawedPasswordText } from '../../model/kinds/storagePassword.ts';
import { booleanAt, isMap, mapAt, textAt, valueAt } from '../../model/schema/paths.ts';
import { namedSecret } from '../../mongodb/effects/core/names.ts';
import {
  databaseKeyOf,
  dependentOf,
  describeDependent,
  describeObject,
  isBackupOf,
  storageNamesOf,
} from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { flawOf } from '../../mongodb/effects/protection/backup/snapshots/storageSnapshots.ts';
import { passwordSecretOf } from '../../mongodb/effects/protection/backup/storage/storages.ts';
import { isUnfinished } from '../../mongodb/plan/protection/backup/catalog/backups.ts';
import { timeOf } from '../../mongodb/plan/protection/backup/catalog/restorePoints.ts';
import {
  AWAIT_ARCHIVE_ANNOTATION,
  KEEP_BACKUPS_ANNOTATION,
} from '../../mongodb/plan/protection/backup/desired.ts';
import type { ApiDeps } from '../deps.ts';
import { lacksPassword } from './recoveryWindow.ts';

type Deps = Pick<ApiDeps, 'store' | 'agents' | 'pendingStorages'>;

export const backupsOn = async (
  store: Store,
  { namespace, name }: Omit<ObjectKey, 'kind'>,
): Promise<readonly StoredObject<'Backup'>[]> =>
  (await listAll(store, 'Backup', { namespace })).filter((backup) => backup.status?.storage === name);

/** Problems of a document that has not been validated yet. */
export async function backupProblems(
  deps: Deps,
  key: ObjectKey | null,
  document: unknown,
  current: StoredObject | null,
): Promise<readonly Problem[]> {
  const { store, agents } = deps;
  const spec = mapAt(document, 'spec');
  const enables =
    key?.kind === 'MongoDB' && isMap(spec['backup']) && booleanAt(spec, 'backup', 'enabled') !== false;
  if (key === null || !(enables || key.kind === 'Backup' || key.kind === 'BackupStorage')) return [];
  const hosts = agents.hosts();
  if (hosts.length > 0 && hosts.every(({ facts }) => facts.simulated))
    return [
      {
        path: enables ? 'spec.backup' : 'kind',
        message:
          'backups need real MongoDB, and the simulator cannot run them; start Belay without --simulate',
      },
    ];
  if (key.kind === 'BackupStorage')
    return [...caProblems(textAt(spec, 'caBundle')), ...(await moveProblems(store, spec, current))];
  if (enables || current !== null) return [];
  const name = textAt(spec, 'mongodbResourceRef', 'name') ?? '';
  const database = await store.get({ kind: 'MongoDB', namespace: key.namespace, name });
  if (database === null) return [];
  const { version, backup } = database.spec;
  if (backup?.enabled !== true)
    return [
      {
        path: 'spec.mongodbResourceRef',
        message: `backups of ${name} are not enabled; set its spec.backup first`,
      },
    ];
  const storage = textAt(spec, 'storage') ?? backup.storage;
  if ((spec['type'] ?? 'snapshot') === 'snapshot')
    return (await lacksPassword(deps, key.namespace, storage))
      ? [{ path: 'spec.type', message: orLogicalText(noPasswordText(storage)) }]
      : [];
  if (isBackupsOnlySpec(database.spec)) return [{ path: 'spec.type', message: onlySnapshotsText(name) }];
  const message = spec['type'] === 'physical' ? physicalBackupProblem(version) : null;
  return message === null ? [] : [{ path: 'spec.type', message }];
}

/** Undefined if the storage does not exist. */
async function hasPassword(store: Store, namespace: string, name: string): Promise<boolean | undefined> {
  const storage = await store.get({ kind: 'BackupStorage', namespace, name });
  return storage === null ? undefined : passwordSecretOf(storage) !== null;
}

/** Describes a snapshot whose password is in a matching sealed secret; null if there is none. */
export async function snapshotUsing(
  store: Store,
  namespace: string,
  matches: (secret: string) => boolean,
): Promise<string | null> {
  for (const storage of await listAll(store, 'BackupStorage', { namespace })) {
    const secret = passwordSecretOf(storage);
    const backups = secret !== null && matches(secret) ? await backupsOn(store, storage.metadata) : [];
    const found = backups.find((backup) => backup.status?.snapshot !== undefined);
    if (found !== undefined)
      return `snapshot ${found.metadata.name} on BackupStorage ${storage.metadata.name}`;
  }
  return null;
}

/** Warns about a password that the recovery tools would read differently. The storage's check decides whether it is used. */
export async function passwordWarnings(
  store: Store,
  { namespace, name, values }: SecretDocument,
): Promise<readonly Problem[]> {
  return (await listAll(store, 'BackupStorage', { namespace })).flatMap(({ metadata, spec }) => {
    const reference = spec.encryption?.passwordSecretKeyRef;
    const flaw = reference?.name === name ? flawOf(values[reference.key]) : null;
    return flaw === null ? [] : { path: 'data', message: flawedPasswordText(metadata.name, flaw) };
  });
}

function caProblems(bundle = ''): readonly Problem[] {
  try {
    for (const pem of bundle.split(/(?=-----BEGIN CERTIFICATE-----)/))
      if (pem.startsWith('-----')) new X509Certificate(pem);
    return [];
  } catch {
    return [
      {
        path: 'spec.caBundle',
        message: 'holds a certificate that cannot be parsed; paste the PEM file as a YAML block (|)',
      },
    ];
  }
}

/** Backups are found through their BackupStorage, so it must keep pointing at them. */
async function moveProblems(
  store: Store,
  spec: unknown,
  current: StoredObject | null,
): Promise<readonly Problem[]> {
  if (current === null) return [];
  const changed = ['type', 'account', 'container', 'bucket', 'prefix', 'path'].filter(
    (field) => (textAt(spec, field) ?? '') !== (textAt(current.spec, field) ?? ''),
  );
  const [backup] = changed.length === 0 ? [] : await backupsOn(store, current.metadata);
  if (backup === undefined) return [];
  const message = `cannot be changed while the storage holds backups, such as ${backup.metadata.name}; create another BackupStorage`;
  return changed.map((field) => ({ path: `spec.${field}`, message }));
}

/** A missing reference is not an error, because objects can be applied in any order. */
export async function backupWarnings(
  { store, secrets }: Pick<ApiDeps, 'store' | 'secrets'>,
  key: ObjectKey,
  { kind, spec }: BelayObject,
): Promise<readonly Warning[]> {
  const { namespace } = key;
  if (kind === 'BackupStorage' && spec.encryption !== undefined) {
    const reference = spec.encryption.passwordSecretKeyRef;
    const flaw = flawOf(
      (await secrets.get(namedSecret(namespace, reference.name, reference.key))) ?? undefined,
    );
    return flaw === null ? [] : [{ path: 'spec.encryption', message: flawedPasswordText(key.name, flaw) }];
  }
  const policy = kind === 'MongoDB' ? spec.backup : undefined;
  const references: (readonly [path: string, kind: string, name: string | undefined])[] = [];
  if (policy?.enabled === true)
    references.push(
      ...storageReferences(spec).map(({ path, name }) => [path, 'BackupStorage', name] as const),
    );
  if (kind === 'Backup')
    references.push(
      ['spec.storage', 'BackupStorage', spec.storage],
      ['spec.mongodbResourceRef', 'MongoDB', spec.mongodbResourceRef.name],
    );
  const warnings: Warning[] = [];
  for (const [path, other, name] of references)
    if (name !== undefined && (await store.get({ kind: other, namespace, name })) === null)
      warnings.push({
        path,
        missing: { kind: other, namespace, name },
        message: `${other} ${namespace}/${name} does not exist; backups wait until you apply it`,
      });
  const schedules = policy?.enabled === true && windowOf(spec) === undefined ? (policy.schedules ?? []) : [];
  for (const [i, { type, storage: name = policy?.storage ?? '' }] of schedules.entries())
    if (type === 'snapshot' && (await hasPassword(store, namespace, name)) === false)
      warnings.push({ path: `spec.backup.schedules[${i}].type`, message: noPasswordText(name) });
  if (kind === 'BackupStorage') warnings.push(...(await storageEditWarnings(store, key, spec)));
  return kind === 'Backup' ? [...warnings, ...(await encryptionWarnings(store, namespace, spec))] : warnings;
}

/** A server may move, so these changes are allowed. */
async function storageEditWarnings(store: Store, key: ObjectKey, spec: unknown): Promise<readonly Warning[]> {
  const current = await store.get({ ...key, kind: 'BackupStorage' });
  const changed = ['endpointUrl', 'host', 'port'].filter(
    (field) => current !== null && !equalValues(valueAt(current.spec, [field]), valueAt(spec, [field])),
  );
  const [backup] = changed.length === 0 ? [] : await backupsOn(store, key);
  if (backup === undefined) return [];
  return changed.map((field) => ({
    path: `spec.${field}`,
    message: `the backups on this storage, such as ${backup.metadata.name}, and their oplog can be restored only if the new address leads to the same files; otherwise create another BackupStorage and change spec.backup.storage`,
  }));
}

async function encryptionWarnings(
  store: Store,
  namespace: string,
  spec: Backup['spec'],
): Promise<readonly Warning[]> {
  const { type } = spec;
  const database = await store.get({ kind: 'MongoDB', namespace, name: spec.mongodbResourceRef.name });
  const name = spec.storage ?? database?.spec.backup?.storage ?? '';
  if (type === 'snapshot' || !(await hasPassword(store, namespace, name))) return [];
  return [{ path: 'spec.type', message: notEncryptedText(name, `this ${type} backup`) }];
}

/** Refuses a deletion that would lose a backup in use. Returns what the choice about the backups adds to the deletion. */
export async function backupDeletion(
  { store }: Deps,
  object: StoredObject,
  { keepBackups: keep, deleteBackups }: { readonly keepBackups?: boolean; readonly deleteBackups?: boolean },
): Promise<ObjectChange> {
  const { kind, metadata } = object;
  if (keep && kind !== 'MongoDB' && kind !== 'Backup')
    throw malformed('keepBackups is for the kinds MongoDB and Backup');
  if (kind === 'BackupStorage') await refuseUsedStorage(store, object);
  if (isKind(object, 'MongoDB')) {
    if (!keep && !deleteBackups) refuseUnsavedWrites(object);
    const {
      [KEEP_BACKUPS_ANNOTATION]: kept,
      [AWAIT_ARCHIVE_ANNOTATION]: awaited,
      ...annotations
    } = metadata.annotations;
    // A repeated request keeps the choice of the first.
    const byDefault = metadata.deletionTimestamp === null || kept !== undefined;
    // Kubernetes stops the pods itself, so nothing could be archived afterwards.
    const canWait = windowOf(object.spec) !== undefined && object.spec.kubernetes === undefined;
    const awaits = !keep && (metadata.deletionTimestamp === null ? canWait : awaited !== undefined);
    if (keep || (byDefault && !deleteBackups))
      return {
        annotations: {
          ...annotations,
          [KEEP_BACKUPS_ANNOTATION]: 'true',
          ...(awaits && { [AWAIT_ARCHIVE_ANNOTATION]: 'true' }),
        },
      };
    const own = (await listAll(store, 'Backup', { namespace: metadata.namespace })).filter((backup) =>
      isBackupOf(backup, object),
    );
    await refuseNeeded(
      store,
      own,
      object,
      'wait until the restore has finished, or delete the database with --keep-backups',
    );
    if (deleteBackups) return { annotations };
  }
  if (!isKind(object, 'Backup')) return {};
  await refuseNeeded(store, [object], object, 'wait until the restore has finished, or delete its target');
  if (!keep) await refusePitrBase(store, object);
  if (keep && isUnfinished(object.status ?? {}))
    throw refused(
      `backup ${metadata.name} has not finished, so it has no files to keep`,
      'wait for it, or delete it with its files',
    );
  return keep ? { finalizers: [] } : {};
}

async function refuseNeeded(
  store: Store,
  backups: readonly StoredObject[],
  deleted: StoredObject,
  fix: string,
): Promise<void> {
  if (backups.length === 0) return;
  const databases = (await listAll(store, 'MongoDB')).filter(
    ({ metadata }) => metadata.uid !== deleted.metadata.uid,
  );
  const readers = [...(await listAll(store, 'Restore')), ...databases];
  const find = (key: ObjectKey): StoredObject<'MongoDB'> | null =>
    databases.find(({ metadata }) => metadata.namespace === key.namespace && metadata.name === key.name) ??
    null;
  for (const { metadata } of backups) {
    const dependent = dependentOf(metadata, readers, find);
    if (dependent !== undefined)
      throw refused(`${describeDependent(dependent, metadata)} needs backup ${metadata.name}`, fix);
  }
}

async function refusePitrBase(store: Store, backup: StoredObject<'Backup'>): Promise<void> {
  const { state, problem, storage, restoreTo } = backup.status ?? {};
  const database = await store.get(databaseKeyOf(backup));
  if (state !== 'Succeeded' || problem !== undefined || database === null) return;
  const policy = database.spec.backup;
  if (policy?.enabled !== true || !storage || !destinationStorages(database.spec).includes(storage)) return;
  const usable = (await backupsOn(store, { namespace: backup.metadata.namespace, name: storage })).filter(
    (other) =>
      isBackupOf(other, database) &&
      other.metadata.uid !== backup.metadata.uid &&
      other.metadata.deletionTimestamp === null &&
      other.status?.state === 'Succeeded' &&
      other.status.problem === undefined,
  );
  // The deletion of an imported Backup leaves its files.
  const { continuations = [], others = [] } = Object.groupBy(usable, ({ status }) =>
    backup.metadata.finalizers.length > 0 && usesFilesOf(status ?? {}, backup.status ?? {})
      ? 'continuations'
      : 'others',
  );
  const lost = isBackupOf(backup, database) ? [backup, ...continuations] : continuations;
  if (lost.length === 0) return;
  const archived = others.filter(({ status }) => status?.continuous);
  if (policy.recoveryWindow !== undefined && backup.status?.continuous) {
    if (lost.every((each) => archived.some((other) => replaces(other, each)))) return;
    throw lastSnapshot(backup, storage === policy.storage ? [] : ['--storage', storage]);
  }
  // The previous method saves the oplog until the archive has a snapshot.
  const isBase =
    policy.recoveryWindow === undefined
      ? policy.pitr.enabled
      : archived.length === 0 && backup.status?.restorableUntil !== undefined;
  if (isBase && !others.some(({ status }) => timeOf(status?.restoreTo) > timeOf(restoreTo)))
    throw refused(
      `backup ${backup.metadata.name} is the base for point-in-time recovery of ${database.metadata.name}`,
      `take a newer backup first${policy.recoveryWindow ? '' : ', or set spec.backup.pitr.enabled to false'}`,
    );
}

/** Both are usable snapshots with an archive on the same storage. */
const replaces = ({ status: other }: StoredObject<'Backup'>, { status }: StoredObject<'Backup'>): boolean =>
  timeOf(other?.restoreTo) > timeOf(status?.restoreTo) ||
  (other?.prefix === status?.prefix &&
    other?.restorableUntil !== undefined &&
    other.rangeEndReason === undefined);

function lastSnapshot(
  { metadata, spec }: StoredObject<'Backup'>,
  storageFlag: readonly string[],
): BelayError {
  const { name } = spec.mongodbResourceRef;
  return refused(
    `backup ${metadata.name} is the last snapshot that the oplog archive of ${name} continues`,
    `take another first: ${belay(metadata.namespace, 'backup', 'create', name, ...storageFlag)}`,
  );
}

async function refuseUsedStorage(store: Store, { metadata }: StoredObject): Promise<void> {
  const databases = await listAll(store, 'MongoDB', { namespace: metadata.namespace });
  const users = [
    ...databases.filter((database) => storageNamesOf(database).includes(metadata.name)),
    ...(await backupsOn(store, metadata)),
  ];
  if (users.length === 0) return;
  const more = users.length > 3 ? ` and ${users.length - 3} more` : '';
  throw refused(
    `BackupStorage ${metadata.name} is used by ${users.slice(0, 3).map(describeObject).join(', ')}${more}`,
    'remove it from spec.backup and delete its Backups first',
  );
}
