/** Limits the rate at which the copy and the verification read the source. The limit may change at any time. */
import { type Clock, monotonicNow, pause } from '../base/clock.ts';
import { type Bytes, type Millis, SECOND } from '../base/units.ts';
import { BATCH_BYTES } from '../collections/limits.ts';
import { SMALLEST_BATCH_BYTES } from './limits.ts';

const CHECK_INTERVAL: Millis = 100;
const BATCHES_PER_SECOND = 8;

export class Throttle {
  readonly #clock: Clock;
  readonly #bytesPerSecond: () => Bytes | undefined;
  /** The bytes that were read ahead of the limit. */
  #debt: Bytes = 0;
  #updatedAt: Millis;

  constructor(clock: Clock, bytesPerSecond: () => Bytes | undefined) {
    this.#clock = clock;
    this.#bytesPerSecond = bytesPerSecond;
    this.#updatedAt = monotonicNow(clock);
  }

  get batchBytes(): Bytes {
    const share = (this.#bytesPerSecond() ?? Number.POSITIVE_INFINITY) / BATCHES_PER_SECOND;
    return Math.max(SMALLEST_BATCH_BYTES, Math.min(BATCH_BYTES, share));
  }

  /** Whether reading must wait. */
  get isAhead(): boolean {
    const [now, rate] = [monotonicNow(this.#clock), this.#bytesPerSecond()];
    const repaid = rate === undefined ? this.#debt : (rate * (now - this.#updatedAt)) / SECOND;
    this.#debt = Math.max(0, this.#debt - repaid);
    this.#updatedAt = now;
    return this.#debt > 0;
  }

  /** Counts the bytes, and waits until more may be read. Returns false at the deadline, which is a monotonic time. */
  async pace(bytes: Bytes, deadline: Millis, signal: AbortSignal): Promise<boolean> {
    this.#debt = (this.isAhead ? this.#debt : 0) + bytes;
    for (;;) {
      signal.throwIfAborted();
      if (monotonicNow(this.#clock) >= deadline) return false;
      if (!this.isAhead) return true;
      const needed = (this.#debt * SECOND) / (this.#bytesPerSecond() ?? Number.POSITIVE_INFINITY);
      await pause(this.#clock, Math.min(CHECK_INTERVAL, Math.ceil(needed)), signal);
    }
  }
}
