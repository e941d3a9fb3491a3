/** What the result of a restore says about its backup. */
import type { Millis } from '../../../../base/units.ts';
import type { Restore } from '../../../../model/kinds/backup.ts';
import { timeOf } from './catalog.ts';

/**
 * The errors that the same files would cause on any host. PBM reports only text. An unlisted error, such as a time limit, a
 * full disk or a broken connection, marks no backup.
 */
const BAD_CONTENTS = [
  /is missing or damaged|does not match the (source|saved oplog)|deleted and inserted again/,
  /E11000|invalid BSONSize|crc mismatch/i,
  /\((BadValue|BSONObjectTooLarge|CannotCreateIndex|DocumentValidationFailure|DuplicateKey|ImmutableField|InvalidOptions|NamespaceExists|NamespaceNotFound|TypeMismatch|UpdateOperationFailed)\)/,
];
/** A damaged oplog chunk ends the range instead, and a backup without its metadata is Missing. */
const OTHER_CAUSES = /pbmPitr\/\S+ is missing|\.pbm\.json is missing|another release of PBM/;

export function showsBadContents(failure = ''): boolean {
  // A rollback reads another backup.
  const [own = ''] = failure.split(/; (?:the rollback|warning:) /);
  return BAD_CONTENTS.some((error) => error.test(own)) && !OTHER_CAUSES.test(own);
}

export interface RestoreResult {
  readonly name: string;
  readonly spec: Pick<Restore['spec'], 'namespaces' | 'skipChecks'>;
  /** Its point in time; 0 without one. */
  readonly time: Millis;
  readonly status: Partial<NonNullable<Restore['status']>>;
}

const isFullTest = ({ namespaces, skipChecks }: RestoreResult['spec']): boolean =>
  namespaces.length === 0 && !skipChecks;

export const marksBackup = ({ spec, status }: Pick<RestoreResult, 'spec' | 'status'>): boolean =>
  isFullTest(spec) && status.state === 'Failed' && showsBadContents(status.message);

/** Kept in an annotation of the Backup, so that it outlives the Restores. */
export interface RestoreMark {
  /** When the restore ended that set or removed the failure. */
  readonly at: Millis;
  readonly failure?: { readonly message: string; readonly time: Millis };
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
    .reduce((mark, restore) => {
      const [{ name, time, status }, at] = [restore, endOf(restore)];
      const [cause] = (status.message ?? '').split('; ');
      if (marksBackup(restore)) return { at, failure: { message: `restore ${name} failed: ${cause}`, time } };
      return mark?.failure && status.state === 'Succeeded' && time >= mark.failure.time ? { at } : mark;
    }, before);
}
