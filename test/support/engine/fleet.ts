/**
 * The simulation's hosts without faults, for tests of the control plane. The hosts have a timeline of their own, which runs
 * after each request until they have settled. On the test's clock every request therefore takes effect at once.
 */

import type { ServiceRecord } from '../../../src/agent/core/host/inventory.ts';
import { clusterOf } from '../../../src/agent/features/hostOperations/operations.ts';
import { BelayError } from '../../../src/base/error.ts';
import { makeRng } from '../../../src/base/rng.ts';
import { DAY, type Millis, SECOND } from '../../../src/base/units.ts';
import type {
  AgentChange,
  Agents,
  HostOperation,
  HostReport,
  MemberRef,
  MemberReport,
  Precondition,
} from '../../../src/channel/agents.ts';
import type { Fence } from '../../../src/engine/store.ts';
import type { MemberFacts, OperationFacts, ServiceFacts } from '../../../src/protocol/facts.ts';
import type { CommandOutcome, MemberCommand, MemberGoalConfig } from '../../../src/protocol/goalConfig.ts';
import type { Agent, MemberItem } from '../../simulation/agent.ts';
import type { AgentHooks } from '../../simulation/agentHooks.ts';
import type { StoredUser } from '../../simulation/data.ts';
import { Machine, type Volume } from '../../simulation/machine.ts';
import type { Environment } from '../../simulation/mongod.ts';
import { Network } from '../../simulation/network.ts';
import type { OperationFaults } from '../../simulation/operations.ts';
import { Timeline } from '../../simulation/timeline.ts';
import type { ManualClock } from './clock.ts';

/** Long enough for a shutdown, an election and the next observation. */
const SETTLE: Millis = 40 * SECOND;

interface Runtime extends ServiceRecord {
  readonly machine: Machine;
  readonly volume: Volume;
  readonly goalConfig: MemberGoalConfig | null;
}

interface FleetHooks {
  /** Called before a request reaches its host; throw to lose the request. */
  readonly before?: (what: string) => Promise<void> | void;
  /** Called after it has run; throw to lose the response. */
  readonly after?: (what: string) => Promise<void> | void;
  readonly fail?: (operation: HostOperation) => OperationFaults['fails'];
  readonly refuse?: (command: MemberCommand) => CommandOutcome | null;
}

export class FakeFleet implements Agents {
  hooks: FleetHooks = {};
  /** Successful requests, such as `initiate orders-0`. */
  readonly done: string[] = [];
  readonly operationIds: string[] = [];
  readonly goalConfigs: MemberGoalConfig[] = [];
  /** Number of calls of `services`. */
  listings = 0;
  readonly #clock: ManualClock;
  readonly #hosts = new Map<string, { machine: Machine; facts: HostReport['facts']; connected: boolean }>();
  readonly #reported = new Map<string, MemberItem | null>();
  readonly #added = new Map<string, Partial<MemberFacts>>();
  readonly #unsent: (() => AgentChange)[] = [];
  readonly #listeners = new Set<(change: AgentChange) => void>();
  #busy: Promise<unknown> = Promise.resolve();
  readonly #env: Environment = {
    timeline: new Timeline(),
    network: new Network(makeRng(1)),
    rng: makeRng(2),
    listening: new Map(),
    routers: new Map(),
    partitions: new Set(),
    watch: () => {},
    initialSync: () => ({ millis: 1, fails: false }),
  };
  readonly #hooks: AgentHooks = {
    faults: (_, operation) => {
      this.operationIds.push(operation.id);
      return { millis: 2, fails: this.hooks.fail?.(operation) ?? null };
    },
    startMillis: () => 1,
    observeMillis: () => 1,
    newSetId: () => String(this.#env.timeline.count).padStart(24, '0'),
    started: () => {},
    died: () => {},
    onEffect: () => {},
    report: (machine, ids) => this.#unsent.push(...ids.map((id) => () => this.#report(machine, id))),
    operationChanged: ({ name: host }, operation) =>
      this.#unsent.push(() => ({
        kind: 'operation',
        host,
        operationId: operation.id,
        clusterUid: clusterOf(operation),
      })),
  };

  constructor(clock: ManualClock, hosts: readonly string[]) {
    this.#clock = clock;
    // Keeps the times that hosts report in the test's past.
    this.#env.timeline.now = clock.now() - 30 * DAY;
    for (const host of hosts) this.addHost(host);
  }

  addHost(name: string): void {
    const env = this.#env;
    const machine = new Machine({
      name,
      versions: ['8.0.32-14'],
      env,
      rng: env.rng,
      hooks: this.#hooks,
    });
    this.#hosts.set(name, { machine, facts: { ...machine.facts, address: name }, connected: true });
    // Lets the agent start before its first request.
    void this.#settled(() => {});
    this.#emit({ kind: 'host', host: name });
  }

  connect(host: string, connected: boolean): void {
    const entry = this.#hosts.get(host);
    if (entry === undefined) throw new Error(`no host ${host}`);
    entry.connected = connected;
    this.#emit({ kind: 'host', host });
  }

  /** Reports facts that the simulated agent does not have. */
  addFacts({ host, serviceId }: MemberRef, facts: Partial<MemberFacts>): void {
    this.#added.set(serviceId, { ...this.#added.get(serviceId), ...facts });
    this.#emit(this.#report(this.#hosts.get(host)?.machine as Machine, serviceId));
  }

  /** Starts a member's process, or stops it and keeps it down. */
  power(hostname: string, up: boolean): void {
    void this.#settled(() => {
      const { machine, id, goalConfig } = this.#runtime(hostname);
      if (goalConfig !== null)
        machine.disk.goalConfigs.set(id, { ...goalConfig, run: up ? 'running' : 'stopped' });
      machine.agent?.serviceChanged(id);
    });
  }

  /** A member's users, as `db.name`. */
  users(hostname: string): readonly string[] {
    return [...this.#runtime(hostname).volume.data.users.keys()].sort();
  }

  /** Changes the users on every member of a database, without Belay. */
  meddle(hostname: string, change: (users: Map<string, Omit<StoredUser, 'name'>>) => void): void {
    const { clusterUid } = this.#runtime(hostname).owner;
    for (const { owner, data } of this.volumes) if (owner.clusterUid === clusterUid) change(data.users);
    void this.#settled(() => {});
  }

  get runtimes(): readonly Runtime[] {
    return [...this.#hosts.values()].flatMap(({ machine }) =>
      [...machine.disk.services.values()].map((record) => ({
        ...record,
        machine,
        volume: machine.disk.volumes.get(record.volumeId) as Volume,
        goalConfig: machine.disk.goalConfigs.get(record.id) ?? null,
      })),
    );
  }

  get volumes(): readonly Volume[] {
    return [...this.#hosts.values()].flatMap(({ machine }) => [...machine.disk.volumes.values()]);
  }

  hosts(): readonly HostReport[] {
    return [...this.#hosts.values()].map(({ facts, connected }) => ({
      facts,
      connected,
      seenAt: this.#clock.now(),
    }));
  }

  host(name: string): HostReport | null {
    return this.hosts().find(({ facts }) => facts.name === name) ?? null;
  }

  member({ serviceId }: MemberRef): MemberReport | null {
    const item = this.#reported.get(serviceId);
    return item ? { facts: item.facts, observedAt: this.#clock.now() } : null;
  }

  onChange(listener: (change: AgentChange) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async observe({ host, serviceId }: MemberRef): Promise<MemberFacts> {
    return this.#agent(host).observe(serviceId);
  }

  async operation(host: string, operationId: string, fence?: Fence): Promise<OperationFacts> {
    return this.#agent(host).operation(operationId, fence);
  }

  async services(host: string): Promise<readonly ServiceFacts[]> {
    this.listings++;
    return this.#agent(host).services();
  }

  publish(
    { host, serviceId }: MemberRef,
    goalConfig: MemberGoalConfig,
    fence: Fence,
    precondition: Precondition = {},
  ): Promise<void> {
    const what = `publish ${goalConfig.member}`;
    return this.#request(what, async () => {
      await this.#agent(host).publish(serviceId, goalConfig, fence, precondition);
      this.goalConfigs.push(goalConfig);
      this.done.push(what);
    });
  }

  run(...[{ host, serviceId }, command, options]: Parameters<Agents['run']>): Promise<CommandOutcome> {
    const what = `${command.kind} ${this.runtimes.find(({ id }) => id === serviceId)?.owner.member}`;
    return this.#request(what, async () => {
      const agent = this.#agent(host);
      const outcome = this.hooks.refuse?.(command) ?? (await agent.run(serviceId, command, options));
      if (outcome.kind === 'done') this.done.push(what);
      return outcome;
    });
  }

  startOperation(host: string, operation: HostOperation, fence: Fence): Promise<void> {
    return this.#request(operation.kind, () => this.#agent(host).startOperation(operation, fence));
  }

  async #request<T>(what: string, send: () => Promise<T>): Promise<T> {
    await this.hooks.before?.(what);
    const result = await this.#settled(send);
    await this.hooks.after?.(what);
    return result;
  }

  /** Runs the action and lets the hosts settle, then reports what changed. */
  #settled<T>(action: () => T | Promise<T>): Promise<T> {
    const { timeline } = this.#env;
    const work = this.#busy.then(async () => {
      let pending = true;
      const result = Promise.resolve(action());
      void Promise.allSettled([result]).then(() => {
        pending = false;
      });
      do await timeline.run(timeline.now + SETTLE);
      while (pending);
      for (const change of this.#unsent.splice(0).map((send) => send())) this.#emit(change);
      return result;
    });
    this.#busy = work.catch(() => {});
    return this.#clock.track(work);
  }

  #report({ name: host, agent }: Machine, serviceId: string): AgentChange {
    const item = agent?.item(serviceId) ?? null;
    const clusterUid = (item ?? this.#reported.get(serviceId))?.clusterUid ?? null;
    this.#reported.set(
      serviceId,
      item && { ...item, facts: { ...item.facts, ...this.#added.get(serviceId) } },
    );
    return { kind: 'member', host, serviceId, clusterUid };
  }

  #emit(change: AgentChange): void {
    for (const listener of this.#listeners) listener(change);
  }

  #agent(host: string): Agent {
    const entry = this.#hosts.get(host);
    if (entry?.connected && entry.machine.agent) return entry.machine.agent;
    throw new BelayError('AgentNotConnected', `the agent on ${host} is not connected`);
  }

  #runtime(hostname: string): Runtime {
    const runtime = this.runtimes.find((one) => one.hostname === hostname);
    if (runtime === undefined) throw new Error(`no member ${hostname}`);
    return runtime;
  }
}

/** The passwords with which a member's agent tries to log in. */
export const agentPasswords = ({ goalConfig }: Runtime): readonly string[] =>
  [goalConfig?.monitor, goalConfig?.nextMonitor].flatMap((login) => login?.password.reveal() ?? []);
