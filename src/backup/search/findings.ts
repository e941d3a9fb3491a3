/** A bounded list of the destructive writes that a search has found. */
import { timeOf } from '../../collections/oplog/timestamp.ts';
import type { WriteSource } from '../../model/kinds/revert.ts';
import { type DestructiveWrite, MAX_FOUND_WRITES } from '../../protocol/oplogSearch.ts';
import { withRunStarts } from '../../protocol/writeRuns.ts';

/** A write is recurring if this many of the latest of its kind, in its collection, were at least half as large. */
const [REPEATS, LATEST] = [3, 8];

export interface Finding extends Pick<DestructiveWrite, 'kind' | 'namespace'> {
  readonly ts: bigint;
  count: number;
  recurring: boolean;
  copyable: boolean;
  buckets?: true;
  /** Only for deletes and updates: how they were sent, and the timestamp of the last one. */
  source?: WriteSource;
  lastSecond?: number;
  lastIncrement?: number;
}

/** Adds later writes to a finding. */
export function extend(whole: Finding, { count, lastSecond = 0, lastIncrement = 0 }: Finding): void {
  whole.count += count;
  whole.lastSecond = lastSecond;
  whole.lastIncrement = lastIncrement;
}

export const finding = (kind: Finding['kind'], namespace: string, ts: bigint): Finding => ({
  kind,
  namespace,
  ts,
  count: 0,
  recurring: false,
  copyable: false,
});

/** Each name is that of a database or a collection. */
export const overlaps = (a: string, b: string = a): boolean =>
  a === b || a === b.split('.', 1)[0] || b === a.split('.', 1)[0];

export const byTimestamp = (a: Finding, b: Finding): number => Number(a.ts - b.ts);

/** The most notable findings, which include the start of each run. */
export const limited = (findings: readonly Finding[], limit: number): Finding[] =>
  withRunStarts(findings.toSorted(byTimestamp), ({ ts }) => timeOf(ts), limit);

export const countUnusual = (findings: readonly Finding[]): number =>
  findings.filter(({ recurring }) => !recurring).length;

export class Findings {
  list: Finding[] = [];
  /** Whether some were discarded. Those that are not `wanted` go first. */
  overflowed = false;
  /** Whether one of those was wanted, and not recurring. */
  hasLost = false;
  readonly #wanted: (found: Finding) => boolean;
  readonly #latest = new Map<string, readonly Finding[]>();

  constructor(wanted: (found: Finding) => boolean) {
    this.#wanted = wanted;
  }

  add(found: Finding): void {
    if (!found.kind.startsWith('drop')) this.#markRecurring(found);
    if (this.list.push(found) <= MAX_FOUND_WRITES) return;
    const wanted = this.list.filter(this.#wanted);
    this.list = limited(wanted, MAX_FOUND_WRITES / 2);
    this.hasLost ||= countUnusual(this.list) < countUnusual(wanted);
    this.overflowed = true;
  }

  #markRecurring(found: Finding): void {
    const key = `${found.kind} ${found.namespace}`;
    const latest = this.#latest.get(key) ?? [];
    const peers = latest.filter(({ count }) => 2 * count >= found.count);
    if (peers.length >= REPEATS)
      for (const each of [found, ...peers]) each.recurring ||= each.count <= 2 * found.count;
    this.#latest.delete(key);
    this.#latest.set(key, [...latest.slice(1 - LATEST), found]);
    if (this.#latest.size > MAX_FOUND_WRITES) this.#latest.delete(this.#latest.keys().next().value!);
  }
}
