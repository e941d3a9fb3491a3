/**
 * One mongos process. It listens only after it has reached the config servers, routes by their majority-committed
 * state, and follows the changes of their membership.
 */

import { compareConfigs } from '../../simulator/src/member/config.ts';
import type { Millis } from '../../src/base/units.ts';
import { chunkOf, routeOf, takes } from './chunks.ts';
import type { Change } from './data.ts';
import { shareKey } from './keyfile.ts';
import { majorOf } from './majorOf.ts';
import {
  type Answer,
  type Environment,
  type Exit,
  type Mongod,
  type MongodOptions,
  tlsCompatible,
} from './mongod.ts';

const RETRY: Millis = 2_000;
/** The exit code for incompatible config servers. */
const EXIT_SHARDING_ERROR = 5;

export interface RouterOptions extends Omit<MongodOptions, 'setName' | 'configServer' | 'data'> {
  /** `set/host:port,…` */
  readonly configServers: string;
}

export class Router {
  readonly kind = 'router';
  readonly options: RouterOptions;
  readonly host: string;
  readonly pid: number;
  phase: 'starting' | 'listening' | 'gone' = 'starting';
  since: Millis = 0;
  stopping = false;
  /** It hangs, and answers nothing. */
  stuck = false;
  readonly #env: Environment;
  #servers: readonly string[];

  constructor(env: Environment, options: RouterOptions, pid: number) {
    this.#env = env;
    this.options = options;
    this.pid = pid;
    this.host = `${options.address}:${options.port}`;
    this.#servers = (options.configServers.split('/')[1] ?? '').split(',');
    env.timeline.after(options.startMillis, () => this.#load());
  }

  // ── lifecycle ──────────────────────────────────────────────────────────────────────────────────────────────────

  #load(): void {
    if (this.phase !== 'starting') return;
    const { refuses, port } = this.options;
    const taken = this.#env.listening.has(this.host) || this.#env.routers.has(this.host);
    if (refuses !== null) this.#end({ code: 2, signal: null, message: refuses });
    else if (taken) this.#end({ code: 48, signal: null, message: `port ${port} is in use` });
    else this.#meet();
  }

  #meet(): void {
    const primary = this.stuck ? null : this.configPrimary();
    if (primary === null) {
      this.#env.timeline.after(RETRY, () => this.#load());
      return;
    }
    if (!this.#fits(primary)) {
      const message = `the config servers have feature compatibility version ${primary.data.fcv}`;
      this.#end({ code: EXIT_SHARDING_ERROR, signal: null, message });
      return;
    }
    this.phase = 'listening';
    this.since = this.#env.timeline.now;
    this.#env.routers.set(this.host, this);
    this.options.changed();
  }

  #fits(primary: Mongod): boolean {
    return (majorOf(this.options.version) ?? 0) >= (majorOf(primary.data.fcv ?? '') ?? 0);
  }

  /** SIGTERM. A process that hangs exits when it continues. */
  terminate(): void {
    if (this.phase === 'gone' || this.stopping) return;
    this.stopping = true;
    if (!this.stuck) this.#end({ code: 0, signal: null, message: 'it was shut down' });
  }

  kill(signal = 'SIGKILL'): void {
    this.#end({ code: null, signal, message: `it was ended by ${signal}` });
  }

  /** Ends a hang. */
  wake(): void {
    this.stuck = false;
    if (this.stopping) this.#end({ code: 0, signal: null, message: 'it was shut down' });
  }

  #end(exit: Exit): void {
    if (this.phase === 'gone') return;
    if (this.#env.routers.get(this.host) === this) this.#env.routers.delete(this.host);
    this.phase = 'gone';
    this.options.exited(exit);
  }

  // ── routing ────────────────────────────────────────────────────────────────────────────────────────────────────

  /** The primary of the config servers, if it is reachable. */
  configPrimary(): Mongod | null {
    const reached = this.#reachable(this.#servers);
    const configs = reached.flatMap(({ machine }) => machine.config ?? []);
    const newest = configs.sort(compareConfigs).at(-1);
    if (newest !== undefined) this.#servers = newest.members.map(({ host }) => host);
    return primaryAmong(newest === undefined ? reached : this.#reachable(this.#servers));
  }

  /** The primary of a shard, if it is reachable. */
  shardPrimary(name: string): Mongod | null {
    if (this.configPrimary()?.data.shards.has(name) !== true) return null;
    // The config servers follow the membership of shards, so the name is enough.
    const all = [...this.#env.listening.values()].filter((m) => m.options.setName === name);
    return primaryAmong(all.filter((member) => this.#uses(member)));
  }

  #reachable(hosts: readonly string[]): readonly Mongod[] {
    return hosts.flatMap((host) => {
      const found = this.#env.listening.get(host);
      return found !== undefined && this.#uses(found) ? [found] : [];
    });
  }

  #uses(to: Mongod): boolean {
    const { network, partitions } = this.#env;
    const { place, tlsMode, keyFile } = this.options;
    if (to.phase !== 'listening' || !shareKey(keyFile, to.options.keyFile)) return false;
    if (!tlsCompatible(tlsMode, to.options.tlsMode) || !network.reaches(place, to.options.place))
      return false;
    for (const wall of partitions) if (wall(this.host, to.host)) return false;
    return true;
  }

  // ── writes ─────────────────────────────────────────────────────────────────────────────────────────────────────

  /** A majority write on the config servers. */
  writeConfig(change: Change, deadline: Millis, answer: (answer: Answer) => void): void {
    const primary = this.configPrimary();
    if (primary === null) answer(NO_CONFIG_PRIMARY);
    else primary.write(change, deadline, (came) => answer(this.phase === 'gone' ? { kind: 'lost' } : came));
  }

  /** A majority write on the shard that owns the document's chunk. */
  write(id: number, deadline: Millis, answer: (answer: Answer) => void): void {
    const config = this.configPrimary();
    const chunk = chunkOf(id);
    const route = config === null ? null : routeOf(config.data, chunk, config.machine.committed.op);
    const primary = route === null ? null : this.shardPrimary(route.shard);
    if (this.stuck || route === null || primary === null) answer({ kind: 'lost' });
    else if (!takes(primary.data, chunk, route.version)) answer(STALE_CONFIG);
    else
      primary.write({ kind: 'write', id }, deadline, (came) =>
        answer(this.phase === 'gone' || this.stuck ? { kind: 'lost' } : came),
      );
  }
}

/** The writable member with the newest term. */
export const primaryAmong = (members: readonly Mongod[]): Mongod | null =>
  members
    .filter((member) => member.writable)
    .reduce<Mongod | null>(
      (best, m) => (best === null || m.machine.term > best.machine.term ? m : best),
      null,
    );

const NO_CONFIG_PRIMARY: Answer = {
  kind: 'refused',
  refusal: {
    code: 133,
    codeName: 'FailedToSatisfyReadPreference',
    message: 'Could not find host matching read preference { mode: "primary" } for the config servers',
  },
};

const STALE_CONFIG: Answer = {
  kind: 'refused',
  refusal: { code: 13388, codeName: 'StaleConfig', message: 'the chunk is elsewhere, or on its way' },
};
