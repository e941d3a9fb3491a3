/**
 * The balancer of one sharded cluster. It migrates one chunk at a time, in steps that each need a majority: the donor
 * stops taking writes, the recipient gets the documents, the config servers record the new owner, and the donor deletes
 * its copy. After an interruption, the donor asks the config servers for the outcome.
 */
import type { Rng } from '../../src/base/rng.ts';
import { type Millis, SECOND } from '../../src/base/units.ts';
import { CHUNKS, chunkOf, type Route, routeOf, takes } from './chunks.ts';
import type { Change, DataDirectory } from './data.ts';
import { clusterNamed, primaryOf, setsOf, userSetOf } from './groundTruth.ts';
import type { Answer, Mongod } from './mongod.ts';
import type { Simulation } from './simulation.ts';

const WRITE_LIMIT: Millis = 10 * SECOND;

interface Move {
  readonly config: Mongod;
  readonly chunk: number;
  readonly from: Route;
  readonly to: string;
}

export class Balancer {
  readonly #sim: Simulation;
  readonly #cluster: string;
  readonly #rng: Rng;

  constructor(sim: Simulation, cluster: string) {
    this.#sim = sim;
    this.#cluster = cluster;
    this.#rng = sim.rng.fork(`balancer ${cluster}`);
    this.#later();
  }

  #later(): void {
    this.#sim.timeline.after(SECOND + this.#rng.below(5 * SECOND), () => {
      this.#round();
      this.#later();
    });
  }

  #round(): void {
    const config = this.#configPrimary();
    if (config === null || config.moving !== null) return;
    for (const donor of this.#shards()) this.#recoverMigration(config, donor);
    const uneven = this.#uneven(config);
    if (uneven !== null)
      this.#begin(uneven, 50 + this.#rng.below(this.#sim.faultModel.faultsEnded ? 500 : 4000));
  }

  /** Migrates a random chunk even if the shards are balanced. Copying takes `millis`. */
  moveSome(millis: Millis): void {
    const config = this.#configPrimary();
    if (config === null || config.moving !== null || !config.data.balancerOn) return;
    const chunk = this.#rng.below(CHUNKS);
    const from = routeOf(config.data, chunk, config.machine.committed.op);
    const others = [...config.data.shards.keys()].filter((name) => name !== from?.shard);
    if (from !== null && others.length > 0)
      this.#begin({ config, chunk, from, to: this.#rng.pick(others) }, millis);
  }

  /** A migration from the fullest shard to the emptiest; null if they are balanced or the balancer is off. */
  #uneven(config: Mongod): Move | null {
    const { data, machine } = config;
    if (!data.balancerOn || data.shards.size < 2) return null;
    const routes = Array.from({ length: CHUNKS }, (_, chunk) => routeOf(data, chunk, machine.committed.op));
    const count = (name: string): number => routes.filter((route) => route?.shard === name).length;
    const names = [...data.shards.keys()].sort((a, b) => count(b) - count(a));
    const [most, fewest] = [names[0] as string, names.at(-1) as string];
    const chunk = routes.findIndex((route) => route?.shard === most);
    const from = routes[chunk];
    return from == null || count(most) - count(fewest) < 2 ? null : { config, chunk, from, to: fewest };
  }

  // ── one migration ──────────────────────────────────────────────────────────────────────────────────────────────

  #begin(move: Move, copies: Millis): void {
    const { config, chunk, from, to } = move;
    const waiting: (() => void)[] = [];
    config.moving = { waiting };
    this.#sim.log('balancer', `moves chunk ${chunk} of ${this.#cluster} from ${from.shard} to ${to}`);
    const over = (how: string): void => {
      this.#sim.log('balancer', `chunk ${chunk} of ${this.#cluster} ${how}`);
      config.moving = null;
      for (const wake of waiting) wake();
    };
    this.#sim.timeline.after(copies, () => this.#give(move, over));
  }

  #give(move: Move, over: (how: string) => void): void {
    const { config, chunk, from, to } = move;
    const [donor, recipient] = [this.#primary(from.shard), this.#primary(to)];
    const reaches = donor !== null && recipient !== null && config.canUse(donor) && donor.canUse(recipient);
    if (!reaches || !takes(donor.data, chunk, from.version)) {
      over('stays: its shards are not ready');
      return;
    }
    const version = from.version + 1;
    const ids = [...donor.data.writes].filter((id) => chunkOf(id) === chunk);
    this.#write(donor, { kind: 'gives', chunk, version }, over, () =>
      this.#write(this.#primary(to), { kind: 'gets', chunk, version, ids }, over, () => {
        const late = newest(config.data, chunk) !== from.version;
        const known = late ? null : config;
        this.#write(known, { kind: 'chunk', chunk, shard: to, version }, over, () => over(`is on ${to}`));
      }),
    );
  }

  #write(at: Mongod | null, change: Change, over: (how: string) => void, then: () => void): void {
    const came = ({ kind }: Answer): void => {
      if (kind === 'done') then();
      else over(`is interrupted at ${change.kind}`);
    };
    if (at === null) came({ kind: 'lost' });
    else at.write(change, this.#sim.timeline.now + WRITE_LIMIT, came);
  }

  // ── interrupted migrations ─────────────────────────────────────────────────────────────────────────────────────

  #recoverMigration(config: Mongod, donor: Mongod): void {
    if (!donor.canUse(config)) return;
    const own = donor.options.setName;
    for (const [chunk, { state, version }] of donor.data.chunks) {
      if (state !== 'giving') continue;
      const route = routeOf(config.data, chunk, config.machine.committed.op);
      const write = (at: Mongod, change: Change): void =>
        at.write(change, this.#sim.timeline.now + WRITE_LIMIT, () => {});
      if (route !== null && route.version >= version) {
        const kept = route.shard === own;
        write(
          donor,
          kept ? { kind: 'keeps', chunk, version: route.version } : { kind: 'gave', chunk, version },
        );
      } else if (newest(config.data, chunk) < version) {
        // This makes a late commit of the interrupted migration fail.
        write(config, { kind: 'chunk', chunk, shard: own, version: version + 1 });
      }
    }
  }

  // ── primaries ──────────────────────────────────────────────────────────────────────────────────────────────────

  #configPrimary(): Mongod | null {
    const object = clusterNamed(this.#sim, this.#cluster);
    return object === null ? null : primaryOf(this.#sim, userSetOf(object));
  }

  #shards(): readonly Mongod[] {
    const object = clusterNamed(this.#sim, this.#cluster);
    const sets = object === null ? [] : setsOf(object).slice(1);
    return sets.flatMap((set) => primaryOf(this.#sim, set) ?? []);
  }

  #primary(shard: string): Mongod | null {
    return this.#shards().find(({ options }) => options.setName === shard) ?? null;
  }
}

/** The latest version of a chunk, whether or not it is majority-committed. */
function newest({ placements }: DataDirectory, chunk: number): number {
  const last = placements.findLast(({ change }) => change.kind === 'chunk' && change.chunk === chunk);
  return last?.change.kind === 'chunk' ? last.change.version : 0;
}
