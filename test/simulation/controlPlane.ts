/** A control plane without its APIs: the product's engine, provider and hosts platform. */

import type { Clock } from '../../src/base/clock.ts';
import type { Log } from '../../src/base/log.ts';
import type { Rng } from '../../src/base/rng.ts';
import type { Millis } from '../../src/base/units.ts';
import type { Agents } from '../../src/channel/agents.ts';
import { Engine } from '../../src/engine/engine.ts';
import type { Batch } from '../../src/engine/store.ts';
import { FLEET_KINDS, InformerFleet, MaintenanceService } from '../../src/maintenance/service/index.ts';
import { addProvider, PROVIDER_KINDS, type RunningProvider } from '../../src/mongodb/effects/setup.ts';
import { HostsPlatform } from '../../src/platforms/hosts/platform.ts';
import { singleCa } from '../support/effects/singleCa.ts';
import { openMemoryStore } from '../support/store/memory.ts';
import type { MemoryDisk } from '../support/store/memoryTables.ts';
import { type CaState, simulatedCa } from './certificateAuthority.ts';
import { Channel, type RequestFaults } from './channel.ts';
import { faultyStore, type StoreFaults } from './faultyStore.ts';
import type { Machine } from './machine.ts';
import type { Network } from './network.ts';
import { type Generations, SimulatedSecrets } from './secrets.ts';
import type { Timeline } from './timeline.ts';

/** The state that survives restarts of the control plane. */
export interface Installation {
  readonly disk: MemoryDisk;
  readonly caState: CaState;
  readonly generations: Generations;
  readonly makeUid: () => string;
}

export interface ControlPlaneOptions {
  readonly wrapAgents: (channel: Channel) => Agents;
  readonly name: string;
  readonly timeline: Timeline;
  readonly network: Network;
  readonly rng: Rng;
  readonly installation: Installation;
  readonly machines: ReadonlyMap<string, Machine>;
  readonly requestFaults: (host: string, what: string) => RequestFaults;
  readonly storeFaults: (write: boolean, batch: Batch | null) => StoreFaults;
  /** Whether the requests for a member or database currently hang. */
  readonly hangs: (what: { readonly serviceId?: string; readonly clusterUid?: string }) => boolean;
  /** The number of crash points after which a new process crashes; null for never. */
  readonly crashAfter: () => number | null;
  readonly died: (plane: ControlPlane, where: string) => void;
  readonly log: (plane: string, level: string, message: string, fields: unknown) => void;
  readonly committed: (plane: string, batch: Batch) => void;
  /** Called with the provider of a new process, before it does anything. */
  readonly started: (plane: ControlPlane, provider: RunningProvider['provider']) => void;
}

/** A control plane that can crash and start again. */
export class ControlPlane {
  readonly name: string;
  /** The error of its wall clock. */
  skew: Millis = 0;
  channel: Channel | null = null;
  provider: RunningProvider | null = null;
  gate: MaintenanceService | null = null;
  starts = 0;
  readonly #options: ControlPlaneOptions;
  readonly #feeds = new Set<() => void>();
  #stalledUntil: Millis = 0;
  #instance: { alive: boolean; crashAfter: number | null; readonly close: () => void } | null = null;

  constructor(options: ControlPlaneOptions) {
    this.name = options.name;
    this.#options = options;
  }

  get alive(): boolean {
    return this.#instance?.alive ?? false;
  }

  start(): void {
    if (this.alive) return;
    const { timeline, installation, network, machines, requestFaults, storeFaults } = this.#options;
    const instance = { alive: true, crashAfter: this.#options.crashAfter(), close: () => real.close() };
    this.#instance = instance;
    this.starts++;
    const clock = this.#clock(instance);
    const log = this.#log(instance);
    const { disk, makeUid } = installation;
    const real = openMemoryStore({ clock, disk, makeUid });
    const store = faultyStore({
      store: real,
      timeline,
      faults: storeFaults,
      crashPoint: (what) => this.#crashPoint(instance, what),
      alive: () => instance.alive,
      stalledUntil: () => this.#stalledUntil,
      feeds: this.#feeds,
      committed: (batch) => this.#options.committed(this.name, batch),
    });
    const rng = this.#options.rng.fork(`life ${this.starts}`);
    this.channel = new Channel({
      name: this.name,
      timeline,
      network,
      clock,
      rng,
      machines,
      faults: requestFaults,
      crashPoint: (what) => this.#crashPoint(instance, what),
      reached: () => this.#reached(),
      hangs: this.#options.hangs,
    });
    const agents = this.#options.wrapAgents(this.channel);
    const secrets = new SimulatedSecrets(store, installation.generations);
    const holder = `${this.name}/${this.starts}`;
    const kinds = [...new Set<string>([...PROVIDER_KINDS, ...FLEET_KINDS])];
    const engine = new Engine({ store, clock, log, holder, kinds });
    const source = new InformerFleet(engine.informer, agents);
    const gate = new MaintenanceService({ store, clock, log, source });
    this.gate = gate;
    const provider = addProvider({
      // The simulated storage has no earlier database.
      findOwnData: async () => null,
      engine,
      store,
      secrets,
      databaseCas: singleCa(simulatedCa(clock, installation.caState)),
      agents,
      platforms: { hosts: new HostsPlatform({ agents, informer: engine.informer, clock, log }) },
      clock,
      log,
      installation: 'world',
      gate,
    });
    this.provider = provider;
    this.#options.started(this, provider.provider);
    timeline.hasPromises = true;
    // A process that cannot open its store exits, and is restarted.
    gate
      .open()
      .then(() => engine.open())
      .catch(() => this.kill('because it could not open its store'));
  }

  /** Pauses the process, as swapping or a live migration would. It handles the pending events afterwards. */
  stall(millis: Millis): void {
    const { timeline } = this.#options;
    this.#stalledUntil = Math.max(this.#stalledUntil, timeline.now + millis);
  }

  /** Cancels the planned crash of the current process. */
  spare(): void {
    if (this.#instance !== null) this.#instance.crashAfter = null;
  }

  get stalledUntil(): Millis {
    return this.#stalledUntil;
  }

  /** When the process handles an event that is due now. */
  #reached(): Millis {
    return Math.max(this.#options.timeline.now, this.#stalledUntil);
  }

  /** Ends the change feed, as a lost connection to the store would. */
  breakFeed(): void {
    this.#options.timeline.hasPromises = true;
    for (const end of [...this.#feeds]) end();
  }

  /** Crashes the process. Its pending calls never return. */
  kill(where: string): void {
    const instance = this.#instance;
    if (instance === null || !instance.alive) return;
    instance.alive = false;
    instance.close();
    this.channel?.die();
    this.#options.timeline.hasPromises = true;
    this.#options.died(this, where);
  }

  #crashPoint(instance: { alive: boolean; crashAfter: number | null }, what: string): boolean {
    if (instance.alive && instance.crashAfter !== null && --instance.crashAfter <= 0) this.kill(what);
    return instance.alive;
  }

  #clock(instance: { readonly alive: boolean }): Clock {
    const { timeline } = this.#options;
    const now = (): Millis => timeline.now + this.skew;
    return {
      now,
      monotonic: () => timeline.now,
      // Timers are monotonic: a jump of the wall clock does not affect them.
      at: (time, call) =>
        this.#timer(timeline.now + Math.max(0, time - now()), () => {
          if (!instance.alive) return;
          timeline.hasPromises = true;
          call();
        }),
    };
  }

  /** The timers of a stalled process fire late. */
  #timer(at: Millis, ring: () => void): () => void {
    const { timeline } = this.#options;
    let cancel = timeline.at(at, () => {
      const reached = this.#reached();
      if (reached > timeline.now) cancel = this.#timer(reached, ring);
      else ring();
    });
    return () => cancel();
  }

  #log(instance: { readonly alive: boolean }): Log {
    const write =
      (level: string) =>
      (message: string, fields?: Readonly<Record<string, unknown>>): void => {
        if (instance.alive) this.#options.log(this.name, level, message, fields ?? {});
      };
    return { debug: () => {}, info: write('info'), warn: write('warn'), error: write('error') };
  }
}
