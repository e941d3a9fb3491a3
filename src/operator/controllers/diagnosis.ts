/** Copies what the control plane says about a database into the status of its MongoDB. */
import { copiedFields } from '../../model/display/resourceStatus.ts';
import { withoutNulls } from '../../model/schema/paths.ts';
import { hasStatus } from '../http.ts';
import { adoptionStatus } from '../plan/adoption.ts';
import type { Goal } from '../plan/automationConfig.ts';
import { healthIn, unreadStatus } from '../plan/health.ts';
import { otherWarnings } from '../plan/risks.ts';
import { Halt, type Outcome, unlessEmpty } from '../plan/status.ts';
import { reconnect } from './connect.ts';
import type { Scope } from './scope.ts';

export function copyDiagnosis(scope: Scope, { belay }: Goal): void {
  const fields = {
    ...copiedFields(belay),
    adoption: adoptionStatus(scope.resource, belay?.adoption),
    health: belay?.health,
    conditions: belay?.conditions,
    memberStates: belay?.memberStates,
    remedies: belay?.remedies,
    otherObjects: unlessEmpty(belay?.otherObjects ?? []),
  };
  for (const [field, value] of Object.entries(fields)) scope.status[field] = withoutNulls(value ?? undefined);
  scope.warnings.push(...otherWarnings(belay));
}

/** Keeps the copy current when a reconcile ends before it reads the project: for an invalid spec, or a sealed Vault. */
export const withDiagnosis =
  (reconcile: (scope: Scope) => Promise<Outcome>) =>
  async (scope: Scope): Promise<Outcome> => {
    const outcome = await reconcile(scope).catch(async (error) => {
      await refresh(scope, error);
      throw error;
    });
    await refresh(scope);
    return outcome;
  };

async function refresh(scope: Scope, error?: unknown): Promise<void> {
  const { resource, status } = scope;
  if ('health' in status || healthIn(resource.status) === undefined) return;
  // Another request to an unreachable server would only delay the status.
  const answered = error === undefined || error instanceof Halt || hasStatus(error, 400, 409, 412, 422);
  const goal = answered
    ? await reconnect(scope, resource)
        .then((project) => project.goal())
        .catch(() => undefined)
    : undefined;
  if (goal === undefined) Object.assign(status, unreadStatus(resource.status));
  else copyDiagnosis(scope, goal);
}
