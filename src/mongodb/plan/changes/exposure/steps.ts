import { type GuardInput, type Refusal, refuse } from '../../core/guard.ts';
import { FIRST_PORT } from '../../core/limits.ts';
import { type Model, updateFacts, withOperationDone } from '../../core/prediction/model.ts';
import { memberOf, pendingOf, withMember, withoutRetry } from '../../core/state.ts';
import {
  type Attempt,
  NO_IMPACT,
  type OperationResult,
  PENDING_OPERATION,
  type StepTable,
} from '../../core/stepDefinition.ts';
import { stepText } from '../../core/stepNames.ts';
import type { PendingOperation, State } from '../../core/types.ts';
import { sameList } from './policy.ts';
import { wantedCidrs } from './routes.ts';
import type { ExposureStep } from './types.ts';

const ROUTE_STEP = {
  ...PENDING_OPERATION,
  guard: guardRoute,
  onIntent: withRouteRequested,
  onCompletion: withRouteConfirmed,
  predict: predictRoute,
};

export const EXPOSURE_STEPS: StepTable<ExposureStep> = {
  openRoute: {
    ...ROUTE_STEP,
    describe: ({ member, cidrs }, { state }) =>
      memberOf(state, member)?.route?.cidrs.some((cidr) => !cidrs.includes(cidr))
        ? { impact: 'clients outside these ranges are disconnected' }
        : NO_IMPACT,
  },
  closeRoute: { ...ROUTE_STEP, describe: () => ({ impact: 'external clients are disconnected' }) },
};

const cidrsOf = (step: ExposureStep): readonly string[] => (step.kind === 'openRoute' ? step.cidrs : []);

function guardRoute(step: ExposureStep, input: GuardInput): Refusal | null {
  const member = memberOf(input.state, step.member);
  if (!member?.serviceId) return refuse('NotPlaced', `${step.member} has no service`);
  const pending = pendingOf(input.state, member.name);
  if (pending !== null && pending.stepId !== input.stepId)
    return refuse('OperationPending', `${stepText(pending.action, member.name)} is in progress`);
  return sameList(cidrsOf(step), wantedCidrs(input, member))
    ? null
    : refuse('Stale', 'the allowlist has changed');
}

function withRouteRequested(state: State, step: ExposureStep, attempt: Attempt): State {
  const { serviceId = null, route } = memberOf(state, step.member) ?? {};
  const opposite = step.kind === 'openRoute' ? 'closeRoute' : 'openRoute';
  const pending = PENDING_OPERATION.onIntent(withoutRetry(state, opposite, step.member), step, attempt);
  return withMember(pending, step.member, {
    route: {
      serviceId,
      cidrs: cidrsOf(step),
      port: route?.port ?? null,
      requestedAt: attempt.now,
      confirmed: false,
    },
  });
}

function withRouteConfirmed(
  state: State,
  { member, action }: PendingOperation,
  result: OperationResult,
): State {
  const route = memberOf(state, member)?.route;
  const port = action === 'openRoute' ? Number(result['port']) : null;
  return route ? withMember(state, member, { route: { ...route, port, confirmed: true } }) : state;
}

function predictRoute(model: Model, step: ExposureStep, stepId: string): Model {
  const member = memberOf(model.state, step.member);
  const port = member?.route?.port ?? FIRST_PORT + (member?.index ?? 0);
  // After a pending request, the state has the allowlist that was sent.
  const cidrs = member?.route?.cidrs ?? [];
  const route = cidrs.length === 0 ? null : ({ port, cidrs, mode: 'proxy', error: null } as const);
  return updateFacts(withOperationDone(model, stepId, { port }), step.member, ({ exposure }) =>
    exposure === undefined ? {} : { exposure: { ...exposure, route } },
  );
}

/** A restarted process listens on the agent's current bind addresses. */
export const predictRebound = (model: Model, member: string): Model =>
  updateFacts(model, member, ({ exposure }) =>
    exposure?.listensPublicly
      ? { exposure: { listensPublicly: false, route: exposure.route && { ...exposure.route, error: null } } }
      : {},
  );
