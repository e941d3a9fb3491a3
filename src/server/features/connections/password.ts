/** Replaces the password of a MongoDBUser. */

import { pause } from '../../../base/clock.ts';
import { type BelayError, permanent } from '../../../base/error.ts';
import { type Secret, secret } from '../../../base/secret.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { StoredObject } from '../../../engine/store.ts';
import {
  connectionSecretName,
  passwordSecret,
  UserSecrets,
  userCredential,
} from '../../../mongodb/effects/changes/users/userObjects.ts';
import { encodeUserInfo } from '../../../mongodb/effects/core/connection.ts';
import { newPassword } from '../../../mongodb/effects/core/credentials.ts';
import { namedSecret } from '../../../mongodb/effects/core/names.ts';
import { databaseKeyOf } from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import type { MissingMember } from '../../../protocol/queries.ts';
import type { Identity } from '../../../security/grants.ts';
import { barredPassword, recordRevocation } from '../../../security/revocations.ts';
import { normalize } from '../../../security/scram.ts';
import type { ApiDeps } from '../../deps.ts';
import { checkManager } from '../../objects/managed.ts';
import { noteValues } from '../../objects/secretDocuments.ts';
import { databaseWith, endConnections } from './logOut.ts';

const CONFIRM_WITHIN: Millis = 15 * SECOND;
const POLL: Millis = 250;

/** The detail of the audit record of a reset whose password the caller does not know. */
export const GENERATED = 'generated';

/** Returns whether MongoDB has confirmed the password yet. */
export async function resetPassword(
  deps: ApiDeps,
  user: StoredObject<'MongoDBUser'>,
  given: string | undefined,
  by: Identity | null,
): Promise<boolean> {
  const password = secret(given ?? newPassword());
  await storePassword(deps, user, password, by);
  return isApplied(deps, user, password);
}

/** Like `resetPassword`, but the agents set the password at once, and end the user's connections. */
export async function resetAndLogOut(
  deps: ApiDeps,
  user: StoredObject<'MongoDBUser'>,
  given: string | undefined,
  by: Identity | null,
): Promise<{ readonly applied: boolean; readonly unconfirmed: readonly MissingMember[] }> {
  const password = secret(given ?? newPassword());
  const database = await databaseWith(deps, user);
  await storePassword(deps, user, password, by);
  const request = { user: user.spec.username, db: user.spec.db, password };
  const unconfirmed = database === null ? [] : await endConnections(deps, database, [request]);
  return { applied: await isApplied(deps, user, password), unconfirmed };
}

/** The reconciler applies the stored password. */
export async function storePassword(
  deps: ApiDeps,
  user: StoredObject<'MongoDBUser'>,
  password: Secret<string>,
  by: Identity | null,
): Promise<void> {
  normalize(password.reveal());
  const path = await replaceableSecret(deps, user);
  if (by !== null) await noteValues(deps, user.metadata.namespace, new Map([[path, password]]), by);
  await revokePassword(deps, user, path, password);
  await deps.secrets.put(path, password);
}

/** The user's own file may still have the current password, so that one is barred. */
async function revokePassword(
  { store, secrets, clock }: ApiDeps,
  user: StoredObject<'MongoDBUser'>,
  path: string,
  next: Secret<string>,
): Promise<void> {
  const current = await secrets.get(path);
  if (current === null || current.reveal() === next.reveal()) return;
  const credential = userCredential('password', databaseKeyOf(user), user.spec);
  await recordRevocation(store, credential, clock.now(), await barredPassword(path, current));
}

/** Refuses a secret whose change would affect anything but this user. */
export async function replaceableSecret(deps: ApiDeps, user: StoredObject<'MongoDBUser'>): Promise<string> {
  const { namespace, name, uid, deletionTimestamp } = user.metadata;
  const refused = (why: string, fix: string): BelayError =>
    permanent('Refused', `MongoDBUser ${namespace}/${name} ${why}`, fix);
  checkManager(user, undefined, 'secret');
  const path = passwordSecret(user);
  if (deletionTimestamp !== null) throw refused('is being deleted', 'create it again afterwards');
  if (path === null)
    throw refused('has no password that Belay knows', 'replace its certificate or its SCRAM credentials');
  if (!(await new UserSecrets(deps.secrets).ownsConnectionSecret(user)))
    throw refused('does not own its connection string secret', 'change spec.connectionStringSecretName');
  for (const { metadata, spec } of await listAll(deps.store, 'BackupStorage', { namespace })) {
    const reference = spec.encryption?.passwordSecretKeyRef;
    if (reference !== undefined && namedSecret(namespace, reference.name, reference.key) === path)
      throw refused(
        `shares its password with the snapshots on ${metadata.name}`,
        'give the user its own Secret in spec.passwordSecretKeyRef',
      );
  }
  const sharing = (await listAll(deps.store, 'MongoDBUser', { namespace })).find(
    (other) => other.metadata.uid !== uid && passwordSecret(other) === path,
  );
  if (sharing === undefined) return path;
  throw refused(
    `shares its password Secret with ${sharing.metadata.name}`,
    'give each user its own Secret in spec.passwordSecretKeyRef, or apply the Secret to change both',
  );
}

/** The connection string is published only after MongoDB has stored the password. */
async function isApplied(
  { secrets, clock }: ApiDeps,
  user: StoredObject<'MongoDBUser'>,
  password: Secret<string>,
): Promise<boolean> {
  const path = namedSecret(user.metadata.namespace, connectionSecretName(user), 'connectionString.standard');
  const deadline = clock.now() + CONFIRM_WITHIN;
  while (!(await secrets.get(path))?.reveal().includes(`:${encodeUserInfo(password.reveal())}@`)) {
    if (clock.now() >= deadline) return false;
    await pause(clock, POLL);
  }
  return true;
}
