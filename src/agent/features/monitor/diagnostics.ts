/** Answers questions about a member's queries, on connections of its own so that the observer never waits for them. */

import { dirname, join } from 'node:path';
import { readCollations } from '../../../backup/settings/collations.ts';
import type { Clock } from '../../../base/clock.ts';
import { pause } from '../../../base/clock.ts';
import { BelayError } from '../../../base/error.ts';
import type { Log } from '../../../base/log.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import { namesIn } from '../../../collections/liveCatalog.ts';
import { codeOf } from '../../../driver/command.ts';
import type { CollationUse } from '../../../model/mongodb/collation.ts';
import type { LoggedOutUser, LogOutRequest, UserList } from '../../../protocol/access.ts';
import type { CopySpace, SwapRisk } from '../../../protocol/copySpace.ts';
import {
  type CollectionFiles,
  type CollectionSpace,
  type DiskUsage,
  LARGEST_COLLECTIONS,
  PLANNED_COLLECTIONS,
} from '../../../protocol/diskUsage.ts';
import type { Login, MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { MAX_COLLECTION_NAMES } from '../../../protocol/monitor.ts';
import type { CurrentOp } from '../../../protocol/queries.ts';
import type { IndexPage, ShardKeys, SlowShapes } from '../../../protocol/queryStatistics.ts';
import { bounded } from '../../../system/clock.ts';
import { identify } from '../../../system/procfs.ts';
import { backgroundReading } from '../../core/database/backgroundReading.ts';
import { ClientPool, endpointOf, internalLogin, memberEndpoint, refusal } from '../../core/database/mongo.ts';
import { readSwapRisks } from '../../core/database/swapRisks.ts';
import type { Layout } from '../../core/layout.ts';
import { killCurrentOp, readCurrentOps, type Server } from './currentOps.ts';
import {
  CATALOG_TIME,
  catalogFilter,
  readCollectionFiles,
  readCopySpace,
  readDirectorySizes,
  readLargestCollections,
} from './diskUsage.ts';
import { estimateBenefit, SAMPLE_TIME } from './indexBenefit.ts';
import { IndexEstimates } from './indexEstimates.ts';
import { IndexHistory } from './indexHistory.ts';
import { readIndexes, readShardKeys } from './indexUsage.ts';
import { endSessions, logOut } from './logOut.ts';
import { SlowLog } from './slowLog.ts';
import { markTimeSeries } from './timeSeries.ts';
import { readUsers } from './users.ts';

/** Below the control plane's timeout, so that a hung member is not taken for a hung agent. */
const ANSWER_WITHIN: Millis = 3.5 * SECOND;
/** How long a kill waits for the operation to end, or a log-out for its replication. */
const END_WITHIN: Millis = 2 * SECOND;
/** How long a shutdown waits for the index counters. */
const FINAL_READ: Millis = 2 * SECOND;
/** How long one request waits for the measurement of the volume. */
const MEASURE_WAIT: Millis = 3 * SECOND;
/** How long a request for slow queries waits for the types of their collections, after it has waited for the log. */
const TYPES_WAIT: Millis = 1.5 * SECOND;
/** Unauthorized, AuthenticationFailed. */
const LOGIN_REFUSED: readonly unknown[] = [13, 18];

interface Options {
  readonly logPath: string;
  readonly config: () => MemberGoalConfig | null;
  readonly pid: () => number | null;
  readonly volume: () => ReturnType<Layout['volume']> | null;
  readonly clock: Clock;
  readonly log: Log;
}

const monitorLogins = ({ monitor, nextMonitor }: MemberGoalConfig): readonly Login[] =>
  nextMonitor === null ? [monitor] : [monitor, nextMonitor];

const collationsOf = backgroundReading(readCollations);

/** The monitoring user may not read the buckets of a time series. */
const collectionLogins = (config: MemberGoalConfig): readonly Login[] => [
  ...monitorLogins(config),
  internalLogin(config),
];

export class Diagnostics {
  readonly slowLog: SlowLog;
  readonly estimates: IndexEstimates;
  readonly history: IndexHistory;
  readonly #options: Options;
  readonly #clients: ClientPool;
  #measuring: Promise<DiskUsage> | null = null;
  #collated: CollationUse | null = null;
  #process = '';
  #closed = false;

  constructor(options: Options) {
    const { logPath, config, clock, log } = options;
    this.#options = options;
    this.#clients = new ClientPool(clock);
    this.history = new IndexHistory({ path: join(dirname(logPath), 'index-use.json'), clock });
    this.slowLog = new SlowLog({
      path: logPath,
      isEnabled: () => config()?.product === 'mongod',
      hinted: (namespace, hint) => this.history.noteHint(namespace, hint),
      clock,
      log,
    });
    this.estimates = new IndexEstimates({
      logPath,
      clock,
      shape: (id) => this.slowLog.shape(id),
      estimate: (entries) =>
        this.#run(collectionLogins, ({ client }) => estimateBenefit(client, entries), {
          within: 2 * SAMPLE_TIME,
        }),
    });
  }

  /** Call when the member's process has started or ended. */
  processChanged(): void {
    const pid = this.#options.pid();
    this.#clients.clear();
    this.#process = pid === null ? '' : JSON.stringify(identify(pid));
    if (pid !== null) this.history.noteProcess(this.#process);
  }

  /** Reads the index counters now, and then until the process ends, because it serves reads while it quiesces. */
  async beforeShutdown(): Promise<void> {
    const { clock } = this.#options;
    const process = this.#process;
    this.history.noteShutdown();
    const read = async (after: string | null): Promise<void> => {
      const page = await this.indexes(null, after).catch(() => null);
      if (page?.next) await read(page.next);
    };
    const first = read(null);
    void first.then(async () => {
      for (await pause(clock, SECOND); process === this.#process && !this.#closed; await pause(clock, SECOND))
        await read(null);
    });
    await bounded(clock, first, FINAL_READ).catch(() => {});
  }

  /** The totals come from the log, so a member that is down has them too. */
  async slowQueries(since: Millis): Promise<SlowShapes> {
    const found = await this.slowLog.since(since);
    const shapes = await this.#run(collectionLogins, ({ client }) => markTimeSeries(client, found.shapes), {
      within: TYPES_WAIT,
    }).catch(() => found.shapes);
    return { ...found, shapes };
  }

  indexes(only: readonly string[] | null, after: string | null): Promise<IndexPage> {
    return this.#run(collectionLogins, async ({ client, process }) => {
      const page = await readIndexes(client, this.#options.clock, only, after);
      if (only !== null || process !== this.#process || this.#closed) return page;
      const indexes = this.history.record(page.indexes);
      if (indexes.some(({ history }) => history)) this.history.save();
      return { ...page, indexes };
    });
  }

  /** Null while the measurement continues. The next call then waits for the same one. */
  diskUsage(): Promise<DiskUsage | null> {
    this.#measuring ??= this.#measure().finally(() => {
      this.#measuring = null;
    });
    return Promise.race([this.#measuring, pause(this.#options.clock, MEASURE_WAIT).then(() => null)]);
  }

  async collectionNames(database: string): Promise<readonly string[]> {
    const names = await this.#run(
      (config) => [internalLogin(config)],
      ({ client }) => namesIn(client.db(database)),
    );
    return names.slice(0, MAX_COLLECTION_NAMES);
  }

  async collectionFiles(namespaces: readonly string[]): Promise<CollectionFiles> {
    const { data } = this.#volume();
    return this.#run(
      (config) => [internalLogin(config)],
      ({ client }) => readCollectionFiles(client, data, namespaces),
    );
  }

  collectionSpace(namespaces: readonly string[]): Promise<readonly CollectionSpace[]> {
    const { data } = this.#volume();
    return this.#run(
      (config) => [internalLogin(config)],
      ({ client }) => readLargestCollections(client, data, PLANNED_COLLECTIONS, catalogFilter(namespaces)),
    );
  }

  swapRisks(namespaces: readonly string[]): Promise<readonly SwapRisk[]> {
    return this.#run(
      (config) => [internalLogin(config)],
      ({ client }) => readSwapRisks(client, namespaces),
    );
  }

  copySpace(namespaces: readonly string[]): Promise<CopySpace> {
    return this.#run(
      (config) => [internalLogin(config)],
      ({ client, config }) =>
        readCopySpace(
          client,
          (peer) => this.#clients.get(memberEndpoint(config, peer), internalLogin(config)),
          namespaces,
        ),
    );
  }

  /** Null while the catalog is being read. Objects that were found stay in the result until a reading lacks them. */
  async collations(): Promise<CollationUse | null> {
    const use = await this.#run(
      (config) => [internalLogin(config)],
      ({ client }) => collationsOf(client, this.#options.clock),
    );
    if (use !== null) this.#collated = use.count > 0 ? use : null;
    return use ?? this.#collated;
  }

  shardKeys(): Promise<ShardKeys> {
    return this.#run(monitorLogins, ({ client }) => readShardKeys(client));
  }

  currentOps(internal: boolean): Promise<readonly CurrentOp[]> {
    return this.#run(monitorLogins, (server) => readCurrentOps(server, internal));
  }

  /** The monitoring user may not kill operations. A router needs `login`, because it refuses the keyfile's user. */
  killOp(id: string, login: Login | null): Promise<CurrentOp> {
    const { clock } = this.#options;
    const deadline = clock.now() + END_WITHIN;
    return this.#run(
      (config) => [login ?? internalLogin(config)],
      (server) => killCurrentOp(server, id, clock, deadline),
      { unanswered: 'NoAnswer' },
    );
  }

  users(): Promise<UserList> {
    return this.#run(
      (config) => [internalLogin(config)],
      ({ client }) => readUsers(client),
    );
  }

  /** Uses the members' own credentials, because an intruder may have changed those of the system users. */
  logOut(users: readonly LogOutRequest[]): Promise<readonly LoggedOutUser[]> {
    return this.#run(
      (config) => [internalLogin(config)],
      ({ client }) => logOut(client, users),
    );
  }

  endSessions(users: readonly LoggedOutUser[], login: Login | null): Promise<void> {
    const { clock } = this.#options;
    const deadline = clock.now() + END_WITHIN;
    return this.#run(
      (config) => [login ?? internalLogin(config)],
      (server) => endSessions(server, users, clock, deadline),
    );
  }

  close(): void {
    this.#closed = true;
    this.slowLog.close();
    this.#clients.clear();
  }

  #volume(): ReturnType<Layout['volume']> {
    const volume = this.#options.volume();
    if (volume === null) throw new BelayError('NotReady', 'the member has no volume');
    return volume;
  }

  /** The monitoring user may not list the catalog. */
  async #measure(): Promise<DiskUsage> {
    const volume = this.#volume();
    const collections = await this.#run(
      (config) => [internalLogin(config)],
      ({ client }) => readLargestCollections(client, volume.data, LARGEST_COLLECTIONS),
      { within: CATALOG_TIME },
    ).catch(() => []);
    return { ...(await readDirectorySizes(volume, dirname(this.#options.logPath))), collections };
  }

  async #run<T>(
    logins: (config: MemberGoalConfig) => readonly Login[],
    work: (server: Server & { readonly config: MemberGoalConfig }) => Promise<T>,
    { unanswered = 'NotReady', within = ANSWER_WITHIN } = {},
  ): Promise<T> {
    const [config, process] = [this.#options.config(), this.#process];
    if (config === null || process === '' || this.#closed)
      throw new BelayError('NotReady', 'the member is not running');
    const isRouter = config.product === 'mongos';
    const attempt = ([login, ...others]: readonly Login[]): Promise<T> => {
      const client = this.#clients.get(endpointOf(config), login ?? null);
      return work({ client, process, isRouter, config }).catch((failure) => {
        if (!LOGIN_REFUSED.includes(codeOf(failure))) throw failure;
        // The driver does not log a connection in again.
        this.#clients.retire(client);
        return others.length > 0 ? attempt(others) : Promise.reject(failure);
      });
    };
    try {
      return await bounded(this.#options.clock, attempt(logins(config)), within);
    } catch (failure) {
      if (failure instanceof BelayError) throw failure;
      // A server's message may quote a value.
      if (codeOf(failure) !== null)
        throw new BelayError('NotReady', `the member refused: ${refusal(failure).codeName}`);
      throw new BelayError(unanswered, 'the member did not respond');
    }
  }
}
