/** Keeps Belay's system users and roles from replacing the restored ones of an application that have the same names. */
import { belay } from '../../../../base/commandLine.ts';
import { formatList } from '../../../../base/units.ts';
import { SYSTEM_USERNAMES } from '../../../../model/kinds/user.ts';
import { databaseOf, parseDirectory } from '../../../../protocol/backupDirectory.ts';
import { ADOPTED_PREFIX, systemPrefix } from '../../core/activity/adoption.ts';
import { awaitsClone } from '../../core/activity/restore.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';
import { isOwnData } from './origin.ts';
import type { RestoreProblem, RestoreRequest, RestoreSource } from './types.ts';

/**
 * Whether a new database for this backup's data gives its system users and roles the prefix: the source had it, or Belay did not
 * take the backup, so that any name may be in use.
 */
export function needsPrefix({ settings, prefix }: Pick<RestoreSource, 'settings' | 'prefix'>): boolean {
  if (settings !== undefined) return settings.systemUserPrefix === ADOPTED_PREFIX;
  // Only Belay's directories end in a database's uid.
  return databaseOf(prefix) === parseDirectory(prefix).first;
}

/** The backup's users and roles of applications that have the names of this database's system users and roles. */
export function replacedAccounts(state: State, { settings }: RestoreSource): readonly string[] {
  const prefix = systemPrefix(state);
  const users = SYSTEM_USERNAMES.map((user) => `admin.${prefix}${user}`);
  return [
    ...users.filter((user) => settings?.users.includes(user)).map((user) => `user ${user}`),
    ...(prefix === '' ? (settings?.systemNamedRoles ?? []) : []).map((role) => `role ${role}`),
  ];
}

/** A database cannot change its prefix, because monitoring and scripts log in as its system users. */
export function systemNameProblems(
  { state, desired }: Pick<PlannerInput, 'state' | 'desired'>,
  { source, namespaces, skipChecks }: RestoreRequest,
): readonly RestoreProblem[] {
  if (source === null || 'unavailable' in source || namespaces.length > 0 || skipChecks) return [];
  // A database that an earlier release has recovered without the prefix has replaced them already.
  if (isOwnData(state, source) && !awaitsClone(state)) return [];
  const replaced = replacedAccounts(state, source);
  if (replaced.length === 0) return [];
  const clone = belay(
    source.namespace,
    'restore',
    'clone',
    source.database,
    'NEW_NAME',
    '--backup',
    source.name,
  );
  const message = `the system users and roles of ${desired.name} would replace the backup's ${formatList(replaced)}; restore it into a new database, which keeps them, with ${clone}`;
  return [{ field: 'backup', message }];
}
