import type { MembershipStep } from '../../../plan/lifecycle/membership/types.ts';
import { outcomeOf, runAs } from '../../core/commands.ts';
import type { EffectTable } from '../../core/work.ts';

/** How long the server waits for the configuration to be committed. */
const RECONFIG_LIMIT = 10_000;

export const MEMBERSHIP_EFFECTS: EffectTable<MembershipStep> = {
  reconfig: async (work, { via, config, forcedBy }) => {
    const options = {
      config,
      maxTimeMillis: RECONFIG_LIMIT,
      ...(forcedBy === undefined ? {} : { force: true as const }),
    };
    const reply = await runAs(work, via, 'clusterAdmin', (as) => ({ kind: 'reconfig', as, ...options }));
    // Older agents do not report the term.
    const term = reply.kind === 'done' ? reply.result['term'] : undefined;
    return { outcome: outcomeOf(reply, typeof term === 'number' ? { term } : {}) };
  },
};
