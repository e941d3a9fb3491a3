/** Takes a new base backup when the restorable range has ended, less often each time that it ends again. */
import { DAY, HOUR, type Millis } from '../../../../base/units.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';
import { baseBackups, hasBase } from './catalog.ts';
import { rangeEndOf } from './ranges.ts';
import { backupState, withBackup } from './state.ts';

const FIRST_DELAY: Millis = HOUR;
const MAX_DELAY: Millis = DAY;

/** Why the oplog that is being saved continues no usable backup; null if it does. */
export function renewalReason(input: PlannerInput): string | null {
  if (input.desired.backup?.pitr !== true || !hasBase(input)) return null;
  const bases = baseBackups(input);
  const usable = bases.findLast(({ status }) => status.problem === undefined);
  return (usable ? rangeEndOf(input, usable).rangeEndReason : bases.at(-1)?.status.problem?.message) ?? null;
}

export function nextRenewal(state: State): Millis {
  const { renewal } = backupState(state);
  // The moves of a shard's removal do not recur, and a queued backup lets them go first.
  return renewal === undefined || renewal.at < (state.lastMove?.at ?? 0) ? 0 : renewal.at + renewal.delay;
}

export function withRenewal(state: State, now: Millis): State {
  const { renewal } = backupState(state);
  const recurring = renewal !== undefined && now - nextRenewal(state) < 6 * renewal.delay;
  return withBackup(state, {
    renewal: { at: now, delay: recurring ? Math.min(2 * renewal.delay, MAX_DELAY) : FIRST_DELAY },
  });
}
