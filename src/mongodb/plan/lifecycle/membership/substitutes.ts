/** Creates and abandons the new member of a replacement. */
import { configRowOf } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { plannedMember, retire, withMember } from '../../core/state.ts';
import {
  isBeingReplaced,
  isReplacement,
  memberPrefixOf,
  positionOf,
  wantedMember,
} from '../../core/topology.ts';
import type { DesiredMember, MemberState, Replacement, State } from '../../core/types.ts';
import { managedSettings } from './reconfiguration.ts';

export type Constraints = Omit<Replacement, 'of' | 'settings'>;

export const ANY_HOST: Constraints = { host: null, avoidHosts: [], because: 'Replacing' };

/** A planned member with the next index and the old member's position. */
export function successorOf(state: State, old: MemberState): MemberState {
  const { replicaSet: name, role, shardIndex } = old;
  return {
    ...plannedMember(
      { name, memberPrefix: memberPrefixOf(old), role, shardIndex },
      state.nextMemberIndex[name] ?? 0,
    ),
    place: positionOf(old),
  };
}

/** If `old` has not finished replacing another member, the substitute takes over that replacement. */
export function substituteFor(
  input: PlannerInput,
  old: MemberState,
  { host, avoidHosts, avoidDomains, because }: Constraints,
): MemberState {
  const of = isReplacement(input.state, old) ? (old.replacement?.of ?? old.name) : old.name;
  const constraints = { host, avoidHosts, ...(avoidDomains && { avoidDomains }), because };
  return {
    ...successorOf(input.state, old),
    replacement: { of, settings: settingsOf(input, old), ...constraints },
  };
}

const NON_VOTING: DesiredMember = { votes: 0, priority: 0, hidden: false, secondaryDelaySecs: 0, tags: {} };

/** Prefers the current replica set configuration. Spec changes apply after the replacement. */
function settingsOf({ state, desired, all }: PlannerInput, old: MemberState): DesiredMember {
  const view = all.find(({ member }) => member.name === old.name);
  const row = view === undefined || old.stage === 'syncing' ? null : configRowOf(view, all);
  return row === null ? (wantedMember(state, desired, old) ?? NON_VOTING) : managedSettings(row);
}

export const withNewMember = (state: State, member: MemberState): State => ({
  ...state,
  members: [...state.members, member],
  nextMemberIndex: { ...state.nextMemberIndex, [member.replicaSet]: member.index + 1 },
});

/** Starts the replacement of `old`, which ends its own resync or replacement. */
export function withSubstitute(state: State, old: MemberState, substitute: MemberState): State {
  if (isReplacement(state, old)) return withNewMember(abandonReplacement(state, old), substitute);
  const settled = ({ replacement: _, resync: __, ...member }: MemberState): MemberState => member;
  const members = state.members.map((m) => (m.name === old.name ? settled(m) : m));
  return withNewMember({ ...state, members }, substitute);
}

/** Marks the new member for removal. Valid only before it has taken over. */
export const abandonReplacement = (state: State, { name }: MemberState): State =>
  withMember(state, name, { stage: 'removing' });

/** Swaps members that are in no replica set configuration for planned ones in the same positions. */
export const withMembersRecreated = (state: State, members: readonly MemberState[]): State =>
  members.reduce((next, old) => {
    const needed = old.stage !== 'removing' && !isReplacement(next, old) && !isBeingReplaced(next, old);
    return retire(needed ? withNewMember(next, successorOf(next, old)) : next, old.name);
  }, state);
