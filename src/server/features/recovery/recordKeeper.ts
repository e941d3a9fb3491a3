/** Keeps the record of each database current, on every encrypted storage that has its backups. */

import { hash } from 'node:crypto';
import { equalValues } from '../../../base/equal.ts';
import { asBelayError } from '../../../base/error.ts';
import { waitingPeriod } from '../../../base/periods.ts';
import { REVOCATION_KIND } from '../../../base/revocations.ts';
import { HOUR, type Millis, SECOND } from '../../../base/units.ts';
import type { Engine } from '../../../engine/engine.ts';
import { isChangeOf, isEdit, type ObjectChanged } from '../../../engine/informer.ts';
import { isKind, type StoredObject } from '../../../engine/store.ts';
import type { TaskRun } from '../../../engine/tasks.ts';
import { isUsableStorage } from '../../../model/kinds/backupStorage.ts';
import { textAt } from '../../../model/schema/paths.ts';
import {
  databaseKeyOf,
  isBackupOf,
  storageNamesOf,
} from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import { storageHosts } from '../../../mongodb/effects/protection/backup/storage/storageHosts.ts';
import { passwordSecretOf } from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import type { RunningProvider } from '../../../mongodb/effects/setup.ts';
import { comparableRecord, type RecordNote } from '../../../mongodb/plan/protection/recovery/record.ts';
import {
  type RecordResult,
  reportedStorages,
} from '../../../mongodb/plan/protection/recovery/taskResults.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import type { ApiDeps } from '../../deps.ts';
import { stateOf } from '../../objects/scene.ts';
import { approvalOf, recordsSecrets, storagePasswordOf } from '../../objects/storageApproval.ts';
import { isSharedStorage, overlap } from './approvals.ts';
import { type ContentDeps, isRecorded, recordContent } from './recordContent.ts';
import { readRecordFile } from './recordFile.ts';
import { type RecordUpdate, updateRecord } from './recordWriter.ts';

const RETRY_INTERVAL: Millis = waitingPeriod(30 * SECOND);
/** How often a record is read, to find a file that was deleted or damaged since the last backup. */
const CHECK_INTERVAL: Millis = 6 * HOUR;
/** Failures that are transient, or that the status already reports. */
const QUIET_FAILURES = ['AgentNotConnected', 'NotReady', 'SecretMissing'];
/** The record is written while the first backup runs, so that it exists when that backup becomes restorable. */
const STATES_WITH_RECORD = ['Running', 'Succeeded'];
const RECORDS_PER_STORAGE = 4;

type Database = StoredObject<'MongoDB'>;
type Run = TaskRun<'MongoDB'>;

interface Deps extends ContentDeps, Pick<ApiDeps, 'clock' | 'log' | 'audit' | 'storages'> {
  readonly engine: Pick<Engine, 'informer' | 'tasks'>;
  readonly provider: Pick<RunningProvider, 'userIndex' | 'backupIndex' | 'onSecretChange'>;
}

/** What the holder of a database's lease remembers about the record on one storage. */
interface Entry {
  /** A hash of the place, the password and the content, when the file was last known to be current. */
  digest?: string | undefined;
  /** A hash of `digest` and the file. Decrypting takes a tenth of a second, so an unchanged file is not opened again. */
  fileDigest?: string;
  /** When the file was last read. After a reset to 0, the next attempt reads it even if the record has not changed. */
  readAt: Millis;
  isFrozen?: boolean;
  /** The sealed secrets that the record depends on, or their prefixes. */
  sources: readonly string[];
  /** The last attempt failed. One failure is not reported. */
  hasFailed: boolean;
}

/** The parts of a database's status that change with its record. */
const recordedStatus = (database: Database | null): unknown => [
  database?.status?.connectionString,
  database?.status?.publicConnectionString,
  database?.status?.adoption?.externalMembers,
  database?.status?.phase,
  database?.status?.observedGeneration,
  database?.status?.members?.map(({ name, stage }) => [name, stage]),
];

const progressOf = (job: StoredObject | null): unknown => [
  textAt(job, 'status', 'state'),
  textAt(job, 'status', 'phase'),
];

const recordedOn = (database: Database): readonly string[] =>
  isRecorded(database) ? storageNamesOf(database) : [];

/** Adds the task that keeps the records current. Call it before the engine opens. */
export function keepRecords(deps: Deps): void {
  const { informer, tasks } = deps.engine;
  /** The remembered entries, by the uid of the database and the name of the storage. */
  const entries = new Map<string, Map<string, Entry>>();
  function entryOf({ object: { metadata }, part, signal }: Run): Entry {
    if (!entries.has(metadata.uid)) signal.addEventListener('abort', () => entries.delete(metadata.uid));
    const own = entries.get(metadata.uid) ?? new Map<string, Entry>();
    const entry = own.get(part) ?? { readAt: 0, sources: [], hasFailed: false };
    entries.set(metadata.uid, own.set(part, entry));
    return entry;
  }
  const wake = tasks.add({
    name: 'record',
    kind: 'MongoDB',
    parts: (database) => [...recordedOn(database), ...reportedStorages(database.results)],
    run: (run) => attempt(deps, run, entryOf(run)),
  });
  deps.provider.onSecretChange((name) => {
    const isChanged = (source: string): boolean => source.startsWith(name) || name.startsWith(source);
    for (const [uid, own] of entries)
      if ([...own.values()].some(({ sources }) => sources.some(isChanged)))
        wake(informer.byUid(uid, 'MongoDB'));
  });
  informer.onChange((change) => {
    // Comparing all storages is costly, and needless while the informer loads.
    if (entries.size === 0 && isChangeOf(change, 'BackupStorage')) return;
    for (const database of affectedBy(deps, change)) {
      if (isChangeOf(change, 'Backup'))
        for (const entry of entries.get(database?.metadata.uid ?? '')?.values() ?? []) entry.readAt = 0;
      wake(database);
    }
  });
}

/** The databases whose records may change. An edit of a storage also concerns the namespaces that share its location. */
function affectedBy({ engine: { informer } }: Deps, change: ObjectChanged): readonly (Database | null)[] {
  const object = change.after ?? change.before;
  if (isChangeOf(change, 'MongoDB'))
    return isEdit(change) || equalValues(recordedStatus(change.before), recordedStatus(change.after))
      ? []
      : [change.after];
  if (isKind(object, 'BackupStorage') && isEdit(change)) {
    const sharing = informer.all('BackupStorage').filter((other) => overlap(object, other));
    const namespaces = new Set([object, ...sharing].map(({ metadata }) => metadata.namespace));
    return informer.all('MongoDB').filter(({ metadata }) => namespaces.has(metadata.namespace));
  }
  if (isKind(object, REVOCATION_KIND)) {
    const [namespace = '', name = ''] = object.spec.database?.split('/') ?? [];
    return [informer.get({ kind: 'MongoDB', namespace, name })];
  }
  const isJob = isKind(object, 'Backup') || isKind(object, 'Restore') || isKind(object, 'Operation');
  return isKind(object, 'MongoDBUser') ||
    (isJob && !equalValues(progressOf(change.before), progressOf(change.after)))
    ? [informer.get(databaseKeyOf(object))]
    : [];
}

/** Tries to update one record. Only a record that was saved, or is no longer needed, ends the report of a failure. */
async function attempt(deps: Deps, run: Run, entry: Entry): Promise<Millis | null> {
  const { engine, provider, clock, log } = deps;
  const { object: database, part: name } = run;
  let result = database.results?.[`record/${name}`];
  const report = (next: RecordResult | undefined): Promise<void> => {
    result = next;
    return run.save({ [`record/${name}`]: next });
  };
  const storage = engine.informer.get({
    kind: 'BackupStorage',
    namespace: database.metadata.namespace,
    name,
  });
  const backups = backupsOn(provider, run);
  if (!storage || !passwordSecretOf(storage) || backups.length === 0 || !recordedOn(database).includes(name))
    return report(undefined).then(() => null);
  if (!entry.fileDigest && backups.every(({ status }) => status?.state === 'Running'))
    await report({ ...result, isUnsaved: true });
  // An SFTP server limits the connections of an account.
  if (!run.takeSlot(storage.metadata.uid, storage.spec.type === 'SFTP' ? 1 : RECORDS_PER_STORAGE))
    return null;
  try {
    const notes = await update(deps, run, storage, entry, result?.notes ?? []);
    if (notes === null) return clock.now() + RETRY_INTERVAL;
    entry.hasFailed = false;
    await report(notes.length > 0 ? { notes } : undefined);
    return clock.now() + CHECK_INTERVAL;
  } catch (error) {
    const { code, message } = asBelayError(error);
    log.debug('cannot save the record of a database', { storage: name, code, error: message });
    if (entry.hasFailed && !QUIET_FAILURES.includes(code)) await report({ ...result, failure: message });
    entry.hasFailed = true;
    return clock.now() + RETRY_INTERVAL;
  }
}

const backupsOn = (
  { backupIndex }: Deps['provider'],
  { object, part }: Run,
): readonly StoredObject<'Backup'>[] =>
  backupIndex
    .backupsNaming(object.metadata)
    .filter((backup) => isBackupOf(backup, object))
    .filter(({ status }) => status?.storage === part && STATES_WITH_RECORD.includes(status.state ?? ''));

/** Updates a record, and returns the notes on it; null if it must wait for the storage. */
async function update(
  deps: Deps,
  run: Run,
  storage: StoredObject<'BackupStorage'>,
  entry: Entry,
  earlierNotes: readonly RecordNote['kind'][],
): Promise<readonly RecordNote['kind'][] | null> {
  const { engine, provider, storages } = deps;
  const { object: database, part: name, signal } = run;
  const state = await stateOf(deps, desiredFrom(database));
  const current = (): readonly StoredObject<'Backup'>[] =>
    backupsOn(provider, run).filter(({ status }) => status?.prefix === state.backupPrefix);
  if (current().length === 0) return earlierNotes;
  if (!isUsableStorage(storage.status)) return null;

  // The object and the password are read once, so that the record goes where the approval applies.
  const password = await storagePasswordOf(deps, storage);
  if (password === null) return null;
  const approval = recordsSecrets(storage.spec) ? await approvalOf(deps, storage, password) : 'TurnedOff';
  const withheld = approval === 'NotApproved' || approval === 'TurnedOff' ? approval : undefined;
  const content = await recordContent(
    deps,
    database,
    state,
    provider.userIndex.of(database.metadata),
    withheld,
  );
  entry.sources = [...content.sources, passwordSecretOf(storage) ?? []].flat();
  const record = { storage: name, ...content.record };
  const target = await storages.resolveIn(storage, state.backupPrefix);
  const isInUse = (): boolean =>
    engine.informer.byUid(database.metadata.uid, 'MongoDB')?.metadata.deletionTimestamp === null &&
    current().length > 0;
  const place = { storages, storage: target, password, hosts: storageHosts({ state }), isInUse, signal };
  const hasSnapshots = current().some(
    ({ spec, status }) => spec.type === 'snapshot' && status?.state === 'Succeeded',
  );
  await save(deps, entry, { database, place, record, hasSnapshots });
  const isShared = !withheld && (await isSharedStorage(deps, storage, engine.informer.all('BackupStorage')));
  const note = entry.isFrozen ? 'Frozen' : approval;
  return [...(note === 'Approved' ? [] : ([note] as const)), ...(isShared ? (['Shared'] as const) : [])];
}

async function save(deps: Deps, entry: Entry, update: Omit<RecordUpdate, 'file'>): Promise<void> {
  const { place, record } = update;
  const digest = hash(
    'sha256',
    JSON.stringify([place.storage, place.password.reveal(), comparableRecord(record)]),
  );
  const now = deps.clock.now();
  if (digest === entry.digest && Math.abs(now - entry.readAt) < CHECK_INTERVAL - RETRY_INTERVAL) return;
  Object.assign(entry, { digest: undefined, readAt: now });
  const digestWith = (file = ''): string => hash('sha256', digest + file);
  const file = await readRecordFile(place);
  if (digestWith(file) !== entry.fileDigest) {
    const saved = await updateRecord(deps, { ...update, file });
    Object.assign(entry, { isFrozen: saved === null, fileDigest: digestWith(saved ?? file) });
  }
  entry.digest = digest;
}
