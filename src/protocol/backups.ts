/**
 * A member's backup goal, jobs and facts: the fields that all methods share, and the list of each method's own fields.
 * src/channel/released/ has the names under which they travel. Times are Unix milliseconds.
 */

import { z } from 'zod';
import { restoreCauseSchema } from '../model/kinds/restoreCause.ts';
import { archiveFacts, archiveGoal } from './archive.ts';
import { BACKUP_STATES, backupInfo } from './backupInfo.ts';
import { comparisonFacts } from './comparison.ts';
import { lastRestore } from './dataDirectory.ts';
import { type ExistingPbm, pbmCommands } from './pbm/commands.ts';
import { pbmFactsFields, pbmGoalFields, pbmJobs } from './pbm/contract.ts';
import { clusterSettings } from './recordedSettings.ts';
import { flag, list, number, object, text, type UnionOf, union } from './schema.ts';
import { clusterSnapshotJobs, snapshotJobs, snapshotProgress } from './snapshot.ts';
import { storageMarker } from './storage.ts';

/** The codes with which an agent refuses a backup command. */
export const BACKUPS_NOT_ENABLED = 'PbmNotEnabled';
export const STALE_BACKUP_GOAL = 'StalePbmGoal';

/** Versioned separately from the member's config. A change never restarts mongod. */
export const backupGoal = object({
  /** A lower version than the agent's is refused. */
  version: number,
  /** The member accepts jobs. */
  run: flag,
  /** The marker files of the filesystem storages. */
  storageMarkers: list(storageMarker).exactOptional(),
  /** This and the next two fields form one list; see `ArchiveFields`. */
  archive: archiveGoal.exactOptional(),
  previousArchive: archiveGoal.exactOptional(),
  moreArchives: list(archiveGoal).exactOptional(),
  /** Absent if the database has never been restored. */
  restored: lastRestore.exactOptional(),
  ...pbmGoalFields,
});
export type BackupGoal = z.output<typeof backupGoal>;

/** Work that the agent journals and then runs in the background, one job at a time per member. */
export const backupJob = union('kind', { ...snapshotJobs, ...clusterSnapshotJobs, ...pbmJobs });
export type BackupJob = z.output<typeof backupJob>;

/** Member commands. Each is done as soon as the agent has it on disk; the result appears in `BackupFacts`. */
export const backupCommands = {
  setBackupGoal: { goal: backupGoal },
  /** For a member of the replica set, or of the config servers. A known `requestId` is never run again. */
  startBackupJob: { requestId: text, job: backupJob },
  /** Cancels a queued job or a running backup. An unknown `requestId` is recorded as cancelled, so it cannot start later. */
  cancelBackupJob: { requestId: text },
  /** Lets a snapshot in the stage `awaitingLock` lock its member. */
  allowSnapshotLock: { requestId: text },
};
export type BackupCommand = UnionOf<typeof backupCommands>;

export const isBackupCommand = (command: { readonly kind: string }): command is BackupCommand =>
  Object.hasOwn(backupCommands, command.kind);

/** The commands with which a method changes its own collections in the database. */
export const backupDatabaseCommands = pbmCommands;
export type BackupDatabaseCommand = UnionOf<typeof backupDatabaseCommands>;
/** The only backup command that also runs on a member of an external replica set. */
export type ExternalBackupCommand = Extract<BackupDatabaseCommand, { readonly kind: 'returnPbm' }>;

/** The backup tools that an adopted replica set had before Belay. */
export interface ExistingBackups {
  readonly pbm?: ExistingPbm;
}

/** The `appName` of each backup tool that connects to a member. */
export const BACKUP_APPS: readonly string[] = ['pbm', 'pbm-agent', 'pbm-physical-restore'];

const backupJobReport = object({
  id: text,
  /** All but `running` are final. Only a restore can be `unknown`: it was or may have been started, and PBM went silent. */
  state: z.enum([...BACKUP_STATES, 'unknown']),
  startedAt: number,
  finishedAt: number.exactOptional(),
  /** PBM's name for the backup or restore. A failed restore without a name never reached PBM. */
  name: text.exactOptional(),
  /** What the job waits for, PBM's stage, or the error. */
  message: text,
  /** The result of a backup job. */
  backup: backupInfo.exactOptional(),
  /** For a logical restore: the replicated settings that the source had at the target time. */
  settings: clusterSettings.exactOptional(),
  /** The progress of a running snapshot. */
  progress: snapshotProgress.exactOptional(),
  /** The cause of a failed restore. Absent in the stored results of releases before 0.5.0. */
  cause: restoreCauseSchema.exactOptional(),
});
export type BackupJobReport = z.output<typeof backupJobReport>;

/** `MemberFacts.backup`, absent until the member has a goal. Messages are redacted. */
export const backupFacts = object({
  /** The goal on the agent's disk. */
  goalVersion: number,
  /** The last goal that took effect for every method. */
  acknowledged: number,
  /** The paths of the goal's `storageMarkers` whose files this host does not see. Absent if the goal has none. */
  unmounted: list(text).exactOptional(),
  /** This member's latest jobs, oldest first. */
  requests: list(backupJobReport),
  /** A collection is being resharded or moved. The config servers' primary reports it. */
  resharding: flag.exactOptional(),
  archive: archiveFacts.exactOptional(),
  previousArchive: archiveFacts.exactOptional(),
  moreArchives: list(archiveFacts).exactOptional(),
  /** The comparison with the archive. Only a primary with an archive reports it. */
  comparison: comparisonFacts.exactOptional(),
  ...pbmFactsFields,
});
export type BackupFacts = z.output<typeof backupFacts>;
