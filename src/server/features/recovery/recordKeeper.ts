/**
 * Keeps the record of each database current, on every encrypted storage that has its backups. This runs beside the
 * reconciles, and each storage has a queue of its own, so a hanging storage delays only its own records.
 */

import { hash } from 'node:crypto';
import { equalValues } from '../../../base/equal.ts';
import { asBelayError } from '../../../base/error.ts';
import { waitingPeriod } from '../../../base/periods.ts';
import { HOUR, type Millis, SECOND } from '../../../base/units.ts';
import type { Engine } from '../../../engine/engine.ts';
import { isChangeOf, needsReconcile, type ObjectChanged } from '../../../engine/informer.ts';
import { isKind, type StoredObject } from '../../../engine/store.ts';
import { textAt } from '../../../model/schema/paths.ts';
import { RECORD_FAILURE_ANNOTATION, RECORD_NOTES_ANNOTATION } from '../../../mongodb/effects/core/names.ts';
import {
  databaseKeyOf,
  isBackupOf,
  storageNamesOf,
} from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import { storageHosts } from '../../../mongodb/effects/protection/backup/storage/storageHosts.ts';
import { passwordSecretOf } from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import type { RunningProvider } from '../../../mongodb/effects/setup.ts';
import { comparableRecord, type RecordNote } from '../../../mongodb/plan/protection/recovery/record.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import type { ApiDeps } from '../../deps.ts';
import { stateOf } from '../../objects/scene.ts';
import { approvalOf, recordsSecrets } from '../../objects/storageApproval.ts';
import { isSharedStorage, overlap } from './approvals.ts';
import { annotate } from './background.ts';
import { type ContentDeps, isRecorded, recordContent } from './recordContent.ts';
import { readRecordFile } from './recordFile.ts';
import { type RecordUpdate, updateRecord } from './recordWriter.ts';

const RETRY_INTERVAL: Millis = waitingPeriod(30 * SECOND);
/** Finds a file that was deleted or damaged since the last backup. */
const CHECK_INTERVAL: Millis = 6 * HOUR;
/** These pass, or the status already reports them. */
const QUIET_FAILURES = ['AgentNotConnected', 'NotReady', 'SecretMissing'];
/** The record is written while the first backup runs, so that it exists when that backup becomes restorable. */
const STATES_WITH_RECORD = ['Running', 'Succeeded'];

type Database = StoredObject<'MongoDB'>;

interface Deps extends ContentDeps, Pick<ApiDeps, 'clock' | 'log' | 'audit'> {
  readonly engine: Pick<Engine, 'informer' | 'leases' | 'onLeasesGained'>;
  readonly provider: Pick<RunningProvider, 'userIndex' | 'backupIndex' | 'storages' | 'onSecretChange'>;
}

/** The record of one database on one storage. */
interface Entry {
  isQueued: boolean;
  /** A hash of the place, the password and the content, when the file was last known to be current. */
  digest?: string | undefined;
  /** A hash of `digest` and the file. Decrypting takes a tenth of a second, so an unchanged file is not opened again. */
  fileDigest?: string;
  /** The next attempt reads the file, even if the record has not changed. */
  readsBack?: boolean;
  isFrozen?: boolean;
  notes: readonly RecordNote['kind'][];
  /** The sealed secrets that it depends on, or their prefixes. */
  sources: readonly string[];
  /** The last attempt failed. One failure is not reported. */
  hasFailed: boolean;
  failure?: string | undefined;
  cancelTimer?: () => void;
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

export class RecordKeeper {
  readonly #deps: Deps;
  /** By the uid of the database, and the name of the storage. */
  readonly #entries = new Map<string, Map<string, Entry>>();
  /** The last work on each storage, by `namespace/name`. */
  readonly #queues = new Map<string, Promise<void>>();
  #isClosed = false;

  /** Call before the engine opens. */
  constructor(deps: Deps) {
    this.#deps = deps;
    const { engine, provider } = deps;
    engine.informer.onChange((change) => this.#objectChanged(change));
    engine.onLeasesGained((isGained) => {
      for (const database of engine.informer.all('MongoDB'))
        if (isGained(database.metadata.uid)) this.#request(database);
    });
    provider.onSecretChange((name) => {
      for (const [uid, entries] of this.#entries)
        if (
          [...entries.values()].some(({ sources }) =>
            sources.some((source) => source.startsWith(name) || name.startsWith(source)),
          )
        )
          this.#request(engine.informer.byUid(uid, 'MongoDB'));
    });
  }

  /** Resolves when the work that is queued now has ended. */
  async drained(): Promise<void> {
    await Promise.all(this.#queues.values());
  }

  close(): void {
    this.#isClosed = true;
    for (const uid of this.#entries.keys()) this.#keepOnly(uid, []);
  }

  #objectChanged(change: ObjectChanged): void {
    const { informer } = this.#deps.engine;
    const object = change.after ?? change.before;
    if (isChangeOf(change, 'MongoDB')) {
      const { before, after } = change;
      if (after === null) this.#keepOnly(before?.metadata.uid ?? '', []);
      else if (needsReconcile(change) || !equalValues(recordedStatus(before), recordedStatus(after)))
        this.#request(after);
    }
    if (isKind(object, 'BackupStorage') && needsReconcile(change)) this.#storageChanged(object);
    if (isKind(object, 'MongoDBUser')) this.#request(informer.get(databaseKeyOf(object)));
    const isJob = isKind(object, 'Backup') || isKind(object, 'Restore') || isKind(object, 'Operation');
    if (isJob && !equalValues(progressOf(change.before), progressOf(change.after)))
      this.#request(informer.get(databaseKeyOf(object)), object.kind === 'Backup');
    if (isChangeOf(change, 'Backup') && change.before?.status?.state === 'Running' && change.after)
      void this.#reportUnsaved(change.after);
  }

  /** A backup is restorable without the record, so it does not wait for one. The status says at once what a recovery would lack. */
  async #reportUnsaved(backup: StoredObject<'Backup'>): Promise<void> {
    const { informer } = this.#deps.engine;
    const { state, storage: name = '' } = backup.status ?? {};
    const uid = informer.get(databaseKeyOf(backup))?.metadata.uid ?? '';
    const entry = this.#entries.get(uid)?.get(name);
    const storage = informer.get({ kind: 'BackupStorage', namespace: backup.metadata.namespace, name });
    if (state !== 'Succeeded' || !entry || entry.fileDigest || !storage || !passwordSecretOf(storage)) return;
    entry.failure ??= `BackupStorage ${name}: it has not been written and read back yet`;
    await this.#report(uid);
    // An attempt that succeeded meanwhile found no annotation to remove.
    if (entry.failure === undefined) this.#request(informer.byUid(uid, 'MongoDB'));
  }

  /** It also concerns the namespaces that share its location. */
  #storageChanged(storage: StoredObject<'BackupStorage'>): void {
    if (this.#entries.size === 0) return;
    const { informer } = this.#deps.engine;
    const sharing = informer.all('BackupStorage').filter((other) => overlap(storage, other));
    const namespaces = new Set([storage, ...sharing].map(({ metadata }) => metadata.namespace));
    for (const database of informer.all('MongoDB'))
      if (namespaces.has(database.metadata.namespace)) this.#request(database);
  }

  #keepOnly(uid: string, storages: readonly string[]): void {
    const entries = this.#entries.get(uid);
    for (const [storage, entry] of entries ?? [])
      if (!storages.includes(storage)) {
        entry.cancelTimer?.();
        entries?.delete(storage);
      }
    if (entries?.size === 0) this.#entries.delete(uid);
  }

  #request(database: Database | null, readsBack = false): void {
    if (database === null || this.#isClosed) return;
    const { uid, namespace } = database.metadata;
    const holdsLease = this.#deps.engine.leases.fence(uid) !== null;
    const storages = holdsLease && isRecorded(database) ? storageNamesOf(database) : [];
    this.#keepOnly(uid, storages);
    if (holdsLease && storages.length === 0) void this.#report(uid);
    for (const storage of storages) {
      const entries = this.#entries.get(uid) ?? new Map<string, Entry>();
      const entry = entries.get(storage) ?? { isQueued: false, sources: [], notes: [], hasFailed: false };
      this.#entries.set(uid, entries.set(storage, entry));
      entry.readsBack ||= readsBack;
      if (entry.isQueued) continue;
      entry.isQueued = true;
      const queue = `${namespace}/${storage}`;
      const earlierWork = this.#queues.get(queue) ?? Promise.resolve();
      this.#queues.set(
        queue,
        earlierWork.then(() => this.#attempt(uid, storage, entry)),
      );
    }
  }

  /** Never rejects. */
  async #attempt(uid: string, storage: string, entry: Entry): Promise<void> {
    const { engine, clock, log } = this.#deps;
    entry.isQueued = false;
    const isWanted = (): boolean => this.#entries.get(uid)?.get(storage) === entry;
    const database = engine.informer.byUid(uid, 'MongoDB');
    if (database === null || !isWanted()) return;
    let isSettled = false;
    try {
      isSettled = await this.#update(database, storage, entry);
      Object.assign(entry, { hasFailed: false, failure: undefined });
    } catch (error) {
      const { code, message } = asBelayError(error);
      log.debug('cannot save the record of a database', { storage, code, error: message });
      if (entry.hasFailed && !QUIET_FAILURES.includes(code))
        entry.failure = `BackupStorage ${storage}: ${message}`;
      entry.hasFailed = true;
    }
    if (!isWanted()) return;
    if (!entry.hasFailed || entry.failure !== undefined) await this.#report(uid);
    entry.cancelTimer?.();
    if (!isWanted()) return;
    entry.cancelTimer = clock.at(clock.now() + (isSettled ? CHECK_INTERVAL : RETRY_INTERVAL), () => {
      entry.readsBack = true;
      this.#request(engine.informer.byUid(uid, 'MongoDB'));
    });
  }

  /** Returns false if it must wait for the storage. */
  async #update(database: Database, name: string, entry: Entry): Promise<boolean> {
    const { engine, provider } = this.#deps;
    const { storages, backupIndex, userIndex } = provider;
    const { namespace } = database.metadata;
    const storage = engine.informer.get({ kind: 'BackupStorage', namespace, name });
    const passwordSecret = storage && passwordSecretOf(storage);
    const backups = (): readonly StoredObject<'Backup'>[] =>
      backupIndex
        .backupsNaming(database.metadata)
        .filter((backup) => isBackupOf(backup, database))
        .filter(({ status }) => status?.storage === name && STATES_WITH_RECORD.includes(status.state ?? ''));
    if (storage === null || passwordSecret === null || backups().length === 0) {
      entry.notes = [];
      return true;
    }
    const state = await stateOf(this.#deps, desiredFrom(database));
    const current = backups().filter(({ status }) => status?.prefix === state.backupPrefix);
    if (current.length === 0) return true;
    if (storage.status?.phase !== 'Ready') return false;

    // The object and the password are read once, so that the record goes where the approval applies.
    const password = await this.#deps.secrets.get(passwordSecret);
    if (password === null) return false;
    const approval = recordsSecrets(storage.spec)
      ? await approvalOf(this.#deps, storage, password)
      : 'TurnedOff';
    const withheld = approval === 'NotApproved' || approval === 'TurnedOff' ? approval : undefined;
    const content = await recordContent(
      this.#deps,
      database,
      state,
      userIndex.of(database.metadata),
      withheld,
    );
    entry.sources = [...content.sources, passwordSecret];
    const record = { storage: name, ...content.record };
    const target = await storages.resolveIn(storage, state.backupPrefix);
    const isInUse = (): boolean =>
      engine.informer.byUid(database.metadata.uid, 'MongoDB')?.metadata.deletionTimestamp === null &&
      backups().some(({ status }) => status?.prefix === state.backupPrefix);
    const place = { storages, storage: target, password, hosts: storageHosts({ state }), isInUse };
    const hasSnapshots = current.some(
      ({ spec, status }) => spec.type === 'snapshot' && status?.state === 'Succeeded',
    );
    await this.#save(entry, { database, place, record, hasSnapshots });
    const isShared =
      !withheld && (await isSharedStorage(this.#deps, storage, engine.informer.all('BackupStorage')));
    const note = entry.isFrozen ? 'Frozen' : approval;
    entry.notes = [
      ...(note === 'Approved' ? [] : ([note] as const)),
      ...(isShared ? (['Shared'] as const) : []),
    ];
    return true;
  }

  async #save(entry: Entry, update: Omit<RecordUpdate, 'file'>): Promise<void> {
    const { place, record } = update;
    const digest = hash(
      'sha256',
      JSON.stringify([place.storage, place.password.reveal(), comparableRecord(record)]),
    );
    if (digest === entry.digest && !entry.readsBack) return;
    Object.assign(entry, { digest: undefined, readsBack: false });
    const digestWith = (file = ''): string => hash('sha256', digest + file);
    const file = await readRecordFile(place);
    if (digestWith(file) !== entry.fileDigest) {
      const saved = await updateRecord(this.#deps, { ...update, file });
      Object.assign(entry, { isFrozen: saved === null, fileDigest: digestWith(saved ?? file) });
    }
    entry.digest = digest;
  }

  /** The status shows the annotations as problems. Never rejects. */
  async #report(uid: string): Promise<void> {
    const { engine, log } = this.#deps;
    const entries = [...(this.#entries.get(uid) ?? [])];
    const notes = entries.flatMap(([storage, entry]) => entry.notes.map((kind) => ({ storage, kind })));
    const cached = engine.informer.byUid(uid, 'MongoDB');
    if (cached === null) return;
    try {
      await annotate(this.#deps, cached, {
        [RECORD_FAILURE_ANNOTATION]: entries.find(([, entry]) => entry.failure !== undefined)?.[1].failure,
        [RECORD_NOTES_ANNOTATION]: notes.length > 0 ? JSON.stringify(notes) : undefined,
      });
    } catch (error) {
      log.debug('cannot report the state of a record', { error: asBelayError(error).message });
    }
  }
}
