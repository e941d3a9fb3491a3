/** The planners of an adoption. Until the votes have moved, they hide the planners that assume a managed primary. */

import { editSpec } from '../../../../model/remedies/remedy.ts';
import { planOplog } from '../../changes/rollout/oplog.ts';
import { isAdoptionAt, isBackupsOnly, replacesStandalone } from '../../core/activity/adoption.ts';
import { blocked, type Planner, verdict } from '../../core/planner.ts';
import { replicaSetName } from '../../core/topology.ts';
import { checksOf, withoutPrimary } from './checks.ts';
import { ownerChanges, withoutOwnersPrimary } from './ownerChanges.ts';
import { sharedSetOf } from './sharedSet.ts';
import { stopIfShutOut } from './shutOut.ts';
import { planStandalone } from './standalone.ts';
import { sharesReplicaSet } from './state.ts';
import { nextOfAdoption } from './takeover.ts';

/** Runs before anything is created, stopped or deleted. */
export const planAdoptionChecks: Planner = (input) => {
  const { state, desired } = input;
  if (
    replacesStandalone(state) &&
    (desired.deleting === null ? !isAdoptionAt(state, 'Aborted') : sharesReplicaSet(state))
  )
    return planStandalone(input);
  if (desired.deleting !== null) return sharesReplicaSet(state) ? planTakeover(input) : null;
  if (isAdoptionAt(state, 'Aborted')) {
    const back = replacesStandalone(state)
      ? 'the standalone server has its files'
      : `${replicaSetName(desired)} has its original members`;
    const detail = `the adoption was aborted, and ${back}`;
    const remedy = { action: 'DeleteDatabase', description: "delete Belay's unused members" } as const;
    return verdict([blocked('AdoptionAborted', detail, remedy)], true);
  }
  if (desired.suspend && sharesReplicaSet(state)) {
    const detail = 'the external members need the managed ones until the adoption ends';
    const remedy = editSpec('set spec.suspend to false', 'spec.suspend');
    return verdict([blocked('CannotAdopt', detail, remedy)], true);
  }
  if (desired.suspend || !isAdoptionAt(state, 'Checking', 'BackupsOnly')) return null;
  const set = sharedSetOf(input);
  if (isAdoptionAt(state, 'Checking'))
    return verdict(set === null ? [withoutPrimary(input)] : checksOf(input, set), true);
  const stops = set === null ? input.all.flatMap((view) => stopIfShutOut(input, view) ?? []) : [];
  if (stops.length > 0) return verdict([...stops, withoutOwnersPrimary(input)], true);
  // The member's own upgrade or restart may be the fix, so these blocks hide no planner.
  if (desired.adoption?.backupsOnly || set === null) return verdict(ownerChanges(input));
  return verdict(checksOf(input, set), true);
};

/** For a planner that would change the owner's members, users or primary. */
export const unlessBackupsOnly =
  (planner: Planner): Planner =>
  (input) =>
    isBackupsOnly(input.state) ? null : planner(input);

export const planTakeover: Planner = (input) => {
  if (replacesStandalone(input.state)) return null;
  if (!isAdoptionAt(input.state, 'Checking', 'BackupsOnly', 'Moving', 'Aborting', 'Finishing')) return null;
  const next = nextOfAdoption(input);
  // A larger oplog is a remedy that must not wait for the end of the takeover.
  const isTooSmall = next !== 'done' && next.kind === 'blocked' && next.by === 'OplogTooSmall';
  const resize = isTooSmall ? (planOplog(input)?.decisions ?? []) : [];
  const decisions = next === 'done' ? [] : resize.length > 0 ? resize : [next];
  // The database is fully managed while it waits for the removal of its seed. A backup member needs rollouts and repairs.
  const barrier = !isAdoptionAt(input.state, 'Finishing', 'BackupsOnly') || decisions[0]?.kind === 'act';
  return { decisions, barrier };
};
