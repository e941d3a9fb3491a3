/** Takes a new base backup when the restorable range has ended or a snapshot is damaged, less often each time that it recurs. */
import { DAY, HOUR, type Millis } from '../../../../../base/units.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { State } from '../../../core/types.ts';
import { isContinuous } from '../policy.ts';
import { backupState, withBackup } from '../state.ts';
import {
  backupsOf,
  baseBackups,
  hasArchive,
  hasBase,
  hasUnrepairedDamage,
  isEarlier,
  wasCompleted,
} from './backups.ts';
import { rangeEndOf } from './ranges.ts';
import type { RangeEnd } from './restorePoints.ts';

const FIRST_DELAY: Millis = HOUR;
const MAX_DELAY: Millis = DAY;
/** Unlike a workload that ends ranges, damage is unlikely to hit the next backup too. It waits a minute instead of an hour. */
const DAMAGE_DELAY_SHARE = 1 / 60;

/** Why the oplog that is being saved continues no usable backup; empty if it does. */
function baseRangeEnd(input: PlannerInput): RangeEnd {
  if (input.desired.backup?.pitr !== true || !hasBase(input)) return {};
  const bases = baseBackups(input);
  const usable = bases.findLast(({ status }) => status.problem === undefined);
  return usable ? rangeEndOf(input, usable) : { rangeEndReason: bases.at(-1)?.status.problem?.message };
}

export const renewalReason = (input: PlannerInput): string | null =>
  baseRangeEnd(input).rangeEndReason ?? null;

/** Snapshots share their files, so after damage to one, the others of a recovery window cannot be relied on. */
function hasDamagedSnapshot(input: PlannerInput): boolean {
  const { storage } = input.desired.backup ?? {};
  if (storage === undefined || !isContinuous(input)) return false;
  const newest = backupsOf(input)
    .filter((backup) => hasArchive(backup) && !isEarlier(input, backup) && !backup.deleting)
    .findLast(({ status }) => wasCompleted(status) && status.storage === storage)?.status;
  if (newest === undefined) return false;
  const isDamaged = newest.problem !== undefined && newest.problem.reason !== 'Inconsistent';
  return isDamaged || newest.state === 'Missing' || hasUnrepairedDamage(input, storage);
}

function renewalAfter(state: State, delayShare: number): Millis {
  const { renewal } = backupState(state);
  // The moves of a shard's removal do not recur, and a queued backup lets them go first.
  if (renewal === undefined || renewal.at < (state.lastMove?.at ?? 0)) return 0;
  return renewal.at + renewal.delay * delayShare;
}

export function nextRenewal(input: PlannerInput): Millis {
  const followsDamage = hasDamagedSnapshot(input) || baseRangeEnd(input).rangeEndCode === 'SegmentLost';
  return renewalAfter(input.state, followsDamage ? DAMAGE_DELAY_SHARE : 1);
}

export const isRenewalDue = (input: PlannerInput): boolean =>
  (renewalReason(input) !== null || hasDamagedSnapshot(input)) && input.now >= nextRenewal(input);

export function withRenewal(state: State, now: Millis): State {
  const { renewal } = backupState(state);
  const recurring = renewal !== undefined && now - renewalAfter(state, 1) < 6 * renewal.delay;
  return withBackup(state, {
    renewal: { at: now, delay: recurring ? Math.min(2 * renewal.delay, MAX_DELAY) : FIRST_DELAY },
  });
}
