/** The list of restore methods, and which of them applies. */
import { failureIn } from '../backup/archive/archive.ts';
import { continuedLag } from '../backup/archive/coverage.ts';
import { restoreClaimObstacle } from '../backup/pbm/existingPbm.ts';
import { isContinuous } from '../backup/policy.ts';
import type { Condition, RestoreMethod, Stages } from './method.ts';
import { canSaveArchive } from './method.ts';
import { PBM_RESTORE } from './pbm/method.ts';
import { pbmSavesLastWrites, SAVE_OPLOG } from './pbm/procedures.ts';
import { PBM_STAGES } from './pbm/stages.ts';
import { snapshotRestore } from './snapshots/method.ts';
import type { RestoreSource } from './types.ts';

/** The stages that save the last writes before the members switch to other data. */
export const SAVE_LAST_WRITES: Stages = SAVE_OPLOG;

export const METHOD_STAGES = PBM_STAGES;

const SNAPSHOT_RESTORE = snapshotRestore(SAVE_LAST_WRITES);

export const restoreMethodOf = ({ snapshot }: RestoreSource): RestoreMethod =>
  snapshot === undefined ? PBM_RESTORE : SNAPSHOT_RESTORE;

const archiveSavesLastWrites: Condition = (restore, input) =>
  restore.stage === 'saveArchive' || (canSaveArchive(restore, input) && !failureIn(continuedLag(input)));

/** Whether those stages can be expected to save them. */
export const savesLastWrites: Condition = (restore, input) =>
  isContinuous(input) ? archiveSavesLastWrites(restore, input) : pbmSavesLastWrites(restore, input);

/** Why no restore may run at all. Each one resets PBM's configuration, which an adopted replica set may own. */
export const methodRestoreObstacle = restoreClaimObstacle;
