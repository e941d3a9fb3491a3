import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import type { Clock } from '../base/clock.ts';
import { type BelayError, permanent } from '../base/error.ts';
import { type Secret, secret } from '../base/secret.ts';
import type { Millis } from '../base/units.ts';
import type { Store, TokenRow } from '../engine/store.ts';
import {
  formatGrants,
  type Grants,
  grantsFor,
  type Identity,
  parseGrants,
  type Role,
  requireRole,
  strongestRole,
} from './grants.ts';
import { type RevocationRows, recordRevocation } from './revocations.ts';

export type { Role };

/** The part of the store that this room needs. */
export type TokenRows = RevocationRows &
  Pick<Store, 'putToken' | 'getToken' | 'listTokens' | 'useToken' | 'deleteToken'>;

/** Shown once, when the token is made. */
interface NewToken {
  readonly id: string;
  /** `belay_<kind>_<id>.<secret>`: the prefix tells people and secret scanners what it is. */
  readonly token: Secret<string>;
  readonly expiresAt: Millis | null;
}
/** An accepted token, session or sign-in link. */
export interface Credential {
  readonly identity: Required<Identity>;
  /** Id of the API token whose revocation or expiry also ends this credential. */
  readonly parent: string | undefined;
  readonly expiresAt: Millis | null;
}

interface BrowserTokenRequest {
  readonly kind: 'session' | 'link';
  readonly name: string;
  readonly grants: Grants;
  readonly parent: string | undefined;
  readonly validFor: Millis;
}

interface JoinTokenRequest {
  readonly host: string;
  readonly validFor: Millis;
  readonly creator?: string | undefined;
}

/** Sessions or links of one API token or OIDC user. A further one replaces the oldest. */
const MAX_PER_OWNER = 100;
const ID_BYTES = 8;
const SECRET_BYTES = 32;
const FORM = /^belay_(api|join|session|link)_([0-9a-f]{16})\.([A-Za-z0-9_-]{43})$/;

/**
 * API and join tokens, sessions and sign-in links. Only a SHA-256 of the secret part is stored. A slow password hash
 * (argon2id) would add nothing: it makes guessing of low-entropy secrets costly, while these are 256 random bits;
 * and it would let anybody burn our CPU with wrong tokens.
 */
export interface Tokens {
  createApiToken(request: {
    readonly name: string;
    readonly role: Role;
    /** If absent, the role applies to the whole installation. */
    readonly namespaces?: readonly string[] | undefined;
    readonly validFor: Millis | null;
  }): Promise<NewToken>;
  createBrowserToken(request: BrowserTokenRequest): Promise<NewToken>;
  /** For a host of this name, or `*` for any. `creator` is the id of a token or session, whose revocation also ends this token. */
  createJoinToken(request: JoinTokenRequest): Promise<NewToken>;
  /** Throws `TokenUnknown`, `TokenExpired`, `TokenDisabled` or, since this call uses a link up, `TokenUsed`. */
  identify(token: string, kind: 'api' | 'session' | 'link'): Promise<Credential>;
  /** For callers that do not check namespaces: also throws `Forbidden` for a scoped token. */
  verifyApiToken(token: string): Promise<Omit<Required<Identity>, 'grants'>>;
  /** Uses it up: true success for exactly one caller, ever. `TokenUnknown`, `TokenExpired`, `TokenUsed`, `TokenForOtherHost` (never). */
  useJoinToken(token: string, host: string): Promise<Pick<TokenRow, 'id' | 'parent'>>;
  list(kind: TokenRow['kind']): Promise<readonly TokenRow[]>;
  /** Also ends the join tokens, sessions and sign-in links that depend on it. */
  revoke(id: string): Promise<void>;
}

/** Tokens over the rows of a store. */
export function openTokens(store: TokenRows, clock: Clock): Tokens {
  return {
    createApiToken: ({ name, role, namespaces, validFor }) =>
      create(store, clock, { kind: 'api', name, role: formatGrants(grantsFor(role, namespaces)), validFor }),
    createBrowserToken: (request) => createBrowserToken(store, clock, request),
    createJoinToken: (request) => createJoinToken(store, clock, request),
    identify: (token, kind) => identify(store, clock, token, kind),
    verifyApiToken: async (token) => {
      const { identity } = await identify(store, clock, token, 'api');
      requireRole(identity, identity.role, null, 'this request is not limited to a namespace');
      return { id: identity.id, name: identity.name, role: identity.role };
    },
    useJoinToken: (token, host) => join(store, clock, token, host),
    list: (kind) => store.listTokens(kind),
    revoke: async (id) => {
      // No other kind of token survives a restore of the state.
      if ((await store.getToken(id))?.kind === 'api')
        await recordRevocation(store, { kind: 'token', name: id }, clock.now());
      // The first pass leaves no join token after a crash, and the second none that was created meanwhile.
      await deleteDependents(store, id);
      await store.deleteToken(id);
      await deleteDependents(store, id);
    },
  };
}

async function deleteDependents(store: TokenRows, parent: string): Promise<void> {
  for (const kind of ['join', 'link', 'session'] as const)
    for (const row of await store.listTokens(kind))
      if (row.parent === parent) await store.deleteToken(row.id);
}

/** The join token of a session belongs to the session's API token, if it has one. */
async function createJoinToken(
  store: TokenRows,
  clock: Clock,
  { host, validFor, creator }: JoinTokenRequest,
): Promise<NewToken> {
  const request = { kind: 'join', name: `join ${host}`, role: host, validFor } as const;
  if (creator === undefined) return create(store, clock, request);
  const parent = (await store.getToken(creator))?.parent ?? creator;
  const made = await create(store, clock, { ...request, parent });
  // A revocation that ran meanwhile may not have seen the new token.
  if ((await store.getToken(parent)) !== null) return made;
  await store.deleteToken(made.id);
  throw unknown('api');
}

async function create(
  store: TokenRows,
  clock: Clock,
  request: Pick<TokenRow, 'kind' | 'name' | 'role' | 'parent'> & { readonly validFor: Millis | null },
): Promise<NewToken> {
  const { kind, validFor, ...owner } = request;
  const id = randomBytes(ID_BYTES).toString('hex');
  const part = randomBytes(SECRET_BYTES).toString('base64url');
  const createdAt = clock.now();
  const expiresAt = validFor === null ? null : createdAt + validFor;
  await store.putToken({ id, kind, ...owner, hash: hashOf(part), createdAt, expiresAt, usedAt: null });
  return { id, token: secret(`belay_${kind}_${id}.${part}`), expiresAt };
}

async function createBrowserToken(
  store: TokenRows,
  clock: Clock,
  { grants, parent, ...request }: BrowserTokenRequest,
): Promise<NewToken> {
  const rows = await store.listTokens(request.kind);
  const own = rows.filter((row) => row.name === request.name && row.parent === parent);
  const stale = new Set([...rows.filter((row) => isExpired(row, clock)), ...own.slice(0, 1 - MAX_PER_OWNER)]);
  for (const { id } of stale) await store.deleteToken(id);
  return create(store, clock, {
    ...request,
    role: formatGrants(grants),
    ...(parent === undefined ? {} : { parent }),
  });
}

async function identify(
  store: TokenRows,
  clock: Clock,
  token: string,
  kind: TokenRow['kind'],
): Promise<Credential> {
  const row = await find(store, token, kind);
  const { id, name, parent, expiresAt } = row;
  const origin = parent === undefined ? row : await store.getToken(parent);
  const grants = parseGrants(row.role);
  const role = strongestRole(Object.values(grants));
  if (origin === null || role === undefined) throw unknown(kind);
  if (isExpired(row, clock) || isExpired(origin, clock)) throw expired(kind);
  if (isDisabled(origin)) throw disabled(origin.id);
  if (kind === 'link' && !(await store.useToken(id, clock.now()))) throw used(kind);
  return { identity: { id, name, role, grants }, parent, expiresAt };
}

async function join(
  store: TokenRows,
  clock: Clock,
  token: string,
  host: string,
): Promise<Pick<TokenRow, 'id' | 'parent'>> {
  const row = await find(store, token, 'join');
  if (row.usedAt !== null) throw used('join');
  if (isExpired(row, clock)) throw expired('join');
  if (row.role !== '*' && row.role !== host) {
    throw permanent(
      'TokenForOtherHost',
      `this join token is for host ${row.role}, not for ${host}`,
      `Create a token for this host: belay host token ${host}`,
    );
  }
  if (!(await store.useToken(row.id, clock.now()))) throw used('join');
  return { id: row.id, ...(row.parent !== undefined && { parent: row.parent }) };
}

async function find(store: TokenRows, token: string, kind: TokenRow['kind']): Promise<TokenRow> {
  const [, formKind, id, part] = FORM.exec(token.trim()) ?? [];
  if (formKind !== kind || id === undefined || part === undefined) throw unknown(kind);
  const row = await store.getToken(id);
  if (row === null || row.kind !== kind || !equalHashes(row.hash, hashOf(part))) throw unknown(kind);
  return row;
}

const hashOf = (part: string): string => createHash('sha256').update(part).digest('hex');

function equalHashes(a: string, b: string): boolean {
  const left = Buffer.from(a, 'hex');
  const right = Buffer.from(b, 'hex');
  return left.length === right.length && timingSafeEqual(left, right);
}

const isExpired = (row: TokenRow, clock: Clock): boolean =>
  row.expiresAt !== null && row.expiresAt <= clock.now();

/** Whether a restore of the state has disabled this API token until an admin confirms it. */
export const isDisabled = ({ kind, usedAt }: TokenRow): boolean => kind === 'api' && usedAt !== null;

const disabled = (id: string): BelayError =>
  permanent(
    'TokenDisabled',
    "this token is disabled, because the control plane's state was restored and it may have been revoked since",
    `An admin can enable it with the token in DATA/admin.token: belay token confirm ${id}`,
  );

const MAKE_NEW: Readonly<Record<TokenRow['kind'], string>> = {
  api: 'Ask an admin for a new token with the same role and namespaces; see belay token create --help',
  join: 'Create a new token on the control plane: belay host token',
  session: 'Sign in again.',
  link: 'Create a new sign-in link: belay console',
};

const unknown = (kind: TokenRow['kind']): BelayError =>
  permanent(
    'TokenUnknown',
    'unknown token (mistyped, revoked, or from another installation)',
    MAKE_NEW[kind],
  );

const expired = (kind: TokenRow['kind']): BelayError =>
  permanent('TokenExpired', 'this token has expired', MAKE_NEW[kind]);

const used = (kind: TokenRow['kind']): BelayError =>
  permanent('TokenUsed', `this single-use ${kind} token has already been used`, MAKE_NEW[kind]);
