/** The status of a MongoDBUser, computed in its cluster's reconcile. Every wait has a reason. */

import { belay } from '../../../../base/commandLine.ts';
import type { StoredObject } from '../../../../engine/store.ts';
import { EXTERNAL_DB } from '../../../../model/index.ts';
import type { Loose } from '../../../../model/schema/paths.ts';
import { unprovenOf } from '../../../plan/changes/users/steps.ts';
import type { AppliedUser } from '../../../plan/changes/users/types.ts';
import { enablesMechanism, hasRevokedPassword, userHash } from '../../../plan/changes/users/users.ts';
import { migrationWithholds } from '../../../plan/core/activity/migration.ts';
import type { Configured } from '../../../plan/core/cluster.ts';
import type { Plan } from '../../../plan/core/decisions.ts';
import { UNCONFIRMED } from '../../../plan/core/limits.ts';
import type { State } from '../../../plan/core/types.ts';
import { connectionSecretName, type UserObject } from './userObjects.ts';

interface UserPhase {
  readonly phase: 'Pending' | 'Reconciling' | 'Ready' | 'Failed' | 'Deleting';
  readonly reason: string;
  readonly message: string;
}

const KEPT =
  'Belay has no record of creating this user, so deleting the MongoDBUser leaves it in the database; remove it with dropUser';

const LOCKED_OUT = 'the user is locked out, and cannot log in until it has another password or username';

/** The engine adds `lastTransitionTime`. */
export function userStatus(user: UserObject, cluster: Configured, plan: Plan): Loose {
  const { state } = cluster;
  const applied =
    state.users.find((u) => u.uid === user.desired.uid && sameName(u, user) && u.hash !== UNCONFIRMED) ??
    null;
  const mechanisms = user.spec.db === EXTERNAL_DB ? ['MONGODB-X509'] : (user.spec.mechanisms ?? []);
  const warnings = mechanisms
    .filter((name) => enablesMechanism(cluster.desired, name) === false)
    .map(
      (name) =>
        `cannot authenticate with ${name.replace('MONGODB-', '')} until the database's spec.security.authentication.modes lists it`,
    );
  const kept = applied?.unproven ? [KEPT] : [];
  const current = userPhase(user, applied, cluster, plan);
  return {
    ...userPhaseStatus(user.object, current),
    warnings: [...warnings, ...kept, ...(user.desired.lockedOut ? [LOCKED_OUT] : [])],
    ...(applied && { username: applied.username, db: applied.db }),
    ...(current.phase === 'Ready' && {
      roles: user.spec.roles,
      connectionStringSecretName: connectionSecretName(user.object),
    }),
  };
}

const sameName = (applied: AppliedUser, user: UserObject): boolean =>
  applied.username === user.desired.username && applied.db === user.desired.db;

function userPhase(
  user: UserObject,
  applied: AppliedUser | null,
  cluster: Configured,
  plan: Plan,
): UserPhase {
  const { state } = cluster;
  const { desired } = user;
  const problem = problemOf(user, state);
  if (problem !== null) return problem;
  if (desired.deleting)
    return { phase: 'Deleting', reason: 'Deleting', message: 'dropping the user from the database' };
  if (applied?.hash === userHash(desired, cluster)) {
    return { phase: 'Ready', reason: 'Applied', message: 'the user is up to date' };
  }
  if (cluster.desired.paused)
    return { phase: 'Pending', reason: 'Paused', message: 'waiting, because the database is paused' };
  if (migrationWithholds(cluster, desired)) {
    const message = state.migration?.blocked
      ? 'waiting for the cutover, because its roles could write during the migration'
      : 'waiting until the migration has blocked writes';
    return { phase: 'Pending', reason: 'Migrating', message };
  }
  const ready = state.replicaSets.every((set) => set.stage === 'ready');
  if (ready && plan.act?.because === 'UserChanged') {
    return { phase: 'Reconciling', reason: 'UserChanged', message: 'applying the user to the database' };
  }
  return ready
    ? { phase: 'Pending', reason: 'WaitingForPrimary', message: 'waiting for a primary' }
    : { phase: 'Pending', reason: 'WaitingForCluster', message: 'waiting for the cluster to become ready' };
}

function problemOf(user: UserObject, state: State): UserPhase | null {
  const { desired, refused } = user;
  const names = state.users
    .filter((u) => u.uid === desired.uid && (desired.deleting || !sameName(u, user)))
    .map((u) => `${u.db}.${u.username}`);
  const drop = state.retries.find((r) => r.action === 'dropUser' && names.includes(r.member));
  if (drop !== undefined) {
    const message = `${drop.member} could not be dropped: ${drop.message}`;
    return { phase: desired.deleting ? 'Deleting' : 'Pending', reason: drop.code, message };
  }
  if (desired.deleting) return null;
  if (refused !== null) return { phase: 'Failed', ...refused };
  if (desired.passwordRef !== null && desired.passwordFingerprint === null) {
    const message = `password secret ${desired.passwordRef} does not exist`;
    return { phase: 'Pending', reason: 'UserPasswordMissing', message };
  }
  if (hasRevokedPassword(state, desired)) {
    const reset = belay(user.object.metadata.namespace, 'reset-password', desired.name);
    const message = `the restored state has a password that was replaced since, so Belay leaves the user as it is; apply its current Secret, or run: ${reset}`;
    return { phase: 'Pending', reason: 'PasswordRevoked', message };
  }
  const retry = state.retries.find((r) => r.action === 'applyUser' && r.member === desired.uid);
  if (retry === undefined) return null;
  // The document has been corrected since that attempt.
  if (retry.code === 'UserExists' && !(desired.keepOther && unprovenOf(state, desired)?.other)) return null;
  const phase = ['CredentialRepairRequired', 'UserExists'].includes(retry.code) ? 'Failed' : 'Pending';
  return { phase, reason: retry.code, message: retry.message };
}

/** Warnings for the database's status, one for each MongoDBUser with a problem. */
export const userWarnings = (users: readonly UserObject[], state: State): readonly string[] =>
  users.flatMap((user) => {
    const message = problemOf(user, state)?.message ?? (user.desired.lockedOut && LOCKED_OUT);
    return message === undefined ? [] : [`MongoDBUser ${user.desired.name} is not ready: ${message}`];
  });

export function userPhaseStatus({ metadata }: StoredObject, { phase, reason, message }: UserPhase): Loose {
  const observedGeneration = metadata.generation;
  const ready = {
    type: 'Ready',
    status: phase === 'Ready' ? 'True' : 'False',
    reason,
    message,
    observedGeneration,
  };
  return { observedGeneration, phase, message, conditions: [ready], warnings: [] };
}
