/** Warns about data that is stored unencrypted on a storage with a password. */
import { notEncryptedText } from '../../../../../model/kinds/snapshotRules.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { BackupRequest } from '../types.ts';
import { backupsOf, isSnapshot, isUnfinished, storageNameOf, storageOf } from './backups.ts';

const isExposed = (input: PlannerInput, backup: BackupRequest): boolean =>
  !isSnapshot(backup) &&
  (isUnfinished(backup.status) || backup.status.state === 'Succeeded') &&
  storageOf(input, storageNameOf(input, backup))?.encrypted === true;

/** For the status of a Backup. */
export const backupEncryptionWarnings = (input: PlannerInput, backup: BackupRequest): readonly string[] =>
  isExposed(input, backup)
    ? [notEncryptedText(storageNameOf(input, backup), `this ${backup.spec.type} backup`)]
    : [];

/** For the status of the database, one for each storage. */
export function encryptionWarnings(input: PlannerInput): readonly string[] {
  const policy = input.desired.backup;
  return [...(input.observed.backup?.storages ?? [])].flatMap(([name, { encrypted }]) => {
    const schedules = (policy?.schedules ?? []).filter(
      ({ type, storage = policy?.storage }) => type !== 'snapshot' && storage === name,
    );
    const backups = backupsOf(input).filter(
      (backup) =>
        isExposed(input, backup) &&
        storageNameOf(input, backup) === name &&
        schedules.every((schedule) => schedule.name !== backup.spec.schedule),
    );
    const exposed = [
      ...(policy?.pitr && !policy.continuous && policy.storage === name ? ['the oplog'] : []),
      ...schedules.map((schedule) => `the ${schedule.type} backups of schedule ${schedule.name}`),
      ...backups.slice(-1).map((backup) => `${backup.spec.type} backup ${backup.name}`),
      ...(backups.length > 1 ? [`${backups.length - 1} more`] : []),
    ];
    return encrypted && exposed.length > 0 ? notEncryptedText(name, exposed.join(' or ')) : [];
  });
}
