/** Tells that a wrong clock keeps recent writes from being restored by their time. */
import { joinPeriods, type Period } from '../../../../base/uncertainTimes.ts';
import { MINUTE, type Millis } from '../../../../base/units.ts';
import { clockSkewText } from '../../../../model/kinds/clockSkew.ts';
import type { StatusWarning } from '../../core/notices.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { goodBackups } from './catalog.ts';
import { rangeEndOf } from './ranges.ts';
import { endPointOf, periodText, uncertainPeriodsOf } from './restorePoints.ts';

/** A clock that was behind has no lasting effect, and would otherwise go unnoticed. */
const REPORTED_FOR: Millis = 2 * MINUTE;

/** The last uncertain period of the oplog that is being saved, until shortly after the saved oplog has passed it. */
export function clockSkewOf(input: PlannerInput): Period | undefined {
  // The newest backup may have no oplog yet.
  const ranges = goodBackups(input)
    .slice(-2)
    .map((backup) => rangeEndOf(input, backup))
    .filter(({ rangeEndReason }) => rangeEndReason === undefined);
  const period = joinPeriods(ranges.flatMap(uncertainPeriodsOf)).at(-1);
  if (period === undefined) return undefined;
  const isPassed = ranges.some((range) => endPointOf(range).time >= period.to);
  return isPassed && input.now >= period.to + REPORTED_FOR ? undefined : period;
}

export function clockWarnings(input: PlannerInput): readonly StatusWarning[] {
  const period = clockSkewOf(input);
  return period === undefined
    ? []
    : [clockSkewText(periodText(period), input.desired.backup?.continuous !== undefined)];
}
