/** Runs pbm-agent beside one member as its goal requires, and reads PBM's inventory. */

import { foreignPbmAgents } from '../../../../backup/pbm/existing.ts';
import { MarkerMissing } from '../../../../backup/storage/marker.ts';
import { asBelayError, BelayError } from '../../../../base/error.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { codeOf, timeLimit } from '../../../../driver/command.ts';
import { obtainPbm, type PbmBuild } from '../../../../install/pbm/installer.ts';
import type { BackupGoal } from '../../../../protocol/backups.ts';
import type { ReplSetConfig } from '../../../../protocol/facts.ts';
import type { Login, MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import type { PbmFacts, PbmInventory } from '../../../../protocol/pbm/contract.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import { dropClient, type Endpoint, openClient } from '../../../core/database/mongo.ts';
import { systemUserPrefixOf } from '../../databaseSettings/record.ts';
import { clusterEndpoint } from '../cluster.ts';
import type { BackupMember, Convergence, Session } from '../method.ts';
import { PbmCollections } from './collections.ts';
import { ADOPTED_PBM_USER } from './commands.ts';
import { type PbmAccess, pbmAccess } from './context.ts';
import type { KeptConfig } from './keptConfig.ts';
import { pbmBudget } from './memory.ts';
import { PbmProcess } from './process.ts';
import { RangeCheck } from './rangeCheck.ts';
import { type Role, SlicingWatch } from './slicingWatch.ts';

/** The search lists every connection of the primary. */
const FOREIGN_AGENTS_INTERVAL: Millis = 15 * SECOND;
const WATCH_TIMEOUT: Millis = 5 * SECOND;
const AUTHENTICATION_FAILED = 18;

export class Sidecar {
  readonly process: PbmProcess;
  readonly collections: PbmCollections;
  readonly access: PbmAccess;
  readonly #member: BackupMember;
  readonly #session: Session;
  readonly #keptConfig: KeptConfig;
  readonly #slicing: SlicingWatch;
  #role: Role | null = null;
  #rangeCheck: RangeCheck | null = null;
  #rejected: Login | null = null;
  #inventory: PbmInventory | null = null;
  #foreign: { readonly found: readonly string[]; readonly due: Millis } = { found: [], due: 0 };

  constructor(member: BackupMember, session: Session, keptConfig: KeptConfig) {
    this.#member = member;
    this.#session = session;
    this.#keptConfig = keptConfig;
    const { redactor } = session.queue;
    this.process = new PbmProcess({ ...member, install: this.#install }, redactor, session.signal);
    this.collections = new PbmCollections(session.cluster, redactor);
    this.access = pbmAccess(this.collections, session);
    this.#slicing = new SlicingWatch(this.collections);
  }

  get facts(): PbmFacts {
    return {
      ...this.process.status,
      version: this.process.version,
      ...this.process.confinementFacts,
      inventory: this.#reportsInventory ? this.#inventory : null,
    };
  }

  async converge(config: MemberGoalConfig): Promise<Convergence> {
    const isReached = await this.#followGoal(config).catch((error: unknown) => {
      this.process.fail(asBelayError(error).message);
      return false;
    });
    if (isReached) return 'reached';
    const { agent, message } = this.process.status;
    return agent === 'starting' && !message ? 'imminent' : 'pending';
  }

  async refresh(): Promise<void> {
    try {
      this.#inventory = await this.#readInventory();
    } catch (error) {
      this.#inventory = null;
      throw error;
    }
  }

  /** Stops pbm-agent promptly. mongod is stopping too, so pbm-agent may be unable to clean up. */
  async stop(): Promise<void> {
    await this.process.stop(SECOND);
  }

  readonly #install = async (
    mongodVersion: string,
    progress: (message: string) => void,
  ): Promise<PbmBuild> => {
    const { installers, searchPath } = this.#member;
    if (installers === undefined)
      throw new BelayError('Unsupported', 'backups need real MongoDB, and this host runs the simulator');
    return obtainPbm(installers.pbm, searchPath, mongodVersion, progress);
  };

  /** Starts or stops pbm-agent. Returns whether the goal has taken effect. */
  async #followGoal(config: MemberGoalConfig): Promise<boolean> {
    const { goal, unmounted } = this.#session;
    const { process } = this;
    const database = this.#member.database();
    process.observe();
    if (goal.physicalRestore) this.#keptConfig.keep(database, goal);
    if (!goal.run || goal.withoutPbm || config.run === 'stopped') {
      await process.stop();
      process.keyFile.follow(undefined);
      process.status = { agent: 'stopped', message: '' };
      return !goal.run || config.run !== 'stopped';
    }
    const missingMain = goal.physicalRestore ? undefined : unmounted.find(({ main }) => main);
    if (missingMain !== undefined) {
      // pbm-agent would save backups and oplog on the local disk. Other members take over its work.
      await process.stop(SECOND);
      process.status = { agent: 'stopped', message: new MarkerMissing(missingMain.file).message };
      return true;
    }
    if (database?.kind !== 'reachable' || (database.state !== 'PRIMARY' && database.state !== 'SECONDARY')) {
      // A running pbm-agent is left alone: it reconnects by itself, or it has stopped mongod for a physical restore.
      if (!process.ready)
        process.status = { agent: 'starting', message: 'waiting for mongod to become primary or secondary' };
      return false;
    }
    await this.#runAgent(goal, config, database.config);
    if (process.ready && database.primary !== null) await this.#resumeSlicing(config, database.primary);
    return process.ready;
  }

  /** Starts pbm-agent, or restarts it if its settings have changed. */
  async #runAgent(goal: BackupGoal, config: MemberGoalConfig, set: ReplSetConfig | null): Promise<void> {
    const { unmounted, signal } = this.#session;
    const endpoint = clusterEndpoint(config);
    const login = await this.#login(goal, endpoint);
    signal.throwIfAborted();
    this.process.keyFile.follow(goal.keyFile);
    await this.process.converge(
      {
        endpoint,
        login,
        storageCaPem: goal.storageCaPem ?? '',
        mongodVersion: this.#member.mongodVersion() ?? config.version,
        budget: pbmBudget(config.limits.memoryBytes),
        ...(goal.physicalRestore && { restoreCacheGb: config.cacheGb }),
        ...(goal.keyFile && { hasKeyFile: true }),
        host: config.certificateName,
        ...(config.address && !set?.members[0]?.host.startsWith('localhost:') && { renamed: true }),
        storagePaths: goal.storagePaths?.filter((path) => !unmounted.some((marker) => marker.path === path)),
      },
      () => this.#isIdle(),
    );
  }

  /** Whether pbm-agent may be restarted. Oplog slicing does not count, because it continues after a restart. */
  #isIdle(): Promise<boolean> {
    return this.collections.locks().then(
      (locks) => locks.every(({ type, stale }) => stale || type === 'pitr'),
      () => false,
    );
  }

  /** Stops a pbm-agent whose oplog slicing is stuck. The next tick starts it again. */
  async #resumeSlicing(config: MemberGoalConfig, primary: string): Promise<void> {
    if (config.role === 'shardServer' || this.#session.goal.physicalRestore || !this.#session.queue.idle)
      return;
    const stuck = this.#roleUnder(config, primary).then((role) => this.#slicing.isStuck(role, Date.now()));
    if (!(await bounded(systemClock, stuck, WATCH_TIMEOUT).catch(() => false)) || !this.#session.queue.idle)
      return;
    this.#member.log.info('restarting pbm-agent to resume oplog slicing');
    this.process.status = { agent: 'starting', message: '' };
    await this.process.stop(SECOND);
  }

  /** Only mongod knows the name of this member in the replica set. */
  async #roleUnder(config: MemberGoalConfig, primary: string): Promise<Role> {
    if (this.#role?.primary === primary) return this.#role;
    const client = openClient(clusterEndpoint(config), null);
    const { me } = await client
      .db('admin')
      .command({ hello: 1 }, timeLimit(WATCH_TIMEOUT))
      .finally(() => dropClient(client));
    this.#role = { self: String(me), primary };
    return this.#role;
  }

  /** During a password rotation, the login that the member accepts. */
  async #login({ login, nextLogin }: BackupGoal, endpoint: Endpoint): Promise<Login> {
    if (nextLogin === undefined) return login;
    const [current, other] = this.#rejected === login ? [nextLogin, login] : [login, nextLogin];
    const client = openClient(endpoint, current);
    const code = await client
      .db('admin')
      .command({ ping: 1 }, timeLimit(5 * SECOND))
      .then(() => null, codeOf);
    dropClient(client);
    if (code !== AUTHENTICATION_FAILED) return current;
    this.#rejected = current;
    return other;
  }

  get #reportsInventory(): boolean {
    return this.#session.goal.run && this.#session.cluster.isLeader;
  }

  async #readInventory(): Promise<PbmInventory | null> {
    const { goal, queue } = this.#session;
    const inventory = this.#reportsInventory && !goal.withoutPbm ? await this.collections.inventory() : null;
    if (this.#rangeCheck?.storage !== inventory?.storage) this.#rangeCheck = null;
    if (inventory === null) return null;
    this.#rangeCheck ??= new RangeCheck(inventory.storage, this.collections, this.access, (error) =>
      this.#member.log.warn('cannot check the saved oplog', {
        error: queue.redactor.message(asBelayError(error).message),
      }),
    );
    const foreignAgents = await this.#foreignAgents();
    return {
      ...(await this.#rangeCheck.apply(inventory)),
      ...(foreignAgents.length > 0 && { foreignAgents }),
    };
  }

  /** The pbm-agents that Belay does not run. The hosts of an adopted replica set's old members may start theirs again. */
  async #foreignAgents(): Promise<readonly string[]> {
    if (systemUserPrefixOf(this.#member.config()) === '') return [];
    if (Date.now() >= this.#foreign.due) {
      const found = await foreignPbmAgents(this.#session.cluster.primary(), ADOPTED_PBM_USER).catch(
        () => this.#foreign.found,
      );
      this.#foreign = { found, due: Date.now() + FOREIGN_AGENTS_INTERVAL };
    }
    return this.#foreign.found;
  }
}
