/** Chooses the patch release that a database gets next. */
import type { Millis } from '../../../base/units.ts';
import { timingOf } from '../../../model/kinds/timing.ts';
import { isClockBehind } from '../../../model/mongodb/advisories.ts';
import { alertedFaults } from '../../../model/mongodb/faults.ts';
import { isPatchOf, patchedVersion } from '../../../model/mongodb/patchVersions.ts';
import { settledVersion } from '../core/activity/patch.ts';
import { catalogOf, type PatchOffer, patchOffers, sourceOf, unreportedMembers } from '../core/patchOffers.ts';
import type { PlannerInput } from '../core/planner.ts';

export interface Release {
  readonly version: string;
  /** When its delay ends. Absent if it is due, and null if a wrong clock keeps the delay from starting. */
  readonly dueAt?: Millis | null;
}

/** The releases that may ever be applied, newest first. A host that is down delays a release, but does not hide it. */
function candidates(input: PlannerInput, current: string): readonly PatchOffer[] {
  const { observed, state } = input;
  const unreported = unreportedMembers(input);
  const members = state.members.filter((member) => !unreported.includes(member));
  const reported = { observed, state: { ...state, members } };
  const source = sourceOf(reported, current);
  const floor = patchedVersion(current, state.patch?.skipped?.version);
  return patchOffers(reported, current).filter(
    (offer) => source !== null && offer.source === source && isPatchOf(offer.version, floor),
  );
}

const faultsIn = ({ observed, desired }: PlannerInput, version: string): readonly string[] =>
  alertedFaults(catalogOf(observed), version, desired.sharded !== null).map(({ id }) => id);

/**
 * The newest release whose delay has ended, so that frequent releases do not postpone each other. A younger one is taken only
 * if it fixes more alerted faults. If none is due, it is the next one that will be.
 */
export function nextRelease(input: PlannerInput): Release | null {
  const { desired, state, now } = input;
  if (!desired.automaticPatches) return null;
  const current = settledVersion(desired, state);
  const known = faultsIn(input, current);
  const alerted = known.filter((id) => !desired.acknowledgedAdvisories?.includes(id));
  const offers = candidates(input, current)
    .map(({ version, firstSeen }) => {
      const faults = faultsIn(input, version);
      return {
        version,
        dueAt: firstSeen === null ? null : firstSeen + timingOf(desired).patchDelay,
        fixed: alerted.filter((id) => !faults.includes(id)).length,
        addsFault: faults.some((id) => !known.includes(id)),
      };
    })
    .filter(({ fixed, addsFault }) => fixed > 0 || !addsFault);
  const mostFixed = Math.max(0, ...offers.map(({ fixed }) => fixed));
  const best = offers.filter(({ fixed }) => fixed === mostFixed);
  const aged = best.find(({ dueAt }) => dueAt !== null && dueAt <= now);
  const due = aged ?? (mostFixed > 0 ? best.at(-1) : undefined);
  if (due !== undefined) return { version: due.version };
  const [next] = best
    .flatMap(({ version, dueAt }) => (dueAt === null ? [] : { version, dueAt }))
    .sort((a, b) => a.dueAt - b.dueAt);
  if (next !== undefined) return next;
  const [undated] = best;
  return undated !== undefined && isClockBehind(catalogOf(input.observed), now)
    ? { version: undated.version, dueAt: null }
    : null;
}
