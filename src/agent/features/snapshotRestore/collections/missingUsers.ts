/** Decides which users and roles the restored databases have lost, and which of them a restore may bring back. Pure. */
import type { ListedAccount } from '../../../../model/kinds/restoreOmissions.ts';
import { EXTERNAL_DB } from '../../../../model/kinds/user.ts';
import type { UserRules } from '../../../../protocol/recovery.ts';

/** A user or a role. All names begin with their database, as in `shop.app`. */
export interface Account {
  readonly kind: ListedAccount['kind'];
  readonly name: string;
  readonly db: string;
  readonly roles: readonly { readonly name: string; readonly db: string }[];
  /** The database of each of a role's own privileges. Empty for a privilege on the cluster or on all databases. */
  readonly privilegeDatabases: readonly string[];
}

export interface Comparison<A extends Account> {
  /** The accounts that may be brought back. The roles come first. */
  readonly restorable: readonly A[];
  readonly refused: readonly ListedAccount[];
  /** About existing accounts, which stay as they are. */
  readonly notes: readonly string[];
}

type Roles = ReadonlyMap<string, Account>;

const rolesIn = (accounts: readonly Account[]): Roles =>
  new Map(accounts.filter(({ kind }) => kind === 'role').map((role) => [role.name, role]));

const keyOf = ({ kind, name }: Account): string => `${kind} ${name}`;

/** The account and all custom roles that it has, directly or by inheritance. */
function withInherited(account: Account, roles: Roles): readonly Account[] {
  const found = new Set([account]);
  for (const holder of found)
    for (const { name } of holder.roles) {
      const role = roles.get(name);
      if (role !== undefined) found.add(role);
    }
  return [...found];
}

/** The databases on which the account has privileges. A built-in role has them on its own database. */
const reachOf = (account: Account, roles: Roles): readonly string[] =>
  withInherited(account, roles).flatMap((holder) => [
    ...holder.privilegeDatabases,
    ...holder.roles.filter(({ name }) => !roles.has(name)).map(({ db }) => db),
  ]);

/** An account belongs to the databases if it is defined there, or is defined centrally and has access only to them. */
function belongsTo(databases: ReadonlySet<string>, account: Account, roles: Roles): boolean {
  if (account.db !== 'admin' && account.db !== EXTERNAL_DB) return databases.has(account.db);
  const reach = reachOf(account, roles);
  return reach.length > 0 && reach.every((db) => databases.has(db));
}

/** `earlier` has all accounts at the target time, and `current` those of the running database. */
export function compareAccounts<A extends Account>(
  earlier: readonly A[],
  current: readonly Account[],
  databases: ReadonlySet<string>,
  rules: Omit<UserRules, 'action'>,
): Comparison<A> {
  const existing = new Map(current.map((account) => [keyOf(account), account]));
  const earlierRoles = rolesIn(earlier);
  // A role that exists keeps its current definition, which may grant more than it did.
  const roles = new Map([...earlierRoles, ...rolesIn(current)]);
  const missing = earlier.filter(
    (account) => !existing.has(keyOf(account)) && belongsTo(databases, account, earlierRoles),
  );
  const managed = { user: new Set(rules.managedUsers), role: new Set(rules.managedRoles) };
  const unmanaged = new Set<Account>(missing.filter(({ kind, name }) => !managed[kind].has(name)));

  const obstacleOf = (account: Account): string | null => {
    if (!unmanaged.has(account))
      return account.kind === 'user'
        ? 'it belongs to a current or deleted MongoDBUser, or was revoked; to get it back, create that anew'
        : 'it is declared in spec.security.roles, and returns with the next change of that field';
    const holders = withInherited(account, roles);
    const absent = holders.find((holder) => !existing.has(keyOf(holder)) && !unmanaged.has(holder));
    if (absent !== undefined) return `it needs the missing role ${absent.name}; create that first`;
    if (holders.some((holder) => holder.roles.some(({ name }) => name === 'admin.__system')))
      return 'it has the internal role __system, which Belay does not grant; create it yourself';
    if (rules.withinDatabases && !reachOf(account, roles).every((db) => databases.has(db)))
      return 'it has privileges outside the restored databases; create it yourself';
    return null;
  };

  const restorable: A[] = [];
  const refused: ListedAccount[] = [];
  for (const account of missing) {
    const obstacle = obstacleOf(account);
    if (obstacle === null) restorable.push(account);
    else refused.push({ kind: account.kind, name: account.name, obstacle });
  }

  // Dropping a role has revoked it from everyone.
  const missingRoles = rolesIn(missing);
  const notes = earlier
    .filter((account) => existing.has(keyOf(account)))
    .flatMap((account) =>
      account.roles
        .filter(({ name }) => missingRoles.has(name))
        .map(({ name }) => `${keyOf(account)} has lost the role ${name}, which no restore grants it again`),
    );
  return { restorable: restorable.toSorted((a, b) => a.kind.localeCompare(b.kind)), refused, notes };
}
