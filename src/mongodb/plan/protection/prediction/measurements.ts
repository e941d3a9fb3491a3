/** Collects what a database has measured for the predictions of one storage. */
import type { Millis } from '../../../../base/units.ts';
import type { Writes } from '../../../../protocol/archive.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { goodBackups } from '../backup/catalog/backups.ts';
import { progressOf } from '../backup/catalog/readBack.ts';
import { timeOf } from '../backup/catalog/restorePoints.ts';
import type { BackupRequest, DesiredBackup, WriteLog } from '../backup/types.ts';
import type { MeasuredRestore, MeasuredSnapshot, Measurements } from './predict.ts';
import { countedUntil, usualDay, writeLogsOf, writesBetween } from './writes.ts';

export const snapshotsOn = (input: PlannerInput, storage: string): readonly BackupRequest[] =>
  goodBackups(input).filter(
    ({ status }) => status.storage === storage && status.snapshot && !status.continues,
  );

/** A storage's recovery window; 0 if it has none. */
export function windowOn({ storage: main, continuous }: DesiredBackup, storage: string): Millis {
  const destination =
    storage === main ? continuous : continuous?.copies?.find((copy) => copy.storage === storage);
  return destination?.window ?? 0;
}

function measuredSnapshot({ status }: BackupRequest): MeasuredSnapshot {
  const { restoredBytes = 0, addedBytes = 0, lockedMillis = 0, holdMillis, method } = status.snapshot ?? {};
  const { spoolBytes = 0, overflowBytes = 0, uploadMillis } = status.snapshot ?? {};
  const millis = Math.max(0, timeOf(status.finishedAt) - timeOf(status.startedAt));
  return {
    takenAt: timeOf(status.restoreTo),
    millis,
    // A snapshot from before 0.8.0 has no recorded hold, and paused the checkpoints nearly throughout.
    holdMillis: holdMillis ?? (method === 'online' ? millis : lockedMillis),
    restoredBytes,
    addedBytes,
    upload:
      uploadMillis === undefined ? undefined : { bytes: spoolBytes - overflowBytes, millis: uploadMillis },
    downloadedBytes: status.proof?.downloadedBytes ?? 0,
  };
}

function measuredRestore({ observed }: PlannerInput, storage: string): MeasuredRestore | undefined {
  const { drills } = observed.backup ?? {};
  const { lastProven } = drills?.storages?.find((each) => each.storage === storage) ?? drills ?? {};
  if (lastProven?.restoredBytes === undefined || lastProven.storage !== storage) return undefined;
  const { recoveryMillis, restoredBytes, replay } = lastProven;
  return { millis: recoveryMillis, restoredBytes, replay };
}

function usualDays(logs: readonly WriteLog[] | undefined): readonly Writes[] | undefined {
  const days = logs?.map(usualDay);
  return days?.every((day) => day !== undefined) ? days : undefined;
}

export function measurementsOn(input: PlannerInput, storage: string): Measurements {
  const { backup } = input.desired;
  const stored = snapshotsOn(input, storage);
  const snapshots = stored.map(measuredSnapshot);
  const { at: listedAt = 0, totalBytes } = progressOf(stored) ?? {};
  const logs = backup && windowOn(backup, storage) > 0 ? writeLogsOf(input) : [];
  const takenAt = snapshots.at(-1)?.takenAt ?? 0;
  const counted = logs?.length ? logs : undefined;
  return {
    storage,
    snapshots,
    storedBytes: totalBytes && listedAt > timeOf(stored.at(-1)?.status.finishedAt) ? totalBytes : undefined,
    drill: measuredRestore(input, storage),
    later: counted && {
      until: Math.max(takenAt, Math.min(...counted.map(countedUntil))),
      writes: counted.map((log) => writesBetween(log, takenAt, countedUntil(log))),
    },
    usualDay: usualDays(logs),
  };
}
