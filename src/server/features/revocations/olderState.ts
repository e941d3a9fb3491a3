/** Applies the revocations of the present to a store that has gone back in time. It needs no master key. */

import { judgeAccess, type Revocable, type Revocation, revokedSince } from '../../../base/revocations.ts';
import type { Millis } from '../../../base/units.ts';
import { keyOf } from '../../../engine/informer.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { Store, StoredObject, TokenRow } from '../../../engine/store.ts';
import { connectionRows, userCredential } from '../../../mongodb/effects/changes/users/userObjects.ts';
import { pathOf } from '../../../mongodb/effects/core/objectIndex.ts';
import { databaseKeyOf } from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import type { AppliedUser } from '../../../mongodb/plan/changes/users/types.ts';
import type { State } from '../../../mongodb/plan/core/types.ts';
import { importRevocations, listRevocations } from '../../../security/revocations.ts';
import { isDisabled } from '../../../security/tokens.ts';
import { removeHostKeys } from '../../auth/hostKeys.ts';
import { listKeys, removeKey, setKeyDisabled } from '../projects/keys.ts';

/** A credential as an admin knows it. `name` is the id of a token or key, or the name of a Host or MongoDBUser. */
export interface Affected {
  readonly kind: Revocable['kind'];
  readonly name: string;
  readonly description?: string;
}

const asToken = ({ id }: TokenRow): Revocable => ({ kind: 'token', name: id });
const asKey = ({ publicKey }: { readonly publicKey: string }): Revocable => ({
  kind: 'apiKey',
  name: publicKey,
});

/** The tokens and keys that a store accepts. */
export const enabledCredentials = async (store: Store): Promise<readonly Revocable[]> => [
  ...(await store.listTokens('api')).filter((row) => !isDisabled(row)).map(asToken),
  ...(await listKeys(store)).filter(({ disabled }) => !disabled).map(asKey),
];

/** These have no records. A session may have been signed out since, and the others used. */
async function deleteShortLivedTokens(store: Store): Promise<void> {
  for (const kind of ['session', 'link', 'join'] as const)
    for (const { id } of await store.listTokens(kind)) await store.deleteToken(id);
}

/** Removes the access that was revoked after the store's own time. The records are added last, so it can be repeated. */
export async function applyRevocations(
  store: Store,
  known: readonly Revocation[],
): Promise<readonly Affected[]> {
  const revoked = revokedSince(known, await listRevocations(store));
  if (revoked.length === 0) return [];
  await deleteShortLivedTokens(store);
  const verdictOn = judgeAccess({ current: [], revoked });
  const isRevoked = (credential: Revocable): boolean => verdictOn(credential) === 'revoked';
  const affected: Affected[] = [];
  for (const row of await store.listTokens('api'))
    if (isRevoked(asToken(row))) {
      await store.deleteToken(row.id);
      affected.push({ ...asToken(row), description: row.name });
    }
  for (const key of await listKeys(store))
    if (isRevoked(asKey(key))) {
      await removeKey(store, key.publicKey);
      affected.push({ ...asKey(key), description: key.description });
    }
  for (const { metadata } of await listAll(store, 'Host')) {
    const host = { kind: 'host', name: metadata.name } as const;
    if (isRevoked(host) && (await removeHostKeys(store, host.name))) affected.push(host);
  }
  for (const user of await listAll(store, 'MongoDBUser')) {
    const kind = (['user', 'password'] as const).find((each) =>
      isRevoked(userCredential(each, databaseKeyOf(user), user.spec)),
    );
    if (kind === undefined) continue;
    await (kind === 'user' ? forgetUser : revokePassword)(store, user);
    affected.push({ kind, name: pathOf(user.metadata) });
  }
  await importRevocations(store, revoked);
  return affected;
}

async function changeApplied(
  store: Store,
  user: StoredObject<'MongoDBUser'>,
  change: (applied: AppliedUser) => readonly AppliedUser[],
): Promise<void> {
  const uid = (await store.get(databaseKeyOf(user)))?.metadata.uid;
  const stored = uid === undefined ? null : await store.loadState(uid);
  if (uid === undefined || stored === null) return;
  const state = stored.value as State;
  const users = state.users.flatMap((applied) =>
    applied.uid === user.metadata.uid ? change(applied) : applied,
  );
  await store.commit({ state: { uid, version: stored.version, value: { ...state, users } } });
}

/** MongoDB has dropped the user already. A later user with its name is another one, and must stay. */
async function forgetUser(store: Store, user: StoredObject<'MongoDBUser'>): Promise<void> {
  await changeApplied(store, user, () => []);
  // Its status names the connection string secret only if the user owns it.
  if (user.status?.connectionStringSecretName !== undefined)
    for (const prefix of connectionRows(user)) await store.deleteSealed(prefix);
  await store.update(keyOf(user), { delete: true, finalizers: [] });
}

/** MongoDB has the later password, and keeps it until the user's Secret has another one than this store knows. */
const revokePassword = (store: Store, user: StoredObject<'MongoDBUser'>): Promise<void> =>
  changeApplied(store, user, ({ password, ...applied }) => [
    { ...applied, ...(password && { password: { ...password, revoked: true } }) },
  ]);

/**
 * Ends what may have been revoked without a record. Only the tokens and keys in `current` stay enabled. The files of a bootstrap
 * key replace it at each start.
 */
export async function disableUnconfirmed(
  store: Store,
  current: readonly Revocable[],
  now: Millis,
): Promise<readonly Affected[]> {
  await deleteShortLivedTokens(store);
  const verdictOn = judgeAccess({ current, revoked: [] });
  const affected: Affected[] = [];
  for (const row of await store.listTokens('api')) {
    if (verdictOn(asToken(row)) === 'valid') continue;
    // At time 0, no token has expired, so a wrong clock spares none.
    await store.useToken(row.id, 0);
    if ((row.expiresAt ?? Infinity) > now) affected.push({ ...asToken(row), description: row.name });
  }
  for (const { createdAt: _, ...key } of await listKeys(store)) {
    if (key.bootstrap || verdictOn(asKey(key)) === 'valid') continue;
    await setKeyDisabled(store, key, true);
    affected.push({ ...asKey(key), description: key.description });
  }
  return affected;
}
