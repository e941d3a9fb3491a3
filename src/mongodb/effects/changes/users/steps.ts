import { BelayError } from '../../../../base/error.ts';
import { keyOf } from '../../../../engine/informer.ts';
import type { StoredObject } from '../../../../engine/store.ts';
import { EXTERNAL_DB } from '../../../../model/index.ts';
import { supports } from '../../../../protocol/features.ts';
import type { ManagedUser } from '../../../../protocol/goalConfig.ts';
import { dataAccessSecrets, isDataAccessUser } from '../../../plan/changes/users/dataAccess.ts';
import { unprovenOf } from '../../../plan/changes/users/steps.ts';
import type { AppliedUser, DesiredUser, UserStep } from '../../../plan/changes/users/types.ts';
import type { Step, StepOutcome } from '../../../plan/core/decisions.ts';
import type { State } from '../../../plan/core/types.ts';
import { commandAs, outcomeOf, runAs } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { giveLogins } from '../../core/memberConfigs.ts';
import { USER_FINALIZER } from '../../core/names.ts';
import { USER_ADMIN } from '../../core/systemUsers.ts';
import { done, type EffectTable, type Work } from '../../core/work.ts';
import { keepLogins, reconcileSystemUsers, rotateUsers } from './systemUsers.ts';
import { invalidateRouterCaches } from './userCaches.ts';
import type { UserObject } from './userObjects.ts';

export const USER_EFFECTS: EffectTable<UserStep> = {
  reconcileSystemUsers: (work, step) => reconcileSystemUsers(work, step.via),
  applyUser,
  dropUser,
  stageLogins: ({ credentials, state }, step) =>
    credentials.stage(state.uid, step.users).then(() => done({})),
  giveLogins: (work, step) => giveLogins(work, step.member, step.configVersion),
  rotateUsers,
  keepLogins: (work, step) => keepLogins(work, step.users),
};

/** Creates or updates the user and publishes its connection string. Restrictions may forbid a login, so none is tried. */
async function applyUser(work: Work, step: Extract<Step, { kind: 'applyUser' }>): Promise<Effect> {
  const { desired, state, userSecrets } = work;
  const { username, db, roles, passwordRef } = step.user;
  if (isDataAccessUser(step.user) && passwordRef !== null)
    return applyDataAccessUser(work, step.via, step.user, passwordRef);
  const document = documentOf(work, step.user.uid);
  const password = passwordRef === null ? null : await userSecrets.password(passwordRef);
  if (password === null && db !== EXTERNAL_DB) {
    throw new BelayError('UserPasswordMissing', `the password of ${username} is missing`, { retry: 'later' });
  }
  await holdUser(work, document.object);
  const options = optionsToSend(state, step.user);
  const unsupported = checkAgent(work, step.via, Object.keys(step.user.options ?? {}));
  if (unsupported !== null) return { outcome: unsupported };
  const precomputed = document.spec.scramSecretKeyRef !== undefined && password !== null;
  const credential = precomputed ? { password: null, scramCredentials: password } : { password };
  const unproven = step.user.keepOther && db !== EXTERNAL_DB ? unprovenOf(state, step.user) : undefined;
  if (unproven !== undefined && mayHarmOther(work, step.via, unproven)) {
    const message = `the agent of ${step.via} would replace the password of an existing user; upgrade Belay on its host, or ${TAKE_OVER}`;
    return { outcome: { kind: 'failed', code: 'AgentTooOld', message, retry: 'later' } };
  }
  const user = { user: username, db, roles, options, ...credential, ...(unproven && { keepOther: true }) };
  const outcome = await writeUser(work, step.via, user);
  if (outcome.kind !== 'done') return { outcome };
  await userSecrets.publishConnection(document.object, desired, state);
  const stale = await invalidateRouterCaches(work, step.via);
  if (stale !== null) return { outcome: stale };
  const former = state.users.find((u) => u.uid === step.user.uid);
  const rows =
    former === undefined
      ? []
      : await userSecrets.formerRows(document.object, former.connectionSecret ?? null);
  return { outcome, also: { secretPrefixesToDelete: rows } };
}

const TAKE_OVER = 'name a Secret with its current or a new password in spec.passwordSecretKeyRef';

/** An older agent cannot tell whose a user is. It still creates users, unless another's is known or likely. */
const mayHarmOther = (
  { reading, state }: Work,
  via: string,
  { other }: NonNullable<AppliedUser['unproven']>,
): boolean =>
  (other === true || state.adoption !== undefined) &&
  !supports(reading.members.find(({ name }) => name === via)?.facts, 'keepOtherUsers');

async function applyDataAccessUser(
  work: Work,
  via: string,
  { uid, username, db, roles }: DesiredUser,
  passwordRef: string,
): Promise<Effect> {
  const password = await work.credentials.ensurePassword(passwordRef);
  const written = await writeUser(work, via, { user: username, db, roles, password, options: {} });
  const failure = written.kind === 'done' ? await invalidateRouterCaches(work, via) : written;
  if (failure !== null) return { outcome: failure };
  const former = work.state.users.find((user) => user.uid === uid)?.grant?.passwordRef ?? passwordRef;
  return { ...done({}), also: { secretPrefixesToDelete: former === passwordRef ? [] : [former] } };
}

/** Precomputed credentials need write access to admin.system.users, which userAdmin lacks. */
async function writeUser(work: Work, via: string, user: ManagedUser): Promise<StepOutcome> {
  const precomputed = user.scramCredentials !== undefined;
  const answer = await runAs(work, via, precomputed ? 'backup' : USER_ADMIN, (as) => ({
    kind: 'reconcileUsers',
    as,
    roles: [],
    users: [user],
    drop: [],
  }));
  if (answer.kind !== 'done') return withAdvice(outcomeOf(answer, {}));
  const { created, credentialsStored } = answer.result;
  if (!precomputed || credentialsStored === true)
    return { kind: 'done', result: { userCreated: Array.isArray(created) && created.length > 0 } };
  const message = `the agent of ${via} does not support precomputed credentials; upgrade Belay on its host`;
  return { kind: 'failed', code: 'AgentTooOld', message, retry: 'later' };
}

/** Values that reset an option. Setting the password resets `mechanisms`. */
const RESET = { authenticationRestrictions: [], customData: {} } as const;

/** The declared options, and a reset of those that were removed. Options set outside Belay are left alone. */
function optionsToSend(state: State, user: DesiredUser): Readonly<Record<string, unknown>> {
  const former = state.users.filter((u) => u.uid === user.uid).flatMap((u) => u.options ?? []);
  const resets = Object.entries(RESET).filter(([name]) => former.includes(name));
  return { ...Object.fromEntries(resets), ...user.options };
}

/** An older agent would ignore the options and create the user without its restrictions. */
function checkAgent({ reading }: Work, via: string, options: readonly string[]): StepOutcome | null {
  const facts = reading.members.find(({ name }) => name === via)?.facts;
  if (options.length === 0 || supports(facts, 'userOptions')) return null;
  const message = `the agent of ${via} does not support ${options.join(', ')}; upgrade Belay on its host`;
  return { kind: 'failed', code: 'AgentTooOld', message, retry: 'later' };
}

function withAdvice(outcome: StepOutcome): StepOutcome {
  if (outcome.kind !== 'failed') return outcome;
  const { code, message } = outcome;
  if (code === 'UserExists')
    return {
      ...outcome,
      message: `${message}, and Belay has no record of creating it, so it is unchanged; choose another username, or ${TAKE_OVER}, after which Belay sets its password and roles, and drops it with the MongoDBUser`,
    };
  if (code === 'RoleNotFound')
    return {
      ...outcome,
      message: `${message}; correct spec.roles, or add the role to the database's spec.security.roles`,
    };
  if (/U_STRING|password.*empty/i.test(message))
    return {
      ...outcome,
      code: 'PasswordRejected',
      message: `SCRAM-SHA-256 does not allow this password (${message}); use one that is not empty and has no newline, control character or emoji`,
    };
  if (message.includes('authMechanisms'))
    return {
      ...outcome,
      message: `${message}; correct spec.mechanisms, or the database's spec.security.authentication.modes`,
    };
  return outcome;
}

function documentOf(work: Work, uid: string): UserObject {
  const document = work.reading.userObjects.find((user) => user.desired.uid === uid);
  if (document !== undefined) return document;
  throw new BelayError('NotFound', 'the MongoDBUser no longer exists', { retry: 'later' });
}

/** The finalizer keeps the document until the database user is dropped. */
async function holdUser(work: Work, user: StoredObject): Promise<void> {
  const latest = await work.store.get(keyOf(user));
  if (latest === null || latest.metadata.uid !== user.metadata.uid) {
    throw new BelayError('NotFound', 'the MongoDBUser no longer exists', { retry: 'later' });
  }
  const { finalizers, deletionTimestamp, resourceVersion } = latest.metadata;
  if (finalizers.includes(USER_FINALIZER)) return;
  if (deletionTimestamp !== null) throw new BelayError('NotFound', 'the MongoDBUser is being deleted');
  const held = await work.store.update(
    keyOf(user),
    { finalizers: [...finalizers, USER_FINALIZER] },
    resourceVersion,
  );
  if (held !== null) work.informer.upsert(held);
}

async function dropUser(work: Work, step: Extract<Step, { kind: 'dropUser' }>): Promise<Effect> {
  const unproven = unprovenOf(work.state, step);
  const proof = unproven?.passwordRef ? await work.userSecrets.password(unproven.passwordRef) : null;
  if (unproven !== undefined && (proof === null || mayHarmOther(work, step.via, unproven))) return done({});
  const drop = [{ user: step.username, db: step.db, ...(proof && { ifPassword: proof }) }];
  const { outcome } = await commandAs(work, step.via, USER_ADMIN, (as) => ({
    kind: 'reconcileUsers',
    as,
    roles: [],
    users: [],
    drop,
  }));
  if (outcome.kind !== 'done') return { outcome };
  const stale = await invalidateRouterCaches(work, step.via);
  if (stale !== null || !isDataAccessUser(step)) return { outcome: stale ?? outcome };
  return { outcome, also: { secretPrefixesToDelete: [dataAccessSecrets(work.state, step.uid)] } };
}
