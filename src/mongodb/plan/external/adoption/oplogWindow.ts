/** An initial sync copies no oplog. The old members keep serving until the new ones have enough of their own. */

import { valueOr } from '../../../../base/result.ts';
import { formatLimit, formatList, formatMoment, HOUR, type Millis, SECOND } from '../../../../base/units.ts';
import { MIN_OPLOG_RESIZE_MB, OPLOG_SIZE } from '../../../../model/mongodb/serverOptions.ts';
import { editSpec } from '../../../../model/remedies/remedy.ts';
import { valueAt } from '../../../../model/schema/paths.ts';
import { parseDuration } from '../../../../model/schema/quantity.ts';
import type { Decision } from '../../core/decisions.ts';
import { blockedAt, type PlannerInput, waitUntil } from '../../core/planner.ts';
import type { Desired } from '../../core/types.ts';
import { ABORT } from './checks.ts';
import { nameOf, oplogOf, type SharedSet } from './sharedSet.ts';

export const WINDOW_FIELD = 'spec.adoption.minOplogWindow';
/** MongoDB truncates a full oplog by up to a tenth of its size at a time. */
const NEARLY_FULL = 0.8;

export const minOplogWindow = ({ adoption }: Pick<Desired, 'adoption'>): Millis =>
  valueOr(parseDuration(adoption?.minOplogWindow ?? '0s'), 0);

/** The wait until the oplogs of these members cover the window, or the block if one is too small; null once they do. */
export function awaitOplogWindow(
  input: PlannerInput,
  set: SharedSet,
  hosts: readonly string[],
): Decision | null {
  const window = minOplogWindow(set.desired);
  const now = oplogOf(set, set.primary)?.readAt ?? input.now;
  const short = hosts
    .map((host) => ({ name: nameOf(set, host), startsAt: now, usedRatio: 0, ...oplogOf(set, host) }))
    .filter(({ startsAt }) => window > 0 && now - startsAt < window);
  if (short.length === 0) return null;
  const retention =
    Number(valueAt(set.desired.mongodConfig, ['storage', 'oplogMinRetentionHours']) ?? 0) * HOUR;
  const small = short.filter(
    ({ startsAt, usedRatio }) =>
      usedRatio >= NEARLY_FULL && retention < window && (now - startsAt) / Math.min(1, usedRatio) < window,
  );
  if (small.length > 0)
    return tooSmall(
      small.map(({ name }) => name),
      window,
    );
  const last = Math.max(...short.map(({ startsAt }) => startsAt));
  // A plan does not know when the members will have synced.
  const end = hosts.every((host) => oplogOf(set, host))
    ? `at ${formatMoment(last + window)}`
    : `${formatLimit(window)} after the last initial sync began`;
  const detail = `the old members keep serving until the new ones have ${formatLimit(window)} of oplog for change streams to resume from, which is ${end} (${WINDOW_FIELD})`;
  return waitUntil('OplogWindow', input.now + Math.max(SECOND, last + window - now), detail);
}

function tooSmall(members: readonly string[], window: Millis): Decision {
  const size = `spec.additionalMongodConfig.${OPLOG_SIZE}`;
  return blockedAt(
    { members },
    'OplogTooSmall',
    `at the current write rate, the oplog of ${formatList(members)} is too small for the ${formatLimit(window)} of ${WINDOW_FIELD}`,
    editSpec(`raise ${size}, to at least ${MIN_OPLOG_RESIZE_MB}; this needs no restart`, size),
    editSpec(`lower ${WINDOW_FIELD}`, WINDOW_FIELD),
    ABORT,
  );
}

/** For previews, which cannot wait: the spec once the window is covered. */
export const withoutOplogWait = (desired: Desired): Desired =>
  desired.adoption ? { ...desired, adoption: { ...desired.adoption, minOplogWindow: '0s' } } : desired;
