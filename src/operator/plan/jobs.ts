/** Decides how long a Restore or an Operation waits for its preconditions, and when it must no longer start. */

import { pointOf } from '../../base/oplogPosition.ts';
import { valueOr } from '../../base/result.ts';
import { formatDuration, MINUTE, type Millis, SECOND } from '../../base/units.ts';
import { DEFAULT_CUTOVER_TIMEOUT } from '../../model/kinds/migration.ts';
import { RESTORE_DEFAULTS } from '../../model/kinds/restore.ts';
import { type Loose, listAt, textAt } from '../../model/schema/paths.ts';
import { parseDuration } from '../../model/schema/quantity.ts';
import type { KubeObject } from './objects.ts';

/** The longest `archiveInterval`. An earlier time that cannot be restored now never will be. */
const ARCHIVE_DELAY: Millis = 10 * MINUTE;
/** A job that waited gets at least this much of its limit, so that the control plane can begin it. */
const LEAST_REMAINDER: Millis = 30 * SECOND;
/** An Operation without a limit of its own was not meant for a database that is created this much later. */
const DATABASE_WAIT: Millis = 30 * MINUTE;

const createdAt = ({ metadata }: KubeObject): Millis => Date.parse(metadata.creationTimestamp);
const isCutover = ({ kind, spec }: KubeObject): boolean =>
  kind === 'Operation' && spec?.['type'] === 'Cutover';

/** Backups and drills change no database. */
export const changesDatabase = ({ kind }: KubeObject): boolean => kind === 'Restore' || kind === 'Operation';

function limitOf(job: KubeObject): { readonly field: string; readonly millis: Millis } | undefined {
  if (job.kind !== 'Restore' && !isCutover(job)) return undefined;
  const [field, standard] = isCutover(job)
    ? ['timeout', `${DEFAULT_CUTOVER_TIMEOUT / SECOND}s`]
    : ['startWithin', RESTORE_DEFAULTS.startWithin];
  return { field, millis: valueOr(parseDuration(textAt(job.spec, field) ?? standard), 0) };
}

/** The database that the job has seen is gone. Another one of its name may have other data. */
export const hasLostDatabase = ({ status }: KubeObject, database: KubeObject | undefined): boolean =>
  status?.['databaseUid'] !== undefined && status['databaseUid'] !== database?.metadata.uid;

/** Why a job that has not begun must not begin any more. */
export function whyObsolete(
  job: KubeObject,
  database: KubeObject | undefined,
  now: Millis,
): string | undefined {
  const name = `MongoDB ${textAt(job.spec, 'mongodbResourceRef', 'name')}`;
  if (hasLostDatabase(job, database)) return `${name} was deleted`;
  if (job.status?.['submittedGeneration'] !== undefined) return undefined;
  const limit = limitOf(job);
  if (limit === undefined)
    return database && createdAt(database) - createdAt(job) > DATABASE_WAIT
      ? `${name} was created long after this ${job.kind}`
      : undefined;
  if (now - createdAt(job) <= limit.millis) return undefined;
  const reason = job.status?.message ? ` (${job.status.message})` : '';
  return `expired: it could not start within ${formatDuration(limit.millis)}${reason}`;
}

/** The field with what is left of the job's limit, because the control plane counts from the submission. */
export function remainingLimit(job: KubeObject, now: Millis): Loose {
  const limit = limitOf(job);
  const waited = now - createdAt(job);
  if (limit === undefined || limit.millis <= LEAST_REMAINDER || waited < LEAST_REMAINDER) return {};
  return { [limit.field]: `${Math.round(Math.max(limit.millis - waited, LEAST_REMAINDER) / SECOND)}s` };
}

/** Why a Cutover is not submitted yet. The control plane would refuse it for good. */
export function cutoverObstacle(job: KubeObject, database: KubeObject | undefined): string | undefined {
  if (!isCutover(job) || job.spec?.['force'] === true || database?.spec?.['migration'] === undefined)
    return undefined;
  const stage = textAt(database.status, 'migration', 'stage') ?? 'Preparing';
  return ['Preparing', 'Copying', 'Verifying'].includes(stage)
    ? `Waiting until the copy has been verified; the migration is ${stage}`
    : undefined;
}

interface Surroundings {
  readonly database: KubeObject | undefined;
  /** The resource that `spec.backup` names. */
  readonly backup: KubeObject | undefined;
  /** The BackupStorage of the database. */
  readonly storage: KubeObject | undefined;
}

/** Whether the control plane may accept a Restore later that it has refused now. */
export function mayBeEarly(job: KubeObject, { database, backup, storage }: Surroundings): boolean {
  if (job.kind !== 'Restore') return false;
  const { phase = 'Pending', runningGeneration } = database?.status ?? {};
  const isBeingCreated = phase === 'Pending' && runningGeneration === undefined;
  const point = pointOf({
    pointInTime: textAt(job.spec, 'pointInTime'),
    oplogPosition: textAt(job.spec, 'oplogPosition'),
  });
  const isRecent = (point?.time ?? 0) > createdAt(job) - ARCHIVE_DELAY;
  const name = textAt(job.spec, 'backup');
  const isListed = listAt(storage?.status, 'contents').some((entry) => textAt(entry, 'name') === name);
  return isBeingCreated || isRecent || (name !== undefined && backup === undefined && !isListed);
}
