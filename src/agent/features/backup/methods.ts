/** The list of backup methods. No other file of the agent imports PBM's folder. */
import { MemberArchive } from './archive/memberArchive.ts';
import { MemberComparison } from './comparison/memberComparison.ts';
import type { BackupMember, BackupMethod } from './method.ts';
import { MemberPbm } from './pbm/memberPbm.ts';
import { MemberSnapshots } from './snapshots/memberSnapshots.ts';

// The state that a method keeps in the database itself. Only PBM has any.
export {
  dropPbmCollections as dropBackupState,
  returnPbm as runExternalBackupCommand,
  runPbmCommand as runBackupDatabaseCommand,
} from './pbm/commands.ts';

/** The name of `BackupMember.directory`. It dates from the releases in which PBM was the only method. */
export const BACKUP_DIRECTORY = 'pbm';

export const backupMethods = (member: BackupMember): readonly BackupMethod[] => [
  new MemberSnapshots(member),
  new MemberArchive(member),
  new MemberComparison(member),
  new MemberPbm(member),
];
