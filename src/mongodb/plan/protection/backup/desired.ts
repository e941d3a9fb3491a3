import { hash } from '../../../../base/rng.ts';
import { MINUTE, SECOND } from '../../../../base/units.ts';
import type { BackupPolicy, MongoDBSpec } from '../../../../model/index.ts';
import type { ProofPolicy } from '../../../../model/kinds/proof.ts';
import { millisOf } from '../../../../model/schema/quantity.ts';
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

/** The schedule whose runs take a snapshot only if one is due, and else prove the oplog. No user's schedule can begin with "@". */
export const DAILY_SCHEDULE = '@daily';

/** The name of an automatic schedule on a copy, or on the main storage. */
export const scheduleOn = (schedule: string, copy: string | undefined): string =>
  copy === undefined ? schedule : `${schedule}/${copy}`;

export const isAutomatic = (schedule: string | undefined): boolean => schedule?.startsWith('@') === true;

/** The proof policy on one storage. A copy can have its own `readBackPeriod`. */
export function proofPolicyOn(
  proof: ProofPolicy | undefined,
  copies: readonly { readonly storage: string; readonly readBackPeriod?: string | undefined }[] | undefined,
  storage: string,
): ProofPolicy {
  const { readBackPeriod } = copies?.find((copy) => copy.storage === storage) ?? {};
  return { ...proof, ...(readBackPeriod && { readBackPeriod }) };
}

/**
 * Empty if a schedule takes snapshots to that storage, unless `maxRestoreTime` may need more. The names spread the runs over
 * the first six hours of the day.
 */
function dailySnapshot(
  { storage: main, schedules = [], maxRestoreTime }: BackupPolicy,
  database: string,
  copy?: string,
): DesiredBackup['schedules'] {
  const isScheduled = schedules.some(
    ({ type, storage = main }) => type === 'snapshot' && storage === (copy ?? main),
  );
  if (isScheduled && (copy !== undefined || maxRestoreTime === undefined)) return [];
  const minutes = hash(database + (copy ?? '')) % 360;
  const cron = `${minutes % 60} ${Math.floor(minutes / 60)} * * *`;
  const name = scheduleOn(DAILY_SCHEDULE, copy);
  return [{ name, cron, type: 'snapshot', keep: 1, ...(copy && { storage: copy }) }];
}

export function desiredBackup({ backup }: MongoDBSpec, name: string): { readonly backup?: DesiredBackup } {
  if (backup?.enabled !== true) return {};
  const {
    enabled: _,
    pitr,
    recoveryWindow,
    archiveInterval,
    copies: listed = [],
    schedules = [],
    ...policy
  } = backup;
  const oplogSpan = millisOf(pitr.oplogSpan, 10 * MINUTE);
  const window = millisOf(recoveryWindow, 0);
  const copies = listed.map((copy) => ({
    storage: copy.storage,
    window: millisOf(copy.recoveryWindow, window),
    ...(copy.readBackPeriod && { readBackPeriod: copy.readBackPeriod }),
  }));
  const daily = [undefined, ...copies].flatMap((copy) => dailySnapshot(backup, name, copy?.storage));
  const interval = millisOf(archiveInterval, 10 * SECOND);
  return {
    backup: {
      ...policy,
      schedules,
      pitr: pitr.enabled,
      oplogSpan,
      ...(window > 0 && {
        pitr: true,
        schedules: [...schedules, ...daily],
        continuous: { window, interval, ...(copies.length > 0 && { copies }) },
      }),
    },
  };
}
