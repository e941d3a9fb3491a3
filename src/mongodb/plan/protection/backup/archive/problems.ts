/** Why the oplog archive does not protect the latest writes. */

import type { PlannerInput } from '../../../core/planner.ts';
import { type ProblemDraft, problem } from '../../../core/problems.ts';
import { storageOf } from '../catalog/backups.ts';
import { isContinuous } from '../policy.ts';
import { archiveObstacle, oplogRunningOut } from './archive.ts';
import { coverageProblems } from './coverage.ts';

/** The archive is only expected to start while the database `isRunning` its backups. */
export function archiveProblems(input: PlannerInput, isRunning: boolean): readonly ProblemDraft[] {
  // The members also archive for a while after the window was removed.
  const backlog = oplogRunningOut(input);
  if (!isContinuous(input)) return backlog === null ? [] : [backlog];
  const lag = archiveObstacle(input);
  return [
    backlog,
    missingPassword(input),
    isRunning && lag?.code === 'ArchiveStarting' ? lag : null,
    ...coverageProblems(input),
  ].filter((each) => each !== null);
}

function missingPassword(input: PlannerInput): ProblemDraft | null {
  const storage = input.desired.backup?.storage;
  if (storageOf(input, storage)?.passwordRevision !== null) return null;
  const message = `the Secret in spec.encryption of BackupStorage ${storage} does not exist or lacks the key; apply it`;
  return problem('SecretMissing', message);
}
