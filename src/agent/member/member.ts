/** One member on this host. Passes the events of its goal, process and database to its parts, and collects their facts. */

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { succeeds } from '../../base/attempt.ts';
import { BelayError } from '../../base/error.ts';
import type { Millis } from '../../base/units.ts';
import type { MemberItem } from '../../channel/index.ts';
import { lastWriteTime } from '../../driver/oplog.ts';
import type { MemberFacts } from '../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../protocol/goalConfig.ts';
import { type Precondition, requireUnchanged } from '../../protocol/precondition.ts';
import { DUPLICATE_HOST, REPLACED, type Withholding } from '../../protocol/serving.ts';
import { bounded, OBSERVE_TIMEOUT } from '../../system/clock.ts';
import { isOnHangingDisk } from '../../system/hangingDisks.ts';
import { rotateLog, truncateLog } from '../../system/logRotation.ts';
import { listenerFor } from '../../system/procfs.ts';
import { FirstElection } from '../core/database/firstElection.ts';
import { ClientPool } from '../core/database/mongo.ts';
import { withProbedPeers } from '../core/database/peers.ts';
import type { NewestData } from '../core/host/machine.ts';
import { signal } from '../core/process/launch.ts';
import { refuseIfPrimary } from '../features/commands/localRefusals.ts';
import { MemberAddresses } from './addresses.ts';
import { MemberCommands } from './commands.ts';
import type { MemberContext, MemberOptions } from './context.ts';
import { MemberData } from './data.ts';
import { DataIdentity } from './dataIdentity.ts';
import { MemberDisk } from './disk.ts';
import { type MemberFeatures, memberFeatures } from './features.ts';
import { redactSecrets } from './files.ts';
import { MemberGoal } from './goal.ts';
import { HistoryWatch } from './historyWatch.ts';
import { MemberMonitoring } from './monitoring.ts';
import { OwnName } from './ownName.ts';
import { MemberProcess } from './process.ts';
import { endWork, type StoppingMember, stopProcess } from './shutdown.ts';
import { WithheldData } from './withheldData.ts';

export class Member {
  readonly process: MemberProcess;
  readonly monitoring: MemberMonitoring;
  readonly features: MemberFeatures;
  readonly commands: MemberCommands;
  readonly #context: MemberContext;
  readonly #goal: MemberGoal;
  readonly #data: MemberData;
  readonly #disk: MemberDisk;
  readonly #addresses: MemberAddresses;
  readonly #name: OwnName;
  readonly #identity: DataIdentity;
  readonly #withheld: WithheldData;
  readonly #histories: HistoryWatch;
  readonly #firstElection: FirstElection;
  /** The last config before a switch of data directories, whose credentials the process accepts. */
  #outgoing: MemberGoalConfig | null = null;
  #incarnation = randomUUID();
  #stopsUncoordinated = false;
  #resumingSince: Millis | null = null;

  constructor(options: MemberOptions) {
    const context = this.#contextOf(options);
    const data = new MemberData(context);
    this.#context = context;
    this.#data = data;
    this.#disk = new MemberDisk(context);
    this.#firstElection = new FirstElection(context.clock, context.log);
    this.#identity = new DataIdentity({ ...context, refused: () => this.reload(false) });
    this.#withheld = new WithheldData({
      file: data.markFile,
      epoch: () => (data.mustSwitch(context.config()) ? null : data.facts.epoch),
      beforeServing: () => {
        this.#firstElection.expect();
        return this.features.backups.reset();
      },
      changed: () => {
        this.reload(true);
        context.changed();
      },
    });
    this.#histories = new HistoryWatch({
      ...context,
      servingConfig: () => (data.mustSwitch(context.config()) ? null : context.servingConfig()),
      backups: () => this.features.backups,
      withheld: this.#withheld,
      hasStarted: () => {
        const { facts } = this.process.supervisor;
        return facts.kind === 'running' && !facts.adopted;
      },
    });
    this.#addresses = new MemberAddresses(context, () => this.process.supervisor.restart());
    this.#name = new OwnName(context, () => this.process.supervisor.restart());
    this.#goal = new MemberGoal({
      ...context,
      data,
      addresses: this.#addresses,
      leaving: () => this.process.supervisor.leaving,
      refusal: () => this.#identity.refusal,
      withheld: () => this.#withholding,
      accepted: (config, previous, fresh) => this.#follow(config, previous, fresh),
      prepareData: (config, mongod) => this.#prepareData(config, mongod),
    });
    this.process = new MemberProcess(context, {
      pidChanged: () => {
        this.monitoring.processChanged();
        this.#addresses.look();
      },
      ended: () => this.monitoring.integrity.check(),
      applied: (config) => void this.features.certificate.refresh(config),
      answered: () => this.#answered(),
      identified: (replicaSetId) => this.#identity.checkSetId(replicaSetId),
      databaseChanged: () => this.#databaseChanged(),
      beforeMongodStops: () => this.#beforeMongodStops(),
      shutDownOutgoing: () => {
        const running = this.#outgoing ?? (this.#withholding && this.process.running);
        return running && context.ownsPort(running) ? data.shutDown(running) : undefined;
      },
      redact: (text) => this.redact(text),
      diskHungWith: (pid) => this.#disk.hungWith(pid),
    });
    this.monitoring = new MemberMonitoring(context, this.process);
    this.features = memberFeatures(context, {
      data,
      process: this.process,
      resources: this.monitoring.resources,
      released: () => this.reload(true),
      backupsChanged: () => this.#histories.look(),
      isWithheld: () => this.#withholding !== null,
    });
    const { observer } = this.process;
    this.commands = new MemberCommands({
      ...context,
      ...this.features,
      data,
      observer,
      withheld: this.#withheld,
      facts: () => this.facts,
      check: (precondition) => this.check(precondition),
    });
  }

  #contextOf(options: MemberOptions): MemberContext {
    const ownsPort = ({ port }: MemberGoalConfig): boolean => listenerFor(port, this.pid).kind !== 'other';
    return {
      ...options,
      jobs: options.work.subgroup(),
      clients: new ClientPool(options.clock),
      service: () => options.inventory.service(options.serviceId),
      config: () => this.#goal.config,
      pid: () => this.pid,
      database: () => this.process.observer.facts,
      ownsPort,
      servingConfig: () => {
        const config = this.configIfRunning;
        return config && ownsPort(config) ? config : null;
      },
      publish: (config) => this.publish(config),
      changed: () => {
        const { work, supervisor, observer } = this.process;
        if (this.#goal.config?.product === 'mongod') work.follow(supervisor, observer.facts);
        options.changed();
      },
    };
  }

  /** Loads the cached configuration and adopts a running process. No control plane is needed. */
  open(): void {
    this.features.dataMove.open();
    const stored = this.#goal.load();
    if (stored !== null) this.process.shutdownTimeoutMillis = stored.shutdownTimeoutMillis;
    const { sizedMember, paths, clock } = this.#context;
    // A process that was killed with its container leaves its record behind.
    if (stored !== null && stored.port === sizedMember?.port && !existsSync(paths.run))
      this.#resumingSince = clock.now();
    this.look();
    this.#identity.open();
    this.#withheld.open();
    this.#data.refresh();
    this.features.backups.open();
    this.features.recoveries.open();
    this.process.supervisor.adopt();
    this.monitoring.integrity.open();
    this.process.follow();
    this.reload(false);
  }

  // ── facts ──────────────────────────────────────────────────────────────────────────────────────────────────────

  get item(): MemberItem {
    return { clusterUid: this.#context.service()?.owner.clusterUid ?? null, facts: this.facts };
  }

  get facts(): MemberFacts {
    const { supervisor, observer, work } = this.process;
    const { certificate, backups, compaction, expiry, migration, recoveries } = this.features;
    return {
      serviceId: this.#context.serviceId,
      configVersion: supervisor.configVersion,
      configError: supervisor.configError,
      process: supervisor.facts,
      database: observer.facts,
      certificate: certificate.facts,
      ...this.monitoring.facts,
      ...this.#disk.facts,
      newestRun: this.#identity.newestRun,
      incarnation: this.#incarnation,
      ...this.#context.abilities,
      ...this.#goal.facts,
      ...this.#addresses.facts,
      ...this.#name.facts,
      ...backups.facts,
      ...expiry.facts,
      ...migration.facts,
      ...compaction.facts,
      ...this.features.dataMove.facts,
      ...supervisor.killed,
      ...supervisor.crash,
      ...(this.#resumingSince !== null && { resumingSince: this.#resumingSince }),
      ...(work.facts && { work: work.facts }),
      data: this.#data.facts,
      ...this.#withheld.facts,
      recoveries: recoveries.reports,
    };
  }

  /** Why the member must not run. The mark of a duplicate machine holds for every data directory. */
  get #withholding(): Withholding | null {
    const { mark } = this.#context.machine ?? {};
    if (mark) return { code: DUPLICATE_HOST, message: mark.message };
    return this.#data.mustSwitch(this.#goal.config) ? null : this.#withheld.mark;
  }

  /** Never rejects. */
  async newestData(): Promise<NewestData> {
    const { client } = this.process.observer;
    const hasOplog = client !== null && this.#goal.config?.product === 'mongod';
    const lastWriteAt = hasOplog ? await lastWriteTime(client, OBSERVE_TIMEOUT).catch(() => 0) : 0;
    return { epoch: this.#data.facts.epoch, lastWriteAt };
  }

  get configIfRunning(): MemberGoalConfig | null {
    return this.pid === null ? null : this.#goal.config;
  }

  get pid(): number | null {
    return this.process.supervisor.pid;
  }

  /** Resolves after the first observation of the database, or at once if no process runs. */
  async looked(): Promise<void> {
    if (this.pid !== null)
      await Promise.all([
        this.process.observer.looked,
        this.monitoring.limits.looked,
        this.#addresses.looked,
      ]);
    // A report without the compaction of a killed agent would release its lock.
    await this.features.compaction.looked;
  }

  /** Reads the database's status now and checks the connection to each peer. */
  async observe(): Promise<MemberFacts> {
    await this.process.observer.observe();
    return withProbedPeers(this.facts);
  }

  /** Masks the credentials of the member and of its backups. */
  redact(text: string): string {
    return this.features.backups.redact(redactSecrets(this.#goal.config, text));
  }

  // ── config ───────────────────────────────────────────────────────────────────────────────────────────────────

  publish(config: MemberGoalConfig): void {
    this.#goal.publish(config);
  }

  #follow(config: MemberGoalConfig, previous: MemberGoalConfig | null, fresh: boolean): void {
    // A resumed member is a new service on its old volume, so this is its first config.
    if (previous?.run !== 'running') this.#firstElection.expect();
    if (this.#data.mustSwitch(config)) this.#outgoing ??= previous;
    this.process.shutdownTimeoutMillis = config.shutdownTimeoutMillis;
    if (fresh) this.#identity.refusal = null;
    if (fresh && this.#withheld.mark?.code === REPLACED && !this.#data.mustSwitch(config))
      this.#withheld.clear();
    // The certificates may have changed, so a repeated step must load them again.
    if (fresh) this.commands.forget('rotateCertificates');
    this.reload(fresh);
    if (fresh) void this.features.expiry.apply();
    this.#context.changed();
  }

  /**
   * Throws `MemberChanged` (later) unless the member is as the plan saw it. With `unlessPrimary`, throws `MemberIsPrimary` (later) if
   * it is primary, or was reachable and now does not answer.
   */
  async check({ unlessPrimary, serving }: Precondition): Promise<void> {
    if (serving !== undefined) await succeeds(bounded(this.#context.clock, this.process.observer.observe()));
    const { clients, clock, database } = this.#context;
    const config = this.configIfRunning;
    if (unlessPrimary && config?.product === 'mongod')
      await refuseIfPrimary(config, clients, clock, database()?.kind === 'reachable');
    if (serving !== undefined) requireUnchanged(serving, this.facts);
  }

  /** The service record or config changed: the process follows. */
  reload(fresh: boolean): void {
    this.process.supervisor.setGoal(this.#goal.forProcess(), fresh);
    this.#disk.follow();
  }

  // ── process and database ───────────────────────────────────────────────────────────────────────────────────────

  async #prepareData(config: MemberGoalConfig, mongod: string): Promise<void> {
    if (this.#data.mustSwitch(config)) await this.#switchData(config, mongod);
    else await this.#data.prepare(config, mongod);
    const { mongodHeldBecause } = this.features.backups;
    if (mongodHeldBecause !== undefined) throw new BelayError('PhysicalRestore', mongodHeldBecause);
    if (await this.features.dataMove.beforeStart(config.restartToken)) this.monitoring.volume.moved();
  }

  async #switchData(config: MemberGoalConfig, mongod: string): Promise<void> {
    this.#outgoing = null;
    this.features.recoveries.switching(config.data?.directory);
    await this.features.backups.reset();
    this.#incarnation = randomUUID();
    await this.#data.prepare(config, mongod);
    this.#identity.switched();
    // The control plane has chosen this directory, as in an undo, so an earlier mark in it no longer holds.
    this.#withheld.clear();
    this.monitoring.integrity.switched();
    this.#context.warningsChanged();
    this.monitoring.volume.expireUsage();
    this.#firstElection.expect();
    this.look();
  }

  async #beforeMongodStops(): Promise<void> {
    const isConnected = this.process.observer.client !== null;
    if (isConnected) await this.monitoring.diagnostics.beforeShutdown();
    const config = this.process.running;
    // Routers that stop with their shards need them during their own quiesce period.
    if (config?.role === 'replicaSet' || !this.#stopsUncoordinated) await this.process.skipQuiesceIfAlone();
    // Data that must not be served does not continue the archive either.
    if (config === null || (this.#identity.refusal ?? this.#withholding ?? this.#withheld.mark) !== null)
      return;
    await this.features.backups.beforeMongodStops({
      config,
      uncoordinated: this.#stopsUncoordinated,
      isSilent: !isConnected,
      switchesData: this.#outgoing !== null,
    });
  }

  #answered(): void {
    const { supervisor } = this.process;
    const { certificate } = this.features;
    this.#identity.noteRun(supervisor.version);
    supervisor.confirm();
    this.features.dataMove.confirm();
    // A renewal changes the certificate without changing the config version.
    if (this.#goal.config && certificate.facts) void certificate.refresh(this.#goal.config);
  }

  #databaseChanged(): void {
    const { facts: database, client } = this.process.observer;
    const { resources, diagnostics, integrity } = this.monitoring;
    const { config } = this.#goal;
    if (database?.kind === 'reachable') {
      if (database.writablePrimary) this.#resumingSince = null;
      this.#identity.noteRun(database.binaryVersion);
      resources.inspect(client, config);
      void this.features.expiry.apply();
      this.#identity.checkSetName(database.setName);
      if (database.config) diagnostics.history.notePeers(database.config.members.map(({ host }) => host));
    }
    if (config && this.#identity.refusal === null) this.#firstElection.observe(config, database);
    this.#histories.look();
    this.#name.look();
    if (client !== null && config?.role !== 'router') this.features.compaction.inherit(client);
    integrity.databaseChanged();
    this.#disk.follow();
    this.monitoring.peerNames.databaseChanged();
    this.features.backups.databaseChanged();
    this.#context.changed();
  }

  // ── housekeeping ───────────────────────────────────────────────────────────────────────────────────────────────

  /** Called periodically: checks the disk and the memory, and rotates the log. */
  look(): void {
    const { database, changed, paths } = this.#context;
    const { volume, integrity, resources, stuckWork } = this.monitoring;
    this.#addresses.look();
    this.#name.look();
    volume.refresh();
    integrity.check();
    if (resources.refreshMemory()) changed();
    if (database()?.kind === 'reachable') {
      void this.features.settings.profileNewDatabases();
      stuckWork.look();
      void this.monitoring.peerNames.look();
      void this.features.expiry.apply();
    }
    if (isOnHangingDisk(paths.log)) return;
    const { pid } = this;
    if (pid !== null) rotateLog(paths.log, () => signal(pid, 'SIGUSR1'));
    truncateLog(paths.output);
  }

  /** Stops the process permanently. An `uncoordinated` stop was not ordered by the control plane. */
  async stop({ uncoordinated = false } = {}): Promise<void> {
    this.#stopsUncoordinated ||= uncoordinated;
    if (uncoordinated) await succeeds(this.process.redirectSecondaries());
    await stopProcess(this.#stopping);
    await this.close();
  }

  /** Ends the member's work in the agent, and leaves its process running. */
  close(): Promise<void> {
    const ended = endWork(this.#stopping);
    this.monitoring.close();
    this.#disk.close();
    this.process.close();
    return ended;
  }

  get #stopping(): StoppingMember {
    return { ...this.#context, backups: this.features.backups, supervisor: this.process.supervisor };
  }
}
