/** Tasks that wait for a primary to step down. */
import type { Millis } from '../../base/units.ts';
import { type Desk, ENGINE_OWNER, type Entry, HAND_OVER_TAKES, type Refusal } from '../availability/index.ts';

export const waitsForStepDown = (entry: Entry): boolean =>
  entry.stepDown === true &&
  entry.stale !== true &&
  entry.pending.some((p) => p.refusal?.reason === 'PrimaryStepsDown');

/**
 * Grants the task right after the step-down, before the member can be re-elected. Until then its stored reasons stay
 * unchanged.
 */
export function recheckAfterStepDown(desk: Desk, entry: Entry, now: Millis): void {
  const tried = desk.check(entry.id, now, { dry: true });
  const waits = tried.pending.some(
    ({ refusal }) => refusal?.reason === 'PrimaryStepsDown' || isEngineLock(refusal),
  );
  // Members disagree for a moment after the election, and count as unavailable meanwhile.
  const electing = now < entry.refreshedAt + HAND_OVER_TAKES;
  if (tried.granted.length > 0 || !(waits || electing)) desk.check(entry.id, now);
}

/** The task is blocked by Belay's own lock, as is expected during the step-down that it requested. */
export const isSteppingDown = (desk: Desk, entry: Entry, now: Millis): boolean => {
  const tried = desk.check(entry.id, now, { dry: true });
  return tried.granted.length === 0 && tried.pending.some(({ refusal }) => isEngineLock(refusal));
};

const isEngineLock = (refusal: Refusal | null): boolean =>
  refusal?.by.some((b) => b.kind === 'lock' && b.owner === ENGINE_OWNER) === true;
