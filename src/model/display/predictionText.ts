/** What a prediction says about the time and the cost of backups. */
import { formatBytes, formatDuration, HOUR, type Millis } from '../../base/units.ts';
import type { Prediction } from '../kinds/prediction.ts';
import type { StorageUsage } from '../kinds/storageUsage.ts';

/** The predicted time of a restore to a point. It changes all the time, so the status leaves it to its readers. */
export function restoreMillisAt({ restore }: Pick<Prediction, 'restore'>, time: Millis): Millis {
  const { snapshotMillis, replayMillis = 0, millisPerHour } = restore;
  const [from, countedUntil] = [Date.parse(restore.from), Date.parse(restore.countedUntil ?? restore.from)];
  const countedShare = time <= from ? 0 : Math.min(1, (time - from) / (countedUntil - from));
  const laterHours = Math.max(0, time - countedUntil) / HOUR;
  return Math.round(snapshotMillis + countedShare * replayMillis + laterHours * millisPerHour);
}

export const snapshotText = ({ snapshotMillis, holdMillis }: Prediction): string =>
  `${formatDuration(snapshotMillis)}, with a hold of ${formatDuration(holdMillis)}`;

export const restoreText = (prediction: Prediction, now: Millis): string =>
  formatDuration(restoreMillisAt(prediction, now)) +
  (prediction.restore.measuredBy === 'Drill' ? '' : ' (a guess until a drill has run)');

export const NOT_KNOWN_YET = 'not known yet; it needs three days of writes, and regular snapshots';

export const monthlyText = ({ monthly }: Prediction): string =>
  monthly === undefined
    ? NOT_KNOWN_YET
    : `${formatBytes(monthly.storedBytes)} stored, ${formatBytes(monthly.uploadedBytes)} uploaded, ${formatBytes(monthly.downloadedBytes)} downloaded`;

/** Compares the monthly bytes with those of a snapshot each night. Undefined if Belay takes one each night anyway. */
export function savingText({ monthly, nightly }: Prediction): string | undefined {
  if (monthly === undefined || nightly === undefined) return undefined;
  const compared = (field: keyof typeof monthly): string => {
    const percent = Math.round(100 * (monthly[field] / Math.max(1, nightly[field]) - 1));
    return `${Math.abs(percent)} % ${percent > 0 ? 'more' : 'less'}`;
  };
  return `${compared('storedBytes')} stored, ${compared('uploadedBytes')} uploaded and ${compared('downloadedBytes')} downloaded than with a snapshot each night`;
}

export const usageText = ({ bytes, dailyGrowthBytes: growth }: StorageUsage): string =>
  growth === undefined
    ? formatBytes(bytes)
    : `${formatBytes(bytes)}, ${growth < 0 ? 'shrinking' : 'growing'} by ${formatBytes(Math.abs(growth))} a day`;
