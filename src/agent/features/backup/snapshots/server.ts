/** What a snapshot asks of its member and of the primary. */

import type { Document, MongoClient, Timestamp } from 'mongodb';
import { type Bytes, HOUR, type Millis, SECOND } from '../../../../base/units.ts';
import { timeLimit, unless } from '../../../../driver/command.ts';
import { OPLOG, STORAGE_STATS } from '../../../../driver/oplog.ts';
import type { MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import { systemClock } from '../../../../system/clock.ts';
import { type ProcessUsage, usageOf } from '../../../../system/procfs.ts';
import { processActivity, whileProgressing } from '../../../../system/progress.ts';
import { dropClient, internalLogin, memberEndpoint, openClient } from '../../../core/database/mongo.ts';

const TIMEOUT: Millis = 10 * SECOND;
const NOT_LOCKED = 20;
const MAX_HOLDERS = 100;

export interface Position {
  readonly ts: Timestamp;
  readonly t: number;
}

/** The parts of `replSetGetStatus` that are used. */
export interface ReplicationStatus {
  readonly writeMajorityCount: number;
  readonly optimes: {
    readonly appliedOpTime: Position;
    /** From MongoDB 8.0, which writes the oplog ahead of applying it. */
    readonly writtenOpTime?: Position;
    readonly readConcernMajorityOpTime?: Position;
  };
  readonly members: readonly {
    readonly name: string;
    readonly stateStr: string;
    readonly self?: boolean;
    readonly syncSourceHost?: string;
  }[];
}

export interface OplogLimits {
  readonly size: Bytes;
  readonly minRetention: Millis;
  /** By the clock of the oplog's server. */
  readonly now: Millis;
}

export interface EngineCounters {
  readonly processId: string;
  /** Increases when a checkpoint begins. */
  readonly generation: number;
  /** Before compression. */
  readonly journalBytes: Bytes;
}

/** What mongod has written since it started, as it is on disk. */
export interface Written {
  readonly dataFiles: Bytes;
  readonly blocks: number;
  readonly journal: Bytes;
}

export class SnapshotServer {
  readonly #config: () => MemberGoalConfig | null;
  /** By `host:port`; the member itself has the empty key. */
  readonly #clients = new Map<string, MongoClient>();

  constructor(config: () => MemberGoalConfig | null) {
    this.#config = config;
  }

  status(): Promise<ReplicationStatus> {
    return this.#run('', 'admin', { replSetGetStatus: 1 }) as Promise<ReplicationStatus>;
  }

  /** The members that acknowledge majority writes without a delay. */
  async voters(): Promise<readonly string[]> {
    const { config } = await this.#run('', 'admin', { replSetGetConfig: 1 });
    return (config.members as readonly Document[])
      .filter(
        ({ votes, arbiterOnly, secondaryDelaySecs }) => votes > 0 && !arbiterOnly && !secondaryDelaySecs,
      )
      .map(({ host }) => host);
  }

  async isLocked(): Promise<boolean> {
    // The filter matches no operation; only the flag is needed.
    return (await this.#run('', 'admin', { currentOp: 1, opid: null, active: null }))['fsyncLock'] === true;
  }

  /** Includes a command that was killed, and one that a user has sent. */
  async isCompacting(): Promise<boolean> {
    const { inprog } = await this.#run('', 'admin', { currentOp: 1, 'command.compact': { $exists: true } });
    return inprog.length > 0;
  }

  /** The operations and open transactions for which `fsyncLock` would have to wait, as `$currentOp` reports them. */
  async writeLockHolders(): Promise<readonly Document[]> {
    const pipeline = [
      { $currentOp: { allUsers: true, idleSessions: true, truncateOps: true } },
      { $match: { 'locks.Global': { $in: ['w', 'W'] } } },
      { $set: { heldMicros: { $max: ['$transaction.timeOpenMicros', '$microsecs_running'] } } },
      { $sort: { heldMicros: -1 } },
      { $limit: MAX_HOLDERS },
    ];
    return (await this.#run('', 'admin', { aggregate: 1, pipeline, cursor: {} }))['cursor'].firstBatch;
  }

  connect(): Promise<unknown> {
    return this.#run('', 'admin', { ping: 1 });
  }

  lock(options: Document): Promise<unknown> {
    return this.#run('', 'admin', { fsync: 1, lock: true, ...options }, NO_TIMEOUT);
  }

  /** Locks nest. */
  async unlock(locks: 'one' | 'all'): Promise<void> {
    let reply: Document | null;
    do reply = await unless([NOT_LOCKED], this.#run('', 'admin', { fsyncUnlock: 1 }));
    while (locks === 'all' && Number(reply?.['lockCount']) > 0);
  }

  /** Writes the cache to the data files. */
  flush(): Promise<unknown> {
    return this.#run('', 'admin', { fsync: 1 }, NO_TIMEOUT);
  }

  /** The seconds between checkpoints; 0 if mongod takes none. */
  async syncdelay(): Promise<number> {
    return (await this.#run('', 'admin', { getParameter: 1, syncdelay: 1 }))['syncdelay'];
  }

  async setSyncdelay(syncdelay: number): Promise<void> {
    await this.#run('', 'admin', { setParameter: 1, syncdelay });
  }

  /** Keeps an interval that a user or a restart has set meanwhile. */
  async resumeCheckpoints(syncdelay: number): Promise<void> {
    if ((await this.syncdelay()) === 0) await this.setSyncdelay(syncdelay);
  }

  async engineCounters(): Promise<EngineCounters> {
    const { repl, wiredTiger = {} } = await this.#run('', 'admin', { serverStatus: 1, metrics: 0, locks: 0 });
    const { checkpoint, transaction, log = {} } = wiredTiger;
    const generation = Number(checkpoint?.generation ?? transaction?.['transaction checkpoint generation']);
    const saved = log['total in-memory size of compressed records'] - log['total size of compressed records'];
    const journalBytes = log['log bytes written'] + saved;
    if (!(generation > 0 && journalBytes > 0)) throw new Error("serverStatus lacks WiredTiger's statistics");
    return { processId: String(repl.topologyVersion.processId), generation, journalBytes };
  }

  async written(): Promise<Written> {
    const { wiredTiger } = await this.#run('', 'admin', { serverStatus: 1, metrics: 0, locks: 0 });
    return {
      dataFiles: Number(wiredTiger['block-manager']['bytes written']),
      blocks: Number(wiredTiger['block-manager']['blocks written']),
      journal: Number(wiredTiger.log['log bytes written']),
    };
  }

  async versions(): Promise<{ readonly mongodbVersion: string; readonly fcv: string }> {
    const { version } = await this.#run('', 'admin', { buildInfo: 1 });
    const reply = await this.#run('', 'admin', { getParameter: 1, featureCompatibilityVersion: 1 });
    const { version: fcv, targetVersion } = reply['featureCompatibilityVersion'];
    if (targetVersion !== undefined) throw new Error('the feature compatibility version is being changed');
    return { mongodbVersion: version, fcv };
  }

  /** The newest entry of the member's oplog. */
  async lastWrite(): Promise<Position> {
    const { appliedOpTime, writtenOpTime = appliedOpTime } = (await this.status()).optimes;
    const { ts, t } = writtenOpTime.ts.greaterThan(appliedOpTime.ts) ? writtenOpTime : appliedOpTime;
    return { ts, t: Number(t) };
  }

  async lastWriteOf(peer: string): Promise<Timestamp> {
    return (await this.#run(peer, 'admin', { hello: 1 }))['lastWrite'].opTime.ts;
  }

  async hasEntry({ ts, t }: Position): Promise<boolean> {
    const find = { find: OPLOG, filter: { ts, t }, projection: { ts: 1 }, limit: 1, singleBatch: true };
    return (await this.#run('', 'local', find))['cursor'].firstBatch.length > 0;
  }

  async oplogLimits(peer: string): Promise<OplogLimits> {
    const stats = await this.#first(peer, [STORAGE_STATS]);
    const { oplogTruncation, localTime } = await this.#run(peer, 'admin', { serverStatus: 1 });
    return {
      size: Number(stats?.['storageStats'].maxSize),
      minRetention: Number(oplogTruncation?.oplogMinRetentionHours ?? 0) * HOUR,
      now: Number(localTime),
    };
  }

  /** The size and the end of a peer's oplog entries after `ts`; null if there are none. */
  async oplogAfter(
    peer: string,
    ts: Timestamp,
  ): Promise<{ readonly bytes: Bytes; readonly end: Timestamp } | null> {
    const total = await this.#first(peer, [
      { $match: { ts: { $gt: ts } } },
      { $group: { _id: null, bytes: { $sum: { $bsonSize: '$$ROOT' } }, end: { $max: '$ts' } } },
    ]);
    return total ? { bytes: Number(total['bytes']), end: total['end'] } : null;
  }

  syncFrom(peer: string, source: string): Promise<unknown> {
    return this.#run(peer, 'admin', { replSetSyncFrom: source });
  }

  /** Runs `work` on a connection of its own to the member. */
  withMember<T>(work: (client: MongoClient) => Promise<T>): Promise<T> {
    const client = this.#open('');
    return work(client).finally(() => dropClient(client));
  }

  close(): void {
    for (const client of this.#clients.values()) dropClient(client);
    this.#clients.clear();
  }

  async #first(peer: string, pipeline: readonly Document[]): Promise<Document | undefined> {
    return (await this.#run(peer, 'local', { aggregate: OPLOG, pipeline, cursor: {} }))['cursor']
      .firstBatch[0];
  }

  async #run(peer: string, db: string, command: Document, limit: Millis | null = TIMEOUT): Promise<Document> {
    const client = this.#clients.get(peer) ?? this.#open(peer);
    this.#clients.set(peer, client);
    try {
      return await client
        .db(db)
        .command(command, { ...(limit !== null && timeLimit(limit)), readPreference: 'primaryPreferred' });
    } catch (error) {
      // A client whose first connection fails never reconnects.
      this.#clients.delete(peer);
      dropClient(client);
      throw error;
    }
  }

  #open(peer: string): MongoClient {
    const config = this.#config();
    if (config === null) throw new Error('the member has no configuration');
    return openClient(memberEndpoint(config, peer), internalLogin(config));
  }
}

const NO_TIMEOUT = null;

/** Queries keep a member busy even if its checkpoint hangs, so only writes count. */
function writesOf(pid: number): ProcessUsage | null {
  const usage = usageOf(pid);
  return usage && { cpuMillis: 0, ioBytes: usage.writtenBytes };
}

/** `fsync` writes all changed pages of the cache, which takes longer the larger the cache is. So it has no deadline. */
export const whileWriting = <T>(
  pid: number | null,
  what: string,
  limit: Millis,
  work: () => Promise<T>,
): Promise<T> =>
  whileProgressing(
    { what, limit, ...(pid !== null && { measure: processActivity(pid, systemClock, writesOf) }) },
    work,
  );
