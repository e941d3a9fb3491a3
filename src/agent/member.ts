/** One member on this host: its snapshot, its process, its database, and what is reported of them. */

import { hostPort } from '../base/address.ts';
import type { Clock } from '../base/clock.ts';
import { BelayError } from '../base/error.ts';
import type { Log } from '../base/log.ts';
import type { Millis } from '../base/units.ts';
import { hideSnapshot, type MemberItem, revealSnapshot } from '../channel/index.ts';
import type { ResticBuild } from '../install/restic.ts';
import { seriesOf } from '../model/index.ts';
import { DEFAULT_TIMING } from '../model/kinds/timing.ts';
import type { SetExpiryCommand } from '../protocol/expiry.ts';
import type { MemberFacts, MemoryFacts } from '../protocol/facts.ts';
import type { Feature } from '../protocol/features.ts';
import type {
  CommandOutcome,
  DatabaseCommand,
  MemberCommand,
  MemberGoalConfig,
} from '../protocol/goalConfig.ts';
import { isPbmCommand } from '../protocol/pbm.ts';
import { isRecoveryCommand } from '../protocol/recovery.ts';
import { atomicWrite, PRIVATE, readJson, readText } from '../system/files.ts';
import { isSuspended, listenerFor, portHolder } from '../system/procfs.ts';
import { done } from './commands/context.ts';
import { refusedHere, refuseIfPrimary } from './commands/localRefusals.ts';
import { CommandQueue } from './commands/queue.ts';
import { isRepairCommand, runRepair } from './commands/repair.ts';
import { runCommand } from './commands/run.ts';
import { checkSnapshot, runOf } from './config/snapshotRules.ts';
import { FirstElection } from './database/firstElection.ts';
import { ClientPool } from './database/mongo.ts';
import { Observer } from './database/observer.ts';
import { withProbedPeers } from './database/peers.ts';
import { readStartupWarnings, type StartupWarning } from './database/startupWarnings.ts';
import { redirectSecondaries } from './database/syncSources.ts';
import type { Executables } from './host/executables.ts';
import type { Inventory, ServiceRecord } from './host/inventory.ts';
import { readMemory, steadyMemory } from './host/memory.ts';
import { readSpace } from './host/space.ts';
import type { ServicePaths } from './layout.ts';
import { MemberCertificate } from './memberCertificate.ts';
import { MemberData } from './memberData.ts';
import { redactSecrets, volumeProblem, writeFiles } from './memberFiles.ts';
import { MemberVolume } from './memberVolume.ts';
import { Diagnostics } from './monitor/diagnostics.ts';
import { Sampler } from './monitor/sampler.ts';
import { MemberPbm } from './pbm/memberPbm.ts';
import type { PbmProcessOptions } from './pbm/process.ts';
import { hasLimits, readEnforced } from './process/enforced.ts';
import { serviceManager, signal } from './process/launch.ts';
import { localProcess } from './process/localProcess.ts';
import { rotateLog } from './process/logRotation.ts';
import { type Goal, type RunPlan, Supervisor } from './process/supervisor.ts';
import { MemberExpiry } from './settings/memberExpiry.ts';
import { MemberSettings } from './settings/memberSettings.ts';
import { Recoveries } from './snapshotRestore/jobs.ts';

export interface MemberOptions {
  readonly serviceId: string;
  readonly paths: ServicePaths;
  readonly inventory: Inventory;
  readonly executables: Executables;
  readonly installPbm: PbmProcessOptions['install'];
  readonly restic: () => Promise<ResticBuild>;
  readonly features: readonly Feature[];
  /** What "all addresses" means on this host; null: all. */
  readonly bindIp: readonly string[] | null;
  readonly clock: Clock;
  readonly log: Log;
  readonly changed: (serviceId: string) => void;
  readonly beforeStart?: () => Promise<void>;
  readonly warningsChanged?: () => void;
}

export class Member {
  readonly sampler: Sampler;
  readonly diagnostics: Diagnostics;
  /** From the latest config or deployment; undefined for the default. */
  shutdownTimeoutMillis: Millis | undefined;
  startupWarnings: readonly StartupWarning[] = [];
  readonly #options: MemberOptions;
  readonly #supervisor: Supervisor;
  readonly #observer: Observer;
  readonly #clients: ClientPool;
  readonly #firstElection: FirstElection;
  readonly #pbm: MemberPbm;
  readonly #data: MemberData;
  readonly #settings: MemberSettings;
  readonly #expiry: MemberExpiry;
  readonly #recoveries: Recoveries;
  readonly #certificate: MemberCertificate;
  readonly #volume: MemberVolume;
  readonly #commands = new CommandQueue();
  #snapshot: MemberGoalConfig | null = null;
  /** The last config before a switch of data directories, whose keyfile the process accepts. */
  #outgoing: MemberGoalConfig | null = null;
  #foreign: string | null = null;
  #enforced: MemberFacts['enforced'];
  #memory: MemoryFacts | null = null;
  #observedPid: number | null = null;
  #observedVersion = 0;
  #inspectedPid: number | null = null;
  #identified: string | null = null;
  #newestRun: string | null = null;

  constructor(options: MemberOptions) {
    this.#options = options;
    const { serviceId, paths, clock, log } = options;
    this.#data = new MemberData(options);
    this.#volume = new MemberVolume({ ...options, changed: () => this.#report() });
    this.#certificate = new MemberCertificate({
      paths,
      config: () => this.#snapshot,
      ownsPort: (config) => this.#ownsPort(config),
      // pbm-agent must be seen restarting before the step ends, or a job could be sent to the old process.
      beforeRotation: () => this.#pbm.wake(),
      rotated: () => this.#supervisor.tookCertificates(),
      changed: () => this.#report(),
    });
    this.#clients = new ClientPool(clock);
    this.#firstElection = new FirstElection(clock, log);
    this.#supervisor = new Supervisor({
      serviceId,
      control: localProcess(serviceId, paths),
      clock,
      log,
      changed: () => this.#processChanged(),
      redact: (message) => redactSecrets(this.#snapshot, message),
      portHolder: () => this.#portHolder(),
      shutdownTimeout: () =>
        this.#snapshot?.product === 'mongod' && this.#observer.facts?.kind === 'reachable'
          ? (this.shutdownTimeoutMillis ?? DEFAULT_TIMING.shutdownTimeout)
          : null,
      beforeRestart: () =>
        this.#outgoing !== null && this.#ownsPort(this.#outgoing)
          ? this.#data.shutDown(this.#outgoing)
          : this.redirectSecondaries(),
    });
    this.#settings = new MemberSettings({
      paths,
      clock,
      clients: this.#clients,
      supervisor: this.#supervisor,
      config: () => {
        const config = this.configIfRunning;
        return config && !this.#data.mustSwitch(config) && this.#ownsPort(config) ? config : null;
      },
      publish: (config) => this.publish(config),
    });
    this.#expiry = new MemberExpiry({
      clock,
      clients: this.#clients,
      pid: () => this.pid,
      config: () => this.#snapshot,
      ownsPort: (config) => this.#ownsPort(config),
      changed: () => this.#report(),
    });
    this.#pbm = new MemberPbm({
      directory: `${paths.folder}/pbm`,
      install: options.installPbm,
      mongod: () => options.executables.find('mongod', this.#record?.version ?? ''),
      mongodVersion: () => this.#supervisor.version,
      config: () => this.#snapshot,
      database: () => this.#observer.facts,
      changed: () => this.#report(),
      released: () => this.reload(true),
      dataPath: () => options.inventory.dataPath(this.#record?.volumeId ?? ''),
      restic: options.restic,
      redirectSecondaries: () => this.redirectSecondaries(),
      unlocked: () => this.#observer.poke(),
      log,
    });
    this.#recoveries = new Recoveries({
      ...options,
      directory: `${paths.folder}/recovery`,
      data: this.#data,
      config: () => this.#snapshot,
      mongod: (version) => options.executables.find('mongod', version),
      changed: () => {
        this.#refreshMemory();
        this.#report();
      },
    });
    this.sampler = new Sampler({
      serviceId,
      clock,
      client: () => this.#observer.client,
      database: () => this.#observer.facts,
      space: () => this.#record && readSpace(options.inventory.dataPath(this.#record.volumeId)),
    });
    this.diagnostics = new Diagnostics({
      logPath: paths.log,
      config: () => this.#snapshot,
      pid: () => this.pid,
      clock,
      log,
    });
    this.#observer = new Observer({
      clock,
      executableVersion: () => this.#supervisor.version,
      changed: () => this.#databaseChanged(),
      answered: () => {
        this.#noteRun(this.#supervisor.version);
        this.#supervisor.confirm();
        // A renewal changes the certificate without changing the config version.
        if (this.#snapshot && this.#certificate.facts) void this.#certificate.refresh(this.#snapshot);
      },
      lost: () => this.#supervisor.look(),
      suspended: () => this.pid !== null && isSuspended(this.pid),
      stranger: (port) => {
        const listener = listenerFor(port, this.#supervisor.pid);
        return listener.kind === 'other' ? listener.by : null;
      },
      identified: (replicaSetId) => this.#identify(replicaSetId),
    });
  }

  /** Loads the cached configuration and adopts a running process. No control plane is needed. */
  open(): void {
    const cached = readJson(this.#options.paths.snapshot);
    if (cached !== null) this.#keep(hideSnapshot(cached));
    this.look();
    const { volumeId = '' } = this.#record ?? {};
    this.#newestRun = this.#options.inventory.volume(volumeId)?.newestRun ?? null;
    this.#data.refresh();
    this.#pbm.open();
    this.#recoveries.open();
    this.#supervisor.adopt();
    this.#processChanged();
    this.reload(false);
  }

  // ── facts ──────────────────────────────────────────────────────────────────────────────────────────────────────

  get item(): MemberItem {
    return { clusterUid: this.#record?.owner.clusterUid ?? null, facts: this.facts };
  }

  get facts(): MemberFacts {
    const { serviceId } = this.#options;
    const { configVersion, configError, facts: process } = this.#supervisor;
    return {
      serviceId,
      configVersion,
      configError,
      process,
      database: this.#observer.facts,
      certificate: this.#certificate.facts,
      volume: this.#volume.facts,
      ...(this.#memory && { memory: this.#memory }),
      newestRun: this.#newestRun,
      features: this.#options.features,
      commands: ['applySettings', 'switchover'],
      ...this.#assigned,
      ...this.#pbm.facts,
      ...this.#expiry.facts,
      ...this.#supervisor.killed,
      data: this.#data.facts,
      recoveries: this.#recoveries.reports,
      ...(this.#enforced === undefined ? {} : { enforced: this.#enforced }),
    };
  }

  get #assigned(): Pick<MemberFacts, 'assigned'> {
    const version = this.#record?.version;
    if (!this.#snapshot || !version) return {};
    const { configVersion, hash: configHash, tlsMode, cacheGb, restartToken } = this.#snapshot;
    return { assigned: { version, configVersion, configHash, tlsMode, cacheGb, restartToken } };
  }

  get configIfRunning(): MemberGoalConfig | null {
    return this.pid === null ? null : this.#snapshot;
  }

  get pid(): number | null {
    return this.#supervisor.pid;
  }

  /** Resolves after the first observation of the database, or at once if no process runs. */
  async looked(): Promise<void> {
    if (this.pid !== null) await this.#observer.looked;
  }

  /** Reads the database's status now and checks the connection to each peer. */
  async observe(): Promise<MemberFacts> {
    await this.#observer.observe();
    return withProbedPeers(this.item.facts);
  }

  get #record(): ServiceRecord | null {
    return this.#options.inventory.service(this.#options.serviceId);
  }

  // ── snapshot ───────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Stores a configuration, which is applied afterwards. The same version may be sent again, because the control plane may have
   * crashed before recording it. Errors: `OwnershipConflict` (never) for another member's, `StaleSnapshot` (never) for an older
   * version, `ServiceNotFound` (later) while the member is being removed.
   */
  publish(snapshot: MemberGoalConfig): void {
    const { serviceId, paths } = this.#options;
    const owner = this.#record?.owner;
    checkSnapshot(snapshot, { serviceId, owner, current: this.#snapshot, leaving: this.#supervisor.leaving });
    const text = JSON.stringify(revealSnapshot(snapshot));
    const fresh = readText(paths.snapshot) !== text;
    try {
      if (fresh) atomicWrite(paths.snapshot, text, PRIVATE);
    } catch (failure) {
      // On a full disk, discarding the data makes room for the next attempt.
      if (snapshot.data?.discard && this.#data.mustSwitch(snapshot)) this.#follow(snapshot, true);
      throw failure;
    }
    this.#follow(snapshot, fresh);
  }

  #follow(snapshot: MemberGoalConfig, fresh: boolean): void {
    // A resumed member is a new service on its old volume, so this is its first snapshot.
    if (this.#snapshot?.run !== 'running') this.#firstElection.expect();
    if (this.#data.mustSwitch(snapshot)) this.#outgoing ??= this.#snapshot;
    this.#keep(snapshot);
    if (fresh) this.#foreign = null;
    // The certificates may have changed, so a repeated step must load them again.
    if (fresh) this.#commands.forget('rotateCertificates');
    this.reload(fresh);
    if (fresh) void this.#expiry.apply();
  }

  /**
   * S3: the member may have been elected since the restart was planned. Throws `MemberIsPrimary` (later) if it is primary, or
   * was reachable and now does not answer.
   */
  async refusePrimary(): Promise<void> {
    const snapshot = this.#snapshot;
    if (snapshot === null || snapshot.product !== 'mongod' || this.#supervisor.pid === null) return;
    const answered = this.#observer.facts?.kind === 'reachable';
    await refuseIfPrimary(snapshot, this.#clients, this.#options.clock, answered);
  }

  #keep(snapshot: MemberGoalConfig): void {
    this.#snapshot = snapshot;
    this.shutdownTimeoutMillis = snapshot.shutdownTimeoutMillis;
  }

  /** The service record or snapshot changed: the process follows. */
  reload(fresh: boolean): void {
    this.#supervisor.setGoal(this.#goal(), fresh);
  }

  #goal(): Goal {
    const snapshot = this.#snapshot;
    const record = this.#record;
    if (!snapshot || !record || record.version === null) return { kind: 'nothing' };
    const { configVersion } = snapshot;
    if (snapshot.run === 'stopped') return { kind: 'stopped', configVersion };
    const volume = volumeProblem(this.#options.inventory, record);
    const foreign = this.#foreign ?? (volume?.code === 'ForeignData' ? volume.message : null);
    // What is only missing is looked for again before each start.
    if (foreign !== null) return { kind: 'refused', code: 'ForeignData', message: foreign, configVersion };
    return { kind: 'run', plan: this.#plan(snapshot, record, record.version) };
  }

  /** Applied at the next start, so that reconfiguring the agents cannot restart a majority at once. */
  #bound(snapshot: MemberGoalConfig): MemberGoalConfig {
    const { bindIp } = this.#options;
    return bindIp && snapshot.bindIp.includes('*') ? { ...snapshot, bindIp } : snapshot;
  }

  #plan(snapshot: MemberGoalConfig, record: ServiceRecord, version: string): RunPlan {
    return {
      ...runOf(snapshot, version),
      environment: record.environment,
      prepare: async () => {
        await this.#options.beforeStart?.();
        const executable = await this.#options.executables.find(snapshot.product, version);
        await this.#prepareData(snapshot);
        if (this.#pbm.ownsMongod)
          throw new BelayError('PhysicalRestore', 'mongod stays stopped while PBM restores its data files');
        const problem = volumeProblem(this.#options.inventory, record);
        if (problem !== null) throw problem;
        writeFiles(this.#options.paths, this.#options.inventory, this.#bound(snapshot), record);
        return executable;
      },
    };
  }

  async #prepareData(snapshot: MemberGoalConfig): Promise<void> {
    if (!this.#data.mustSwitch(snapshot)) return this.#data.prepare(snapshot);
    this.#outgoing = null;
    this.#recoveries.switching(snapshot.data?.directory);
    await this.#pbm.reset();
    await this.#data.prepare(snapshot);
    this.#identified = null;
    this.#newestRun = null;
    this.#volume.expireUsage();
    this.#firstElection.expect();
    this.look();
  }

  /** Masks the credentials of the member and of its PBM agent. */
  redact(text: string): string {
    return this.#pbm.redact(redactSecrets(this.#snapshot, text));
  }

  // ── process and database ───────────────────────────────────────────────────────────────────────────────────────

  #processChanged(): void {
    const { pid, configVersion } = this.#supervisor;
    const snapshot = this.#snapshot;
    if (pid !== this.#observedPid) {
      this.#observedPid = pid;
      this.#enforced =
        pid === null ? undefined : readEnforced(this.#options.paths.config, serviceManager() !== null);
      this.#clients.clear();
      if (pid === null || !snapshot) this.#observer.stop();
      else this.#observer.start(snapshot, this.#isAdopted);
    } else if (configVersion !== this.#observedVersion && snapshot) this.#observer.update(snapshot);
    if (configVersion !== this.#observedVersion) {
      this.#observedVersion = configVersion;
      if (snapshot?.configVersion === configVersion) void this.#certificate.refresh(snapshot);
    }
    this.#report();
  }

  async redirectSecondaries(): Promise<void> {
    const [snapshot, record] = [this.#snapshot, this.#record];
    if (!snapshot || !record) return;
    const self = hostPort(record.address, record.port);
    await redirectSecondaries(snapshot, self, this.#observer.facts, this.#options.clock);
  }

  get #isAdopted(): boolean {
    const { facts } = this.#supervisor;
    return facts.kind === 'running' && facts.adopted;
  }

  /** Once for each process, when it answers: by then systemd has moved it into its scope. */
  #inspect(): void {
    const [pid, client, snapshot] = [this.pid, this.#observer.client, this.#snapshot];
    if (pid === null || pid === this.#inspectedPid || !client || !snapshot) return;
    this.#inspectedPid = pid;
    this.#enforced &&= { ...this.#enforced, resourceLimits: hasLimits(pid, snapshot.limits) };
    readStartupWarnings(client).then(
      (warnings) => {
        this.startupWarnings = warnings;
        this.#options.warningsChanged?.();
      },
      (error: unknown) => this.#options.log.debug('cannot read startup warnings', { error: String(error) }),
    );
  }

  async #stopIfSuperseded(): Promise<void> {
    const snapshot = this.#snapshot;
    const reason = snapshot && (await this.#data.supersededBy(snapshot, this.#observer.facts));
    if (reason !== null && snapshot === this.#snapshot) this.#refuseData(reason);
  }

  #databaseChanged(): void {
    const database = this.#observer.facts;
    const snapshot = this.#snapshot;
    if (database?.kind === 'reachable') this.#noteRun(database.binaryVersion);
    if (database?.kind === 'reachable') this.#inspect();
    if (database?.kind === 'reachable') void this.#expiry.apply();
    if (database?.kind === 'reachable' && database.setName !== null && snapshot) {
      if (database.setName !== snapshot.replicaSet) {
        this.#refuseData(`the data directory belongs to another replica set (${database.setName})`);
      }
    }
    if (snapshot && this.#foreign === null) this.#firstElection.observe(snapshot, database);
    void this.#stopIfSuperseded();
    this.#report();
  }

  /** Records the release series in the volume before the member is reported as up, so that it is known after a crash. */
  #noteRun(version: string | null): void {
    const series = seriesOf(version ?? '');
    if (series === undefined || Number(series) <= Number(this.#newestRun ?? 0)) return;
    const record = this.#record;
    if (record && this.#snapshot?.product !== 'mongos')
      this.#newestRun = this.#options.inventory.noteRun(record.volumeId, series);
  }

  /** The set's id goes into the volume's marker when first seen; data with another one is not ours. */
  #identify(replicaSetId: string): void {
    if (this.#identified === replicaSetId) return;
    const { inventory } = this.#options;
    const record = this.#record;
    const known = record ? inventory.volume(record.volumeId)?.replicaSetId : undefined;
    if (!record || known === undefined) return;
    if (known !== null && known !== replicaSetId) {
      this.#refuseData(
        `the data directory belongs to another replica set (id ${replicaSetId}, not ${known})`,
      );
      return;
    }
    inventory.noteReplicaSet(record.volumeId, replicaSetId);
    this.#identified = replicaSetId;
  }

  /** False while another process listens on the member's port. */
  #ownsPort({ port }: MemberGoalConfig): boolean {
    return listenerFor(port, this.#supervisor.pid).kind !== 'other';
  }

  #portHolder(): string | null {
    const { port } = this.#snapshot ?? {};
    const holder = port === undefined ? null : portHolder(port);
    return holder === null ? null : `port ${port} is in use by ${holder}`;
  }

  #refuseData(message: string): void {
    if (this.#foreign !== null || !this.#snapshot || !this.#ownsPort(this.#snapshot)) return;
    this.#foreign = message;
    this.#options.log.error('data directory belongs to another deployment', {
      service: this.#options.serviceId,
      message,
    });
    this.reload(false);
  }

  #report(): void {
    this.#options.changed(this.#options.serviceId);
  }

  // ── commands ───────────────────────────────────────────────────────────────────────────────────────────────────

  /** Runs commands of this member one after the other. The same step asked twice is done once, unless it was not done. */
  run(
    command: MemberCommand,
    options: { readonly timeoutMillis: Millis; readonly stepId: string; readonly signal: AbortSignal },
  ): Promise<CommandOutcome> {
    if (isPbmCommand(command)) return Promise.resolve(this.#pbm.run(command));
    if (isRecoveryCommand(command)) return this.#recoveries.run(command);
    if (command.kind === 'discardData')
      return this.#data.discard(command, this.#snapshot).finally(() => this.#report());
    if (command.kind === 'setExpiry') return this.#setExpiry(command);
    if (command.kind === 'applySettings')
      return this.#commands.run(options.stepId, command.kind, () =>
        this.#settings.apply(command, options.signal),
      );
    if (isRepairCommand(command))
      return runRepair(
        {
          config: this.#snapshot,
          facts: this.facts,
          publish: (config) => {
            this.publish(config);
            this.#observer.update(config);
          },
          kill: (pid) => signal(pid, 'SIGKILL'),
          run: (inner) => this.run(inner, options),
        },
        command,
      );
    return this.#commands.run(options.stepId, command.kind, () =>
      this.#runNow(command, options).finally(() => this.#observer.poke()),
    );
  }

  async #setExpiry({ expiry }: SetExpiryCommand): Promise<CommandOutcome> {
    if (this.#snapshot === null)
      return refusedHere('MemberNotRunning', 'the member has no configuration', 'transient');
    this.publish({ ...this.#snapshot, expiry });
    await this.#expiry.apply();
    this.#report();
    return done();
  }

  async #runNow(
    command: DatabaseCommand,
    options: { readonly timeoutMillis: Millis; readonly signal: AbortSignal },
  ): Promise<CommandOutcome> {
    const snapshot = this.#snapshot;
    const { pid } = this.#supervisor;
    if (!snapshot || pid === null || this.#data.mustSwitch(snapshot)) {
      return refusedHere('MemberNotRunning', 'the member is not running', 'transient');
    }
    const context = { snapshot, clients: this.#clients, ownsPort: () => this.#ownsPort(snapshot) };
    const run = (): Promise<CommandOutcome> =>
      runCommand(context, command, { ...options, clock: this.#options.clock });
    return command.kind === 'rotateCertificates' ? this.#certificate.rotate(command, snapshot, run) : run();
  }

  // ── housekeeping ───────────────────────────────────────────────────────────────────────────────────────────────

  /** Called periodically: checks the disk and the memory, and rotates the log. */
  look(): void {
    void this.#stopIfSuperseded();
    this.#volume.refresh();
    if (this.#refreshMemory()) this.#report();
    if (this.#observer.facts?.kind === 'reachable') {
      void this.#settings.profileNewDatabases();
      void this.#expiry.apply();
    }
    const { pid } = this.#supervisor;
    if (pid !== null) rotateLog(this.#options.paths.log, () => signal(pid, 'SIGUSR1'));
  }

  /** Returns whether the report has changed. */
  #refreshMemory(): boolean {
    const before = this.#memory;
    this.#memory = steadyMemory(before, readMemory(this.#supervisor.pid));
    return this.#memory !== before;
  }

  /** Stops the process for good. */
  async stop(): Promise<void> {
    await Promise.all([this.#pbm.stop(), this.#recoveries.close(), this.#supervisor.stop()]);
    await this.close();
  }

  /** Leaves the process running. Resolves when a snapshot no longer has it locked. */
  close(): Promise<void> {
    this.sampler.close();
    this.diagnostics.close();
    const unlocked = this.#pbm.close();
    void this.#recoveries.close();
    this.#supervisor.close();
    this.#observer.stop();
    this.#clients.clear();
    return unlocked;
  }
}
