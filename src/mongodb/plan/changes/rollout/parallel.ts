/** The persisted state and the status of a rollout that takes several shards at a time. */
import type { MongoDBStatus } from '../../../../model/kinds/mongodbStatus.ts';
import type { MemberView } from '../../core/interpret.ts';
import { isUnderWay } from '../../core/pendingChange.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { groupsOf } from '../../core/topology.ts';
import type { State } from '../../core/types.ts';
import { currentGroups, unhealthyMongods } from '../../core/waves.ts';
import { isOutdated, isSetUp } from './rollout.ts';

/** The shards of these members, in rollout order. */
function shardsOf(input: PlannerInput, members: readonly MemberView[]): readonly string[] {
  const sets = new Set(members.map(({ member }) => member.replicaSet));
  return groupsOf(input.desired)
    .filter((group) => group.role === 'shardServer' && sets.has(group.name) && isSetUp(input, group))
    .map(({ name }) => name);
}

/** A change in several phases keeps its canary, which goes first in each of them. */
export function updateParallelRollout(input: PlannerInput): State {
  const { state, desired } = input;
  const { parallelRollout: current, operation } = state;
  const { maxParallelShards = 1, generation } = desired;
  if (current === undefined && maxParallelShards === 1) return state;
  const outdated = maxParallelShards === 1 ? [] : input.all.filter((view) => isOutdated(input, view));
  // A wave outlasts a return to one shard at a time, because its members would otherwise wait for each other.
  if (current !== undefined && outdated.length === 0 && !state.members.some((m) => isUnderWay(input, m)))
    return { ...state, parallelRollout: undefined };
  const restart = operation?.work.kind === 'Restart' ? operation.uid : null;
  if (current?.generation === generation && current.restart === restart) return state;
  const [canary, second] = shardsOf(input, outdated);
  return canary === undefined || second === undefined
    ? state
    : { ...state, parallelRollout: { canary, generation, restart } };
}

export function parallelRolloutStatus(input: PlannerInput): Pick<MongoDBStatus, 'parallelRollout'> {
  const { state, desired, all } = input;
  if (state.parallelRollout === undefined) return {};
  const unfinished = all.filter((view) => isOutdated(input, view) || isUnderWay(input, view.member));
  const remaining = shardsOf(input, unfinished);
  const begun = !unfinished.some(({ member }) => member.role === 'configServer');
  return {
    parallelRollout: {
      maxShards: desired.maxParallelShards ?? 1,
      canary: state.parallelRollout.canary,
      currentShards: begun ? currentGroups(input, remaining) : [],
      remainingShards: remaining.length,
      waitingFor: begun ? unhealthyMongods(input).map(({ member }) => member.name) : [],
    },
  };
}
