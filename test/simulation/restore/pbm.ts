/** An abstract model of PBM and of one database's contents, added to the simulated agents. */
import { BelayError } from '../../../src/base/error.ts';
import type { Rng } from '../../../src/base/rng.ts';
import type { AgentChange, Agents, HostReport, MemberRef } from '../../../src/channel/agents.ts';
import type { CommandOutcome, MemberCommand, MemberFacts } from '../../../src/mongodb/plan/index.ts';
import {
  type PbmFacts,
  type PbmGoal,
  type PbmJob,
  type PbmRequest,
  storageLocation,
} from '../../../src/protocol/pbm.ts';
import { groupOf } from '../truth.ts';
import type { World } from '../world.ts';

interface Node {
  readonly ref: MemberRef;
  readonly replicaSet: string;
  goal: PbmGoal;
  /** The goal that pbm-agent runs with. */
  running: PbmGoal | null;
  readonly requests: Map<string, PbmRequest>;
}

export class PbmModel {
  data: 'current' | 'dropped' | 'partial' | 'restored' = 'current';
  writesBlocked = false;
  filesExist = true;
  /** How the next restore ends, and how long it takes. */
  result: PbmRequest['state'] = 'succeeded';
  duration = 4_000;
  lossRate = 0;
  restoresStarted = 0;
  storage: string | null = null;
  /** The replica sets whose system users are the backup's. */
  readonly foreignUsers = new Set<string>();
  /** `set/user` of the temporary accounts. */
  readonly recoveryUsers = new Set<string>();
  readonly violations: string[] = [];
  readonly nodes = new Map<string, Node>();
  readonly #world: World;
  readonly #rng: Rng;
  #listeners: ((change: AgentChange) => void)[] = [];
  #restoring = false;

  constructor(world: World) {
    this.#world = world;
    this.#rng = world.rng.fork('pbm');
    world.wrapAgents = (agents) => this.#wrap(agents);
  }

  #wrap(agents: Agents): Agents {
    this.#listeners = [];
    const supported = (host: HostReport): HostReport => ({
      ...host,
      facts: { ...host.facts, backups: 'supported' },
    });
    const added: Partial<Agents> = {
      hosts: () => agents.hosts().map(supported),
      host: (name) => added.hosts?.().find(({ facts }) => facts.name === name) ?? null,
      member: (ref) => {
        const report = agents.member(ref);
        return report && { ...report, facts: this.#withPbm(ref, report.facts) };
      },
      onChange: (listener) => {
        this.#listeners.push(listener);
        return agents.onChange(listener);
      },
      storage: async (_, { kind }) =>
        kind === 'list'
          ? { ok: false, code: 'StorageUnavailable', message: 'listing is not modelled' }
          : this.filesExist
            ? { ok: true, found: [], namespaces: ['shop.orders', 'shop.stock'] }
            : { ok: false, code: 'BackupIncomplete', message: 'files are missing' },
      run: async (ref, command, options) => {
        const effect = this.#effectOf(ref, command);
        if (effect === null) return agents.run(ref, command, options);
        if (!agents.host(ref.host)?.connected)
          throw new BelayError('AgentNotConnected', `${ref.host} is not connected`);
        const lost: CommandOutcome = { kind: 'unknown', message: 'no reply' };
        if (this.#rng.chance(this.lossRate)) return lost;
        effect();
        return this.#rng.chance(this.lossRate) ? lost : { kind: 'done', result: {} };
      },
    };
    return new Proxy(agents, { get: (_, name: keyof Agents) => added[name] ?? agents[name]?.bind(agents) });
  }

  #withPbm(ref: MemberRef, facts: MemberFacts): MemberFacts {
    const node = this.nodes.get(this.#memberAt(ref));
    if (node === undefined) return facts;
    const pitr = { enabled: false, running: false, ranges: [] };
    const pbm: PbmFacts = {
      goalVersion: node.goal.version,
      acknowledged: node.running?.version ?? 0,
      agent: node.running?.run ? 'running' : 'stopped',
      message: '',
      version: null,
      requests: [...node.requests.values()],
      inventory: { storage: this.storage, profiles: [], nodes: [], operations: [], backups: [], pitr },
    };
    return { ...facts, pbm };
  }

  #memberAt({ host, serviceId }: MemberRef): string {
    return this.#world.machines.get(host)?.disk.services.get(serviceId)?.owner?.member ?? '';
  }

  #require(condition: boolean, violation: string): void {
    if (!condition) this.violations.push(violation);
  }

  #after(millis: number, { ref }: Node, change: () => void): void {
    this.#world.timeline.after(millis, () => {
      change();
      this.#world.timeline.promised = true;
      for (const listener of this.#listeners) listener({ kind: 'member', ...ref, clusterUid: null });
    });
  }

  #effectOf(ref: MemberRef, command: MemberCommand): (() => void) | null {
    const member = this.#memberAt(ref);
    switch (command.kind) {
      case 'pbmGoal':
        return () => this.#setGoal(ref, command.goal);
      case 'pbmStart':
        return () => this.#start(this.nodes.get(member) as Node, command.requestId, command.job);
      case 'checkSelection':
      case 'suspendUsers':
        return () => this.#require(this.filesExist && !this.#restoring, `${command.kind} at the wrong time`);
      case 'setWriteBlock':
        return () => {
          this.#require(!this.#restoring, 'write block changed during the restore');
          this.writesBlocked = command.blocked;
        };
      case 'dropData':
        return () => {
          this.#require(this.filesExist && !this.#restoring, 'data dropped at the wrong time');
          this.data = 'dropped';
        };
      case 'resetUsers':
        return () => this.#resetUsers(groupOf(member), command);
      case 'clearPbmConfig':
        return () => {
          this.#require(!this.#restoring, 'storage detached during the restore');
          this.storage = null;
        };
      default:
        return null;
    }
  }

  #setGoal(ref: MemberRef, goal: PbmGoal): void {
    const member = this.#memberAt(ref);
    const node = this.nodes.get(member) ?? {
      ref,
      replicaSet: groupOf(member),
      goal,
      running: null,
      requests: new Map(),
    };
    this.#require(!this.#restoring || goal.version === node.goal.version, 'goal changed during the restore');
    const { user } = goal.login;
    this.#require(
      user === 'backup' || this.recoveryUsers.has(`${node.replicaSet}/${user}`),
      `${user} does not exist`,
    );
    node.goal = goal;
    this.nodes.set(member, node);
    this.#after(this.#rng.below(2_000), node, () => {
      node.running = node.goal;
    });
  }

  #resetUsers(set: string, { users, drop }: Extract<MemberCommand, { kind: 'resetUsers' }>): void {
    for (const { user } of users) {
      if (user === 'userAdmin') this.foreignUsers.delete(set);
      if (user.includes('recovery')) this.recoveryUsers.add(`${set}/${user}`);
    }
    for (const { user } of drop) {
      this.#require(
        [...this.nodes.values()].every((node) => node.running?.login.user !== user),
        `${user} dropped while in use`,
      );
      this.recoveryUsers.delete(`${set}/${user}`);
    }
  }

  #start(node: Node, id: string, job: PbmJob): void {
    if (node.requests.has(id)) return;
    const request: PbmRequest = { id, state: 'running', startedAt: this.#world.timeline.now, message: '' };
    node.requests.set(id, request);
    if (job.kind !== 'restore') {
      this.#after(500, node, () => {
        if (job.kind === 'configure') this.storage = storageLocation(job.storage);
        node.requests.set(id, { ...request, state: 'succeeded' });
      });
      return;
    }
    this.#checkPrepared(job);
    this.restoresStarted++;
    this.#restoring = true;
    this.data = 'partial';
    this.#after(this.duration, node, () => {
      this.#require(this.#world.routers.size === 0, 'a router ran during the restore');
      this.#restoring = false;
      if (this.result === 'succeeded') this.data = 'restored';
      if (job.namespaces === undefined)
        for (const { replicaSet } of this.nodes.values()) this.foreignUsers.add(replicaSet);
      node.requests.set(id, { ...request, state: this.result, name: id, message: this.result });
    });
  }

  #checkPrepared({ physical, time }: Extract<PbmJob, { kind: 'restore' }>): void {
    const goals = [...this.nodes.values()].map(({ running }) => running);
    this.#require(this.storage !== null, 'no storage');
    this.#require(this.#world.routers.size === 0, 'a router is running');
    if (physical !== undefined) {
      this.#require(
        goals.every((goal) => goal?.physicalRestore),
        'an agent would restart mongod',
      );
      return;
    }
    this.#require(this.data === 'dropped', 'the old data is still there');
    this.#require(
      time === undefined || goals.every((goal) => goal?.login.user.includes('recovery')),
      'no recovery identity',
    );
  }
}
