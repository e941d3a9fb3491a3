import type { Clock } from '../../../../base/clock.ts';
import { asBelayError } from '../../../../base/error.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import type { Agents } from '../../../../channel/agents.ts';
import { drainFacts } from '../../../../protocol/shardRemoval.ts';
import { leavingShards } from '../../../plan/core/activity/shardRemoval.ts';
import type { MemberView } from '../../../plan/core/interpret.ts';
import type { Desired, Observed, State } from '../../../plan/core/types.ts';
import { workingRouter } from '../../../plan/lifecycle/sharding/routers.ts';
import { within } from '../../core/within.ts';

/** An inspection continues on the agent, and must not delay repairs. */
const REPLY_LIMIT: Millis = 2 * SECOND;
const PREVIEW_ATTEMPTS = 10;

/** Asks a router's agent what is left on the shards that leave. A preview waits longer. */
export async function observeDrain(
  { agents, clock }: { readonly agents: Agents; readonly clock: Clock },
  cluster: { readonly desired: Desired; readonly state: State },
  all: readonly MemberView[],
  preview: boolean,
): Promise<NonNullable<Observed['drain']>> {
  const { host, serviceId } = workingRouter(all)?.member ?? {};
  if (!host || !serviceId || agents.monitor === undefined)
    return { problem: 'no router reaches the config servers' };
  const query = { kind: 'drain', serviceId, shards: leavingShards(cluster).map(({ name }) => name) } as const;
  for (let attempt = 1; ; attempt++)
    try {
      const reply = within(clock, REPLY_LIMIT, 'their inspection', agents.monitor(host, query));
      const { failure, ...facts } = drainFacts.parse(await reply);
      if (failure === undefined) return { facts };
      return {
        facts: { ...facts, failure: { ...failure, duplicateKey: failure.message.includes('E11000') } },
      };
    } catch (error) {
      if (!preview || attempt === PREVIEW_ATTEMPTS) return { problem: asBelayError(error).message };
    }
}
