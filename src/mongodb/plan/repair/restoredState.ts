/** A state restored from a backup of the control plane catches up with the changes made to members after that backup. */

import { type Millis, SECOND } from '../../../base/units.ts';
import type { DataSource } from '../../../model/index.ts';
import { assignedAuthMode } from '../core/clusterAuth.ts';
import { reportedConfig } from '../core/configDelivery.ts';
import { isOutsideSet, type MemberView, views } from '../core/interpret.ts';
import { isImportedKey, keysIn, keysOf } from '../core/keyIds.ts';
import { pendingOf, withMember } from '../core/state.ts';
import type { MemberState, Observed, State } from '../core/types.ts';
import { interruptRestore } from '../protection/restore/interrupted.ts';
import { withKept } from '../protection/restore/state.ts';

/** Agents refuse a config version older than theirs. Versions grow more slowly than the clock, so the time is newer. */
export function markRestored(state: State, now: Millis, dataSource?: DataSource): State {
  const configVersion = Math.max(state.configVersion + 1, Math.floor(now / SECOND));
  const marked = withKept(interruptRestore(state, dataSource, now), (kept) => ({
    ...kept,
    recovered: 'pending',
  }));
  return { ...marked, configVersion, restoredAtVersion: configVersion };
}

/** Records the config and binary that members already run, so that an equal spec restarts none of them. */
export function adoptRunningConfigs(state: State, observed: Observed): State {
  const { restoredAtVersion } = state;
  if (typeof restoredAtVersion !== 'number') return state;
  const all = views(state, observed);
  return all.reduce((next, view) => {
    if (pendingOf(state, view.member.name) !== null) return next;
    const removed = isDeleted(view.member, observed) && isOutsideSet({ all, state }, view.member);
    const change = removed
      ? ({ stage: 'removing', volumeId: null } as const)
      : adopt(view, observed, restoredAtVersion);
    return change === null ? next : withMember(withLatestCredentials(next, change), view.member.name, change);
  }, state);
}

/** The newest config has the keys and the mode of the lost goal. Older ones would cut a member off from its peers. */
function withLatestCredentials(state: State, { activated }: Partial<MemberState>): State {
  if (activated == null) return state;
  const keys = keysIn(activated.configHash);
  const newest = state.members.every((m) => (m.activated?.configVersion ?? 0) < activated.configVersion);
  if (!newest) return state;
  const mode = assignedAuthMode({ activated });
  const onlyKeyfile = mode === 'keyFile' && state.clusterAuth === undefined;
  return {
    ...state,
    ...(keys.join() !== keysOf(state).join() && {
      keyfile: { ...(keys.some(isImportedKey) && state.keyfile), keys },
    }),
    ...(!onlyKeyfile && { clusterAuth: { mode, from: mode } }),
  };
}

/** The member's host has neither its runtime nor its volume. */
const isDeleted = ({ host, serviceId, volumeId }: MemberState, { hosts, services }: Observed): boolean =>
  serviceId === null &&
  volumeId !== null &&
  hosts.some(({ name, connected }) => name === host && connected) &&
  services?.every(({ id }) => id !== volumeId) === true;

function adopt(view: MemberView, observed: Observed, restoredAtVersion: number): Partial<MemberState> | null {
  const { activated, stage, deployedVersion } = view.member;
  const known = activated?.configVersion ?? 0;
  const assigned = view.facts?.assigned;
  if (assigned === undefined || Math.max(known, assigned.configVersion) >= restoredAtVersion) return null;
  const { version, configVersion } = assigned;
  if (configVersion <= known)
    return stage === 'active' && deployedVersion !== version ? { deployedVersion: version } : null;
  return {
    ...reportedConfig(view, observed),
    deployedVersion: version,
    stage: stage === 'imported' ? 'deployed' : stage,
  };
}
