/** Keeps the last hour of the sizes of a member's databases. A measurement visits every collection, so it is rare. */
import type { Clock } from '../../../base/clock.ts';
import { type Bytes, HOUR, MINUTE, type Millis } from '../../../base/units.ts';
import { readDatabaseSizes, totalBytes } from '../../../driver/dataSize.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { type DatabaseSize, LARGEST_DATABASES, type SizeMeasurement } from '../../../protocol/monitor.ts';
import { dropClient, endpointOf, openClient } from '../../core/database/mongo.ts';

const INTERVAL: Millis = 5 * MINUTE;
/** In the first minutes of a process, because its data may just have been loaded or restored. */
const FIRST_INTERVAL: Millis = MINUTE;
/** Up to an hour, the pause after a measurement is at least this many times its duration. */
const PAUSE_FACTOR = 500;

interface Measurement {
  readonly at: Millis;
  /** Null if the measurement failed. */
  readonly totalBytes: Bytes | null;
  readonly largest: readonly DatabaseSize[];
}

/** Uses a connection of its own, so that the observer never waits for it. */
export async function measureDatabases(
  config: MemberGoalConfig | null,
): Promise<readonly DatabaseSize[] | null> {
  if (config === null) return null;
  const client = openClient(endpointOf(config), config.monitor);
  return readDatabaseSizes(client.db('admin')).finally(() => dropClient(client));
}

export class DatabaseSizes {
  readonly #clock: Clock;
  readonly #measure: () => Promise<readonly DatabaseSize[] | null>;
  readonly #measurements: Measurement[] = [];
  #leastPause: Millis = 0;
  #measuring = false;

  constructor(clock: Clock, measure: () => Promise<readonly DatabaseSize[] | null>) {
    this.#clock = clock;
    this.#measure = measure;
  }

  get totalBytes(): Bytes | null {
    return this.#measurements.at(-1)?.totalBytes ?? null;
  }

  /** Includes the measurement that held at the beginning of the period. */
  within(period: Millis): readonly SizeMeasurement[] {
    const now = this.#clock.now();
    return this.#measurements
      .filter((_, i, all) => (all[i + 1]?.at ?? Number.POSITIVE_INFINITY) > now - period)
      .map(({ at, largest }) => ({ ageMillis: Math.max(0, now - at), largest }));
  }

  /** Measures if the pause is over. */
  async refresh(uptime: Millis): Promise<void> {
    const began = this.#clock.now();
    const last = this.#measurements.at(-1);
    const pause = Math.max(this.#leastPause, uptime < INTERVAL ? FIRST_INTERVAL : INTERVAL);
    if (this.#measuring || (last !== undefined && Math.abs(began - last.at) < pause)) return;
    this.#measuring = true;
    const sizes = await this.#measure().catch(() => null);
    this.#measuring = false;
    const at = this.#clock.now();
    if (sizes !== null) this.#leastPause = Math.min(HOUR, PAUSE_FACTOR * (at - began));
    const largest = sizes?.toSorted((a, b) => b.bytes - a.bytes).slice(0, LARGEST_DATABASES) ?? [];
    this.#measurements.push({ at, totalBytes: sizes && totalBytes(sizes), largest });
    if (this.#measurements.length > HOUR / FIRST_INTERVAL + 1) this.#measurements.shift();
  }
}
