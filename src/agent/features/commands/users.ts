/** Users and roles: the first one through the localhost exception, then everything else by the user administrator. */

import { createHash, createHmac, pbkdf2, randomUUID } from 'node:crypto';
import { isDeepStrictEqual, promisify } from 'node:util';
import type { Db, Document, UpdateResult } from 'mongodb';
import type { Secret } from '../../../base/secret.ts';
import { ROLE_EXISTS, timeLimit, USER_NOT_FOUND, unless } from '../../../driver/command.ts';
import { parseUserCredentials, SCRAM, type ScramCredentials } from '../../../model/mongodb/scram.ts';
import type {
  CommandOf,
  CommandOutcome,
  Login,
  ManagedRole,
  ManagedUser,
} from '../../../protocol/goalConfig.ts';
import { ClusterReader } from '../../core/database/clusterReader.ts';
import { admin, type Connection, done, notPrimary, tryLogin } from '../../core/database/commandContext.ts';
import { internalLogin, mayHaveHappened, refusal } from '../../core/database/mongo.ts';
import { type Refusal, refused } from '../../core/database/refusals.ts';

const UNAUTHORIZED = 13;
const AUTHENTICATION_FAILED = 18;
const USER_EXISTS = 51003;
const ROLE_NOT_FOUND = 31;
const INVALID_NAMESPACE = 73;

const loginOf = (user: ManagedUser): Login | null =>
  user.password === null ? null : { user: user.user, db: user.db, password: user.password };

/** A router writes users and roles with a majority in any case, and refuses to if the default write concern is a custom one. */
function manage(context: Connection, db: Db, command: Document): Promise<Document> {
  const onRouter = 'config' in context && context.config.product === 'mongos';
  return db.command(onRouter ? { ...command, writeConcern: { w: 'majority' } } : command);
}

/**
 * Creates the first user. When the exception is closed or the user exists, a login with this very credential decides: it
 * works after a lost answer, and if it does not, somebody else made the users.
 */
export async function createFirstUser(context: Connection, user: ManagedUser): Promise<CommandOutcome> {
  // The users of a standalone server have closed the exception.
  if ('config' in context && context.config.standalone) {
    const as = internalLogin(context.config);
    return reconcileUsers(context, { kind: 'reconcileUsers', as, roles: [], users: [user], drop: [] });
  }
  const elsewhere = await notPrimary(context);
  if (elsewhere) return elsewhere;
  const login = loginOf(user);
  if (!login) return refused(0, 'NoPassword', `cannot create user ${user.user} without a password`);
  try {
    const made = await unless(
      [UNAUTHORIZED, USER_EXISTS],
      admin(context, null).command({
        createUser: user.user,
        pwd: login.password.reveal(),
        roles: [...user.roles],
      }),
    );
    if (made) return done({ created: true });
  } catch (failure) {
    if (!mayHaveHappened(failure)) return refusal(failure);
  }
  const known = await tryLogin(context, login);
  if (known.kind === 'done') return done({ created: false, already: true });
  if (known.code !== AUTHENTICATION_FAILED) return known;
  return refused(
    AUTHENTICATION_FAILED,
    'AuthenticationFailed',
    `users exist, but ${user.user} cannot authenticate`,
  );
}

type Reconcile = CommandOf<'reconcileUsers'>;

/**
 * Makes users and roles equal to the wanted ones. Roles and system users are written only if they differ; users with
 * `options` are always written. Users and roles that the command does not name are never touched.
 */
export async function reconcileUsers(context: Connection, command: Reconcile): Promise<CommandOutcome> {
  const elsewhere = await notPrimary(context);
  if (elsewhere) return elsewhere;
  if (command.users.some((user) => credentialsOf(user) === null))
    return refused(
      0,
      'PasswordRejected',
      'the SCRAM credentials are malformed; use the credentials field of usersInfo, as JSON',
    );
  const db = admin(context, command.as);
  const changes: Changes = { created: [], updated: [], dropped: [] };
  const rejected = await reconcileRoles(context, db, command, changes);
  const present = await usersPresent(db, command.users);
  for (const user of command.users)
    if (user.keepOther && present.has(key(user)) && !(await hasPassword(db, user, user.password)))
      return refused(USER_EXISTS, 'UserExists', `${key(user)} already exists`);
  const work = command.users.map((user) =>
    reconcileUser(context, db, user, present.get(key(user)) ?? null, command.as, changes),
  );
  const failed = (await Promise.allSettled(work)).find((result) => result.status === 'rejected');
  if (failed) throw failed.reason;
  for (const user of command.users) await storeCredentials(context, db, user, changes);
  for (const user of command.drop)
    if (user.ifPassword === undefined || (await hasPassword(db, user, user.ifPassword)))
      await dropUser(context, db, user, changes);
  if (rejected !== null) return rejected;
  if (command.invalidateCache !== true) return done({ ...changes });
  await db.command({ invalidateUserCache: 1 });
  return done({ ...changes, cacheInvalidated: true });
}

interface Changes {
  readonly created: string[];
  readonly updated: string[];
  readonly dropped: string[];
  credentialsStored?: boolean;
}

const key = (named: { readonly db: string; readonly user?: string; readonly role?: string }): string =>
  `${named.db}.${named.user ?? named.role}`;

// ── roles ──────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Returns the first rejection. A rejected role does not hold up other roles or the system users. */
async function reconcileRoles(
  context: Connection,
  db: Db,
  command: Reconcile,
  changes: Changes,
): Promise<Refusal | null> {
  let rejected: Refusal | null = null;
  for (const role of command.roles) {
    try {
      await reconcileRole(context, db, role, changes);
    } catch (failure) {
      const cause = refusal(failure);
      if (cause.code === null || cause.class !== 'permanent') throw failure;
      rejected ??= {
        ...cause,
        codeName: 'RoleRejected',
        message: `MongoDB rejected role ${key(role)}: ${cause.message}`,
      };
    }
  }
  // The rejected role may be the replacement of a removed one.
  if (rejected !== null) return rejected;
  for (const role of command.dropRoles ?? []) {
    context.signal.throwIfAborted();
    const gone = await unless(
      [ROLE_NOT_FOUND],
      manage(context, db.client.db(role.db), { dropRole: role.role }),
    );
    if (gone) changes.dropped.push(key(role));
  }
  return null;
}

async function reconcileRole(
  context: Connection,
  db: Db,
  role: ManagedRole,
  changes: Changes,
): Promise<void> {
  context.signal.throwIfAborted();
  const inDb = db.client.db(role.db);
  const reply = await db.command({
    rolesInfo: { role: role.role, db: role.db },
    showPrivileges: true,
    showAuthenticationRestrictions: true,
  });
  const found = (reply['roles'] as Document[])[0] ?? null;
  if (found && sameRole(found, role)) return;
  const restrictions = role.authenticationRestrictions;
  const content = {
    privileges: [...role.privileges],
    roles: [...role.roles],
    ...(restrictions === undefined ? {} : { authenticationRestrictions: [...restrictions] }),
  };
  if (!found) {
    const made = await unless([ROLE_EXISTS], manage(context, inDb, { createRole: role.role, ...content }));
    if (made) {
      changes.created.push(key(role));
      return;
    }
  }
  await manage(context, inDb, { updateRole: role.role, ...content });
  changes.updated.push(key(role));
}

export function sameRole(found: Document, role: ManagedRole): boolean {
  if (!sameRefs(found['roles'], role.roles)) return false;
  if (canonicalPrivileges(found['privileges']) !== canonicalPrivileges(role.privileges)) return false;
  const { authenticationRestrictions: wanted } = role;
  // The server gives a list of lists: one inner list per role that restricts.
  const [own = []] = (found['authenticationRestrictions'] ?? []) as unknown[][];
  return wanted === undefined || isDeepStrictEqual(own, wanted);
}

/** Privileges as a set: order of privileges, actions and resource fields means nothing. */
function canonicalPrivileges(privileges: unknown): string {
  const list = Array.isArray(privileges) ? (privileges as { resource?: object; actions?: string[] }[]) : [];
  const texts = list.map(({ resource = {}, actions = [] }) => {
    const fields = Object.entries(resource).sort(([a], [b]) => (a < b ? -1 : 1));
    return JSON.stringify([fields, [...new Set(actions)].sort()]);
  });
  return [...new Set(texts)].sort().join('\n');
}

interface RoleRef {
  readonly role: string;
  readonly db: string;
}

export const sameRefs = (found: unknown, wanted: readonly RoleRef[]): boolean => {
  const list = Array.isArray(found) ? (found as RoleRef[]) : [];
  const names = (refs: readonly RoleRef[]): string =>
    [...new Set(refs.map((ref) => key(ref)))].sort().join('\n');
  return names(list) === names(wanted);
};

// ── users ──────────────────────────────────────────────────────────────────────────────────────────────────────────

async function usersPresent(db: Db, users: readonly ManagedUser[]): Promise<ReadonlyMap<string, Document>> {
  if (users.length === 0) return new Map();
  const reply = await db.command({ usersInfo: users.map(({ user, db: of }) => ({ user, db: of })) });
  return new Map((reply['users'] as Document[]).map((user) => [`${user['db']}.${user['user']}`, user]));
}

async function reconcileUser(
  context: Connection,
  db: Db,
  user: ManagedUser,
  found: Document | null,
  as: Login,
  changes: Changes,
): Promise<void> {
  context.signal.throwIfAborted();
  const inDb = db.client.db(user.db);
  const pwd = user.password === null ? {} : { pwd: user.password.reveal() };
  // createUser needs a password, which `storeCredentials` then replaces.
  const initial = user.scramCredentials === undefined ? pwd : { pwd: randomUUID() };
  let present = found;
  if (!present) {
    const made = await unless(
      user.keepOther ? [] : [USER_EXISTS],
      manage(context, inDb, { createUser: user.user, ...user.options, ...initial, roles: [...user.roles] }),
    );
    if (made) {
      changes.created.push(key(user));
      return;
    }
    present = {};
  }
  const roles = sameRefs(present['roles'], user.roles) ? {} : { roles: [...user.roles] };
  const password = user.options === undefined && (await passwordFits(context, user, as)) ? {} : pwd;
  const change = { ...user.options, ...roles, ...password };
  if (Object.keys(change).length === 0) return;
  context.signal.throwIfAborted();
  await manage(context, inDb, { updateUser: user.user, ...change });
  changes.updated.push(key(user));
}

/** Null if they are malformed. */
const credentialsOf = ({ scramCredentials }: ManagedUser): Document | null | undefined =>
  scramCredentials && parseUserCredentials(scramCredentials.reveal());

/** No user management command accepts precomputed credentials. */
async function storeCredentials(
  context: Connection,
  db: Db,
  user: ManagedUser,
  changes: Changes,
): Promise<void> {
  const credentials = credentialsOf(user);
  if (credentials === undefined) return;
  context.signal.throwIfAborted();
  const write = (adminDb: Db): Promise<UpdateResult> =>
    adminDb
      .collection<{ _id: string }>('system.users')
      .updateOne(
        { _id: key(user) },
        { $set: { credentials } },
        { writeConcern: { w: 'majority' }, ...timeLimit() },
      );
  const needsMember = 'config' in context && !(await mayWriteUsers(db));
  const { matchedCount } = await (needsMember ? asMember(context, write) : write(db));
  await db.command({ invalidateUserCache: 1 });
  changes.credentialsStored = matchedCount === 1;
}

/**
 * Until the cutover of a migration, no system user may write to the collection. The test is an update that matches nothing and has no
 * credentials, because the server logs a command that it refuses.
 */
async function mayWriteUsers(adminDb: Db): Promise<boolean> {
  const update = adminDb
    .collection<{ _id: string }>('system.users')
    .updateOne({ _id: '' }, { $unset: { customData: 1 } }, { writeConcern: { w: 'majority' } });
  return (await unless([UNAUTHORIZED], update)) !== null;
}

/** Runs `work` with the members' own credentials. A router does not accept those, so its agent asks the config servers. */
async function asMember<T>(
  context: Extract<Connection, { config: unknown }>,
  work: (adminDb: Db) => Promise<T>,
): Promise<T> {
  const { config } = context;
  if (config.product !== 'mongos') return work(admin(context, internalLogin(config)));
  const cluster = new ClusterReader(config);
  try {
    const { map } = await cluster.router.db('admin').command({ getShardMap: 1 }, timeLimit());
    const primary = await cluster.primaryOf({ _id: 'the config servers', host: map.config });
    return await work(primary.db('admin'));
  } finally {
    cluster.close();
  }
}

/** Only a clear "wrong password" is drift; when a login cannot be tried, nothing is written. */
async function passwordFits(context: Connection, user: ManagedUser, as: Login): Promise<boolean> {
  const login = loginOf(user);
  if (!login) return true;
  const own = user.user === as.user && user.db === as.db;
  if (own && login.password.reveal() === as.password.reveal()) return true;
  const outcome = await tryLogin(context, login);
  if (outcome.kind === 'done') return true;
  if (outcome.code === AUTHENTICATION_FAILED) return false;
  throw new LoginNotTried(outcome.message);
}

/** The login could not be tried; passes by itself. */
class LoginNotTried extends Error {
  override readonly name = 'MongoLoginNotTried';
}

async function dropUser(
  context: Connection,
  db: Db,
  user: { readonly user: string; readonly db: string },
  changes: Changes,
): Promise<void> {
  context.signal.throwIfAborted();
  const gone = await unless(
    [USER_NOT_FOUND, ROLE_NOT_FOUND, INVALID_NAMESPACE],
    manage(context, db.client.db(user.db), { dropUser: user.user }),
  );
  if (gone) changes.dropped.push(key(user));
}

/**
 * Compares with the stored credentials, because a login would depend on the user's restrictions. False if the user does not
 * exist. Generated passwords are ASCII, so SASLprep does not change them.
 */
async function hasPassword(
  adminDb: Db,
  { user, db }: { readonly user: string; readonly db: string },
  password: Secret<string> | null,
): Promise<boolean> {
  const { users } = await adminDb.command({ usersInfo: { user, db }, showCredentials: true });
  const all: Readonly<Record<string, ScramCredentials>> = users[0]?.credentials ?? {};
  const mechanism = 'SCRAM-SHA-256' in all ? 'SCRAM-SHA-256' : 'SCRAM-SHA-1';
  const stored = all[mechanism];
  if (stored === undefined || password === null) return false;
  const { hash, keyBytes } = SCRAM[mechanism];
  const prepared =
    mechanism === 'SCRAM-SHA-1'
      ? createHash('md5').update(`${user}:mongo:${password.reveal()}`).digest('hex')
      : password.reveal();
  const salt = Buffer.from(stored.salt, 'base64');
  const salted = await promisify(pbkdf2)(prepared, salt, stored.iterationCount, keyBytes, hash);
  return createHmac(hash, salted).update('Server Key').digest('base64') === stored.serverKey;
}
