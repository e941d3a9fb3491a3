/** Which segments continue each other, and which times they can restore. */

import { SECOND } from '../../base/units.ts';
import { timeOf, timestampAt } from '../../collections/oplog/timestamp.ts';
import { type EndCause, endFields, knownEnd, otherEnd } from '../../model/kinds/rangeEnd.ts';
import type { OplogRange } from '../../protocol/oplogRanges.ts';
import { splitAtBreaks } from '../oplog/ranges.ts';
import { clockMarkOf, uncertainPeriods } from './clockSkew.ts';
import { type Position, type Segment, samePosition } from './layout.ts';

const BREAK_CAUSES: ReadonlyMap<string, EndCause> = new Map([
  ['restore', knownEnd('Restored')],
  ['fcv', knownEnd('FcvChanged')],
  ['shards', knownEnd('ShardsChanged')],
  ['resharding', otherEnd('a collection was resharded or moved, which no restore can replay')],
]);

/** Each segment ends later than the one before it. They overlap where two members have uploaded at once. */
export type Chain = readonly Segment[];

const isAtOrBefore = (a: Position, b: Position): boolean =>
  samePosition(a, b) || (a.ts < b.ts && a.term <= b.term);

export const contains = (outer: Segment, inner: Segment): boolean =>
  outer.timeline === inner.timeline &&
  isAtOrBefore(outer.start, inner.start) &&
  isAtOrBefore(inner.end, outer.end);

/** Leaves out the segments that another contains. `segments` are in the order of `segmentsAmong`. */
export function chainsOf(segments: readonly Segment[]): readonly Chain[] {
  const chains: Segment[][] = [];
  for (const segment of segments) {
    const last = chains.at(-1)?.at(-1);
    if (last !== undefined && contains(last, segment)) continue;
    const continues =
      last?.timeline === segment.timeline &&
      isAtOrBefore(segment.start, last.end) &&
      isAtOrBefore(last.end, segment.end);
    if (continues) chains.at(-1)?.push(segment);
    else chains.push([segment]);
  }
  return chains;
}

const opTimeOf = ({ ts, term }: Position): NonNullable<OplogRange['first']> => ({
  seconds: Number(ts >> 32n),
  increment: Number(ts & 0xffff_ffffn),
  term: Number(term),
});

/** The timestamp before which the chain has every write, and the outcome of every prepared transaction. */
function limitOf(chain: Chain): bigint {
  const settled = chain.findLast(({ openSince }) => openSince === undefined);
  const afterSettled = settled === undefined ? 0n : settled.end.ts + 1n;
  const beforeOpen = timestampAt(chain.at(-1)?.openSince ?? 0);
  return afterSettled > beforeOpen ? afterSettled : beforeOpen;
}

function rangesOfChain(chain: Chain, gapAfter: EndCause | undefined): readonly OplogRange[] {
  const [first, last, limit] = [chain[0]!.start, chain.at(-1)!, limitOf(chain)];
  const breaks = chain
    .flatMap((segment) => (clockMarkOf(segment) ? [] : (segment.break ?? [])))
    .map(({ kind, ...period }) => ({ ...period, ...(BREAK_CAUSES.get(kind) ?? otherEnd(kind)) }));
  const periods = uncertainPeriods(chain);
  const mark = clockMarkOf(last);
  return splitAtBreaks({ start: timeOf(first.ts), end: timeOf(limit) }, breaks).map((range) => {
    const reachesEnd = range.endReason === undefined && range.end === timeOf(limit);
    const uncertain = periods.filter(({ from, to }) => from < range.end && to > range.start);
    return {
      ...(gapAfter && endFields(gapAfter)),
      ...range,
      first: opTimeOf(first),
      limit: opTimeOf({ ts: reachesEnd ? limit : timestampAt(range.end), term: last.end.term }),
      ...(mark && { writtenAt: Math.min(range.end, mark.to - SECOND) }),
      ...(uncertain.length > 0 && { uncertain }),
    };
  });
}

export const archiveRanges = (segments: readonly Segment[]): readonly OplogRange[] =>
  chainsOf(segments).flatMap((chain, index, all) => {
    const next = all[index + 1]?.[0];
    return rangesOfChain(
      chain,
      next && knownEnd(next.timeline === chain[0]!.timeline ? 'SegmentLost' : 'NotSaved'),
    );
  });

/** The segments after a position, in its timeline. Without a term, the position is anywhere in its second. */
export function segmentsAfter(segments: readonly Segment[], from: Position): readonly Segment[] {
  const all = chainsOf(segments).flat();
  const first = all.findLast(({ start, end }) =>
    from.term === 0n
      ? timeOf(start.ts) <= timeOf(from.ts) && from.ts <= end.ts
      : isAtOrBefore(start, from) && isAtOrBefore(from, end),
  );
  // Without such a segment, the reader reports the gap before the later ones.
  return all.filter(({ timeline, end }) => end.ts > from.ts && timeline === (first?.timeline ?? timeline));
}
