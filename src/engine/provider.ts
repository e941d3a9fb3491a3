/** The interface between the engine and one kind of resource. Only the asynchronous methods do I/O. */

import type { LockRequest } from '../base/lock.ts';
import type { Outcome } from '../base/result.ts';
import type { Millis } from '../base/units.ts';
import type { Batch, Fence, NewEvent, ObjectKey, StoredObject } from './store.ts';

/** Plain data: a step is stored in the journal and matched by equality after a crash. */
export interface AnyStep {
  readonly kind: string;
}

/** How a planned step is matched to an open intent. */
export interface IntentMatching {
  /** Maps kinds that undo each other to one group, so that a new step supersedes its opposite. */
  readonly of: (kind: string) => string;
  /** True if each attempt needs a new id because a deduplicated result could be out of date. */
  readonly needsNewId: (kind: string) => boolean;
}
/** At most one group of steps, plus all current waits and blocks. */
export interface AnyPlan<Step extends AnyStep> {
  readonly act: {
    readonly steps: readonly Step[];
    readonly because: string;
    readonly detail: string;
    /** A step that misses the start must wait until the others have finished, so they wait briefly for its lock. */
    readonly wave?: boolean;
  } | null;
  readonly waits: readonly { readonly on: string; readonly until?: Millis; readonly detail: string }[];
  readonly blocks: readonly { readonly by: string; readonly detail: string }[];
  readonly converged: boolean;
  /** When to plan again for a dependent object, even if this one has converged. */
  readonly retryAt?: Millis;
}

export interface Subject<Desired, State, Kind extends string = string> {
  readonly object: StoredObject<Kind>;
  readonly desired: Desired;
  readonly state: State;
}

/** Writes committed in the same transaction as an outcome. */
export interface ExtraWrites extends Pick<Batch, 'releases' | 'secretPrefixesToDelete'> {
  /** Deletes the persisted state. */
  readonly forgetState?: true;
}

export interface Performed<Result> {
  readonly outcome: Outcome<Result>;
  readonly also?: ExtraWrites;
}

export interface Report {
  /** The engine adds `lastTransitionTime` to each entry of `conditions`. */
  readonly status: Readonly<Record<string, unknown>>;
  readonly events: readonly NewEvent[];
  /** Statuses of dependent objects. */
  readonly others: readonly { readonly key: ObjectKey; readonly uid: string; readonly value: unknown }[];
  /** Finalizers to remove. */
  readonly releases: NonNullable<Batch['releases']>;
  readonly secretPrefixesToDelete: readonly string[];
}

export interface Provider<
  Desired,
  State,
  Observed,
  Step extends AnyStep,
  Result,
  Kind extends string = string,
> {
  readonly kind: Kind;
  /** Added to each object before its first effect. */
  readonly finalizer: string;
  /** With the state, it includes the parts that have left the spec and are still needed. */
  desired(object: StoredObject<Kind>, state?: State): Desired;
  initialState(object: StoredObject<Kind>, desired: Desired): Promise<State>;
  /** Overrides REQUEUE_PENDING and REQUEUE_CONVERGED. */
  intervals?(desired: Desired): { readonly pendingInterval: Millis; readonly convergedInterval: Millis };
  /** Defers reconciling, for example while agents reconnect after startup. */
  deferUntil?(subject: Subject<Desired, State, Kind>): Millis | null;
  /** The cached inputs of `observe`, compared by reference to skip an unchanged reconcile. Null: do not skip. */
  cachedInputs?(subject: Subject<Desired, State, Kind>): readonly unknown[] | null;
  /** `fresh` precedes an effect and bypasses caches. Each source needs its own timeout. */
  observe(subject: Subject<Desired, State, Kind>, fresh: boolean): Promise<Observed>;
  /** Updates the state from an observation. Returns the same object if nothing changed. */
  advance(subject: Subject<Desired, State, Kind>, observed: Observed, now: Millis): State;
  plan(subject: Subject<Desired, State, Kind>, observed: Observed, now: Millis): AnyPlan<Step>;
  /** With the kind, identifies the step in the journal. */
  target(step: Step): string;
  /** By default, every step is retried under its original id. */
  readonly intentMatching?: IntentMatching;
  /** The state to commit with the intent. */
  start(state: State, step: Step, stepId: string, now: Millis): State;
  /** Undoes `start` after a guard refusal. */
  cancel(state: State, step: Step, stepId: string): State;
  /** True if the state shows that an open intent has finished, so its id must not be reused. */
  isFinished?(step: Step, stepId: string, state: State): boolean;
  /** Checks a step against a fresh observation. Null allows it. */
  guard(
    step: Step,
    observed: Observed,
    subject: Subject<Desired, State, Kind>,
    stepId: string,
    now: Millis,
  ): { readonly reason: string; readonly detail: string } | null;
  /** The maintenance locks that the step needs. */
  disruptions?(
    step: Step,
    observed: Observed,
    subject: Subject<Desired, State, Kind>,
  ): readonly LockRequest[];
  /** Ids of disruptions in progress; their locks stay held. */
  locksInUse?(subject: Subject<Desired, State, Kind>): readonly string[];
  /** Must be idempotent or deduplicated by step id. May throw BelayError. */
  perform(
    step: Step,
    subject: Subject<Desired, State, Kind>,
    context: { readonly stepId: string; readonly fence: Fence; readonly observed: Observed },
  ): Promise<Performed<Result>>;
  applyOutcome(state: State, step: Step, stepId: string, outcome: Outcome<Result>, now: Millis): State;
  /** The only source of status and events. */
  report(
    subject: Subject<Desired, State, Kind>,
    observed: Observed,
    plan: AnyPlan<Step>,
    before: unknown,
    now: Millis,
  ): Report;
}

export interface Reconciler {
  readonly kind: string;
  /** Returns the requeue time, or null for none. */
  reconcile(uid: string): Promise<Millis | null>;
  /** Drops the cached state of matching objects. */
  drop?(belongs: (uid: string) => boolean): void;
}
