/** Tells that a wrong clock keeps recent writes from being restored by their time. */

import { joinPeriods, type Period } from '../../../../../base/uncertainTimes.ts';
import { MINUTE, type Millis } from '../../../../../base/units.ts';
import type { MongoDBStatus } from '../../../../../model/index.ts';
import { clockSkewText } from '../../../../../model/kinds/clockSkew.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { goodBackups } from './backups.ts';
import { rangeEndOf } from './ranges.ts';
import { endPointOf, periodText, type RangeEnd, uncertainPeriodsOf } from './restorePoints.ts';

/** A clock that was behind has no lasting effect, and would otherwise go unnoticed. */
const REPORTED_FOR: Millis = 2 * MINUTE;

/** The newest backup may have no oplog yet, so the one before it counts too. */
const newestRanges = (input: PlannerInput): readonly RangeEnd[] =>
  goodBackups(input)
    .slice(-2)
    .map((backup) => rangeEndOf(input, backup));

/** The last uncertain period of the oplog that is being saved, until shortly after the saved oplog has passed it. */
function clockSkewOf(input: PlannerInput): Period | undefined {
  const ranges = newestRanges(input).filter(({ rangeEndReason }) => rangeEndReason === undefined);
  const period = joinPeriods(ranges.flatMap(uncertainPeriodsOf)).at(-1);
  if (period === undefined) return undefined;
  const isPassed = ranges.some((range) => endPointOf(range).time >= period.to);
  return isPassed && input.now >= period.to + REPORTED_FOR ? undefined : period;
}

/** The fields of `status.backup` that say what can be restored whatever the clock says. */
export function positionSummary(
  input: PlannerInput,
): Pick<NonNullable<MongoDBStatus['backup']>, 'latestPosition' | 'clockSkew'> {
  const { latest, rangeEndReason } =
    newestRanges(input).findLast((range) => range.latest ?? range.rangeEndReason) ?? {};
  const period = clockSkewOf(input);
  return {
    ...(latest && !rangeEndReason && { latestPosition: latest.position }),
    ...(period && { clockSkew: periodText(period) }),
  };
}

export function clockWarnings(input: PlannerInput): readonly string[] {
  const period = clockSkewOf(input);
  return period === undefined
    ? []
    : [clockSkewText(periodText(period), input.desired.backup?.continuous !== undefined)];
}
