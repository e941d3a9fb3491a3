/** An application that keeps writing with majority write concern, and looks for every acknowledged write at the end. */

import { reached } from '../../simulator/src/member/optime.ts';
import type { Rng } from '../../src/base/rng.ts';
import { type Millis, SECOND } from '../../src/base/units.ts';
import type { StoredObject } from '../../src/engine/store.ts';
import { chunkOf, routeOf } from './chunks.ts';
import type { DataDirectory } from './data.ts';
import {
  clusterNamed,
  membersOf,
  type Part,
  partOf,
  primaryOf,
  routersOf,
  setsOf,
  specOf,
  statusOf,
  userSetOf,
} from './groundTruth.ts';
import type { Answer } from './mongod.ts';
import type { Simulation } from './simulation.ts';

const WRITE_LIMIT: Millis = 10 * SECOND;

/** Writes to the database with a given name, and records the acknowledged writes by its uid. */
export class Client {
  readonly acknowledged = new Map<string, Set<number>>();
  readonly #sim: Simulation;
  readonly #cluster: string;
  readonly #rng: Rng;
  readonly #mayWrite: () => boolean;
  #next = 1;

  constructor(sim: Simulation, cluster: string, mayWrite = (): boolean => true) {
    this.#mayWrite = mayWrite;
    this.#sim = sim;
    this.#cluster = cluster;
    this.#rng = sim.rng.fork(`client ${cluster}`);
    this.#later();
  }

  #later(): void {
    const most = this.#sim.faultModel.faultsEnded ? 6000 : 2500;
    this.#sim.timeline.after(500 + this.#rng.below(most), () => {
      if (this.#mayWrite()) this.#write();
      this.#later();
    });
  }

  #write(): void {
    const object = clusterNamed(this.#sim, this.#cluster);
    if (object === null || statusOf(object)?.phase === undefined) return;
    const { uid } = object.metadata;
    const limit = this.#sim.timeline.now + WRITE_LIMIT;
    const came = (id: number, answer: Answer): void => {
      if (answer.kind !== 'done') return;
      const known = this.acknowledged.get(uid) ?? new Set();
      this.acknowledged.set(uid, known.add(id));
    };
    if (specOf(object).type === 'ShardedCluster') {
      this.#throughRouter(object, limit, came);
      return;
    }
    const primary = primaryOf(this.#sim, uid);
    if (primary === null || primary.data.users.size < 5) return;
    const id = this.#next++;
    primary.write({ kind: 'write', id }, limit, (answer) => came(id, answer));
  }

  #throughRouter(object: StoredObject, limit: Millis, came: (id: number, answer: Answer) => void): void {
    const routers = membersOf(this.#sim, routersOf(object)).flatMap(({ router }) => router ?? []);
    const up = routers.filter(({ phase }) => phase === 'listening');
    const router = up[this.#rng.below(Math.max(1, up.length))];
    if (router === undefined) return;
    const id = this.#next++;
    router.write(id, limit, (answer) => came(id, answer));
  }

  /** The acknowledged writes that are missing. Call it after the faults have ended. */
  lost(object: StoredObject): readonly number[] {
    const acknowledged = [...(this.acknowledged.get(object.metadata.uid) ?? [])];
    const sets = new Map(setsOf(object).map((set) => [set, this.#dataOf(set)]));
    if (specOf(object).type !== 'ShardedCluster') {
      const data = sets.get(userSetOf(object));
      return acknowledged.filter((id) => data?.writes.has(id) !== true);
    }
    // A document on a shard that does not own its chunk counts as lost.
    const config = sets.get(userSetOf(object)) ?? null;
    return acknowledged.filter((id) => {
      const route = config === null ? null : routeOf(config, chunkOf(id), config.last.op);
      const data = route === null ? null : sets.get(`${object.metadata.uid}/${route.shard}`);
      return data?.writes.has(id) !== true;
    });
  }

  /** The primary's data or, without a primary, the newest volume, which has every majority-committed write. */
  #dataOf(set: Part): DataDirectory | null {
    const running = primaryOf(this.#sim, set)?.data;
    if (running !== undefined) return running;
    const all = [...this.#sim.machines.values()]
      .flatMap(({ disk }) => [...disk.volumes.values()])
      .filter(({ owner }) => owner !== null && partOf(owner) === set);
    return all
      .map(({ data }) => data)
      .reduce<DataDirectory | null>(
        (best, d) => (best !== null && reached(best.last.op, d.last.op) ? best : d),
        null,
      );
  }
}
