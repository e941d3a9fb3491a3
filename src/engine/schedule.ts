/** One timer for many keys: a heap with lazy deletion. */

import { type Clock, monotonicNow } from '../base/clock.ts';
import { Heap } from '../base/heap.ts';
import type { Millis } from '../base/units.ts';

interface Row {
  readonly key: string;
  readonly at: Millis;
}

/** Calls `due(key)` at the earliest time set for the key. */
export class Schedule {
  // Times are stored as monotonic, so that setting the clock back delays nothing.
  readonly #clock: Clock;
  readonly #due: (key: string) => void;
  readonly #times = new Map<string, Millis>();
  readonly #heap = new Heap<Row>((a, b) => a.at < b.at);
  #timer: { readonly at: Millis; readonly cancel: () => void } | null = null;

  constructor(clock: Clock, due: (key: string) => void) {
    this.#clock = clock;
    this.#due = due;
  }

  has(key: string): boolean {
    return this.#times.has(key);
  }

  set(key: string, wallTime: Millis): void {
    const at = monotonicNow(this.#clock) + wallTime - this.#clock.now();
    const known = this.#times.get(key);
    if (known !== undefined && known <= at) return;
    this.#times.set(key, at);
    this.#heap.push({ key, at });
    this.#arm();
  }

  cancel(key: string): void {
    this.#times.delete(key);
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#times.clear();
    this.#heap.clear();
  }

  #arm(): void {
    const { first } = this.#heap;
    if (first === undefined || (this.#timer !== null && this.#timer.at <= first.at)) return;
    this.#timer?.cancel();
    const wait = Math.max(0, first.at - monotonicNow(this.#clock));
    this.#timer = { at: first.at, cancel: this.#clock.at(this.#clock.now() + wait, () => this.#fire()) };
  }

  #fire(): void {
    this.#timer = null;
    const now = monotonicNow(this.#clock);
    for (let { first } = this.#heap; first !== undefined && first.at <= now; first = this.#heap.first) {
      this.#heap.shift();
      if (this.#times.get(first.key) !== first.at) continue;
      this.#times.delete(first.key);
      this.#due(first.key);
    }
    this.#arm();
  }
}
