/** The agent of one host: composes its members and operations, and answers the control planes. */

import { StorageCommands } from '../backup/stored/run.ts';
import { succeeds } from '../base/attempt.ts';
import type { Clock } from '../base/clock.ts';
import { asBelayError, BelayError } from '../base/error.ts';
import type { Log } from '../base/log.ts';
import { type Millis, SECOND } from '../base/units.ts';
import { isDedicatedHost } from '../channel/dedicatedHosts.ts';
import type { AgentHandlers, AgentState } from '../channel/index.ts';
import { servesClients } from '../driver/member.ts';
import { type Installer, UNUSABLE_FIX } from '../install/installer.ts';
import { UNKNOWN_ICU } from '../model/mongodb/collation.ts';
import type { HostFacts, MemberFacts } from '../protocol/facts.ts';
import { FEATURES } from '../protocol/features.ts';
import { bounded, systemClock } from '../system/clock.ts';
import { backgroundWritesEnded } from '../system/files.ts';
import { takeLock } from '../system/lock.ts';
import { keepReserve } from '../system/reserve.ts';
import { Starvation } from '../system/starvation.ts';
import { takeOverTemporaryDirectories } from '../system/temporaryDirectory.ts';
import { WorkGroup } from '../system/work.ts';
import { containerMemory, type SizedMember } from './core/config/containerMemory.ts';
import { Preflights } from './core/config/preflight.ts';
import { Tunnels } from './core/database/tunnels.ts';
import { DiskWatch } from './core/disk/watch.ts';
import { alsoFromVendor, readBuilds } from './core/host/builds.ts';
import { ControlPlaneLink, type LinkOptions } from './core/host/controlPlaneLink.ts';
import { readHostFacts } from './core/host/hostFacts.ts';
import type { Membership } from './core/host/identity.ts';
import { Inventory } from './core/host/inventory.ts';
import { Machine } from './core/host/machine.ts';
import { listPreserved, prepareVolumeDeletion } from './core/host/preserved.ts';
import { productionFacts, productionWarnings } from './core/host/productionNotes.ts';
import { type ProgramOptions, Programs } from './core/host/programs.ts';
import { type Layout, openLayout } from './core/layout.ts';
import { FIRST_LOOKS, HOUSEKEEPING } from './core/limits.ts';
import { quiesceMillis } from './core/process/quiesce.ts';
import { AbandonedData } from './features/abandoned/abandonedData.ts';
import { ExternalSets } from './features/external/externalSets.ts';
import { openJournal } from './features/hostOperations/operationJournal.ts';
import { Operations } from './features/hostOperations/operations.ts';
import { Routes } from './features/routes/routes.ts';
import type { PublicSettings } from './features/routes/settings.ts';
import { HostLoad } from './jobs/hostLoad.ts';
import { Member } from './member/member.ts';
import { answerMonitor } from './member/monitorQueries.ts';

export interface AgentOptions extends LinkOptions, ProgramOptions {
  /** Everything of this agent lies below this folder. */
  readonly dataDir: string;
  /** How other machines reach members here. */
  readonly address: string;
  /** Members listen on these addresses instead of those that their config asks for. */
  readonly bindIp?: readonly string[];
  /** Absent: this host opens no public routes. */
  readonly public?: PublicSettings;
  readonly labels?: Readonly<Record<string, string>>;
  /** In a runtime created for one member: the platform's ids, which the member and its volume then have. */
  readonly container?: { readonly serviceId: string; readonly volumeId: string };
  readonly sizedMember?: SizedMember;
  /** Absent outside pods, where the control plane reads no files. */
  readonly readCertificateFile?: (path: string) => Promise<string>;
  readonly clock?: Clock;
}

/** Why an agent shuts down, which decides what becomes of its members. */
export type StopReason =
  /** Only the agent stops. The members keep running, and the next agent adopts them. */
  | 'agent'
  /** The machine shuts down. The agent stops the members if one has an archive, and otherwise leaves that to the service manager. */
  | 'machine'
  /** The pod or container ends, and the members with it. */
  | 'container'
  /** The installation is removed, so the members stop without waiting for those on other hosts. */
  | 'removal';

/**
 * The time limit for stopping the members at a shutdown, which covers the stepdown and the last
 * upload. The service manager waits for a member that takes longer.
 */
export const MACHINE_STOP_LIMIT: Millis = 90 * SECOND;

export interface RunningAgent {
  /** Addresses of the control planes connected now. */
  connected(): readonly string[];
  /** Looks for new executables now instead of at the next interval. */
  rescan(): Promise<void>;
  /** The shutdown of every daemon that has an agent. The default reason is `agent`. */
  close(reason?: StopReason): Promise<void>;
}

/** An agent whose caller obtains its certificate. */
export interface LocalAgent extends RunningAgent {
  /** Replaces any earlier connection. */
  connect(membership: Membership): Promise<void>;
  /** By member name. */
  members(): ReadonlyMap<string, MemberFacts>;
}

/** Starts or adopts the cached members without connecting. */
export const startAgent = (options: AgentOptions): Promise<LocalAgent> => open(options, false);

/**
 * Runs the agent of a host. Members in the cache are started or adopted first, whether or not a control plane answers
 * (fail-static); then the agent joins (once) and connects. Resolves when it is joined. Errors: `AlreadyRunning`,
 * `JoinTokenMissing`, refused tokens, `CaMismatch` (all never).
 */
export const runAgent = (options: AgentOptions): Promise<LocalAgent> => open(options, true);

async function open(options: AgentOptions, join: boolean): Promise<Agent> {
  // An invalid setting fails now, not when the first member starts.
  quiesceMillis();
  containerMemory();
  const agent = new Agent(options);
  try {
    await agent.open();
    if (join) await agent.connect(await agent.join());
  } catch (failure) {
    await agent.close();
    throw failure;
  }
  return agent;
}

class Agent implements LocalAgent {
  readonly #options: AgentOptions;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #layout: Layout;
  readonly #release: () => void;
  readonly #inventory: Inventory;
  readonly #programs: Programs;
  readonly #link: ControlPlaneLink;
  /** Absent in a pod or runtime, of which its platform runs only one. */
  readonly #machine: Machine | undefined;
  readonly #operations: Operations;
  readonly #routes: Routes;
  readonly #members = new Map<string, Member>();
  readonly #tunnels = new Tunnels((serviceId) => this.#member(serviceId).configIfRunning);
  /** Owns all background work, also that of the members. */
  readonly #work: WorkGroup;
  readonly #load = new HostLoad();
  readonly #disks: DiskWatch;
  readonly #storage: StorageCommands;
  readonly #abandoned: AbandonedData;
  readonly #starvation = new Starvation();
  #isStopping = false;
  #host: HostFacts | null = null;
  #cancelTick: () => void = () => {};

  constructor(options: AgentOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#log = options.log;
    this.#disks = new DiskWatch(this.#clock);
    this.#layout = openLayout(options.dataDir);
    keepReserve(this.#layout.root);
    this.#release = takeLock(this.#layout.lock);
    takeOverTemporaryDirectories(this.#layout.root);
    this.#work = new WorkGroup(this.#log);
    const tools = { restic: () => this.#programs.restic(), scratch: this.#layout.trash };
    this.#storage = new StorageCommands(this.#work, tools, this.#layout.storageTests);
    this.#inventory = new Inventory(this.#layout, options.name);
    const { signal } = this.#work;
    this.#programs = new Programs(options, {
      signal,
      read: () => this.#readHost(),
      refresh: () => this.#refreshHost(),
    });
    this.#machine = isDedicatedHost(options.name) ? undefined : this.#openMachine();
    this.#link = new ControlPlaneLink(options, {
      machine: this.#machine,
      layout: this.#layout,
      clock: this.#clock,
      signal,
      handlers: () => this.#handlers(),
      state: this.#state(),
      renewed: () => void this.#readHost(),
    });
    this.#abandoned = new AbandonedData({
      layout: this.#layout,
      work: this.#work,
      log: this.#log,
      mongod: (version) => this.#programs.findOrRestore('mongod', version, UNKNOWN_ICU),
      isSyncing: ({ clusterUid, member }) =>
        this.#inventory.services().some(({ id, owner }) => {
          const database = this.#members.get(id)?.facts.database;
          const serves = database?.kind === 'reachable' && servesClients(database);
          return owner.clusterUid === clusterUid && owner.member === member && !serves;
        }),
      changed: () => this.#refreshHost(),
    });
    this.#routes = new Routes({
      settings: options.public,
      layout: this.#layout,
      inventory: this.#inventory,
      database: (serviceId) => this.#members.get(serviceId)?.facts.database ?? null,
      changed: (serviceId) => this.#link.connection?.memberChanged(serviceId),
      log: this.#log,
    });
    this.#operations = new Operations({
      work: this.#work,
      routes: this.#routes,
      fixedIds: options.container,
      host: options.name,
      journal: openJournal(this.#layout),
      inventory: this.#inventory,
      executables: this.#programs.executables,
      clock: this.#clock,
      log: this.#log,
      prepare: async (operation, progress) => {
        const member = operation.kind === 'deploy' && this.#members.get(operation.serviceId);
        if (member) member.process.shutdownTimeoutMillis = operation.spec.shutdownTimeoutMillis;
        if ('spec' in operation) await this.#programs.install(operation.spec, progress);
      },
      runningPid: (serviceId) => this.#members.get(serviceId)?.pid ?? null,
      serviceChanged: (serviceId) => this.#serviceChanged(serviceId),
      stopService: (serviceId) => this.#stopService(serviceId),
      beforeVolumeDeletion: ({ id, owner }, preservation, fork) =>
        prepareVolumeDeletion(this.#layout.volume(id), owner, preservation, this.#clock.now(), fork).finally(
          () => this.#refreshHost(),
        ),
      check: async (serviceId, precondition) => this.#members.get(serviceId)?.check(precondition),
      changed: (id, clusterUid, facts) => this.#link.connection?.operationChanged(id, clusterUid, facts),
    });
  }

  #openMachine(): Machine {
    const members = (): readonly Member[] => [...this.#members.values()];
    return new Machine({
      layout: this.#layout,
      clock: this.#clock,
      log: this.#log,
      address: this.#options.address,
      inventory: this.#inventory,
      readMembers: () => members().map((member) => member.newestData()),
      marked: () => {
        for (const member of members()) member.reload(true);
        this.#link.connection?.reconnect();
      },
      confirmed: () => {
        for (const member of members()) member.features.backups.databaseChanged();
      },
    });
  }

  async open(): Promise<void> {
    this.#work.signal.addEventListener('abort', this.#starvation.watch());
    for (const { id } of this.#inventory.services()) this.#openMember(id);
    await this.#routes.refresh();
    this.#operations.resume();
    this.#work.start('emptying the trash', () => this.#inventory.emptyTrash());
    await this.#readHost();
    this.#programs.probe();
    this.#tick();
  }

  async connect(membership: Membership): Promise<void> {
    this.#link.reset(membership);
    await this.#readHost();
    await this.#firstLooks();
    await this.#machine?.read();
    if (!this.#work.signal.aborted) this.#link.connect(membership);
  }

  /** Waits for the members' first observations, so that the first report does not show running databases as unknown. */
  async #firstLooks(): Promise<void> {
    const looks = Promise.all([...this.#members.values()].map((member) => member.looked()));
    let cancel = (): void => {};
    const patience = new Promise<void>((resolve) => {
      cancel = this.#clock.at(this.#clock.now() + FIRST_LOOKS, resolve);
    });
    await Promise.race([looks, patience]);
    cancel();
  }

  join(): Promise<Membership> {
    return this.#link.join();
  }

  #state(): AgentState {
    return {
      host: () => this.#host as HostFacts,
      members: () => [...this.#members.values()].map((member) => this.#routes.withFacts(member.item)),
      member: (serviceId) => {
        const item = this.#members.get(serviceId)?.item;
        return item === undefined ? null : this.#routes.withFacts(item);
      },
    };
  }

  #handlers(): AgentHandlers {
    const preflights = new Preflights({
      work: this.#work,
      executables: this.#programs.executables,
      install: async (inputs, progress) => {
        const own = this.#inventory.services().find(({ owner }) => owner.clusterUid === inputs.clusterUid);
        await this.#programs.install({ ...inputs, icu: own?.icu ?? UNKNOWN_ICU }, progress);
        // The rollout waits for the report of a build that was installed by hand.
        this.#refreshHost();
      },
      scratch: this.#layout.trash,
      clock: this.#clock,
    });
    const external = new ExternalSets(this.#clock, () => [
      this.#layout.volumes,
      ...this.#inventory.volumeIds().map((id) => this.#inventory.dataPath(id)),
    ]);
    this.#link.onDisconnect(() => external.close());
    return {
      storage: (command, timeoutMillis, signal) => this.#storage.run(command, timeoutMillis, signal),
      inspectExternal: (request) => external.inspect(request),
      runExternal: (request, timeoutMillis, signal) => external.run(request, timeoutMillis, signal),
      preflight: (inputs) => preflights.ask(inputs),
      publish: async (serviceId, config, precondition, refuseIfExpired) => {
        const member = this.#member(serviceId);
        await member.check(precondition);
        refuseIfExpired();
        member.publish(config);
      },
      run: async (serviceId, command, options) => this.#member(serviceId).commands.run(command, options),
      startOperation: async (operation) => this.#operations.start(operation),
      operation: (id) => this.#operations.facts(id),
      observe: async (serviceId) => this.#member(serviceId).observe(),
      monitor: (query) =>
        answerMonitor(query, this.#layout, this.#members.values(), (id) => this.#member(id)),
      tunnel: (request) => this.#tunnels.answer(request),
      certificateFile: (path) => this.#options.readCertificateFile?.(path),
      expectReleases: (versions) => this.#options.installer?.expect(versions),
      services: () => this.#inventory.facts(),
      renewIdentity: () => this.#link.renewIdentity(),
    };
  }

  // ── members ────────────────────────────────────────────────────────────────────────────────────────────────────

  members(): ReadonlyMap<string, MemberFacts> {
    return new Map(
      [...this.#members].map(([id, { facts }]) => [this.#inventory.service(id)?.owner.member ?? id, facts]),
    );
  }

  #member(serviceId: string): Member {
    const member = this.#members.get(serviceId);
    if (member) return member;
    throw new BelayError('ServiceNotFound', `service ${serviceId} is not on this host`, { retry: 'later' });
  }

  #openMember(serviceId: string): Member {
    const icu = (): number => this.#inventory.service(serviceId)?.icu ?? UNKNOWN_ICU;
    const member = new Member({
      work: this.#work.subgroup(),
      load: this.#load,
      disks: this.#disks,
      serviceId,
      paths: this.#layout.service(serviceId),
      inventory: this.#inventory,
      executables: {
        ...this.#programs.executables,
        find: (product, version) => this.#programs.findOrRestore(product, version, icu()),
      },
      backupTools: { installers: this.#options.backupInstallers, searchPath: this.#programs.searchPath },
      installMongod: (version) =>
        this.#programs
          .install({ product: 'mongod', version, icu: icu() })
          .then(() => this.#programs.executables.find('mongod', version)),
      restic: () => this.#programs.restic(),
      abilities: this.#abilities,
      bindIp: this.#options.bindIp ?? null,
      ownsNetwork: isDedicatedHost(this.#options.name),
      machine: this.#machine,
      sizedMember: this.#options.sizedMember,
      beforeStart: () => this.#routes.filterMemberPorts(),
      starved: () => this.#starvation.isStarved,
      warningsChanged: () => this.#refreshHost(),
      clock: this.#clock,
      log: this.#log,
      changed: () => {
        this.#routes.processSeen(serviceId, this.#members.get(serviceId)?.pid ?? null);
        this.#link.connection?.memberChanged(serviceId);
      },
    });
    this.#members.set(serviceId, member);
    try {
      member.open();
    } catch (failure) {
      // One damaged cache must not keep the other members down.
      this.#log.error('failed to load member', { service: serviceId, error: asBelayError(failure).message });
    }
    return member;
  }

  #serviceChanged(serviceId: string): void {
    const known = this.#members.get(serviceId);
    if (known) known.reload(true);
    else if (!this.#isStopping) this.#openMember(serviceId);
    this.#link.connection?.memberChanged(serviceId);
  }

  async #stopService(serviceId: string): Promise<void> {
    await this.#members.get(serviceId)?.stop();
    // The agent's own shutdown ends that wait while the process still runs.
    this.#work.signal.throwIfAborted();
    await this.#routes.serviceStopped(serviceId);
    this.#members.delete(serviceId);
    this.#link.connection?.memberChanged(serviceId);
  }

  // ── housekeeping ───────────────────────────────────────────────────────────────────────────────────────────────

  #tick(): void {
    this.#cancelTick = this.#clock.at(this.#clock.now() + HOUSEKEEPING, () => {
      keepReserve(this.#layout.root);
      for (const member of this.#members.values()) {
        try {
          member.look();
        } catch (failure) {
          this.#log.warn('housekeeping', { error: asBelayError(failure).message });
        }
      }
      this.#machine?.look();
      this.#refreshHost();
      void this.#routes.refresh();
      this.#programs.probe();
      this.#tick();
    });
  }

  rescan(): Promise<void> {
    return this.#readHost();
  }

  get #abilities(): Pick<HostFacts, 'features' | 'simulated'> {
    return { features: FEATURES, ...(!this.#options.backupInstallers && { simulated: true }) };
  }

  #refreshHost(): void {
    this.#readHost().catch((failure) =>
      this.#log.warn('failed to collect host information', { error: String(failure) }),
    );
  }

  async #readHost(): Promise<void> {
    const { name, address, labels = {}, installer } = this.#options;
    const executables = await this.#programs.executables.found();
    const builds = await readBuilds(
      this.#programs.executables,
      executables['mongod'] ?? [],
      installer?.offeredBy('conda') ?? [],
    );
    this.#inventory.noteIcu(builds.icu);
    const read = readHostFacts(
      {
        name,
        address,
        labels,
        executables,
        installable: installer ? installer.installable : [],
        dataDir: this.#layout.root,
      },
      this.#host,
    );
    const startup = [...this.#members.values()].flatMap(
      (member) => member.monitoring.resources.startupWarnings,
    );
    const unusable = [...(installer?.unusable ?? [])];
    const preserved = listPreserved(this.#layout);
    this.#abandoned.look(preserved);
    const host: HostFacts = {
      ...read,
      ...builds,
      ...(installer && { alsoFromVendor: alsoFromVendor(installer, executables['mongod'] ?? []) }),
      ...this.#abilities,
      ...(this.#programs.resticVersion && { resticVersion: this.#programs.resticVersion }),
      unusable: unusable.map(([version]) => version),
      warnings: [
        ...this.#routes.warnings,
        ...(this.#machine?.warnings ?? []),
        ...unusable.map(([version, problem]) => ({
          code: 'UnusableBuild',
          message: `MongoDB ${version}: ${problem}`,
          fix: UNUSABLE_FIX,
        })),
        ...productionWarnings(this.#layout.volumes, startup),
      ],
      ...productionFacts(),
      ...(this.#options.sizedMember && { sizedPort: this.#options.sizedMember.port }),
      ...this.#routes.hostFacts,
      ...(preserved.length > 0 && { preserved }),
      ...this.#link.hostFacts,
    };
    if (JSON.stringify(host) === JSON.stringify(this.#host)) return;
    this.#host = host;
    this.#link.connection?.hostChanged();
  }

  // ── end ────────────────────────────────────────────────────────────────────────────────────────────────────────

  connected(): readonly string[] {
    return this.#link.connection?.connected() ?? [];
  }

  /** Stops the agent. The channel stays open while the members stop, to report their shutdown. */
  async close(reason: StopReason = 'agent'): Promise<void> {
    const { installer, backupInstallers = {} } = this.#options;
    this.#isStopping = true;
    await this.#machine?.read();
    await this.#stopMembers(reason);
    this.#cancelTick();
    this.#link.disconnect();
    this.#tunnels.close();
    await Promise.all([
      this.#work.stop(),
      ...[...this.#members.values()].map((member) => member.close()),
      ...[installer, ...Object.values<Installer>(backupInstallers)].map((each) => each?.close()),
    ]);
    await this.#routes.close(reason === 'container' || reason === 'removal');
    await succeeds(bounded(this.#clock, backgroundWritesEnded()));
    this.#release();
  }

  async #stopMembers(reason: StopReason): Promise<void> {
    const members = [...this.#members.values()];
    const hasArchive = members.some(({ features }) => features.backups.facts.backup?.archive !== undefined);
    if (reason === 'agent' || (reason === 'machine' && !hasArchive)) return;
    // The routers stop too, because they would let more writes in.
    const stopped = Promise.allSettled(
      members.map((member) => member.stop({ uncoordinated: reason !== 'removal' })),
    );
    await (reason === 'machine' ? succeeds(bounded(this.#clock, stopped, MACHINE_STOP_LIMIT)) : stopped);
  }
}
