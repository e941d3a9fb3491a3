/** Keeps the slow readings of an inspection for the next ones. Each move needs an inspection, and changes few readings. */
import type { Clock } from '../../../base/clock.ts';
import type { Millis } from '../../../base/units.ts';

/** Readings are kept for this many times the time that they took, so repeating them takes a fixed share of a drain. */
const KEEP_FACTOR = 20;

export class Measurements {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #known = new Map<string, unknown>();
  #since: Millis = 0;
  #cost: Millis = 0;

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  async of<T>(key: string, read: () => Promise<T>): Promise<T> {
    if (this.#known.has(key)) return this.#known.get(key) as T;
    const start = this.#clock.now();
    if (this.#known.size === 0) this.#since = start;
    const value = await read();
    this.#cost += Math.max(0, this.#clock.now() - start);
    this.#known.set(key, value);
    return value;
  }

  /** Called before an inspection. */
  expire(): void {
    if (Math.abs(this.#clock.now() - this.#since) >= KEEP_FACTOR * this.#cost) this.clear();
  }

  clear(): void {
    this.#known.clear();
    this.#cost = 0;
  }
}
