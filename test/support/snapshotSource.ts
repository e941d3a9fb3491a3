/** A real replica set of one member, with its snapshots and saved oplog in a directory, for tests of an agent's recovery jobs. */
import { mkdtempSync, rmSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import type { Document, MongoClient, Timestamp } from 'mongodb';
import type { RecoveryContext } from '../../src/agent/jobs/context.ts';
import { frameOf, positionOf } from '../../src/backup/archive/frames.ts';
import { ArchiveKeys } from '../../src/backup/archive/keys.ts';
import { segmentKey } from '../../src/backup/archive/layout.ts';
import { runRestic } from '../../src/backup/snapshots/cli.ts';
import { writeSnapshotMetadata } from '../../src/backup/snapshots/metadata.ts';
import { directoryFiles, type StorageFiles } from '../../src/backup/storage/files.ts';
import { secret } from '../../src/base/secret.ts';
import { GIB, SECOND } from '../../src/base/units.ts';
import { readEntries } from '../../src/collections/oplog/live.ts';
import { timeOf } from '../../src/collections/oplog/timestamp.ts';
import type { RawDocument } from '../../src/collections/rawDocument.ts';
import type { ResticBuild } from '../../src/install/restic.ts';
import type { RecoverySource } from '../../src/protocol/recovery.ts';
import { ExternalSet, ROOT } from './external/replicaSet.ts';
import { MONGODB_DIR } from './mongodb.ts';
import { resticBuild } from './restic.ts';

/** A transaction of more than two writes has several oplog entries. */
const PARAMETERS = ['enableTestCommands=1', 'maxNumberOfTransactionOperationsInSingleOplogEntry=2'];
const HOLD = { configureFailPoint: 'holdStableTimestampAtSpecificTimestamp' };
const NOT_COPIED = ['diagnostic.data', 'mongod.lock', '*Preplog*', '*Tmplog*'];
const { signal } = new AbortController();
const password = secret('password');

/** As in the name of a chunk of PBM. */
function chunkTime(entry: RawDocument): string {
  const ts = entry.uint64('ts');
  return `${new Date(timeOf(ts)).toISOString().replace(/\D/g, '').slice(0, 14)}-${ts & 0xffff_ffffn}`;
}

export class SnapshotSource {
  readonly version: string;
  readonly set: ExternalSet;
  /** Writes with `w: 1`, because no write reaches a majority while the checkpoint is held. */
  readonly client: MongoClient;
  readonly #restic: ResticBuild;

  private constructor(version: string, set: ExternalSet, client: MongoClient, restic: ResticBuild) {
    this.version = version;
    this.set = set;
    this.client = client;
    this.#restic = restic;
  }

  static async start(version: string, options: readonly string[] = []): Promise<SnapshotSource> {
    const restic = await resticBuild();
    const args = [...PARAMETERS.flatMap((parameter) => ['--setParameter', parameter]), ...options];
    const set = await ExternalSet.start({ version, members: [{}], auth: false, args });
    const source = new SnapshotSource(version, set, await set.connect(ROOT, { w: 1 }), restic);
    await source.#runRestic(['init']);
    return source;
  }

  async stop(): Promise<void> {
    await this.client.close();
    await this.set.stop();
  }

  get dataPath(): string {
    return `${this.set.member(0).directory}/data`;
  }

  get #storage(): { readonly type: 'filesystem'; readonly path: string } {
    return { type: 'filesystem', path: `${this.set.dir}/storage` };
  }

  get #files(): StorageFiles {
    return directoryFiles(this.#storage.path, signal);
  }

  #runRestic(args: readonly string[]): ReturnType<typeof runRestic> {
    const workDirectory = `${this.set.dir}/work`;
    return runRestic({ storage: this.#storage, password, build: this.#restic, workDirectory }, args, {
      signal,
    });
  }

  admin(command: Document): Promise<Document> {
    return this.client.db('admin').command(command);
  }

  async lastWrite(): Promise<{ readonly ts: Timestamp; readonly t: number }> {
    return (await this.admin({ hello: 1 }))['lastWrite'].opTime;
  }

  /** The position that follows the last write. */
  async position(): Promise<{ readonly time: number; readonly increment: number }> {
    const { ts } = await this.lastWrite();
    return { time: ts.t * SECOND, increment: ts.i + 1 };
  }

  /** Keeps the checkpoints at the last write, and returns its timestamp. */
  async holdCheckpoint(): Promise<bigint> {
    const { ts } = await this.lastWrite();
    await this.admin({ ...HOLD, mode: 'alwaysOn', data: { timestamp: ts } });
    return ts.toBigInt();
  }

  async releaseCheckpoint(): Promise<void> {
    await this.admin({ ...HOLD, mode: 'off' });
  }

  /** `changeFiles` runs under the lock, before the files are copied. */
  async takeSnapshot(name: string, changeFiles = (): void => {}): Promise<RecoverySource> {
    await this.admin({ fsync: 1, lock: true });
    const { ts, t: term } = await this.lastWrite();
    changeFiles();
    const excluded = NOT_COPIED.map((each) => `--exclude=${each}`);
    const id = String(
      (await this.#runRestic(['backup', this.dataPath, ...excluded])).at(-1)?.['snapshot_id'],
    );
    await this.admin({ fsyncUnlock: 1 });
    const replicaSet = this.set.setName;
    await writeSnapshotMetadata(this.#files, {
      name,
      id,
      path: this.dataPath,
      lastWrite: { seconds: ts.t, increment: ts.i, term },
      mongodbVersion: this.version,
      fcv: '',
      replicaSet,
      member: 'member',
      source: { uid: '', name: '', type: 'ReplicaSet', fileLayout: {} },
      restoredBytes: 0,
      addedBytes: 0,
      lockedMillis: 0,
      startedAt: 0,
      finishedAt: 0,
    });
    const restoreTo = ts.t * SECOND;
    return { storage: this.#storage, password, name, snapshot: id, replicaSet, restoreTo, continuous: true };
  }

  /** The entries after the first election. */
  async oplog(): Promise<readonly RawDocument[]> {
    const entries: RawDocument[] = [];
    for await (const entry of readEntries(this.client, { t: { $gt: 0 } }, {})) entries.push(entry);
    return entries.slice(1);
  }

  /** Replaces the archive. Each list becomes a segment, which continues the list's first entry. */
  async archive(...segments: readonly (readonly RawDocument[])[]): Promise<void> {
    rmSync(`${this.#storage.path}/oplog`, { recursive: true, force: true });
    const keys = new ArchiveKeys(this.set.setName, password);
    const keyId = await keys.create(this.#files);
    for (const list of segments) {
      const [start, end] = [positionOf(list[0]!), positionOf(list.at(-1)!)];
      const entries = Buffer.concat(list.slice(1).map(({ bytes }) => bytes));
      const frame = await frameOf({ start, end, entries });
      const { data, size } = await keys.encrypt(this.#files, keyId, [frame], frame.length);
      const key = segmentKey(
        this.set.setName,
        { timeline: 1, start, end, plainBytes: frame.length },
        keyId,
        size,
      );
      await this.#files.write(key, data, size);
    }
  }

  /** Saves the entries as one oplog chunk of PBM. */
  saveChunk(entries: readonly RawDocument[]): Promise<void> {
    const [from, to] = [chunkTime(entries[0]!), chunkTime(entries.at(-1)!)];
    return this.#files.write(
      `pbmPitr/${this.set.setName}/${from.slice(0, 8)}/${from}.${to}.oplog.gz`,
      gzipSync(Buffer.concat(entries.map(({ bytes }) => bytes))),
    );
  }

  /** For one job. Its directory is deleted with the replica set. */
  context(): RecoveryContext {
    return recoveryContext(this.set.dir, this.version, this.#restic);
  }
}

export function recoveryContext(parent: string, version: string, restic: ResticBuild): RecoveryContext {
  return {
    directory: mkdtempSync(`${parent}/job-`),
    restic,
    mongod: `${MONGODB_DIR}/${version}/bin/mongod`,
    version,
    environment: {},
    options: {},
    memory: () => GIB,
    measures: new Set(),
    retrying() {},
    signal,
    progress() {},
    warn() {},
  };
}
