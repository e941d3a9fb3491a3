/**
 * One control plane's connections to the agents, over a network that loses, duplicates and delays messages. A lost
 * message gives an unknown outcome, as on a real connection.
 */

import { clusterOf } from '../../src/agent/features/hostOperations/operations.ts';
import type { Clock } from '../../src/base/clock.ts';
import { asBelayError, BelayError } from '../../src/base/error.ts';
import type { Rng } from '../../src/base/rng.ts';
import { type Millis, SECOND } from '../../src/base/units.ts';
import type {
  AgentChange,
  Agents,
  HostOperation,
  HostReport,
  MemberRef,
  MemberReport,
  Precondition,
} from '../../src/channel/agents.ts';
import type { Fence } from '../../src/engine/store.ts';
import type { ExternalCommand, ExternalMemberFacts, InspectRequest } from '../../src/protocol/external.ts';
import type { HostFacts, MemberFacts, OperationFacts, ServiceFacts } from '../../src/protocol/facts.ts';
import type { CommandOutcome, MemberCommand, MemberGoalConfig } from '../../src/protocol/goalConfig.ts';
import type { StorageCommand, StorageResult } from '../../src/protocol/storageCommands.ts';
import { inspect } from './adoption/inspection.ts';
import type { Agent, MemberItem } from './agent.ts';
import type { Machine } from './machine.ts';
import type { Network } from './network.ts';
import type { Timeline } from './timeline.ts';

const EFFECT_TIMEOUT: Millis = 15 * SECOND;
const READ_TIMEOUT: Millis = 4 * SECOND;
const ANSWER_GRACE: Millis = 2 * SECOND;
/** Two missed pings of 15 s. */
const SILENCE: Millis = 40 * SECOND;
/** A connection that is stuck for longer is broken. */
const LONGEST_HOLD: Millis = 20 * SECOND;
const RECONNECT: Millis = 1 * SECOND;

/** The faults injected into one request. */
export interface RequestFaults {
  readonly requestLost: boolean;
  readonly answerLost: boolean;
  readonly doubled: boolean;
  /** Also delays the later requests on this connection. */
  readonly heldMillis: Millis;
}

export interface ChannelOptions {
  readonly name: string;
  readonly timeline: Timeline;
  readonly network: Network;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly machines: ReadonlyMap<string, Machine>;
  readonly faults: (host: string, what: string) => RequestFaults;
  /** When the process handles an event that is due now; later if it is stalled. */
  readonly reached: () => Millis;
  readonly hangs: (what: { readonly serviceId?: string; readonly clusterUid?: string }) => boolean;
  /** Passes a crash point. Returns false if the process crashed there. */
  readonly crashPoint: (what: string) => boolean;
}

interface Entry {
  facts: HostFacts;
  agent: Agent | null;
  seenAt: Millis;
  readonly members: Map<string, MemberItem>;
  /** Counts connections. Messages of an older one are dropped. */
  connection: number;
  /** Callbacks that fail the pending requests when the connection closes. */
  readonly open: Set<() => void>;
  /** Received messages that have not been handled yet. */
  readonly inbox: (() => void)[];
  /** Messages held by an undetected partition. They arrive when it heals. */
  stuck: (() => void)[];
  /** The latest arrival time in each direction, which keeps messages in order. */
  toAgent: Millis;
  fromAgent: Millis;
  cancelSilence: () => void;
}

export class Channel implements Agents {
  readonly #options: ChannelOptions;
  readonly #entries = new Map<string, Entry>();
  readonly #listeners = new Set<(change: AgentChange) => void>();
  #dead = false;

  constructor(options: ChannelOptions) {
    this.#options = options;
    for (const name of options.machines.keys()) this.#tryConnect(name, 0);
  }

  /** The control plane crashed. */
  die(): void {
    this.#dead = true;
    this.#listeners.clear();
    for (const entry of this.#entries.values()) entry.cancelSilence();
  }

  // ── connections ────────────────────────────────────────────────────────────────────────────────────────────────

  #tryConnect(host: string, wait: Millis): void {
    this.#options.timeline.after(wait, () => {
      if (this.#dead) return;
      const entry = this.#entries.get(host);
      const agent = this.#options.machines.get(host)?.agent ?? null;
      if (agent === null || entry?.agent === agent) return;
      if (this.#reaches(host)) this.#hello(host, agent);
      else this.#tryConnect(host, RECONNECT);
    });
  }

  #reaches(host: string): boolean {
    return this.#options.network.reaches(this.#options.name, host);
  }

  /** The agent connects and reports all its members. */
  agentStarted(host: string): void {
    this.#tryConnect(host, 20 + this.#options.rng.below(300));
  }

  /** The agent exited. The connection closes at once, or times out if the host is unreachable. */
  agentDied(host: string): void {
    const entry = this.#entries.get(host);
    if (entry === undefined || entry.agent === null) return;
    const agent = entry.agent;
    // A machine without power does not close its connections.
    const { machines, rng } = this.#options;
    const closed = this.#reaches(host) && (machines.get(host)?.up === true || rng.chance(0.3));
    const notice = closed ? 2 : SILENCE - rng.below(15 * SECOND);
    this.#options.timeline.after(notice, () => entry.agent === agent && this.#disconnect(host, entry));
  }

  /** A partition began. A silent one is detected when pings time out. */
  partitioned(host: string, silently: boolean): void {
    const entry = this.#entries.get(host);
    if (entry === undefined || entry.agent === null) return;
    entry.cancelSilence();
    const notice = silently ? SILENCE - this.#options.rng.below(15 * SECOND) : 5;
    entry.cancelSilence = this.#options.timeline.after(notice, () => {
      if (this.#reaches(host)) return;
      this.#disconnect(host, entry);
    });
  }

  /** A partition healed. A connection that is still open has lost no message. */
  healed(host: string): void {
    const entry = this.#entries.get(host);
    if (this.#dead || entry === undefined || !this.#reaches(host)) return;
    for (const send of entry.stuck.splice(0)) send();
  }

  #hello(host: string, agent: Agent): void {
    const { clock, machines, timeline } = this.#options;
    const machine = machines.get(host) as Machine;
    const entry: Entry = this.#entries.get(host) ?? {
      facts: machine.facts,
      agent: null,
      seenAt: 0,
      members: new Map(),
      connection: 0,
      open: new Set(),
      inbox: [],
      stuck: [],
      toAgent: 0,
      fromAgent: 0,
      cancelSilence: () => {},
    };
    this.#entries.set(host, entry);
    // A new connection replaces one whose loss has not been detected.
    for (const end of [...entry.open]) end();
    entry.agent = agent;
    entry.connection++;
    entry.stuck = [];
    entry.facts = machine.facts;
    entry.seenAt = clock.now();
    const before = new Map(entry.members);
    entry.members.clear();
    for (const item of agent.items()) entry.members.set(item.facts.serviceId, item);
    timeline.hasPromises = true;
    this.#notify({ kind: 'host', host });
    for (const [id, item] of new Map([...before, ...entry.members])) this.#notifyMember(host, id, item);
  }

  #disconnect(host: string, entry: Entry): void {
    if (this.#dead || entry.agent === null) return;
    entry.agent = null;
    this.#options.timeline.hasPromises = true;
    for (const end of [...entry.open]) end();
    entry.open.clear();
    entry.stuck = [];
    this.#notify({ kind: 'host', host });
    for (const [id, item] of entry.members) this.#notifyMember(host, id, item);
    this.#tryConnect(host, RECONNECT);
  }

  // ── reports ────────────────────────────────────────────────────────────────────────────────────────────────────

  /** An unsolicited message. If it is lost, the next connection reports everything again. */
  fromAgent(host: string, agent: Agent, take: () => void): void {
    const entry = this.#entries.get(host);
    if (entry === undefined || entry.agent !== agent) return;
    this.#deliver(host, entry, () => {
      if (entry.agent !== agent) return;
      entry.seenAt = this.#options.clock.now();
      take();
    });
  }

  report(host: string, agent: Agent, ids: readonly string[], items: readonly (MemberItem | null)[]): void {
    this.fromAgent(host, agent, () => {
      const entry = this.#entries.get(host) as Entry;
      ids.forEach((id, index) => {
        const item = items[index] ?? null;
        const before = entry.members.get(id) ?? null;
        if (item === null) entry.members.delete(id);
        else entry.members.set(id, item);
        const known = item ?? before;
        if (known !== null) this.#notifyMember(host, id, known);
      });
    });
  }

  operationChanged(host: string, agent: Agent, operation: HostOperation): void {
    this.fromAgent(host, agent, () =>
      this.#notify({ kind: 'operation', host, operationId: operation.id, clusterUid: clusterOf(operation) }),
    );
  }

  hostChanged(host: string, agent: Agent, facts: HostFacts): void {
    this.fromAgent(host, agent, () => {
      (this.#entries.get(host) as Entry).facts = facts;
      this.#notify({ kind: 'host', host });
    });
  }

  #deliver(host: string, entry: Entry, take: () => void): void {
    const { timeline, network, name } = this.#options;
    if (this.#dead) return;
    if (!network.reaches(host, name)) {
      entry.stuck.push(() => this.#deliver(host, entry, take));
      return;
    }
    const { connection } = entry;
    entry.fromAgent = Math.max(entry.fromAgent, timeline.now + network.delay(host, name));
    timeline.at(entry.fromAgent, () => {
      entry.inbox.push(() => {
        if (entry.connection === connection) take();
      });
      this.#read(entry);
    });
  }

  /** Handles received messages in order, unless the process is stalled. */
  #read(entry: Entry): void {
    const { timeline, reached } = this.#options;
    while (!this.#dead && entry.inbox.length > 0) {
      const at = reached();
      if (at > timeline.now) {
        timeline.at(at, () => this.#read(entry));
        return;
      }
      timeline.hasPromises = true;
      entry.inbox.shift()?.();
    }
  }

  #notify(change: AgentChange): void {
    for (const listener of this.#listeners) listener(change);
  }

  #notifyMember(host: string, serviceId: string, { clusterUid }: MemberItem): void {
    this.#notify({ kind: 'member', host, serviceId, clusterUid });
  }

  /** The time by which all requests in flight will have arrived. */
  get arrivedAt(): Millis {
    return Math.max(0, ...[...this.#entries.values()].map(({ toAgent }) => toAgent));
  }

  // ── the Agents interface ───────────────────────────────────────────────────────────────────────────────────────

  hosts(): readonly HostReport[] {
    return [...this.#entries.keys()].sort().map((host) => this.host(host) as HostReport);
  }

  host(name: string): HostReport | null {
    const entry = this.#entries.get(name);
    if (entry === undefined) return null;
    return { facts: entry.facts, connected: entry.agent !== null, seenAt: entry.seenAt };
  }

  member({ host, serviceId }: MemberRef): MemberReport | null {
    const entry = this.#entries.get(host);
    const item = entry?.members.get(serviceId);
    return entry === undefined || item === undefined ? null : { facts: item.facts, observedAt: entry.seenAt };
  }

  onChange(listener: (change: AgentChange) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  publish(
    { host, serviceId }: MemberRef,
    goalConfig: MemberGoalConfig,
    fence: Fence,
    precondition: Precondition = {},
  ): Promise<void> {
    if (this.#options.hangs({ serviceId })) return this.#effect(host, 'publish', never);
    return this.#effect(host, 'publish', (agent) =>
      agent.publish(serviceId, goalConfig, fence, precondition),
    );
  }

  async run(
    { host, serviceId }: MemberRef,
    command: MemberCommand,
    options: { readonly timeoutMillis: Millis; readonly stepId: string; readonly fence: Fence },
  ): Promise<CommandOutcome> {
    try {
      return await this.#effect<CommandOutcome>(
        host,
        `run ${command.kind}`,
        (agent) => (this.#options.hangs({ serviceId }) ? never() : agent.run(serviceId, command, options)),
        options.timeoutMillis + ANSWER_GRACE,
      );
    } catch (failure) {
      const error = asBelayError(failure);
      if (error.retry === 'unknown-outcome') return { kind: 'unknown', message: error.message };
      throw error;
    }
  }

  startOperation(host: string, operation: HostOperation, fence: Fence): Promise<void> {
    if (this.#options.hangs({ clusterUid: clusterOf(operation) })) {
      return this.#effect(host, operation.kind, never);
    }
    return this.#effect(host, operation.kind, (agent) => agent.startOperation(operation, fence));
  }

  operation(host: string, operationId: string, fence?: Fence): Promise<OperationFacts> {
    return this.#query(host, (agent) => agent.operation(operationId, fence));
  }

  observe({ host, serviceId }: MemberRef): Promise<MemberFacts> {
    return this.#query(host, (agent) => agent.observe(serviceId));
  }

  inspectExternal(host: string, request: InspectRequest): Promise<readonly ExternalMemberFacts[]> {
    return this.#query(host, () => inspect(this.#options.machines.get(host) as Machine, request));
  }

  runExternal(
    host: string,
    request: ExternalCommand,
    { timeoutMillis, fence }: { readonly timeoutMillis: Millis; readonly fence: Fence },
  ): Promise<CommandOutcome> {
    const what = `external ${request.command.kind}`;
    return this.#effect(
      host,
      what,
      (agent) => agent.runExternal(request, fence),
      timeoutMillis + ANSWER_GRACE,
    );
  }

  storage(host: string, command: StorageCommand): Promise<StorageResult> {
    const storage = this.#options.machines.get(host)?.storage;
    return this.#query(host, () => storage?.run(command) ?? NO_STORAGE);
  }

  services(host: string): Promise<readonly ServiceFacts[]> {
    return this.#query(host, (agent) => agent.services());
  }

  #query<T>(host: string, read: (agent: Agent) => T | Promise<T>): Promise<T> {
    return this.#ask(host, 'read', async (agent) => read(agent), READ_TIMEOUT, 'later');
  }

  #effect<T>(
    host: string,
    what: string,
    act: (agent: Agent) => Promise<T>,
    limit: Millis = EFFECT_TIMEOUT,
  ): Promise<T> {
    return this.#ask(host, what, act, limit, 'unknown-outcome');
  }

  #ask<T>(
    host: string,
    what: string,
    act: (agent: Agent) => Promise<T>,
    limit: Millis,
    unanswered: 'later' | 'unknown-outcome',
  ): Promise<T> {
    const { timeline, network, name } = this.#options;
    const entry = this.#entries.get(host);
    if (this.#dead) return never();
    if (entry === undefined || entry.agent === null) {
      const message = `the agent on ${host} is not connected`;
      return Promise.reject(new BelayError('AgentNotConnected', message, { retry: 'later' }));
    }
    if (what !== 'read' && !this.#options.crashPoint(`before ${what}`)) return never();
    const { agent } = entry;
    const faults = this.#options.faults(host, what);
    return new Promise<T>((resolve, reject) => {
      let open = true;
      const settle = (end: () => void): void => {
        if (!open || this.#dead) return;
        open = false;
        timeline.hasPromises = true;
        entry.open.delete(broke);
        cancel();
        end();
      };
      const fail = (code: string, message: string): void =>
        settle(() => reject(new BelayError(code, message, { retry: unanswered })));
      const broke = (): void => fail('AgentNotConnected', `the connection to ${host} broke`);
      entry.open.add(broke);
      const cancel = timeline.after(limit, () => fail('NoAnswer', `${host} did not answer in time`));
      if (faults.requestLost) return;
      const { connection } = entry;
      const answer = (end: () => void): void => {
        if (faults.answerLost || entry.agent !== agent) return;
        this.#deliver(host, entry, () =>
          settle(() => {
            if (what !== 'read' && !this.#options.crashPoint(`after ${what}`)) return;
            end();
          }),
        );
      };
      const arrive = (): void => {
        if (this.#options.machines.get(host)?.agent !== agent || entry.connection !== connection) return;
        // A crashed process's last requests arrive at once or never.
        if (this.#dead && faults.heldMillis > 0) return;
        timeline.hasPromises = true;
        act(agent).then(
          (value) => answer(() => resolve(value)),
          (failure) => answer(() => reject(failure)),
        );
      };
      const send = (): void => {
        const usual = timeline.now + network.delay(name, host);
        const held = Math.min(Math.max(entry.toAgent, usual) + faults.heldMillis, usual + LONGEST_HOLD);
        entry.toAgent = Math.max(entry.toAgent, held);
        timeline.at(entry.toAgent, arrive);
        if (faults.doubled) timeline.at(entry.toAgent, arrive);
      };
      if (network.reaches(name, host)) send();
      else entry.stuck.push(send);
    });
  }
}

const NO_STORAGE: StorageResult = { ok: false, code: 'StorageUnavailable', message: 'there is no storage' };

const never = (): Promise<never> => new Promise(() => {});
