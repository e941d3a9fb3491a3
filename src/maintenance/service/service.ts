/**
 * Grants all maintenance locks, durably, for all control planes on a store. The pure `LockManager` makes one decision at a
 * time, which is stored with compare-and-swap and repeated after a conflict.
 */

import type { Clock } from '../../base/clock.ts';
import { hasCode } from '../../base/error.ts';
import type { LockRequest } from '../../base/lock.ts';
import type { Log } from '../../base/log.ts';
import type { Millis } from '../../base/units.ts';
import type { NewEvent, Store, StoredObject } from '../../engine/store.ts';
import { isDnsName } from '../../model/index.ts';
import {
  type ActionRef,
  type Admission,
  admitMember,
  BELAY_BEHAVIOUR,
  type CompleteReply,
  completeActions,
  createTask,
  currentTask,
  dropTask,
  type Entry,
  expiredTask,
  extendActions,
  Fleet,
  getTask,
  LockManager,
  type LockManagerOptions,
  type LockState,
  listTasks,
  type NodeLimit,
  type RequestedStepDown,
  refreshTask,
  releaseMember,
  STEP_DOWN_TIME,
  specDocument,
  type TaskOptions,
  type TaskReply,
  type TaskSpec,
  type TaskStatus,
  taskSpecOf,
  withdrawPending,
  YDB_BEHAVIOUR,
} from '../availability/index.ts';
import { Confirmation, Unconfirmed } from './confirmation.ts';
import { eventsOf, switchEvent } from './events.ts';
import { TaskFeed } from './feed.ts';
import { LiveFleet } from './fleet.ts';
import { acquireHold, holdIds, nextSweep, sweep } from './holds.ts';
import { ATTEMPTS, SWEEP_RETRY } from './limits.ts';
import type { FleetSource, Holder } from './ports.ts';
import { isSteppingDown, recheckAfterStepDown, waitsForStepDown } from './stepDowns.ts';
import { type StoredTaskRef, type Switched, TASK_KIND, TaskStore, taskKey, taskRefOf } from './taskStore.ts';
import {
  type HostView,
  hostHolders,
  hostViews,
  type NodeView,
  nodeHolder,
  nodeViews,
  type TopologyHolder,
  taskWaitingForBackup,
  topologyHolders,
  topologyOfTask,
} from './views.ts';

export interface MaintenanceServiceOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  readonly source: FleetSource;
  readonly manager?: LockManagerOptions;
  /** The limit on unavailable members and routers of all databases together. */
  readonly fleetLimit?: NodeLimit | undefined;
}

type Work<T> = (manager: LockManager, now: Millis) => T | Promise<T>;

export class MaintenanceService {
  readonly #options: MaintenanceServiceOptions;
  readonly #taskStore: TaskStore;
  readonly #live: LiveFleet;
  readonly #feed: TaskFeed;
  readonly #abort = new AbortController();
  readonly #listeners = new Set<() => void>();
  #manager: LockManager;
  #disabled = false;
  #switched: Switched | undefined;
  /** False if the in-memory state may differ from the store. */
  #loaded = false;
  #taskRefs = new Map<string, StoredTaskRef>();
  #turn: Promise<unknown> = Promise.resolve();
  #cancelTimer: (() => void) | null = null;
  #following: Promise<void> = Promise.resolve();
  #stopSource: () => void = () => {};
  /** A recheck of the tasks that wait for a step-down is queued. */
  #recheckQueued = false;

  constructor(options: MaintenanceServiceOptions) {
    this.#options = options;
    this.#taskStore = new TaskStore(options.store);
    this.#live = new LiveFleet(options.source, options.fleetLimit);
    this.#manager = new LockManager(new Fleet({ nodes: [] }), undefined, options.manager);
    this.#feed = new TaskFeed(
      { ...options, signal: this.#abort.signal },
      {
        adopt: (object) => this.adopt(object),
        gone: (object) => this.#gone(object),
        decided: () => this.#syncExternal(),
        missed: () => {
          this.#loaded = false;
        },
      },
    );
  }

  /** Loads the stored state and starts watching for changes. */
  async open(): Promise<void> {
    const { resourceVersion } = await this.#options.store.list({ kind: TASK_KIND, limit: 1 });
    await this.#transact(() => undefined);
    this.#following = this.#feed.follow(resourceVersion);
    this.#stopSource = this.#options.source.onChange(() => this.#scheduleRecheck());
  }

  async close(): Promise<void> {
    this.#abort.abort();
    this.#cancelTimer?.();
    this.#stopSource();
    this.#live.close();
    await this.#following;
    await this.#turn.catch(() => undefined);
  }

  /** Notifies when a lock is requested, granted or released on any control plane. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  // ── tasks ──────────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Stores the task only if the reply is SUCCESS. Generates a uid if it is empty. */
  async create(asked: TaskSpec, topology: string | undefined, options: TaskOptions = {}): Promise<TaskReply> {
    const uid = asked.uid === '' ? `m-${crypto.randomUUID().slice(0, 8)}` : asked.uid;
    const spec = { ...asked, uid };
    if (spec.dryRun)
      return this.#transact((manager, now) => {
        if (options.ignoreSwitch === true) manager.configure({ disabled: false });
        return createTask(manager, spec, now, options);
      });
    const name = isDnsName(uid) ? uid : `task-${crypto.randomUUID()}`;
    const release = this.#feed.claim(name);
    let place: StoredTaskRef | null = null;
    try {
      return await this.#transact(async (manager, now) => {
        // An earlier attempt created the object, and another control plane has evaluated it.
        const ours = manager.task(uid);
        if (place !== null && ours !== undefined && this.#taskRefs.get(ours.id)?.uid === place.uid)
          return getTask(manager, uid, now);
        const reply = createTask(manager, spec, now, options);
        if (reply.entry === null) return reply;
        // The object is created without a status first. The first control plane to commit evaluates it, exactly once.
        place ??= await this.#taskStore.place(
          name,
          specDocument(spec, topology, name, options.compat === YDB_BEHAVIOUR),
        );
        if (place === null) {
          manager.drop(reply.entry.id);
          return { ...reply, status: 'BAD_REQUEST' as const, ...alreadyExists(uid), groups: [], entry: null };
        }
        this.#taskRefs.set(reply.entry.id, place);
        return reply;
      }).then(async (reply) => {
        if (reply.entry === null && place !== null) await this.#taskStore.remove(taskKey(name));
        // An unevaluated task has this uid, left by an earlier attempt whose reply was lost.
        const taken =
          reply.entry === null && place === null && (await this.#taskStore.find(uid, 'undecided')) !== null;
        return taken ? { ...reply, ...alreadyExists(uid) } : reply;
      });
    } finally {
      release();
    }
  }

  refresh(uid: string): Promise<TaskReply> {
    return this.#transact((manager, now) => {
      const entry = manager.task(uid);
      if (entry !== undefined && isSteppingDown(manager, entry, now)) {
        manager.touch(entry.id, now);
        return { ...getTask(manager, uid, now), retryAfter: now + STEP_DOWN_TIME };
      }
      return refreshTask(manager, uid, now);
    }).then((reply) => this.#orUndecided(uid, reply));
  }

  get(uid: string): Promise<TaskReply> {
    return this.#transact(
      (manager, now) => {
        const entry = manager.task(uid);
        const steppingDown = entry !== undefined && isSteppingDown(manager, entry, now);
        return steppingDown ? getTask(manager, uid, now) : currentTask(manager, uid, now);
      },
      { readOnly: true },
    ).then((reply) => this.#orUndecided(uid, reply));
  }

  /** An unknown task may be a rejected document, or an unevaluated one whose creation was interrupted. */
  async #orUndecided(uid: string, reply: TaskReply): Promise<TaskReply> {
    if (reply.entry !== null) return reply;
    const object = await this.#taskStore.find(uid, 'undecided');
    const refused = object === null ? await this.#taskStore.find(uid, 'refused') : null;
    if (refused !== null) {
      const why = refused.status?.message ?? '';
      return { ...reply, issues: [`Maintenance task ${uid} was refused: ${why}`], cause: undefined };
    }
    if (object === null) return reply;
    return (await this.adopt(object)) ?? this.#transact((manager, now) => getTask(manager, uid, now));
  }

  /** An empty owner matches all tasks. `holds` includes the engine's own locks. */
  list(owner: string, { holds = false } = {}): Promise<readonly string[]> {
    return this.#transact((manager, now) =>
      listTasks(manager, owner, now).filter((uid) => holds || !uid.startsWith('hold:')),
    );
  }

  /** `by` is the requester, for events. */
  drop(uid: string, options: TaskOptions = {}, by = ''): Promise<TaskReply> {
    // A document is removed within the transaction, so that it is not evaluated meanwhile.
    const drop: Work<TaskReply> = async (manager, now) => {
      const reply = dropTask(manager, uid, now, options);
      if (reply.status === 'SUCCESS') return reply;
      const object =
        (await this.#taskStore.find(uid, 'undecided')) ?? (await this.#taskStore.find(uid, 'refused'));
      if (object === null) return reply;
      await this.#taskStore.remove(taskKey(object.metadata.name));
      return { ...reply, status: 'SUCCESS', issues: [], cause: undefined };
    };
    return this.#transact(drop, { by });
  }

  /** Unlike `get`, does not evaluate an undecided document. */
  find(uid: string): Promise<Entry | null> {
    return this.#view((manager) => manager.task(uid) ?? null);
  }

  /** The request that repeats an ended task's expired actions; null if there are none. */
  expiredTask(uid: string): Promise<TaskSpec | null> {
    return this.#transact((manager, now) => expiredTask(manager, uid, now));
  }

  complete(ids: readonly (ActionRef | string)[], by = ''): Promise<CompleteReply> {
    return this.#transact((manager, now) => completeActions(manager, ids, now), { by });
  }

  /** Holds granted actions for `duration` from now. BAD_REQUEST if one is no longer held. */
  extend(ids: readonly string[], duration: Millis): Promise<TaskStatus> {
    return this.#transact((manager, now) => extendActions(manager, ids, duration, now));
  }

  /** Drops the task's pending actions and keeps its locks. */
  withdraw(uid: string, by = ''): Promise<TaskReply> {
    return this.#transact((manager, now) => withdrawPending(manager, uid, now), { by });
  }

  /** Sets a drain's progress; null means that it has ended. */
  progress(id: string, percent: number | null): Promise<void> {
    return this.#transact((manager) => manager.progress(id, percent));
  }

  /** Disables or enables new locks. Existing locks are kept. */
  async setDisabled(disabled: boolean, by = ''): Promise<void> {
    await this.#transact((_, at) => {
      if (this.#disabled === disabled) return;
      this.#disabled = disabled;
      this.#switched = { by, at };
    });
    // Reload to evaluate the documents applied while locks were disabled.
    if (disabled) return;
    this.#loaded = false;
    await this.#transact(() => undefined);
  }

  switchState(): Promise<{ readonly disabled: boolean; readonly switched: Switched | undefined }> {
    return this.#transact(() => ({ disabled: this.#disabled, switched: this.#switched }));
  }

  /** The Topology of the task's nodes; undefined for managed databases. */
  topologyOf(reply: TaskReply): string | undefined {
    return topologyOfTask(this.#live, reply);
  }

  /** The name of the task's stored object. */
  nameOf(entry: Entry): string | null {
    return this.#taskRefs.get(entry.id)?.key.name ?? null;
  }

  // ── the engine's locks ─────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Locks a member until release or expiry. A refused request stays queued ahead of lower priorities while it is
   * repeated within `PENDING_REQUEST_TTL`.
   */
  async acquire(request: LockRequest): Promise<Admission> {
    return this.#transact((manager, now) => acquireHold(manager, request, now));
  }

  acquireEach(requests: readonly LockRequest[]): Promise<readonly Admission[]> {
    return this.#transact((manager, now) => requests.map((request) => acquireHold(manager, request, now)));
  }

  /** A dry run of `acquire`. */
  mayTake(request: LockRequest): Promise<Admission> {
    return this.#transact((manager, now) => admitMember(manager, request, now, { dry: true }), {
      readOnly: true,
    });
  }

  /** Releases the locks or drops the pending requests. */
  release(...ids: readonly string[]): Promise<void> {
    return this.#transact((manager) => {
      for (const id of ids) releaseMember(manager, id);
    });
  }

  /** The ids of the engine's locks and pending requests with this prefix. Cached, so possibly stale. */
  holds(prefix: string, { granted = false } = {}): readonly string[] {
    return holdIds(this.#manager, prefix, granted);
  }

  /** The primaries that must step down for a task. Cached, so possibly stale. */
  stepDownRequests(): readonly RequestedStepDown[] {
    return this.#manager.stepDownRequests();
  }

  // ── views ──────────────────────────────────────────────────────────────────────────────────────────────────────────

  /** The nodes with their lock holders, optionally of one topology or database. */
  nodes(cluster?: string): Promise<readonly NodeView[]> {
    return this.#view((manager) => nodeViews(manager, this.#live.nodes(), cluster));
  }

  hosts(): Promise<readonly HostView[]> {
    return this.#view((manager, now) => hostViews(manager, this.#live.nodes(), now));
  }

  /** One holder for each lock in the topology. */
  topologyHolders(topology: string): Promise<readonly TopologyHolder[]> {
    return this.#view((manager) => topologyHolders(manager, topology));
  }

  /** The user's task that has locked the node. Cached, so possibly stale. */
  holderOf(key: string): Holder | null {
    return nodeHolder(this.#manager, key, this.#options.clock.now());
  }

  waitingForBackup(sets: readonly string[]): string | null {
    return taskWaitingForBackup(this.#manager, sets);
  }

  /** The user's task that has locked the whole host. Cached, so possibly stale. */
  hostHolderOf(host: string): Holder | null {
    const holders = [...hostHolders(this.#manager, this.#options.clock.now())];
    return holders.find(([held]) => held === host)?.[1] ?? null;
  }

  /** The hosts locked by users' tasks. Cached, so possibly stale. */
  heldHosts(): ReadonlyMap<string, Holder> {
    return new Map(hostHolders(this.#manager, this.#options.clock.now()));
  }

  // ── transactions ───────────────────────────────────────────────────────────────────────────────────────────────────

  /** Reads the state after its expired locks have been released. */
  #view<T>(read: Work<T>): Promise<T> {
    return this.#transact((manager, now) => {
      manager.expire(now);
      return read(manager, now);
    });
  }

  /** `readOnly`: the work grants nothing, so it may answer from the statuses alone. */
  async #transact<T>(work: Work<T>, { by = '', readOnly = false } = {}): Promise<T> {
    const confirmation = new Confirmation(this.#options.source, this.#options.clock);
    const confirmed: Work<T> = async (manager, now) => {
      const revert = this.#live.override(confirmation.parts(this.#live));
      manager.beforeGrant = (granted) => confirmation.require(manager.fleet, granted);
      try {
        return await work(manager, now);
      } finally {
        manager.beforeGrant = null;
        revert();
      }
    };
    for (;;) {
      const turn = this.#turn.then(() => this.#decide(readOnly ? work : confirmed, by));
      this.#turn = turn.catch(() => undefined);
      try {
        return await turn;
      } catch (failure) {
        if (!(failure instanceof Unconfirmed)) throw failure;
      }
      await confirmation.observe();
    }
  }

  async #decide<T>(work: Work<T>, by: string): Promise<T> {
    for (let left = ATTEMPTS; ; left--) {
      await this.#catchUp();
      const lockState = this.#manager.lockState();
      const disabled = this.#disabled;
      try {
        const result = await work(this.#manager, this.#options.clock.now());
        await this.#write(lockState, disabled !== this.#disabled, by);
        return result;
      } catch (failure) {
        // The decision may not have been stored. Roll back until the next load, so that a failed release is repeated.
        if (!(failure instanceof Unconfirmed)) this.#loaded = false;
        this.#manager.restore(lockState);
        const raced = hasCode(failure, 'StateConflict');
        if (!raced || left <= 1) throw failure;
      }
    }
  }

  /** Syncs the in-memory state with the store and the fleet source. */
  async #catchUp(): Promise<void> {
    const { clock } = this.#options;
    if (!this.#loaded || !(await this.#taskStore.isCurrent())) {
      this.#loaded = false;
      const loaded = await this.#taskStore.load();
      this.#disabled = loaded.disabled;
      this.#switched = loaded.switched;
      this.#taskRefs = new Map(loaded.places);
      this.#manager.restore(loaded.lockState);
      this.#loaded = true;
      this.#feed.found(loaded.undecided);
      for (const key of loaded.ended) this.#clear(key);
    }
    if (this.#live.refresh(clock.now())) this.#manager.replaceFleet(this.#live.fleet);
    this.#manager.configure({ disabled: this.#disabled });
    this.#manager.takeChanges();
  }

  /** Deletes a finished task's leftover object, retrying on failure. */
  #clear(key: StoredTaskRef['key']): void {
    if (this.#abort.signal.aborted) return;
    this.#taskStore.remove(key).catch(() => {
      const { clock } = this.#options;
      clock.at(clock.now() + SWEEP_RETRY, () => this.#clear(key));
    });
  }

  async #write(previous: LockState, switches: boolean, by: string): Promise<void> {
    const before = new Map(previous.entries.map((entry) => [entry.id, entry]));
    const ids = this.#manager.takeChanges();
    const real = ids.filter((id) => before.get(id) !== this.#manager.entry(id));
    if (real.length === 0 && !switches && previous.expired === this.#manager.expired.all) return;
    const changed: { place: StoredTaskRef; entry: Entry | null }[] = [];
    const events: NewEvent[] = [];
    const now = this.#options.clock.now();
    for (const id of real) {
      const entry = this.#manager.entry(id) ?? null;
      const place = this.#taskRefs.get(id);
      if (place === undefined) continue;
      changed.push({ place, entry });
      events.push(...eventsOf(place, before.get(id) ?? null, entry, now, by));
    }
    if (switches) events.push(switchEvent(this.#disabled, this.#switched?.by ?? '', now));
    await this.#taskStore.commit(this.#manager.lockState(), changed, events, this.#disabled, this.#switched);
    for (const { place, entry } of changed) {
      if (entry !== null) continue;
      // The commit released the locks, so a delayed deletion is harmless.
      await this.#taskStore.remove(place.key).catch(() => this.#clear(place.key));
    }
    for (const id of real) if (this.#manager.entry(id) === undefined) this.#taskRefs.delete(id);
    this.#schedule();
    this.#notifyListeners();
  }

  #notifyListeners(): void {
    for (const listener of this.#listeners) listener();
    this.#scheduleRecheck();
  }

  // ── step-downs ─────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Rechecks the tasks that wait for a step-down. Concurrent changes share one check. */
  #scheduleRecheck(): void {
    if (this.#recheckQueued || this.#abort.signal.aborted || this.#manager.stepDownRequests().length === 0)
      return;
    this.#recheckQueued = true;
    const looked = this.#transact((manager, now) => {
      this.#recheckQueued = false;
      for (const entry of [...manager.entries()])
        if (waitsForStepDown(entry)) recheckAfterStepDown(manager, entry, now);
    });
    looked.catch((failure) => {
      this.#recheckQueued = false;
      this.#options.log.warn('failed to refresh task after step-down', { failure: String(failure) });
    });
  }

  // ── expiry and external changes ────────────────────────────────────────────────────────────────────────────────────

  #schedule(): void {
    this.#cancelTimer?.();
    const { clock } = this.#options;
    const next = nextSweep(this.#manager);
    if (!Number.isFinite(next)) return;
    this.#cancelTimer = clock.at(Math.max(next, clock.now()), () => this.#sweep());
  }

  /** Removes expired locks and abandoned requests. */
  #sweep(): void {
    if (this.#abort.signal.aborted) return;
    const swept = this.#transact(sweep);
    swept.then(
      () => this.#schedule(),
      (failure) => {
        this.#options.log.warn('failed to save maintenance deadlines', { failure: String(failure) });
        const { clock } = this.#options;
        this.#cancelTimer = clock.at(clock.now() + SWEEP_RETRY, () => this.#sweep());
      },
    );
  }

  /** Loads other control planes' decisions and notifies the listeners. */
  async #syncExternal(): Promise<void> {
    const current = this.#loaded && (await this.#taskStore.isCurrent().catch(() => true));
    if (current || this.#abort.signal.aborted) return;
    await this.#transact(() => undefined).catch(() => undefined);
    this.#notifyListeners();
  }

  async #gone(object: StoredObject): Promise<void> {
    // An evaluation of the document may be under way.
    await this.#turn.catch(() => undefined);
    const id = [...this.#taskRefs].find(([, place]) => place.uid === object.metadata.uid)?.[0];
    if (id === undefined) return;
    await this.#transact((manager) => manager.drop(id)).catch((failure) => {
      this.#loaded = false;
      this.#options.log.warn('failed to remove dropped task', { failure: String(failure) });
    });
  }

  /**
   * Evaluates an applied document. One that can never be granted is kept with a Failed status. While new locks are
   * disabled it stays undecided.
   */
  async adopt(object: StoredObject<'MaintenanceTask'>): Promise<TaskReply | null> {
    const { spec } = object;
    const name = object.metadata.name;
    return this.#transact(async (manager, now) => {
      const current = await this.#options.store.get(taskKey(name));
      if (current === null || current.status !== null || current.metadata.uid !== object.metadata.uid)
        return null;
      const reply = createTask(manager, taskSpecOf(name, spec, 'unknown'), now, {
        compat: spec.compat === true ? YDB_BEHAVIOUR : BELAY_BEHAVIOUR,
      });
      if (reply.entry === null && reply.status === 'UNAVAILABLE' && this.#disabled) return reply;
      if (reply.entry === null) await this.#taskStore.refuse(object, reply.issues.join('; '));
      else this.#taskRefs.set(reply.entry.id, taskRefOf(object));
      return reply;
    });
  }
}

const alreadyExists = (uid: string): Pick<TaskReply, 'issues' | 'cause'> => ({
  issues: [`Maintenance task already exists: ${uid}`],
  cause: 'AlreadyExists',
});
