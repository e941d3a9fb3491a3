/** Composes a member's backup queue, snapshots, oplog archive and PBM. A member that never had a goal has no files, timers or facts. */
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { asBelayError } from '../../base/error.ts';
import { decode, reveal } from '../../channel/wire.ts';
import type { BackupCommand, BackupFacts, BackupGoal, BackupJob } from '../../protocol/backups.ts';
import { backupGoal } from '../../protocol/backups.ts';
import type { CommandOutcome } from '../../protocol/goalConfig.ts';
import { makeFolder, PRIVATE, readJson, writeJson } from '../../system/files.ts';
import { done } from '../core/database/commandContext.ts';
import type { MemberStop } from '../features/backup/archive/lastWrites.ts';
import { MemberArchive } from '../features/backup/archive/memberArchive.ts';
import { KeptConfig } from '../features/backup/pbm/keptConfig.ts';
import { runPbmJob } from '../features/backup/pbm/run.ts';
import { Sidecar, type SidecarOptions } from '../features/backup/pbm/sidecar.ts';
import { BackupQueue, type JobResult, type QueuedJob } from '../features/backup/queue/queue.ts';
import { DataClone } from '../features/backup/snapshots/clone.ts';
import { completeSnapshot } from '../features/backup/snapshots/complete.ts';
import type { SnapshotMember } from '../features/backup/snapshots/context.ts';
import { FsyncLock } from '../features/backup/snapshots/fsyncLock.ts';
import { takeSnapshot } from '../features/backup/snapshots/take.ts';
import { refusedHere } from '../features/commands/localRefusals.ts';

interface Options
  extends SidecarOptions,
    Pick<SnapshotMember, 'pid' | 'dataPath' | 'restic' | 'redirectSecondaries' | 'endSampling'> {
  /** A snapshot has released its `fsyncLock`. */
  readonly unlocked: () => void;
  /** A physical restore has ended, so mongod may start. */
  readonly released: () => void;
}

const refuse = (codeName: string, message: string): CommandOutcome =>
  refusedHere(codeName, message, 'transient');

export class MemberBackups {
  readonly #options: Options;
  readonly #path: string;
  readonly #lock: FsyncLock;
  readonly #clone: DataClone;
  readonly #archive: MemberArchive;
  readonly #keptConfig: KeptConfig;
  #puttingBack: { readonly abort: AbortController; readonly ended: Promise<void> } | null = null;
  #goal: BackupGoal | null = null;
  #sidecar: Sidecar | null = null;
  #closed = false;
  #resetting = false;

  constructor(options: Options) {
    this.#options = options;
    this.#path = join(options.directory, 'goal.json');
    this.#lock = new FsyncLock({ ...options, path: join(options.directory, 'fsync-lock') });
    this.#keptConfig = new KeptConfig(options.directory);
    this.#archive = new MemberArchive(options);
    this.#clone = new DataClone(options.dataPath);
  }

  /** Damaged PBM files do not keep mongod from starting. */
  open(): void {
    void this.#lock.release();
    void this.#discardClone();
    if (!existsSync(this.#path)) return;
    try {
      this.#follow(decode(backupGoal, readJson(this.#path), 'goal'));
    } catch (error) {
      this.#options.log.error('cannot load the PBM state', {
        directory: this.#options.directory,
        error: asBelayError(error).message,
      });
    }
  }

  get facts(): { readonly backup?: BackupFacts } {
    return this.#sidecar === null ? {} : { backup: { ...this.#sidecar.facts, ...this.#archive.facts } };
  }

  redact(text: string): string {
    return this.#sidecar?.redact(text) ?? text;
  }

  get ownsMongod(): boolean {
    return this.#goal?.physicalRestore === true || this.#puttingBack !== null;
  }

  run(command: BackupCommand): CommandOutcome {
    if (this.#closed) return refuse('ServiceNotFound', 'the member is being removed');
    if (this.#resetting) return refuse('PbmNotEnabled', 'the member is switching its data directory');
    if (command.kind === 'setBackupGoal') {
      const { goal } = command;
      if (this.#goal !== null && goal.version < this.#goal.version)
        return refuse('StalePbmGoal', `PBM goal ${goal.version} is older than ${this.#goal.version}`);
      makeFolder(this.#options.directory);
      writeJson(this.#path, reveal(goal), PRIVATE);
      this.#follow(goal);
    } else if (this.#sidecar && command.kind === 'cancelBackupJob')
      this.#sidecar.queue.cancel(command.requestId);
    else if (this.#sidecar && command.kind === 'allowSnapshotLock')
      this.#sidecar.queue.allowLock(command.requestId);
    else if (this.#sidecar && command.kind === 'startBackupJob' && this.#goal?.run)
      this.#sidecar.queue.add(command.requestId, command.job);
    else return refuse('PbmNotEnabled', 'PBM is not enabled on this member');
    this.#sidecar?.wake();
    this.#options.changed();
    return done();
  }

  wake(): void {
    this.#sidecar?.wake();
  }

  #follow(goal: BackupGoal): void {
    const owned = this.ownsMongod;
    this.#goal = goal;
    if (!this.ownsMongod && this.#keptConfig.exists) {
      const abort = new AbortController();
      this.#puttingBack = { abort, ended: this.#putConfigBack(abort.signal) };
    }
    if (owned && !this.ownsMongod) this.#options.released();
    this.#sidecar ??= this.#openSidecar(goal);
    this.#sidecar.setGoal(goal);
    this.#archive.follow(goal);
  }

  #openSidecar(goal: BackupGoal): Sidecar {
    const queue = new BackupQueue({
      directory: join(this.#options.directory, 'requests'),
      // The inventory is read first, so that it is reported together with the result.
      execute: (context, job) => this.#execute(context, job, sidecar).finally(() => sidecar.refresh()),
      changed: () => sidecar.report(),
    });
    const sidecar: Sidecar = new Sidecar(this.#options, goal, queue);
    return sidecar;
  }

  #execute(context: QueuedJob, job: BackupJob, { tools }: Sidecar): Promise<JobResult> {
    const workDirectory = join(this.#options.directory, 'restic');
    const member = { ...this.#options, lock: this.#lock, clone: this.#clone, workDirectory };
    if (job.kind === 'snapshot') return takeSnapshot({ ...context, member }, job);
    if (job.kind !== 'completeSnapshot') return runPbmJob({ ...context, ...tools, member }, job);
    const cluster = {
      shards: () => tools.collections.shards(),
      isResharding: () => tools.collections.isResharding(),
      withPrimary: tools.access.withClusterPrimary,
    };
    return completeSnapshot({ ...context, ...cluster, member }, job);
  }

  /** After a failure, the restore still sets the replica set's settings with a command. */
  async #putConfigBack(signal: AbortSignal): Promise<void> {
    const { config, database, mongod, dataPath, log, released } = this.#options;
    try {
      const [executable, member] = [await mongod(), config()];
      if (member !== null && database()?.kind !== 'reachable')
        await this.#keptConfig.putBack(member, executable, dataPath(), signal).finally(() => {
          if (!signal.aborted) this.#keptConfig.discard();
        });
      else this.#keptConfig.discard();
    } catch (error) {
      log.warn('cannot put the replica set configuration back', { error: asBelayError(error).message });
    }
    this.#puttingBack = null;
    if (!signal.aborted) released();
  }

  async #stopProcesses(): Promise<void> {
    this.#puttingBack?.abort.abort();
    await this.#puttingBack?.ended;
    await this.#sidecar?.stop();
    await this.#discardClone();
  }

  /** Stops pbm-agent and forgets its goal and jobs, which belong to the data that is being set aside. */
  async reset(): Promise<void> {
    this.#resetting = true;
    try {
      this.#archive.close();
      await this.#stopProcesses();
      this.#keptConfig.discard();
      this.#sidecar = null;
      this.#goal = null;
      for (const path of [this.#path, join(this.#options.directory, 'requests')])
        rmSync(path, { recursive: true, force: true });
    } finally {
      this.#resetting = false;
    }
  }

  /** Ends the writes of a member with an archive, and uploads the last ones. */
  archiveLastWrites(stop: MemberStop): Promise<void> {
    return this.#archive.beforeStop(stop);
  }

  /** The archive continues until `close`, because mongod is still running. */
  async stop(): Promise<void> {
    this.#closed = true;
    await this.#stopProcesses();
  }

  #discardClone(): Promise<void> {
    return this.#clone.discard().catch((error: unknown) => {
      this.#options.log.warn("cannot delete a snapshot's clone", { error: asBelayError(error).message });
    });
  }

  /** Resolves when a member that a snapshot had locked is unlocked, or does not answer. */
  close(): Promise<void> {
    this.#closed = true;
    this.#archive.close();
    this.#puttingBack?.abort.abort();
    this.#sidecar?.close();
    return this.#lock.close();
  }
}
