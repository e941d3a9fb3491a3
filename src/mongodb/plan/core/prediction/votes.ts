import { checkAvailability } from '../availability/check.ts';
import { type Cluster, viewsOfSet } from '../cluster.ts';
import { type Quorum, quorumOf, replicaSetOf } from '../interpret.ts';
import type { Description } from '../stepDefinition.ts';
import { isRouter } from '../topology.ts';

/** The votes of a replica set before a step, and at their lowest during it. */
export interface PreviewVotes {
  readonly replicaSet: string;
  readonly before: Quorum;
  readonly after: Quorum;
}

/** Null if the steps change neither the voters nor their health. */
export function votesOf(
  steps: readonly Description[],
  earlier: Cluster,
  later: Cluster,
): PreviewVotes | null {
  const setOf = ({ reconfigures, stops }: Description): string | undefined =>
    reconfigures ?? earlier.state.members.find((m) => m.name === stops && !isRouter(m))?.replicaSet;
  const [replicaSet] = steps.flatMap((step) => setOf(step) ?? []);
  if (replicaSet === undefined) return null;
  const members = viewsOfSet(earlier, replicaSet);
  const before = quorumOf(members);
  const stopped = steps.flatMap((step) => step.stops ?? []);
  if (stopped.length === 0) {
    const after = quorumOf(viewsOfSet(later, replicaSet));
    return after.voters === before.voters ? null : { replicaSet, before, after };
  }
  // `later` shows a restarted member as healthy again, so the lost votes are counted here.
  if (members[0] === undefined) return null;
  const healthyVoters = checkAvailability(replicaSetOf(members[0], members), stopped).availableVoters;
  return healthyVoters === before.healthyVoters
    ? null
    : { replicaSet, before, after: { ...before, healthyVoters } };
}
