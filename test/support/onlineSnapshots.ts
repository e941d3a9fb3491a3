/** Runs the agent's snapshot job on the members of a real replica set, and lets a test act while checkpoints are paused. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { type Document, MongoClient } from 'mongodb';
import { expect } from 'vitest';
import { type CloneAttempt, SpoiledClone } from '../../src/agent/features/backup/snapshots/clone.ts';
import { FsyncLock } from '../../src/agent/features/backup/snapshots/fsyncLock.ts';
import { OnlineClone } from '../../src/agent/features/backup/snapshots/online.ts';
import { ReflinkClone } from '../../src/agent/features/backup/snapshots/reflinks.ts';
import { takeSnapshot } from '../../src/agent/features/backup/snapshots/take.ts';
import { withRecoveredData } from '../../src/agent/features/snapshotRestore/replay.ts';
import { secret } from '../../src/base/secret.ts';
import type { SnapshotMetadata } from '../../src/protocol/snapshot.ts';
import { goalConfig } from './channel/facts.ts';
import { ExternalSet } from './external/replicaSet.ts';
import { MONGODB } from './mongodb.ts';
import { resticBuild } from './restic.ts';
import { range } from './restores.ts';
import { recoveryContext } from './snapshotSource.ts';

export const SYNCDELAY = 7;
const ROWS = 1500;
const DATABASES = ['shop', 'crm', 'bulk'];
const password = secret('password');
/** WiredTiger writes changed pages to the files at once, and closes idle files. */
const ENGINE =
  'cache_size=64M,eviction_dirty_target=1,eviction_checkpoint_target=1,file_manager=(close_idle_time=1,close_scan_interval=1,close_handle_minimum=0)';
/** Of the second member. */
const LAYOUT = {
  'storage.directoryPerDB': true,
  'storage.wiredTiger.engineConfig.directoryForIndexes': true,
};

export interface Hooks {
  readonly underLock?: (attempt: number) => Promise<unknown>;
  readonly inPause?: (attempt: number) => Promise<unknown>;
  readonly afterRead?: (attempt: number) => Promise<unknown>;
  readonly progress?: (activity: string) => unknown;
}

export interface Taken {
  readonly index: number;
  readonly snapshot: SnapshotMetadata;
  /** Under the last lock of an online attempt. */
  readonly hashes: Document;
  /** Why attempts were rejected. */
  readonly rejections: readonly string[];
}

/** A restore drops the temporary collections. */
async function hashesOf(client: MongoClient): Promise<Document> {
  const entries = [];
  for (const db of DATABASES)
    for (const [name, hash] of Object.entries((await client.db(db).command({ dbHash: 1 }))['collections']))
      if (!/(^|\.)tmp/.test(name)) entries.push([`${db}.${name}`, hash]);
  return Object.fromEntries(entries);
}

export class OnlineSet {
  readonly set: ExternalSet;
  readonly client: MongoClient;
  readonly members: readonly MongoClient[];
  readonly storage: { readonly type: 'filesystem'; readonly path: string };
  usesReflinks = false;
  #taken = 0;

  private constructor(set: ExternalSet) {
    const login = {
      auth: { username: '__system', password: set.key.replace(/\s/g, '') },
      authSource: 'local',
    };
    this.set = set;
    this.client = new MongoClient(set.uri(null), { ...login, serverSelectionTimeoutMS: 120_000 });
    this.members = set.members.map(
      ({ host }) => new MongoClient(`mongodb://${host}/?directConnection=true&retryWrites=false`, login),
    );
    this.storage = { type: 'filesystem', path: `${set.dir}/storage` };
    mkdirSync(this.storage.path);
  }

  static async start(): Promise<OnlineSet> {
    const parameters = ['enableTestCommands=1', 'minSnapshotHistoryWindowInSeconds=1'];
    const online = new OnlineSet(
      await ExternalSet.start({
        members: [{}, { args: ['--directoryperdb', '--wiredTigerDirectoryForIndexes'] }],
        args: [
          ...[`--syncdelay=${SYNCDELAY}`, '--oplogSize=20', `--wiredTigerEngineConfigString=${ENGINE}`],
          ...parameters.flatMap((parameter) => ['--setParameter', parameter]),
        ],
      }),
    );
    await online.rows.insertMany(range(ROWS).map((n) => ({ n, version: 0, data: randomBytes(2000) })));
    return online;
  }

  get rows() {
    return this.client.db('bulk').collection('rows');
  }

  /** Changes every page of the largest collection. It waits for the journals, because `w: 2` alone does not survive a kill of both members. */
  async scatter(): Promise<void> {
    const writeConcern = { w: 2, journal: true };
    await this.rows.updateMany({ n: { $mod: [8, 0] } }, { $inc: { version: 1 } }, { writeConcern });
  }

  command(index: number, command: Document, db = 'admin'): Promise<Document> {
    return this.members[index]!.db(db).command(command);
  }

  async primary(): Promise<number> {
    const { me } = await this.client.db('admin').command({ hello: 1 });
    return this.set.members.findIndex(({ host }) => host === me);
  }

  dataPath(index: number): string {
    return `${this.set.member(index).directory}/data`;
  }

  /** Takes a checkpoint. Returns its generation, and the number of checkpoints that each file has had. */
  async checkpoints(index: number) {
    await this.command(index, { fsync: 1, lock: true });
    const text = readFileSync(`${this.dataPath(index)}/WiredTiger.backup`, 'utf8');
    await this.command(index, { fsyncUnlock: 1 });
    const { checkpoint, transaction } = (await this.command(index, { serverStatus: 1 }))['wiredTiger'];
    return {
      generation: checkpoint?.generation ?? transaction['transaction checkpoint generation'],
      files: new Map(
        [...text.matchAll(/^file:(.*)\n.*order=(\d+)/gm)].map(([, file, order]) => [file!, Number(order)]),
      ),
    };
  }

  async take(index: number, hooks: Hooks = {}, fields: object = {}): Promise<Taken> {
    const external = this.set.member(index);
    const client = this.members[index]!;
    const rejections: string[] = [];
    let [attempts, hashes] = [0, {}];
    const config = goalConfig('unused', {
      port: Number(external.host.split(':')[1]),
      replicaSet: this.set.setName,
      tlsMode: 'disabled',
      keyFile: secret(this.set.key.replace(/\s/g, '')),
    });
    const nothing = async () => {};
    const member = {
      directory: external.directory,
      workDirectory: `${external.directory}/restic`,
      config: () => config,
      pid: () => external.process?.pid ?? null,
      dataPath: () => this.dataPath(index),
      mongodVersion: () => MONGODB,
      restic: resticBuild,
      ...{ redirectSecondaries: nothing, endSampling: nothing, unlocked: nothing },
      log: { warn: (_: string, { attempt, error }: Document) => attempt && rejections.push(error) } as never,
    };
    class Observed extends OnlineClone {
      override async capture(attempt: CloneAttempt): Promise<void> {
        await hooks.underLock?.(attempts + 1);
        hashes = await hashesOf(client);
        const { optimes } = await client.db('admin').command({ replSetGetStatus: 1 });
        if (optimes.writtenOpTime?.ts.greaterThan(optimes.appliedOpTime.ts))
          throw new SpoiledClone('the test has no hashes of the last write');
        await super.capture(attempt);
      }
      override async complete(attempt: CloneAttempt): Promise<void> {
        await super.complete(attempt);
        attempts++;
        await hooks.inPause?.(attempts);
      }
      override async confirmPause(attempt: CloneAttempt): Promise<void> {
        await hooks.afterRead?.(attempts);
        await super.confirmPause(attempt);
      }
    }
    const context = {
      member: {
        ...member,
        lock: new FsyncLock({ ...member, path: `${external.directory}/fsync-lock` }),
        clones: [
          new ReflinkClone(this.usesReflinks ? member.dataPath : () => '/nonexistent/data'),
          new Observed(member as never),
        ],
      },
      signal: new AbortController().signal,
      entry: () => ({ request: { startedAt: Date.now() }, mayLock: true }),
      archives: () => [],
      save: nothing,
      progress: hooks.progress ?? nothing,
    };
    const { backup } = await takeSnapshot(context as never, {
      kind: 'snapshot',
      name: `snapshot-${this.#taken++}`,
      repository: { storage: this.storage, password },
      source: { uid: '', name: '', type: 'ReplicaSet', fileLayout: {} },
      interrupts: true,
      readData: false,
      online: { isFirst: false },
      ...fields,
    });
    return { index, snapshot: backup!.snapshot!, hashes, rejections };
  }

  /** Restores all files, and compares and validates every collection. */
  async expectExact({ index, snapshot, hashes }: Taken): Promise<void> {
    const { name, id, replicaSet, lastWrite } = snapshot;
    const context = {
      ...recoveryContext(this.set.dir, MONGODB, await resticBuild()),
      options: index === 1 ? LAYOUT : {},
    };
    const source = {
      storage: this.storage,
      password,
      name,
      snapshot: id,
      replicaSet,
      restoreTo: lastWrite.seconds * 1000,
    };
    await withRecoveredData(context, { source, allFilesReason: 'a test' }, async (copy) => {
      expect(await hashesOf(copy)).toEqual(hashes);
      await copy.db('admin').command({ fsync: 1 });
      for (const namespace of [...Object.keys(hashes), 'local.oplog.rs']) {
        const [, db, validate] = /(.*?)\.(.*)/.exec(namespace)!;
        expect(await copy.db(db).command({ validate, full: true }), namespace).toMatchObject({
          valid: true,
          errors: [],
        });
      }
    });
    rmSync(context.directory, { recursive: true });
  }

  async stop(): Promise<void> {
    await Promise.all([this.client, ...this.members].map((client) => client.close()));
    await this.set.stop();
  }
}
