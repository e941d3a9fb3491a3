/** Whether a database can be restored, and until when. The CLI and the console show it at a glance. */
import type { MongoDBStatus } from '../kinds/mongodbStatus.ts';
import { isProblem } from './summary.ts';

export const PROTECTION_LABELS = ['Proven', 'Partly proven', 'Not proven', 'Not protected'] as const;

export interface Protection {
  readonly label: (typeof PROTECTION_LABELS)[number];
  /** The latest restorable time. Null while the backups fail, because a restore may then fail too. */
  readonly until: string | null;
  readonly message: string;
}

/** BackupReady is False with these reasons although nothing has failed. */
const STARTING: readonly string[] = ['Starting', 'WaitingForBase'];

/** The condition BackupReady, if it shows a failure. */
export const backupFailureOf = (
  conditions: MongoDBStatus['conditions'] = [],
): MongoDBStatus['conditions'][number] | undefined =>
  conditions.find(
    (each) => each.type === 'BackupReady' && isProblem(each) && !STARTING.includes(each.reason),
  );

/** The time of the newest backup or, after nights without a snapshot, the time until which its oplog is proven. */
export const lastBackupTime = ({ backup }: Partial<MongoDBStatus>): string | undefined =>
  backup?.lastSuccessful?.provenUntil ?? backup?.lastSuccessful?.restoreTo;

const unprotected = (message: string): Protection => ({ label: 'Not protected', until: null, message });

/** Whether a proof or a drill vouches for the newest backup. */
export function evidenceOf({ backup, drills }: Partial<MongoDBStatus>): Omit<Protection, 'until'> {
  const proof = backup?.proof;
  if (proof?.state === 'Proven') return { label: 'Proven', message: `${proof.backup}: ${proof.message}` };
  const drilled = drills?.lastFailed ? undefined : drills?.lastProven?.backup;
  if (drilled !== undefined && drilled === backup?.lastSuccessful?.name)
    return { label: 'Proven', message: `a drill has restored ${drilled}` };
  if (proof === undefined) return { label: 'Not proven', message: 'no drill has restored the newest backup' };
  if (proof.meanwhile === 'Proven')
    return {
      label: 'Proven',
      message: `${proof.lastProven?.backup} is proven; ${proof.backup}: ${proof.message}`,
    };
  const label = (proof.meanwhile ?? proof.state) === 'Partial' ? 'Partly proven' : 'Not proven';
  return { label, message: `${proof.backup}: ${proof.message}` };
}

export function protectionOf(status: Partial<MongoDBStatus> = {}): Protection {
  const { backup, conditions = [] } = status;
  if (backup === undefined) return unprotected('backups are not configured');
  const failure = backupFailureOf(conditions);
  if (failure) return unprotected(failure.message);
  const withoutBase = status.problems?.find(({ code }) => code === 'ArchiveWithoutBase');
  // After a recovery, a continuation can be the only backup.
  if (backup.lastSuccessful === undefined && backup.latestPosition === undefined)
    return unprotected('it has no usable backup');
  if (withoutBase !== undefined) return unprotected(withoutBase.message);
  const times = [backup.lastSuccessful?.restoreTo ?? [], backup.restorable.map(({ to }) => to)].flat();
  const until = times.toSorted((a, b) => Date.parse(a) - Date.parse(b)).at(-1) ?? null;
  return { ...evidenceOf(status), until };
}

/** The text that follows the times of a restorable range. */
export const rangeNote = ({
  endReason,
  cloneOnly,
}: NonNullable<MongoDBStatus['backup']>['restorable'][number]): string =>
  `${cloneOnly ? ', only as a clone' : ''}${endReason ? `; then ${endReason}` : ''}`;
