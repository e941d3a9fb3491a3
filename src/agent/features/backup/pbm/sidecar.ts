/** PBM beside one member: follows its goal, wakes the backup queue and reports its facts. */

import { isDeepStrictEqual } from 'node:util';
import type { MongoClient } from 'mongodb';
import { foreignPbmAgents } from '../../../../backup/pbm/existing.ts';
import type { Redactor } from '../../../../backup/redact.ts';
import { MarkerMissing, MarkerWatch } from '../../../../backup/storage/marker.ts';
import { asBelayError } from '../../../../base/error.ts';
import type { Log } from '../../../../base/log.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { codeOf } from '../../../../driver/command.ts';
import type { BackupFacts, BackupGoal } from '../../../../protocol/backups.ts';
import type { DatabaseFacts } from '../../../../protocol/facts.ts';
import type { Login, MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import type { PbmInventory } from '../../../../protocol/pbm/contract.ts';
import type { StorageMarker } from '../../../../protocol/storage.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import {
  clientCertificate,
  dropClient,
  type Endpoint,
  internalLogin,
  openClient,
} from '../../../core/database/mongo.ts';
import { systemUserPrefixOf } from '../../databaseSettings/record.ts';
import type { BackupQueue } from '../queue/queue.ts';
import { type PbmAccess, pbmAccess } from './access.ts';
import { PbmCollections } from './collections.ts';
import type { JobContext } from './context.ts';
import { ADOPTED_PBM_USER } from './existing.ts';
import { KeptConfig } from './keptConfig.ts';
import { pbmBudget } from './memory.ts';
import { PbmProcess, type PbmProcessOptions } from './process.ts';
import { RangeCheck } from './rangeCheck.ts';
import { type Role, SlicingWatch } from './slicingWatch.ts';

const TICK: Millis = SECOND;
const STARTING_TICK: Millis = 100;
const INVENTORY_INTERVAL: Millis = 2 * SECOND;
/** The search lists every connection of the primary. */
const FOREIGN_AGENTS_INTERVAL: Millis = 15 * SECOND;
const WATCH_TIMEOUT: Millis = 5 * SECOND;
const AUTHENTICATION_FAILED = 18;

export interface SidecarOptions extends PbmProcessOptions {
  readonly config: () => MemberGoalConfig | null;
  readonly database: () => DatabaseFacts | null;
  readonly mongodVersion: () => string | null;
  readonly changed: () => void;
  readonly log: Log;
}

/** PBM also connects to other members, which may be one TLS mode ahead or behind. */
const endpointOf = (config: MemberGoalConfig): Endpoint => ({
  port: config.port,
  caPem: config.tlsMode === 'preferTLS' || config.tlsMode === 'requireTLS' ? config.caPem : null,
  ...clientCertificate(config),
});

export class Sidecar {
  readonly queue: BackupQueue;
  readonly #options: SidecarOptions;
  readonly #abort = new AbortController();
  readonly #redactor: Redactor;
  readonly #process: PbmProcess;
  readonly #collections: PbmCollections;
  readonly #access: PbmAccess;
  readonly #markers = new MarkerWatch();
  #unmounted: readonly StorageMarker[] = [];
  readonly #slicing: SlicingWatch;
  #role: Role | null = null;
  #rangeCheck: RangeCheck | null = null;
  #goal: BackupGoal;
  #acknowledged = 0;
  #rejected: Login | null = null;
  #inventory: PbmInventory | null = null;
  #resharding = false;
  #inventoryDue: Millis = 0;
  #foreign: { readonly found: readonly string[]; readonly due: Millis } = { found: [], due: 0 };
  #refreshing: Promise<void> = Promise.resolve();
  #ticking: Promise<void> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;
  /** Selects the key of the keyfile. */
  #failedConnections = 0;
  #connection: { readonly key: string; readonly client: MongoClient } | null = null;
  #primary: string | null = null;
  #reported: BackupFacts | null = null;

  constructor(options: SidecarOptions, goal: BackupGoal, queue: BackupQueue) {
    this.#options = options;
    this.#goal = goal;
    const { signal } = this.#abort;
    this.queue = queue;
    this.#redactor = queue.redactor.add(goal);
    this.#process = new PbmProcess(options, this.#redactor, signal);
    this.#collections = new PbmCollections(() => this.#client(), this.#redactor);
    this.#slicing = new SlicingWatch(this.#collections);
    this.#access = pbmAccess({
      collections: this.#collections,
      signal,
      storageCaPem: () => this.#goal.storageCaPem,
      storagePaths: () => this.#goal.storagePaths,
      storageMarkers: () => this.#goal.storageMarkers,
      connect: (peer) => this.#connect(peer),
    });
    this.wake();
  }

  get tools(): Pick<JobContext, 'access' | 'collections' | 'process'> {
    return { access: this.#access, collections: this.#collections, process: this.#process };
  }

  get facts(): BackupFacts {
    return {
      goalVersion: this.#goal.version,
      acknowledged: this.#acknowledged,
      ...this.#process.status,
      version: this.#process.version,
      ...this.#process.confinementFacts,
      ...(this.#goal.storageMarkers && { unmounted: this.#unmounted.map(({ path }) => path) }),
      requests: this.queue.requests,
      inventory: this.#reportsInventory ? this.#inventory : null,
      ...(this.#resharding && { resharding: true }),
    };
  }

  redact(text: string): string {
    return this.#redactor.text(text);
  }

  setGoal(goal: BackupGoal): void {
    this.#goal = goal;
    this.#redactor.add(goal);
  }

  wake(): void {
    this.#ticking = this.#ticking.then(() => this.#tick());
  }

  async #tick(): Promise<void> {
    clearTimeout(this.#timer);
    const { signal } = this.#abort;
    if (signal.aborted) return;
    const config = this.#options.config();
    if (config !== null) {
      await this.#converge(config).catch((error: unknown) => this.#process.fail(asBelayError(error).message));
      this.queue.run(config.replicaSet, signal).catch((error: unknown) => {
        if (!signal.aborted)
          this.#options.log.warn('cannot record a PBM job', { error: asBelayError(error).message });
      });
    }
    if (Date.now() >= this.#inventoryDue) void this.refresh();
    this.report();
    const { agent, message } = this.#process.status;
    this.#timer = setTimeout(
      () => this.wake(),
      agent === 'starting' && !message ? STARTING_TICK : TICK,
    ).unref();
  }

  async #converge(config: MemberGoalConfig): Promise<void> {
    const goal = this.#goal;
    const process = this.#process;
    const database = this.#options.database();
    process.observe();
    if (goal.physicalRestore) new KeptConfig(this.#options.directory).keep(database, goal);
    const unmounted = await this.#markers.missing(goal.storageMarkers ?? []);
    this.#abort.signal.throwIfAborted();
    this.#unmounted = unmounted;
    const main = goal.physicalRestore ? undefined : unmounted.find((marker) => marker.main);
    if (!goal.run || config.run === 'stopped') {
      await process.stop();
      process.status = { agent: 'stopped', message: '' };
      if (!goal.run && !this.queue.cancelSnapshots()) this.#acknowledged = goal.version;
    } else if (goal.withoutPbm) {
      await process.stop();
      process.status = { agent: 'stopped', message: '' };
      this.#acknowledged = goal.version;
    } else if (main !== undefined) {
      // pbm-agent would save backups and oplog on the local disk. Other members take over its work.
      await process.stop(SECOND);
      process.status = { agent: 'stopped', message: new MarkerMissing(main.file).message };
      this.#acknowledged = goal.version;
    } else if (
      database?.kind === 'reachable' &&
      (database.state === 'PRIMARY' || database.state === 'SECONDARY')
    ) {
      const endpoint = endpointOf(config);
      const login = await this.#login(goal, endpoint);
      this.#abort.signal.throwIfAborted();
      const mongodVersion = this.#options.mongodVersion() ?? config.version;
      await process.converge(
        {
          endpoint,
          login,
          storageCaPem: goal.storageCaPem ?? '',
          mongodVersion,
          budget: pbmBudget(config.limits.memoryBytes),
          ...(goal.physicalRestore && { restoreCacheGb: config.cacheGb }),
          host: config.certificateName,
          storagePaths: goal.storagePaths?.filter(
            (path) => !unmounted.some((marker) => marker.path === path),
          ),
        },
        () => this.#isIdle(),
      );
      if (process.ready && database.primary !== null) await this.#resumeSlicing(config, database.primary);
      if (process.ready) this.#acknowledged = goal.version;
    } else if (!process.ready) {
      // A running pbm-agent is left alone: it reconnects by itself, or it has stopped mongod for a physical restore.
      process.status = { agent: 'starting', message: 'waiting for mongod to become primary or secondary' };
    }
  }

  /** Oplog slicing does not count, because it continues after a restart. */
  #isIdle(): Promise<boolean> {
    return this.#collections.locks().then(
      (locks) => locks.every(({ type, stale }) => stale || type === 'pitr'),
      () => false,
    );
  }

  /** The next tick starts pbm-agent again. */
  async #resumeSlicing(config: MemberGoalConfig, primary: string): Promise<void> {
    if (config.role === 'shardServer' || this.#goal.physicalRestore || !this.queue.idle) return;
    const stuck = this.#roleUnder(config, primary).then((role) => this.#slicing.isStuck(role, Date.now()));
    if (!(await bounded(systemClock, stuck, WATCH_TIMEOUT).catch(() => false)) || !this.queue.idle) return;
    this.#options.log.info('restarting pbm-agent to resume oplog slicing');
    this.#process.status = { agent: 'starting', message: '' };
    await this.#process.stop(SECOND);
  }

  /** Only mongod knows the name of this member in the replica set. */
  async #roleUnder(config: MemberGoalConfig, primary: string): Promise<Role> {
    if (this.#role?.primary === primary) return this.#role;
    const client = openClient(endpointOf(config), null);
    const { me } = await client
      .db('admin')
      .command({ hello: 1 }, { timeoutMS: WATCH_TIMEOUT })
      .finally(() => dropClient(client));
    this.#role = { self: String(me), primary };
    return this.#role;
  }

  async #login({ login, nextLogin }: BackupGoal, endpoint: Endpoint): Promise<Login> {
    if (nextLogin === undefined) return login;
    const [current, other] = this.#rejected === login ? [nextLogin, login] : [login, nextLogin];
    const client = openClient(endpoint, current);
    const code = await client
      .db('admin')
      .command({ ping: 1 }, { timeoutMS: 5 * SECOND })
      .then(() => null, codeOf);
    dropClient(client);
    if (code !== AUTHENTICATION_FAILED) return current;
    this.#rejected = current;
    return other;
  }

  /** While the local mongod is down, jobs are followed on the last known primary. */
  #client(): MongoClient {
    this.#abort.signal.throwIfAborted();
    const config = this.#options.config();
    const database = this.#options.database();
    if (database?.kind === 'reachable') this.#primary = database.writablePrimary ? null : database.primary;
    if (config === null || (database?.kind !== 'reachable' && this.#primary === null))
      throw new Error('mongod is not reachable');
    const local = endpointOf(config);
    const endpoint =
      this.#primary === null
        ? local
        : { peer: this.#primary, caPem: local.caPem, ...clientCertificate(config) };
    const key = JSON.stringify([endpoint, config.keyFile.reveal(), internalLogin(config).password.reveal()]);
    if (this.#connection?.key === key) return this.#connection.client;
    dropClient(this.#connection?.client ?? null);
    const client = openClient(endpoint, internalLogin(config, this.#failedConnections));
    // A client whose first connection fails closes its topology and never reconnects.
    client.once('topologyClosed', () => {
      if (this.#connection?.client !== client) return;
      this.#connection = null;
      this.#failedConnections++;
    });
    this.#connection = { key, client };
    return client;
  }

  #connect(peer: string): MongoClient {
    const config = this.#options.config();
    if (config === null) throw new Error('the member has no configuration');
    return openClient({ ...endpointOf(config), peer }, internalLogin(config, this.#failedConnections));
  }

  async #readInventory(): Promise<PbmInventory | null> {
    const { withoutPbm = false } = this.#goal;
    const watches = withoutPbm && this.#reportsInventory && this.#options.config()?.role === 'configServer';
    this.#resharding = watches && (await this.#collections.isResharding());
    const inventory = this.#reportsInventory && !withoutPbm ? await this.#collections.inventory() : null;
    if (this.#rangeCheck?.storage !== inventory?.storage) this.#rangeCheck = null;
    if (inventory === null) return null;
    this.#rangeCheck ??= new RangeCheck(inventory.storage, this.#collections, this.#access, (error) =>
      this.#options.log.warn('cannot check the saved oplog', {
        error: this.#redactor.message(asBelayError(error).message),
      }),
    );
    const foreignAgents = await this.#foreignAgents();
    return {
      ...(await this.#rangeCheck.apply(inventory)),
      ...(foreignAgents.length > 0 && { foreignAgents }),
    };
  }

  /** The hosts of an adopted replica set's old members may start their pbm-agents again. */
  async #foreignAgents(): Promise<readonly string[]> {
    if (systemUserPrefixOf(this.#options.config()) === '') return [];
    if (Date.now() >= this.#foreign.due) {
      const found = await foreignPbmAgents(this.#client(), ADOPTED_PBM_USER).catch(() => this.#foreign.found);
      this.#foreign = { found, due: Date.now() + FOREIGN_AGENTS_INTERVAL };
    }
    return this.#foreign.found;
  }

  get #reportsInventory(): boolean {
    const database = this.#options.database();
    return (
      this.#goal.run &&
      this.#options.config()?.role !== 'shardServer' &&
      database?.kind === 'reachable' &&
      database.writablePrimary
    );
  }

  /** Reads are serialised, so an older inventory never replaces a newer one. */
  refresh(): Promise<void> {
    this.#inventoryDue = Number.POSITIVE_INFINITY;
    this.#refreshing = this.#refreshing.then(async () => {
      try {
        this.#inventory = await this.#readInventory();
      } catch (error) {
        this.#inventory = null;
        this.#options.log.debug("cannot read PBM's state", {
          error: this.#redactor.message(asBelayError(error).message),
        });
      }
      this.#inventoryDue = Date.now() + INVENTORY_INTERVAL;
      this.report();
    });
    return this.#refreshing;
  }

  report(): void {
    const { facts } = this;
    if (this.#abort.signal.aborted || isDeepStrictEqual(facts, this.#reported)) return;
    this.#reported = facts;
    this.#options.changed();
  }

  async stop(): Promise<void> {
    this.close();
    await this.#ticking;
    // mongod is stopping too, so pbm-agent may be unable to clean up.
    await this.#process.stop(SECOND);
  }

  /** Leaves pbm-agent running. */
  close(): void {
    this.#abort.abort();
    clearTimeout(this.#timer);
    dropClient(this.#connection?.client ?? null);
  }
}
