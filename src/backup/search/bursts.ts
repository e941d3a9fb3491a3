/** The oplog does not say which statement wrote an entry, so a burst is recognised by its rate. */
import { MIN_BURST_WRITES } from '../../protocol/oplogSearch.ts';
import { extend, type Finding } from './findings.ts';

/** A second belongs to a burst if it has this many times the usual writes, and `MIN_BURST_WRITES` more. */
const FACTOR = 3;
/** The longest pause within a burst. */
const PAUSE_SECONDS = 5;
/** A burst that lasts this long may be a workload, and another burst can begin on top of it. */
const STEADY_SECONDS = 10;
/** The share of the usual rate that carries over to the next second. */
const DECAY = 0.9;

export const secondOf = (ts: bigint): number => Number(ts >> 32n);
const exceeds = (count: number, rate: number): boolean => count >= FACTOR * rate + MIN_BURST_WRITES;

/** Follows one kind of write in one collection. */
export class WriteRate {
  burst: Finding | undefined;
  #burstEnd = 0;
  #usual = 0;
  #previous: Finding | undefined;

  /** Takes the writes of one second, and returns the burst that has ended before them. */
  add(writes: Finding): Finding | undefined {
    const second = secondOf(writes.ts);
    const elapsed = second - secondOf(this.#previous?.ts ?? 0n);
    const ended =
      second - this.#burstEnd > PAUSE_SECONDS ? this.#end() : this.#endWorkload(second, writes.count);
    if (this.burst === undefined) this.#usual *= DECAY ** Math.max(0, elapsed - 1);
    // A statement may have only a few writes in its first and last second.
    if (exceeds(writes.count, this.#usual)) {
      this.burst ??= this.#previous && elapsed === 1 ? { ...this.#previous } : { ...writes, count: 0 };
      this.#burstEnd = second;
    }
    if (this.burst === undefined) this.#usual = DECAY * this.#usual + (1 - DECAY) * writes.count;
    else if (second <= this.#burstEnd + 1) extend(this.burst, writes);
    this.#previous = writes;
    return ended;
  }

  /** The bursts that are not finished, if the oplog ends with these writes. */
  preview(writes: Finding): readonly Finding[] {
    const copy = new WriteRate();
    copy.burst = this.burst && { ...this.burst };
    [copy.#burstEnd, copy.#usual, copy.#previous] = [this.#burstEnd, this.#usual, this.#previous];
    return [copy.add(writes), copy.burst].filter((burst) => burst !== undefined);
  }

  isIdleAt(second: number): boolean {
    return second - secondOf(this.#previous?.ts ?? 0n) > PAUSE_SECONDS;
  }

  #endWorkload(second: number, count: number): Finding | undefined {
    if (this.burst === undefined) return undefined;
    const age = second - secondOf(this.burst.ts);
    if (age < STEADY_SECONDS || !exceeds(count, this.burst.count / age)) return undefined;
    this.#usual = this.burst.count / age;
    return this.#end();
  }

  #end(): Finding | undefined {
    const { burst } = this;
    this.burst = undefined;
    return burst;
  }
}
