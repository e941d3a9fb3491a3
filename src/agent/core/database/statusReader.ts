/** The commands that read a member's status into an `Observation`. They throw if the server does not respond. */

import type { MongoClient } from 'mongodb';
import { type Clock, monotonicNow } from '../../../base/clock.ts';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { type Ask, codeOf } from '../../../driver/command.ts';
import { CommitWatch, readCommits } from '../../../driver/commitWatch.ts';
import { readOplogSize } from '../../../driver/initialSync.ts';
import { readFcv, versionOf } from '../../../driver/member.ts';
import { oplogEdge } from '../../../driver/oplog.ts';
import { ReplicationMonitor } from '../../../driver/replication.ts';
import { plainConfig, readStatus, replicaSetIdOf } from '../../../driver/replies.ts';
import { readServerStatus } from '../../../driver/serverStatus.ts';
import { seriesOf } from '../../../model/index.ts';
import { ROUTER_UNREACHED } from '../../../protocol/facts.ts';
import type { MemberRole } from '../../../protocol/goalConfig.ts';
import { bounded } from '../../../system/clock.ts';
import { FCV_EVERY, STATUS_CAP } from '../limits.ts';
import { readIndexBuilds } from './indexBuilds.ts';
import { isQuiet, type Observation } from './observation.ts';
import { readRouter } from './router.ts';

export interface ReaderOptions {
  readonly clock: Clock;
  /** The version of the executable that the process runs. */
  readonly executableVersion: () => string | null;
  /** Called with the replica set id once it is known. */
  readonly identified: (replicaSetId: string) => void;
}

/** `rejected`: the monitor user was dropped, or its password has changed. */
type LoginState = 'valid' | 'rejected';

const OPLOG_START_EVERY: Millis = 10 * MINUTE;
const OPLOG_SIZE_EVERY: Millis = 10 * SECOND;

const UNAUTHORIZED = 13;
export const AUTHENTICATION_FAILED = 18;
const NO_REPLICATION_ENABLED = 76;
export const INVALID_REPLICA_SET_CONFIG = 93;
const NOT_YET_INITIALIZED = 94;

const hasNoStatus = (code: number): boolean =>
  code === NOT_YET_INITIALIZED || code === INVALID_REPLICA_SET_CONFIG;

export class StatusReader {
  readonly #options: ReaderOptions;
  #replication = new ReplicationMonitor();
  #commits = new CommitWatch();
  #fcvAt: Millis = 0;
  #oplogAt: Millis = 0;

  constructor(options: ReaderOptions) {
    this.#options = options;
  }

  processChanged(): void {
    this.#replication = new ReplicationMonitor();
    this.#commits = new CommitWatch();
  }

  get commits(): Pick<CommitWatch, 'isUnsettled' | 'waitMillis'> {
    return this.#commits;
  }

  /** The next read polls these values, however recent they are. */
  invalidateReplication(): void {
    this.#replication.invalidate();
  }

  invalidateFcv(): void {
    this.#fcvAt = 0;
  }

  /** After 8.0, buildInfo needs authentication. */
  async readVersion(client: MongoClient): Promise<string> {
    try {
      return versionOf(await this.#ask(client)('admin', { buildInfo: 1 }));
    } catch (failure) {
      if (codeOf(failure) !== UNAUTHORIZED) throw failure;
      return this.#options.executableVersion() ?? '';
    }
  }

  /** Detects users: the localhost exception allows replSetGetStatus only until a user or role exists. */
  async readUnauthenticated(seen: Observation, client: MongoClient): Promise<void> {
    try {
      const reply = await this.#ask(client)('admin', { replSetGetStatus: 1 });
      seen.usersExist = false;
      seen.status = readStatus(reply);
    } catch (failure) {
      const code = codeOf(failure);
      if (code === null) throw failure;
      if (hasNoStatus(code) || code === NO_REPLICATION_ENABLED) seen.usersExist = false;
      else if (code === UNAUTHORIZED) seen.usersExist = true;
    }
  }

  async readMember(seen: Observation, client: MongoClient, role: MemberRole): Promise<LoginState> {
    const { clock, identified } = this.#options;
    const ask = this.#ask(client);
    try {
      const askedAt = monotonicNow(clock);
      const reply = await ask('admin', { replSetGetStatus: 1 });
      const poll = { askedAt, answeredAt: monotonicNow(clock) };
      const status = readStatus(reply);
      const reconfigured = seen.config === null || status.configVersion !== seen.config.version;
      if (reconfigured || status.term !== seen.status?.term) {
        seen.config = plainConfig(await ask('admin', { replSetGetConfig: 1 }));
        seen.fcv = await readFcv(ask);
        const id = replicaSetIdOf(seen.config);
        if (id !== null) identified(id);
      }
      seen.status = status;
      seen.syncSource = reply['syncSourceHost'];
      this.#commits.observe(readCommits(reply, seen.config, seen.binaryVersion), poll);
      this.#commits.judge(this.#commits.isOverdue && (await this.#expectsWrites(seen, client)));
      seen.majorityWrites = this.#commits.facts;
      seen.replication = await this.#replication.read(ask, {
        status: reply,
        config: seen.config,
        isShard: role === 'shardServer',
        now: clock.now(),
      });
      await this.#pollFcv(seen, ask);
      if (status.state === 'PRIMARY') await this.#pollOplogStart(seen, client);
      seen.indexBuilds = await bounded(clock, readIndexBuilds(client)).catch(() => seen.indexBuilds ?? []);
    } catch (failure) {
      const code = codeOf(failure);
      if (code === null) throw failure;
      if (code === UNAUTHORIZED || code === AUTHENTICATION_FAILED) return 'rejected';
      if (hasNoStatus(code)) [seen.status, seen.majorityWrites] = [null, undefined];
    }
    return 'valid';
  }

  async readRouter(seen: Observation, client: MongoClient): Promise<LoginState> {
    try {
      seen.router = await readRouter(this.#ask(client));
      return 'valid';
    } catch (failure) {
      if (codeOf(failure) === null) throw failure;
      seen.router = ROUTER_UNREACHED;
      return 'rejected';
    }
  }

  /** Once for each connection, because Belay changes the mode only with a restart. */
  async readClusterAuthMode(seen: Observation, client: MongoClient): Promise<void> {
    if (seen.clusterAuthMode !== undefined) return;
    try {
      const reply = await this.#ask(client)('admin', { getParameter: 1, clusterAuthMode: 1 });
      seen.clusterAuthMode = String(reply['clusterAuthMode'] ?? '');
    } catch (failure) {
      if (codeOf(failure) === null) throw failure;
    }
  }

  /**
   * Whether the member should be writing. A primary without writes is stuck if writers wait in it. A
   * secondary knows only whether no-ops are due.
   */
  async #expectsWrites({ status }: Observation, client: MongoClient): Promise<boolean> {
    if (status?.state === 'PRIMARY') {
      const server = await bounded(this.#options.clock, readServerStatus(client));
      return ['activeClients', 'currentQueue'].some(
        (part) => Number(server(`globalLock.${part}.writers`)) > 0,
      );
    }
    const noops = await this.#ask(client)('admin', {
      getParameter: 1,
      writePeriodicNoops: 1,
      periodicNoopIntervalSecs: 1,
    });
    return noops['writePeriodicNoops'] === true && noops['periodicNoopIntervalSecs'] <= 10;
  }

  /** Polls rarely once the FCV equals the binary's release series. */
  async #pollFcv(seen: Observation, ask: Ask): Promise<void> {
    const now = this.#options.clock.now();
    const every = seen.fcv === seriesOf(seen.binaryVersion) ? FCV_EVERY : STATUS_CAP;
    if (seen.fcv !== null && Math.abs(now - this.#fcvAt) < every) return;
    seen.fcv = await readFcv(ask);
    this.#fcvAt = now;
  }

  async #pollOplogStart(seen: Observation, client: MongoClient): Promise<void> {
    const { clock } = this.#options;
    // A member that has to catch up may need a larger oplog, so the size must then be current.
    const every = isQuiet(seen) ? OPLOG_START_EVERY : OPLOG_SIZE_EVERY;
    if (seen.oplogStart !== undefined && Math.abs(clock.now() - this.#oplogAt) < every) return;
    this.#oplogAt = clock.now();
    const reading = oplogEdge(client, 'oldest', { readConcern: { level: 'local' } });
    const start = ((await bounded(clock, reading).catch(() => null))?.ts.t ?? 0) * SECOND;
    seen.oplogStart = start - (start % OPLOG_START_EVERY);
    seen.oplog = await bounded(clock, readOplogSize(client, clock.now() - start)).catch(() => seen.oplog);
  }

  #ask(client: MongoClient): Ask {
    return (database, command) => bounded(this.#options.clock, client.db(database).command(command));
  }
}
