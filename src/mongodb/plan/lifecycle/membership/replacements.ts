/** State updates for member replacement. */
import { configOf, isOutsideSet, type MemberView, views } from '../../core/interpret.ts';
import { forgetMembers, pendingOf, retire, unretire, withMember } from '../../core/state.ts';
import { isBeingReplaced, isRouter, memberHost } from '../../core/topology.ts';
import type { MemberState, Observed, State } from '../../core/types.ts';

/** Retires the old member, or a cancelled new one, once it is out of the configuration. */
export function updateReplacements(before: State, observed: Observed): State {
  const all = views(before, observed);
  const state = forgetWithHost(restoreRolledBack(before, all), observed);
  let next = state;
  const out = (member: MemberState): boolean => isOutsideSet({ all, state }, member);
  for (const member of state.members) {
    const { replacement, name, stage } = member;
    if (replacement === undefined) {
      // Scaling down does not wait for the host of an excluded member.
      if (
        stage === 'removing' &&
        member.excluded &&
        member.process === undefined &&
        out(member) &&
        !isBeingReplaced(state, member)
      )
        next = retire(next, name);
      continue;
    }
    const old = state.members.find((m) => m.name === replacement.of);
    if (stage === 'removing') {
      // Cancelled after the old member left: the replacement must finish.
      if (old !== undefined && out(old) && !out(member)) next = withMember(next, name, { stage: 'syncing' });
      else if (pendingOf(state, name) === null && out(member)) next = retire(next, name);
    } else if (old !== undefined) {
      const free = isRouter(member) ? stage === 'active' : !out(member) && out(old);
      if (free) next = retire(next, old.name);
    } else if (stage === 'active') {
      next = { ...next, members: next.members.map((m) => (m.name === name ? withoutReplacement(m) : m)) };
    }
  }
  return next;
}

/** An uncommitted configuration can be lost with its primary. The member is then removed again. */
function restoreRolledBack(state: State, all: readonly MemberView[]): State {
  const back = (state.retired ?? []).filter((member) => {
    const rows = configOf(all.filter((v) => v.member.replicaSet === member.replicaSet))?.members ?? [];
    return rows.some((row) => row.host === memberHost(member));
  });
  return back.reduce((next, { name }) => unretire(next, name), state);
}

function withoutReplacement(member: MemberState): MemberState {
  const { replacement: _, ...rest } = member;
  return rest;
}

/** Deleting a Host drops its retired members from the state. Their data directories are not touched. */
function forgetWithHost(state: State, observed: Observed): State {
  if (state.retired === undefined || observed.services === null) return state;
  const known = new Set(observed.hosts.map((h) => h.name));
  const gone = state.retired.filter((m) => m.host !== null && !known.has(m.host));
  return gone.length === 0 ? state : forgetMembers(state, new Set(gone.map((m) => m.name)));
}
