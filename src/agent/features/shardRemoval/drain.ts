/** A router's part in the removal of shards: inspections and moves, which can both outlast a request. */
import type { Clock } from '../../../base/clock.ts';
import { equalValues } from '../../../base/equal.ts';
import { BelayError } from '../../../base/error.ts';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { within } from '../../../base/within.ts';
import type { CommandOutcome, MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import type { DrainFacts, Move, ShardRemovalCommand } from '../../../protocol/shardRemoval.ts';
import { abortable } from '../../../system/clock.ts';
import type { WorkGroup } from '../../../system/work.ts';
import { ClusterReader } from '../../core/database/clusterReader.ts';
import { done } from '../../core/database/commandContext.ts';
import { dropClient, endpointOf, openClient, refusal } from '../../core/database/mongo.ts';
import { inspectShards } from './inspect.ts';
import { Measurements } from './measurements.ts';

/** An inspection is reused for this many times its duration, which limits the load with many collections. */
const REUSE_FACTOR = 5;
const MIN_REUSE: Millis = 2 * SECOND;
/** How long a request waits for a new inspection if there is a recent one. */
const PATIENCE: Millis = SECOND;

interface Inspection {
  readonly shards: readonly string[];
  readonly facts: Promise<DrainFacts>;
  previous: Promise<DrainFacts> | undefined;
  expiresAt: Millis;
}

export class ShardDrain {
  readonly #jobs: WorkGroup;
  readonly #clock: Clock;
  readonly #config: () => MemberGoalConfig | null;
  readonly #measurements: Measurements;
  #inspection: Inspection | undefined;
  #moving: Move | undefined;
  #failure: { move: Move; message: string; count: number; at: Millis } | undefined;

  /** `config` is null unless the member's own process listens on its port. */
  constructor(jobs: WorkGroup, clock: Clock, config: () => MemberGoalConfig | null) {
    this.#jobs = jobs;
    this.#clock = clock;
    this.#config = config;
    this.#measurements = new Measurements(clock);
  }

  async facts(shards: readonly string[]): Promise<DrainFacts> {
    const [moving, failure] = [this.#moving, this.#failure];
    const { facts, previous } = this.#inspect(shards);
    return {
      ...(await (previous
        ? within(this.#clock, PATIENCE, 'inspection', facts).catch(() => previous)
        : facts)),
      ...(moving && { moving }),
      ...(failure && { failure: { ...failure, ageMillis: Math.abs(this.#clock.now() - failure.at) } }),
    };
  }

  /** The cluster may have changed. */
  invalidate(): void {
    this.#measurements.clear();
    this.#inspection = undefined;
  }

  /** MongoDB continues the move if the agent or the router stops. */
  startMove({ as, move, to }: Extract<ShardRemovalCommand, { kind: 'startMove' }>): CommandOutcome {
    if (this.#moving !== undefined) return done({ already: true });
    const client = openClient(endpointOf(this.#running()), as);
    const options =
      move.command === 'movePrimary' ? { to, writeConcern: { w: 'majority' } } : { toShard: to };
    const count = this.#failure?.move.name === move.name ? this.#failure.count + 1 : 1;
    [this.#moving, this.#failure] = [move, undefined];
    const command = { [move.command]: move.name, ...options };
    void this.#jobs
      .run(move.command, (signal) => abortable(client.db('admin').command(command), signal))
      .catch((error) => {
        this.#failure = { move, message: refusal(error).message.slice(0, 500), count, at: this.#clock.now() };
        // The collection may have been dropped since it was listed.
        this.#measurements.clear();
      })
      .finally(() => {
        this.#moving = undefined;
        this.#inspection = undefined;
        dropClient(client);
      });
    return done();
  }

  #running(): MemberGoalConfig {
    const config = this.#config();
    if (config === null) throw new BelayError('Refused', 'the router is not running', { retry: 'later' });
    return config;
  }

  #inspect(shards: readonly string[]): Inspection {
    const start = this.#clock.now();
    const last = equalValues(this.#inspection?.shards, shards) ? this.#inspection : undefined;
    if (last !== undefined && start < last.expiresAt) return last;
    const cluster = new ClusterReader(this.#running());
    this.#measurements.expire();
    const facts = this.#jobs
      .run('inspection of shards', (signal) =>
        abortable(inspectShards(cluster, shards, this.#measurements), signal),
      )
      .catch((error) => Promise.reject(new BelayError('Refused', refusal(error).message, { retry: 'later' })))
      .finally(() => {
        cluster.close();
        const end = this.#clock.now();
        inspection.expiresAt = end + Math.max(MIN_REUSE, REUSE_FACTOR * (end - start));
        inspection.previous = undefined;
      });
    const previous = last !== undefined && start - last.expiresAt < MINUTE ? last.facts : undefined;
    const inspection: Inspection = { shards, facts, previous, expiresAt: Number.POSITIVE_INFINITY };
    this.#inspection = inspection;
    return inspection;
  }
}
