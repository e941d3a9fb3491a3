/** Admission rules for user-defined roles: the mistakes that every supported MongoDB version rejects. */
import type { Problem } from '../../base/error.ts';
import { isCidr, isIpLiteral } from '../schema/network.ts';
import { isMap, type Loose, listAt, mapAt, textAt } from '../schema/paths.ts';

/** The role in admin that PBM requires of the backup user. */
export const BACKUP_ROLE = 'pbmAnyAction';
/** The roles in admin that Belay defines for its system users. */
export const SYSTEM_ROLES: readonly string[] = ['admin.explainRole', `admin.${BACKUP_ROLE}`];
const BUILT_IN_EVERYWHERE: readonly string[] = ['read', 'readWrite', 'dbAdmin', 'dbOwner', 'userAdmin'];
const MAX_DATABASE_NAME_BYTES = 63;

const idOf = (role: unknown): string => `${textAt(role, 'db')}.${textAt(role, 'role')}`;

function utf8Length(text: string): number {
  let bytes = 0;
  for (const character of text) {
    const code = character.codePointAt(0) ?? 0;
    bytes += code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
  }
  return bytes;
}

export const isDatabaseName = (db: string): boolean =>
  !/[\s/\\."$\0]/.test(db) && utf8Length(db) <= MAX_DATABASE_NAME_BYTES;

export function checkRoles(spec: Loose, problems: Problem[]): void {
  const roles = listAt(spec, 'security', 'roles');
  const cyclic = cyclicRoles(roles);
  const seen = new Map<string, number>();
  for (const [index, role] of roles.entries()) {
    const path = `spec.security.roles[${index}]`;
    const id = idOf(role);
    const first = seen.get(id);
    if (first === undefined) seen.set(id, index);
    else problems.push({ path, message: `is the same role as spec.security.roles[${first}]` });
    if (cyclic.has(id))
      problems.push({
        path: `${path}.roles`,
        message: 'leads to a role that inherits from itself; remove the cycle',
      });
    checkName(role, path, problems);
    checkGrants(role, path, problems);
    checkRestrictions(role, path, problems);
  }
}

function checkName(role: unknown, path: string, problems: Problem[]): void {
  const db = textAt(role, 'db') ?? 'admin';
  if (db === 'local' || !isDatabaseName(db))
    problems.push({ path: `${path}.db`, message: 'must be the name of a database other than local' });
  if (BUILT_IN_EVERYWHERE.includes(textAt(role, 'role') ?? ''))
    problems.push({ path: `${path}.role`, message: 'is a built-in role; choose another name' });
  if (SYSTEM_ROLES.includes(idOf(role)) && listAt(role, 'authenticationRestrictions').length > 0) {
    const message = 'is held by system users, which restrictions would lock out; choose another name';
    problems.push({ path: `${path}.role`, message });
  }
}

function checkGrants(role: unknown, path: string, problems: Problem[]): void {
  const db = textAt(role, 'db') ?? 'admin';
  const isOutside = (grant: unknown): boolean =>
    db !== 'admin' && (textAt(grant, 'db') !== db || textAt(grant, 'system_buckets') !== undefined);
  const message = `a role in ${db} is limited to the collections and roles of ${db}; define the role in admin`;
  for (const [at, privilege] of listAt(role, 'privileges').entries()) {
    if (!isMap(privilege)) continue;
    const resource = mapAt(privilege, 'resource');
    const where = `${path}.privileges[${at}].resource`;
    const problem = resourceProblem(resource, where);
    if (problem !== null) problems.push(problem);
    else if (isOutside(resource)) problems.push({ path: where, message });
  }
  for (const [at, inherited] of listAt(role, 'roles').entries())
    if (isOutside(inherited)) problems.push({ path: `${path}.roles[${at}]`, message });
}

function resourceProblem(resource: Loose, path: string): Problem | null {
  const has = (key: string): boolean => resource[key] !== undefined;
  const flag = ['cluster', 'anyResource'].find(has);
  if (flag !== undefined) {
    if (resource[flag] === false) return { path: `${path}.${flag}`, message: 'must be true, or omitted' };
    const alone = Object.keys(resource).filter(has).length === 1;
    return alone ? null : { path, message: `takes either ${flag}: true, or db and collection` };
  }
  if (has('system_buckets'))
    return has('collection') ? { path, message: 'takes either collection or system_buckets' } : null;
  if (has('db') !== has('collection')) return { path, message: 'needs both db and collection; "" means all' };
  return has('db') ? null : { path, message: 'needs cluster: true, anyResource: true, or db and collection' };
}

/** MongoDB stores a host name in a restriction without complaint, but can only match IP addresses. */
export function checkRestrictions(owner: unknown, path: string, problems: Problem[]): void {
  for (const [index, restriction] of listAt(owner, 'authenticationRestrictions').entries()) {
    for (const key of ['clientSource', 'serverAddress']) {
      for (const [at, address] of listAt(restriction, key).entries()) {
        if (typeof address !== 'string' || isIpLiteral(address) || isCidr(address)) continue;
        problems.push({
          path: `${path}.authenticationRestrictions[${index}].${key}[${at}]`,
          message: 'must be an IP address or a CIDR range such as "203.0.113.0/24"',
        });
      }
    }
  }
}

function cyclicRoles(roles: readonly unknown[]): ReadonlySet<string> {
  const ordered = new Set(inheritanceOrder(roles));
  return new Set(roles.filter((role) => !ordered.has(role)).map(idOf));
}

/** Sorts roles so that each follows the roles it inherits from. Omits roles that depend on a cycle. */
export function inheritanceOrder<Role>(roles: readonly Role[]): readonly Role[] {
  const declared = new Set(roles.map(idOf));
  const nodes = roles.map((role) => ({
    role,
    needs: new Set(
      listAt(role, 'roles')
        .map(idOf)
        .filter((id) => declared.has(id)),
    ),
  }));
  const dependents = new Map([...declared].map((id) => [id, [] as typeof nodes]));
  for (const node of nodes) for (const id of node.needs) dependents.get(id)?.push(node);
  const ordered = nodes.filter((node) => node.needs.size === 0);
  for (const { role } of ordered) {
    for (const node of dependents.get(idOf(role)) ?? [])
      if (node.needs.delete(idOf(role)) && node.needs.size === 0) ordered.push(node);
  }
  return ordered.map((node) => node.role);
}
