/**
 * The life cycle of requests that run one at a time as an agent's job, beside other work: rehearsals and collection restores.
 * A request waits, becomes active, and ends. Its result stays in the state until its object shows it.
 */
import type { Millis } from '../../../base/units.ts';
import type { BackupPlan, Plan, Reason } from './decisions.ts';
import { refuse } from './guard.ts';
import type { JobQueue } from './jobRecord.ts';
import { backingOff, type PlannerInput } from './planner.ts';
import { MEMBER_JOB, type StepDefinition } from './stepDefinition.ts';
import type { State } from './types.ts';

interface Identified {
  readonly uid: string;
}

type Queue<Active, Outcome> = JobQueue<Active, Outcome & Identified & { readonly at: Millis }>;

interface LifeCycle<Request, Active, Outcome> {
  /** Puts the queue into the planner's input, so that a request sees what became of those before it. */
  readonly inputWith: (queue: Queue<Active, Outcome>) => PlannerInput;
  /** Returns null while the request must wait, as it must while another is active. */
  readonly begin: (input: PlannerInput, request: Request) => Active | Outcome | null;
  readonly follow: (input: PlannerInput, request: Request, active: Active) => Active | Outcome;
  /** The fields of an active request that its result keeps. */
  readonly kept: (active: Active) => Partial<Active>;
}

/** Advances each open request, and forgets all others. */
export function advanceQueue<Request extends Identified, Active extends Identified, Outcome extends object>(
  before: Queue<Active, Outcome> | undefined,
  requests: readonly Request[],
  { inputWith, begin, follow, kept }: LifeCycle<Request, Active, Outcome>,
): Queue<Active, Outcome> {
  const isOpen = ({ uid }: Identified): boolean => requests.some((each) => each.uid === uid);
  const isActive = (next: Active | Outcome): next is Active => 'uid' in next;
  const { active, ended = [] } = before ?? {};
  let queue: Queue<Active, Outcome> = {
    ended: ended.filter(isOpen),
    ...(active && isOpen(active) && { active }),
  };
  for (const request of requests.filter(({ uid }) => !ended.some((result) => result.uid === uid))) {
    const input = inputWith(queue);
    const own = queue.active?.uid === request.uid ? queue.active : undefined;
    const next = own ? follow(input, request, own) : begin(input, request);
    if (next === null) continue;
    if (isActive(next)) queue = { ...queue, active: next };
    else {
      const result = { uid: request.uid, at: input.now, ...(own && kept(own)), ...next };
      queue = { ...(own ? {} : queue), ended: [...queue.ended, result] };
    }
  }
  return queue;
}

/** Adds steps for the jobs of agents beside the plan's own. */
export function withJobSteps(
  input: PlannerInput,
  plan: Plan,
  why: { readonly because: Reason; readonly detail: string },
  wanted: readonly Extract<
    BackupPlan['steps'][number],
    { readonly member: string } | { readonly kind: 'recreateRestore' }
  >[],
): Plan {
  if (input.desired.paused || input.desired.deleting !== null) return plan;
  const steps = wanted.filter(
    (step) => backingOff(input, step.kind, 'member' in step ? step.member : step.name) === null,
  );
  if (steps.length === 0) return plan;
  const action = plan.act ?? { kind: 'act', ...why, steps: [] };
  // Like the steps of backups, they leave the database Ready.
  const backup = { busy: null, ...plan.backup, steps: [...(plan.backup?.steps ?? []), ...steps] };
  return { ...plan, act: { ...action, steps: [...action.steps, ...steps] }, backup, converged: false };
}

/** The step that removes a job from its agent, once its request has ended or has moved to another member. */
export const removalStep = (
  isWanted: (state: State, member: string, requestId: string) => boolean,
): StepDefinition<{ readonly member: string; readonly requestId: string }> => ({
  ...MEMBER_JOB,
  guard: ({ member, requestId }, { state }) =>
    isWanted(state, member, requestId) ? refuse('Stale', 'the job is needed') : null,
});
