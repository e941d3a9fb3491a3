/** The list of backup methods: what each adds to the goals, jobs and effects. */
import type { BackupGoal, BackupJob } from '../../../protocol/backups.ts';
import type { SnapshotSource } from '../../../protocol/snapshot.ts';
import type { JobTask, MemberGoal } from '../../plan/protection/backup/types.ts';
import type { RestoreSource } from '../../plan/protection/restore/types.ts';
import { command } from '../core/commands.ts';
import type { Effect } from '../core/effect.ts';
import type { Work } from '../core/work.ts';
import { recordContinuation } from './backup/archive/continuation.ts';
import { archiveGoalFields, pruneOplog } from './backup/archive/steps.ts';
import { PBM_EFFECTS, pbmGoalFields, pbmJobOf } from './backup/pbm/steps.ts';
import { snapshotJobOf } from './backup/snapshots/jobs.ts';
import { PBM_STAGE_EFFECTS } from './restore/pbm/effects.ts';
import { checkFiles } from './restore/pbm/verify.ts';
import { checkSnapshot } from './restore/snapshots/preparationEffects.ts';

export const METHOD_EFFECTS = { pruneOplog, recordContinuation, ...PBM_EFFECTS };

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

export const METHOD_STAGE_EFFECTS = PBM_STAGE_EFFECTS;

/** Throws unless the storage has the files that a restore of these namespaces would read. */
export async function checkBackup(
  work: Work,
  source: RestoreSource,
  namespaces: readonly string[],
): Promise<void> {
  if (source.snapshot !== undefined) await checkSnapshot(work, source);
  else await checkFiles(work, source, { time: null, namespaces });
}

/** Removes the settings and keys that the methods of another time have left in restored data. */
export const clearMethodSettings = (work: Work, via: string): Promise<Effect> =>
  command(work, via, { kind: 'clearPbmConfig' });
