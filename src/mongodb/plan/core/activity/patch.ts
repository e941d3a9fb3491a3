/** What the other features know about automatic patches. */
import { patchedVersion } from '../../../../model/mongodb/patchVersions.ts';
import type { Desired, State } from '../types.ts';

export const specVersionOf = ({ specVersion, version }: Desired): string => specVersion ?? version;

/** The build that members run when no patch is being applied. */
export const settledVersion = (desired: Desired, { patch }: State): string =>
  patchedVersion(specVersionOf(desired), patch?.applied);

const replaced = new WeakMap<Desired, Desired>();

/** The spec with another build. Other caches compare the result by reference. */
export function withVersion(desired: Desired, version: string): Desired {
  if (version === desired.version) return desired;
  const known = replaced.get(desired);
  const result =
    known?.version === version ? known : { ...desired, version, specVersion: specVersionOf(desired) };
  replaced.set(desired, result);
  return result;
}

/** The chosen patch release takes the place of `spec.version`, so the ordinary rollout applies or reverts it. */
export function withPatch(desired: Desired, state: State): Desired {
  const attempt = state.patch?.attempt;
  const release = attempt?.stage === 'Applying' ? attempt.version : undefined;
  return withVersion(desired, patchedVersion(settledVersion(desired, state), release));
}

/** The member keeps its build for now, and does not count as outdated. */
export const isPatchHeld = ({ patch }: State, member: string): boolean =>
  patch?.attempt?.only?.includes(member) === false;

export const isRevertingPatch = ({ patch }: State): boolean => patch?.attempt?.stage === 'Reverting';

/** The member fails on a patch release, so it returns to its previous build without a maintenance window. */
export const failsOnPatch = (state: State, member: string): boolean =>
  isRevertingPatch(state) && state.patch?.attempt?.only?.includes(member) === true;
