/** The records of a member's snapshots and PBM jobs. */
import { decode, reveal } from '../../../../channel/wire.ts';
import type { BackupJob, BackupJobReport } from '../../../../protocol/backups.ts';
import { backupJob } from '../../../../protocol/backups.ts';
import { digestOf, type JobStore, jobStore } from '../../../jobs/store.ts';

export interface JournalEntry {
  readonly sequence: number;
  readonly kind: BackupJob['kind'] | null;
  readonly request: BackupJobReport;
  /** Null once the request is final, because it can hold storage keys. */
  readonly job: BackupJob | null;
  /** Written before pbm is called: the id of the last command in PBM's queue at that time, or empty. */
  readonly sentAfter?: string;
  /** PBM's id of the backup or restore operation. */
  readonly opid?: string;
  /** The restore uses a corrected copy of the oplog, up to its point in time. */
  readonly corrected?: boolean;
  /** The restore uses a copy of the backup's own oplog files, joined into one. */
  readonly joined?: boolean;
  /** The writes that are too large for PBM have been applied. */
  readonly deferredApplied?: boolean;
  /** The restored documents have passed their check, and the repairs that follow may delete some. */
  readonly documentsChecked?: boolean;
  readonly cancel?: boolean;
  /** The member of a snapshot has its maintenance lock. */
  readonly mayLock?: boolean;
}

export const backupJournal = (directory: string): JobStore<JournalEntry> =>
  jobStore<JournalEntry>(directory, {
    idOf: ({ request }) => request.id,
    fileName: (id) => digestOf(id, 32),
    parse: (stored, path) => {
      // Skipping the file could start a restore a second time.
      if (stored === null) throw new Error(`${path} is damaged`);
      return { ...stored, job: stored.job && decode(backupJob, stored.job, 'job') };
    },
    serialize: reveal,
  });
