/** Snapshots as a backup method: their jobs, and the lock, clone, copy and spool that a job may leave behind. */
import { join } from 'node:path';
import { asBelayError } from '../../../../base/error.ts';
import { type ArchiveGoal, archivesIn } from '../../../../protocol/archive.ts';
import type { BackupFacts, BackupJob } from '../../../../protocol/backups.ts';
import type { BackupMember, BackupMethod, Convergence, Session } from '../method.ts';
import type { JobResult, QueuedJob } from '../queue/queue.ts';
import { completeSnapshot } from './complete.ts';
import type { SnapshotMember } from './context.ts';
import { FsyncLock } from './fsyncLock.ts';
import { removeLocalCopy } from './localCopy.ts';
import { OnlineClone } from './online.ts';
import { ReflinkClone } from './reflinks.ts';
import { removeSpool } from './spool.ts';
import { takeSnapshot } from './take.ts';

export class MemberSnapshots implements BackupMethod {
  readonly #member: SnapshotMember;
  /** No snapshot of a sharded cluster can be completed while this is true. */
  #isResharding = false;

  constructor(member: BackupMember) {
    this.#member = {
      ...member,
      workDirectory: join(member.directory, 'restic'),
      lock: new FsyncLock({ ...member, path: join(member.directory, 'fsync-lock') }),
      clones: [new ReflinkClone(member.dataPath), new OnlineClone(member)],
    };
  }

  open(): void {
    void this.#member.lock.release();
    void this.stop();
  }

  /** A goal without `run` has taken effect when the snapshots have been cancelled. */
  async converge({ goal, queue }: Session): Promise<Convergence> {
    if (goal.run) return 'reached';
    return queue.cancelAll(['snapshot', 'completeSnapshot']) ? 'pending' : 'reached';
  }

  run(session: Session, queued: QueuedJob, job: BackupJob): Promise<JobResult> | undefined {
    const archives = (): readonly ArchiveGoal[] => archivesIn(session.goal);
    const context = { ...queued, member: this.#member, cluster: session.cluster, archives };
    if (job.kind === 'snapshot') return takeSnapshot(context, job);
    return job.kind === 'completeSnapshot' ? completeSnapshot(context, job) : undefined;
  }

  async refresh({ goal, cluster }: Session): Promise<void> {
    const reportsCluster = goal.run && cluster.isLeader && this.#member.config()?.role === 'configServer';
    this.#isResharding = reportsCluster && (await cluster.isResharding());
  }

  facts(): Pick<BackupFacts, 'resharding'> {
    return this.#isResharding ? { resharding: true } : {};
  }

  /** Deletes the clone, the copy and the spool of an interrupted snapshot, and resumes the checkpoints. */
  async stop(): Promise<void> {
    const { clones, dataPath } = this.#member;
    await Promise.all([
      ...clones.map((clone) => clone.discard()),
      removeLocalCopy(dataPath()),
      removeSpool(dataPath()),
    ]).catch((error: unknown) => {
      this.#member.log.warn("cannot delete a snapshot's clone, copy or spool", {
        error: asBelayError(error).message,
      });
    });
  }

  forget(): void {
    this.#isResharding = false;
  }

  async close(): Promise<void> {
    const [, online] = this.#member.clones;
    await Promise.all([this.#member.lock.close(), online.pause.close()]);
  }
}
