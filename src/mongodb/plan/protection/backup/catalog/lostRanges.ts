/** Damage directly after a snapshot leaves no range that could show it. */
import type { MongoDBStatus } from '../../../../../model/index.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { goodBackups } from './backups.ts';
import { rangeEndOf } from './ranges.ts';
import { timeOf } from './restorePoints.ts';

type Summary = NonNullable<MongoDBStatus['backup']>;

/** Names the first such snapshot between two ranges, unless the range before it ends at damage too. */
export function lostRanges(
  input: PlannerInput,
  ranges: Summary['restorable'],
): Pick<Summary, 'damagedAfter'> {
  const times = goodBackups(input).flatMap((backup) => {
    const { restorableUntil, rangeEndCode } = rangeEndOf(input, backup);
    return (restorableUntil === undefined && rangeEndCode === 'SegmentLost' && backup.status.restoreTo) || [];
  });
  const byRange = Map.groupBy(times, (time) => ranges.findLast(({ from }) => timeOf(from) <= timeOf(time)));
  const damagedAfter = [...byRange].flatMap(([before, after]) =>
    before?.endCode === 'SegmentLost' ? [] : after.slice(0, 1),
  );
  return damagedAfter.length === 0 ? {} : { damagedAfter };
}
