/**
 * Evaluates the actions of a request against the current locks, outages and higher-priority requests. It changes
 * nothing; the `LockManager` applies the result.
 */
import type { Millis } from '../../base/units.ts';
import { checkAction, UndoLog } from './check.ts';
import { type Compat, compatOf } from './compat.ts';
import type { Fleet } from './fleet.ts';
import { DEFAULT_DURATION, DEFAULT_RETRY } from './limits.ts';
import { Locks } from './locks.ts';
import { Outages } from './outages.ts';
import { isFinal } from './reasons.ts';
import { inOrder, type LockResult } from './requests.ts';
import { resolve } from './resolve.ts';
import { withAffectedDatabases } from './rules/affected.ts';
import { type CheckContext, refuse } from './rules/context.ts';
import { awaitsStepDown } from './stepDown.ts';
import {
  type Action,
  type Code,
  type Entry,
  INTERNAL_PREFIX,
  lessFinal,
  type Pending,
  type Refusal,
} from './types.ts';
import { VDiskCounter } from './vdiskCounter.ts';

/** The fields of a request that affect its evaluation. */
export type RequestOptions = Pick<
  Entry,
  | 'id'
  | 'uid'
  | 'mode'
  | 'priority'
  | 'partial'
  | 'maxInFlight'
  | 'duration'
  | 'ignoreTenants'
  | 'stepDown'
  | 'stallsWrites'
  | 'compat'
  | 'held'
>;

/** An action and its position in the request. */
export type RequestedAction = Pick<Pending, 'action' | 'at'>;

/** An action that may be granted, with its effective duration. */
export type Grantable = RequestedAction & { readonly duration: Millis };

export interface Evaluation extends Omit<LockResult, 'granted' | 'entry'> {
  /** In evaluation order. */
  readonly granted: readonly Grantable[];
}

/** Settings of the installation. */
export interface EvaluatorOptions {
  readonly compat: Compat;
  /** A request may lock a component that only lower priorities hold. */
  readonly locksPriority: boolean;
}

interface CheckedActions {
  readonly granted: readonly Grantable[];
  readonly waiting: readonly Pending[];
  readonly code: Code;
}

export class Evaluator {
  readonly #fleet: Fleet;
  readonly #locks: Locks;
  readonly #outages: Outages;
  readonly #options: EvaluatorOptions;
  readonly #taken: VDiskCounter;
  #evaluations = 0;
  /** Evaluates against the fleet's healthy copy. Created on first use. */
  #healthy: Evaluator | null = null;

  constructor(fleet: Fleet, locks: Locks, outages: Outages, options: EvaluatorOptions) {
    this.#fleet = fleet;
    this.#locks = locks;
    this.#outages = outages;
    this.#options = options;
    this.#taken = new VDiskCounter(fleet.groupIds.length);
  }

  /** Moves the nodes that run system tablets to the end, so that the tablets move as rarely as possible. */
  sorted(actions: readonly RequestedAction[]): readonly RequestedAction[] {
    const late = actions.filter((requested) => this.#touchesTablets(requested.action));
    if (late.length === 0 || late.length === actions.length) return actions;
    const isLate = new Set(late);
    return [...actions.filter((requested) => !isLate.has(requested)), ...late];
  }

  #touchesTablets(action: Action): boolean {
    return this.#nodesOf(action).some((n) =>
      this.#fleet.limitSetsOf(n).some(({ spec }) => spec.kind === 'tablets'),
    );
  }

  #nodesOf(action: Action): readonly number[] {
    const target = resolve(this.#fleet, action);
    return target.kind === 'nodes' ? target.nodes : [];
  }

  /** Evaluates the actions in order and allows at most `cap` of them; null means no limit. */
  evaluate(
    request: RequestOptions,
    actions: readonly RequestedAction[],
    cap: number | null,
    now: Millis,
  ): Evaluation {
    const evaluation = this.#evaluateNow(request, actions, cap, now);
    const mayBeImpossible =
      !request.partial && evaluation.code === 'DISALLOW_TEMP' && evaluation.pending.some(isBlocked);
    const never = mayBeImpossible ? this.#finalGroupRefusal(request, actions, now) : null;
    const result =
      never === null ? evaluation : this.#refuseAll(request, actions, never.pending, never.code, now);
    if (request.partial || result.refusal === null) return result;
    const refusal = this.#withAffected(this.#newContext(request, now), result.refusal, actions);
    const pending = result.pending.map((p) => (p.refusal === result.refusal ? { ...p, refusal } : p));
    return { ...result, refusal, pending };
  }

  #withAffected(context: CheckContext, refusal: Refusal, actions: readonly RequestedAction[]): Refusal {
    const nodes = [...new Set(actions.flatMap(({ action }) => this.#nodesOf(action)))];
    return this.#withOutages(context.now, 0, () => withAffectedDatabases(context, refusal, nodes));
  }

  /** Runs `check` with the outages of the next `span` applied as locks. */
  #withOutages<T>(now: Millis, span: Millis, check: () => T): T {
    const outages = this.#outages.during(this.#fleet, now, now + span);
    for (const [item, ref] of outages) this.#fleet.lock(item, ref);
    const result = check();
    for (const [item, ref] of outages) this.#fleet.unlock(item, ref);
    return result;
  }

  /** Evaluates the current state, without checking whether an atomic group could ever be granted. */
  #evaluateNow(
    request: RequestOptions,
    actions: readonly RequestedAction[],
    cap: number | null,
    now: Millis,
  ): Evaluation {
    this.#locks.applyQueued(request.priority);
    const { granted, waiting, code } = this.#checkActions(request, actions, cap, now);
    const none = request.partial ? granted.length === 0 : waiting.length > 0;
    if (none) {
      // No primary steps down for an atomic group that is blocked anyway.
      const futile = !request.partial && waiting.some(isBlocked);
      const shown = futile ? waiting.map((w) => (awaitsStepDown(w) ? { ...w, refusal: null } : w)) : waiting;
      const capped = cap === 0 && granted.length === 0;
      return this.#refuseAll(request, actions, shown, capped ? 'DISALLOW_TEMP' : code, now);
    }
    return {
      code: waiting.length > 0 ? 'ALLOW_PARTIAL' : 'ALLOW',
      granted,
      pending: inOrder(waiting),
      refusal: waiting[0]?.refusal ?? null,
      retryAt: null,
    };
  }

  /** Each action sees the tentative locks of the earlier ones. All are rolled back at the end. */
  #checkActions(
    request: RequestOptions,
    actions: readonly RequestedAction[],
    cap: number | null,
    now: Millis,
  ): CheckedActions {
    const context = this.#newContext(request, now);
    const log = new UndoLog(context);
    const granted: Grantable[] = [];
    const waiting: Pending[] = [];
    let code: Code = 'ALLOW';
    let stopped = false;
    let steppingDown = 0;
    for (const requested of actions) {
      const duration = requested.action.duration ?? request.duration ?? DEFAULT_DURATION;
      if (stopped || (cap !== null && granted.length + steppingDown >= cap)) {
        waiting.push({ ...requested, refusal: null });
        continue;
      }
      const found = this.#checkOne(
        context,
        log,
        requested.action,
        duration + (request.duration ?? DEFAULT_DURATION),
      );
      const futile =
        found !== null && request.partial ? this.#finalRefusal(request, requested, found, now) : null;
      const refusal = futile ?? found;
      if (refusal === null) {
        granted.push({ ...requested, duration });
        continue;
      }
      waiting.push({
        ...requested,
        refusal: request.partial ? this.#withAffected(context, refusal, [requested]) : refusal,
      });
      code = lessFinal(code, refusal.code);
      if (refusal.reason === 'PrimaryStepsDown') steppingDown++;
      else if (!request.partial) stopped = true;
    }
    log.rollback(0);
    return { granted, waiting, code };
  }

  /** Checks one action, counting the outages that overlap `span`. */
  #checkOne(context: CheckContext, log: UndoLog, action: Action, span: Millis): Refusal | null {
    const target = resolve(this.#fleet, action);
    // A drained or cordoned node keeps serving, so no availability rule applies.
    if (action.type !== 'lock') return target.kind === 'none' ? target.refusal : null;
    const refusal = this.#withOutages(context.now, span, () => checkAction(context, log, action, target));
    // The higher-priority task is overdue, so the retry time is unknown.
    const past = refusal !== null && refusal.retryAt !== null && refusal.retryAt <= context.now;
    return past ? { ...refusal, retryAt: null } : refusal;
  }

  /** The final refusal if the action would be refused in a healthy fleet too; otherwise null. */
  #finalRefusal(
    request: RequestOptions,
    requested: RequestedAction,
    { reason }: Refusal,
    now: Millis,
  ): Refusal | null {
    if (reason === 'PrimaryStepsDown' || isFinal(reason) || !this.#mayBeImpossible(requested.action))
      return null;
    const refusal = this.#evaluateHealthy(request, [requested], now)?.refusal ?? null;
    return refusal !== null && isFinal(refusal.reason) ? refusal : null;
  }

  /** Only an action that covers several components, or a VDisk without parity, can exceed a mode by itself. */
  #mayBeImpossible(action: Action): boolean {
    const { vdiskGroup, groupShared, erasures } = this.#fleet;
    const target = resolve(this.#fleet, action);
    if (target.kind === 'disks') return target.disks.length + target.vdisks.length > 1;
    if (target.kind !== 'nodes') return false;
    const isTooMuch = (n: number): boolean => {
      const [from, to] = this.#fleet.vdisksOf(n);
      for (let v = from; v < to; v++) {
        const g = vdiskGroup[v] as number;
        if (groupShared[g] === 1 || erasures[g] === 'none') return true;
      }
      return false;
    };
    return target.nodes.length > 1 || target.nodes.some(isTooMuch);
  }

  /** Evaluates the actions in a healthy fleet without locks. Null in YDB-compatible mode. */
  #evaluateHealthy(
    request: RequestOptions,
    actions: readonly RequestedAction[],
    now: Millis,
  ): Evaluation | null {
    if (this.#compatOf(request).impossibleStaysPending) return null;
    const healthy = this.#fleet.healthyCopy(actions.map(({ action }) => action.scope));
    this.#healthy ??= new Evaluator(
      healthy,
      new Locks(healthy, this.#options.compat),
      new Outages(),
      this.#options,
    );
    const { id, mode, duration, ignoreTenants } = request;
    const about: RequestOptions = { ...ALONE, id, mode, duration, ignoreTenants };
    return this.#healthy.#evaluateNow(about, this.#healthy.sorted(actions), null, now);
  }

  /** The final refusal if the atomic group would be refused in a healthy fleet too; otherwise null. */
  #finalGroupRefusal(
    request: RequestOptions,
    actions: readonly RequestedAction[],
    now: Millis,
  ): Evaluation | null {
    const evaluation = this.#evaluateHealthy(request, actions, now);
    const refused = evaluation?.pending.find(({ refusal }) => refusal !== null);
    const refusal = refused?.refusal ?? null;
    if (evaluation === null || refused === undefined || refusal === null) return null;
    if (isFinal(refusal.reason)) return evaluation;
    // If the action passes alone, the group is the cause.
    if (this.#evaluateHealthy(request, [refused], now)?.granted.length === 0) return null;
    const message = `${refusal.message}; request them separately`;
    const final = { ...refusal, code: 'DISALLOW', reason: 'TooManyTogether', message } as const;
    const pending = evaluation.pending.map((p) => (p === refused ? { ...p, refusal: final } : p));
    return { ...evaluation, code: final.code, pending, refusal: final };
  }

  #refuseAll(
    request: RequestOptions,
    actions: readonly RequestedAction[],
    waiting: readonly Pending[],
    code: Code,
    now: Millis,
  ): Evaluation {
    const known = new Map(waiting.map((w) => [`${w.at}`, w.refusal]));
    const pending = inOrder(
      actions.map((requested) => ({ ...requested, refusal: known.get(`${requested.at}`) ?? null })),
    );
    const refusals = waiting.flatMap((w) => w.refusal ?? []);
    const capped = request.maxInFlight > 0 && refusals.length === 0;
    const refusal = capped
      ? refuse(
          'DISALLOW_TEMP',
          'InFlightCap',
          `MaxPermissionCount cap exhausted: ${request.held.length} of at most ${request.maxInFlight} actions are held`,
        )
      : (refusals[0] ?? null);
    return { code, granted: [], pending, refusal, retryAt: this.#retryAt(request, refusals, now) };
  }

  /** The earliest known retry time, capped by the default interval if some are unknown. */
  #retryAt(request: RequestOptions, refusals: readonly Refusal[], now: Millis): Millis {
    const fallback = now + DEFAULT_RETRY;
    const own = request.held.flatMap((p) => p.deadline ?? []);
    const times = refusals.flatMap((r) => {
      const locked = r.reason === 'Locked';
      return r.retryAt === null || (this.#compatOf(request).retryAfterDefaultOnly && !locked)
        ? []
        : [r.retryAt];
    });
    if (refusals.length === 0 && own.length > 0) return Math.min(...own);
    const unknown = times.length < refusals.length;
    const earliest = times.length === 0 ? fallback : times.reduce((a, b) => Math.min(a, b));
    return Math.max(now, unknown ? Math.min(earliest, fallback) : earliest);
  }

  #newContext(request: RequestOptions, now: Millis): CheckContext {
    return {
      fleet: this.#fleet,
      number: ++this.#evaluations,
      now,
      entry: request.id,
      internal: request.uid?.startsWith(INTERNAL_PREFIX) === true,
      mode: request.mode,
      priority: request.priority,
      partial: request.partial,
      ignoreTenants: request.ignoreTenants,
      locksPriority: this.#options.locksPriority,
      stepDown: request.stepDown === true,
      stallsWrites: request.stallsWrites === true,
      compat: this.#compatOf(request),
      taken: this.#taken,
      ownNodes: new Set(),
    };
  }

  #compatOf(entry: Pick<Entry, 'compat'>): Compat {
    return compatOf(entry, this.#options.compat);
  }
}

/** An atomic request with the default priority, no locks and no step-down. */
const ALONE = { uid: null, priority: 0, partial: false, maxInFlight: 0, held: [] } as const;

/** The action is refused for a reason other than a step-down. */
const isBlocked = (pending: Pending): boolean => pending.refusal !== null && !awaitsStepDown(pending);
