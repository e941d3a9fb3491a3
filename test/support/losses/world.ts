/**
 * The real REST API in front of a model of one database. The store only records what a request writes, and the model carries that out
 * with none of the rules about losses.
 */
import type { LossKind } from '../../../src/base/lossKinds.ts';
import { makeRng } from '../../../src/base/rng.ts';
import { DAY, type Millis, SECOND } from '../../../src/base/units.ts';
import { keyOf } from '../../../src/engine/informer.ts';
import { listAll } from '../../../src/engine/listAll.ts';
import type { ObjectChange, ObjectKey, StoredObject } from '../../../src/engine/store.ts';
import { storedNameOf } from '../../../src/model/kinds/backup.ts';
import type { MongoDBSpec } from '../../../src/model/kinds/mongodb.ts';
import { millisOf } from '../../../src/model/schema/quantity.ts';
import type { State } from '../../../src/mongodb/plan/core/types.ts';
import type { ServerDeps } from '../../../src/server/features/pods/pods.ts';
import { Archived } from '../plan/archived.ts';
import { Histories } from '../plan/histories.ts';
import { statusOf } from '../plan/problems.ts';
import { objectDocument, secretDocument } from '../server/records.ts';
import { type ApiRig, makeApi, orders } from '../server/rig.ts';

const WINDOW: Millis = 3 * DAY;
const ORDERS = { kind: 'MongoDB', namespace: 'default', name: 'orders' } as const;
const BACKUP = { storage: 'main', recoveryWindow: '3d' };

export interface Situation {
  readonly name: string;
  /** What becomes of the write that the archive does not have yet. */
  readonly uploads: 'work' | 'fail' | 'silent';
  readonly history?: (histories: Histories, pick: <T>(items: readonly T[]) => T) => Promise<void>;
  /** Fields of the database's file. */
  readonly spec?: object;
  /** The Restore `rewind` can be undone. */
  readonly canUndo?: boolean;
}

/** What a request has lost. The times of a deleted Backup's own range are listed apart. */
export interface Lost {
  readonly kinds: ReadonlySet<LossKind>;
  readonly times: readonly Millis[];
  readonly ownTimes: readonly Millis[];
}

type Write =
  { readonly created: StoredObject } | { readonly before: StoredObject; readonly change: ObjectChange };

export class World {
  api!: ApiRig;
  histories!: Histories;
  readonly situation: Situation;
  /** The database's file, as it was last applied. */
  readonly file: ReturnType<typeof orders>;
  readonly #seed: number;
  #writes: Write[] | undefined;
  #hasUnarchivedWrite = true;
  #isChanged = false;
  #state: State | undefined;

  constructor(situation: Situation, seed: number) {
    this.situation = situation;
    this.#seed = seed;
    this.file = orders({ backup: BACKUP, ...situation.spec });
  }

  async open(): Promise<void> {
    await this.#buildHistories();
    this.api = await makeApi((deps) => this.#replace(deps));
    const apply = (body: object) => this.api.call('POST', '/api/v1/apply', { body });
    await apply(orders());
    await this.api.clock.advance(30 * SECOND);
    await this.api.control.engine.close();
    await apply(secretDocument('key', { password: 'correct horse' }));
    const encryption = { passwordSecretKeyRef: { name: 'key' } };
    for (const name of ['main', 'second'])
      await apply(
        objectDocument('BackupStorage', name, { type: 'Filesystem', path: `/${name}`, encryption }),
      );
    await apply(this.file);
    await this.#reportStatus();
    await this.#storeBackups();
    const database = (await this.api.store.get(ORDERS))!;
    const state = (await this.api.store.loadState(database.metadata.uid))!.value as State;
    const { backupPrefix, backup } = this.histories.input.state;
    this.#state = { ...state, backupPrefix, backup: backup! };
    if (!this.situation.canUndo) return;
    const status = { state: 'Succeeded', undoUntil: new Date(this.histories.now + 100 * DAY).toISOString() };
    const spec = { mongodbResourceRef: { name: 'orders' }, namespaces: [] };
    await this.api.store.create({ kind: 'Restore', namespace: 'default', name: 'rewind', spec, status });
  }

  async #buildHistories(): Promise<void> {
    const rng = makeRng(this.#seed);
    const histories = new Histories(WINDOW);
    await histories.snapshot({ schedule: '@base' });
    for (let left = 3 + rng.below(4); left > 0; left--) await histories.step(SECOND, rng.chance(0.2));
    await histories.settle();
    await this.situation.history?.(histories, (items) => rng.pick(items));
    await histories.settle();
    [this.histories, this.#hasUnarchivedWrite, this.#isChanged] = [histories, true, false];
  }

  /** The planner reports the archive's health. */
  async #reportStatus(): Promise<void> {
    const archived = new Archived();
    if (this.situation.uploads === 'fail') archived.failing = ['main'];
    archived.wait();
    const { backup, problems, conditions } = statusOf(archived);
    const database = (await this.api.store.get(ORDERS))!;
    const value = { ...database.status, backup, problems, conditions, featureCompatibilityVersion: '7.0' };
    await this.api.store.commit({ status: [{ key: ORDERS, uid: database.metadata.uid, value }] });
  }

  async #storeBackups(): Promise<void> {
    const { store, control } = this.api;
    const { uid } = (await store.get(ORDERS))!.metadata;
    const own = new Set(this.histories.ownBackups);
    for (const backup of this.histories.backups) {
      const { spec, status, metadata } = backup;
      const value = {
        ...status,
        destination: '/main',
        source: { ...status?.source, ...(own.has(backup) && { uid }) },
      };
      const key = keyOf(backup);
      const stored = await store.get(key);
      if (stored) await store.commit({ status: [{ key, uid: stored.metadata.uid, value }] });
      else await store.create({ ...key, spec, status: value, finalizers: metadata.finalizers });
      control.engine.informer.upsert((await store.get(key))!);
    }
  }

  async #upload(): Promise<void> {
    if (this.situation.uploads !== 'work' || !this.#hasUnarchivedWrite) return;
    await this.histories.step(SECOND, true);
    await this.histories.settle({ retains: false });
    [this.#hasUnarchivedWrite, this.#isChanged] = [false, true];
  }

  #replace({ store, agents }: ServerDeps): Partial<ServerDeps> {
    const { uploads } = this.situation;
    const archive = {
      location: '/main',
      ...(uploads === 'fail' ? { state: 'standby', error: 'refused' } : { state: 'active' }),
    };
    const members = {
      host: (name: string) => ({ ...agents.host(name), connected: uploads !== 'silent' || !this.#writes }),
      member: (member: never) => {
        const report = agents.member(member);
        return report && { ...report, facts: { ...report.facts, backup: { archive } } };
      },
      monitor: async () => {
        const until = `${this.histories.now / SECOND + 1}:1`;
        if (!this.#hasUnarchivedWrite) return { until: null };
        await this.#upload();
        await this.#storeBackups();
        return { until };
      },
    };
    const recorder = {
      loadState: async (uid: string) => {
        const stored = await store.loadState(uid);
        return stored && { ...stored, value: this.#state ?? stored.value };
      },
      create: async (object: ObjectKey & { spec: unknown }) => {
        if (!this.#writes) return store.create(object as never);
        const metadata = { ...(await store.get(ORDERS))!.metadata, name: object.name };
        const created = { kind: object.kind, metadata, spec: object.spec, status: null };
        this.#writes.push({ created });
        return created;
      },
      update: async (key: ObjectKey, change: ObjectChange, version?: string) => {
        const before = await store.get(key);
        if (!this.#writes || !before) return store.update(key, change, version);
        this.#writes.push({ before, change });
        return before;
      },
    };
    const clock = {
      now: () => this.histories.now,
      monotonic: () => performance.now(),
      at: (time: Millis, call: () => void) => {
        const timer = setTimeout(call, time - this.histories.now);
        return () => clearTimeout(timer);
      },
    };
    return { store: overlay(store, recorder), agents: overlay(agents, members), clock };
  }

  /** Runs the requests, and returns what their writes lose. `wantsLatest` says that a restore among them names no time. */
  async perform(send: () => Promise<unknown>, wantsLatest: boolean): Promise<Lost> {
    const writes: Write[] = [];
    this.#writes = writes;
    await send().finally(() => (this.#writes = undefined));
    const kinds = new Set<LossKind>();
    const before = writes.length > 0 ? this.#restorable() : [];
    const backups = this.histories.backups.length;
    const deleted: string[] = [];
    for (const write of writes) {
      const lost =
        'created' in write ? this.#create(write.created, wantsLatest) : await this.#update(write, deleted);
      for (const kind of lost) kinds.add(kind);
    }
    if ((await this.api.deps.secrets.list('users/default/key/')).length === 0) kinds.add('backups');
    const after = new Set(writes.length > 0 ? this.#restorable().map(({ time }) => time) : []);
    const gone = before.filter(({ time }) => !after.has(time));
    const timesWhere = (isOwn: boolean) =>
      gone.flatMap(({ time, name }) => (deleted.includes(name) === isOwn ? time : []));
    if (
      this.histories.backups.length < backups &&
      !writes.some((write) => 'change' in write && write.change.finalizers)
    )
      kinds.add('backups');
    if (this.#isChanged) await this.#buildHistories().then(() => this.#storeBackups());
    return { kinds, times: timesWhere(false), ownTimes: timesWhere(true) };
  }

  /** The times whose restore returns the data of that time. */
  #restorable(): readonly { readonly time: Millis; readonly name: string }[] {
    const { offered, storage, truth } = this.histories;
    return offered.flatMap(({ time, backup: { metadata, status } }) => {
      const data = storage.restore(status?.prefix ?? '', storedNameOf(status ?? {}) ?? '', time);
      return String(data) === String(truth.get(time)) ? { time, name: metadata.name } : [];
    });
  }

  #create({ kind, spec }: StoredObject, wantsLatest: boolean): readonly LossKind[] {
    const fields = spec as { type?: string; dataSource?: object; backup?: string; oplogPosition?: string };
    if (kind === 'Operation')
      return { RaiseFCV: ['way-back'] as const, ForceReconfig: ['writes'] as const }[fields.type ?? ''] ?? [];
    const target: typeof fields | undefined = kind === 'Restore' ? fields : fields.dataSource;
    if (target === undefined) return [];
    const replaced = kind === 'Restore' ? (['data'] as const) : [];
    if (!wantsLatest) return replaced;
    const { status } = this.histories.backups.find(({ metadata }) => metadata.name === target.backup)!;
    const time = Number.parseInt(target.oplogPosition ?? '0', 10) * SECOND;
    const data = this.histories.storage.restore(status?.prefix ?? '', storedNameOf(status ?? {}) ?? '', time);
    const isComplete = !this.#hasUnarchivedWrite && String(data) === String(this.histories.data);
    return isComplete ? replaced : [...replaced, 'writes'];
  }

  async #update(
    { before, change }: Extract<Write, { change: unknown }>,
    deleted: string[],
  ): Promise<readonly LossKind[]> {
    const { kind, metadata } = before;
    if (kind === 'Restore') return change.delete ? ['undo'] : [];
    if (kind === 'Backup' && change.delete)
      return this.#remove([metadata.name], deleted, change.finalizers !== undefined);
    if (kind !== 'MongoDB') return [];
    if (!change.delete)
      return change.spec ? this.#change(before.spec as MongoDBSpec, change.spec as MongoDBSpec) : [];
    const annotations = change.annotations ?? {};
    const canUpload = this.situation.uploads === 'work';
    // The members wait for their last upload, and the volumes stay meanwhile.
    if (!canUpload && 'belay.dev/await-archive' in annotations) return [];
    if (!('belay.dev/keep-backups' in annotations))
      await this.#remove(
        this.histories.ownBackups.map((each) => each.metadata.name),
        deleted,
        false,
      );
    const undo = (await listAll(this.api.store, 'Restore')).length > 0 ? (['undo'] as const) : [];
    return ['data', ...undo, ...(canUpload ? [] : (['writes'] as const))];
  }

  async #remove(
    names: readonly string[],
    deleted: string[],
    keepsFiles: boolean,
  ): Promise<readonly LossKind[]> {
    deleted.push(...names);
    for (const name of names) await this.histories.remove(name, { keepsFiles });
    await this.histories.settle({ retains: false });
    this.#isChanged = true;
    return [];
  }

  async #change(before: MongoDBSpec, after: MongoDBSpec): Promise<readonly LossKind[]> {
    const safeguards = ({ backup, deletionProtection }: MongoDBSpec): readonly unknown[] => [
      deletionProtection,
      backup?.enabled,
      backup?.enabled && backup.recoveryWindow,
      backup?.enabled && backup.copies?.length,
    ];
    const window = millisOf(after.backup?.recoveryWindow, WINDOW);
    if (window !== WINDOW) {
      this.histories.window = window;
      await this.histories.settle();
      this.#isChanged = true;
    }
    return safeguards(before).some((had, index) => had && !safeguards(after)[index]) ? ['protection'] : [];
  }
}

/** The object with some of its methods replaced. */
function overlay<T extends object>(object: T, methods: Record<string, unknown>): T {
  return new Proxy(object, {
    get: (target, name: string) => {
      const value = methods[name] ?? Reflect.get(target, name);
      return typeof value === 'function' && !(name in methods) ? value.bind(target) : value;
    },
  });
}
