/** What the result of a restore says about its backup. */
import { type Millis, SECOND } from '../../../../base/units.ts';
import type { Restore } from '../../../../model/kinds/backup.ts';
import { timeOf } from './catalog.ts';
import type { ReplayLimit } from './types.ts';

/**
 * The errors that the same files would cause on any host. PBM reports only text. An unlisted error, such as a time limit, a
 * full disk or a broken connection, marks no backup.
 */
const BAD_CONTENTS = [
  /is missing or damaged|does not match the (source|saved oplog)|deleted and inserted again|which PBM cannot load/,
  /E11000|invalid BSONSize|crc mismatch/i,
  /\((BadValue|BSONObjectTooLarge|CannotCreateIndex|DocumentValidationFailure|DuplicateKey|ImmutableField|InvalidOptions|Location17419|NamespaceExists|NamespaceNotFound|TypeMismatch|UpdateOperationFailed)\)/,
];
/** These outweigh the errors above, which may be their consequence. */
const OTHER_CAUSES = [
  // A damaged oplog chunk ends the range instead, and a backup without its metadata is Missing.
  /pbmPitr\/\S+ is missing|\.pbm\.json is missing|another release of PBM/,
  /could not (take a|check the) safety backup/,
  /no space left|quota exceeded|out of memory|cannot allocate|too many open files|input\/output error/i,
  /timed out|i\/o timeout|deadline exceeded|connection (reset|refused)|no progress|stopped responding/i,
];

/** A rollback reads another backup. */
const ownPart = (failure = ''): string => failure.split(/; (?:the rollback|warning:) /)[0] ?? '';
const hasOtherCause = (failure?: string): boolean =>
  OTHER_CAUSES.some((cause) => cause.test(ownPart(failure)));

export const showsBadContents = (failure?: string): boolean =>
  BAD_CONTENTS.some((error) => error.test(ownPart(failure))) && !hasOtherCause(failure);

/** These come from the backup's own files. Any other error may come from the oplog after it, also in a later index build or check. */
const IN_BACKUP = [
  /is missing or damaged|deleted and inserted again|which PBM cannot load|mongorestore/,
  /^(?!.*replay chunk).*(invalid BSONSize|crc mismatch)/is,
];

/**
 * For a restore to `time` that failed on its contents, the last time that may still restore. Null if the fault is in the backup
 * itself, whose data is as of `restoreTo`.
 */
export function lastReplayable(failure: string | undefined, time: Millis, restoreTo: Millis): Millis | null {
  const text = ownPart(failure);
  if (time === 0 || IN_BACKUP.some((error) => error.test(text))) return null;
  const entry = timeOf(/\(document omitted\) on .*? at (\d{4}-\S+Z)/.exec(text)?.[1]) || time;
  return entry < restoreTo ? null : (Math.floor(Math.min(entry, time) / SECOND) - 1) * SECOND;
}

export interface RestoreResult {
  readonly name: string;
  readonly spec: Pick<Restore['spec'], 'namespaces' | 'skipChecks'>;
  /** Its point in time; 0 without one. */
  readonly time: Millis;
  /** That of its backup. */
  readonly restoreTo: Millis;
  readonly status: Partial<NonNullable<Restore['status']>>;
}

const isFullTest = ({ namespaces, skipChecks }: RestoreResult['spec']): boolean =>
  namespaces.length === 0 && !skipChecks;

const failedOnContents = ({ spec, status }: Pick<RestoreResult, 'spec' | 'status'>): boolean =>
  isFullTest(spec) && status.state === 'Failed' && showsBadContents(status.message);

/** `next` is the best other backup. An unknown error may be due to the contents too, although it marks no backup. */
export function adviceAfter(restore: Omit<RestoreResult, 'name'>, next: string | undefined): string | null {
  const { state, message } = restore.status;
  if (failedOnContents(restore)) {
    if (lastReplayable(message, restore.time, restore.restoreTo) !== null)
      return `restore to an earlier time or without a time${next ? `, or try backup ${next}` : ''}`;
    return next ? `restore from backup ${next} instead` : 'no other backup can replace this one';
  }
  const loading = /could not (restore the data|prepare the data|load the snapshot|check the result)/.test(
    ownPart(message),
  );
  return next && state === 'Failed' && loading && !hasOtherCause(message)
    ? `if it fails in this way again, restore from backup ${next}`
    : null;
}

/** Kept in an annotation of the Backup, so that it outlives the Restores. */
export interface RestoreMark {
  /** When the restore ended that last changed the mark. */
  readonly at: Millis;
  readonly failure?: { readonly message: string; readonly time: Millis } | undefined;
  readonly replayLimit?: ReplayLimit | undefined;
}

/** A restore that succeeds to the same or a later time removes the failure. */
export function markAfter(
  before: RestoreMark | undefined,
  restores: readonly RestoreResult[],
): RestoreMark | undefined {
  const endOf = ({ status }: RestoreResult): Millis => timeOf(status.finishedAt);
  return restores
    .filter((restore) => isFullTest(restore.spec) && endOf(restore) > (before?.at ?? 0))
    .sort((a, b) => endOf(a) - endOf(b))
    .reduce<RestoreMark | undefined>((mark, restore) => {
      const [{ name, time, restoreTo, status }, at] = [restore, endOf(restore)];
      const [cause] = (status.message ?? '').split('; ');
      const { failure, replayLimit } = mark ?? {};
      if (!failedOnContents(restore))
        return failure && status.state === 'Succeeded' && time >= failure.time ? { at, replayLimit } : mark;
      const message = `restore ${name} failed: ${cause}`;
      const until = lastReplayable(status.message, time, restoreTo);
      if (until === null) return { at, failure: { message, time }, replayLimit };
      return replayLimit && replayLimit.until <= until
        ? mark
        : { at, failure, replayLimit: { until, message } };
    }, before);
}
