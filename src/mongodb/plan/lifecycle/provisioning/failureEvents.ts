import { backoff } from '../../../../base/backoff.ts';
import { timingOf } from '../../../../model/kinds/timing.ts';
import type { EventDraft } from '../../core/events.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { isInfrastructure } from '../../core/state.ts';
import { stepText } from '../../core/stepNames.ts';

/** Warns about the platform operations whose failure this observation has recorded. */
export function failureEvents({ state, observed }: PlannerInput): readonly EventDraft[] {
  const messages = Object.values(observed.operations).flatMap((facts) =>
    'message' in facts ? facts.message : [],
  );
  const { provisioningRetryDelay: first, provisioningRetryMaxDelay: cap } = timingOf(state);
  return state.retries
    .filter(({ action, message }) => isInfrastructure(action) && messages.includes(message))
    .filter(({ nextTryAt, failures }) => nextTryAt - backoff(failures, first, cap) >= observed.at)
    .map(({ action, member, failures, message }) => ({
      type: 'Warning',
      reason: 'Backoff',
      message: `${stepText(action, member)} failed (attempt ${failures}): ${message}`,
    }));
}
