import { BSON, type Document, Long, Timestamp } from 'mongodb';
import { expect, test } from 'vitest';
import { periodAround } from '../../base/uncertainTimes.ts';
import { DAY, HOUR, MINUTE, type Millis, SECOND } from '../../base/units.ts';
import { timeOf } from '../../collections/oplog/timestamp.ts';
import { archiveRanges } from './chains.ts';
import { SegmentDraft } from './frames.ts';
import { keyFileOf, type Segment, segmentKey, segmentsAmong } from './layout.ts';
import { joinRun, MERGE_PERIOD, mergeGroups } from './merge.ts';

const START: Millis = 20_000 * DAY;
const JUMP: Millis = START + 20 * MINUTE + 3 * SECOND;

interface Write {
  readonly at: Millis;
  readonly ts: bigint;
  readonly wall: Millis;
}

/** One write every five seconds, with the timestamps of a cluster time that never goes back. */
function writesOf(error: Millis, duration: Millis, length: Millis): readonly Write[] {
  let ts = 0n;
  return Array.from({ length: length / (5 * SECOND) }, (_, index) => {
    const at = START + index * 5 * SECOND;
    const wall = at >= JUMP && at < JUMP + duration ? at + error : at;
    ts = wall > timeOf(ts) ? (BigInt(wall / SECOND) << 32n) + 1n : ts + 1n;
    return { at, ts, wall };
  });
}

/** The segments go through their names. */
async function archiveOf(writes: readonly Write[], fields: Document = {}): Promise<readonly Segment[]> {
  const names = [keyFileOf('rs', 'a')];
  for (let first = 1; first < writes.length; first += 4) {
    const batch = writes.slice(first, first + 4);
    const [start, end] = [writes[first - 1]!, batch.at(-1)!].map(({ ts }) => ({ ts, term: 1n }));
    const entries = batch.map(({ ts, wall }) =>
      BSON.serialize({ op: 'i', ...fields, ts: new Timestamp(ts), t: Long.ONE, wall: new Date(wall) }),
    );
    const draft = new SegmentDraft(1, start!, new Set());
    await draft.add({ start: start!, end: end!, entries: Buffer.concat(entries) });
    names.push(segmentKey('rs', draft, 'a', 1));
  }
  return segmentsAmong(names.map((key) => ({ key, size: 1, version: '' })));
}

function merged(segments: readonly Segment[]): readonly Segment[] {
  const groups = mergeGroups(segments, MERGE_PERIOD);
  return segments.flatMap((segment) => {
    const group = groups.find((each) => each.includes(segment)) ?? [segment];
    const { isJoined: _, ...file } = joinRun(group);
    return group[0] === segment ? file : [];
  });
}

test.each([
  ['ahead', 10 * MINUTE, 15 * SECOND, 11 * MINUTE],
  ['ahead for minutes', 10 * MINUTE, 4 * MINUTE, 15 * MINUTE],
  ['behind', -10 * MINUTE, 15 * SECOND, 2 * MINUTE],
  ['reset to long ago', -1000 * DAY, 15 * SECOND, 2 * MINUTE],
])('after a clock was %s, each time is exact or uncertain', async (_, error, duration, mostRefused) => {
  const writes = writesOf(error, duration, HOUR);
  const segments = await archiveOf(writes);
  const ranges = archiveRanges(segments);
  const [{ start = 0, end = 0, uncertain = [] } = {}] = ranges;
  const times = Array.from({ length: (end - start) / SECOND }, (_, index) => end - index * SECOND);
  const offered = times.filter((time) => periodAround(uncertain, time) === undefined);
  const isWrong = (time: Millis): boolean => writes.some(({ at, ts }) => at < time !== timeOf(ts) < time);
  expect([ranges.length, times.some(isWrong), offered.filter(isWrong)]).toEqual([1, true, []]);
  expect((times.length - offered.length) * SECOND).toBeLessThan(mostRefused);
  expect(merged(segments).length).toBeLessThan(segments.length / 2);
  expect(archiveRanges(merged(segments))).toEqual(ranges);
});

test('while the cluster time stands still, the range has its last position and time, and segments are merged', async () => {
  const writes = writesOf(DAY, 15 * SECOND, HOUR);
  const segments = await archiveOf(writes);
  const last = writes.at(-1)!;
  const [range] = archiveRanges(merged(segments));
  expect(range).toMatchObject({
    limit: { seconds: Number(last.ts >> 32n), increment: Number(last.ts & 0xffffn) + 1 },
    writtenAt: last.at,
  });
  expect([JUMP, last.at].map((time) => periodAround(range?.uncertain ?? [], time)?.to)).toEqual(
    Array(2).fill(timeOf(last.ts) + SECOND),
  );
  expect(merged(segments).length).toBeLessThan(segments.length / 2);
});

test('the old times in the sessions that a chunk migration copies are no wrong clock', async () => {
  const writes = writesOf(0, 0, MINUTE).map((write) => ({ ...write, wall: write.wall - HOUR }));
  const [range] = archiveRanges(await archiveOf(writes, { op: 'n', lsid: {} }));
  expect([range?.end, range?.uncertain]).toEqual([writes.at(-1)?.at, undefined]);
});

test('the last position precedes a prepared transaction without an outcome in the same second', async () => {
  const segments = await archiveOf(writesOf(DAY, 15 * SECOND, 25 * MINUTE));
  const [settled, last] = segments.slice(-2) as [Segment, Segment];
  const [range] = archiveRanges([...segments.slice(0, -1), { ...last, openSince: timeOf(last.end.ts) }]);
  expect(range?.limit?.increment).toBe(Number(settled.end.ts & 0xffffn) + 1);
});
