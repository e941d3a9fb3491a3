import { CONFIG_STEP, withVersionUsed } from '../../core/configDelivery.ts';
import { guardMemberIdle, guardNoRestart, guardPrimary, guardPrimaryOrRouter } from '../../core/guard.ts';
import { UNCONFIRMED } from '../../core/limits.ts';
import { withUsersCreated } from '../../core/prediction/model.ts';
import { withMember, withoutRetry, withReplicaSet } from '../../core/state.ts';
import {
  BACKGROUND_STEP,
  CONFLICTS_WITH_BACKUPS,
  clusterTarget,
  harmless,
  NO_IMPACT,
  ONLINE_STEP,
  replicaSetTarget,
  type StepTable,
  withWork,
} from '../../core/stepDefinition.ts';
import type { State } from '../../core/types.ts';
import { grantOf, isDataAccessUser, isGranted, withGrantUnconfirmed } from './dataAccess.ts';
import type { AppliedUser, DesiredUser, UserStep } from './types.ts';
import { systemUsersHash } from './users.ts';

export const USER_STEPS: StepTable<UserStep> = {
  reconcileSystemUsers: {
    ...ONLINE_STEP,
    target: replicaSetTarget,
    guard: guardPrimary,
    onSuccess: (state, step, { usersHash = null }) =>
      withReplicaSet(state, step.replicaSet, { stage: 'ready', usersHash, loginRefused: false }),
    predictResult: (cluster) => ({ usersHash: systemUsersHash(cluster) }),
    predict: withUsersCreated,
    describe: () => harmless('create clusterAdmin, clusterMonitor, backup, databaseAdmin and roles'),
  },
  applyUser: {
    ...BACKGROUND_STEP,
    target: (step) => step.user.uid,
    guard: guardPrimaryOrRouter,
    // Recorded first, so the user is dropped even if the MongoDBUser is deleted before the reply arrives.
    onIntent: (state, { user }) => {
      if (!state.users.some((u) => isSameUser(u, user))) {
        const unproven = user.keepOther && { unproven: { passwordRef: user.passwordRef } };
        return { ...state, users: [...state.users, { ...appliedUser(user, UNCONFIRMED), ...unproven }] };
      }
      const sent = withOptionsSent(isGranted(state, user) ? state : withGrantUnconfirmed(state, user), user);
      return withProof(
        sent,
        user,
        (before) => user.keepOther && { ...before, passwordRef: user.passwordRef },
      );
    },
    onFailure: (state, { user }, code) =>
      code === 'UserExists'
        ? withProof(state, user, (before) => ({ ...before, other: true }))
        : withRefusedLogin(state, code),
    onSuccess: (state, { user, hash }, { userCreated }, { now }) => {
      // A user without a password has no other proof than the reply.
      const unproven = user.passwordRef === null && !userCreated ? unprovenOf(state, user) : undefined;
      const known = state.users.find((u) => isSameUser(u, user))?.password;
      const fingerprint = user.passwordFingerprint;
      const password = known?.fingerprint === fingerprint ? known : { fingerprint, since: now };
      const applied = { ...appliedUser(user, hash), password, ...(unproven && { unproven }) };
      return { ...state, users: [...state.users.filter((u) => !isSameUser(u, user)), applied] };
    },
    describe: ({ user }) => ({ ...NO_IMPACT, label: `${user.db}.${user.username}` }),
  },
  dropUser: {
    ...BACKGROUND_STEP,
    target: (step) => `${step.db}.${step.username}`,
    guard: guardPrimaryOrRouter,
    onIntent: withGrantUnconfirmed,
    onFailure: (state, _, code) => withRefusedLogin(state, code),
    onSuccess: (state, step) => {
      const users = state.users.filter((u) => !isSameUser(u, step));
      const next = { ...withDroppedUser(state, step), users };
      return next.users.some((u) => u.uid === step.uid) ? next : withoutRetry(next, 'applyUser', step.uid);
    },
  },
  stageLogins: {
    ...BACKGROUND_STEP,
    target: clusterTarget,
    onSuccess: (state) => withWork(state, 'RotateUsers', () => ({ staged: true })),
  },
  giveLogins: {
    ...CONFIG_STEP,
    guard: (step, input) => guardMemberIdle(step, input) ?? guardNoRestart(step, input),
    onIntent: withVersionUsed,
    onSuccess: (state, step, { activated = null }) => withMember(state, step.member, { activated }),
  },
  rotateUsers: {
    ...BACKGROUND_STEP,
    target: replicaSetTarget,
    guard: guardPrimary,
    conflicts: CONFLICTS_WITH_BACKUPS,
    onIntent: (state) => withWork(state, 'RotateUsers', () => ({ begun: true })),
    onSuccess: (state, step, result) =>
      withWork(state, 'RotateUsers', ({ sets, unconfirmed }) => ({
        sets: [...sets, step.replicaSet],
        ...(unconfirmed && { unconfirmed: [...unconfirmed, ...(result.unconfirmed ?? [])] }),
      })),
  },
  keepLogins: {
    ...BACKGROUND_STEP,
    target: clusterTarget,
    onSuccess: (state, { users }, _, { now }) => ({
      ...withWork(state, 'RotateUsers', () => ({ kept: true })),
      passwordsRotatedAt: {
        ...state.passwordsRotatedAt,
        ...Object.fromEntries(users.map((user) => [user, now])),
      },
    }),
  },
};

/** Agents do not log in as userAdmin, so only a step that does can notice that its password was changed by hand. */
const withRefusedLogin = (state: State, code: string): State =>
  code === 'CredentialRepairRequired'
    ? { ...state, replicaSets: state.replicaSets.map((set) => ({ ...set, loginRefused: true })) }
    : state;

type UserName = Pick<AppliedUser, 'uid' | 'username' | 'db'>;
type Unproven = AppliedUser['unproven'];

const isSameUser = (a: AppliedUser, b: UserName): boolean =>
  a.uid === b.uid && a.username === b.username && a.db === b.db;

const MAX_DROPPED_USERS = 1_000;

/** A user that was found with another password was never Belay's, and has not been dropped. */
function withDroppedUser(state: State, user: UserName): State {
  if (unprovenOf(state, user)?.other) return state;
  const name = `${user.db}.${user.username}`;
  const others = (state.droppedUsers ?? []).filter((each) => each !== name);
  return { ...state, droppedUsers: [...others, name].slice(-MAX_DROPPED_USERS) };
}

export const unprovenOf = (state: State, user: UserName): Unproven =>
  state.users.find((u) => isSameUser(u, user))?.unproven;

/** A user that Belay manages stays managed. */
function withProof(state: State, user: UserName, change: (before: NonNullable<Unproven>) => Unproven): State {
  const before = unprovenOf(state, user);
  if (before === undefined) return state;
  const unproven = change(before);
  const changed = ({ unproven: _, ...rest }: AppliedUser): AppliedUser => ({
    ...rest,
    ...(unproven && { unproven }),
  });
  return { ...state, users: state.users.map((u) => (isSameUser(u, user) ? changed(u) : u)) };
}

const appliedUser = (user: DesiredUser, hash: string): AppliedUser => ({
  uid: user.uid,
  username: user.username,
  db: user.db,
  ...(user.connectionSecret === undefined ? {} : { connectionSecret: user.connectionSecret }),
  ...(user.options === undefined ? {} : { options: Object.keys(user.options) }),
  ...(isDataAccessUser(user) && hash !== UNCONFIRMED ? { grant: grantOf(user) } : {}),
  hash,
});

function withOptionsSent(state: State, user: DesiredUser): State {
  const sent = Object.keys(user.options ?? {});
  if (sent.length === 0) return state;
  const users = state.users.map((u) =>
    isSameUser(u, user) ? { ...u, options: [...new Set([...(u.options ?? []), ...sent])] } : u,
  );
  return { ...state, users };
}
