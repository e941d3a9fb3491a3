/** Fills an empty volume from the storage. The database is created with its `spec.dataSource`, so it never serves without the data. */

import { belay } from '../../../../base/commandLine.ts';
import { asBelayError, type BelayError, permanent, usage } from '../../../../base/error.ts';
import { formatMoment, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { listAll } from '../../../../engine/listAll.ts';
import type { Store, StoredObject } from '../../../../engine/store.ts';
import { type DataSource, DEFAULT_PORT, type SourceDocument } from '../../../../model/index.ts';
import { isUsableStorage } from '../../../../model/kinds/backupStorage.ts';
import { recoversOwnData } from '../../../../model/kinds/dataSource.ts';
import { AFTER_START, FIND_EARLIER_DATA_ANNOTATION } from '../../../../model/kinds/storageSource.ts';
import { mapAt, textAt, valueAt } from '../../../../model/schema/paths.ts';
import type { RecoveryRefusal } from '../../../../mongodb/plan/protection/backup/catalog/recoverySource.ts';
import { describeChoice } from '../../../../mongodb/plan/protection/backup/catalog/recoverySource.ts';
import { latestTargetOf, reachOf } from '../../../../mongodb/plan/protection/backup/catalog/selection.ts';
import { addressesIn } from '../../../../mongodb/plan/protection/recovery/applications.ts';
import { desiredFrom } from '../../../../mongodb/plan/spec/desired.ts';
import type { ControlPlane } from '../../../../server/controlplane.ts';
import { inherit, noRecordText, restoreUsers } from '../../../../server/features/recovery/inheritance.ts';
import { membersOnHosts } from '../../../../server/features/recovery/original.ts';
import {
  findRecoverySource,
  importSource,
  type RecoverySource,
} from '../../../../server/features/recovery/source.ts';
import { stateOf } from '../../../../server/objects/scene.ts';
import type { Context } from '../../../core/context.ts';
import { create, jobDocument } from '../../../core/jobs.ts';
import { ofKind } from '../startupFile/apply.ts';
import { databaseKey, servedDatabase } from './declaration.ts';
import { outdatedProblem } from './health.ts';
import { START_POLL } from './limits.ts';
import { isTrial, TRIAL } from './trial.ts';

/** The values of `--start-from`, besides the name of a backup. */
const [LATEST, EMPTY] = ['latest', 'empty'];

const LIST_RETRY: Millis = 10 * SECOND;
/** After a restart, a storage is Pending until its first check through the agent. */
const PENDING_GRACE: Millis = 30 * SECOND;
/** A restore's message changes with every block, so the log repeats it only this often. */
const PROGRESS_INTERVAL: Millis = 30 * SECOND;
/** A large database gets its applications back without waiting for the whole upload. */
const FIRST_SNAPSHOT_WAIT: Millis = 3 * MINUTE;

type Database = StoredObject<'MongoDB'>;

interface Progress {
  /** The CLI context, whose terminal is the container's log. */
  readonly context: Context;
  readonly controlPlane: ControlPlane;
  readonly dataDir: string;
  /** Aborts when the container is told to stop. */
  readonly signal: AbortSignal;
  /** Sets the reason with which the health check fails meanwhile. The log shows it too. */
  waiting(reason: string): void;
}

/** A container's start, after its Secrets and BackupStorages are applied and before its database is. */
interface DatabaseStart extends Progress {
  /** The documents that are still to be applied. */
  readonly documents: readonly SourceDocument[];
  /** The MongoDB among them. */
  readonly database: SourceDocument;
  /** The value of `--address`. */
  readonly address: string;
  /** The BackupStorage that the file names for it. A trial's own document has none. */
  readonly storage: string | undefined;
}

/** A container recovers without the field. It searches before it creates the database, so that `--start-from` can still change. */
export function withoutOwnData(document: SourceDocument): SourceDocument {
  const { dataSource: _, ...spec } = mapAt(document.value, 'spec');
  const isRedundant = recoversOwnData(valueAt(document.value, ['spec']));
  return isRedundant ? { ...document, value: { ...mapAt(document.value), spec } } : document;
}

/** Returns the documents to apply. Waits while the storage cannot be read, and throws if its latest data cannot be restored. */
export async function withEarlierData(
  start: DatabaseStart,
  startFrom = LATEST,
): Promise<readonly SourceDocument[]> {
  const { context, controlPlane, database } = start;
  const stored = await controlPlane.store.get(databaseKey(database, context.namespace));
  const hasOwnSource = valueAt(database.value, ['spec', 'dataSource']) !== undefined;
  if (hasOwnSource) return start.documents;
  if (stored !== null) await resume(start, stored, startFrom);
  // A restore that was interrupted before it began still needs the field.
  const dataSource = stored === null ? await recover(start, startFrom) : stored.spec.dataSource;
  const annotations = {
    ...mapAt(database.value, 'metadata', 'annotations'),
    [FIND_EARLIER_DATA_ANNOTATION]: startFrom === EMPTY ? AFTER_START : 'true',
  };
  const { migration: _, ...withoutMigration } = mapAt(database.value, 'spec');
  const value = {
    ...mapAt(database.value),
    metadata: { ...mapAt(database.value, 'metadata'), annotations },
    ...(dataSource && { spec: { ...withoutMigration, dataSource } }),
  };
  return start.documents.map((document) => (document === database ? { ...database, value } : document));
}

/** Finds the data, and puts back the CA and the users that the file does not declare. Undefined for an empty start. */
async function recover(start: DatabaseStart, startFrom: string): Promise<DataSource | undefined> {
  const { context, controlPlane, documents } = start;
  const found = await findSource(start, startFrom);
  if (found === undefined) return undefined;
  const { dataSource, record } = found;
  const warn = (text: string): void => context.terminal.err(`warning: ${text}`);
  const key = databaseKey(start.database, context.namespace);
  const inherited = await inherit(controlPlane, key, found, { mode: 'container', backup: dataSource.backup });
  if (typeof record === 'string') {
    warn(noRecordText(record));
    return dataSource;
  }
  for (const secret of inherited.changedSecrets)
    warn(`Secret ${secret} has changed since the volume was lost; the applications need its current value`);
  const nameOf = (user: unknown): string | undefined => textAt(user, 'metadata', 'name');
  const declared = ofKind(documents, 'MongoDBUser').map(({ value }) => nameOf(value));
  const undeclared = { ...record, users: record.users.filter((user) => !declared.includes(nameOf(user))) };
  const { users, notes } = await restoreUsers(controlPlane, key, undeclared, (user) =>
    create({ ...context, namespace: key.namespace }, user),
  );
  for (const user of users) context.terminal.out(`mongodbusers/${user} recovered`);
  for (const note of [...inherited.notes, ...notes]) warn(note);
  const earlier = record.connection.connectionString;
  if (!addressesIn(earlier).includes(`${start.address}:${DEFAULT_PORT}`))
    warn(`in the applications, change the address in ${earlier} to ${start.address}:${DEFAULT_PORT}`);
  return dataSource;
}

/** Undefined if the database is to start empty. */
async function findSource(
  start: DatabaseStart,
  startFrom: string,
): Promise<(RecoverySource & { readonly dataSource: DataSource }) | undefined> {
  const { storage } = start;
  const { terminal } = start.context;
  const { namespace, name } = databaseKey(start.database, start.context.namespace);
  const wanted = [LATEST, TRIAL].includes(startFrom) ? undefined : startFrom;
  if (startFrom === EMPTY) {
    terminal.err(
      `warning: ${name} starts empty because of --start-from ${EMPTY}. Any earlier backups stay, and its status reports them until you run: ${belay(namespace, 'accept-data-loss', name)}`,
    );
    return undefined;
  }
  if (storage === undefined) {
    if (startFrom !== LATEST) throw usage(`--start-from ${startFrom} needs spec.backup.storage`);
    terminal.err(
      `warning: ${name} starts empty, and has no spec.backup from which a lost volume could return`,
    );
    return undefined;
  }
  const found = await search(start, storage, wanted);
  if (!found.ok) throw notRestorable(name, storage, found.error);
  const source = found.value;
  if (source === null) {
    if (startFrom === TRIAL)
      throw notRestorable(name, storage, { cause: 'it has no backups of it', choices: [] });
    terminal.out(`${name} starts empty: BackupStorage ${storage} has no backups of it`);
    return undefined;
  }
  const backup = await importSource(start.controlPlane, source);
  terminal.out(
    `restoring ${name} as of ${formatMoment(reachOf(source.backup))}, from backup ${backup} in ${source.backup.status.destination}`,
  );
  return { ...source, dataSource: { backup, ...latestTargetOf(source.backup), pauseExpiry: false } };
}

/** Tries until the storage answers. No limit applies, because only the user can decide to go without its data. */
async function search(
  { context, controlPlane, database, signal, waiting }: DatabaseStart,
  storageName: string,
  backup: string | undefined,
): ReturnType<typeof findRecoverySource> {
  const { namespace, name } = databaseKey(database, context.namespace);
  const report = (cause = ''): void =>
    waiting(
      `the volume is empty, and BackupStorage ${storageName} cannot be searched for backups of ${name}: ${cause}. Correct that, or give up its data with --start-from ${EMPTY}`,
    );
  waiting(`looking for backups of ${name} in BackupStorage ${storageName}`);
  const quietUntil = performance.now() + PENDING_GRACE;
  for (; ; await context.io.sleep(START_POLL, signal)) {
    signal.throwIfAborted();
    const storage = await controlPlane.store.get({ kind: 'BackupStorage', namespace, name: storageName });
    if (storage === null)
      throw permanent(
        'StorageNotFound',
        `BackupStorage ${storageName} does not exist`,
        `declare it in ${database.file}`,
      );
    if (storage.status?.observedGeneration !== storage.metadata.generation) continue;
    const { phase, message } = storage.status;
    if (!isUsableStorage(storage.status)) {
      if (phase === 'Failed' || performance.now() > quietUntil) report(message);
      continue;
    }
    try {
      const found = await findRecoverySource(controlPlane, storage, { namespace, name, backup });
      const directory = found.ok ? found.value?.backup.status.prefix : undefined;
      if (directory === undefined || (await membersOnHosts(controlPlane, directory)).length === 0)
        return found;
      waiting(
        `the volume has lost the control plane's state, but still has the member of ${name}. Run this, and then restart the container: ${belay(namespace, 'restore', 'recover', name, '--storage', storageName, '--take-over')}`,
      );
    } catch (failure) {
      report(asBelayError(failure).message);
    }
    await context.io.sleep(LIST_RETRY, signal);
  }
}

function notRestorable(name: string, storage: string, { cause, choices }: RecoveryRefusal): BelayError {
  const older = choices
    .map((choice) => `restore other data with --start-from ${describeChoice(choice)}; or `)
    .join('');
  return permanent(
    'BackupNotRestorable',
    `the volume is empty, and ${name} cannot be restored from BackupStorage ${storage}: ${cause}`,
    `correct that and start again; or ${older}give up the data with --start-from ${EMPTY}`,
  );
}

async function awaitsData(store: Store, database: Database): Promise<boolean> {
  if (database.spec.dataSource === undefined) return false;
  return (await stateOf({ store }, desiredFrom(database))).restore?.initialRestore !== 'proven';
}

async function lastRestore(
  store: Store,
  { metadata }: Database,
): Promise<StoredObject<'Restore'> | undefined> {
  return (await listAll(store, 'Restore', { namespace: metadata.namespace }))
    .filter(({ spec }) => spec.mongodbResourceRef.name === metadata.name)
    .filter((restore) => restore.metadata.creationTimestamp >= metadata.creationTimestamp)
    .toSorted((a, b) => a.metadata.creationTimestamp.localeCompare(b.metadata.creationTimestamp))
    .at(-1);
}

const hasFailed = (restore: StoredObject<'Restore'> | undefined): boolean =>
  restore?.status?.state === 'Failed' || restore?.status?.state === 'Unknown';

/** Tries a failed restore again. No application has had access to the database, so this replaces no writes. */
async function resume(start: DatabaseStart, database: Database, startFrom: string): Promise<void> {
  const { context, controlPlane } = start;
  const { namespace, name } = database.metadata;
  if (!(await awaitsData(controlPlane.store, database))) {
    if (startFrom !== LATEST && !isTrial(database))
      context.terminal.err(
        `warning: --start-from ${startFrom} applies only to an empty volume; remove it, so that a lost volume returns with the latest data`,
      );
    return;
  }
  if (startFrom === EMPTY)
    throw permanent(
      'BackupNotRestorable',
      `the restore of ${name} has begun, so --start-from ${EMPTY} does not apply`,
      'delete the volume, which has no data of its own yet, and start again',
    );
  if (!hasFailed(await lastRestore(controlPlane.store, database))) return;
  const source = await findSource(start, startFrom);
  if (source !== undefined)
    await create(
      { ...context, namespace },
      jobDocument(context, 'Restore', name, {}, { ...source.dataSource }),
    );
}

/** Waits until the data is restored and a first snapshot exists. Without one, the archive cannot bring back any write. */
export async function untilRestorable(progress: Progress): Promise<void> {
  await untilRestored(progress);
  await untilFirstSnapshot(progress);
}

async function untilRestored({ context, controlPlane, dataDir, signal, waiting }: Progress): Promise<void> {
  const { store } = controlPlane;
  let nextReport = 0;
  for (; !signal.aborted; await context.io.sleep(START_POLL, signal)) {
    const database = await servedDatabase(store, dataDir);
    if (database === null || !(await awaitsData(store, database))) return;
    const { name, namespace } = database.metadata;
    const restore = await lastRestore(store, database);
    const message = restore?.status?.message ?? database.status?.message ?? 'starting';
    if (hasFailed(restore))
      waiting(
        `the restore of ${name} failed: ${message}. Correct the cause and restart the container, or choose another backup for --start-from with: ${belay(namespace, 'backup', 'list', '--storage', database.spec.backup?.storage ?? '')}`,
      );
    else if (performance.now() >= nextReport) {
      waiting(`restoring ${name}: ${message}`);
      nextReport = performance.now() + PROGRESS_INTERVAL;
    }
  }
}

async function untilFirstSnapshot(progress: Progress): Promise<void> {
  const { context, controlPlane, dataDir, signal, waiting } = progress;
  const { store } = controlPlane;
  const deadline = performance.now() + FIRST_SNAPSHOT_WAIT;
  for (; !signal.aborted; await context.io.sleep(START_POLL, signal)) {
    const database = await servedDatabase(store, dataDir);
    const policy = database?.spec.backup;
    if (database === null || !policy?.enabled || policy.recoveryWindow === undefined) return;
    const { namespace, name } = database.metadata;
    if (database.status?.backup?.lastSuccessful !== undefined || database.spec.migration !== undefined)
      return;
    if (outdatedProblem(database) !== undefined) return;
    const storage = await store.get({ kind: 'BackupStorage', namespace, name: policy.storage });
    if (performance.now() > deadline || storage?.status?.phase === 'Failed')
      return context.terminal.err(
        `warning: ${name} has no snapshot yet, so its new writes would be lost with the volume; see: ${belay(namespace, 'describe', 'mongodb', name)}`,
      );
    waiting(`waiting for the first snapshot of ${name}`);
  }
}
