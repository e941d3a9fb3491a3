/** The list of backup methods: what each adds to the goals, jobs and effects. */
import type { BackupGoal, BackupJob } from '../../../protocol/backups.ts';
import type { SnapshotSource } from '../../../protocol/snapshot.ts';
import type { JobTask, MemberGoal } from '../../plan/protection/backup/types.ts';
import type { Work } from '../core/work.ts';
import { archiveGoalFields, pruneOplog } from './backup/archive/steps.ts';
import { PBM_EFFECTS, pbmGoalFields, pbmJobOf } from './backup/pbm/steps.ts';
import { snapshotJobOf } from './backup/snapshots/jobs.ts';

export const METHOD_EFFECTS = { pruneOplog, ...PBM_EFFECTS };

export const methodGoalFields = async (
  work: Work,
  goal: MemberGoal,
): Promise<Omit<BackupGoal, 'version' | 'run'>> => ({
  ...(await pbmGoalFields(work, goal)),
  ...(await archiveGoalFields(work, goal)),
});

/** `origin` is stored with a backup. */
export const methodJobOf = (
  work: Work,
  task: JobTask,
  origin: Pick<SnapshotSource, 'origin'>,
): Promise<BackupJob> =>
  task.kind === 'backup' && task.snapshot !== undefined
    ? snapshotJobOf(work, task, task.snapshot, origin)
    : pbmJobOf(work, task, origin);
