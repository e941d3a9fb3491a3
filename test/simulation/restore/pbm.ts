/** An abstract model of PBM and of one database's contents, added to the simulated agents. */

import { BelayError } from '../../../src/base/error.ts';
import type { Rng } from '../../../src/base/rng.ts';
import type { AgentChange, Agents, MemberRef } from '../../../src/channel/agents.ts';
import type { BackupFacts, BackupGoal, BackupJob, BackupJobReport } from '../../../src/protocol/backups.ts';
import type { MemberFacts } from '../../../src/protocol/facts.ts';
import type { CommandOutcome, MemberCommand } from '../../../src/protocol/goalConfig.ts';
import { storageLocation } from '../../../src/protocol/storage.ts';
import { groupOf } from '../groundTruth.ts';
import type { Simulation } from '../simulation.ts';

interface Node {
  readonly ref: MemberRef;
  readonly replicaSet: string;
  readonly epoch: number;
  goal: BackupGoal;
  /** The goal that pbm-agent runs with. */
  running: BackupGoal | null;
  readonly requests: Map<string, BackupJobReport>;
}

const generation = (data: 'current' | 'dropped' | 'partial' | 'restored') => ({
  data,
  writesBlocked: false,
  restoring: false,
  checked: false,
  storage: null as string | null,
  /** The replica sets whose system users are the backup's. */
  foreignUsers: new Set<string>(),
  /** `set/user` of the temporary accounts. */
  recoveryUsers: new Set<string>(),
});
type Generation = ReturnType<typeof generation>;

export class PbmModel {
  filesExist = true;
  storageDown = false;
  writable = true;
  /** The last restore replaced the data files, and with them any write block. */
  #physical = false;
  /** How the next restore ends, and how long it takes. */
  result: BackupJobReport['state'] = 'succeeded';
  duration = 4_000;
  /** What the check of the next restore finds. */
  differences: readonly string[] = [];
  lossRate = 0;
  restoresStarted = 0;
  readonly violations: string[] = [];
  readonly #generations = new Map<number, Generation>([[0, generation('current')]]);
  readonly #nodes = new Map<string, Node>();
  readonly #sim: Simulation;
  readonly #rng: Rng;
  #listeners: ((change: AgentChange) => void)[] = [];

  constructor(sim: Simulation) {
    this.#sim = sim;
    this.#rng = sim.rng.fork('pbm');
    sim.wrapAgents = (agents) => this.#wrap(agents);
  }

  /** The data of the latest switch. */
  get live(): Generation {
    const goals = [...this.#sim.machines.values()].flatMap(({ disk }) =>
      [...disk.goalConfigs.values()].flatMap(({ data }) => data ?? []),
    );
    const number = goals.sort((a, b) => b.epoch - a.epoch)[0]?.generation ?? 0;
    const found = this.#generations.get(number) ?? generation('dropped');
    this.#generations.set(number, found);
    return found;
  }

  /** An agent stops and forgets PBM when it switches directories. */
  get nodes(): Map<string, Node> {
    for (const [name, { ref, epoch }] of this.#nodes)
      if (this.#epochAt(ref) !== epoch) this.#nodes.delete(name);
    return this.#nodes;
  }

  #epochAt({ host, serviceId }: MemberRef): number {
    return this.#sim.machines.get(host)?.disk.goalConfigs.get(serviceId)?.data?.epoch ?? 0;
  }

  #wrap(agents: Agents): Agents {
    this.#listeners = [];
    const added: Partial<Agents> = {
      member: (ref) => {
        const report = agents.member(ref);
        return report && { ...report, facts: this.#withPbm(ref, report.facts) };
      },
      onChange: (listener) => {
        this.#listeners.push(listener);
        return agents.onChange(listener);
      },
      storage: async (_, { kind }) =>
        kind === 'list' || this.storageDown || (kind === 'check' && !this.writable)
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
        const outcome = command.kind === 'resetUsers' ? await agents.run(ref, command, options) : null;
        if (outcome !== null && outcome.kind !== 'done') return outcome;
        const result = (effect() ?? {}) as Record<string, unknown>;
        return this.#rng.chance(this.lossRate) ? lost : { kind: 'done', result };
      },
    };
    return new Proxy(agents, { get: (_, name: keyof Agents) => added[name] ?? agents[name]?.bind(agents) });
  }

  #withPbm(ref: MemberRef, facts: MemberFacts): MemberFacts {
    const node = this.nodes.get(this.#memberAt(ref));
    if (node === undefined) return facts;
    const pitr = { enabled: false, running: false, ranges: [] };
    const pbm: BackupFacts = {
      goalVersion: node.goal.version,
      acknowledged: node.running?.version ?? 0,
      agent: node.running?.run ? 'running' : 'stopped',
      message: '',
      version: null,
      requests: [...node.requests.values()],
      inventory: { storage: this.live.storage, profiles: [], nodes: [], operations: [], backups: [], pitr },
    };
    return { ...facts, backup: pbm };
  }

  #memberAt({ host, serviceId }: MemberRef): string {
    return this.#sim.machines.get(host)?.disk.services.get(serviceId)?.owner?.member ?? '';
  }

  #require(condition: boolean, violation: string): void {
    if (!condition) this.violations.push(violation);
  }

  #after(millis: number, { ref }: Node, change: () => void): void {
    this.#sim.timeline.after(millis, () => {
      change();
      this.#sim.timeline.hasPromises = true;
      for (const listener of this.#listeners) listener({ kind: 'member', ...ref, clusterUid: null });
    });
  }

  #effectOf(ref: MemberRef, command: MemberCommand): (() => unknown) | null {
    const member = this.#memberAt(ref);
    switch (command.kind) {
      case 'setBackupGoal':
        return () => this.#setGoal(ref, command.goal);
      case 'startBackupJob':
        return () => this.#start(this.nodes.get(member) as Node, command.requestId, command.job);
      case 'checkSelection':
      case 'suspendUsers':
        return () =>
          this.#require(this.filesExist && !this.live.restoring, `${command.kind} at the wrong time`);
      case 'setWriteBlock':
        return () => {
          this.#require(!this.live.restoring, 'write block changed during the restore');
          this.live.writesBlocked = command.blocked;
        };
      case 'dropData':
        return () => {
          this.#require(this.filesExist && !this.live.restoring, 'data dropped at the wrong time');
          this.live.data = 'dropped';
        };
      case 'resetUsers':
        return () => this.#resetUsers(groupOf(member), command);
      case 'restoreConfigSettings':
      case 'restoreClusterSettings':
      case 'checkRestore':
        return () => {
          this.#require(
            this.live.data !== 'partial' && (this.live.writesBlocked || this.#physical),
            `${command.kind} at the wrong time`,
          );
          this.live.checked ||= command.kind === 'checkRestore';
          return { cluster: {}, differences: this.differences, warnings: [] };
        };
      case 'clearPbmConfig':
        return () => {
          this.#require(!this.live.restoring, 'storage detached during the restore');
          this.live.storage = null;
        };
      default:
        return null;
    }
  }

  #setGoal(ref: MemberRef, goal: BackupGoal): void {
    const member = this.#memberAt(ref);
    const node = this.nodes.get(member) ?? {
      ref,
      replicaSet: groupOf(member),
      epoch: this.#epochAt(ref),
      goal,
      running: null,
      requests: new Map(),
    };
    this.#require(
      !this.live.restoring || goal.version === node.goal.version,
      'goal changed during the restore',
    );
    const { user } = goal.login;
    this.#require(
      user === 'backup' || this.live.recoveryUsers.has(`${node.replicaSet}/${user}`),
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
      if (user === 'userAdmin') this.live.foreignUsers.delete(set);
      if (user.includes('recovery')) this.live.recoveryUsers.add(`${set}/${user}`);
    }
    for (const { user } of drop) {
      this.#require(
        [...this.nodes.values()].every((node) => node.running?.login.user !== user),
        `${user} dropped while in use`,
      );
      this.live.recoveryUsers.delete(`${set}/${user}`);
    }
  }

  #start(node: Node, id: string, job: BackupJob): void {
    if (node.requests.has(id)) return;
    const request: BackupJobReport = { id, state: 'running', startedAt: this.#sim.timeline.now, message: '' };
    node.requests.set(id, request);
    if (job.kind !== 'restore') {
      this.#after(500, node, () => {
        if (job.kind === 'configure') this.live.storage = storageLocation(job.storage);
        node.requests.set(id, { ...request, state: 'succeeded' });
      });
      return;
    }
    this.#checkPrepared(node, job);
    this.restoresStarted++;
    this.#physical = job.physical !== undefined;
    this.live.restoring = true;
    this.live.data = 'partial';
    const { live } = this;
    this.#after(this.duration, node, () => {
      if (this.live !== live) return;
      this.#require(this.#sim.routers.size === 0, 'a router ran during the restore');
      this.live.restoring = false;
      if (this.result === 'succeeded') this.live.data = 'restored';
      if (job.namespaces === undefined)
        for (const { replicaSet } of this.nodes.values()) this.live.foreignUsers.add(replicaSet);
      node.requests.set(id, { ...request, state: this.result, name: id, message: this.result });
    });
  }

  #checkPrepared(node: Node, { physical, time }: Extract<BackupJob, { kind: 'restore' }>): void {
    const goals = [...this.nodes.values()]
      .filter(({ ref }) => this.#sim.machines.get(ref.host)?.up)
      .map(({ running }) => running);
    this.#require(this.live.storage !== null, 'no storage');
    this.#require(this.#sim.routers.size === 0, 'a router is running');
    if (physical !== undefined) {
      this.#require(
        goals.every((goal) => goal?.physicalRestore),
        'an agent would restart mongod',
      );
      return;
    }
    this.#require(this.live.data === 'dropped', 'the old data is still there');
    this.#require(
      time === undefined || node.running?.login.user.includes('recovery') === true,
      'no recovery identity',
    );
  }
}
