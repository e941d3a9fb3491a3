/** Chooses among the backups that were found in a storage. */
import { err, ok, type Result } from '../../../../base/result.ts';
import type { StorageSource } from '../../../../model/kinds/storageSource.ts';
import { type Candidate, latestTimeOf, selectBackup } from './selection.ts';

const distinct = (values: readonly (string | undefined)[]): readonly string[] =>
  [...new Set(values.flatMap((value) => value ?? []))].sort();

/** Without a backup or a time, this is the latest state that can be restored. It never guesses between two databases. */
export function selectInStorage<T extends Candidate>(
  all: readonly T[],
  { storage, database, directory, backup, pointInTime }: StorageSource & { readonly database: string },
): Result<{ readonly backup: T; readonly pointInTime: string | undefined }, string> {
  const inside = all.filter(({ status }) => directory === undefined || status.prefix === directory);
  const matching = inside.filter(({ name, status }) =>
    backup === undefined ? status.source?.name === database : name === backup,
  );
  const [first] = matching;
  if (first === undefined) {
    const what = backup === undefined ? `of ${database}` : `named ${backup}`;
    const found = distinct(all.map(({ status }) => `${status.source?.name} in ${status.prefix}`));
    return err(
      `BackupStorage ${storage} has no backup ${what}${directory === undefined ? '' : ` in ${directory}`}; ${found.length === 0 ? 'it is empty, so check its bucket and prefix' : `it has backups of ${found.slice(0, 10).join(', ')}`}`,
    );
  }
  const directories = distinct(matching.map(({ status }) => status.prefix));
  if (directories.length > 1)
    return err(
      `several databases named ${database} have used ${storage}; set directory to ${directories.join(' or ')}`,
    );
  const time = pointInTime === undefined ? undefined : Date.parse(pointInTime);
  const latest = backup === undefined && time === undefined;
  const chosen = selectBackup(matching, { database: first.status.source?.name ?? database, time, latest });
  if (!chosen.ok) return chosen;
  return ok({ backup: chosen.value as T, pointInTime: latest ? latestTimeOf(chosen.value) : pointInTime });
}
