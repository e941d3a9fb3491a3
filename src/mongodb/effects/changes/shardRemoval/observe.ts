import { asBelayError } from '../../../../base/error.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { lacks } from '../../../../protocol/features.ts';
import { drainFacts } from '../../../../protocol/shardRemoval.ts';
import { leavingShards } from '../../../plan/core/activity/shardRemoval.ts';
import type { MemberView } from '../../../plan/core/interpret.ts';
import type { Desired, Observed, State } from '../../../plan/index.ts';
import { workingRouter } from '../../../plan/lifecycle/sharding/routers.ts';
import { within } from '../../core/within.ts';
import { type EffectDeps, ref } from '../../core/work.ts';

/** An inspection continues on the agent, and must not delay repairs. */
const REPLY_LIMIT: Millis = 2 * SECOND;
const PREVIEW_ATTEMPTS = 10;

/** Asks a router's agent what is left on the shards that leave. A preview waits longer. */
export async function observeDrain(
  { agents, clock }: Pick<EffectDeps, 'agents' | 'clock'>,
  cluster: { readonly desired: Desired; readonly state: State },
  all: readonly MemberView[],
  preview: boolean,
): Promise<NonNullable<Observed['drain']>> {
  const router = workingRouter(all);
  // An older agent would restore a snapshot with the shard still draining.
  const outdated = all.find(({ facts }) => lacks(facts, 'shardRemoval'))?.member;
  if (outdated !== undefined) return { problem: `the agent of ${outdated.name} is too old`, outdated: true };
  if (router === null || agents.monitor === undefined)
    return { problem: 'no router reaches the config servers' };
  const { host, serviceId } = ref(router.member);
  const query = { kind: 'drain', serviceId, shards: leavingShards(cluster).map(({ name }) => name) } as const;
  for (let attempt = 1; ; attempt++)
    try {
      const reply = within(clock, REPLY_LIMIT, 'their inspection', agents.monitor(host, query));
      return { facts: drainFacts.parse(await reply) };
    } catch (error) {
      if (!preview || attempt === PREVIEW_ATTEMPTS) return { problem: asBelayError(error).message };
    }
}
