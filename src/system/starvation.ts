/** Notices when this process does not get to run: under load, in a throttled cgroup, while swapped out or stopped. */
import { type Millis, SECOND } from '../base/units.ts';

const TICK: Millis = 500;
/** A shorter delay of one timer is normal. */
const TOLERANCE: Millis = 100;
/** Covers a time-out and its second attempt. */
const WINDOW: Millis = 15 * SECOND;
const STARVED_AFTER: Millis = SECOND;

export class Starvation {
  readonly #now: () => Millis;
  #delays: { readonly at: Millis; readonly millis: Millis }[] = [];
  #tickedAt: Millis;

  constructor(now: () => Millis = () => performance.now()) {
    this.#now = now;
    this.#tickedAt = now();
  }

  /** Returns the function that ends the watch. */
  watch(): () => void {
    const timer = setInterval(() => this.tick(), TICK).unref();
    return () => clearInterval(timer);
  }

  tick(): void {
    const at = this.#now();
    const millis = at - this.#tickedAt - TICK;
    this.#tickedAt = at;
    this.#delays = this.#delays.filter((delay) => at - delay.at < WINDOW);
    if (millis > TOLERANCE) this.#delays.push({ at, millis });
  }

  /** Whether a time-out that has just passed may be this process's own fault. */
  get isStarved(): boolean {
    // After a pause, the caller's timer may run before this one.
    this.tick();
    return this.#delays.reduce((sum, { millis }) => sum + millis, 0) >= STARVED_AFTER;
  }
}
