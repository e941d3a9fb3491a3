/** The operations RetryPatch and SkipPatch. Both only change the state, so they end at once. */

import { ended, type OperationRule, STARTS_AT_ONCE } from '../core/operations/rule.ts';
import type { PlannerInput } from '../core/planner.ts';
import { nextRelease } from './release.ts';
import type { PatchState } from './types.ts';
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
    // A running operation may be waiting for the patch.
    ...STARTS_AT_ONCE,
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
