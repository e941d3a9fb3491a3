/** Whether a member is damaged or lost. `repair/` records the evidence and acts on it. */

import { formatList } from '../../../base/units.ts';
import { isHealthy, type MemberView } from './interpret.ts';
import type { PlannerInput } from './planner.ts';
import { retryOf } from './state.ts';
import { memberHost } from './topology.ts';
import type { MemberState, Observed, State } from './types.ts';

export const setMembers = (
  { all }: Pick<PlannerInput, 'all'>,
  { replicaSet }: MemberState,
): readonly MemberView[] => all.filter(({ member }) => member.replicaSet === replicaSet);

/** A member whose heartbeats this member answers. */
export const peerInContact = (
  input: Pick<PlannerInput, 'all'>,
  member: MemberState,
): MemberView | undefined =>
  setMembers(input, member).find(({ database }) =>
    database?.peers.some(({ host, healthy }) => healthy && host === memberHost(member)),
  );

/** The runtime cannot be recreated, because its volume is gone. */
export const lacksVolume = (state: State, { name, stage }: MemberState): boolean =>
  stage === 'planned' && retryOf(state, 'import', name)?.code === 'VolumeNotFound';

/** mongod has found damage in the member's data directory. The member may be serving all the same. */
export const hasDamagedFiles = ({ damagedFiles }: MemberState): boolean => damagedFiles !== undefined;

/** Each replica set has a member without known damage. */
export const hasIntactMembers = ({ members, replicaSets }: State): boolean =>
  !members.some(hasDamagedFiles) ||
  replicaSets.every(({ name }) =>
    members.some((member) => member.replicaSet === name && !hasDamagedFiles(member)),
  );

/** The member is superseded, and no resync has taken that data from it yet. */
export const hasAbandonedData = ({ superseded, resync }: MemberState): boolean =>
  superseded === true && resync?.phase !== 'syncing';

/** The member's data directory may hold acknowledged writes that no other member has. */
export const mayHoldOnlyCopy = (member: MemberState): boolean =>
  member.oplogEnd?.mayDiverge === true || hasAbandonedData(member);

/** Why the member's volume may hold the only copy of a write, where a deleted volume takes its preserved files along. Null if it does not. */
export function onlyCopyInVolume({ preserved = [] }: Observed, member: MemberState): string | null {
  if (mayHoldOnlyCopy(member)) return 'it missed an election';
  const paths = preserved
    .filter(({ host, extracted }) => host === member.host && !extracted)
    .map(({ path }) => path);
  return paths.length === 0 ? null : `it has ${formatList(paths)}`;
}

/** The member has failed, as opposed to starting, restarting or syncing. */
export function isDamaged(input: Pick<PlannerInput, 'state' | 'all'>, view: MemberView): boolean {
  const { member, facts, database } = view;
  if (member.lost || member.excluded || member.unresponsiveSince !== undefined) return true;
  if (hasDamagedFiles(member)) return true;
  if (facts === null) return member.activated !== null || lacksVolume(input.state, member);
  if (facts.process.kind === 'exited' || database?.tooStale) return true;
  return member.stage === 'active' && !isHealthy(view, input.all);
}

export const isOnConnectedHost = ({ hosts }: Observed, { host }: Pick<MemberState, 'host'>): boolean =>
  hosts.some(({ name, connected }) => connected && name === host);

export const isOnLostHost = ({ hosts }: Observed, { host }: Pick<MemberState, 'host'>): boolean =>
  hosts.some(({ name, lost }) => lost && name === host);

/** The reported crash predates the switch to an empty directory, and is no reason for another repair. */
export const failedOnOldData = ({ member, facts }: MemberView): boolean =>
  member.resync?.phase === 'syncing' &&
  facts?.process.kind === 'exited' &&
  facts.process.code === undefined &&
  (facts.data?.epoch ?? 0) < (member.data?.epoch ?? 0);
