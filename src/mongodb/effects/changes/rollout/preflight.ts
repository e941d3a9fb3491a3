/** Asks agents whether they are ready for a pending change of version or configuration. */

import type { Clock } from '../../../../base/clock.ts';
import type { Agents } from '../../../../channel/agents.ts';
import type { OperationFacts } from '../../../../protocol/facts.ts';
import { preflightsNeeded } from '../../../plan/changes/rollout/preflight.ts';
import type { Desired, Observed, State } from '../../../plan/core/types.ts';
import { OBSERVATION_LIMIT, within } from '../../core/within.ts';

/** An unanswered request is `unknown`, which holds the rollout. */
export function readPreflights(
  { agents, clock }: { readonly agents: Agents; readonly clock: Clock },
  state: State,
  desired: Desired,
): Promise<NonNullable<Observed['preflights']>> {
  return Promise.all(
    preflightsNeeded(state, desired).flatMap(({ host, inputs, ...scope }) => {
      const report = agents.host(host);
      if (agents.preflight === undefined || !report?.connected) return [];
      return within(clock, OBSERVATION_LIMIT, 'preflight', agents.preflight(host, inputs))
        .catch((): OperationFacts => ({ kind: 'unknown' }))
        .then((facts) => ({ member: inputs.member, host, facts, version: inputs.version, ...scope }));
    }),
  );
}
