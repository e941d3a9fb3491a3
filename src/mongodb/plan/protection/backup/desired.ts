import { valueOr } from '../../../../base/result.ts';
import { hash } from '../../../../base/rng.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { BackupPolicy, MongoDBSpec } from '../../../../model/index.ts';
import { parseDuration } from '../../../../model/schema/quantity.ts';
import type { DesiredBackup } from './types.ts';

/** On a MongoDB that is being deleted: its backups stay. */
export const KEEP_BACKUPS_ANNOTATION = 'belay.dev/keep-backups';

/** On a MongoDB that is being deleted: its members stay until their last writes are archived. */
export const AWAIT_ARCHIVE_ANNOTATION = 'belay.dev/await-archive';

export const keepsBackups = (
  annotations: Readonly<Record<string, string>> = {},
): { readonly keepBackups?: true; readonly awaitsArchive?: true } => ({
  ...(annotations[KEEP_BACKUPS_ANNOTATION] !== undefined && { keepBackups: true }),
  ...(annotations[AWAIT_ARCHIVE_ANNOTATION] !== undefined && { awaitsArchive: true }),
});

/** The snapshots of a recovery window, if no schedule takes any. No user's schedule can have this name. */
export const DAILY_SCHEDULE = '@daily';

export const millisOf = (text: string | undefined, otherwise: Millis = 0): Millis =>
  valueOr(parseDuration(text ?? ''), otherwise);

/** The name spreads the databases over the first six hours of the day. */
function withDailySnapshot(
  { storage: main, schedules }: BackupPolicy,
  name: string,
): BackupPolicy['schedules'] {
  if (schedules.some(({ type, storage = main }) => type === 'snapshot' && storage === main)) return schedules;
  const minutes = hash(name) % 360;
  const cron = `${minutes % 60} ${Math.floor(minutes / 60)} * * *`;
  return [...schedules, { name: DAILY_SCHEDULE, cron, type: 'snapshot', keep: 1 }];
}

export function desiredBackup({ backup }: MongoDBSpec, name: string): { readonly backup?: DesiredBackup } {
  if (backup?.enabled !== true) return {};
  const { enabled: _, pitr, recoveryWindow, archiveInterval, ...policy } = backup;
  const oplogSpan = millisOf(pitr.oplogSpan, 10 * MINUTE);
  const window = millisOf(recoveryWindow, 0);
  return {
    backup: {
      ...policy,
      pitr: pitr.enabled,
      oplogSpan,
      ...(window > 0 && {
        pitr: true,
        schedules: withDailySnapshot(backup, name),
        continuous: { window, interval: millisOf(archiveInterval, 10 * SECOND) },
      }),
    },
  };
}
