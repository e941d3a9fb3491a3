/** The planners of an adoption. Until the votes have moved, they hide the planners that assume a managed primary. */
import { editSpec } from '../../../../model/remedies/remedy.ts';
import { planOplog } from '../../changes/rollout/oplog.ts';
import { isAdoptionAt } from '../../core/activity/adoption.ts';
import { blocked, type Planner, verdict, wait } from '../../core/planner.ts';
import { replicaSetName } from '../../core/topology.ts';
import { mismatches, outdatedAgents, recheck, unreachableMember, withoutPrimary } from './checks.ts';
import { sharedSetOf } from './sharedSet.ts';
import { sharesReplicaSet } from './state.ts';
import { nextOfAdoption } from './takeover.ts';

/** Runs before anything is created, stopped or deleted. */
export const planAdoptionChecks: Planner = (input) => {
  const { state, desired, observed } = input;
  if (desired.deleting !== null) return sharesReplicaSet(state) ? planTakeover(input) : null;
  if (isAdoptionAt(state, 'Aborted')) {
    const detail = `the adoption was aborted, and ${replicaSetName(desired)} has its original members`;
    const remedy = { action: 'DeleteDatabase', description: "delete Belay's unused members" } as const;
    return verdict([blocked('AdoptionAborted', detail, remedy)], true);
  }
  if (desired.suspend && sharesReplicaSet(state)) {
    const detail = 'the external members need the managed ones until the adoption ends';
    const remedy = editSpec('set spec.suspend to false', 'spec.suspend');
    return verdict([blocked('CannotAdopt', detail, remedy)], true);
  }
  if (desired.suspend || !isAdoptionAt(state, 'Checking')) return null;
  const set = sharedSetOf(input);
  if (set === null) return verdict([withoutPrimary(input)], true);
  const { via = null, members = [] } = observed.adoption ?? {};
  const measuring = members.some((member) => member.measuring)
    ? wait('OperationRunning', recheck(input), `measuring the data of ${replicaSetName(desired)}`)
    : null;
  return verdict(
    [measuring, ...mismatches(set), ...outdatedAgents(input), unreachableMember(input, set, via, members)],
    true,
  );
};

export const planTakeover: Planner = (input) => {
  if (!isAdoptionAt(input.state, 'Checking', 'Moving', 'Aborting', 'Finishing')) return null;
  const next = nextOfAdoption(input);
  // A larger oplog is a remedy that must not wait for the end of the takeover.
  const isTooSmall = next !== 'done' && next.kind === 'blocked' && next.by === 'OplogTooSmall';
  const resize = isTooSmall ? (planOplog(input)?.decisions ?? []) : [];
  const decisions = next === 'done' ? [] : resize.length > 0 ? resize : [next];
  // The database is fully managed while it waits for the removal of its seed.
  const barrier = !isAdoptionAt(input.state, 'Finishing') || decisions[0]?.kind === 'act';
  return { decisions, barrier };
};
