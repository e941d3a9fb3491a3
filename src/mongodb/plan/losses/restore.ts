/** What a restore or a clone lacks, compared with its source. */
import type { Loss } from '../../../base/lossKinds.ts';
import { formatMoment } from '../../../base/units.ts';
import { backupFailureOf } from '../../../model/display/protection.ts';
import { missingProtection, type Protection } from '../../../model/kinds/protection.ts';
import { windowOf } from '../../../model/kinds/recoveryWindow.ts';
import { type Candidate, reachOf } from '../protection/backup/catalog/selection.ts';
import { archiveFailureOf, type Database } from './objects.ts';

/**
 * What the members say about the writes after a backup's range. `uploading`: they are on their way to the storage. `unarchived`: no
 * member is uploading them. `unknown`: a member may be running, but none can tell. `stopped`: no member is running.
 */
export type LaterWrites = 'none' | 'uploading' | 'unarchived' | 'unknown' | 'stopped';

export interface LatestRestore {
  readonly backup: Candidate;
  /** The database that has continued after the backup. */
  readonly source: Database;
  readonly later: LaterWrites;
  /** The user has named the backup. */
  readonly isNamed: boolean;
}

/** Whether the database should have its latest writes on the storage. PBM is late by design, so only its failures count. */
function promisesLatest(source: Database): boolean {
  const { backup } = source.spec;
  const isFailing = backupFailureOf(source.status?.conditions) !== undefined;
  return (
    windowOf(source.spec) !== undefined || (backup?.enabled === true && backup.pitr.enabled && isFailing)
  );
}

function causeOf({ backup: { status }, source, later }: LatestRestore): string {
  if (later === 'uploading') return `they have not reached BackupStorage ${status.storage}`;
  if (later === 'stopped') return 'its members are not running';
  const known =
    status.rangeEndReason ?? archiveFailureOf(source) ?? backupFailureOf(source.status?.conditions)?.message;
  if (known !== undefined) return known;
  if (!status.continuous) return 'no backup has them';
  return later === 'unknown' ? 'no member confirms that they are archived' : 'they cannot be uploaded';
}

export const withoutLaterWrites = ({ name, status: { latest } }: Candidate): string =>
  `to restore without them, specify ${latest ? `the oplog position ${latest.position}` : `the backup ${name}`}`;

export function latestLosses(restore: LatestRestore): readonly Loss[] {
  const { backup, source, later, isNamed } = restore;
  if (later === 'none') return [];
  const { continuous, rangeEndReason, source: origin } = backup.status;
  const canGrow = continuous && rangeEndReason === undefined && origin?.uid === source.metadata.uid;
  // A suspension ends with an upload.
  if (canGrow && later === 'stopped' && source.status?.phase === 'Suspended') return [];
  const isExpected = later === 'stopped' || (later === 'unknown' && !promisesLatest(source));
  const writes = `${later === 'unknown' || later === 'stopped' ? 'any' : 'the'} writes to ${source.metadata.name}`;
  return [
    {
      kind: 'writes',
      description: `${writes} after ${formatMoment(reachOf(backup))}, because ${causeOf(restore)}`,
      // The end of a range that has ended is as good as a time, if the user has named its backup.
      intended: isExpected || (isNamed && !canGrow),
      remedy: `repeat the request when they are archived; ${withoutLaterWrites(backup)}`,
    },
  ];
}

export interface Copy {
  readonly source: { readonly name: string; readonly protection: Protection };
  readonly target: { readonly name: string; readonly protection: Protection };
  /** The field `allowLessProtection` of the request. */
  readonly path: string;
}

export function copyLosses({ source, target, path }: Copy): readonly Loss[] {
  const changes = missingProtection(source.protection, target.protection);
  if (changes.length === 0) return [];
  return [
    {
      kind: 'protection',
      description: `protection, because ${target.name} is less protected than ${source.name}, whose data it would get`,
      intended: false,
      path,
      remedy: `${changes.join(', and ')} in MongoDB ${target.name}, or set allowLessProtection (--allow-less-protection)`,
    },
  ];
}
