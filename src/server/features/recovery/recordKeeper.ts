/**
 * Keeps the record of each database current, on every encrypted storage that has its backups. This runs beside the
 * reconciles, and each storage has a queue of its own, so a hanging storage delays only its own records.
 */

import { hash } from 'node:crypto';
import { equalValues } from '../../../base/equal.ts';
import { asBelayError, refused } from '../../../base/error.ts';
import { waitingPeriod } from '../../../base/periods.ts';
import { HOUR, type Millis, SECOND } from '../../../base/units.ts';
import type { Engine } from '../../../engine/engine.ts';
import { isChangeOf, keyOf, needsReconcile, type ObjectChanged } from '../../../engine/informer.ts';
import { isKind, type StoredObject } from '../../../engine/store.ts';
import { RECORD_FAILURE_ANNOTATION } from '../../../mongodb/effects/core/names.ts';
import {
  databaseKeyOf,
  isBackupOf,
  storageNamesOf,
} from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import { storageHosts } from '../../../mongodb/effects/protection/backup/storage/storageHosts.ts';
import { passwordSecretOf, succeeded } from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import type { RunningProvider } from '../../../mongodb/effects/setup.ts';
import type { DatabaseRecord } from '../../../mongodb/plan/protection/recovery/record.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import type { ApiDeps } from '../../deps.ts';
import { changeObject } from '../../objects/objects.ts';
import { stateOf } from '../../objects/scene.ts';
import { LIST_LIMIT } from '../backups/service.ts';
import { type ContentDeps, recordContent } from './recordContent.ts';
import { openRecord, type RecordPlace, readRecordFile, writeRecord } from './recordFile.ts';

const RETRY_INTERVAL: Millis = waitingPeriod(30 * SECOND);
/** Finds a file that was deleted or damaged. */
const CHECK_INTERVAL: Millis = 6 * HOUR;
/** These pass, or the status already reports them. */
const QUIET_FAILURES = ['AgentNotConnected', 'NotReady', 'SecretMissing'];
/** The record is written while the first backup runs, so that it exists when that backup becomes restorable. */
const STATES_WITH_RECORD = ['Running', 'Succeeded'];

type Database = StoredObject<'MongoDB'>;

interface Deps extends ContentDeps, Pick<ApiDeps, 'clock' | 'log'> {
  readonly engine: Pick<Engine, 'informer' | 'leases' | 'onLeasesGained'>;
  readonly provider: Pick<RunningProvider, 'userIndex' | 'backupIndex' | 'storages' | 'onSecretChange'>;
}

/** The record of one database on one storage. */
interface Entry {
  isQueued: boolean;
  /** Of the place, the password and the content, when the file was last known to be current. */
  digest?: string | undefined;
  /** Of that digest and the file. Decrypting takes a tenth of a second, so an unchanged file is not opened again. */
  fileDigest?: string;
  /** The sealed secrets that it depends on. */
  sources: readonly string[];
  /** The last attempt failed. One failure is not reported. */
  hasFailed: boolean;
  failure?: string | undefined;
  cancelTimer?: () => void;
}

/** In pods, the spec and the Secrets are Kubernetes resources. A paused database may have the spec of a restored store. */
const isRecorded = ({ metadata, spec }: Database): boolean =>
  metadata.deletionTimestamp === null && spec.kubernetes === undefined && !spec.paused;

/** The parts of a database's status that its record has. */
const addressesOf = (database: Database | null): unknown => [
  database?.status?.connectionString,
  database?.status?.publicConnectionString,
  database?.status?.adoption?.externalMembers,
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
    engine.onLeasesGained(() => {
      for (const database of engine.informer.all('MongoDB')) this.#request(database);
    });
    provider.onSecretChange((name) => {
      for (const [uid, entries] of this.#entries)
        if ([...entries.values()].some(({ sources }) => sources.some((source) => source.startsWith(name))))
          this.#request(engine.informer.byUid(uid, 'MongoDB'));
    });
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
      else if (needsReconcile(change) || !equalValues(addressesOf(before), addressesOf(after)))
        this.#request(after);
    }
    const isNewBackup =
      isChangeOf(change, 'Backup') && change.before?.status?.state !== change.after?.status?.state;
    if (isKind(object, 'MongoDBUser') || (isNewBackup && isKind(object, 'Backup')))
      this.#request(informer.get(databaseKeyOf(object)));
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

  #request(database: Database | null): void {
    if (database === null || this.#isClosed) return;
    const { uid, namespace } = database.metadata;
    const holdsLease = this.#deps.engine.leases.fence(uid) !== null;
    const storages = holdsLease && isRecorded(database) ? storageNamesOf(database) : [];
    this.#keepOnly(uid, storages);
    if (holdsLease && storages.length === 0) void this.#report(uid);
    for (const storage of storages) {
      const entries = this.#entries.get(uid) ?? new Map<string, Entry>();
      const entry = entries.get(storage) ?? { isQueued: false, sources: [], hasFailed: false };
      this.#entries.set(uid, entries.set(storage, entry));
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
      entry.digest = undefined;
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
    const directories = backupIndex
      .backupsNaming(database.metadata)
      .filter((backup) => isBackupOf(backup, database))
      .flatMap(({ status }) =>
        status?.storage === name && STATES_WITH_RECORD.includes(status.state ?? '') ? status.prefix : [],
      );
    if (storage === null || passwordSecret === null || directories.length === 0) return true;
    const state = await stateOf(this.#deps, desiredFrom(database));
    if (!directories.includes(state.backupPrefix)) return true;
    if (storage.status?.phase !== 'Ready') return false;

    const content = await recordContent(this.#deps, database, state, userIndex.of(database.metadata));
    entry.sources = [...content.sources, passwordSecret];
    const record = { storage: name, ...content.record };
    const repository = await storages.resolveRepository(namespace, name, state.backupPrefix);
    const digest = hash('sha256', JSON.stringify([repository.storage, repository.password.reveal(), record]));
    if (digest === entry.digest) return true;
    entry.digest = undefined;
    const place = { ...repository, storages, hosts: storageHosts({ state }) };
    const digestWith = (file = ''): string => hash('sha256', digest + file);
    const file = await readRecordFile(place);
    if (digestWith(file) !== entry.fileDigest)
      entry.fileDigest = digestWith(await replaceRecord(place, file, record));
    entry.digest = digest;
    return true;
  }

  /** The status shows the annotation as the problem `RecordOutdated`. Never rejects. */
  async #report(uid: string): Promise<void> {
    const { engine, log } = this.#deps;
    const entries = [...(this.#entries.get(uid)?.values() ?? [])];
    const failure = entries.find((entry) => entry.failure !== undefined)?.failure;
    const cached = engine.informer.byUid(uid, 'MongoDB');
    if (cached === null || cached.metadata.annotations[RECORD_FAILURE_ANNOTATION] === failure) return;
    try {
      await changeObject(this.#deps, keyOf(cached), ({ metadata }) => {
        const { [RECORD_FAILURE_ANNOTATION]: _, ...others } = metadata.annotations;
        return { annotations: { ...others, ...(failure && { [RECORD_FAILURE_ANNOTATION]: failure }) } };
      });
    } catch (error) {
      log.debug('cannot report the state of a record', { error: asBelayError(error).message });
    }
  }
}

/** Returns the current file. A mistyped password must not replace the record that the password of the snapshots opens. */
async function replaceRecord(
  place: RecordPlace,
  file: string | undefined,
  record: DatabaseRecord,
): Promise<string> {
  const stored = await openRecord(place, file);
  if (file !== undefined && equalValues(stored, JSON.parse(JSON.stringify(record)))) return file;
  if (stored === 'unreadable') {
    const { storages, storage, password, hosts } = place;
    const listing = await storages.run({ kind: 'list', storage, snapshots: { password } }, hosts, LIST_LIMIT);
    const snapshots = succeeded(listing)
      .found.flatMap(({ backups }) => backups)
      .filter(({ type }) => type === 'snapshot');
    if (snapshots.length > 0 && snapshots.every(({ problem }) => problem !== undefined))
      throw refused('its password opens neither the record nor a snapshot');
  }
  return writeRecord(place, record);
}
