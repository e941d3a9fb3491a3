/**
 * PBM's control collections on the primary. Reading them needs no process per poll, shows the heartbeats that the CLI
 * hides, and logs in as a member, which works while a restore replaces the users.
 */

import {
  type Collection,
  type Document,
  type FindOptions,
  type ObjectId,
  Timestamp,
  type UpdateOptions,
} from 'mongodb';
import {
  backupMetadata,
  backupOf,
  type Chunk,
  isStale,
  mergeChunks,
  rangesOf,
  removedShardRanges,
} from '../../../../backup/pbm/metadata.ts';
import type { Redactor } from '../../../../base/redact.ts';
import { secret } from '../../../../base/secret.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { timeLimit } from '../../../../driver/command.ts';
import type { BackupInfo } from '../../../../protocol/backupInfo.ts';
import type { CheckedRanges } from '../../../../protocol/oplogRanges.ts';
import type { PbmInventory } from '../../../../protocol/pbm/contract.ts';
import { type StorageTarget, storageLocation } from '../../../../protocol/storage.ts';
import type { Cluster } from '../cluster.ts';
import { bucketOf, type StoredConfig, storageFromConfig } from './storageConfig.ts';

const LIMIT: Millis = 10 * SECOND;
const majority = (): UpdateOptions => ({ ...timeLimit(LIMIT), writeConcern: { w: 'majority' } });
const NEWEST = { sort: { $natural: -1 } } as const;
const MAX_BACKUPS = 5_000;
/** These may still be running, and are read for every inventory. */
const RECENT_BACKUPS = 10;
/** pbmLog has no index, so only its end is searched. */
const LOG_WINDOW = 5_000;
const ERRORS = { s: { $lte: 1 } };

export interface SentCommand {
  readonly _id: ObjectId;
  readonly cmd: string;
  readonly ts: number;
  readonly backup?: { readonly name: string };
  readonly restore?: { readonly name: string; readonly backupName: string };
}

interface Lock {
  readonly type: string;
  readonly replset: string;
  readonly node: string;
  readonly opid: string;
  readonly hb: Timestamp;
  readonly stale: boolean;
}

/** Neither PBM's query for its main config nor that for its profiles matches this value of `profile`. */
const REMOVED = 'removed';

interface Config {
  readonly name?: string;
  readonly profile?: boolean | typeof REMOVED;
  readonly epoch?: Timestamp;
  readonly pitr?: { readonly enabled?: boolean; readonly oplogOnly?: boolean };
  readonly storage?: StoredConfig;
}

type Node = PbmInventory['nodes'][number] & {
  readonly alive: boolean;
  readonly primary: boolean;
  readonly secondary: boolean;
};

function locationOf(config: Config | undefined): string | null {
  const storage = bucketOf(config?.storage) ?? config?.storage?.filesystem;
  return storage ? storageLocation(storage) : null;
}

/** PBM's choice of the agents that slice the oplog. */
export interface Nomination {
  readonly round: number;
  /** The primary's agent is waiting for the others to become ready. */
  readonly open: boolean;
  readonly ready: readonly string[];
}

/** Another name for the same files, because PBM builds their paths from the name. */
export const aliasOf = (backup: string): string => `./${backup}`;
const ALIAS = /^\.\//;

export class PbmCollections {
  readonly #cluster: Cluster;
  readonly #redactor: Redactor;
  #backups: { readonly key: string; readonly all: readonly BackupInfo[] } | null = null;
  #chunks: { readonly key: string; readonly merged: readonly Chunk[] } | null = null;

  constructor(cluster: Cluster, redactor: Redactor) {
    this.#cluster = cluster;
    this.#redactor = redactor;
  }

  #collection(name: string): Collection {
    return this.#cluster.primary().db('admin').collection(name);
  }

  #find<T extends Document>(name: string, filter: Document = {}, options: FindOptions = {}): Promise<T[]> {
    return this.#collection(name)
      .find<T>(filter, { ...timeLimit(LIMIT), ...options })
      .toArray();
  }

  /** The cluster time in seconds. */
  async #now(): Promise<number> {
    const hello = await this.#cluster.hello();
    if (!hello['isWritablePrimary']) throw new Error('the replica set has no primary');
    return hello['lastWrite'].opTime.ts.t;
  }

  async #configs(): Promise<readonly Config[]> {
    const configs = await this.#find<Config>('pbmConfig');
    for (const { storage } of configs)
      this.#redactor.add(Object.values(bucketOf(storage)?.credentials ?? {}).map(secret));
    return configs;
  }

  /** Of the main storage; null without one. */
  async location(): Promise<string | null> {
    return locationOf((await this.#configs()).find(({ profile }) => !profile));
  }

  /** Whether this is the main storage already, with the same keys. */
  async usesStorage(storage: StorageTarget): Promise<boolean> {
    const main = (await this.#configs()).find(({ profile }) => !profile);
    const stored = bucketOf(main?.storage)?.credentials;
    const wanted = storage.type === 's3' ? storage.credentials : undefined;
    return (
      locationOf(main) === storageLocation(storage) &&
      (stored?.['access-key-id'] || undefined) === wanted?.accessKeyId.reveal() &&
      (stored?.['secret-access-key'] || undefined) === wanted?.secretAccessKey.reveal()
    );
  }

  /** The main storage, or that of a profile. */
  async storage(name?: string): Promise<StorageTarget> {
    const config = (await this.#configs()).find((one) => (one.profile ? one.name : undefined) === name);
    if (config?.storage === undefined) throw new Error('PBM has no storage');
    return storageFromConfig(config.storage);
  }

  /** Registers the backup under its alias, whose oplog PBM replays up to `end`. `directory` has a copy of that oplog. */
  async addAlias(
    name: string,
    end: bigint,
    { directory, namespaces }: { readonly directory?: string; readonly namespaces?: readonly string[] },
  ): Promise<void> {
    const exact = { projection: { _id: 0 }, promoteValues: false };
    const [record] = await this.#find('pbmBackups', { name }, exact);
    if (record === undefined) throw new Error(`PBM does not list backup ${name}`);
    const replsets = (record['replsets'] as Document[]).map((set) => ({
      ...set,
      ...(directory !== undefined && { oplog_name: directory + set['name'] }),
    }));
    const alias = {
      ...record,
      name: aliasOf(name),
      last_write_ts: new Timestamp(end),
      replsets,
      ...(namespaces && { nss: namespaces }),
    };
    await this.removeAliases();
    await this.#collection('pbmBackups').insertOne(alias, majority());
  }

  /** Like `pbm config --set`, with dotted names. */
  async setOptions(options: Document): Promise<void> {
    await this.#collection('pbmConfig').updateOne({ profile: null }, { $set: options }, majority());
  }

  async removeAliases(): Promise<void> {
    await this.#collection('pbmBackups').deleteMany({ name: ALIAS }, majority());
  }

  /** The keys of the oplog chunks that end after the given timestamp of their replica set. */
  async chunkFiles(after: Readonly<Record<string, { readonly end: string }>>): Promise<readonly string[]> {
    const $nor = Object.entries(after).map(([rs, { end }]) => ({
      rs,
      end_ts: { $lte: new Timestamp(BigInt(end)) },
    }));
    const filter = $nor.length === 0 ? {} : { $nor };
    const chunks = await this.#find<{ fname: string }>('pbmPITRChunks', filter, { projection: { fname: 1 } });
    return chunks.map(({ fname }) => fname);
  }

  /** The chunk that PBM continues from or, with `before`, the last one that begins before that second. */
  async lastChunk(rs: string, before?: number): Promise<Chunk | undefined> {
    const start = before === undefined ? {} : { start_ts: { $lt: new Timestamp({ t: before, i: 0 }) } };
    const newest = { sort: { start_ts: -1 }, limit: 1 } as const;
    return (await this.#find<Chunk>('pbmPITRChunks', { rs, ...start }, newest))[0];
  }

  async addChunk({ rs, start_ts, end_ts, ...file }: Chunk & Document): Promise<void> {
    const options = { ...majority(), upsert: true };
    await this.#collection('pbmPITRChunks').updateOne({ rs, start_ts, end_ts }, { $set: file }, options);
  }

  async lastWriteOf(backup: string): Promise<Timestamp | undefined> {
    const [found] = await this.#find('pbmBackups', { name: backup }, { projection: { last_write_ts: 1 } });
    return found?.['last_write_ts'];
  }

  /**
   * Removes a profile and the records of its backups. `pbm profile remove` would delete its document, which in the oplog
   * marks a return to other data and ends the restorable range.
   */
  async removeProfile(name: string): Promise<void> {
    await this.#collection('pbmBackups').deleteMany(
      { 'store.profile': true, 'store.name': name },
      majority(),
    );
    await this.#collection('pbmConfig').replaceOne({ profile: true, name }, { profile: REMOVED }, majority());
  }

  /** Null unless slicing is enabled and PBM is doing nothing. */
  async nomination(): Promise<Nomination | null> {
    const enabled = (await this.#configs()).some(({ profile, pitr }) => !profile && pitr?.enabled);
    if (!enabled || (await this.locks()).some(({ stale }) => !stale)) return null;
    const [meta] = await this.#find<{ start_ts?: number; status?: string; replsets?: { node: string }[] }>(
      'pbmPITR',
    );
    return {
      round: Number(meta?.start_ts ?? 0),
      open: meta?.status === 'ready',
      ready: meta?.replsets?.map(({ node }) => node) ?? [],
    };
  }

  /** As PBM does when a nomination times out. Otherwise a new pbm-agent would join the abandoned one. */
  async closeNomination(): Promise<void> {
    const closed = { $set: { status: '', replsets: [] } };
    await this.#collection('pbmPITR').updateOne({ status: 'ready' }, closed, majority());
  }

  async nodes(): Promise<readonly Node[]> {
    const now = await this.#now();
    return (await this.#find('pbmAgents', {}, { sort: { rs: 1, n: 1 } })).map(
      ({ rs, n, s, hb, pbms, nodes, stors }) => {
        const alive = !isStale(hb, now);
        const failing = [pbms, nodes, stors].filter((part) => !part?.ok);
        const ok = alive && failing.length === 0;
        const error = alive ? failing.map((part) => part?.e).join('; ') : 'pbm-agent sends no heartbeat';
        return {
          replicaSet: String(rs),
          host: String(n),
          alive,
          primary: s === 1,
          secondary: s === 2,
          ok,
          ...(ok ? {} : { error: this.#redactor.message(error) }),
        };
      },
    );
  }

  async locks(): Promise<readonly Lock[]> {
    const now = await this.#now();
    const locks = [...(await this.#find<Lock>('pbmLock')), ...(await this.#find<Lock>('pbmLockOp'))];
    return locks.map((lock) => ({ ...lock, stale: isStale(lock.hb, now) }));
  }

  /** The latest commands after the one with this id, oldest first. */
  async commands(after = ''): Promise<readonly SentCommand[]> {
    const commands = (await this.#find<SentCommand>('pbmCmd', {}, { ...NEWEST, limit: 100 })).reverse();
    return commands.slice(commands.findIndex(({ _id }) => String(_id) === after) + 1);
  }

  /** Whether a pbm-agent has ever held a lock for this operation. */
  async wasAcquired(opid: string): Promise<boolean> {
    return (await this.#find('pbmOpLog', { opid }, { limit: 1 })).length > 0;
  }

  async lastLog(filter: Document): Promise<string | null> {
    const pipeline = [{ $limit: LOG_WINDOW }, { $match: filter }, { $limit: 1 }];
    const [entry] = await this.#collection('pbmLog')
      .aggregate(pipeline, { ...timeLimit(LIMIT), hint: NEWEST.sort })
      .toArray();
    if (entry === undefined) return null;
    // Go appends an argument in this form if PBM's format string has no place for it.
    return this.#redactor.message(String(entry['msg']).replace(/%!\(EXTRA [^=]+=(.*)\)/s, ': $1'));
  }

  lastError(opid: string): Promise<string | null> {
    return this.lastLog({ opid, ...ERRORS });
  }

  async progress(
    kind: 'backup' | 'restore',
    opid: string,
  ): Promise<{ status: string; error?: string } | undefined> {
    const name = kind === 'backup' ? 'pbmBackups' : 'pbmRestores';
    return (await this.#find<{ status: string }>(name, { opid }, { projection: { status: 1, error: 1 } }))[0];
  }

  async backups(
    filter: { readonly name?: string } = {},
    limit = MAX_BACKUPS,
  ): Promise<readonly BackupInfo[]> {
    const now = await this.#now();
    const projection = {
      conditions: 0,
      n: 0,
      'store.s3': 0,
      'store.minio': 0,
      'replsets.conditions': 0,
      'replsets.files': 0,
    };
    const newestFirst = { projection, sort: { start_ts: -1 }, limit } as const;
    const found = await this.#find('pbmBackups', { name: { $not: ALIAS }, ...filter }, newestFirst);
    return found.map((meta) => backupOf(backupMetadata.parse(meta), now, this.#redactor));
  }

  /** PBM refuses to delete a backup whose agent died, because its record still says that it is running. */
  async markFailed(name: string): Promise<void> {
    const unfinished = { name, status: { $ne: 'done' } };
    await this.#collection('pbmBackups').updateOne(unfinished, { $set: { status: 'error' } }, majority());
  }

  /** The older backups are read only after a change. Every resync gives the configuration a new epoch. */
  async #allBackups(epoch: Timestamp | undefined): Promise<readonly BackupInfo[]> {
    const recent = await this.backups({}, RECENT_BACKUPS);
    if (recent.length < RECENT_BACKUPS) return recent;
    const count = await this.#collection('pbmBackups').estimatedDocumentCount(timeLimit(LIMIT));
    const key = JSON.stringify([count, epoch, recent]);
    if (this.#backups?.key !== key) this.#backups = { key, all: await this.backups() };
    return this.#backups.all;
  }

  /** There may be many thousands of chunks, so they are read only after a change. */
  async #mergedChunks(): Promise<readonly Chunk[]> {
    const count = await this.#collection('pbmPITRChunks').estimatedDocumentCount(timeLimit(LIMIT));
    const [last] = await this.#find('pbmPITRChunks', {}, { ...NEWEST, limit: 1 });
    const key = `${count} ${last?.['_id']}`;
    if (this.#chunks?.key !== key) {
      const projection = { _id: 0, rs: 1, start_ts: 1, end_ts: 1 };
      const chunks = await this.#find<Chunk>('pbmPITRChunks', {}, { projection });
      this.#chunks = { key, merged: mergeChunks(chunks) };
    }
    return this.#chunks.merged;
  }

  /** Where the oldest chunk of any replica set begins; 0 without chunks. */
  async oplogStart(): Promise<Millis> {
    const starts = (await this.#mergedChunks()).map(({ start_ts }) => start_ts.t * SECOND);
    return starts.length === 0 ? 0 : Math.min(...starts);
  }

  async #savedOplog(backups: PbmInventory['backups'], oplogOnly: boolean): Promise<CheckedRanges> {
    const base = backups.find(({ state, profile }) => state === 'succeeded' && profile === undefined);
    const [chunks, shards] = [await this.#mergedChunks(), await this.#cluster.shardsAddedAt()];
    if (shards.size === 0) return { ranges: rangesOf(chunks, base) };
    const { setName } = await this.#cluster.hello();
    const removed = chunks.map(({ rs }) => rs).filter((rs) => rs !== setName && !shards.has(rs));
    const current = chunks.filter(({ rs }) => !removed.includes(rs));
    // PBM does not know the snapshots, which may have other shards than its last backup.
    const ranges = oplogOnly ? rangesOf(current, undefined, shards) : rangesOf(chunks, base);
    return { ranges, ...removedShardRanges(chunks, removed) };
  }

  async inventory(): Promise<PbmInventory> {
    const configs = await this.#configs();
    const main = configs.find(({ profile }) => !profile);
    const backups = await this.#allBackups(main?.epoch);
    const saved = await this.#savedOplog(backups, main?.pitr?.oplogOnly === true);
    const locks = await this.locks();
    const enabled = main?.pitr?.enabled === true;
    const hosts = locks.flatMap(({ type, stale, node }) => (type === 'pitr' && !stale ? String(node) : []));
    const running = hosts.length > 0;
    const error = enabled && !running ? await this.lastLog({ e: 'pitr', ep: main.epoch, ...ERRORS }) : null;
    return {
      ...((await this.#cluster.isResharding()) && { resharding: true }),
      storage: locationOf(main),
      profiles: configs.flatMap(({ profile, name }) => (profile && name ? name : [])),
      nodes: (await this.nodes()).map(
        ({ alive: _alive, primary: _primary, secondary: _secondary, ...node }) => node,
      ),
      operations: locks
        .filter(({ type }) => type !== 'pitr')
        .map(({ type, replset, stale }) => ({ type: String(type), replicaSet: String(replset), stale })),
      backups,
      pitr: { enabled, running, ...(running && { hosts }), ...(error === null ? {} : { error }), ...saved },
    };
  }
}
