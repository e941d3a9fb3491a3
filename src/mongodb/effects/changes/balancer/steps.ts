/** Effects on the balancer. */

import type { BalancerStep } from '../../../plan/changes/balancer/types.ts';
import { outcomeOf, runAs } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { done, type EffectTable, type Work } from '../../core/work.ts';

export const BALANCER_EFFECTS: EffectTable<BalancerStep> = {
  stopBalancer: (work, { via }) => setBalancer(work, via, false),
  startBalancer: (work, { via, enable, autoMerge }) =>
    enable || autoMerge !== undefined ? setBalancer(work, via, enable, autoMerge) : done(),
  switchBalancer: (work, { via, enabled }) => setBalancer(work, via, enabled),
};

/** How long one attempt waits for a chunk migration to finish. */
const BALANCER_LIMIT = 10_000;

export async function setBalancer(
  work: Work,
  via: string,
  enabled: boolean,
  autoMerge?: boolean,
): Promise<Effect> {
  const options = { enabled, maxTimeMillis: BALANCER_LIMIT, ...(autoMerge !== undefined && { autoMerge }) };
  const reply = await runAs(work, via, 'clusterAdmin', { kind: 'setBalancer', ...options });
  const { wasEnabled, autoMergeWas } = reply.kind === 'done' ? reply.result : {};
  return {
    outcome: outcomeOf(reply, {
      ...(typeof wasEnabled === 'boolean' ? { balancerWas: wasEnabled } : {}),
      ...(typeof autoMergeWas === 'boolean' ? { autoMergeWas } : {}),
    }),
  };
}
