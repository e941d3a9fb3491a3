/** A restore ends the restorable range, and with a recovery window only a snapshot begins the next one. */
import { viewsOfSet } from '../../core/cluster.ts';
import { type MemberView, primaryOf } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { isRouter } from '../../core/topology.ts';
import { isContinuous } from '../backup/policy.ts';
import { snapshotWait, stallAdvice } from '../backup/snapshots/snapshots.ts';
import { awaitsResume, isUnreachable } from './members.ts';

/** If its replica set has no primary, a member with a reachable agent is expected to start on the restored data. */
function staysDown(input: PlannerInput, view: MemberView): boolean {
  const { member, database } = view;
  if (isRouter(member) || member.stage === 'removing') return false;
  const hasPrimary = primaryOf(viewsOfSet(input, member.replicaSet)) !== null;
  return isUnreachable(input, view) || (database === null && hasPrimary);
}

/** For the plan and the result of a restore. Null unless that snapshot must wait for a member that is down. */
export function unprotectedWarning(input: PlannerInput): string | null {
  const storage = input.desired.backup?.storage;
  if (storage === undefined || !isContinuous(input) || awaitsResume(input)) return null;
  const down = input.all.filter((view) => staysDown(input, view)).map(({ member }) => member.name);
  if (down.length === 0 || snapshotWait(input, storage) === null) return null;
  const advice = stallAdvice(input, storage);
  const warning = `later writes are unprotected until ${down.join(', ')} ${down.length === 1 ? 'is' : 'are'} back, because they can be restored only from a new snapshot, which cannot start before`;
  return advice === null ? warning : `${warning}; to start it sooner, ${advice}`;
}
