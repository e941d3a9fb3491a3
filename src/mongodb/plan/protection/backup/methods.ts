/** The list of backup methods, and which of them applies. */
import type { PlannerInput } from '../../core/planner.ts';
import { ARCHIVE } from './archive/method.ts';
import { isSnapshot } from './catalog/backups.ts';
import type { BackupMethod } from './method.ts';
import { inventoryOf } from './pbm/agents.ts';
import { PBM } from './pbm/method.ts';
import { prefersSnapshots } from './snapshots/snapshots.ts';
import { backupState, isContinuous } from './state.ts';
import type { BackupRequest } from './types.ts';

export const METHODS: readonly BackupMethod[] = [ARCHIVE, PBM];

/** The method that saves the database's oplog. */
export const oplogMethod = (input: PlannerInput): BackupMethod => (isContinuous(input) ? ARCHIVE : PBM);

/** The method whose oplog continues a finished backup. */
export const oplogMethodOf = ({ continuous }: { readonly continuous?: boolean | undefined }): BackupMethod =>
  continuous ? ARCHIVE : PBM;

/** The method that takes a backup. With a recovery window, a snapshot does not depend on PBM, even while other backups use it. */
export const methodFor = (input: PlannerInput, backup: BackupRequest): BackupMethod =>
  isSnapshot(backup) ? oplogMethod(input) : PBM;

/** The method whose agents must be ready for all of the database's backups to run. */
export const agentMethod = ({ state }: PlannerInput): BackupMethod =>
  backupState(state).withoutPbm === undefined ? PBM : ARCHIVE;

/** The addresses of the members whose lock for a snapshot would pause the saving of the oplog. */
export const oplogHosts = (input: PlannerInput): readonly string[] => inventoryOf(input)?.pitr.hosts ?? [];

/** The type of backup to advise. */
export const preferredType = (input: PlannerInput): 'snapshot' | 'logical' =>
  isContinuous(input) || prefersSnapshots(input) ? 'snapshot' : 'logical';
