/**
 * Holds all locks and pending requests, and is the only place that grants. The `Evaluator` decides which actions may
 * be granted. The state can be stored and loaded at any time without changing a decision.
 */
import type { Millis } from '../../base/units.ts';
import { BELAY_BEHAVIOUR, type Compat, compatOf } from './compat.ts';
import { EntryIndex } from './entryIndex.ts';
import { Evaluator, type Grantable, type RequestedAction } from './evaluator.ts';
import { Evictions } from './evictions.ts';
import { ExpiredLocks } from './expiredLocks.ts';
import type { Fleet } from './fleet.ts';
import { APPROVED_PRIORITY, DEFAULT_DURATION, DEFAULT_RETRY, MEMBER_SETTLE } from './limits.ts';
import { entryName, Locks } from './locks.ts';
import { Outages, settling } from './outages.ts';
import {
  disabledRefusal,
  type LockResult,
  priorityProblem,
  type RequestInput,
  refused,
  slug,
} from './requests.ts';
import { itemsOf, resolve } from './resolve.ts';
import { lockedRefusal, wrongRequest } from './rules/context.ts';
import { staleAt, withGracePeriod, withRefresh } from './staleness.ts';
import { type RequestedStepDown, stepDownRequestsOf } from './stepDown.ts';
import { type Announcement, EMPTY_LOCK_STATE, type Entry, type LockState, type Permission } from './types.ts';

export interface LockManagerOptions {
  readonly compat?: Compat;
  /** A request may lock a component that only lower priorities hold. */
  readonly locksPriority?: boolean;
  /** Refuse new locks. Completing and dropping still work. */
  readonly disabled?: boolean;
  /** Whether requests may have a priority other than 0. */
  readonly priorities?: boolean;
}

type Draft = Omit<Entry, 'pending'>;

export class LockManager {
  readonly expired = new ExpiredLocks();
  fleet: Fleet;
  #options: Required<LockManagerOptions>;
  readonly #index = new EntryIndex();
  readonly #outages = new Outages();
  readonly #evictions = new Evictions();
  #locks: Locks;
  #evaluator: Evaluator;
  #earliest = Number.POSITIVE_INFINITY;
  /** Called with the actions that passed the availability checks, in dry runs too. Throwing prevents the grant. */
  beforeGrant: ((granted: readonly Grantable[]) => void) | null = null;

  constructor(fleet: Fleet, lockState: LockState = EMPTY_LOCK_STATE, options: LockManagerOptions = {}) {
    this.#options = {
      compat: BELAY_BEHAVIOUR,
      locksPriority: false,
      disabled: false,
      priorities: true,
      ...options,
    };
    this.fleet = fleet;
    this.#locks = new Locks(fleet, this.#options.compat);
    this.#evaluator = new Evaluator(fleet, this.#locks, this.#outages, this.#options);
    this.#load(lockState);
  }

  #load(lockState: LockState): void {
    this.#outages.all = lockState.announcements;
    this.#evictions.load(lockState.evicting);
    this.expired.all = lockState.expired ?? [];
    this.#index.reset(lockState);
    this.#earliest = Number.POSITIVE_INFINITY;
    for (const entry of lockState.entries) this.#put(entry);
    this.#index.takeChanges();
  }

  /** The state to persist; the constructor and `restore` accept it. */
  lockState(): LockState {
    return {
      ...this.#index.lockState(),
      announcements: this.#outages.all,
      expired: this.expired.all,
      evicting: this.#evictions.lockState(),
    };
  }

  /** Applies all locks, by component name, to a new fleet or to one whose nodes have changed. */
  replaceFleet(fleet: Fleet): void {
    const changed = this.takeChanges();
    const lockState = this.lockState();
    this.#locks.clear();
    this.fleet = fleet;
    this.#locks = new Locks(fleet, this.#options.compat);
    this.#evaluator = new Evaluator(fleet, this.#locks, this.#outages, this.#options);
    this.#load(lockState);
    this.#index.markChanged(changed);
  }

  /** Discards the in-memory state in favour of a stored one. */
  restore(lockState: LockState): void {
    this.#locks.clear();
    this.#load(lockState);
  }

  configure({ disabled }: Required<Pick<LockManagerOptions, 'disabled'>>): void {
    this.#options = { ...this.#options, disabled };
  }

  /** The ids of the entries that were added, changed or removed since the last call. */
  takeChanges(): readonly string[] {
    return this.#index.takeChanges();
  }

  // ── lookups ───────────────────────────────────────────────────────────────────────────────────────────────────────

  entry(id: string): Entry | undefined {
    return this.#index.get(id);
  }
  task(uid: string): Entry | undefined {
    return this.#index.task(uid);
  }
  entries(): Iterable<Entry> {
    return this.#index.all();
  }
  permission(id: string): Permission | undefined {
    return this.#index.holderOf(id)?.held.find((p) => p.id === id);
  }
  announcements(): readonly Announcement[] {
    return this.#outages.all;
  }
  isEvicting(host: string): boolean {
    return this.#evictions.has(host);
  }

  /** The primaries that pending tasks need to step down. */
  stepDownRequests(): readonly RequestedStepDown[] {
    return stepDownRequestsOf(this.#index.all());
  }

  // ── requests ──────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Evaluates a new request. `dry` changes nothing. */
  request(input: RequestInput, now: Millis): LockResult {
    this.expire(now);
    const wrong = priorityProblem(input.priority ?? 0, this.#options.priorities);
    if (wrong !== null) return refused(wrongRequest(wrong));
    const draft = this.#draft(input, now);
    const dry = input.dry === true;
    const evicting =
      input.evict === true ? this.#evictions.take(this.fleet, draft.id, input.actions, dry) : null;
    if (evicting !== null && evicting.code !== 'DISALLOW_TEMP') return refused(evicting);
    if (evicting !== null) {
      const pending = input.actions.map((requested) => ({ ...requested, refusal: evicting }));
      if (!dry) this.#put({ ...draft, pending, held: [] });
      return { ...refused(evicting, now + DEFAULT_RETRY), pending, entry: this.entry(draft.id) ?? null };
    }
    const actions = this.#evaluator.sorted(input.actions);
    const result = this.#evaluate(draft, actions, draft.maxInFlight === 0 ? null : draft.maxInFlight, now);
    return dry ? withoutIds(result) : this.#apply(draft, result, input.schedule);
  }

  /** Retries an entry's pending actions. `WRONG_REQUEST` if it does not exist. */
  check(id: string, now: Millis, options: { readonly dry?: boolean } = {}): LockResult {
    this.expire(now);
    const entry = this.#index.get(id);
    if (entry === undefined) return refused(wrongRequest(`request ${id} does not exist`));
    const { pending, ...draft } = { ...entry, refreshedAt: now };
    if (this.#options.disabled) {
      if (options.dry !== true) this.touch(id, now);
      return { ...refused(disabledRefusal()), entry, pending: entry.pending };
    }
    if (pending.length === 0) {
      if (options.dry !== true) this.#put({ ...draft, pending: [] });
      return { code: 'ALLOW', granted: [], pending: [], refusal: null, retryAt: null, entry };
    }
    if (entry.evict) {
      const evicting = this.#evictions.take(this.fleet, id, pending, options.dry === true);
      if (evicting !== null) return { ...refused(evicting, now + DEFAULT_RETRY), pending, entry };
    }
    const cap = entry.maxInFlight === 0 ? null : Math.max(0, entry.maxInFlight - entry.held.length);
    const result = this.#evaluate(draft, pending, cap, now);
    return options.dry === true ? withoutIds(result) : this.#apply(draft, result, true);
  }

  /** Records a refresh without evaluating the entry, so that it is not stale. */
  touch(id: string, now: Millis): void {
    const entry = this.#index.get(id);
    if (entry !== undefined && entry.pending.length > 0) this.#put(withRefresh(entry, now + DEFAULT_RETRY));
  }

  #compatOf(entry: Pick<Entry, 'compat'>): Compat {
    return compatOf(entry, this.#options.compat);
  }

  #draft(input: RequestInput, now: Millis): Draft {
    return {
      id: `${slug(input.owner)}-r-${this.#index.nextRequest}`,
      uid: input.uid ?? null,
      owner: input.owner,
      description: input.description ?? '',
      mode: input.mode,
      priority: input.priority ?? 0,
      partial: input.partial,
      maxInFlight: input.partial ? (input.maxInFlight ?? 0) : 0,
      duration: input.duration ?? null,
      ignoreTenants: input.ignoreTenants ?? false,
      evict: input.evict ?? false,
      ...(input.stepDown === true ? { stepDown: true } : {}),
      ...(input.stallsWrites && { stallsWrites: true }),
      ...(input.hold && { hold: input.hold }),
      ...(input.compat === true ? { compat: true } : {}),
      createdAt: now,
      refreshedAt: now,
      held: [],
    };
  }

  /** Evaluates the actions and assigns lock ids, without storing anything. */
  #evaluate(draft: Draft, actions: readonly RequestedAction[], cap: number | null, now: Millis): LockResult {
    if (this.#options.disabled) return refused(disabledRefusal());
    const evaluation = this.#evaluator.evaluate(draft, actions, cap, now);
    if (draft.mode !== 'force') this.beforeGrant?.(evaluation.granted);
    const granted = evaluation.granted.map((requested, i) => this.#permission(draft, requested, now, i));
    return { ...evaluation, granted, entry: null };
  }

  #permission(draft: Draft, requested: Grantable, now: Millis, nth: number): Permission {
    const endless = requested.action.type !== 'lock';
    return {
      id: `${slug(draft.owner)}-p-${this.#index.nextPermission + nth}`,
      entry: draft.id,
      owner: draft.owner,
      priority: draft.priority,
      action: requested.action,
      grantedAt: now,
      deadline: endless ? null : now + requested.duration,
      duration: requested.duration,
      at: requested.at,
      ...(requested.action.type === 'drain' ? { progress: 0 } : {}),
    };
  }

  /** Stores the result's locks and pending actions. */
  #apply(draft: Draft, result: LockResult, schedule: boolean): LockResult {
    const soft = result.code === 'DISALLOW_TEMP' || result.code === 'ERROR_TEMP' || draft.held.length > 0;
    const keeps = schedule && (result.granted.length > 0 || soft || this.#index.get(draft.id) !== undefined);
    const pending = keeps ? result.pending : [];
    if (result.granted.length === 0 && !keeps) return result;
    const retryAt = result.retryAt ?? draft.refreshedAt + DEFAULT_RETRY;
    const entry: Entry = withRefresh(
      { ...draft, pending, held: [...draft.held, ...result.granted] },
      retryAt,
    );
    this.#put(entry);
    return { ...result, entry };
  }

  // ── releases ──────────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Releases a lock; false if it does not exist. With `workedOn`, its members count as unavailable for a settling time
   * from then.
   */
  complete(permissionId: string, workedOn?: Millis): boolean {
    this.expired.removeLock(permissionId);
    const entry = this.#index.holderOf(permissionId);
    if (entry === undefined) return false;
    const ended = entry.held.filter((p) => p.id === permissionId);
    if (workedOn !== undefined) for (const p of ended) this.#settleMembers(entry, p, workedOn);
    if (entry.evict) this.#evictions.forget(entry.id);
    const after: Entry = { ...entry, held: entry.held.filter((p) => p.id !== permissionId) };
    this.#put(workedOn === undefined ? after : withGracePeriod(after, workedOn));
    return true;
  }

  /** Moves a lock's deadline to `until`, if that is later. False if the lock does not exist or has expired. */
  extend(permissionId: string, until: Millis, now: Millis): boolean {
    this.expire(now);
    const entry = this.#index.holderOf(permissionId);
    const held = entry?.held.find((p) => p.id === permissionId);
    if (entry === undefined || held === undefined) return false;
    const { deadline } = held;
    if (deadline !== null && deadline <= now) return false;
    const longer = deadline === null ? held : { ...held, deadline: Math.max(deadline, until) };
    // Apply the lock again, so that refusals show the new deadline.
    this.#locks.release(permissionId);
    const after = entry.held.map((p) => (p === held ? longer : p));
    this.#put({ ...entry, refreshedAt: now, held: after });
    return true;
  }

  /** Drops the pending actions and keeps the locks. False if the entry is unknown or is a granted eviction. */
  reject(id: string): boolean {
    const entry = this.#index.get(id);
    if (entry === undefined || (entry.evict && entry.held.length > 0)) return false;
    if (entry.evict) this.#evictions.forget(id);
    this.#put({ ...entry, pending: [] });
    return true;
  }

  /** Removes the entry and its locks; false if it does not exist. `workedOn` is as in `complete`. */
  drop(id: string, workedOn?: Millis): boolean {
    const entry = this.#index.get(id);
    if (entry === undefined) return false;
    if (workedOn !== undefined) for (const p of entry.held) this.#settleMembers(entry, p, workedOn);
    this.#evictions.forget(id);
    this.expired.removeTask(entry.uid ?? id);
    this.#put({ ...entry, pending: [], held: [] });
    return true;
  }

  /**
   * YDB's manual approval: grants the pending actions at the highest priority, without availability checks. Refused if
   * a component is already locked.
   */
  approve(id: string, now: Millis): LockResult {
    this.expire(now);
    const entry = this.#index.get(id);
    if (entry === undefined || entry.pending.length === 0)
      return refused(wrongRequest(`request ${id} has no actions to approve`));
    for (const { action } of entry.pending) {
      const target = resolve(this.fleet, action);
      if (target.kind === 'none') return refused(target.refusal);
      for (const item of itemsOf(this.fleet, target)) {
        const held = this.fleet.refs(item).find((ref) => ref.kind === 'held');
        if (held !== undefined) return refused(lockedRefusal(`${item.kind} of ${id}`, held));
      }
    }
    const granted = entry.pending.map((requested, i) => {
      const duration = requested.action.duration ?? entry.duration ?? DEFAULT_DURATION;
      return { ...this.#permission(entry, { ...requested, duration }, now, i), priority: APPROVED_PRIORITY };
    });
    const after: Entry = { ...entry, pending: [], held: [...entry.held, ...granted] };
    this.#put(after);
    return { code: 'ALLOW', granted, pending: [], refusal: null, retryAt: null, entry: after };
  }

  /** Records an outage without checking availability. */
  announce(announcement: Announcement): void {
    this.#outages.add(announcement);
  }

  #settleMembers(entry: Entry, permission: Permission, from: Millis): void {
    const outage = settling(this.fleet, entryName(entry), permission, from);
    if (outage !== null) this.announce(outage);
  }

  /** Sets a drain's progress; null means that it has finished. */
  progress(permissionId: string, percent: number | null): void {
    const entry = this.#index.holderOf(permissionId);
    if (entry === undefined) return;
    const held = entry.held.map((p) => {
      if (p.id !== permissionId) return p;
      const { progress: _, ...rest } = p;
      return percent === null ? rest : { ...rest, progress: percent };
    });
    this.#put({ ...entry, held });
  }

  // ── expiry ────────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Infinite if nothing will expire. */
  get nextDeadline(): Millis {
    return Math.min(this.#earliest, this.#outages.nextEnd);
  }

  /** Releases expired locks. Their tasks keep their pending actions. */
  expire(now: Millis): void {
    if (now < this.nextDeadline) return;
    this.#outages.expire(now);
    this.#earliest = Number.POSITIVE_INFINITY;
    for (const entry of [...this.#index.all()]) this.#expireEntry(entry, now);
  }

  #expireEntry(entry: Entry, now: Millis): void {
    const late = this.#compatOf(entry).expiryDropsTask;
    const endOf = (p: Permission): Millis =>
      p.deadline === null ? Number.POSITIVE_INFINITY : p.deadline + (late ? 2 * p.duration : 0);
    const held = entry.held.filter((p) => endOf(p) > now);
    for (const p of held) {
      // YDB frees a component that is up at the deadline, and deletes the lock later.
      if (late && p.deadline !== null && p.deadline <= now) this.#locks.releaseUp(p.id);
      this.#earliest = Math.min(
        this.#earliest,
        p.deadline !== null && p.deadline > now ? p.deadline : endOf(p),
      );
    }
    if (held.length === entry.held.length) {
      this.#markStale(entry, now);
      return;
    }
    // Work may have continued until the deadline, so the members settle.
    const kept = new Set(held);
    for (const p of entry.held) {
      if (!kept.has(p) && endOf(p) + MEMBER_SETTLE >= now) this.#settleMembers(entry, p, endOf(p));
    }
    if (entry.evict && held.length === 0) this.#evictions.forget(entry.id);
    const ended = entry.held.filter((p) => !kept.has(p));
    if (!late) this.expired.add(entry, ended, now);
    const last = Math.max(...ended.map(endOf));
    const after = withGracePeriod({ ...entry, held, pending: late ? [] : entry.pending }, last);
    this.#put(after);
    if (this.#index.get(entry.id) !== undefined) this.#markStale(after, now);
  }

  /** A request that was not refreshed in time stops blocking others. */
  #markStale(entry: Entry, now: Millis): void {
    if (this.#compatOf(entry).neverStale) return;
    const at = staleAt(entry);
    if (at <= now) this.#put({ ...entry, stale: true });
    else this.#earliest = Math.min(this.#earliest, at);
  }

  // ── state ─────────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Stores the entry, or removes it if it has no locks or pending actions. */
  #put(entry: Entry): void {
    const { before, released, stays } = this.#index.put(entry);
    this.#locks.unqueue(entry.id, before?.priority ?? entry.priority);
    for (const p of released) this.#locks.release(p.id);
    for (const p of entry.held) {
      if (p.deadline !== null) this.#earliest = Math.min(this.#earliest, p.deadline);
      this.#locks.hold(entry, p);
    }
    if (!stays || entry.pending.length === 0) return;
    if (!this.#compatOf(entry).neverStale) this.#earliest = Math.min(this.#earliest, staleAt(entry));
    if (entry.stale !== true) this.#locks.queue(entry);
  }
}

const withoutIds = (result: LockResult): LockResult => ({
  ...result,
  granted: result.granted.map((p) => ({ ...p, id: '' })),
});
