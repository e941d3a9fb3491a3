/**
 * The keys in the members' keyfiles. Two members connect if they share a key, so a rotation has two rollouts:
 * `[old]` → `[old, new]` → `[new]`. The ids of the keys are part of each member's config fingerprint.
 */
import { equalValues } from '../../../../base/equal.ts';
import { hasUnacknowledgedConfig, type MemberView, runsAssignedConfig, views } from '../../core/interpret.ts';
import { IMPORTED_KEY, keysIn, keysOf } from '../../core/keyIds.ts';
import type { Observed, State } from '../../core/types.ts';

/** Lets the rollout remove the imported key. No external member may remain. */
export const releaseImportedKey = (state: State): State => withKeys(state, keysOf(state));

export const usesImportedKey = (state: State): boolean =>
  keysOf(state).includes(IMPORTED_KEY) ||
  state.members.some(
    ({ activated, excluded }) => !excluded && keysIn(activated?.configHash).includes(IMPORTED_KEY),
  );

export const withKeys = (state: State, keys: readonly string[]): State => ({ ...state, keyfile: { keys } });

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
export function updateKeyfile(state: State, observed: Observed): State {
  const keys = keysOf(state);
  if (keys.length === 1 || state.keyfile?.hold) return state;
  const accepted = views(state, observed).every((view) => hasKeys(view, keys));
  return accepted ? withKeys(state, keys.slice(1)) : state;
}
