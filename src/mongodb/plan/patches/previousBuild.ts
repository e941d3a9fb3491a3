/** The last patch of the members, whether it was automatic or a change of `spec.version`, and the way back from it. */
import { DAY, type Millis } from '../../../base/units.ts';
import { isPatchOf, patchedVersion } from '../../../model/mongodb/patchVersions.ts';
import { specVersionOf } from '../core/activity/patch.ts';
import type { PlannerInput } from '../core/planner.ts';
import type { MemberState } from '../core/types.ts';
import { keepsCrashing } from '../repair/crashes.ts';

/** Crashes are linked to a patch for this long after it. */
const SUSPECTED_FOR: Millis = 7 * DAY;

export interface MemberPatch {
  readonly from: string;
  readonly to: string;
  readonly at: Millis;
}

/** Null unless the member's last change of build was to a later release of the same series. */
export function lastPatchOf({ previousBuild, deployedVersion }: MemberState): MemberPatch | null {
  if (previousBuild === undefined || deployedVersion === null) return null;
  const { version: from, until: at } = previousBuild;
  return isPatchOf(deployedVersion, from) ? { from, to: deployedVersion, at } : null;
}

/** The recent patch of a member that keeps crashing. */
export function patchBeforeCrashes(member: MemberState): MemberPatch | null {
  const patch = lastPatchOf(member);
  if (patch === null || !keepsCrashing(member)) return null;
  return (member.crashes?.seenAt ?? 0) - patch.at < SUSPECTED_FOR ? patch : null;
}

/** The build to which RevertPatch returns. Undefined unless the members run a completed automatic patch. */
export function revertTarget({ desired, state }: PlannerInput): string | undefined {
  const { applied, attempt } = state.patch ?? {};
  if (applied !== desired.version || (attempt !== undefined && attempt.stage !== 'Installing'))
    return undefined;
  const previous = state.members.map(lastPatchOf).find((patch) => patch?.to === applied)?.from;
  const target = patchedVersion(specVersionOf(desired), previous);
  return target === applied ? undefined : target;
}
