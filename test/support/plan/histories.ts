/** A database with a recovery window on a `ModelStorage`. Belay's own functions plan, list, expire and delete its backups. */

import { hash } from 'node:crypto';
import { refuseLosses } from '../../../src/base/losses.ts';
import { DAY, HOUR, type Millis, SECOND } from '../../../src/base/units.ts';
import { storedNameOf } from '../../../src/model/kinds/backup.ts';
import { BACKUP_FINALIZER } from '../../../src/mongodb/effects/core/names.ts';
import { detachedBackups } from '../../../src/mongodb/effects/protection/backup/catalog/detachedBackups.ts';
import { searchStorage } from '../../../src/mongodb/effects/protection/backup/catalog/laterBackups.ts';
import {
  BackupIndex,
  type BackupObject,
  isBackupOf,
} from '../../../src/mongodb/effects/protection/backup/catalog/objects.ts';
import { compareWithListing } from '../../../src/mongodb/effects/protection/backup/storage/checkResults.ts';
import type { PlannerInput } from '../../../src/mongodb/plan/core/planner.ts';
import type { State } from '../../../src/mongodb/plan/core/types.ts';
import {
  continuationMetadata,
  RESTORE_SCHEDULE,
} from '../../../src/mongodb/plan/protection/backup/archive/continuation.ts';
import { archivePruning } from '../../../src/mongodb/plan/protection/backup/archive/retention.ts';
import {
  discoveredBackups,
  ownBackup,
} from '../../../src/mongodb/plan/protection/backup/catalog/discovery.ts';
import { withNewHistory } from '../../../src/mongodb/plan/protection/backup/catalog/histories.ts';
import { timeText } from '../../../src/mongodb/plan/protection/backup/catalog/restorePoints.ts';
import { expiredBackups } from '../../../src/mongodb/plan/protection/backup/catalog/retention.ts';
import { backupName } from '../../../src/mongodb/plan/protection/backup/catalog/schedules.ts';
import { selectBackup } from '../../../src/mongodb/plan/protection/backup/catalog/selection.ts';
import { DAILY_SCHEDULE } from '../../../src/mongodb/plan/protection/backup/desired.ts';
import { withBackup } from '../../../src/mongodb/plan/protection/backup/state.ts';
import { backupStatuses } from '../../../src/mongodb/plan/protection/backup/status.ts';
import { withoutLostObjects } from '../../../src/mongodb/plan/protection/recovery/takeOver.ts';
import { applyOutcome } from '../../../src/mongodb/plan/steps.ts';
import { snapshotBackup } from '../../../src/protocol/backupInfo.ts';
import type { HistoryLink } from '../../../src/protocol/continuation.ts';
import { EPOCH_STEP } from '../../../src/protocol/dataDirectory.ts';
import type { OpTime } from '../../../src/protocol/oplogRanges.ts';
import type { SnapshotMetadata } from '../../../src/protocol/snapshot.ts';
import { backupDeletion } from '../../../src/server/objects/backupDeletions.ts';
import { deletionLosses } from '../../../src/server/objects/losses.ts';
import { BackupFixture } from './backups.ts';
import { type Data, ModelStorage, SET } from './modelStorage.ts';

export const STEP: Millis = 12 * HOUR;
const SCHEDULES = [
  { name: DAILY_SCHEDULE, cron: '0 0 * * *', type: 'snapshot', keep: 1 },
  { name: 'weekly', cron: '0 12 * * 4', type: 'snapshot', keep: 2 },
] as const;
const IDLE = { act: null, waits: [], blocks: [], converged: true };
const scene = new BackupFixture({ pitr: true, schedules: SCHEDULES }).scene();

type Key = { readonly kind: string; readonly name: string };

/** The data of one history, and the last entry of its oplog. */
interface Tip {
  readonly data: Data;
  readonly last: OpTime;
  readonly prefix: string;
}

export class Histories {
  now: Millis = Date.UTC(2027, 0, 1);
  readonly storage = new ModelStorage();
  /** For a second after each archived write, the data at that time. */
  readonly truth = new Map<Millis, Data>();
  data: Data = [];
  window: Millis;
  readonly #backups = new Map<string, BackupObject>();
  #onChange: (change: object) => void = () => {};
  #uid = '';
  #state: State = scene.state;
  #epoch = 0;
  #last: OpTime = this.#entry();
  #replaced: Tip | undefined;
  #checks: ReturnType<typeof compareWithListing> = { missing: [], findings: [] };

  constructor(window: Millis) {
    this.window = window;
    this.#create();
  }

  get backups(): readonly BackupObject[] {
    return [...this.#backups.values()];
  }

  get ownBackups(): readonly BackupObject[] {
    return this.backups.filter((backup) => isBackupOf(backup, this.#database as never));
  }

  get #database() {
    const metadata = { namespace: 'default', name: SET, uid: this.#uid, deletionTimestamp: null };
    const backup = { enabled: true, storage: 'main', recoveryWindow: '1d', pitr: {} };
    return { kind: 'MongoDB', metadata, spec: { backup } };
  }

  #put(name: string, after: BackupObject | null): BackupObject | null {
    const before = this.#backups.get(name) ?? null;
    if (after === null) this.#backups.delete(name);
    else this.#backups.set(name, after);
    this.#onChange({ before, after });
    return after;
  }

  #get({ kind, name }: Key): unknown {
    if (kind === 'BackupStorage') return { status: this.#checks };
    return kind === 'MongoDB' ? this.#database : (this.#backups.get(name) ?? null);
  }

  readonly #informer = {
    all: () => [],
    get: (key: Key) => this.#get(key),
    byUid: (uid: string) => this.backups.find(({ metadata }) => metadata.uid === uid) ?? null,
    onChange: (listener: (change: object) => void) => (this.#onChange = listener),
    upsert: () => {},
    evict: () => {},
  };

  readonly #store = {
    get: async (key: Key) => this.#get(key),
    list: async ({ kind }: Key) => ({
      items: { Backup: this.backups, MongoDB: [this.#database] }[kind] ?? [],
      continue: null,
    }),
    loadState: async () => ({ value: this.#state }),
    create: async ({ name, spec, status, finalizers = [] }: Key & Record<string, unknown>) => {
      const identity = { namespace: 'default', name, uid: `${name}/${this.now}`, annotations: {} };
      const times = { creationTimestamp: timeText(this.now), deletionTimestamp: null };
      return this.#put(name, {
        kind: 'Backup',
        metadata: { ...identity, ...times, finalizers },
        spec,
        status,
      } as never);
    },
    update: async ({ name }: Key, change: { readonly finalizers?: readonly string[] }) => {
      const backup = this.#backups.get(name)!;
      const metadata = { ...backup.metadata, ...change, deletionTimestamp: timeText(this.now) };
      return this.#put(name, metadata.finalizers.length === 0 ? null : { ...backup, metadata });
    },
    commit: async ({ status = [], releases = [] }: Record<string, { key: Key; value: never }[]>) => {
      for (const { key, value } of status)
        this.#put(key.name, { ...this.#backups.get(key.name)!, status: value });
      for (const { key } of releases) this.#put(key.name, null);
    },
  };

  readonly #deps = {
    store: this.#store,
    informer: this.#informer,
    backupIndex: new BackupIndex(this.#informer as never),
    storages: this.storage.access,
    clock: { now: () => this.now },
    fenceOf: () => ({}),
  };

  get input(): PlannerInput {
    const { now } = this;
    const continuous = { window: this.window, interval: SECOND };
    const desired = { ...scene.desired, uid: this.#uid, backup: { ...scene.desired.backup!, continuous } };
    const backups = this.ownBackups.map(({ metadata: { uid, name, deletionTimestamp }, spec, status }) => ({
      ...{ uid, name, spec, status: status ?? {}, deleting: deletionTimestamp !== null },
      ...{ createdAt: 0, cancelRequested: false, neededBy: null },
    }));
    const main = { location: '/main', revision: '', checkedAt: now, problem: null, ...this.#checks };
    const backup = { ...scene.observed.backup!, backups, storages: new Map([['main', main]]) };
    return { ...scene, now, desired, state: this.#state, observed: { ...scene.observed, backup } };
  }

  #entry(time = this.now): OpTime {
    return { seconds: time / SECOND, increment: 1, term: this.#epoch + 1 };
  }

  #create(): void {
    this.#uid = hash('md5', String(this.now));
    const archive = { window: this.window, pruned: { main: { before: 0, done: true } } };
    this.#state = withBackup(
      { ...scene.state, backupPrefix: `default/${SET}-${this.#uid.slice(0, 8)}` },
      { archive },
    );
  }

  /** Lets time pass with a note in the oplog, and archives it. */
  #pass(until: Millis, writes: Data = []): void {
    const after = this.#last;
    [this.now, this.#last, this.data] = [until, this.#entry(until), [...this.data, ...writes]];
    this.storage.archive(this.#state.backupPrefix, { archive: SET, after, last: this.#last, writes });
    for (const write of writes) this.truth.set(write + SECOND, this.data);
  }

  async #record(metadata: SnapshotMetadata, fields: object): Promise<void> {
    const prefix = this.#state.backupPrefix;
    this.storage
      .at(prefix)
      .snapshots.set(metadata.name, { metadata, ...(!metadata.continues && { data: this.data }) });
    const [found] = discoveredBackups('main', prefix, {
      prefix,
      backups: [snapshotBackup(metadata)],
      ranges: [],
    });
    const { spec, status } = ownBackup(found!, this.input.desired, []);
    const name = status.originalName ?? '';
    await this.#store.create({
      kind: 'Backup',
      name,
      spec: { ...spec, ...fields },
      status,
      finalizers: [BACKUP_FINALIZER],
    });
  }

  /** `delay` is the time that the member takes to begin. */
  async snapshot(
    spec: { readonly schedule?: string; readonly expireAfter?: string },
    delay = SECOND,
  ): Promise<void> {
    this.#pass(this.now + delay);
    const { now } = this;
    const name = spec.schedule ? backupName(this.input, spec.schedule, now) : `manual-${now}`;
    const origin = { name, managedUsers: [], ...(spec.expireAfter && { expireAfter: spec.expireAfter }) };
    await this.#record(
      {
        ...{ name: `snapshot-${now}`, id: hash('sha256', name), path: '/', replicaSet: SET, member: '' },
        ...{ mongodbVersion: '8.0.0', fcv: '8.0', restoredBytes: 1, addedBytes: 1, lockedMillis: 1 },
        ...{ startedAt: now, finishedAt: now, lastWrite: this.#last },
        source: { uid: this.#uid, name: SET, type: 'ReplicaSet', fileLayout: {}, continuous: true, origin },
      },
      spec,
    );
    this.#pass(now + 2 * SECOND);
  }

  /** Half a day with one write, and the scheduled snapshot unless that `fails`. */
  async step(delay: Millis, fails = false): Promise<void> {
    const until = this.now - (this.now % STEP) + STEP;
    this.#pass(until, [until - HOUR]);
    const schedule = until % DAY === 0 ? DAILY_SCHEDULE : new Date(until).getUTCDay() === 4 && 'weekly';
    if (schedule && !fails) await this.snapshot({ schedule }, delay);
  }

  /** Begins a history with this data, and records its continuation if one leads to it. */
  async #switchTo(
    { data, last, prefix }: Tip,
    backup?: string,
    bridge?: HistoryLink['bridge'],
  ): Promise<void> {
    this.#replaced = { data: this.data, last: this.#last, prefix: this.#state.backupPrefix };
    this.now += 10 * SECOND;
    this.#epoch += EPOCH_STEP;
    if (prefix !== this.#state.backupPrefix) this.#state = withNewHistory(this.#state, 'continued', this.now);
    [this.data, this.#last] = [data, this.#entry()];
    const own = this.#state.backupPrefix;
    if (bridge) this.storage.archive(own, { ...bridge, writes: data.slice(-1) });
    const metadata = continuationMetadata({
      origin: { epoch: this.#epoch, prefix, ...(backup && { backup }), storages: [], pending: [] },
      listed: (await this.storage.list(prefix))[0],
      links: new Map([[SET, { last, first: this.#last, ...(bridge && { bridge }) }]]),
      source: { uid: this.#uid, origin: { name: `restore-${this.now}`, managedUsers: [] } },
      ...{ prefix: own, now: this.now },
    });
    if (metadata !== null) await this.#record(metadata, { schedule: RESTORE_SCHEDULE });
    this.#pass(this.now + 2 * SECOND);
  }

  /** `time` is one of `truth`, in the range of that backup. */
  async restore({ status }: BackupObject, time: Millis): Promise<void> {
    const last = { seconds: time / SECOND - 1, increment: 1, term: status?.snapshot?.term ?? 0 };
    await this.#switchTo(
      { data: this.truth.get(time)!, last, prefix: status?.prefix ?? '' },
      storedNameOf(status ?? {}),
    );
  }

  /** With `writes`, a client writes to the returned data before its term is raised. */
  async undo(writes: boolean): Promise<void> {
    const tip = this.#replaced;
    if (tip === undefined) return;
    if (!writes) return this.#switchTo(tip);
    const last = { ...tip.last, seconds: this.now / SECOND + 5 };
    const bridge = { archive: `${SET}.bridge-${this.now}`, after: tip.last, last };
    await this.#switchTo({ ...tip, data: [...tip.data, last.seconds * SECOND] }, undefined, bridge);
  }

  /** The database is deleted with its backups kept, and another with its name continues from its last write. */
  async recover(): Promise<void> {
    const tip = { data: this.data, last: this.#last, prefix: this.#state.backupPrefix };
    this.now += SECOND;
    this.#create();
    await this.#switchTo(tip);
    this.#replaced = undefined;
  }

  /** The control plane is lost with its objects. */
  async takeOver(): Promise<void> {
    for (const { metadata } of this.backups) this.#put(metadata.name, null);
    this.#state = withoutLostObjects(this.#state, { users: [], storages: ['main'] });
    const work = { ...this.#deps, ...this.input, object: this.#database };
    await searchStorage(work as never, { kind: 'searchStorage', storage: 'main' });
  }

  /** As the API does. Throws if that refuses. */
  async delete(backup: BackupObject): Promise<void> {
    const deletion = { keepVolumes: false };
    const change = await backupDeletion(this.#deps as never, backup, deletion);
    refuseLosses(await deletionLosses(this.#deps as never, backup, deletion));
    await this.#store.update({ kind: 'Backup', name: backup.metadata.name }, change);
  }

  /** Carries out a deletion that has been accepted. */
  async remove(name: string, { keepsFiles = false } = {}): Promise<void> {
    await this.#store.update({ kind: 'Backup', name }, keepsFiles ? { finalizers: [] } : {});
  }

  /** The times that a restore accepts, each with the backup that it chooses. */
  get offered(): readonly { readonly time: Millis; readonly backup: BackupObject }[] {
    const candidates = this.backups.map(({ metadata, status }) => ({
      name: metadata.name,
      status: status ?? {},
    }));
    return [...this.truth.keys()].flatMap((time) => {
      const chosen = selectBackup(candidates, { database: SET, time });
      return chosen.ok ? { time, backup: this.#backups.get(chosen.value.name)! } : [];
    });
  }

  async #check(): Promise<void> {
    const results = [];
    for (const [prefix = '', backups] of Map.groupBy(this.backups, ({ status }) => status?.prefix))
      results.push(
        compareWithListing(backups, (await this.storage.list(prefix))[0], {
          awaited: [],
          isArchiving: false,
        }),
      );
    this.#checks = {
      missing: results.flatMap(({ missing }) => missing),
      findings: results.flatMap(({ findings }) => findings),
    };
  }

  /** Runs the storage check and the reconcilers until nothing more is deleted. */
  async settle({ retains = true } = {}): Promise<void> {
    for (let isBusy = true; isBusy;) {
      await this.#check();
      const { input } = this;
      const [expired, pruning] = retains ? [expiredBackups(input), archivePruning(input)] : [[], []];
      const count = this.backups.length;
      for (const { name, status } of backupStatuses(input, IDLE))
        this.#put(name, { ...this.#backups.get(name)!, status });
      for (const { name } of expired) await this.#store.update({ kind: 'Backup', name }, {});
      for (const step of pruning) {
        if (step.kind === 'pruneOplog') this.storage.prune(this.#state.backupPrefix, step.before);
        this.#state = applyOutcome(this.#state, step, '', { kind: 'done', result: {} }, this.now);
      }
      for (const { metadata } of this.backups)
        await detachedBackups(this.#deps as never).reconcile(metadata.uid);
      const isDeleting = this.backups.some(({ metadata }) => metadata.deletionTimestamp !== null);
      isBusy = isDeleting || pruning.length > 0 || count !== this.backups.length;
    }
  }
}
