/** Splits a range of saved oplog at the periods that no restore can cross. */

import type { Millis } from '../../base/units.ts';
import { type EndCause, endFields } from '../../model/kinds/rangeEnd.ts';
import type { OplogRange } from '../../protocol/oplogRanges.ts';

/** A range ends at `from`. The next can begin with a backup that is consistent at `to` or later. */
interface Break extends EndCause {
  readonly from: Millis;
  readonly to: Millis;
}

/** The last part ends for the same reason as the range. */
export function splitAtBreaks(range: OplogRange, breaks: readonly Break[]): readonly OplogRange[] {
  const end = Math.max(range.start, range.end);
  const parts: OplogRange[] = [];
  let start = range.start;
  for (const { from, to, ...cause } of breaks.toSorted((a, b) => a.from - b.from)) {
    const isOutside = from > end || (to <= start && from < start);
    if (isOutside) continue;
    if (from >= start) parts.push({ start, end: from, ...endFields(cause) });
    start = Math.max(start, to);
  }
  const endsInBreak = start >= end && start > range.start;
  return endsInBreak ? parts : [...parts, { ...range, start, end }];
}
