/** The database's Backup objects, and what can be restored from them. */
import type { Millis } from '../../../base/units.ts';
import type { PbmRange } from '../../../protocol/pbm.ts';
import type { PlannerInput } from '../planner.ts';
import { inventoryOf } from './goals.ts';
import { backupState } from './state.ts';
import type { BackupRequest, BackupStatus, ObservedStorage } from './types.ts';

/** `spec.schedule` of an automatic base backup. No user's schedule can have this name. */
export const BASE_SCHEDULE = '@base';

export const isUnfinished = ({ state }: Partial<BackupStatus>): boolean =>
  state === undefined || state === 'Waiting' || state === 'Running';

/** It succeeded, whether or not its files still exist. */
export const wasCompleted = ({ state }: Partial<BackupStatus>): boolean =>
  state === 'Succeeded' || state === 'Missing';

export const timeOf = (text: string | undefined): Millis => (text === undefined ? 0 : Date.parse(text));
export const timeText = (time: Millis): string => new Date(time).toISOString();

export const storageOf = (
  { observed }: PlannerInput,
  name: string | undefined,
): ObservedStorage | undefined => observed.backup?.storages.get(name ?? '');

export const storageNameOf = ({ desired }: PlannerInput, { spec, status }: BackupRequest): string =>
  status.storage ?? spec.storage ?? desired.backup?.storage ?? '';

/** Applies the result of a storage check. Files can come back, as when a volume is mounted again. */
export function withPresence(status: Partial<BackupStatus>, missing: boolean): Partial<BackupStatus> {
  if (!wasCompleted(status)) return status;
  return missing
    ? { ...status, state: 'Missing', message: `its files are no longer at ${status.destination}` }
    : { ...status, state: 'Succeeded', message: `stored at ${status.destination}` };
}

const cache = new WeakMap<PlannerInput, readonly BackupRequest[]>();

/** Oldest first, with the results and storage checks that the objects do not show yet. */
export function backupsOf(input: PlannerInput): readonly BackupRequest[] {
  const backups =
    cache.get(input) ??
    (input.observed.backup?.backups ?? []).map((backup) => {
      const status =
        backupState(input.state).ended.find(({ uid }) => uid === backup.uid)?.status ?? backup.status;
      const missing = storageOf(input, status.storage)?.missing.includes(backup.uid) === true;
      return { ...backup, status: withPresence(status, missing) };
    });
  cache.set(input, backups);
  return backups;
}

export const unfinishedBackups = (input: PlannerInput): readonly BackupRequest[] =>
  backupsOf(input).filter(({ status }) => isUnfinished(status));

/** Restorable backups, oldest data first. */
export const goodBackups = (input: PlannerInput): readonly BackupRequest[] =>
  backupsOf(input)
    .filter(({ status, deleting }) => status.state === 'Succeeded' && !deleting)
    .sort((a, b) => timeOf(a.status.restoreTo) - timeOf(b.status.restoreTo));

/** Oplog is saved only to the main storage. */
export const mainBackups = (input: PlannerInput): readonly BackupRequest[] =>
  goodBackups(input).filter(({ status }) => status.storage === input.desired.backup?.storage);

export function hasBase(input: PlannerInput): boolean {
  const { base } = backupState(input.state);
  return base !== null && mainBackups(input).some(({ status }) => timeOf(status.startedAt) >= base.since);
}

/** The end of the oplog that follows a backup. Keeps the last known value while PBM cannot report it. */
export function restorableUntil(input: PlannerInput, { status }: BackupRequest): Millis | null {
  if (status.state !== 'Succeeded') return null;
  const inventory = inventoryOf(input);
  const { applied, job } = backupState(input.state);
  const current =
    applied !== null && applied.config.storage === status.storage && job?.task.kind !== 'configure';
  if (inventory === null || !current)
    return status.restorableUntil === undefined ? null : timeOf(status.restorableUntil);
  const from = timeOf(status.restoreTo);
  return inventory.pitr.ranges.find(({ start, end }) => start <= from && from < end)?.end ?? null;
}

export function restorableRanges(input: PlannerInput): readonly PbmRange[] {
  const ranges: { start: Millis; end: Millis }[] = [];
  for (const backup of goodBackups(input)) {
    const start = timeOf(backup.status.restoreTo);
    const end = restorableUntil(input, backup);
    if (end === null) continue;
    const last = ranges.at(-1);
    if (last !== undefined && start <= last.end) last.end = Math.max(last.end, end);
    else ranges.push({ start, end });
  }
  return ranges;
}
