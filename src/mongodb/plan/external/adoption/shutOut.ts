/**
 * Stops a backup member whose key the owner's members reject. mongod stays RECOVERING while all the peers that answer fail to
 * authenticate. So after a key rotation, the backup member would keep the owner's only member from becoming primary.
 */
import type { Decision } from '../../core/decisions.ts';
import { hasEnded, hasUnacknowledgedConfig, isStopping, type MemberView } from '../../core/interpret.ts';
import { actOn, backingOff, type PlannerInput, wait } from '../../core/planner.ts';
import { ownersReports } from './ownerChanges.ts';
import { sharedSetOf } from './sharedSet.ts';

/** The inspection has found no primary and a difference of the keys, and the member itself reaches none of the owner's. */
export function isShutOut(input: PlannerInput, { database }: MemberView): boolean {
  if (database?.initiated !== true || database.primary !== null || sharedSetOf(input) !== null) return false;
  const owners = ownersReports(input);
  const keysDiffer = owners.some((report) =>
    input.observed.adoption?.keyChanged
      ? report.database.kind === 'reachable' || report.problem === 'keyRejected'
      : report.problem === 'keyRejected',
  );
  return (
    keysDiffer &&
    !database.peers.some(({ host, healthy }) => healthy && owners.some((one) => one.host === host))
  );
}

/** For an inspection without a primary. Once it finds one, the rollout starts the member again. */
export function stopIfShutOut(input: PlannerInput, view: MemberView): Decision | null {
  const { name } = view.member;
  if (hasUnacknowledgedConfig(view.member) && (hasEnded(view) || isStopping(view)))
    return wait('WaitingForPrimary', `${name} stays stopped until a primary accepts its key`, name);
  if (!isShutOut(input, view)) return null;
  const step = {
    kind: 'stopBackupMember',
    member: name,
    configVersion: input.state.configVersion + 1,
  } as const;
  const change =
    "stop, because a member with another key can keep the owner's members from electing a primary";
  return backingOff(input, step.kind, name) ?? actOn(name, 'ConfigurationChanged', step, change);
}
