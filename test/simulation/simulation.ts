/** The state of one run: hosts, network, control planes and the store. */

import type { Output } from '../../simulator/src/member/index.ts';
import { makeRng, type Rng } from '../../src/base/rng.ts';
import type { Millis } from '../../src/base/units.ts';
import type { Agents } from '../../src/channel/agents.ts';
import type { Batch, Store } from '../../src/engine/store.ts';
import type { RunningProvider } from '../../src/mongodb/effects/setup.ts';
import type { Alert } from '../../src/protocol/notifications.ts';
import { openMemoryStore } from '../support/store/memory.ts';
import { memoryDisk } from '../support/store/memoryTables.ts';
import type { AgentEffect, AgentHooks } from './agentHooks.ts';
import { Alerting } from './alerting.ts';
import type { Balancer } from './balancer.ts';
import { newCaState } from './certificateAuthority.ts';
import { ControlPlane, type Installation } from './controlPlane.ts';
import { Storage } from './extended/snapshots.ts';
import type { FaultModel } from './faultModel.ts';
import { QueryCache } from './groundTruth.ts';
import { Machine } from './machine.ts';
import type { Environment, Mongod } from './mongod.ts';
import { Network } from './network.ts';
import type { Router } from './router.ts';
import { Timeline } from './timeline.ts';
import { Trace } from './trace.ts';

/** Callbacks by which a checker follows the simulation. */
export interface Watcher {
  /** An agent carried out an effect. */
  effect?(machine: Machine, effect: AgentEffect): void;
  /** A control plane committed a batch. */
  committed?(plane: string, batch: Batch): void;
  logged?(plane: string, message: string, fields: unknown): void;
  /** A member's state machine took a step. */
  member?(mongod: Mongod, outputs: readonly Output[]): void;
  /** A control-plane process started. Its provider may be wrapped. */
  started?(plane: ControlPlane, provider: RunningProvider['provider']): void;
  /** An alert fired or resolved. */
  alert?(alert: Alert): void;
  /** Every virtual second. */
  second?(): void;
  /** The run ended without a violation. */
  end?(): void;
}

export interface SimulationOptions {
  readonly seed: number;
  readonly hosts: readonly { readonly name: string; readonly versions: readonly string[] }[];
  readonly planes: number;
  /** The agents support snapshots, run-time settings and switchovers. */
  readonly extended?: boolean;
  readonly followsHistories?: boolean;
  readonly measuresDisks?: boolean | undefined;
  readonly faultModel: (sim: Simulation) => FaultModel;
}

export class Simulation {
  readonly seed: number;
  readonly timeline = new Timeline();
  readonly trace: Trace;
  readonly rng: Rng;
  readonly network: Network;
  readonly machines = new Map<string, Machine>();
  readonly planes: ControlPlane[] = [];
  readonly installation: Installation;
  /** Only in an extended run. */
  readonly storage: Storage | undefined;
  /** The store as users reach it, without faults. */
  readonly userStore: Store;
  readonly #watchers: { readonly [K in keyof Watcher]-?: Watcher[] } = {
    effect: [],
    committed: [],
    logged: [],
    member: [],
    started: [],
    alert: [],
    second: [],
    end: [],
  };
  readonly faultModel: FaultModel;
  readonly alerting = new Alerting(this, (alert) => this.send(alert));
  readonly listening: Map<string, Mongod> = new Map();
  readonly routers: Map<string, Router> = new Map();
  readonly partitions: Set<(a: string, b: string) => boolean> = new Set();
  /** By database name. */
  readonly balancers = new Map<string, Balancer>();
  /** The uid of the database whose members hang (L4). */
  hanging: string | null = null;
  /** Null except while the `second` callbacks run. */
  queryCache: QueryCache | null = null;
  /** Adds behaviour to the agents of control planes that start from now on. */
  wrapAgents = (agents: Agents): Agents => agents;
  #sets = 0;

  constructor(options: SimulationOptions) {
    const { seed, hosts, planes } = options;
    this.seed = seed;
    this.storage = options.extended ? new Storage() : undefined;
    this.rng = makeRng(seed);
    this.trace = new Trace(this.timeline);
    this.network = new Network(this.rng.fork('network'));
    const uids = this.rng.fork('uids');
    const makeUid = (): string =>
      uids
        .below(2 ** 31)
        .toString(16)
        .padStart(8, '0') + uids.below(2 ** 31).toString(16);
    this.installation = { disk: memoryDisk(), caState: newCaState(), generations: new Map(), makeUid };
    const clock = {
      now: () => this.timeline.now,
      at: (at: Millis, call: () => void) => this.timeline.at(at, call),
    };
    this.userStore = openMemoryStore({ clock, disk: this.installation.disk, makeUid });
    this.faultModel = options.faultModel(this);
    const env = { ...this.#environment(), followsHistories: options.followsHistories };
    for (const { name, versions } of hosts) {
      const rng = this.rng.fork(`host ${name}`);
      this.machines.set(
        name,
        new Machine({
          name,
          versions,
          env,
          rng,
          hooks: this.#hooks(),
          storage: this.storage,
          measuresDisk: options.measuresDisks,
        }),
      );
    }
    for (let index = 0; index < planes; index++) this.planes.push(this.#plane(`plane${index + 1}`));
    this.#eachSecond();
  }

  log(who: string, what: string): void {
    this.trace.log(who, what);
  }

  watch(watcher: Watcher): void {
    for (const [what, watchers] of Object.entries(this.#watchers)) {
      if (watcher[what as keyof Watcher] !== undefined) watchers.push(watcher);
    }
  }

  send(alert: Alert): void {
    this.log('alert', `${alert.type} of ${alert.name} is ${alert.state}: ${alert.message}`);
    for (const watcher of this.#watchers.alert) watcher.alert?.(alert);
  }

  end(): void {
    for (const watcher of this.#watchers.end) watcher.end?.();
  }

  #eachSecond(): void {
    this.timeline.after(1000, () => {
      this.queryCache = new QueryCache();
      for (const watcher of this.#watchers.second) watcher.second?.();
      this.alerting.tick();
      this.queryCache = null;
      this.#eachSecond();
    });
  }

  #environment(): Environment {
    return {
      timeline: this.timeline,
      network: this.network,
      listening: this.listening,
      routers: this.routers,
      partitions: this.partitions,
      rng: this.rng.fork('members'),
      watch: (mongod, outputs) => this.#memberStep(mongod, outputs),
      initialSync: () => this.faultModel.clone(),
    };
  }

  #memberStep(mongod: Mongod, outputs: readonly Output[]): void {
    for (const output of outputs) {
      if (output.kind === 'stateChanged') this.log(mongod.host, `${output.from} → ${output.to}`);
      else if (output.kind === 'saveConfig') {
        const { version, term, members } = output.config;
        this.log(
          mongod.host,
          `configuration ${version}/${term} with ${members.map((m) => m.host).join(' ')}`,
        );
      }
    }
    for (const watcher of this.#watchers.member) watcher.member?.(mongod, outputs);
  }

  #hooks(): AgentHooks {
    const each = (act: (plane: ControlPlane) => void): void => {
      for (const plane of this.planes) act(plane);
    };
    return {
      faults: (machine, operation) => this.faultModel.operation(machine, operation),
      startMillis: () => this.faultModel.startMillis(),
      observeMillis: (machine) => this.faultModel.observeMillis(machine),
      newSetId: () => {
        this.#sets++;
        return this.#sets.toString(16).padStart(24, '0');
      },
      started: (machine) => each((plane) => plane.channel?.agentStarted(machine.name)),
      died: (machine) => each((plane) => plane.channel?.agentDied(machine.name)),
      report: (machine, ids) => {
        const { agent } = machine;
        if (agent === null) return;
        const items = ids.map((id) => agent.item(id));
        each((plane) => plane.channel?.report(machine.name, agent, ids, items));
      },
      operationChanged: (machine, operation, facts) => {
        this.log(
          machine.name,
          `${operation.kind} ${operation.id}: ${facts.kind}${'code' in facts ? ` ${facts.code}` : ''}`,
        );
        const { agent } = machine;
        if (agent !== null) each((plane) => plane.channel?.operationChanged(machine.name, agent, operation));
      },
      onEffect: (machine, effect) => this.#effect(machine, effect),
    };
  }

  #effect(machine: Machine, effect: AgentEffect): void {
    this.log(machine.name, effectText(effect));
    for (const watcher of this.#watchers.effect) watcher.effect?.(machine, effect);
  }

  #plane(name: string): ControlPlane {
    return new ControlPlane({
      wrapAgents: (channel) => this.wrapAgents(channel),
      name,
      timeline: this.timeline,
      network: this.network,
      rng: this.rng.fork(name),
      installation: this.installation,
      machines: this.machines,
      requestFaults: (host, what) => this.faultModel.request(host, what),
      storeFaults: (write, batch) => this.faultModel.store(write, batch),
      hangs: ({ serviceId, clusterUid }) => this.#hangs(serviceId, clusterUid),
      crashAfter: () => this.faultModel.crashAfter(),
      died: (plane, where) => {
        this.log(plane.name, `crashes ${where}`);
        this.faultModel.planeDied(plane);
      },
      log: (plane, level, message, fields) => this.#logged(plane, level, message, fields),
      committed: (plane, batch) => this.#committed(plane, batch),
      started: (plane, provider) => {
        for (const watcher of this.#watchers.started) watcher.started?.(plane, provider);
      },
    });
  }

  #hangs(serviceId: string | undefined, clusterUid: string | undefined): boolean {
    if (this.hanging === null) return false;
    if (clusterUid === this.hanging) return true;
    for (const machine of this.machines.values()) {
      if (machine.disk.services.get(serviceId ?? '')?.owner?.clusterUid === this.hanging) return true;
    }
    return false;
  }

  #logged(plane: string, level: string, message: string, fields: unknown): void {
    if (level !== 'info' || message !== 'step done')
      this.log(plane, `${level} ${message} ${JSON.stringify(fields)}`);
    for (const watcher of this.#watchers.logged) watcher.logged?.(plane, message, fields);
  }

  #committed(plane: string, batch: Batch): void {
    for (const { id, step, target, reason } of batch.intents ?? [])
      this.log(plane, `intends ${step} ${target} because ${reason} (${id})`);
    for (const { id, kind, message } of batch.outcomes ?? []) this.log(plane, `${kind} ${id} ${message}`);
    for (const { key, value } of batch.status ?? []) {
      const status = value as { phase?: unknown; message?: unknown } | null;
      this.log(plane, `status of ${key.kind} ${key.name}: ${status?.phase ?? ''} ${status?.message ?? ''}`);
    }
    for (const { reason, message } of batch.events ?? []) this.log(plane, `event ${reason}: ${message}`);
    for (const watcher of this.#watchers.committed) watcher.committed?.(plane, batch);
    if (batch.status?.some(({ key }) => key.kind === 'MongoDB')) this.alerting.observe();
  }
}

function effectText(effect: AgentEffect): string {
  switch (effect.kind) {
    case 'publish':
      return `publish ${effect.goalConfig.member} ${effect.goalConfig.configVersion} (epoch ${effect.fence.epoch})`;
    case 'run':
      return `run ${effect.command.kind} on ${effect.serviceId} (epoch ${effect.fence.epoch})`;
    case 'operate':
      return `${effect.operation.kind} ${effect.operation.id} (epoch ${effect.fence.epoch})`;
    case 'stop':
      return `stops ${effect.run.process.host} for ${effect.why}`;
    case 'deleteVolume':
      return `deletes volume ${effect.operation.volumeId}`;
  }
}
