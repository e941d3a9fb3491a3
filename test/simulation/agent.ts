/**
 * One agent process on a simulated host. Supervision, host operations, fencing and the command queue are the product's
 * code. This file wires them as src/agent/member/member.ts does, and models observation and reporting.
 */

import { checkGoalConfig, runOf } from '../../src/agent/core/config/rules.ts';
import { STATUS_CAP, STATUS_FIRST } from '../../src/agent/core/limits.ts';
import type { Goal } from '../../src/agent/core/process/goal.ts';
import { Supervisor } from '../../src/agent/core/process/supervisor.ts';
import { isRepairCommand, runRepair } from '../../src/agent/features/commands/repair.ts';
import { Operations } from '../../src/agent/features/hostOperations/operations.ts';
import { CommandQueue } from '../../src/agent/member/commandQueue.ts';
import { WithheldData } from '../../src/agent/member/withheldData.ts';
import type { Clock } from '../../src/base/clock.ts';
import { equalValues } from '../../src/base/equal.ts';
import { BelayError } from '../../src/base/error.ts';
import type { Millis } from '../../src/base/units.ts';
import type { HostOperation, Precondition } from '../../src/channel/agents.ts';
import { FenceGate } from '../../src/channel/fence.ts';
import { LAG_CONFIRM } from '../../src/driver/lag.ts';
import type { Fence } from '../../src/engine/store.ts';
import { seriesOf } from '../../src/model/index.ts';
import { type BackupCommand, isBackupCommand } from '../../src/protocol/backups.ts';
import type { ExternalCommand } from '../../src/protocol/external.ts';
import type { DatabaseFacts, MemberFacts, OperationFacts, ServiceFacts } from '../../src/protocol/facts.ts';
import type { CommandOutcome, MemberCommand, MemberGoalConfig } from '../../src/protocol/goalConfig.ts';
import { requireUnchanged } from '../../src/protocol/precondition.ts';
import { OBSERVE_TIMEOUT } from '../../src/system/clock.ts';
import { WorkGroup } from '../../src/system/work.ts';
import { quiet as log } from '../support/channel/facts.ts';
import { runExternal } from './adoption/inspection.ts';
import type { AgentHooks } from './agentHooks.ts';
import { noServer, runCommand } from './commands.ts';
import { dataFacts, mustSwitch, switchDirectory } from './dataDirectories.ts';
import { applySettings } from './extended/settings.ts';
import { MemberBackups } from './extended/snapshots.ts';
import { mongodOf } from './groundTruth.ts';
import { foreignVolume, servicesOn } from './inventory.ts';
import type { Machine, Run, Volume } from './machine.ts';
import { inDoubt, isQuiet, type Lags, readDatabase } from './observer.ts';
import { simulatedHost } from './operations.ts';
import { certificateOf, type Startup, simulatedProcess } from './process.ts';
import { isRouterQuiet, readRouter, runRouterCommand } from './routerCommands.ts';
import { SeedJobs } from './seeding/jobs.ts';
import { DiskProbe, stalledWrites } from './sickDisk.ts';

const SILENT: DatabaseFacts = { kind: 'unreachable', message: 'no answer within 4000 ms' };
/** Changes within this time share a report. */
const REPORT_DELAY: Millis = 10;

/** A member's facts with the cluster they belong to. */
export interface MemberItem {
  readonly clusterUid: string | null;
  readonly facts: MemberFacts;
}

interface Member {
  readonly serviceId: string;
  readonly supervisor: Supervisor;
  readonly lags: Lags;
  readonly commands: CommandQueue;
  readonly backups: MemberBackups | undefined;
  readonly seeds: SeedJobs;
  readonly withheld: WithheldData;
  goal: Goal['kind'];
  startup: Startup | null;
  database: DatabaseFacts | null;
  foreign: string | null;
  pace: Millis;
  cancelPoll: () => void;
  reported: MemberFacts | null;
}

interface RunOptions {
  readonly timeoutMillis: Millis;
  readonly stepId: string;
  readonly fence: Fence;
}

export class Agent {
  readonly session: string;
  readonly #machine: Machine;
  readonly #hooks: AgentHooks;
  readonly #operations: Operations;
  readonly #members = new Map<string, Member>();
  readonly #changedIds = new Set<string>();
  readonly #fences: FenceGate;
  readonly #clock: Clock;
  readonly #disk: DiskProbe | null;
  #dead = false;

  constructor(machine: Machine, hooks: AgentHooks) {
    this.#machine = machine;
    this.#hooks = hooks;
    this.session = machine.newId('session');
    const { disk } = machine;
    const { timeline } = machine.env;
    this.#clock = {
      now: () => timeline.now,
      at: (time, call) =>
        timeline.at(time, () => {
          timeline.hasPromises = true;
          if (!this.#dead) call();
        }),
    };
    const diskChanged = (): void => this.#members.forEach(({ serviceId }) => void this.#changed(serviceId));
    this.#disk = machine.measuresDisk ? new DiskProbe(machine, this.#clock, diskChanged) : null;
    this.#fences = new FenceGate({
      load: () => disk.epochs,
      save: (epochs) => {
        disk.epochs = epochs;
      },
    });
    this.#operations = new Operations({
      work: new WorkGroup(log),
      ...simulatedHost(machine, (volumeId) => this.#deleting(volumeId)),
      clock: this.#clock,
      log,
      prepare: async (operation) => {
        const { millis, fails } = hooks.faults(machine, operation);
        await new Promise<void>((resolve) => this.#clock.at(timeline.now + millis, resolve));
        if (fails !== null) throw new BelayError(fails.code, fails.message);
      },
      runningPid: (id) => this.#members.get(id)?.supervisor.pid ?? null,
      check: async (id, precondition) => this.#check(id, precondition),
      stopService: (id) => this.#stopService(id),
      serviceChanged: (id) => this.serviceChanged(id),
      changed: (id, _, facts) => {
        const entry = disk.operations.get(id);
        if (entry !== undefined) hooks.operationChanged(machine, entry.operation, facts);
      },
    });
    // The machine must have its reference to this agent first.
    this.#clock.at(timeline.now + 1, () => this.#open());
  }

  #open(): void {
    for (const id of this.#machine.disk.services.keys()) this.#openMember(id);
    this.#operations.resume();
    this.#hooks.started(this.#machine);
  }

  die(): void {
    this.#dead = true;
    for (const member of this.#members.values()) {
      member.supervisor.close();
      member.cancelPoll();
    }
    this.#hooks.died(this.#machine);
  }

  // ── members ────────────────────────────────────────────────────────────────────────────────────────────────────

  #openMember(serviceId: string): Member {
    const { timeline } = this.#machine.env;
    const control = simulatedProcess(this.#machine, serviceId, {
      startup: () => member.startup as Startup,
      beforeStop: (run) => {
        const record = this.#machine.disk.services.get(serviceId) ?? null;
        const goal = supervisor.leaving ? 'nothing' : member.goal;
        this.#hooks.onEffect(this.#machine, {
          kind: 'stop',
          run,
          record,
          why: goal === 'run' ? 'restart' : goal,
        });
        // The agent forces this shutdown, so the member neither hands over nor quiesces.
        if (member.withheld.mark !== null) run.process.kill();
      },
    });
    const changed = (): void => this.#changed(serviceId);
    const supervisor = new Supervisor({ serviceId, control, clock: this.#clock, log, changed });
    const machine = this.#machine;
    const { storage } = machine;
    const member: Member = {
      backups: storage && new MemberBackups({ machine, storage, serviceId, clock: this.#clock, changed }),
      seeds: new SeedJobs({ machine, serviceId, clock: this.#clock, changed }),
      withheld: this.#withheldData(serviceId),
      serviceId,
      supervisor,
      lags: new Map(),
      commands: new CommandQueue(),
      goal: 'nothing',
      startup: null,
      database: null,
      foreign: null,
      pace: STATUS_FIRST,
      cancelPoll: () => {},
      reported: null,
    };
    this.#members.set(serviceId, member);
    member.withheld.open();
    supervisor.adopt();
    if (supervisor.pid !== null) timeline.after(1, () => this.processChanged(serviceId));
    this.#reload(member, false);
    return member;
  }

  #withheldData(serviceId: string): WithheldData {
    const store = (mark: string | null): void =>
      void Object.assign(this.#volumeOf({ serviceId })?.data ?? {}, { mark });
    return new WithheldData({
      file: {
        read: () => this.#volumeOf({ serviceId })?.data.mark ?? null,
        write: store,
        remove: () => store(null),
      },
      epoch: () => (mustSwitch(this.#machine, serviceId) ? null : dataFacts(this.#machine, serviceId).epoch),
      beforeServing: async () => {},
      changed: () => this.serviceChanged(serviceId),
    });
  }

  serviceChanged(serviceId: string): void {
    const known = this.#members.get(serviceId);
    if (known === undefined) this.#openMember(serviceId);
    else this.#reload(known, true);
    this.#changed(serviceId);
  }

  #reload(member: Member, fresh: boolean): void {
    const goal = this.#goal(member);
    member.goal = goal.kind;
    this.#machine.env.timeline.hasPromises = true;
    member.supervisor.setGoal(goal, fresh);
  }

  #goal(member: Member): Goal {
    const { disk } = this.#machine;
    const record = disk.services.get(member.serviceId);
    const goalConfig = disk.goalConfigs.get(member.serviceId);
    if (record === undefined || goalConfig === undefined || record.version === null)
      return { kind: 'nothing' };
    const { configVersion } = goalConfig;
    if (goalConfig.run === 'stopped') return { kind: 'stopped', configVersion };
    const foreign = member.foreign ?? foreignVolume(this.#machine, record);
    if (foreign !== null && !mustSwitch(this.#machine, record.id))
      return { kind: 'refused', code: 'ForeignData', message: foreign, configVersion };
    const { mark } = member.withheld;
    if (mark !== null && !mustSwitch(this.#machine, record.id))
      return { kind: 'refused', code: mark.code, message: mark.message, configVersion };
    const prepare = async (): Promise<string> => {
      switchDirectory(this.#machine, record, goalConfig.data);
      member.withheld.clear();
      const data = this.#volumeOf(member)?.data;
      if (data === undefined || (goalConfig.data?.existing && data.config === null))
        throw new BelayError('VolumeNotFound', `volume ${record.volumeId} is missing`);
      if (this.#machine.diskFull) throw new BelayError('DiskFull', 'no space left on device');
      if (this.#machine.diskFault === 'hanging')
        throw new BelayError('DiskHanging', 'the disk does not complete writes');
      member.startup = { goalConfig, record, data, startMillis: this.#hooks.startMillis() };
      return goalConfig.product;
    };
    return { kind: 'run', plan: { ...runOf(goalConfig, record.version), environment: {}, prepare } };
  }

  async #stopService(serviceId: string): Promise<void> {
    const member = this.#members.get(serviceId);
    await member?.supervisor.stop();
    member?.supervisor.close();
    member?.cancelPoll();
    this.#members.delete(serviceId);
    this.#changed(serviceId);
  }

  #deleting(volumeId: string): void {
    const running = [...this.#machine.disk.operations.values()].filter(
      ({ facts }) => facts.kind === 'running',
    );
    for (const { operation } of running)
      if (operation.kind === 'deleteVolume' && operation.volumeId === volumeId)
        this.#hooks.onEffect(this.#machine, { kind: 'deleteVolume', operation });
  }

  #check(serviceId: string, { unlessPrimary, serving }: Precondition): void {
    const process = this.#machine.runs.get(serviceId)?.process;
    if (unlessPrimary && process?.kind === 'mongod' && process.writable)
      throw new BelayError('MemberIsPrimary', `${process.host} is now the primary and must step down first`);
    if (serving !== undefined) requireUnchanged(serving, this.observe(serviceId));
  }

  /** A user removes the process, the service record and the config, and leaves the volume. */
  removeByHand(serviceId: string): void {
    this.#machine.runs.get(serviceId)?.process.kill();
    this.#machine.env.timeline.hasPromises = true;
    void this.#stopService(serviceId).then(() => this.#machine.removeService(serviceId));
  }

  /** The process began to listen, or its `hello` response changed. */
  processChanged(serviceId: string): void {
    const member = this.#members.get(serviceId);
    if (member === undefined) return;
    member.pace = STATUS_FIRST;
    this.#pollIn(member, this.#hooks.observeMillis(this.#machine));
  }

  processEnded(serviceId: string): void {
    const member = this.#members.get(serviceId);
    if (member === undefined) return;
    member.cancelPoll();
    member.database = null;
    member.lags.clear();
    member.supervisor.look();
    this.#machine.env.timeline.hasPromises = true;
  }

  // ── observation ────────────────────────────────────────────────────────────────────────────────────────────────

  #pollIn(member: Member, wait: Millis): void {
    member.cancelPoll();
    member.cancelPoll = this.#machine.env.timeline.after(wait, () => this.#poll(member));
  }

  #poll(member: Member): void {
    const run = this.#machine.runs.get(member.serviceId) ?? null;
    if (this.#dead || run === null || run.process.phase !== 'listening') return;
    const goalConfig = this.#machine.disk.goalConfigs.get(member.serviceId);
    if (goalConfig === undefined) return;
    const { now } = this.#machine.env.timeline;
    if (run.process.kind === 'router' ? run.process.stuck : !run.process.responds) {
      this.#pollIn(member, OBSERVE_TIMEOUT);
      this.#show(member, SILENT);
      return;
    }
    const facts =
      run.process.kind === 'router'
        ? readRouter(run.process, goalConfig)
        : readDatabase(run.process, goalConfig, member.lags, now, member.backups !== undefined);
    this.#identify(member, facts.replicaSetId, facts.setName, goalConfig);
    if (run.process.kind !== 'router') this.#noteRun(member, facts.binaryVersion);
    const majorityWrites = run.process.kind === 'mongod' && stalledWrites(run.process, this.#machine.env);
    const appliedTerm = this.#machine.env.followsHistories && mongodOf(run)?.data.last.op?.t;
    this.#show(member, {
      ...facts,
      ...(majorityWrites && { majorityWrites }),
      ...(appliedTerm && appliedTerm > 0 && { appliedTerm }),
    });
    member.supervisor.confirm();
    const quiet = isQuiet(facts) || isRouterQuiet(facts) ? STATUS_CAP : member.pace;
    member.pace = Math.min(STATUS_CAP, member.pace * 1.5);
    this.#pollIn(member, inDoubt(member.lags) ? LAG_CONFIRM : Math.round(quiet));
  }

  /** A fresh observation, in which peers that the network does not reach are down. */
  observe(serviceId: string): MemberFacts {
    const member = this.#members.get(serviceId);
    if (member === undefined) throw new BelayError('ServiceNotFound', `no service ${serviceId}`);
    this.#poll(member);
    const facts = this.#facts(member);
    if (facts.database?.kind !== 'reachable') return facts;
    const { network, listening } = this.#machine.env;
    const peers = facts.database.peers.map((peer) => {
      const place = listening.get(peer.host)?.options.place;
      const reached = place !== undefined && network.reaches(this.#machine.name, place);
      return reached ? peer : { ...peer, state: 'DOWN' as const, healthy: false };
    });
    return { ...facts, database: { ...facts.database, peers } };
  }

  #show(member: Member, facts: DatabaseFacts): void {
    if (equalValues(facts, member.database)) return;
    member.database = facts;
    member.pace = STATUS_FIRST;
    this.#changed(member.serviceId);
  }

  #volumeOf({ serviceId }: Pick<Member, 'serviceId'>): Volume | undefined {
    const { services, volumes } = this.#machine.disk;
    return volumes.get(services.get(serviceId)?.volumeId ?? '');
  }

  /** Records the release series in the volume before the member is reported. */
  #noteRun(member: Member, version: string): void {
    const [volume, series] = [this.#volumeOf(member), seriesOf(version)];
    if (volume === undefined || series === undefined) return;
    if (Number(series) > Number(volume.newestRun ?? 0)) volume.newestRun = series;
  }

  /** Records the replica set id in the volume when it is first seen. Data with another id is foreign. */
  #identify(member: Member, id: string | null, setName: string | null, goalConfig: MemberGoalConfig): void {
    const volume = this.#volumeOf(member);
    const wrongName = setName !== null && setName !== goalConfig.replicaSet;
    if (id !== null && volume?.replicaSetId === null) volume.replicaSetId = id;
    const wrongId = id !== null && volume !== undefined && volume.replicaSetId !== id;
    if (member.foreign !== null || (!wrongName && !wrongId)) return;
    member.foreign = `the data folder belongs to another replica set (${setName})`;
    this.#reload(member, false);
  }

  // ── reports ────────────────────────────────────────────────────────────────────────────────────────────────────

  items(): readonly MemberItem[] {
    return [...this.#members.keys()].flatMap((id) => this.item(id) ?? []);
  }

  item(serviceId: string): MemberItem | null {
    const member = this.#members.get(serviceId);
    const record = this.#machine.disk.services.get(serviceId);
    if (member === undefined || record === undefined) return null;
    return { clusterUid: record.owner?.clusterUid ?? null, facts: this.#facts(member) };
  }

  #facts({ serviceId, supervisor, database, backups, seeds, withheld }: Member): MemberFacts {
    const run = this.#machine.runs.get(serviceId) ?? null;
    const { facts: process, configVersion, configError } = supervisor;
    const silent: DatabaseFacts = { kind: 'unreachable', message: 'its port does not answer yet' };
    return {
      features: ['withholding'],
      ...withheld.facts,
      ...(this.#machine.env.followsHistories && this.#assigned(serviceId)),
      ...(this.#disk &&
        this.#machine.disk.goalConfigs.get(serviceId)?.product === 'mongod' && { disk: this.#disk.facts }),
      serviceId,
      configVersion,
      configError,
      process,
      database: run === null ? null : (database ?? silent),
      certificate: run?.certificate ?? null,
      volume: null,
      data: dataFacts(this.#machine, serviceId),
      enforced: { authenticationModes: true, resourceLimits: true },
      newestRun: this.#volumeOf({ serviceId })?.newestRun ?? null,
      incarnation: this.session,
      ...(backups && { ...backups.facts, ...seeds.facts }),
    };
  }

  #assigned(serviceId: string): Pick<MemberFacts, 'assigned'> {
    const config = this.#machine.disk.goalConfigs.get(serviceId);
    if (config === undefined) return {};
    const { version, configVersion, hash: configHash, tlsMode, cacheGb, restartToken } = config;
    return { assigned: { version, configVersion, configHash, tlsMode, cacheGb, restartToken } };
  }

  #changed(serviceId: string): void {
    if (this.#dead) return;
    const first = this.#changedIds.size === 0;
    this.#changedIds.add(serviceId);
    if (first) this.#machine.env.timeline.after(REPORT_DELAY, () => this.#sendReport());
  }

  #sendReport(): void {
    if (this.#dead) return;
    const changed = [...this.#changedIds].filter((id) => {
      const member = this.#members.get(id);
      if (member === undefined) return true;
      const facts = this.#facts(member);
      const same = equalValues(facts, member.reported);
      member.reported = facts;
      return !same;
    });
    this.#changedIds.clear();
    if (changed.length > 0) this.#hooks.report(this.#machine, changed);
  }

  // ── requests ───────────────────────────────────────────────────────────────────────────────────────────────────

  publish(
    serviceId: string,
    goalConfig: MemberGoalConfig,
    fence: Fence,
    precondition: Precondition,
  ): Promise<void> {
    return this.#fences.pass(fence, async () => {
      const { services, goalConfigs } = this.#machine.disk;
      const member = this.#member(serviceId);
      const current = goalConfigs.get(serviceId) ?? null;
      const { leaving } = member.supervisor;
      checkGoalConfig(goalConfig, { serviceId, owner: services.get(serviceId)?.owner, current, leaving });
      this.#check(serviceId, precondition);
      this.#machine.write(goalConfigs, serviceId, goalConfig);
      this.#hooks.onEffect(this.#machine, { kind: 'publish', serviceId, goalConfig, fence });
      const fresh = current === null || configText(current) !== configText(goalConfig);
      if (fresh) {
        member.foreign = null;
        member.commands.forget('rotateCertificates');
      }
      this.#reload(member, fresh);
      if (this.#machine.env.followsHistories) this.#changed(serviceId);
    });
  }

  run(serviceId: string, command: MemberCommand, options: RunOptions): Promise<CommandOutcome> {
    return this.#fences.pass(options.fence, (signal) => {
      const member = this.#member(serviceId);
      const seeding = member.seeds.run(command);
      if (seeding !== null) return Promise.resolve(seeding);
      if (command.kind === 'withholdData' || command.kind === 'serveData')
        return member.withheld.run(command);
      if (isBackupCommand(command) && member.backups)
        return this.#runBackup(serviceId, member.backups, command, options);
      if (isRepairCommand(command)) {
        const { disk, runs } = this.#machine;
        return runRepair(
          {
            config: disk.goalConfigs.get(serviceId) ?? null,
            facts: this.#facts(member),
            publish: (config) => {
              this.#machine.write(disk.goalConfigs, serviceId, config);
              this.#reload(member, true);
            },
            kill: () => runs.get(serviceId)?.process.kill(),
            run: (inner) => new Promise((end) => this.#runNow(member, inner, options, signal, end)),
          },
          command,
        );
      }
      return member.commands.run(
        options.stepId,
        command.kind,
        () => new Promise((end) => this.#runNow(member, command, options, signal, end)),
      );
    });
  }

  async #runBackup(
    serviceId: string,
    backups: MemberBackups,
    command: BackupCommand,
    { stepId, fence }: RunOptions,
  ): Promise<CommandOutcome> {
    this.#hooks.onEffect(this.#machine, { kind: 'run', serviceId, command, stepId, fence });
    return backups.run(command);
  }

  #runNow(
    member: Member,
    command: MemberCommand,
    { timeoutMillis, stepId, fence }: RunOptions,
    signal: AbortSignal,
    end: (outcome: CommandOutcome) => void,
  ): void {
    const { timeline } = this.#machine.env;
    const { serviceId } = member;
    let open = true;
    const finish = (outcome: CommandOutcome): void => {
      if (!open || this.#dead) return;
      open = false;
      cancel();
      timeline.hasPromises = true;
      end(outcome);
      this.processChanged(serviceId);
    };
    const cancel = timeline.after(timeoutMillis, () =>
      finish({ kind: 'unknown', message: `${command.kind} did not end within ${timeoutMillis} ms` }),
    );
    const switching = mustSwitch(this.#machine, serviceId);
    if (command.kind === 'discardData' && !switching) {
      for (const directory of command.directories) this.#volumeOf(member)?.setAside?.delete(directory);
      this.#changed(serviceId);
      finish({ kind: 'done', result: {} });
      return;
    }
    const run = this.#machine.runs.get(serviceId);
    if (signal.aborted || switching || run?.process.phase !== 'listening') {
      finish(signal.aborted ? { kind: 'unknown', message: 'aborted' } : noServer('MemberNotRunning'));
      return;
    }
    const { process } = run;
    if (process.kind === 'mongod' && process.frozen) return;
    this.#hooks.onEffect(this.#machine, { kind: 'run', serviceId, command, stepId, fence });
    if (command.kind === 'rotateCertificates') {
      finish(this.#rotateCertificates(member, run, command.configVersion));
      return;
    }
    if (command.kind === 'applySettings') {
      const { goalConfigs } = this.#machine.disk;
      const publish = (config: MemberGoalConfig): void => {
        this.#machine.write(goalConfigs, serviceId, config);
        this.#reload(member, true);
      };
      const config = goalConfigs.get(serviceId) as MemberGoalConfig;
      finish(applySettings({ run, config, supervisor: member.supervisor, publish }, command));
      return;
    }
    const { listening, network } = this.#machine.env;
    const reaches = (host: string): boolean => {
      const target = listening.get(host);
      return target !== undefined && network.reaches(this.#machine.name, target.options.place);
    };
    const context = {
      timeline,
      alive: () => open && !signal.aborted && !(this.#dead && command.kind === 'switchover'),
      reaches,
      newSetId: this.#hooks.newSetId,
      followsHistories: this.#machine.env.followsHistories,
    };
    if (process.kind === 'router')
      runRouterCommand({ ...context, router: process, listening }, command, finish);
    else runCommand({ ...context, mongod: process }, command, finish);
  }

  #rotateCertificates({ serviceId, supervisor }: Member, run: Run, configVersion: number): CommandOutcome {
    const goalConfig = this.#machine.disk.goalConfigs.get(serviceId);
    if (goalConfig?.configVersion !== configVersion) return noServer('StaleSnapshot');
    run.certificate = certificateOf(goalConfig);
    run.process.options.caPem = goalConfig.caPem;
    supervisor.tookCertificates();
    this.#changed(serviceId);
    return { kind: 'done', result: {} };
  }

  runExternal(request: ExternalCommand, fence: Fence): Promise<CommandOutcome> {
    return this.#fences.pass(fence, () => runExternal(this.#machine, request));
  }

  startOperation(operation: HostOperation, fence: Fence): Promise<void> {
    return this.#fences.pass(fence, async () => {
      if (!this.#machine.disk.operations.has(operation.id))
        this.#hooks.onEffect(this.#machine, { kind: 'operate', operation, fence });
      this.#operations.start(operation);
    });
  }

  operation(id: string, fence?: Fence): Promise<OperationFacts> {
    const read = async (): Promise<OperationFacts> => this.#operations.facts(id);
    return fence === undefined ? read() : this.#fences.pass(fence, read);
  }

  services(): readonly ServiceFacts[] {
    return servicesOn(this.#machine);
  }

  #member(serviceId: string): Member {
    const member = this.#members.get(serviceId);
    if (member !== undefined) return member;
    throw new BelayError('ServiceNotFound', `service ${serviceId} is not on this host`, { retry: 'later' });
  }
}

/** The whole config, with its secrets. */
function configText(goalConfig: MemberGoalConfig): string {
  const { certificatePem, keyFile, monitor, nextMonitor, ...plain } = goalConfig;
  const credentials = [monitor, nextMonitor].map((login) => [login?.user, login?.password.reveal()]);
  const secrets = [certificatePem.reveal(), keyFile.reveal(), credentials];
  return JSON.stringify([plain, secrets]);
}
