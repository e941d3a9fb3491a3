/**
 * A reconcile repeats this round until no step is ready:
 *   observe → plan → acquire locks → commit intent → observe again → guard → effect → commit outcome
 * After a crash, a step with an open intent is observed to be complete or retried under the same id. Every write and
 * effect carries the lease's fence.
 */

import { backoff } from '../base/backoff.ts';
import { type Clock, monotonicNow } from '../base/clock.ts';
import { equalValues } from '../base/equal.ts';
import { asBelayError, BelayError, permanent } from '../base/error.ts';
import { inLanes } from '../base/lanes.ts';
import type { Log } from '../base/log.ts';
import type { Outcome } from '../base/result.ts';
import { hash } from '../base/rng.ts';
import type { Millis } from '../base/units.ts';
import { BatchWriter } from './batchWriter.ts';
import type { CacheEntry, Reconcile } from './cache.ts';
import type { Admitted, Gate, Grant } from './gate.ts';
import { Gatekeeper } from './gatekeeper.ts';
import { heldBefore, heldSince } from './heldBack.ts';
import { type Informer, keyOf, needsReconcile } from './informer.ts';
import { type Identified, OpenIntents, superseded } from './intents.ts';
import type { LeaseKeeper } from './leases.ts';
import {
  EFFECT_PARALLELISM,
  MAX_ROUNDS,
  REFUSAL_BACKOFF_CAP,
  REFUSALS_BEFORE_BACKOFF,
  REQUEUE_CONVERGED,
  REQUEUE_JITTER,
  REQUEUE_PENDING,
  REQUEUE_TICK,
  RESYNC_PERIOD,
  SETTLE,
} from './limits.ts';
import { count, countStep, type EngineMetrics } from './metrics.ts';
import type { AnyPlan, AnyStep, Performed, Provider, Reconciler, Report, Subject } from './provider.ts';
import type { Fence, JournalOutcome, Store, StoredObject } from './store.ts';

export interface ExecutorOptions<Desired, State, Observed, Step extends AnyStep, Result> {
  readonly provider: Provider<Desired, State, Observed, Step, Result>;
  readonly store: Store;
  readonly informer: Informer;
  readonly leases: Pick<LeaseKeeper, 'fence'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: EngineMetrics;
  /** A round does not start before the returned promise resolves. */
  readonly pace?: () => Promise<void> | null;
  /** Omit only if no step is disruptive. */
  readonly gate?: Gate;
}

const AGAIN = 'again';
const GONE = 'gone';
type RoundResult = { readonly at: Millis } | typeof AGAIN | typeof GONE;

export class Executor<Desired, State, Observed, Step extends AnyStep, Result> implements Reconciler {
  readonly kind: string;
  readonly #options: ExecutorOptions<Desired, State, Observed, Step, Result>;
  readonly #gatekeeper: Gatekeeper<Desired, State, Observed, Step>;
  readonly #writer: BatchWriter<State, Step>;
  readonly #caches = new Map<string, CacheEntry<State, Step>>();
  /** With the lease epoch, makes step ids unique. */
  #attempts = 0;

  constructor(options: ExecutorOptions<Desired, State, Observed, Step, Result>) {
    this.#options = options;
    this.#gatekeeper = new Gatekeeper(options);
    this.#writer = new BatchWriter(options);
    this.kind = options.provider.kind;
  }

  waitingForLocks(): readonly string[] {
    return [...this.#caches].filter(([, cache]) => cache.waitingForLock).map(([uid]) => uid);
  }

  /** The last reconcile converged, and the next is skipped unless its cached inputs change. */
  isIdle(uid: string): boolean {
    return Boolean(this.#caches.get(uid)?.idle);
  }

  drop(belongs: (uid: string) => boolean): void {
    for (const uid of this.#caches.keys()) if (belongs(uid)) this.#drop(uid);
  }

  #drop(uid: string): null {
    if (this.#caches.get(uid)?.converged === true) this.#options.metrics.converged--;
    this.#caches.delete(uid);
    return null;
  }

  async reconcile(uid: string): Promise<Millis | null> {
    const fence = this.#options.leases.fence(uid);
    if (fence === null) return null; // acquiring the lease requeues the object
    try {
      return await this.#reconcile(uid, fence);
    } catch (failure) {
      this.#drop(uid);
      const { code } = asBelayError(failure);
      // A write conflict is not a failure: reload and retry now.
      if (code === 'StateConflict' || code === 'Conflict') return this.#options.clock.now();
      if (code === 'LeaseLost') return this.#options.clock.now() + SETTLE;
      throw failure;
    }
  }

  async #reconcile(uid: string, fence: Fence): Promise<Millis | null> {
    const known = this.#options.informer.byUid(uid);
    const object = known === null ? null : await this.#ensureFinalizer(known);
    if (object === null) return this.#drop(uid);
    const cache = this.#caches.get(uid) ?? (await this.#load(object));
    // A cache entry made after the lease was lost would be stale when the lease returns.
    if (this.#options.leases.fence(uid)?.epoch !== fence.epoch) return null;
    this.#caches.set(uid, cache);
    const run: Reconcile<State, Step> = { uid, fence, cache, object };
    // An object without a stored state is new, or its deletion has not reached the informer yet.
    if (cache.saved === null && (await this.#refresh(run)) === GONE) return this.#drop(uid);
    this.#writer.releaseCopies(run);
    const later = this.#skipUntil(run);
    if (later !== null) return later;
    for (let round = 0; round < MAX_ROUNDS; round++) {
      const turn = this.#options.pace?.();
      if (turn) await turn;
      if (this.#options.leases.fence(uid)?.epoch !== fence.epoch) return null;
      const result = await this.#round(run);
      if (result === GONE) return this.#drop(uid);
      if (result !== AGAIN) return result.at;
    }
    return this.#options.clock.now();
  }

  /** Returns null if the object has been deleted. */
  async #ensureFinalizer(object: StoredObject): Promise<StoredObject | null> {
    const { provider, store, informer } = this.#options;
    const { finalizers, deletionTimestamp, resourceVersion } = object.metadata;
    if (finalizers.includes(provider.finalizer) || deletionTimestamp !== null) return object;
    const change = { finalizers: [...finalizers, provider.finalizer] };
    try {
      const updated = await store.update(keyOf(object), change, resourceVersion);
      if (updated !== null) informer.upsert(updated);
      return updated;
    } catch (failure) {
      const latest = await store.get(keyOf(object));
      if (latest === null || latest.metadata.uid !== object.metadata.uid) {
        informer.evict(object);
        return null;
      }
      informer.upsert(latest);
      throw failure;
    }
  }

  async #load(object: StoredObject): Promise<CacheEntry<State, Step>> {
    const { provider, store } = this.#options;
    const { uid } = object.metadata;
    const [row, entries] = await Promise.all([store.loadState(uid), store.openIntents(uid)]);
    const state =
      row === null ? await provider.initialState(object, provider.desired(object)) : (row.value as State);
    return {
      version: row?.version ?? 0,
      state,
      saved: row === null ? null : state,
      open: new OpenIntents<Step>((step) => provider.target(step), entries, provider.intentMatching),
      status: object.status,
      converged: false,
      idle: null,
      others: new Map(),
      finished: [],
      settling: new Map(),
      refused: new Map(),
      waitingForLock: false,
      heldSince: heldBefore(object.status),
    };
  }

  async #round(run: Reconcile<State, Step>): Promise<RoundResult> {
    const { provider, clock } = this.#options;
    const before = this.#subject(run);
    run.cache.idle = null;
    const { observed, inputs } = await this.#observe(before);
    const now = clock.now();
    run.cache.state = provider.advance(before, observed, now);
    this.#closeFinishedIntents(run, now);
    const subject = this.#subject(run);
    const plan = provider.plan(subject, observed, now);
    this.#countConverged(run, plan.converged);
    const ready = (plan.act?.steps ?? []).filter((step) => this.#notBefore(run, step) <= now);
    await this.#gatekeeper.releaseUnused(run, subject, observed, ready);
    const changed = ready.length === 0 ? null : await this.#refresh(run);
    if (changed !== null) return changed;
    const admitted = await this.#gatekeeper.acquire(run.cache, subject, observed, ready, plan.act?.wave);
    if (ready.length > 0 && admitted.steps.length === 0)
      return this.#requeue(run, subject, observed, waiting(plan, admitted.waits), now);
    if (ready.length === 0) {
      const result = await this.#requeue(run, subject, observed, plan, now);
      const { object, state } = subject;
      const idleFor = Math.min(RESYNC_PERIOD, (plan.retryAt ?? Number.POSITIVE_INFINITY) - clock.now());
      if (plan.converged && inputs !== null)
        run.cache.idle = { object, state, inputs, until: monotonicNow(clock) + idleFor };
      return result;
    }
    // The object may have changed while locks were acquired.
    const latest = admitted.grants.size === 0 ? null : await this.#refresh(run);
    if (latest !== null) return latest;
    const reported =
      admitted.waits.length === 0 ? plan : { ...plan, waits: [...plan.waits, ...admitted.waits] };
    const report = provider.report(subject, observed, reported, run.cache.status, now);
    const items = await this.#commitIntents(run, plan, admitted.steps, report);
    return this.#act(run, items, admitted.grants);
  }

  /** Returns an observation with its cached inputs. They predate it, so the next reconcile sees a concurrent change. */
  async #observe(
    subject: Subject<Desired, State>,
  ): Promise<{ readonly observed: Observed; readonly inputs: readonly unknown[] | null }> {
    const { provider } = this.#options;
    const inputs = provider.cachedInputs?.(subject) ?? null;
    const observed = await provider.observe(subject, false);
    if (inputs !== null) return { observed, inputs };
    // The first observation fills the caches. Repeating it from them costs far less than a second reconcile.
    const loaded = provider.cachedInputs?.(subject) ?? null;
    return { observed: loaded === null ? observed : await provider.observe(subject, false), inputs: loaded };
  }

  /** The requeue time if this reconcile is deferred or its inputs are unchanged; otherwise null. */
  #skipUntil(run: Reconcile<State, Step>): Millis | null {
    const { provider, clock } = this.#options;
    const { cache, object } = run;
    const now = clock.now();
    const until = provider.deferUntil?.(this.#subject(run)) ?? null;
    if (until !== null && until > now) return until;
    const { idle } = cache;
    if (this.#gatekeeper.holds(run.uid).length > 0) return null;
    if (idle === null || monotonicNow(clock) >= idle.until || idle.state !== cache.state) return null;
    if (idle.object !== object && needsReconcile({ before: idle.object, after: object })) return null;
    cache.idle = { ...idle, object };
    const inputs = provider.cachedInputs?.(this.#subject(run)) ?? null;
    if (inputs === null || !sameReferences(inputs, idle.inputs)) return null;
    return Math.min(this.#routineTime(run, true, now), now + idle.until - monotonicNow(clock));
  }

  #countConverged({ uid, cache }: Reconcile<State, Step>, converged: boolean): void {
    if (this.#caches.get(uid) !== cache) return; // the lease was lost during this reconcile
    this.#options.metrics.converged += Number(converged) - Number(cache.converged);
    cache.converged = converged;
  }

  #subject(run: Reconcile<State, Step>): Subject<Desired, State> {
    const { object, cache } = run;
    return { object, desired: this.#options.provider.desired(object, cache.state), state: cache.state };
  }

  /** The outcomes are committed with the next write. */
  #closeFinishedIntents({ cache }: Reconcile<State, Step>, now: Millis): void {
    const { isFinished } = this.#options.provider;
    if (isFinished === undefined) return;
    const finished = cache.open.removeFinished((step, id) => isFinished(step, id, cache.state));
    cache.finished.push(...finished.map((id) => superseded(id, now, 'completion was observed')));
  }

  /** The earliest wall-clock time to repeat a step. The delay itself is measured on the monotonic clock. */
  #notBefore({ cache }: Reconcile<State, Step>, step: Step): Millis {
    const until = Math.max(cache.open.notBefore(step), cache.settling.get(JSON.stringify(step)) ?? 0);
    return this.#options.clock.now() + until - monotonicNow(this.#options.clock);
  }

  #settle({ cache }: Reconcile<State, Step>, step: Step, delay: Millis = SETTLE): void {
    const now = monotonicNow(this.#options.clock);
    for (const [known, until] of cache.settling) if (until <= now) cache.settling.delete(known);
    cache.settling.set(JSON.stringify(step), now + delay);
  }

  /** Reads the object from the store, because the cache can lag. Returns null if it is unchanged. */
  async #refresh(run: Reconcile<State, Step>): Promise<RoundResult | null> {
    const { store, informer } = this.#options;
    const was = run.object;
    const latest = await store.get(keyOf(was));
    if (latest === null || latest.metadata.uid !== was.metadata.uid) {
      informer.evict(was);
      return GONE;
    }
    if (Number(latest.metadata.resourceVersion) < Number(was.metadata.resourceVersion))
      throw new BelayError(
        'StoreRolledBack',
        `the store returned an older version of ${was.kind} ${was.metadata.name}`,
      );
    run.object = latest;
    informer.upsert(latest);
    const same =
      latest.metadata.generation === was.metadata.generation &&
      latest.metadata.deletionTimestamp === was.metadata.deletionTimestamp &&
      equalValues(latest.metadata.annotations, was.metadata.annotations);
    return same ? null : AGAIN;
  }

  /** Commits the state and status of a round without steps, and returns the requeue time. */
  async #requeue(
    run: Reconcile<State, Step>,
    subject: Subject<Desired, State>,
    observed: Observed,
    plan: AnyPlan<Step>,
    plannedAt: Millis,
  ): Promise<RoundResult> {
    const { provider, clock, metrics } = this.#options;
    const now = clock.now();
    const working = (provider.locksInUse?.(subject) ?? []).length > 0;
    run.cache.heldSince = heldSince(run.cache.heldSince, plan, working, now);
    const report = provider.report(subject, observed, plan, run.cache.status, plannedAt);
    const outcomes = plan.converged ? run.cache.open.supersedeAll(now) : [];
    await this.#writer.commit(run, run.cache.state, { outcomes }, report);
    if (plan.converged) run.cache.open.clear();
    if (plan.converged) run.cache.refused.clear();
    for (const wait of plan.waits) count(metrics.waits, wait.on);
    for (const block of plan.blocks) count(metrics.waits, block.by);
    return { at: this.#requeueTime(run, plan, now) };
  }

  /** The time of the next reconcile without an event. After convergence, it is earlier by a stable jitter per object. */
  #routineTime({ uid, object }: Reconcile<State, Step>, converged: boolean, now: Millis): Millis {
    const { provider } = this.#options;
    const intervals = provider.intervals?.(provider.desired(object));
    if (!converged) return now + (intervals?.pendingInterval ?? REQUEUE_PENDING);
    const jitter = (REQUEUE_JITTER * (hash(uid) % 1_000)) / 1_000;
    const time = now + (intervals?.convergedInterval ?? REQUEUE_CONVERGED) * (1 - jitter);
    return Math.floor(time / REQUEUE_TICK) * REQUEUE_TICK;
  }

  #requeueTime(run: Reconcile<State, Step>, plan: AnyPlan<Step>, now: Millis): Millis {
    const times = [this.#routineTime(run, plan.converged, now)];
    if (plan.retryAt !== undefined) times.push(plan.retryAt);
    for (const { until = this.#routineTime(run, false, now) } of plan.waits)
      if (until > now) times.push(until);
    for (const step of plan.act?.steps ?? []) times.push(this.#notBefore(run, step));
    return Math.min(...times);
  }

  async #commitIntents(
    run: Reconcile<State, Step>,
    plan: AnyPlan<Step>,
    steps: readonly Step[],
    report: Report,
  ): Promise<readonly Identified<Step>[]> {
    const { provider, clock } = this.#options;
    const { cache, uid, fence } = run;
    const now = clock.now();
    const attempt = (): string => `${fence.epoch}.${++this.#attempts}`;
    const items = steps.map((step) => cache.open.identify(uid, step, attempt));
    const state = items.reduce((s, { step, id }) => provider.start(s, step, id, now), cache.state);
    const heldBack = cache.heldSince === null ? 0 : now - cache.heldSince;
    const intents = items
      .filter((item) => item.isNew)
      .map(({ id, step }) => ({
        id,
        clusterUid: uid,
        step: step.kind,
        target: provider.target(step),
        reason: plan.act?.because ?? '',
        epoch: fence.epoch,
        at: now,
        detail: step,
        ...(heldBack > 0 ? { heldBack } : {}),
      }));
    const replaced = cache.open.replacedBy(items).map((id) => superseded(id, now, 'replanned'));
    await this.#writer.commit(run, state, { intents, outcomes: replaced }, report);
    cache.heldSince = null;
    for (const item of items) cache.open.opened(item);
    return items;
  }

  async #act(
    run: Reconcile<State, Step>,
    items: readonly Identified<Step>[],
    grants: Admitted<Step>['grants'],
  ): Promise<RoundResult> {
    const { provider } = this.#options;
    const subject = this.#subject(run);
    const fresh = await provider.observe(subject, true);
    const allowed: Identified<Step>[] = [];
    const refusals: JournalOutcome[] = [];
    for (const item of items) {
      const refusal = this.#refusal(run, item, fresh, subject, grants.get(JSON.stringify(item.step)) ?? []);
      if (refusal === null) allowed.push(item);
      else refusals.push(refusal);
    }
    if (refusals.length > 0) await this.#writer.commit(run, run.cache.state, { outcomes: refusals }, null);
    // A disruption must not queue behind others while the observation that allowed it ages.
    const disruptions = [...grants.values()].filter(({ length }) => length === 1).length;
    const parallelism = Math.max(EFFECT_PARALLELISM, disruptions);
    return (await this.#perform(run, allowed, subject, fresh, parallelism)) ? GONE : AGAIN;
  }

  #refusal(
    run: Reconcile<State, Step>,
    item: Identified<Step>,
    fresh: Observed,
    subject: Subject<Desired, State>,
    grants: readonly Grant[],
  ): JournalOutcome | null {
    const { provider, clock, metrics, log } = this.#options;
    const refused =
      provider.guard(item.step, fresh, subject, item.id, clock.now()) ??
      this.#gatekeeper.checkLocks(item.step, fresh, subject, grants);
    if (refused === null) return null;
    count(metrics.refusals, refused.reason);
    log.info('step precondition failed', { cluster: run.uid, step: item.id, ...refused });
    run.cache.state = provider.cancel(run.cache.state, item.step, item.id);
    run.cache.open.closed(item);
    const why = `${refused.reason}: ${refused.detail}`;
    this.#settle(run, item.step, this.#refusalBackoff(run, item.step, why));
    return superseded(item.id, clock.now(), why);
  }

  /** Counts a guard refusal and returns the delay before the next attempt. */
  #refusalBackoff({ cache }: Reconcile<State, Step>, step: Step, why: string): Millis {
    const key = JSON.stringify(step);
    const before = cache.refused.get(key);
    const times = before?.why === why ? before.times + 1 : 1;
    cache.refused.set(key, { why, times });
    return backoff(Math.max(0, times - REFUSALS_BEFORE_BACKOFF) + 1, SETTLE, REFUSAL_BACKOFF_CAP);
  }

  /** Runs effects concurrently and commits outcomes in batches. Returns true if the state was deleted. */
  async #perform(
    run: Reconcile<State, Step>,
    items: readonly Identified<Step>[],
    subject: Subject<Desired, State>,
    fresh: Observed,
    parallelism: number,
  ): Promise<boolean> {
    const ended: { readonly item: Identified<Step>; readonly effect: Performed<Result> }[] = [];
    let gone = false;
    let writing: Promise<void> = Promise.resolve();
    const write = async (): Promise<void> => {
      const batch = ended.splice(0);
      if (batch.length > 0 && (await this.#commitOutcomes(run, batch))) gone = true;
    };
    await inLanes(items, parallelism, async (item) => {
      const effect = await this.#effect(run, item, subject, fresh);
      ended.push({ item, effect });
      writing = writing.then(write);
      await writing;
    });
    return gone;
  }

  async #effect(
    run: Reconcile<State, Step>,
    item: Identified<Step>,
    subject: Subject<Desired, State>,
    observed: Observed,
  ): Promise<Performed<Result>> {
    const { provider, leases, clock, log, metrics } = this.#options;
    const current = leases.fence(run.uid);
    if (current?.epoch !== run.fence.epoch) {
      throw permanent('LeaseLost', `the lease for ${run.uid} was lost`);
    }
    const startedAt = clock.now();
    const effect = await provider
      .perform(item.step, subject, { stepId: item.id, fence: run.fence, observed })
      .catch((failure: unknown): Performed<Result> => ({ outcome: outcomeOf(failure) }));
    const millis = clock.now() - startedAt;
    metrics.effects[effect.outcome.kind]++;
    countStep(metrics, item.step.kind, millis);
    const { outcome } = effect;
    const fields = { cluster: run.uid, step: item.id, outcome: outcome.kind, millis };
    if (outcome.kind === 'done') log.info('step done', fields);
    else log.warn('step did not complete', { ...fields, message: outcome.message });
    return effect;
  }

  async #commitOutcomes(
    run: Reconcile<State, Step>,
    ended: readonly { readonly item: Identified<Step>; readonly effect: Performed<Result> }[],
  ): Promise<boolean> {
    const { provider, clock } = this.#options;
    const { cache } = run;
    const now = clock.now();
    let state = cache.state;
    const outcomes: JournalOutcome[] = [];
    for (const { item, effect } of ended) {
      state = provider.applyOutcome(state, item.step, item.id, effect.outcome, now);
      const entry = journalOutcome(item.id, now, effect.outcome);
      if (entry !== null) outcomes.push(entry);
    }
    const also = ended.map(({ effect }) => effect.also).filter((a) => a !== undefined);
    const forget = also.some((a) => a.forgetState === true);
    await this.#writer.commit(
      run,
      forget ? null : state,
      {
        outcomes,
        releases: also.flatMap((a) => a.releases ?? []),
        secretPrefixesToDelete: also.flatMap((a) => a.secretPrefixesToDelete ?? []),
      },
      null,
    );
    for (const { item, effect } of ended) {
      this.#settle(run, item.step);
      cache.refused.delete(JSON.stringify(item.step));
      if (effect.outcome.kind === 'unknown') cache.open.unknown(item, monotonicNow(this.#options.clock));
      else cache.open.closed(item);
    }
    return forget;
  }
}

/** The plan with its steps replaced by lock waits. */
const waiting = <Step extends AnyStep>(
  plan: AnyPlan<Step>,
  waits: AnyPlan<Step>['waits'],
): AnyPlan<Step> => ({
  ...plan,
  act: null,
  waits: [...waits, ...plan.waits],
  converged: false,
});

const sameReferences = (a: readonly unknown[], b: readonly unknown[]): boolean =>
  a.length === b.length && a.every((part, index) => part === b[index]);

/** An unknown outcome leaves the intent open. */
function journalOutcome(id: string, at: Millis, outcome: Outcome<unknown>): JournalOutcome | null {
  if (outcome.kind === 'unknown') return null;
  return { id, at, kind: outcome.kind, message: outcome.kind === 'failed' ? outcome.message : '' };
}

/** An unclassified error is an unknown outcome: the effect may have happened. */
function outcomeOf(failure: unknown): Outcome<never> {
  const error = asBelayError(failure);
  if (error.code === 'InvariantBroken') throw error; // a bug, not an outcome
  if (!(failure instanceof BelayError) || error.retry === 'unknown-outcome') {
    return { kind: 'unknown', message: error.message };
  }
  return { kind: 'failed', code: error.code, message: error.message, retry: error.retry };
}
