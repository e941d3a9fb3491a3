/** Tasks that wait for a primary to step down. */
import type { Millis } from '../../base/units.ts';
import {
  ENGINE_OWNER,
  type Entry,
  type LockManager,
  type Refusal,
  STEP_DOWN_TIME,
} from '../availability/index.ts';

export const waitsForStepDown = (entry: Entry): boolean =>
  entry.stepDown === true &&
  entry.stale !== true &&
  entry.pending.some((p) => p.refusal?.reason === 'PrimaryStepsDown');

/**
 * Grants the task right after the step-down, before the member can be re-elected. Until then its stored reasons stay
 * unchanged.
 */
export function recheckAfterStepDown(manager: LockManager, entry: Entry, now: Millis): void {
  const tried = manager.check(entry.id, now, { dry: true });
  const waits = tried.pending.some(
    ({ refusal }) => refusal?.reason === 'PrimaryStepsDown' || isEngineLock(refusal),
  );
  // Members disagree for a moment after the election, and count as unavailable meanwhile.
  const electing = now < entry.refreshedAt + STEP_DOWN_TIME;
  if (tried.granted.length > 0 || !(waits || electing)) manager.check(entry.id, now);
}

/** The task is blocked by Belay's own lock, as is expected during the step-down that it requested. */
export const isSteppingDown = (manager: LockManager, entry: Entry, now: Millis): boolean => {
  if (!waitsForStepDown(entry)) return false;
  const tried = manager.check(entry.id, now, { dry: true });
  return tried.granted.length === 0 && tried.pending.some(({ refusal }) => isEngineLock(refusal));
};

const isEngineLock = (refusal: Refusal | null): boolean =>
  refusal?.by.some((b) => b.kind === 'lock' && b.owner === ENGINE_OWNER) === true;
