/**
 * Indexes and validates MongoDBUsers, and manages their connection string secrets. The planner gets only a keyed
 * fingerprint of each password.
 */

import { createHmac } from 'node:crypto';
import { belay } from '../../../../base/commandLine.ts';
import { pointOf } from '../../../../base/oplogPosition.ts';
import { definedFields } from '../../../../base/records.ts';
import type { Revocable } from '../../../../base/revocations.ts';
import { type Secret, secret } from '../../../../base/secret.ts';
import { DAY, type Millis } from '../../../../base/units.ts';
import { type Informer, keyOf } from '../../../../engine/informer.ts';
import { isKind, type StoredObject } from '../../../../engine/store.ts';
import { type DataSource, EXTERNAL_DB, type MongoDBUser, SYSTEM_USERNAMES } from '../../../../model/index.ts';
import { namedSource } from '../../../../model/kinds/dataSource.ts';
import { revocationKey } from '../../../../security/revocations.ts';
import type { Secrets } from '../../../../security/types.ts';
import type { DesiredUser } from '../../../plan/changes/users/types.ts';
import { isBackupsOnly, ownerManages, systemPrefix } from '../../../plan/core/activity/adoption.ts';
import type { Desired, State } from '../../../plan/core/types.ts';
import { cloneRestoreName } from '../../../plan/protection/restore/source.ts';
import { userConnectionString } from '../../core/connection.ts';
import { newPassword } from '../../core/credentials.ts';
import { FINGERPRINT_KEY, LEFT_ANNOTATION, namedSecret, namedSecretPrefix } from '../../core/names.ts';
import { byAge, type Named, ObjectIndex, pathOf } from '../../core/objectIndex.ts';
import { databaseKeyOf } from '../../protection/backup/catalog/objects.ts';
import { withLockOut } from './lockedOut.ts';

type User = StoredObject<'MongoDBUser'>;
type UserSpec = MongoDBUser['spec'];

/** The key in a connection string secret that holds its owner's uid. */
const OWNER_KEY = '.owner';

/** MongoDBUsers that are applied this soon after the clone of an imported backup count as those of its source. */
const RECOVERY_PERIOD: Millis = DAY;

const qualifiedName = ({ db, username }: UserSpec): string => `${db}.${username}`;
const createdAt = ({ metadata }: StoredObject): Millis => Date.parse(metadata.creationTimestamp);

/** Names a database user, or its password, in the records of revocations. */
export const userCredential = (
  kind: 'user' | 'password',
  database: Named,
  { db, username }: Pick<UserSpec, 'db' | 'username'>,
): Revocable => ({ kind, database: pathOf(database), name: `${db}.${username}` });

/** A lock-out revokes a user's password, or the user itself if it has none. */
export const lockOutCredential = (database: Named, user: Pick<UserSpec, 'db' | 'username'>): Revocable =>
  userCredential(user.db === EXTERNAL_DB ? 'user' : 'password', database, user);

/** A MongoDBUser with derived data. */
export interface UserObject {
  readonly object: User;
  readonly spec: UserSpec;
  readonly desired: DesiredUser;
  /** Why the user cannot be applied, or null. */
  readonly refused: { readonly reason: string; readonly message: string } | null;
  /** The secrets to delete with the user. Empty unless it is being deleted. */
  readonly ownedRows: readonly string[];
}

/** Defaults to `<cluster>-<user>-<db>`, reduced to DNS characters. */
export function connectionSecretName(
  user: User,
  asked: string | null = user.spec.connectionStringSecretName ?? null,
): string {
  const { spec } = user;
  const made = `${spec.mongodbResourceRef.name}-${user.metadata.name}-${spec.db}`;
  return asked ?? made.toLowerCase().replace(/[^a-z0-9-]/g, '');
}

/** The name of the password secret; null for users without a known password. */
export function passwordSecret(user: User): string | null {
  const { spec } = user;
  if (spec.db === EXTERNAL_DB || spec.scramSecretKeyRef !== undefined) return null;
  const reference = spec.passwordSecretKeyRef;
  return reference === undefined
    ? namedSecret(user.metadata.namespace, connectionSecretName(user), 'password')
    : namedSecret(user.metadata.namespace, reference.name, reference.key);
}

/** The name of the secret with the password or the precomputed credentials. */
export function credentialSecret(user: User): string | null {
  const scram = user.spec.scramSecretKeyRef;
  return scram === undefined
    ? passwordSecret(user)
    : namedSecret(user.metadata.namespace, scram.name, scram.key);
}

function optionsOf({
  authenticationRestrictions,
  mechanisms,
  customData,
}: UserSpec): Pick<DesiredUser, 'options'> {
  const options = definedFields({ authenticationRestrictions, mechanisms, customData });
  return Object.keys(options).length === 0 ? {} : { options };
}

/** The planner drops a database user that it is not given. A clash of secret names must not cause that. */
export function plannedUser({ desired, refused }: UserObject): readonly DesiredUser[] {
  if (refused === null) return [desired];
  return refused.reason === 'SecretNotOurs' ? [{ ...desired, skipped: true }] : [];
}

/** An in-memory index of users by cluster. */
export class UserIndex extends ObjectIndex<'MongoDBUser'> {
  readonly #informer: Informer;

  constructor(informer: Informer) {
    super(informer, ['MongoDBUser'], (user) => [pathOf(databaseKeyOf(user))]);
    this.#informer = informer;
  }

  of(cluster: Named): readonly User[] {
    return this.group(pathOf(cluster));
  }

  /** The `lockOutMark` of the credentials with which this user was last locked out, if Belay could not replace them. */
  lockOutOf(user: User): string | undefined {
    const credential = lockOutCredential(databaseKeyOf(user), user.spec);
    return this.#informer.get(revocationKey(credential))?.spec.lockedOut;
  }

  /** The user belongs to a deleted database with the name of `cluster`, and `cluster` has not got that database's data. */
  isLeftBehind(cluster: StoredObject, user: User, recovered?: DataSource): boolean {
    if (!(LEFT_ANNOTATION in user.metadata.annotations)) return false;
    const backup = this.#backupOf(cluster, recovered ?? this.#dataSourceOf(cluster));
    return !backup || pathOf(databaseKeyOf(backup)) !== pathOf(cluster.metadata);
  }

  /** Whether `cluster` is a clone or has `recovered` its data, and its source had a MongoDBUser for the same database user. */
  inherits(cluster: StoredObject, user: User, recovered?: DataSource): boolean {
    const source = recovered ?? this.#dataSourceOf(cluster);
    const backup = this.#backupOf(cluster, source);
    if (!source || !backup) return false;
    const name = qualifiedName(user.spec);
    const { managedUsers, uid = '' } = backup.status?.source ?? {};
    if (managedUsers?.includes(name)) return true;
    // The source's MongoDBUsers are lost, and the backup knows nothing of users that only the later oplog creates.
    const isRecovery = uid.startsWith('imported/') && createdAt(user) < createdAt(cluster) + RECOVERY_PERIOD;
    if (isRecovery) return managedUsers === undefined || !backup.status?.settings?.users.includes(name);
    const ref = backup.spec.mongodbResourceRef;
    const until = Math.max(createdAt(backup), pointOf(source)?.time || 0);
    return this.of({ namespace: ref.namespace ?? backup.metadata.namespace, name: ref.name }).some(
      (other) =>
        qualifiedName(other.spec) === name &&
        createdAt(other) <= until &&
        !other.status?.conditions?.some(({ reason }) => reason === 'UserExists'),
    );
  }

  #backupOf({ metadata }: StoredObject, source: DataSource | undefined): StoredObject<'Backup'> | null {
    const namespace = source?.namespace ?? metadata.namespace;
    return source ? this.#informer.get({ kind: 'Backup', namespace, name: source.backup }) : null;
  }

  /** The clone's Restore outlasts the removal of `spec.dataSource`. */
  #dataSourceOf(cluster: StoredObject): DataSource | undefined {
    const named = isKind(cluster, 'MongoDB') ? namedSource(cluster.spec) : undefined;
    if (named !== undefined) return named;
    const { metadata } = cluster;
    const key = { kind: 'Restore', namespace: metadata.namespace, name: cloneRestoreName(metadata) } as const;
    const restore = this.#informer.get(key);
    const { backup, backupNamespace: namespace, pointInTime, oplogPosition } = restore?.spec ?? {};
    return backup === undefined ? undefined : { backup, namespace, pointInTime, oplogPosition };
  }
}

/** Reads and writes users' passwords and connection string secrets. */
export class UserSecrets {
  readonly #secrets: Secrets;
  /** Cached by secret name until `changed`: reading a password costs more than the rest of a reconcile. */
  readonly #fingerprints = new Map<string, string | null>();
  /** Counts invalidations, so that a value read during one is not cached. */
  #changes = 0;
  readonly #revisions = new Map<string, number>();
  /** Confirmed owners of connection string secrets. Ownership never changes. */
  readonly #owners = new Set<string>();
  #key: Promise<Secret<string>> | null = null;

  constructor(secrets: Secrets) {
    this.#secrets = secrets;
  }

  /** A number that changes whenever this secret may have. */
  revisionOf(name: string): number {
    const revision = this.#revisions.get(name) ?? 0;
    this.#revisions.set(name, revision);
    return revision;
  }

  /** Invalidates the fingerprints of the secrets with this prefix. */
  changed(name: string): void {
    this.#changes++;
    for (const known of this.#revisions.keys())
      if (known.startsWith(name)) this.#revisions.set(known, this.#changes);
    for (const known of this.#fingerprints.keys())
      if (known.startsWith(name)) this.#fingerprints.delete(known);
  }

  /** The cached password fingerprint; undefined if it must be read. */
  known(user: User): string | null | undefined {
    const reference = credentialSecret(user);
    return reference === null ? null : this.#fingerprints.get(reference);
  }

  /** Generates a password, once, if the document refers to none. */
  async desired(user: User, fresh: boolean): Promise<DesiredUser> {
    const { spec } = user;
    const reference = credentialSecret(user);
    const deleting = user.metadata.deletionTimestamp !== null;
    const generated = (spec.passwordSecretKeyRef ?? spec.scramSecretKeyRef) === undefined && !deleting;
    return {
      uid: user.metadata.uid,
      name: user.metadata.name,
      username: spec.username,
      db: spec.db,
      roles: spec.roles.map((role) => ({ role: role.name, db: role.db })),
      ...optionsOf(spec),
      passwordRef: reference,
      passwordFingerprint: reference === null ? null : await this.#fingerprint(reference, fresh, generated),
      ...(spec.connectionStringSecretName === undefined
        ? {}
        : { connectionSecret: spec.connectionStringSecretName }),
      deleting,
    };
  }

  password(reference: string): Promise<Secret<string> | null> {
    return this.#secrets.get(reference);
  }

  /** A keyed hash of a named secret, cached until the secret changes; null if it does not exist. */
  fingerprint(reference: string): Promise<string | null> {
    return this.#fingerprint(reference, false, false);
  }

  async #fingerprint(reference: string, fresh: boolean, generated: boolean): Promise<string | null> {
    const known = this.#fingerprints.get(reference);
    if (!fresh && known !== undefined && (known !== null || !generated)) return known;
    const changes = this.#changes;
    const wanted = generated ? this.#secrets.ensure(reference, newPassword) : this.#secrets.get(reference);
    const [value, key] = await Promise.all([wanted, this.#hmacKey()]);
    const print =
      value === null
        ? null
        : createHmac('sha256', key.reveal()).update(value.reveal()).digest('hex').slice(0, 32);
    if (changes === this.#changes) this.#fingerprints.set(reference, print);
    return print;
  }

  #hmacKey(): Promise<Secret<string>> {
    this.#key ??= this.#secrets.ensure(FINGERPRINT_KEY, newPassword).catch((failure: unknown) => {
      // Do not cache a transient store failure.
      this.#key = null;
      throw failure;
    });
    return this.#key;
  }

  /** Whether the connection string secret is unused or belongs to this user. */
  async ownsConnectionSecret(user: User, name = connectionSecretName(user)): Promise<boolean> {
    const { uid, namespace } = user.metadata;
    if (this.#owners.has(`${uid}/${name}`)) return true;
    const prefix = namedSecretPrefix(namespace, name);
    const owner = await this.#secrets.get(`${prefix}${OWNER_KEY}`);
    if (owner === null) return (await this.#secrets.get(`${prefix}connectionString.standard`)) === null;
    if (owner.reveal() !== uid) return false;
    this.#owners.add(`${uid}/${name}`);
    return true;
  }

  /** Writes the changed keys of the connection string secret. Call it once the database user is confirmed. */
  async publishConnection(user: User, desired: Desired, state: State): Promise<void> {
    const { spec } = user;
    const reference = passwordSecret(user);
    const password = reference === null ? null : await this.#secrets.get(reference);
    const standard = userConnectionString(state, desired, { username: spec.username, db: spec.db, password });
    if (standard === null) return;
    const prefix = namedSecretPrefix(user.metadata.namespace, connectionSecretName(user));
    const rows: readonly (readonly [string, Secret<string> | null])[] = [
      [OWNER_KEY, secret(user.metadata.uid)],
      ['username', secret(spec.username)],
      ['password', password],
      ['connectionString.standard', standard],
    ];
    for (const [key, value] of rows) {
      // Writing a password back to its own row could undo a concurrent reset.
      if (value === null || `${prefix}${key}` === reference) continue;
      const stored = await this.#secrets.get(`${prefix}${key}`);
      if (stored?.reveal() !== value.reveal()) await this.#secrets.put(`${prefix}${key}`, value);
    }
  }

  /** The rows of the previous connection string secret after a rename, if this user owns it. */
  async formerRows(user: User, asked: string | null): Promise<readonly string[]> {
    const name = connectionSecretName(user, asked);
    if (name === connectionSecretName(user)) return [];
    const owner = await this.#secrets.get(`${namedSecretPrefix(user.metadata.namespace, name)}${OWNER_KEY}`);
    return owner?.reveal() === user.metadata.uid ? this.ownedRows(user, name) : [];
  }

  /** The rows to delete with the user. */
  async ownedRows(user: User, name = connectionSecretName(user)): Promise<readonly string[]> {
    return (await this.ownsConnectionSecret(user, name)) ? connectionRows(user, name) : [];
  }
}

/** The rows of a user's connection string secret, without a supplied password. */
export function connectionRows(user: User, name = connectionSecretName(user)): readonly string[] {
  const prefix = namedSecretPrefix(user.metadata.namespace, name);
  if (user.spec.passwordSecretKeyRef?.name !== name) return [prefix];
  return [OWNER_KEY, 'username', 'connectionString.standard'].map((key) => `${prefix}${key}`);
}

/**
 * The cluster's users, each with any reason to reject it. The older of two documents with the same username wins.
 * System usernames are reserved.
 */
export async function userObjects(
  index: UserIndex,
  secrets: UserSecrets,
  cluster: StoredObject,
  state: Pick<State, 'users' | 'adoption' | 'restore'>,
  fresh: boolean,
): Promise<readonly UserObject[]> {
  const objects = [...index.of(cluster.metadata)].sort(byAge);
  const seen = new Map<string, User>();
  const users: UserObject[] = [];
  for (const object of objects) {
    const { spec } = object;
    const name = qualifiedName(spec);
    const other = seen.get(name);
    const isLeft = index.isLeftBehind(cluster, object, state.restore?.dataSource);
    const refused =
      (isLeft ? leftBehind(object) : null) ??
      refusal(spec, other, state) ??
      notDropped(object, objects, state) ??
      (await foreignSecret(secrets, object));
    if (other === undefined && !isLeft) seen.set(name, object);
    const takesOver =
      (spec.passwordSecretKeyRef ?? spec.scramSecretKeyRef) !== undefined ||
      index.inherits(cluster, object, state.restore?.dataSource);
    const desired: DesiredUser = {
      ...withLockOut(await secrets.desired(object, fresh), index.lockOutOf(object)),
      ...(!takesOver && { keepOther: true }),
    };
    const ownedRows = desired.deleting ? await secrets.ownedRows(object) : [];
    users.push({ object, spec, desired, refused, ownedRows });
  }
  return users;
}

/** Explains why a user of a deleted database is not applied. */
export const leftBehind = ({
  metadata: { namespace, name },
  spec,
}: User): NonNullable<UserObject['refused']> => ({
  reason: 'DatabaseDeleted',
  message: `it belongs to the deleted MongoDB ${spec.mongodbResourceRef.name}, and returns only with that database's data; to use it in a new database, apply it again, and otherwise run: ${belay(namespace, 'delete', 'mongodbuser', name)}`,
});

function refusal(
  spec: UserSpec,
  other: User | undefined,
  state: Pick<State, 'adoption'>,
): UserObject['refused'] {
  if (isBackupsOnly(state))
    return { reason: 'BackupsOnly', message: `${ownerManages(spec.mongodbResourceRef.name)} and its users` };
  if (
    spec.db === 'admin' &&
    SYSTEM_USERNAMES.some((user) => [user, systemPrefix(state) + user].includes(spec.username))
  ) {
    return { reason: 'ReservedName', message: `${spec.username} in admin is a Belay system user` };
  }
  if (other === undefined) return null;
  const { namespace, name } = keyOf(other);
  return {
    reason: 'NameTaken',
    message: `${spec.db}.${spec.username} is already managed by MongoDBUser ${namespace}/${name}`,
  };
}

/** A name that an existing document used is free only after that database user is dropped; see also `transferUsers`. */
function notDropped(user: User, all: readonly User[], state: Pick<State, 'users'>): UserObject['refused'] {
  const { username, db } = user.spec;
  const holder = state.users.find(
    (u) => u.username === username && u.db === db && u.uid !== user.metadata.uid,
  );
  return !all.some(({ metadata }) => metadata.uid === holder?.uid)
    ? null
    : { reason: 'NameTaken', message: `${db}.${username} is pending deletion by another MongoDBUser` };
}

async function foreignSecret(secrets: UserSecrets, user: User): Promise<UserObject['refused']> {
  if (user.metadata.deletionTimestamp !== null || (await secrets.ownsConnectionSecret(user))) return null;
  return {
    reason: 'SecretNotOurs',
    message: `connection string secret ${connectionSecretName(user)} already exists and is not managed by this user`,
  };
}
