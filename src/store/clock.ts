import type { Clock } from '../base/clock.ts';
import type { Millis } from '../base/units.ts';

/**
 * Follows the database server's clock, so that all control planes agree on when a lock or a backoff ends. It runs on the
 * monotonic clock between readings. With SQLite it is the local clock.
 */
export class StoreClock implements Clock {
  readonly #local: Clock;
  /** The server's time minus the monotonic time. */
  #offset: Millis | null = null;

  constructor(local: Clock) {
    this.#local = local;
  }

  readonly now = (): Millis =>
    this.#offset === null ? this.#local.now() : Math.floor(this.monotonic() + this.#offset);
  readonly monotonic = (): Millis => this.#local.monotonic?.() ?? this.#local.now();
  readonly at = (time: Millis, call: () => void): (() => void) => this.#local.at(time + this.skew, call);

  /** How far the local clock is ahead. */
  get skew(): Millis {
    return this.#offset === null ? 0 : this.#local.now() - this.now();
  }

  /** Makes the smallest correction that is consistent with a reading, so that a slow reply changes nothing. */
  async align(read: () => Promise<Millis>): Promise<Millis> {
    const sent = this.monotonic();
    const time = await read();
    const received = this.monotonic();
    const offset = this.#offset ?? this.#local.now() - received;
    this.#offset = Math.min(Math.max(offset, time - received), time + 1 - sent);
    return time;
  }
}
