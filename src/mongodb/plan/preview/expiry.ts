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
  const { copies = [], window = Infinity } = policy.continuous ?? {};
  const main = { storage: policy.storage, window };
  // The main storage's retention also applies to the storages that the database has left.
  const destinationOf = (name: string | undefined): { readonly storage: string; readonly window: Millis } =>
    copies.find(({ storage }) => storage === name) ?? main;
  const destination = destinationOf(status.storage);
  const schedules = policy.schedules.filter(({ storage = main.storage }) => storage === destination.storage);
  const replacedAt = ({ name, cron, keep }: DesiredBackup['schedules'][number]): Millis => {
    let time = now;
    for (let count = later.filter((other) => other.spec.schedule === name).length; count < keep; count++)
      time = nextCronRun(cron, time);
    return time;
  };
  const own = policy.schedules.find(({ name }) => name === spec.schedule);
  if (own === undefined && !isAutomatic(spec.schedule)) return Infinity;
  if (!status.continuous) return own ? replacedAt(own) : Math.max(now, ...schedules.map(replacedAt));
  const nextRun = Math.min(
    ...schedules.flatMap(({ type, cron }) => (type === 'snapshot' ? nextCronRun(cron, now) : [])),
  );
  const laterTimes = later.flatMap((other) =>
    other.status?.continuous && destinationOf(other.status.storage) === destination
      ? timeOf(other.status.restoreTo)
      : [],
  );
  // The times between a snapshot and the next one stay restorable for a whole window.
  const leavesAt = Math.min(nextRun, ...laterTimes) + destination.window;
  // Retention does not trust the clock alone, and waits for a snapshot after that time.
  const isConfirmed =
    laterTimes.some((time) => time > leavesAt) ||
    all.some((other) => other.spec.schedule !== undefined && other.status?.finishedAt === undefined);
  return Math.max(own ? replacedAt(own) : now, leavesAt, isConfirmed ? now : nextRun);
}
