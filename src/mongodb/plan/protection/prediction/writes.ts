/** Keeps a short history of how much each replica set has written, from the counts that its archivers report. */
import { CLOCK_TOLERANCE } from '../../../../base/uncertainTimes.ts';
import { DAY, MINUTE, type Millis } from '../../../../base/units.ts';
import type { WriteCount, Writes } from '../../../../protocol/archive.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';
import { writeCountsOf } from '../backup/archive/archive.ts';
import { newestSnapshot } from '../backup/catalog/backups.ts';
import { timeOf } from '../backup/catalog/restorePoints.ts';
import { destinationsOf } from '../backup/destinations.ts';
import { backedUpSets, backupState, isContinuous, withBackup } from '../backup/state.ts';
import type { WriteLog, WriteSample } from '../backup/types.ts';

/** Two weeks, in which a weekly job occurs twice, and so is no outlier. */
const KEPT: Millis = 15 * DAY;
/** A day with this many times the writes of every other day is taken for a single load. */
const OUTLIER = 4;
/** The span that goes uncounted when an agent restarts between two plans. */
const SMALL_GAP: Millis = 10 * MINUTE;

const NONE: Writes = { entries: 0, oplogBytes: 0, storedBytes: 0 };

/** `a + factor × b`, in whole numbers. */
const add = (a: Writes, b: Writes, factor = 1): Writes => ({
  entries: Math.round(a.entries + factor * b.entries),
  oplogBytes: Math.round(a.oplogBytes + factor * b.oplogBytes),
  storedBytes: Math.round(a.storedBytes + factor * b.storedBytes),
});

export const countedUntil = ({ samples }: WriteLog): Millis => samples.at(-1)?.at ?? 0;

/** Interpolates between the samples. */
function totalAt({ samples }: WriteLog, time: Millis): Writes {
  const index = samples.findLastIndex(({ at }) => at <= time);
  const [before, after] = [samples[index], samples[index + 1]];
  if (before === undefined || after === undefined) return before ?? after ?? NONE;
  return add(before, add(after, before, -1), (time - before.at) / (after.at - before.at));
}

/** The counted writes between two times. */
export const writesBetween = (log: WriteLog, from: Millis, until: Millis): Writes =>
  add(totalAt(log, until), totalAt(log, from), -1);

/** Whether the writes after this time are all counted. The first count may begin just after the first snapshot. */
export const reachesBackTo = ({ samples }: WriteLog, time: Millis): boolean =>
  (samples[0]?.at ?? Number.POSITIVE_INFINITY) <= time + MINUTE;

/** The writes of a usual day; undefined until three days are counted. The first day and a single load are left out. */
export function usualDay(log: WriteLog): Writes | undefined {
  const days: Writes[] = [];
  const first = Math.max(1, Math.ceil(((log.samples[0]?.at ?? 0) - log.origin) / DAY));
  for (let start = log.origin + first * DAY; start + DAY <= countedUntil(log); start += DAY)
    days.push(writesBetween(log, start, start + DAY));
  const [largest, second] = days.sort((a, b) => b.oplogBytes - a.oplogBytes);
  if (largest === undefined || second === undefined) return undefined;
  const usual = largest.oplogBytes > OUTLIER * second.oplogBytes ? days.slice(1) : days;
  const total = usual.reduce((sum, day) => add(sum, day));
  return add(NONE, total, 1 / usual.length);
}

/** The writes of a count that the log lacks. Undefined if so much went uncounted that the log must begin again. */
function newWrites(log: WriteLog, count: WriteCount): Writes | undefined {
  if (count.since === log.count.since) return add(count, log.count, -1);
  const gap = count.since - log.count.until;
  if (gap < 0) return add(NONE, count, (count.until - log.count.until) / (count.until - count.since));
  const usual = usualDay(log);
  return usual === undefined && gap > SMALL_GAP ? undefined : add(count, usual ?? NONE, gap / DAY);
}

/** Keeps the first sample of each day, the last one, and those on both sides of each of the `marks`. */
function thinned(
  { origin, samples }: WriteLog,
  marks: readonly Millis[],
  now: Millis,
): readonly WriteSample[] {
  const dayOf = (time: Millis): number => Math.floor((time - origin) / DAY);
  return samples.filter(({ at }, index) => {
    const [before, after] = [samples[index - 1]?.at, samples[index + 1]?.at];
    if (after === undefined) return true;
    if (after < now - KEPT) return false;
    return (
      before === undefined || dayOf(before) < dayOf(at) || marks.some((mark) => before < mark && mark < after)
    );
  });
}

/** Adds an archiver's count to the log. The totals at the `marks` stay as exact as they are. */
export function withCount(
  known: WriteLog | undefined,
  count: WriteCount,
  marks: readonly Millis[],
  now: Millis,
): WriteLog {
  // The log of a clock that was ahead would never continue.
  const log = known && countedUntil(known) <= now + CLOCK_TOLERANCE ? known : undefined;
  const hasGrown = count.since === log?.count.since && count.entries > log.count.entries;
  if (log !== undefined && !hasGrown && count.until <= log.count.until) return log;
  const [last, writes] = [log?.samples.at(-1), log && newWrites(log, count)];
  const at = Math.min(count.until, now);
  if (log === undefined || last === undefined || writes === undefined) {
    const origin = Math.min(count.since, at);
    return {
      origin,
      count,
      samples: [
        { at: origin, ...NONE },
        { at, ...add(NONE, count) },
      ],
    };
  }
  const samples = [...log.samples, { at: Math.max(at, last.at), ...add(last, writes) }];
  return { ...log, count, samples: thinned({ ...log, samples }, marks, now) };
}

/** The times from which writes are counted: those of the newest snapshots, and the start of a running one. */
function marksOf(input: PlannerInput): readonly Millis[] {
  const snapshots = destinationsOf(input).flatMap((each) => newestSnapshot(each) ?? []);
  const startedAt = backupState(input.state).job?.startedAt;
  return [...snapshots.map(({ status }) => timeOf(status.restoreTo)), ...(startedAt ? [startedAt] : [])];
}

export function trackWrites(input: PlannerInput): State {
  const { state, observed, now } = input;
  const known = backupState(state).writes;
  if (observed.backup === undefined) return state;
  if (!isContinuous(input)) return known ? withBackup(state, { writes: undefined }) : state;
  const counts = writeCountsOf(input);
  if (counts.size === 0) return state;
  const marks = marksOf(input);
  const logs = backedUpSets(input).flatMap(({ name }) => {
    const count = counts.get(name);
    const log = count ? withCount(known?.[name], count, marks, now) : known?.[name];
    return log ? [[name, log] as const] : [];
  });
  return withBackup(state, { writes: Object.fromEntries(logs) });
}

/** One log for each replica set; undefined while one of them has none. */
export function writeLogsOf(input: PlannerInput): readonly WriteLog[] | undefined {
  const logs = backedUpSets(input).map(({ name }) => backupState(input.state).writes?.[name]);
  return logs.length > 0 && logs.every((log) => log !== undefined) ? logs : undefined;
}
