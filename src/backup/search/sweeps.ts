/**
 * Follows a script that runs the same updateMany or deleteMany in many collections. Its small tenants have too few writes for
 * a burst, and only the writes around them show that they belong to the mistake.
 */
import { MIN_BURST_WRITES } from '../../protocol/oplogSearch.ts';
import { namePattern } from '../../protocol/writeRuns.ts';
import { secondOf } from './bursts.ts';
import { extend, type Finding, Findings, finding } from './findings.ts';

/** The longest pause within a sweep. It exceeds the TTL monitor's period, so that its passes are seen as one routine. */
const PAUSE_SECONDS = 120;
/** A collection is visited again if it has writes this long after its last visit or burst. */
const VISIT_SECONDS = 30;
/** A script visits each collection once, or a few times if it is repeated. The application and the TTL monitor keep coming back. */
const MAX_VISITS = 3;
/** Without any burst, a sweep needs this many collections. */
const MIN_SMALL_COLLECTIONS = 10;
/** The most collections that are tracked for one open sweep, and for all ended sweeps together. */
const MAX_COLLECTIONS = 100_000;

/** The writes of a sweep to one collection. */
interface Visited {
  /** Has the first position and the total count. */
  readonly writes: Finding;
  lastSecond: number;
  lastVisit: number;
  visits: number;
  hasBurst: boolean;
}

interface OpenSweep {
  readonly collections: Map<string, Visited>;
  lastSecond: number;
  /** The application makes such writes, so a script's small writes cannot be told from them. */
  isRoutine: boolean;
}

/** `ts` is that of its first write, `namespace` is its name pattern, and `count` is its total. */
interface Sweep extends Finding {
  readonly collections: readonly Pick<Visited, 'writes' | 'lastSecond'>[];
}

/** Empty if the writes may be unrelated: they have fewer than two bursts, and reach less than one collection a second. */
function asSweep({ collections: byName }: OpenSweep): readonly Sweep[] {
  if (byName.size < 2) return [];
  const collections = [...byName.values()];
  const [first, last] = [collections[0]!.writes, collections.at(-1)!.writes];
  const bursts = collections.filter(({ hasBurst }) => hasBurst).length;
  const isFast = collections.length >= secondOf(last.ts) - secondOf(first.ts);
  const isLarge = bursts > 0 || collections.length >= MIN_SMALL_COLLECTIONS;
  if (bursts < 2 && !(isFast && isLarge)) return [];
  const count = collections.reduce((sum, { writes }) => sum + writes.count, 0);
  return [{ ...finding(first.kind, namePattern(first.namespace), first.ts), count, collections }];
}

function visit(sweep: OpenSweep, writes: Finding): void {
  const second = secondOf(writes.ts);
  const visited = sweep.collections.get(writes.namespace) ?? {
    writes: { ...writes, count: 0 },
    lastSecond: second,
    lastVisit: second,
    visits: 1,
    hasBurst: false,
  };
  sweep.collections.set(writes.namespace, visited);
  const isBurst = writes.count >= MIN_BURST_WRITES;
  const isNewVisit = second - visited.lastVisit > VISIT_SECONDS;
  if (isNewVisit) visited.visits++;
  if (isNewVisit || isBurst) visited.lastVisit = second;
  visited.hasBurst ||= isBurst;
  visited.lastSecond = second;
  extend(visited.writes, writes);
  sweep.isRoutine = visited.visits > MAX_VISITS || sweep.collections.size > MAX_COLLECTIONS;
  if (sweep.isRoutine) sweep.collections.clear();
}

export class Sweeps {
  /** By kind and name pattern. The one with the latest write is last. */
  readonly #open = new Map<string, OpenSweep>();
  readonly #ended: Sweep[] = [];
  #endedCollections = 0;

  /** Includes those that later entries may add to. A sweep can be recurring, like any finding. */
  get found(): readonly Sweep[] {
    const all = [...this.#ended, ...[...this.#open.values()].flatMap(asSweep)].map((sweep) => ({ ...sweep }));
    const recurrence = new Findings(() => false);
    for (const sweep of all) recurrence.add(sweep);
    return all;
  }

  /** Takes the writes of one second to one collection. They must not be retryable, as an application's single writes are. */
  add(writes: Finding): void {
    const key = `${writes.kind} ${namePattern(writes.namespace)}`;
    const sweep = this.#open.get(key) ?? { collections: new Map(), lastSecond: 0, isRoutine: false };
    sweep.lastSecond = secondOf(writes.ts);
    this.#open.delete(key);
    this.#open.set(key, sweep);
    if (!sweep.isRoutine) visit(sweep, writes);
  }

  endBefore(second: number): void {
    for (const [key, open] of this.#open) {
      if (second - open.lastSecond <= PAUSE_SECONDS) break;
      this.#open.delete(key);
      for (const sweep of asSweep(open)) {
        this.#ended.push(sweep);
        this.#endedCollections += sweep.collections.length;
      }
    }
    while (this.#endedCollections > MAX_COLLECTIONS)
      this.#endedCollections -= this.#ended.shift()!.collections.length;
  }
}

/** Finds the sweep of each burst, and the writes of the sweeps that no burst begins with. */
export function matchSweeps(
  sweeps: readonly Sweep[],
  bursts: readonly Finding[],
): { readonly sweepOf: ReadonlyMap<Finding, Sweep>; readonly small: readonly Finding[] } {
  const keyOf = ({ kind, namespace }: Finding): string => `${kind} ${namespace}`;
  const burstsByKey = Map.groupBy(bursts, keyOf);
  const sweepOf = new Map<Finding, Sweep>();
  const small: Finding[] = [];
  for (const sweep of sweeps)
    for (const { writes, lastSecond } of sweep.collections) {
      const own = (burstsByKey.get(keyOf(writes)) ?? []).filter(
        ({ ts }) => ts >= writes.ts && secondOf(ts) <= lastSecond,
      );
      for (const burst of own) sweepOf.set(burst, sweep);
      if (own.some(({ ts }) => ts === writes.ts)) continue;
      const count = own.reduce((rest, burst) => rest - burst.count, writes.count);
      small.push({ ...writes, count: Math.max(1, count), recurring: sweep.recurring });
      sweepOf.set(small.at(-1)!, sweep);
    }
  return { sweepOf, small };
}
