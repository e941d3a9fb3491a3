/** When retention is expected to delete a backup, if the schedules keep running. */

import type { Millis } from '../../../base/units.ts';
import { usesFilesOf } from '../../../model/kinds/backup.ts';
import { nextCronRun } from '../core/windows.ts';
import { timeOf } from '../protection/backup/catalog/restorePoints.ts';
import { isAutomatic, millisOf } from '../protection/backup/desired.ts';
import type { BackupRequest, DesiredBackup } from '../protection/backup/types.ts';

interface Listed {
  readonly spec: Pick<BackupRequest['spec'], 'schedule' | 'expireAfter'>;
  readonly status?: BackupRequest['status'] | undefined;
}

/**
 * Infinite for a backup that stays until somebody deletes it. `all` are the Backups of its database. Retention waits longer
 * while a restore or a proof needs the backup.
 */
export function expectedExpiry(
  backup: Listed,
  all: readonly Listed[],
  policy: DesiredBackup | undefined,
  now: Millis,
): Millis {
  const users = [backup, ...all.filter(({ status }) => usesFilesOf(status, backup.status))];
  return Math.max(...users.map((each) => ownExpiry(each, all, policy, now)));
}

function ownExpiry(
  { spec, status = {} }: Listed,
  all: readonly Listed[],
  policy: DesiredBackup | undefined,
  now: Millis,
): Millis {
  if (spec.schedule === undefined) return timeOf(status.finishedAt) + millisOf(spec.expireAfter, Infinity);
  if (policy === undefined) return Infinity;
  const later = all.filter(
    (other) =>
      other.spec.schedule !== undefined &&
      other.status?.state === 'Succeeded' &&
      other.status.continues === undefined &&
      timeOf(other.status.restoreTo) > timeOf(status.restoreTo),
  );
  const schedules = policy.schedules.filter(({ storage = policy.storage }) => storage === status.storage);
  const replacedAt = ({ name, cron, keep }: DesiredBackup['schedules'][number]): Millis => {
    let time = now;
    for (let count = later.filter((other) => other.spec.schedule === name).length; count < keep; count++)
      time = nextCronRun(cron, time);
    return time;
  };
  const own = policy.schedules.find(({ name }) => name === spec.schedule);
  if (own === undefined && !isAutomatic(spec.schedule)) return Infinity;
  if (!status.continuous) return own ? replacedAt(own) : Math.max(now, ...schedules.map(replacedAt));
  const { copies = [], window = Infinity } = policy.continuous ?? {};
  // The times between a snapshot and the next one stay restorable for a whole window.
  const successorAt = Math.min(
    ...later.flatMap((other) =>
      other.status?.continuous && other.status.storage === status.storage
        ? timeOf(other.status.restoreTo)
        : [],
    ),
    ...schedules.flatMap(({ type, cron }) => (type === 'snapshot' ? nextCronRun(cron, now) : [])),
  );
  const kept = copies.find(({ storage }) => storage === status.storage)?.window ?? window;
  return Math.max(own ? replacedAt(own) : now, successorAt + kept);
}
