/** Roles, and the namespaces in which an identity holds them. */

import { ROLES, type Role } from '../base/access.ts';
import { tokenCommand } from '../base/commandLine.ts';
import { permanent } from '../base/error.ts';

export type { Role };

/** The role per namespace. `*` covers every namespace, and also hosts, maintenance and tokens. */
export type Grants = Readonly<Record<string, Role>>;

export interface Identity {
  /** Id of the token or session. */
  readonly id?: string;
  readonly name: string;
  /** The strongest role in any namespace. Use `allows` for decisions. */
  readonly role: Role;
  /** If absent, `role` applies to the whole installation. */
  readonly grants?: Grants;
}

export const includesRole = (held: Role, needed: Role): boolean =>
  ROLES.indexOf(held) <= ROLES.indexOf(needed);

export const strongestRole = (roles: readonly (Role | undefined)[]): Role | undefined =>
  ROLES.find((role) => roles.includes(role));

export const grantsFor = (role: Role, namespaces: readonly string[] = ['*']): Grants =>
  Object.fromEntries(namespaces.map((namespace) => [namespace, role]));

export const grantsOf = ({ role, grants }: Identity): Grants => grants ?? grantsFor(role);

/** Keeps the strongest role per namespace. */
export const mergeGrants = (all: readonly Grants[]): Grants =>
  Object.fromEntries(
    all
      .flatMap((grants) => Object.entries(grants))
      .sort(([, a], [, b]) => ROLES.indexOf(b) - ROLES.indexOf(a)),
  );

function roleIn(identity: Identity, namespace: string | null): Role | undefined {
  const grants = grantsOf(identity);
  return strongestRole([grants['*'], grants[namespace ?? '*']]);
}

/** A null namespace asks about the whole installation. */
export function allows(identity: Identity, needed: Role, namespace: string | null): boolean {
  const held = roleIn(identity, namespace);
  return held !== undefined && includesRole(held, needed);
}

/** Undefined means every namespace. */
export function namespacesWith(identity: Identity | null, role: Role): readonly string[] | undefined {
  if (identity === null) return [];
  if (allows(identity, role, null)) return undefined;
  return Object.keys(grantsOf(identity))
    .filter((namespace) => allows(identity, role, namespace))
    .sort();
}

/** Throws `Forbidden`. */
export function requireRole(identity: Identity, needed: Role, namespace: string | null, what: string): void {
  if (allows(identity, needed, namespace)) return;
  const held = roleIn(identity, namespace);
  const scoped = Object.keys(grantsOf(identity)).some((key) => key !== '*');
  const place = namespace === null ? ' for the whole installation' : ` in namespace ${namespace}`;
  const subject = identity.name.startsWith('oidc:') ? 'user' : 'token';
  const has = held === undefined ? 'no role' : `role ${held}`;
  throw permanent(
    'Forbidden',
    `${subject} ${identity.name} has ${has}${scoped ? place : ''}, but ${needed} is needed: ${what}`,
    accessAdvice(identity, needed, namespace),
  );
}

/** An admin may paste the command, so it never covers a namespace in which the caller has no role. */
function accessAdvice(identity: Identity, needed: Role, namespace: string | null): string {
  const own = namespacesWith(identity, needed)?.join(', ');
  if (namespace === null && Object.keys(grantsOf(identity)).some((key) => key !== '*'))
    return `ask someone with role ${needed} for the whole installation to do this`;
  if (roleIn(identity, namespace) === undefined)
    return own
      ? `use one of your namespaces (${own}) with -n, or ask an admin for access`
      : 'ask an admin for access';
  const command = tokenCommand(needed, namespace);
  return `use a token with role ${needed}; an admin can create one: ${command}`;
}

/**
 * The stored form, such as `viewer,operator:shop`. An unscoped grant is the bare role, so a control plane that predates
 * scopes and shares the store accepts unscoped tokens and rejects scoped ones.
 */
export const formatGrants = (grants: Grants): string =>
  Object.entries(grants)
    .map(([namespace, role]) => (namespace === '*' ? role : `${role}:${namespace}`))
    .join(',');

export const parseGrants = (text: string): Grants =>
  Object.fromEntries(
    text.split(',').flatMap((part) => {
      const [name, namespace = '*'] = part.split(':');
      return ROLES.filter((role) => role === name).map((role) => [namespace, role]);
    }),
  );
