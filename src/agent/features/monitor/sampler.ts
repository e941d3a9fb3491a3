/** Keeps the last hour of a member's samples in memory. */

import type { MongoClient } from 'mongodb';
import type { Clock } from '../../../base/clock.ts';
import { BelayError } from '../../../base/error.ts';
import { hash } from '../../../base/rng.ts';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import {
  type Activity,
  type Oplog,
  readActivity,
  readDatabaseNames,
  readOplog,
} from '../../../driver/statistics.ts';
import type { DatabaseFacts } from '../../../protocol/facts.ts';
import {
  type MemberStatistics,
  SAMPLE_INTERVAL,
  SAMPLES_KEPT,
  type Sample,
} from '../../../protocol/monitor.ts';
import { type Grid, type Peaks, peaksOf } from '../../../protocol/peaks.ts';
import { bounded } from '../../../system/clock.ts';
import type { Space } from '../../core/host/space.ts';

const OPLOG_INTERVAL: Millis = MINUTE;
/** A smaller difference from the control plane's clock may be the request's delay. */
const MIN_CLOCK_OFFSET: Millis = 5 * SECOND;

interface SamplerOptions {
  readonly serviceId: string;
  readonly clock: Clock;
  /** The observer's client; null unless it is authenticated. */
  readonly client: () => MongoClient | null;
  readonly database: () => DatabaseFacts | null;
  readonly space: () => Space | null;
}

export class Sampler {
  readonly #options: SamplerOptions;
  readonly #samples: Sample[] = [];
  /** Clients with an unanswered read. A second read would take the observer's connection. */
  readonly #busy = new WeakMap<MongoClient, Promise<unknown>>();
  #listing: Promise<readonly string[] | null> | null = null;
  #activity: Activity | null = null;
  #oplog: Oplog | null = null;
  #oplogAt: Millis = 0;
  #cancel: () => void = () => {};

  constructor(options: SamplerOptions) {
    this.#options = options;
    // Spreads the members of a host over the interval.
    this.#schedule(hash(options.serviceId) % SAMPLE_INTERVAL);
  }

  get serviceId(): string {
    return this.#options.serviceId;
  }

  /** Null if the last measurement failed. */
  get latest(): MemberStatistics | null {
    if (this.#activity === null) return null;
    const { serviceId } = this.#options;
    const { operations, connections, server } = this.#activity;
    return {
      serviceId,
      operations,
      connections,
      server,
      oplogSeconds: null,
      oplogUsedRatio: null,
      ...this.#oplog,
    };
  }

  since(time: Millis): readonly Sample[] {
    return this.#samples.filter(({ at }) => at > time);
  }

  /** On the clock of the control plane, which shows `now`. */
  peaks(grid: Grid, now: Millis): Peaks {
    const offset = now - this.#options.clock.now();
    return peaksOf(this.#samples, grid, Math.abs(offset) < MIN_CLOCK_OFFSET ? 0 : offset);
  }

  /** Concurrent callers share one read. */
  async databaseNames(): Promise<readonly string[]> {
    this.#listing ??= this.#list().finally(() => {
      this.#listing = null;
    });
    const names = await this.#listing;
    if (names === null) throw new BelayError('NotReady', 'the member did not list its databases');
    return names;
  }

  close(): void {
    this.#cancel();
  }

  async #list(): Promise<readonly string[] | null> {
    const { clock, client: current } = this.#options;
    for (let client = current(); client !== null && this.#busy.has(client); client = current()) {
      const settled = Promise.allSettled([this.#busy.get(client)]);
      if ((await bounded(clock, settled).catch(() => null)) === null) return null;
    }
    return this.#read(readDatabaseNames);
  }

  #schedule(delay: Millis): void {
    const { clock } = this.#options;
    this.#cancel = clock.at(clock.now() + delay, () => {
      this.#schedule(SAMPLE_INTERVAL);
      void this.#sample(clock.now());
    });
  }

  async #sample(at: Millis): Promise<void> {
    const activity = await this.#read(readActivity);
    const space = this.#options.space();
    this.#samples.push({
      at,
      ...rates(this.#activity, activity),
      memoryBytes: activity?.memoryBytes ?? null,
      cacheBytes: activity?.cacheBytes ?? null,
      cacheLimitBytes: activity?.cacheLimitBytes ?? null,
      connections: activity?.connections ?? null,
      lagSeconds: lagSeconds(this.#options.database(), activity),
      diskFreeBytes: space?.freeBytes ?? null,
      diskTotalBytes: space?.totalBytes ?? null,
    });
    if (this.#samples.length > SAMPLES_KEPT) this.#samples.shift();
    this.#activity = activity;
    if (activity?.self == null) this.#oplog = null;
    else if (this.#oplog === null || Math.abs(at - this.#oplogAt) >= OPLOG_INTERVAL) {
      this.#oplog = await this.#read(readOplog);
      this.#oplogAt = at;
    }
  }

  /** A failure is a gap in the samples. The observer reports its cause. */
  async #read<T>(read: (client: MongoClient) => Promise<T>): Promise<T | null> {
    const client = this.#options.client();
    if (client === null || this.#busy.has(client)) return null;
    const reply = read(client).finally(() => this.#busy.delete(client));
    this.#busy.set(client, reply);
    return bounded(this.#options.clock, reply).catch(() => null);
  }
}

type Rates = Pick<Sample, 'operationsPerSecond' | 'readLatencyMillis' | 'writeLatencyMillis' | 'cpuPercent'>;

/** Null across a restart, which resets the counters. */
function rates(before: Activity | null, after: Activity | null): Rates {
  type Counter = (activity: Activity) => number;
  const ratio = (top: Counter, bottom: Counter, decimals: number): number | null => {
    if (before === null || after === null || before.pid !== after.pid) return null;
    const [rise, run] = [top(after) - top(before), bottom(after) - bottom(before)];
    return rise >= 0 && run > 0 ? Number((rise / run).toFixed(decimals)) : null;
  };
  const latency = (kind: 'reads' | 'writes'): number | null =>
    ratio(
      (a) => a[kind].micros / 1000,
      (a) => a[kind].count,
      3,
    );
  const seconds: Counter = (a) => a.uptimeMillis / SECOND;
  return {
    operationsPerSecond: ratio((a) => a.operations ?? Number.NaN, seconds, 1),
    readLatencyMillis: latency('reads'),
    writeLatencyMillis: latency('writes'),
    cpuPercent: ratio((a) => (100 * a.cpuMicros) / 1e6, seconds, 1),
  };
}

function lagSeconds(database: DatabaseFacts | null, activity: Activity | null): number | null {
  if (database?.kind !== 'reachable') return null;
  const lag = database.peers.find(({ host }) => host === activity?.self)?.lagMillis;
  return lag == null ? null : lag / SECOND;
}
