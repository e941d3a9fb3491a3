/**
 * The keys in the members' keyfiles. Two members connect if they share a key, so a rotation has two rollouts:
 * `[old]` → `[old, new]` → `[new]`. The ids of the keys are part of each member's config fingerprint.
 */

import { equalValues } from '../../../../base/equal.ts';
import { hasUnacknowledgedConfig, type MemberView, runsAssignedConfig } from '../../core/interpret.ts';
import { isImportedKey, keysIn, keysOf } from '../../core/keyIds.ts';
import { ended, type OperationRule } from '../../core/operations/rule.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';
import { restartRefusal } from '../rollout/restart.ts';

/** Lets the rollout remove the imported key. No external member may remain. */
export const releaseImportedKey = (state: State): State => withKeys(state, keysOf(state));

export const usesImportedKey = (state: State): boolean =>
  keysOf(state).some(isImportedKey) ||
  state.members.some(
    ({ activated, excluded }) => !excluded && keysIn(activated?.configHash).some(isImportedKey),
  );

const withKeys = (state: State, keys: readonly string[]): State => ({ ...state, keyfile: { keys } });

/** The process runs with these keys, or will start with them. */
export function hasKeys(view: MemberView, keys: readonly string[]): boolean {
  const { activated, stage } = view.member;
  if (hasUnacknowledgedConfig(view.member)) return false;
  if (activated === null) return true;
  const settled = stage !== 'reloading' && stage !== 'upgrading' && runsAssignedConfig(view);
  return settled && equalValues(keysIn(activated.configHash), keys);
}

/**
 * Drops the old key from the goal once every member accepts the new one. That includes members that a forced
 * reconfiguration has excluded: without a shared key they would never learn of it, and could elect a primary.
 */
export function updateKeyfile({ state, all }: PlannerInput): State {
  const keys = keysOf(state);
  if (keys.length === 1 || state.keyfile?.hold) return state;
  const accepted = all.every((view) => hasKeys(view, keys));
  return accepted ? withKeys(state, keys.slice(1)) : state;
}

/**
 * RotateKeyfile adds a key to the goal. The rollout and `updateKeyfile` do the rest, even if a restore supersedes the
 * operation.
 */
export const ROTATE_KEYFILE: OperationRule = {
  refuse: (input) => {
    if (input.state.keyfile?.hold)
      return 'the external members need the current key; finishing the adoption rotates it';
    if (input.desired.internalCluster === 'X509' && input.state.clusterAuth?.mode === 'x509')
      return 'the members authenticate with X.509 and accept no key; rotate their certificates instead';
    return restartRefusal(input, []);
  },
  waitFor: (input) => {
    const { state, all } = input;
    const keys = keysOf(state);
    // A keyfile holds at most two keys.
    if (keys.length > 1) return 'the previous rotation has not finished';
    const late = all.find((view) => !hasKeys(view, keys));
    return late === undefined
      ? null
      : `${late.member.name} is not running with the current key; wait for it, or repair or replace it`;
  },
  begin: ({ state }, { uid }) => ({
    members: state.members.map(({ name }) => name),
    work: { kind: 'RotateKeyfile' },
    state: withKeys(state, [...keysOf(state), uid]),
  }),
  progress: ({ state, all }, { uid, members }) => {
    const keys = keysOf(state);
    const removing = keys.length === 1;
    const pending = all
      .filter((view) => !hasKeys(view, keys) && !(removing && view.member.excluded))
      .map(({ member }) => member.name);
    const completed = removing ? members.filter((name) => !pending.includes(name)) : [];
    const percent = Math.round((removing ? 100 : 50) - (50 * pending.length) / Math.max(1, all.length));
    if (!keys.includes(uid)) return ended('Failed', 'the members report a later key');
    const isOver = removing && pending.length === 0;
    return { completed, percent, ...(isOver && ended('Succeeded', 'every member has only the new key')) };
  },
  cancel: ({ state }) => {
    const keys = keysOf(state);
    return keys.length === 1
      ? 'the old key is being removed, so the rotation must finish'
      : withKeys(state, keys.slice(0, 1));
  },
};
