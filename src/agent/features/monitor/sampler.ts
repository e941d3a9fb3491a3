/** Keeps the last hour of a member's samples in memory. */

import type { MongoClient } from 'mongodb';
import type { Clock } from '../../../base/clock.ts';
import { equalValues } from '../../../base/equal.ts';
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
import type { DatabaseFacts, MemberFacts } from '../../../protocol/facts.ts';
import {
  type DatabaseSize,
  type MemberStatistics,
  SAMPLES_KEPT,
  type Sample,
  type SizeMeasurement,
} from '../../../protocol/monitor.ts';
import { type Grid, type Peaks, peaksOf } from '../../../protocol/peaks.ts';
import { SAMPLE_INTERVAL } from '../../../protocol/sampleInterval.ts';
import { bounded } from '../../../system/clock.ts';
import type { Observer } from '../../core/database/observer.ts';
import type { Space } from '../../core/host/space.ts';
import { DatabaseSizes } from './databaseSizes.ts';
import { activityValues } from './sampleValues.ts';
import { type Pace, Slowness } from './slowness.ts';

const OPLOG_INTERVAL: Millis = MINUTE;
/** A smaller difference from the control plane's clock may be the request's delay. */
const MIN_CLOCK_OFFSET: Millis = 5 * SECOND;

interface SamplerOptions {
  readonly serviceId: string;
  readonly clock: Clock;
  /** The observer's client; null unless it is authenticated. */
  readonly client: () => MongoClient | null;
  readonly database: () => DatabaseFacts | null;
  readonly observer: Pick<Observer, 'commitWaitMillis' | 'syncSource'>;
  /** Called when the facts have changed. */
  readonly changed: () => void;
  readonly space: () => Space | null;
  readonly sizes: () => Promise<readonly DatabaseSize[] | null>;
}

export class Sampler {
  readonly #options: SamplerOptions;
  readonly #sizes: DatabaseSizes;
  readonly #samples: Sample[] = [];
  readonly #slowness = new Slowness();
  /** Clients with an unanswered read. A second read would take the observer's connection. */
  readonly #busy = new WeakMap<MongoClient, Promise<unknown>>();
  #listing: Promise<readonly string[] | null> | null = null;
  #activity: Activity | null = null;
  #oplog: Oplog | null = null;
  #oplogAt: Millis = 0;
  #cancel: () => void = () => {};

  constructor(options: SamplerOptions) {
    this.#options = options;
    this.#sizes = new DatabaseSizes(options.clock, options.sizes);
    // Spreads the members of a host over the interval.
    this.#schedule(hash(options.serviceId) % SAMPLE_INTERVAL);
  }

  get serviceId(): string {
    return this.#options.serviceId;
  }

  get activity(): Activity | null {
    return this.#activity;
  }

  get facts(): Pick<MemberFacts, 'slowness'> {
    const slowness = this.#slowness.facts;
    return equalValues(slowness, {}) ? {} : { slowness };
  }

  /** Null if the last measurement failed. */
  get latest(): MemberStatistics | null {
    if (this.#activity === null) return null;
    const { serviceId } = this.#options;
    const { operations, connections, server } = this.#activity;
    const { majorityWriteMillis = null } = this.#samples.at(-1) ?? {};
    return {
      serviceId,
      operations,
      connections,
      server,
      operationsPerSecond: this.#samples.at(-1)?.operationsPerSecond ?? null,
      ...(majorityWriteMillis !== null && { majorityWriteMillis }),
      dataBytes: this.#sizes.totalBytes,
      oplogSeconds: null,
      oplogUsedRatio: null,
      ...this.#oplog,
    };
  }

  since(time: Millis): readonly Sample[] {
    return this.#samples.filter(({ at }) => at > time);
  }

  /** On the clock of the control plane, which shows `now`. */
  peaks(grid: Grid, now: Millis, metrics: readonly string[]): Peaks {
    const offset = now - this.#options.clock.now();
    return peaksOf(this.#samples, grid, Math.abs(offset) < MIN_CLOCK_OFFSET ? 0 : offset, metrics);
  }

  /** None while the member does not answer, because its databases may have changed since. */
  sizes(period: Millis): readonly SizeMeasurement[] {
    return this.#activity === null ? [] : this.#sizes.within(period);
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
    if (activity?.self == null) this.#oplog = null;
    // A router has no cache, and no data.
    if (activity?.server.cache_bytes !== undefined) void this.#sizes.refresh(activity.uptimeMillis);
    const sample = {
      at,
      ...activityValues(this.#activity, activity, this.#options.observer.commitWaitMillis),
      lagSeconds: lagSeconds(this.#options.database(), activity),
      diskFreeBytes: space?.freeBytes ?? null,
      diskTotalBytes: space?.totalBytes ?? null,
      oplogWindowSeconds: this.#oplog?.oplogSeconds ?? null,
      dataBytes: activity && this.#sizes.totalBytes,
    };
    this.#samples.push(sample);
    this.#followPace(sample, activity);
    if (this.#samples.length > SAMPLES_KEPT) this.#samples.shift();
    this.#activity = activity;
    if (activity?.self == null) return;
    if (this.#oplog === null || Math.abs(at - this.#oplogAt) >= OPLOG_INTERVAL) {
      this.#oplog = await this.#read(readOplog);
      this.#oplogAt = at;
    }
  }

  /**
   * Updates the member's slowness. A server that is too busy for one sample has not become fast, so only
   * a lost connection ends its slowness.
   */
  #followPace(sample: Sample, activity: Activity | null): void {
    const database = this.#options.database();
    if (activity === null && database?.kind === 'reachable') return;
    const before = this.#slowness.facts;
    const { syncSource } = this.#options.observer;
    this.#slowness.take({ ...paceOf(sample, database, this.#activity, activity), syncSource });
    if (!equalValues(before, this.#slowness.facts)) this.#options.changed();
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

function lagSeconds(database: DatabaseFacts | null, activity: Activity | null): number | null {
  if (database?.kind !== 'reachable') return null;
  const lag = database.peers.find(({ host }) => host === activity?.self)?.lagMillis;
  return lag == null ? null : lag / SECOND;
}

function paceOf(
  sample: Sample,
  database: DatabaseFacts | null,
  before: Activity | null,
  after: Activity | null,
): Omit<Pace, 'syncSource'> {
  const { state, config, replication, majorityWrites } = database?.kind === 'reachable' ? database : {};
  const isDelayed = config?.members.some(
    ({ host, secondaryDelaySecs }) => host === after?.self && secondaryDelaySecs,
  );
  // A delayed or locked secondary has a full buffer by design.
  const isSecondary = state === 'SECONDARY' && !isDelayed && !replication?.fsyncLocked;
  const throttled = (activity: Activity | null): number =>
    activity?.server.flow_control_seconds_total ?? Number.NaN;
  return {
    role: state === 'PRIMARY' ? 'primary' : isSecondary ? 'secondary' : 'other',
    majorityWriteMillis: sample.majorityWriteMillis,
    throttledMillis: (throttled(after) - throttled(before)) * SECOND || 0,
    lagMillis: sample.lagSeconds && sample.lagSeconds * SECOND,
    bufferBytes: after?.server.replication_buffer_bytes ?? null,
    isStalled: majorityWrites?.kind === 'stalled',
    freeBytes: sample.diskFreeBytes,
  };
}
