/** Chooses among the backups that were found in a storage. */

import { pointOf } from '../../../../../base/oplogPosition.ts';
import { err, ok, type Result } from '../../../../../base/result.ts';
import { formatMoment, type Millis } from '../../../../../base/units.ts';
import type { StorageSource } from '../../../../../model/kinds/storageSource.ts';
import { parseDirectory } from '../../../../../protocol/backupDirectory.ts';
import {
  type Candidate,
  latestProblem,
  latestTargetOf,
  type RestoreTarget,
  reachOf,
  replacedDataProblem,
  selectBackup,
  selectSnapshot,
} from './selection.ts';

const distinct = (values: readonly (string | undefined)[]): readonly string[] =>
  [...new Set(values.flatMap((value) => value ?? []))].sort();

/** The backups in one directory, and the latest time that they restore. */
interface History<T> {
  readonly directory: string;
  readonly time: Millis;
  readonly backups: readonly T[];
}

const isUnrestored = (directory: string): boolean => parseDirectory(directory).kind === 'unrestored';

const isIn = (namespace: string, directory = ''): boolean => directory.startsWith(`${namespace}/`);

export const describeHistory = ({ directory, time }: Omit<History<unknown>, 'backups'>): string =>
  `${directory} (${isUnrestored(directory) ? 'begun without the earlier data, ' : ''}as of ${formatMoment(time)})`;

/** A history with backups from after the other began belongs to a database that still ran elsewhere. */
function replaces(later: History<unknown>, earlier: History<unknown>): boolean {
  const [next, previous] = [parseDirectory(later.directory), parseDirectory(earlier.directory)];
  return (
    next.kind === 'continued' && next.since > (next.first === previous.first ? previous.since : earlier.time)
  );
}

/** The histories of one name that no database in `namespace` has replaced, likeliest first. */
export function latestHistories<T extends Candidate>(
  all: readonly T[],
  namespace: string,
): readonly History<T>[] {
  const histories = [...Map.groupBy(all, ({ status }) => status.prefix ?? '')].map(
    ([directory, backups]) => ({
      directory,
      backups,
      time: Math.max(...backups.map(reachOf)),
    }),
  );
  const own = histories.filter(({ directory }) => isIn(namespace, directory));
  return histories
    .filter((history) => !own.some((later) => replaces(later, history)))
    .sort(
      (a, b) =>
        Number(isUnrestored(a.directory)) - Number(isUnrestored(b.directory)) ||
        Number(own.includes(b)) - Number(own.includes(a)) ||
        b.time - a.time,
    );
}

/** A clone in another namespace does not compete with the namespace's own data, unless that began empty. */
function hasOwnData(all: readonly Candidate[], database: string, namespace: string): boolean {
  const own = all.filter(({ status }) => status.source?.name === database && isIn(namespace, status.prefix));
  return own.some(({ status }) => !isUnrestored(status.prefix ?? ''));
}

/** Without a backup or a time, this is the latest state that can be restored. It never guesses between two databases. */
export function selectInStorage<T extends Candidate>(
  listed: readonly T[],
  {
    storage,
    database,
    fromNamespace,
    directory,
    backup,
    pointInTime,
    oplogPosition,
  }: StorageSource & { readonly database: string },
  namespace: string,
): Result<{ readonly backup: T } & RestoreTarget, string> {
  const prefersOwn = (backup ?? directory) === undefined && hasOwnData(listed, database, namespace);
  const home = fromNamespace ?? (prefersOwn ? namespace : undefined);
  const all = listed.filter(({ status }) => home === undefined || isIn(home, status.prefix));
  const inside = all.filter(({ status }) => directory === undefined || status.prefix === directory);
  const matching = inside.filter(({ name, status }) =>
    backup === undefined ? status.source?.name === database : name === backup,
  );
  const [first] = matching;
  if (first === undefined) {
    const owner = fromNamespace === undefined ? database : `${fromNamespace}/${database}`;
    const what = backup === undefined ? `of ${owner}` : `named ${backup}`;
    const found = distinct(listed.map(({ status }) => `${status.source?.name} in ${status.prefix}`));
    return err(
      `BackupStorage ${storage} has no backup ${what}${directory === undefined ? '' : ` in ${directory}`}; ${found.length === 0 ? 'it is empty, so check its bucket and prefix' : `it has backups of ${found.slice(0, 10).join(', ')}`}`,
    );
  }
  const point = pointOf({ pointInTime, oplogPosition });
  const latest = backup === undefined && point === undefined;
  const histories = latestHistories(
    all.filter(({ status }) => status.source?.name === database),
    home ?? namespace,
  );
  const choices = histories.map(describeHistory).join(' or ');
  if (backup === undefined && directory === undefined && histories.length > 1)
    return err(`several databases named ${database} have used ${storage}; set directory to ${choices}`);
  const candidates = latest
    ? histories.find((history) => history.directory === (directory ?? history.directory))?.backups
    : matching;
  if (candidates === undefined)
    return err(
      `${directory} no longer has the newest data of ${database}; set directory to ${choices}, or select older data with backup or pointInTime`,
    );
  const select = oplogPosition === undefined ? selectBackup : selectSnapshot;
  const chosen = select(candidates, { database: first.status.source?.name ?? database, ...point, latest });
  if (!chosen.ok) return chosen;
  const problem = latest ? (replacedDataProblem(chosen.value) ?? latestProblem(chosen.value)) : null;
  if (problem !== null) return err(problem);
  return ok({
    backup: chosen.value as T,
    ...(latest ? latestTargetOf(chosen.value) : { pointInTime, oplogPosition }),
  });
}
