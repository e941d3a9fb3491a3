import { formatCount } from '../../../../base/units.ts';
import { enforcedMechanisms } from '../../../../model/mongodb/mechanisms.ts';
import { editSpec, manual } from '../../../../model/remedies/remedy.ts';
import { awaitsCutover, migrationWithholds } from '../../core/activity/migration.ts';
import { rotationUnderWay } from '../../core/activity/passwordRotation.ts';
import { withholdsUsers } from '../../core/activity/restore.ts';
import { stable } from '../../core/configInputs.ts';
import type { Decision, Plan, Step } from '../../core/decisions.ts';
import { primaryOf } from '../../core/interpret.ts';
import { UNCONFIRMED } from '../../core/limits.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { needsConfig } from '../../core/pendingChange.ts';
import {
  act,
  blocked,
  blockedAt,
  isDue,
  mergeActions,
  type Planner,
  type PlannerInput,
  verdict,
  wait,
  waitUntil,
} from '../../core/planner.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
import { isUserAction, retryOf } from '../../core/state.ts';
import { connectionString } from '../../core/topology.ts';
import type { Desired, State } from '../../core/types.ts';
import { noPrimary } from '../../lifecycle/bootstrap/bootstrap.ts';
import { workingRouter } from '../../lifecycle/sharding/routers.ts';
import { dataAccessUsers } from './dataAccess.ts';
import type { DesiredUser } from './types.ts';

/** The oldest deployed version, which users and roles must be compatible with. */
export function oldestVersion(state: Pick<State, 'members'>, desired: Pick<Desired, 'version'>): string {
  const deployed = [...new Set(state.members.map((m) => m.deployedVersion))].filter((v) => v !== null);
  return deployed.sort(byNumbers.compare)[0] ?? desired.version;
}

/** Shared, because creating a collator is slow. */
const byNumbers = new Intl.Collator('en', { numeric: true });

/** A fingerprint of the system users' roles and the custom roles. */
export const systemUsersHash = (input: Pick<PlannerInput, 'desired' | 'state'>): string =>
  JSON.stringify({
    schema: 1,
    series: oldestVersion(input.state, input.desired).split('.')[0],
    roles: input.desired.roles,
    ...(awaitsCutover(input.state) && { migrating: true }),
  });

/** Creates the system users, and repairs them when an agent or a step cannot authenticate. */
export const planSystemUsers: Planner = (input) => {
  if (input.desired.deleting !== null || input.desired.suspend) return null;
  // Reconciling during a rotation would restore the old passwords.
  if (rotationUnderWay(input.state)?.begun === true && !rotationUnderWay(input.state)?.kept) return null;
  const hash = systemUsersHash(input);
  const decisions = mergeActions(
    input.state.replicaSets
      .filter((r) => r.stage !== 'bootstrap')
      .map((set) => systemUsers(input, set, hash)),
  );
  const first = input.state.replicaSets.some((r) => r.stage === 'users');
  return verdict(decisions, first && decisions.some((d) => d !== null));
};

/** Of the other system users, only `backup` may change a password. */
export const lockedOut = (replicaSet: string, message: string): Decision =>
  blockedAt(
    { replicaSet },
    'CredentialRepairRequired',
    message,
    manual(
      `log in to ${replicaSet} as the system user backup, and give userAdmin the password that Belay has stored for it; Belay retries after any change, or within ten minutes`,
    ),
  );

function systemUsers(input: PlannerInput, set: ReplicaSetState, hash: string): Decision | null {
  const members = membersIn(input.all, set.name);
  const primary = primaryOf(members);
  const retry = retryOf(input.state, 'reconcileSystemUsers', set.name);
  const drift = primary?.database?.authenticated === false || set.loginRefused === true;
  const due = set.stage === 'users' || set.usersHash !== hash || drift || retry !== null;
  if (!due) return null;
  if (primary === null) return noPrimary(set, members);
  if (retry?.code === 'CredentialRepairRequired' && !isDue(retry, input.now))
    return lockedOut(set.name, retry.message);
  if (retry?.code === 'RoleRejected' && !isDue(retry, input.now))
    return blocked(
      'Refused',
      retry.message,
      editSpec('correct the role in spec.security.roles', 'spec.security.roles'),
    );
  if (retry !== null && !isDue(retry, input.now))
    return waitUntil('RepairRetrying', retry.nextTryAt, `system users of ${set.name}: ${retry.message}`);
  const step: Step = { kind: 'reconcileSystemUsers', replicaSet: set.name, via: primary.member.name };
  return act(
    set.stage === 'users' ? 'UsersMissing' : 'UsersChanged',
    [step],
    `apply system users on ${primary.member.name}`,
  );
}

/** A fingerprint of the user. It includes the connection string, so that connection secrets stay current. */
export const userHash = (user: DesiredUser, cluster: Pick<PlannerInput, 'state' | 'desired'>): string =>
  JSON.stringify([
    user.username,
    user.db,
    [...user.roles].map((r) => `${r.db}.${r.role}`).sort(),
    user.passwordFingerprint,
    connectionString(cluster.state, cluster.desired),
    // Optional parts are omitted, so that existing fingerprints stay valid.
    ...(user.connectionSecret === undefined ? [] : [user.connectionSecret]),
    ...(user.options === undefined ? [] : [stable(user.options)]),
    ...(cluster.state.scramSha1 === true ? ['SCRAM-SHA-1'] : []),
    // Dropping a role revokes it, so the user is applied again when one of its roles is removed or added.
    ...user.roles
      .filter((held) => cluster.desired.roles.some((r) => r.role === held.role && r.db === held.db))
      .map((r) => `${r.db}.${r.role}`)
      .sort(),
  ]);

/** Applies and drops MongoDBUsers and the MCP server's users. Others are not touched, and a failure blocks nothing. */
export const planUsers: Planner = (input) => {
  if (withholdsUsers(input.state)) return null;
  if (
    input.desired.deleting !== null ||
    input.desired.suspend ||
    input.state.replicaSets.some((r) => r.stage !== 'ready')
  )
    return null;
  const mayTry = (action: string, target: string): boolean => {
    const retry = retryOf(input.state, action, target);
    return retry === null || isDue(retry, input.now);
  };
  const users = [...input.observed.users, ...dataAccessUsers(input)];
  const changed = users.filter((u) => needsApply(input, u) && mayTry('applyUser', u.uid));
  const removed = drops(input, users).filter((u) => mayTry('dropUser', `${u.db}.${u.username}`));
  if (changed.length + removed.length === 0) return null;
  const endpoint = input.desired.sharded === null ? primaryOf(input.all) : workingRouter(input.all);
  if (endpoint === null) return verdict([noEndpoint(input)]);
  const via = endpoint.member.name;
  const steps = [
    ...changed.map((user): Step => ({ kind: 'applyUser', via, user, hash: userHash(user, input) })),
    ...removed.map(({ uid, username, db }): Step => ({ kind: 'dropUser', via, uid, username, db })),
  ];
  const because = changed.length > 0 ? 'UserChanged' : 'UserRemoved';
  return verdict([act(because, steps, formatCount(steps.length, 'user'))]);
};

/**
 * A MongoDBUser that was recreated while its database was deleted continues the database user. Dropping and creating
 * it would log out the clients that have reconnected, and drivers do not log in again.
 */
export function transferUsers({ state, observed }: PlannerInput): State {
  const uids = new Set(observed.users.map(({ uid }) => uid));
  const users = state.users.map((applied) => {
    if (uids.has(applied.uid)) return applied;
    const successor = observed.users.find(
      ({ db, username }) => db === applied.db && username === applied.username,
    );
    return successor === undefined ? applied : { ...applied, uid: successor.uid, hash: UNCONFIRMED };
  });
  return users.every((user, index) => user === state.users[index]) ? state : { ...state, users };
}

/** The plan's fields about MongoDBUsers. */
export function userWork(
  { state, now }: PlannerInput,
  decisions: readonly Decision[],
): Pick<Plan, 'usersOnly' | 'retryAt'> {
  const times = state.retries.filter((r) => isUserAction(r.action) && !isDue(r, now)).map((r) => r.nextTryAt);
  const usersOnly =
    decisions.length > 0 &&
    decisions.every((d) => d.kind === 'act' && d.steps.every((step) => isUserAction(step.kind)));
  return {
    ...(usersOnly ? { usersOnly } : {}),
    ...(times.length > 0 ? { retryAt: Math.min(...times) } : {}),
  };
}

const noEndpoint = (input: PlannerInput): Decision =>
  input.desired.sharded === null
    ? noPrimary(input.state.replicaSets[0]!, input.all)
    : wait('WaitingForRouter', 'users will be updated when a router reaches the config servers');

/** The user's Secret has a password that was replaced in MongoDB, and is not set again. */
export const hasRevokedPassword = (state: State, user: DesiredUser): boolean =>
  state.users.some(
    ({ uid, password }) =>
      uid === user.uid && password?.revoked && password.fingerprint === user.passwordFingerprint,
  );

function needsApply(input: PlannerInput, user: DesiredUser): boolean {
  if (user.deleting || user.skipped === true || migrationWithholds(input, user)) return false;
  if (user.passwordFingerprint === null && user.db !== '$external') return false;
  if (hasRevokedPassword(input.state, user)) return false;
  // A failed attempt may have changed the user, even if the document has been reverted since.
  if (retryOf(input.state, 'applyUser', user.uid) !== null) return true;
  const applied = input.state.users.find(
    (u) => u.uid === user.uid && u.username === user.username && u.db === user.db,
  );
  return applied?.hash !== userHash(user, input);
}

function drops(input: PlannerInput, users: readonly DesiredUser[]): State['users'] {
  return input.state.users.filter((applied) => {
    const wanted = users.find((u) => u.uid === applied.uid);
    if (wanted === undefined || wanted.deleting) return true;
    const renamed = wanted.username !== applied.username || wanted.db !== applied.db;
    // The new name comes first, so that the application is never without a login.
    return (
      renamed &&
      input.state.users.some(
        (u) =>
          u.uid === wanted.uid &&
          u.username === wanted.username &&
          u.db === wanted.db &&
          u.hash !== UNCONFIRMED,
      )
    );
  });
}

/** Null if the servers run with their default, which is every mechanism. */
export const enablesMechanism = (desired: Desired, mechanism: string): boolean | null =>
  enforcedMechanisms(desired.mongodConfig)?.split(',').includes(mechanism) ?? null;

/**
 * MongoDB stores credentials only for the mechanisms that are enabled when a password is set. Recording that
 * SCRAM-SHA-1 has reached every member makes the planner set the passwords again.
 */
export function updateScramSha1({ state, desired }: PlannerInput): State {
  const enabled = enablesMechanism(desired, 'SCRAM-SHA-1') === true;
  if (enabled === (state.scramSha1 === true)) return state;
  const rolling = state.members.some((m) => m.stage === 'reloading' || needsConfig(state, m));
  return enabled && rolling ? state : { ...state, scramSha1: enabled };
}
