/** Acquires maintenance locks for disruptive steps. A step without its locks waits. */

import type { LockRequest } from '../base/lock.ts';
import type { Millis } from '../base/units.ts';
import type { AnyPlan, AnyStep } from './provider.ts';

/** A lock granted by the maintenance service. */
export interface Grant {
  readonly node: string;
  holdsAt(now: Millis): boolean;
}

type Admission =
  | { readonly kind: 'granted'; readonly grant: Grant }
  | { readonly kind: 'refused'; readonly refusal: { readonly message: string }; readonly retryAt: Millis };

/** The engine's view of the maintenance service. */
export interface Gate {
  acquire(request: LockRequest): Promise<Admission>;
  /** Decides each request as `acquire` does, with one observation and one write. */
  acquireEach(requests: readonly LockRequest[]): Promise<readonly Admission[]>;
  /** A dry run of `acquire`. */
  mayTake(request: LockRequest): Promise<Admission>;
  release(...ids: readonly string[]): Promise<void>;
  /** Cached ids of held or requested locks with this prefix. */
  holds(prefix: string): readonly string[];
  /** Subscribes to lock changes and returns an unsubscribe function. */
  onChange(listener: () => void): () => void;
}

/** The steps that have their locks, and waits for the others. */
export interface Admitted<Step extends AnyStep> {
  readonly steps: readonly Step[];
  readonly waits: AnyPlan<Step>['waits'];
  /** Keyed by the step's JSON, because a resumed step is a different object. */
  readonly grants: ReadonlyMap<string, readonly Grant[]>;
}

/** The wait reason in status, logs and metrics. */
export const WAIT_FOR_GRANT = 'MaintenanceGrant';

/** A step is admitted only with all of its locks. */
export async function acquireLocks<Step extends AnyStep>(
  gate: Pick<Gate, 'acquire' | 'acquireEach' | 'mayTake'>,
  steps: readonly Step[],
  requestsOf: (step: Step) => readonly LockRequest[],
  retryAfter: Millis,
  now: Millis,
): Promise<Admitted<Step>> {
  const free: Step[] = [];
  const waits: AnyPlan<Step>['waits'][number][] = [];
  const grants = new Map<string, readonly Grant[]>();
  const batched = await acquireIndependent(gate, steps.map(requestsOf));
  // Steps can share a lock; request it once.
  const known = new Map<string, Admission>();
  const acquire = async (request: LockRequest): Promise<Admission> => {
    const admission = known.get(request.id) ?? batched.get(request.id) ?? (await gate.acquire(request));
    if (!known.has(request.id) && admission.kind === 'refused')
      waits.push(waitFor(request, admission, retryAfter, now));
    known.set(request.id, admission);
    return admission;
  };
  for (const step of steps) {
    const got: Grant[] = [];
    const requests = requestsOf(step);
    // Request unavailable locks first, to avoid holding the others needlessly.
    for (const request of requests.every(({ id }) => known.has(id))
      ? requests
      : await unavailableFirst(gate, requests)) {
      const admission = await acquire(request);
      if (admission.kind === 'refused') break;
      got.push(admission.grant);
    }
    if (got.length < requests.length) continue;
    free.push(step);
    grants.set(JSON.stringify(step), got);
  }
  return { steps: free, waits, grants };
}

/** Steps that need one lock each request them together. Separate requests would each observe the whole database. */
async function acquireIndependent(
  gate: Pick<Gate, 'acquireEach'>,
  byStep: readonly (readonly LockRequest[])[],
): Promise<ReadonlyMap<string, Admission | undefined>> {
  const requests = byStep.flat();
  if (requests.length < 2 || byStep.some(({ length }) => length > 1)) return new Map();
  const admissions = await gate.acquireEach(requests);
  return new Map(requests.map(({ id }, i) => [id, admissions[i]]));
}

async function unavailableFirst(
  gate: Pick<Gate, 'mayTake'>,
  requests: readonly LockRequest[],
): Promise<readonly LockRequest[]> {
  if (requests.length < 2) return requests;
  const refused = new Set<LockRequest>();
  for (const request of requests) if ((await gate.mayTake(request)).kind === 'refused') refused.add(request);
  return [...refused, ...requests.filter((request) => !refused.has(request))];
}

/** A lock release requeues the object; `until` is the fallback. */
const waitFor = (
  request: LockRequest,
  refused: Extract<Admission, { readonly kind: 'refused' }>,
  retryAfter: Millis,
  now: Millis,
): AnyPlan<AnyStep>['waits'][number] => ({
  on: WAIT_FOR_GRANT,
  until: refused.retryAt > now ? refused.retryAt : now + retryAfter,
  detail: `${request.node.slice(request.node.indexOf('/') + 1)}: ${request.why} is waiting for a lock: ${refused.refusal.message}`,
});
