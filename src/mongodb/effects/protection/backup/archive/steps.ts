/** The archive's part of a member's goal, and the deletion of its old oplog. */
import {
  type ArchiveFields,
  type ArchiveGoal,
  archiveFields,
  archivesIn,
} from '../../../../../protocol/archive.ts';
import type { StepOf } from '../../../../plan/core/decisions.ts';
import { backupState } from '../../../../plan/protection/backup/state.ts';
import type { ArchiveTarget, MemberGoal } from '../../../../plan/protection/backup/types.ts';
import type { Effect } from '../../../core/effect.ts';
import { done, type Work } from '../../../core/work.ts';
import { recordPruning } from '../catalog/retentionEvents.ts';
import { repositoryOf } from '../snapshots/jobs.ts';
import { storageHosts } from '../storage/storageHosts.ts';
import { succeeded } from '../storage/storages.ts';

export async function archiveGoalFields(work: Work, goal: MemberGoal): Promise<ArchiveFields<ArchiveGoal>> {
  const goalOf = async ({ storage, interval, soleUploader }: ArchiveTarget): Promise<ArchiveGoal> => ({
    ...(await repositoryOf(work, storage)),
    intervalMillis: interval,
    ...(backupState(work.state).origin?.storages.includes(storage) && { continuesRestore: true }),
    ...(soleUploader && { soleUploader }),
  });
  return archiveFields(await Promise.all(archivesIn(goal).map(goalOf)));
}

/** An attempt that runs out of time leaves less for the next one. */
export async function pruneOplog(work: Work, step: StepOf<'pruneOplog'>): Promise<Effect> {
  const { storages, desired, state } = work;
  await recordPruning(work, step.before);
  const storage = await storages.resolve(desired.namespace, step.storage, state.backupPrefix);
  succeeded(await storages.run({ ...step, storage }, storageHosts({ state })));
  return done();
}
