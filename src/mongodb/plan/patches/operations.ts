/** The operations RetryPatch, SkipPatch and RevertPatch. They only change the state, so they end at once. */

import { ended, type OperationRule } from '../core/operations/rule.ts';
import type { PlannerInput } from '../core/planner.ts';
import { patchBeforeCrashes, revertTarget } from './previousBuild.ts';
import { nextRelease } from './release.ts';
import type { PatchFailure, PatchState } from './types.ts';
import { abandon } from './update.ts';

/** `change` returns null if there is nothing to change. */
const patchOperation = (
  change: (input: PlannerInput, patch: PatchState) => PatchState | null,
  refusal: string,
  result: (patch: PatchState | undefined) => string,
): OperationRule => {
  const changed = (input: PlannerInput): PatchState | null =>
    input.state.patch === undefined ? null : change(input, input.state.patch);
  return {
    refuse: (input) => (changed(input) === null ? refusal : null),
    begin: (input) => ({
      work: { kind: 'Patch' },
      state: { ...input.state, patch: changed(input) ?? input.state.patch },
    }),
    progress: ({ state }) => ended('Succeeded', result(state.patch)),
  };
};

export const RETRY_PATCH: OperationRule = patchOperation(
  ({ desired }, patch) => {
    if (!desired.automaticPatches || patch.skipped === undefined) return null;
    const attempt = patch.attempt?.stage === 'Reverting' ? undefined : patch.attempt;
    return { ...patch, skipped: undefined, attempt };
  },
  'no automatic patch has failed or was skipped',
  () => 'the release will be tried again',
);

/** Dismisses a failure, or else skips the release that is next or in progress. */
export const SKIP_PATCH: OperationRule = patchOperation(
  (input, patch) => {
    const { skipped, attempt } = patch;
    if (skipped?.failure !== undefined) return { ...patch, skipped: { version: skipped.version } };
    const version = attempt?.version ?? nextRelease(input)?.version;
    return version === undefined ? null : abandon(patch, version);
  },
  'no automatic patch is pending or has failed',
  (patch) => `${patch?.skipped?.version ?? 'the release'} is skipped; a later release will be applied`,
);

/** Fails a completed patch. The members then return as after any failure. */
export const REVERT_PATCH: OperationRule = patchOperation(
  (input, patch) => {
    const applied = revertTarget(input);
    if (applied === undefined) return null;
    return abandon({ ...patch, applied }, input.desired.version, revertedFailure(input));
  },
  'the members do not run a completed automatic patch; skip a patch that is in progress, or lower spec.version',
  (patch) => `the members are returning to ${patch?.applied ?? patch?.specVersion}`,
);

function revertedFailure({ state }: PlannerInput): PatchFailure {
  const { name, crashes } = state.members.find((member) => patchBeforeCrashes(member) !== null) ?? {};
  if (crashes === undefined) return { message: 'it was reverted on request', isReverted: true };
  const message = `it was reverted after ${name} had crashed ${crashes.count} times on it`;
  return { message, member: name, crashedAt: crashes.lastAt, isReverted: true };
}
