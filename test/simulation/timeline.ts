/** Virtual time: one event queue in one thread. The same seed gives the same events in the same order. */
import { Heap } from '../../src/base/heap.ts';
import type { Millis } from '../../src/base/units.ts';

/** The start time of every run. */
export const BEGIN: Millis = 1_700_000_000_000;

interface Event {
  at: Millis;
  readonly order: number;
  run: (() => void) | null;
}

export class Timeline {
  now: Millis = BEGIN;
  /** Set by an event that resolves promises, which must settle before time advances. */
  hasPromises = false;
  /** Events run so far. */
  count = 0;
  skipped: Millis = 0;
  #order = 0;
  readonly #heap = new Heap(before);

  /** Schedules a call, never in the past, and returns the function that cancels it. */
  at(time: Millis, run: () => void): () => void {
    const event: Event = { at: Math.max(time, this.now), order: this.#order++, run };
    this.#heap.push(event);
    return () => {
      event.run = null;
    };
  }

  after(delay: Millis, run: () => void): () => void {
    return this.at(this.now + delay, run);
  }

  /** Moves the clock and all pending events forward, as if every machine had been suspended. */
  skip(millis: Millis): void {
    const events: Event[] = [];
    for (let event = this.#heap.first; event !== undefined; event = this.#heap.first) {
      this.#heap.shift();
      events.push(event);
    }
    for (const event of events) {
      event.at += millis;
      this.#heap.push(event);
    }
    this.now += millis;
    this.skipped += millis;
  }

  /** Runs events until this time, or until `going` returns false. Promises settle between events. */
  async run(until: Millis, going: () => boolean = () => true): Promise<void> {
    await this.#drainPromises();
    for (let event = this.#heap.first; event !== undefined && event.at <= until; event = this.#heap.first) {
      this.#heap.shift();
      if (event.run === null) continue;
      this.now = event.at;
      this.count++;
      event.run();
      if (this.hasPromises) await this.#drainPromises();
      if (!going()) return;
    }
    this.now = Math.max(this.now, until);
  }

  /**
   * `nextTick` from within a promise runs after all pending promise jobs. Nothing here waits for I/O, so the much
   * slower event loop is not needed.
   */
  async #drainPromises(): Promise<void> {
    this.hasPromises = false;
    await new Promise<void>((resolve) => process.nextTick(resolve));
  }
}

const before = (a: Event, b: Event): boolean => a.at < b.at || (a.at === b.at && a.order < b.order);
