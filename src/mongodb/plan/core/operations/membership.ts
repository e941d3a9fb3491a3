/** Whether members may join and leave while an operation runs. */

import { groupsOf } from '../topology.ts';
import type { Desired, MemberStage, State } from '../types.ts';
import type { OperationWork } from './types.ts';

const HOLDS_MEMBERSHIP: Readonly<Record<OperationWork['kind'], boolean>> = {
  Restart: true,
  RotateTLS: true,
  RotateUsers: true,
  RotateKeyfile: true,
  RaiseFCV: true,
  SwitchBalancer: true,
  Switchover: false,
  Suspension: false,
  Replace: false,
  ReplaceVolume: false,
  Resync: false,
  Compact: false,
  MoveData: false,
  Kill: false,
  ForceReconfig: false,
  ResumeExpiry: false,
  SetTtls: false,
  AcceptDataLoss: false,
  Patch: false,
  Adoption: false,
  Cutover: false,
  RestartMigration: false,
};

/**
 * Whether the running operation prevents scaling this group. A group without fault tolerance may still grow, because
 * the operation may need the new members.
 */
export const holdsMembership = (state: State, desired: Desired, group: string): boolean =>
  state.operation !== null &&
  HOLDS_MEMBERSHIP[state.operation.work.kind] &&
  !growsFromFew(state, desired, group);

/** The smallest group sizes that tolerate one unavailable member. */
const ENOUGH = 3;

const ENOUGH_ROUTERS = 2;

function growsFromFew({ members }: State, desired: Desired, name: string): boolean {
  const group = groupsOf(desired).find((g) => g.name === name);
  const full = members.filter((m) => m.replicaSet === name && FULL.has(m.stage)).length;
  const enough = group?.role === 'router' ? ENOUGH_ROUTERS : ENOUGH;
  return group !== undefined && full > 0 && full < enough && full < group.component.members.length;
}

const FULL: ReadonlySet<MemberStage> = new Set(['active', 'reloading', 'upgrading']);
