/** What stands in for `status.problems` in a status of Belay 0.4.0 or earlier. */
import type { AlertType } from '../kinds/alertTypes.ts';
import type { MongoDBStatus } from '../kinds/mongodbStatus.ts';

/** Whether a warning repeats a risk that the operator reported. */
export const isReleasedRiskWarning = (warning: string): boolean =>
  /^(data is at risk|placement): /.test(warning);

/** The alert about the oplog archive, if any. When the storage's check failed too, the condition had that reason. */
export function releasedArchiveAlerts({ conditions, backup }: Partial<MongoDBStatus>): readonly AlertType[] {
  const reason = conditions?.find(({ type }) => type === 'BackupReady')?.reason ?? '';
  if (reason === 'ArchiveBehind' || reason === 'ArchiveOplogRunningOut') return [reason];
  return reason.startsWith('Storage') && backup?.pitr === 'Starting' ? ['ArchiveBehind'] : [];
}
