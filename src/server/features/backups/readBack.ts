/** Has the agents read each database's stored files back. This runs beside the reconciles, because one turn can take hours. */
import { equalValues } from '../../../base/equal.ts';
import { asBelayError, BelayError } from '../../../base/error.ts';
import { waitingPeriod } from '../../../base/periods.ts';
import { hash } from '../../../base/rng.ts';
import { secret } from '../../../base/secret.ts';
import { HOUR, type Millis, SECOND } from '../../../base/units.ts';
import type { Engine } from '../../../engine/engine.ts';
import { isChangeOf, keyOf, needsReconcile } from '../../../engine/informer.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { keyFilesSecret, READ_BACK_ANNOTATION } from '../../../mongodb/effects/core/names.ts';
import {
  type BackupObject,
  databaseKeyOf,
  isBackupOf,
} from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import { failuresOf, settleMarks } from '../../../mongodb/effects/protection/backup/catalog/restoreMarks.ts';
import { storageHosts } from '../../../mongodb/effects/protection/backup/storage/storageHosts.ts';
import { succeeded } from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import type { RunningProvider } from '../../../mongodb/effects/setup.ts';
import { wasCompleted } from '../../../mongodb/plan/protection/backup/catalog/backups.ts';
import {
  afterFailure,
  afterReading,
  hasUnreadFiles,
  nextReading,
  progressOf,
  type Reading,
} from '../../../mongodb/plan/protection/backup/catalog/readBack.ts';
import { timeOf } from '../../../mongodb/plan/protection/backup/catalog/restorePoints.ts';
import type { ReadBackProgress } from '../../../mongodb/plan/protection/backup/types.ts';
import type { ReadBackResult } from '../../../protocol/readBack.ts';
import type { ApiDeps } from '../../deps.ts';
import { changeObject } from '../../objects/objects.ts';

const RETRY: Millis = waitingPeriod(30 * SECOND);
/** This many databases of one storage are read at once. */
const QUEUES_PER_STORAGE = 4;

type Database = StoredObject<'MongoDB'>;

interface Deps extends Pick<ApiDeps, 'clock' | 'log' | 'store' | 'secrets' | 'agents'> {
  readonly engine: Pick<Engine, 'informer' | 'leases' | 'onLeasesGained'>;
  readonly provider: Pick<RunningProvider, 'backupIndex' | 'storages'>;
}

/** A database's current directory on one storage. */
interface Directory {
  readonly database: Database;
  readonly storage: string;
  readonly prefix: string;
  /** Oldest first. */
  readonly snapshots: readonly BackupObject[];
}

/** The parts of a Backup that can make a reading due. */
const causesIn = (backup: BackupObject | null): unknown => {
  const { state, problem, proof, rangeEndCode } = backup?.status ?? {};
  return [state, problem?.reason, proof?.at, rangeEndCode, backup?.metadata.annotations];
};

const plannerView = ({ snapshots }: Directory): Parameters<typeof nextReading>[1] =>
  snapshots.map((backup) => ({
    uid: backup.metadata.uid,
    status: backup.status ?? {},
    ...failuresOf(backup),
  }));

export class ReadBackScheduler {
  readonly #deps: Deps;
  /** Both by the uid of the database and the name of the storage. */
  readonly #timers = new Map<string, () => void>();
  readonly #queued = new Set<string>();
  readonly #queues = new Map<string, Promise<void>>();
  #isClosed = false;

  /** Call before the engine opens. */
  constructor(deps: Deps) {
    this.#deps = deps;
    const { informer } = deps.engine;
    informer.onChange((change) => {
      if (isChangeOf(change, 'MongoDB') && needsReconcile(change)) this.#wake(change.after);
      if (
        isChangeOf(change, 'Backup') &&
        change.after &&
        !equalValues(causesIn(change.before), causesIn(change.after))
      )
        this.#wake(informer.get(databaseKeyOf(change.after)));
    });
    deps.engine.onLeasesGained((isGained) => {
      for (const database of informer.all('MongoDB'))
        if (isGained(database.metadata.uid)) this.#wake(database);
    });
  }

  close(): void {
    this.#isClosed = true;
    for (const cancel of this.#timers.values()) cancel();
  }

  #wake(database: Database | null): void {
    if (database === null) return;
    const storages = this.#deps.provider.backupIndex
      .backupsNaming(database.metadata)
      .flatMap(({ status }) => (status?.snapshot && status.storage) || []);
    for (const storage of new Set(storages)) this.#enqueue(database.metadata.uid, storage);
  }

  #enqueue(uid: string, storage: string): void {
    const { clock, log, engine } = this.#deps;
    const id = `${uid}/${storage}`;
    if (this.#queued.has(id)) return;
    this.#queued.add(id);
    const attempt = async (): Promise<void> => {
      this.#queued.delete(id);
      this.#timers.get(id)?.();
      this.#timers.delete(id);
      const next = await this.#attempt(uid, storage).catch((error: unknown) => {
        log.debug('cannot read backups back', { storage, error: asBelayError(error).message });
        return clock.now() + RETRY;
      });
      // The limit allows for a clock that is corrected meanwhile.
      if (next !== null && !this.#isClosed)
        this.#timers.set(
          id,
          clock.at(Math.min(next, clock.now() + HOUR), () => this.#enqueue(uid, storage)),
        );
    };
    const queue = [
      engine.informer.byUid(uid)?.metadata.namespace,
      storage,
      hash(uid) % QUEUES_PER_STORAGE,
    ].join();
    this.#queues.set(queue, (this.#queues.get(queue) ?? Promise.resolve()).then(attempt));
  }

  /** Null if this control plane has nothing to read there. */
  #directory(uid: string, storage: string): Directory | null {
    const { engine, provider } = this.#deps;
    const database = engine.informer.byUid(uid, 'MongoDB');
    if (this.#isClosed || database === null || engine.leases.fence(uid) === null) return null;
    const { metadata, spec } = database;
    if (metadata.deletionTimestamp !== null || spec.paused || !spec.backup?.enabled) return null;
    const stored = provider.backupIndex
      .backupsNaming(metadata)
      .filter((backup) => isBackupOf(backup, database) && backup.metadata.deletionTimestamp === null)
      .filter(
        ({ status }) =>
          status?.snapshot && !status.continues && status.storage === storage && wasCompleted(status),
      )
      .toSorted((a, b) => timeOf(a.status?.restoreTo) - timeOf(b.status?.restoreTo));
    const prefix = stored.at(-1)?.status?.prefix;
    return prefix === undefined
      ? null
      : { database, storage, prefix, snapshots: stored.filter(({ status }) => status?.prefix === prefix) };
  }

  /** Returns the time of the next attempt. */
  async #attempt(uid: string, name: string): Promise<Millis | null> {
    const { clock, engine, store } = this.#deps;
    const directory = this.#directory(uid, name);
    if (directory === null) return null;
    const { metadata, spec, status } = directory.database;
    const storage = engine.informer.get({ kind: 'BackupStorage', namespace: metadata.namespace, name });
    // A finding starts a repair, whose lock would fail the second pass of a running snapshot.
    const mustWait =
      storage?.status?.phase !== 'Ready' || storage.spec.readOnly || status?.backup?.member !== undefined;
    const snapshots = plannerView(directory);
    const reading = nextReading(spec.backup?.proof ?? {}, snapshots, clock.now());
    // Retention may soon delete the snapshot that has the progress.
    const progress = progressOf(snapshots);
    if (progress && snapshots.at(-1)?.readBack === undefined) await this.#save(directory, progress);
    if (reading.dueAt > clock.now()) return reading.dueAt;
    if (mustWait) return clock.now() + RETRY;

    const result = await this.#read(directory, reading).catch(asBelayError);
    const current = this.#directory(uid, name);
    if (result === null || current?.prefix !== directory.prefix) return clock.now() + RETRY;
    if (result instanceof BelayError)
      await this.#save(current, afterFailure(snapshots, result.message, clock.now()));
    else {
      await this.#announce(current, reading, result);
      const oplogTimes = hasUnreadFiles(result) ? [] : reading.request.oplogTimes;
      await settleMarks(store, current.snapshots, {
        oplogTimes,
        checkedAt: timeOf(storage.status?.lastChecked),
      });
      await this.#save(current, afterReading(reading, result, clock.now()));
    }
    return clock.now() + SECOND;
  }

  /** Null if no connected agent can read, or if the reading is no longer wanted. */
  async #read(
    { database, storage: name, prefix }: Directory,
    { request }: Reading,
  ): Promise<ReadBackResult | null> {
    const { provider, secrets, agents } = this.#deps;
    const { uid, namespace } = database.metadata;
    const hosts = storageHosts({ users: [database] }).filter((name) => agents.host(name)?.connected);
    if (hosts.length === 0) return null;
    const { storage, password } = await provider.storages.resolveRepository(namespace, name, prefix);
    const copies = keyFilesSecret(uid, name, prefix);
    const keyFiles = JSON.parse((await secrets.get(copies))?.reveal() ?? '{}');
    const command = { kind: 'readBack', storage, snapshots: { password }, ...request, keyFiles } as const;
    for (;;) {
      const result = await provider.storages.run(command, hosts);
      if (this.#directory(uid, name) === null) return null;
      if (!result.ok && result.pending) continue;
      const { readBack = null } = succeeded(result);
      if (readBack && !equalValues(readBack.keyFiles, keyFiles))
        await secrets.put(copies, secret(JSON.stringify(readBack.keyFiles)));
      return readBack;
    }
  }

  async #announce(
    { database, storage }: Directory,
    { request }: Reading,
    { faults, restored }: ReadBackResult,
  ): Promise<void> {
    const { store, clock } = this.#deps;
    const { namespace, name, uid } = database.metadata;
    const found = faults.flatMap(({ key, kind }) =>
      kind === 'unread' || request.again.includes(key) ? [] : key,
    );
    const news = [
      ['BackupFileSuspect', found, 'read wrong, and will be read again'],
      ['BackupFileRestored', restored, 'had to be written back from a copy'],
    ] as const;
    const events = news.flatMap(([reason, [first, ...more], text]) => {
      const message = `on BackupStorage ${storage}, ${first}${more.length > 0 ? ` and ${more.length} more` : ''} ${text}`;
      const regarding = { kind: database.kind, name, uid };
      return first
        ? { namespace, regarding, type: 'Warning' as const, reason, message, at: clock.now() }
        : [];
    });
    if (events.length > 0) await store.commit({ events });
  }

  /** The changed annotation also makes the storage's check list the directory, which applies the marks to the Backups. */
  async #save({ snapshots }: Directory, progress: ReadBackProgress): Promise<void> {
    const saved = await changeObject(this.#deps, keyOf(snapshots.at(-1)!), ({ metadata }) => ({
      annotations: { ...metadata.annotations, [READ_BACK_ANNOTATION]: JSON.stringify(progress) },
    }));
    if (saved !== null) this.#deps.engine.informer.upsert(saved);
  }
}
