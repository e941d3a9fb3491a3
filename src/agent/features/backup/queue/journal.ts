/** The records of a member's backup jobs. A method may add fields for the steps of its own jobs. */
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
  /** Written before the job first acts, so it marks an interrupted one. The method decides on its value. */
  readonly sentAfter?: string;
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
