/** Carries out a lock-out: first the tokens, so that none can read a new password, and then the users. */

import type { LockedToken, LockedUser, LockOut, LockOutRequest } from '../../../api/lockOut.ts';
import { asBelayError } from '../../../base/error.ts';
import { inLanes } from '../../../base/lanes.ts';
import { secret } from '../../../base/secret.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { lockOutMark } from '../../../mongodb/effects/changes/users/lockedOut.ts';
import { lockOutCredential, UserSecrets } from '../../../mongodb/effects/changes/users/userObjects.ts';
import { newPassword } from '../../../mongodb/effects/core/credentials.ts';
import { databaseKeyOf } from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import type { LogOutRequest } from '../../../protocol/access.ts';
import { type Identity, requireRole } from '../../../security/grants.ts';
import { recordRevocation } from '../../../security/revocations.ts';
import type { AuditEntry } from '../../auth/auditLog.ts';
import type { ApiDeps } from '../../deps.ts';
import { endConnections } from '../connections/logOut.ts';
import { storePassword } from '../connections/password.ts';
import { admitRequest, createOperation } from '../operations/service.ts';
import { activityOf } from './activity.ts';
import { DATABASES_AT_ONCE, storedAccess } from './list.ts';
import { findUser, type Target } from './targets.ts';
import { type FoundToken, findToken } from './tokens.ts';

export interface Caller {
  readonly identity: Identity;
  readonly isPlan: boolean;
  readonly audit: (entry: Pick<AuditEntry, 'namespace' | 'target' | 'detail'>) => Promise<void>;
}

type Outcome = Pick<LockedUser, 'operation' | 'failure' | 'unconfirmed'>;

const databaseOf = (target: Target): { readonly namespace: string; readonly name: string } =>
  target.method !== 'Rotate' && target.document !== null
    ? databaseKeyOf(target.document)
    : target.database!.metadata;

/** A wrong name changes nothing, because every name is looked up first. */
export async function lockOut(deps: ApiDeps, request: LockOutRequest, caller: Caller): Promise<LockOut> {
  const { identity, isPlan } = caller;
  const what = 'lock out users and tokens';
  if (request.tokens.length > 0) requireRole(identity, 'admin', null, what);
  requireRole(identity, 'operator', request.namespace, what);
  const found = await Promise.all([...new Set(request.tokens)].map((id) => findToken(deps, id)));
  const targets: Target[] = [];
  for (const word of request.users) targets.push(await findUser(deps, request.namespace, word));
  for (const target of targets)
    for (const { namespace } of [target, databaseOf(target)])
      requireRole(identity, 'operator', namespace, what);

  const tokens = found.length === 0 ? [] : await revokeTokens(deps, found, caller);
  for (const { namespace, user } of request.replaceSecrets ? tokens.flatMap(({ secrets }) => secrets) : [])
    if (user !== undefined) targets.push(await findUser(deps, namespace, user));

  const distinct = [
    ...new Map(targets.map((target) => [`${target.namespace}/${target.id}`, target])).values(),
  ];
  const outcomes = new Map<Target, Outcome>();
  const byDatabase = Map.groupBy(isPlan ? [] : distinct, ({ database }) => database?.metadata.uid);
  await inLanes(byDatabase.values(), DATABASES_AT_ONCE, (group) =>
    lockOutUsers(deps, group, caller, outcomes),
  );
  const users = distinct.map(
    (target): LockedUser => ({
      namespace: target.namespace,
      id: target.id,
      database: databaseOf(target).name,
      method: target.method,
      ...(target.method === 'Disable' && { advice: target.advice }),
      ...(target.database === null && { absent: true }),
      unconfirmed: [],
      ...outcomes.get(target),
    }),
  );
  return { tokens, users };
}

async function revokeTokens(
  deps: ApiDeps,
  found: readonly FoundToken[],
  { isPlan, audit }: Caller,
): Promise<readonly LockedToken[]> {
  // Join tokens and sessions can be listed only before they end, and the other credentials only after the token's last request.
  const before = await storedAccess(deps);
  for (const { revoke, target, name } of found) {
    if (isPlan || revoke === null) continue;
    await audit({ target, detail: `name=${name}` });
    await revoke();
  }
  const all = [...before, ...(isPlan ? [] : await storedAccess(deps))];
  const stored = [...new Map(all.map((entry) => [`${entry.kind} ${entry.id}`, entry])).values()];
  const tokens: LockedToken[] = [];
  for (const token of found) {
    const { id, name, revoke } = token;
    tokens.push({ id, name, wasRevoked: revoke === null, ...(await activityOf(deps, token, stored)) });
  }
  return tokens;
}

/** Locks out the users of one database. A failure for one of them does not spare the others. */
async function lockOutUsers(
  deps: ApiDeps,
  targets: readonly Target[],
  { identity, audit }: Caller,
  outcomes: Map<Target, Outcome>,
): Promise<void> {
  const failed = (failure: unknown): Outcome => ({ failure: asBelayError(failure).message, unconfirmed: [] });
  const requests = new Map<Target, LogOutRequest>();
  for (const target of targets) {
    const { namespace, name } = databaseOf(target);
    await audit({
      namespace,
      target: `MongoDB/${name}`,
      detail: `user=${target.id} method=${target.method}`,
    });
    if (target.method !== 'Rotate')
      await revokeCredential(deps, target, identity).then(
        (request) => requests.set(target, request),
        (failure) => outcomes.set(target, failed(failure)),
      );
  }
  const database = targets[0]?.database;
  if (!database) return;
  const unconfirmed = requests.size === 0 ? [] : await endConnections(deps, database, [...requests.values()]);
  for (const target of requests.keys()) outcomes.set(target, { unconfirmed });
  const system = targets.filter((target) => target.method === 'Rotate');
  if (system.length === 0) return;
  const rotation = await rotate(
    deps,
    database,
    system.map(({ systemUser }) => systemUser),
    identity,
  ).catch(failed);
  for (const target of system) outcomes.set(target, rotation);
}

/** Makes the change in the store, from which the reconciler applies it to a database that is unavailable now. */
async function revokeCredential(
  deps: ApiDeps,
  target: Exclude<Target, { method: 'Rotate' }>,
  by: Identity,
): Promise<LogOutRequest> {
  const { name, document } = target;
  if (target.method === 'NewPassword') {
    const password = secret(newPassword());
    await storePassword(deps, target.document, password, by);
    return { ...name, password };
  }
  const credential = lockOutCredential(databaseOf(target), { db: name.db, username: name.user });
  const mark = document && {
    lockedOut: lockOutMark(await new UserSecrets(deps.secrets).desired(document, true)),
  };
  await recordRevocation(deps.store, { ...credential, ...mark }, deps.clock.now());
  return { ...name, disable: true };
}

/** Agents log in as the system users, so their passwords change only in an operation. */
async function rotate(
  deps: ApiDeps,
  { metadata }: StoredObject<'MongoDB'>,
  users: readonly string[],
  by: Identity,
): Promise<Outcome> {
  const spec = {
    type: 'RotateUsers',
    mongodbResourceRef: { name: metadata.name },
    users,
    endConnections: true,
  };
  const admitted = await admitRequest(deps, { spec }, metadata.namespace, { by, dryRun: false });
  return { operation: (await createOperation(deps, admitted, by.name)).metadata.name, unconfirmed: [] };
}
