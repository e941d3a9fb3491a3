/**
 * Finds the periods in which the archive's timestamps were not the time of day. The cluster time stands still while it is ahead
 * of the primary's clock, whose reading each entry has in `wall`. Either an earlier clock was ahead, or this one is behind.
 */
import { CLOCK_TOLERANCE, joinPeriods, type Period } from '../../base/uncertainTimes.ts';
import { MINUTE, type Millis, SECOND } from '../../base/units.ts';
import type { Outline } from '../../collections/oplog/outline.ts';
import { timeOf } from '../../collections/oplog/timestamp.ts';
import type { Segment, SegmentBreak, SegmentContents } from './layout.ts';

/**
 * A segment's name has the `wall` times of such entries in the place of a break. Restores can cross it, but agents of
 * release 0.4.0 end the range there, which is safe.
 */
export const CLOCK_MARK = 'clock';

/** Covers the pause between two uploads of an idle replica set. */
const UPLOAD_PAUSE: Millis = 2 * MINUTE;

export const clockMarkOf = (segment: Pick<SegmentContents, 'break'>): SegmentBreak | undefined =>
  segment.break?.kind === CLOCK_MARK ? segment.break : undefined;

/** The second of the entry's `wall`, if its timestamp is ahead of that. */
export function skewedWallOf(entry: Outline): Millis | undefined {
  const { wall, second, op } = entry;
  if (wall === 0 || second * SECOND - wall <= CLOCK_TOLERANCE) return undefined;
  // A chunk migration copies the history of sessions with its original times.
  return op === 'n' && entry.document.has('lsid') ? undefined : wall - (wall % SECOND);
}

export const withWall = (mark: Period | undefined, wall: Millis): SegmentBreak => ({
  kind: CLOCK_MARK,
  from: Math.min(mark?.from ?? wall, wall),
  to: Math.max(mark?.to ?? 0, wall + SECOND),
});

/** The mark of the segment that replaces these; undefined if they have none. */
export function mergedMark(segments: readonly Segment[]): SegmentBreak | undefined {
  return segments
    .flatMap((segment) => clockMarkOf(segment) ?? [])
    .flatMap(({ from, to }) => [from, to - SECOND])
    .reduce<SegmentBreak | undefined>(withWall, undefined);
}

/** For the marked segments from `first` to `last`. Both their timestamps and their `wall` times may be the real ones. */
function periodsOfRun(chain: readonly Segment[], first: number, last: number): readonly Period[] {
  const walls = mergedMark(chain.slice(first, last + 1))!;
  // A clock that was behind is corrected in the next segment.
  const next = chain[last + 1];
  const timestamps = {
    from: timeOf(chain[first]!.start.ts),
    to: timeOf((next ?? chain[last]!).end.ts) + SECOND,
  };
  // While a clock is ahead, timestamps and `wall` agree. That begins in the segment whose timestamps skip the real time.
  const skipping = chain.findLast(({ start }) => timeOf(start.ts) < walls.from);
  const jump = skipping?.isJoined ? undefined : skipping;
  const hasJumped = jump !== undefined && timestamps.from - timeOf(jump.end.ts) <= UPLOAD_PAUSE;
  const hasCaughtUp = timestamps.from - walls.to <= Math.max(UPLOAD_PAUSE, walls.to - walls.from);
  const wasBehind = next !== undefined && !hasJumped && !hasCaughtUp;
  if (wasBehind) return [{ from: walls.from - SECOND, to: walls.to }, timestamps];
  return [{ from: jump ? timeOf(jump.start.ts) : walls.from - SECOND, to: timestamps.to }];
}

export function uncertainPeriods(chain: readonly Segment[]): readonly Period[] {
  const isMarked = (index: number): boolean => clockMarkOf(chain[index] ?? {}) !== undefined;
  const periods: Period[] = [];
  for (let first = 0; first < chain.length; first++) {
    if (!isMarked(first)) continue;
    let last = first;
    while (isMarked(last + 1)) last++;
    periods.push(...periodsOfRun(chain, first, last));
    first = last;
  }
  return joinPeriods(periods);
}

/** Decides when a segment is merged. Its timestamps would all be in one period for as long as the cluster time stands still. */
export const mergeTimeOf = (segment: Segment): Millis =>
  clockMarkOf(segment)?.from ?? timeOf(segment.start.ts);

/** Whether a segment can be merged with those before it. The uncertain periods must not change by that. */
export function joinRuleOf(chain: readonly Segment[]): (group: readonly Segment[], next: Segment) => boolean {
  const periods = uncertainPeriods(chain);
  const isUncertain = ({ start, end }: Segment): boolean =>
    periods.some(({ from, to }) => timeOf(start.ts) < to && timeOf(end.ts) > from);
  return (group, next) => {
    const previous = group.at(-1)!;
    if (clockMarkOf(previous) || clockMarkOf(next))
      return Boolean(clockMarkOf(previous) && clockMarkOf(next));
    // A segment's name can record only one break.
    if (next.break && group.some((other) => other.break)) return false;
    return !isUncertain(previous) && !isUncertain(next);
  };
}
