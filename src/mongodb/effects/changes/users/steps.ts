import { BelayError } from '../../../../base/error.ts';
import { keyOf } from '../../../../engine/informer.ts';
import type { StoredObject } from '../../../../engine/store.ts';
import { EXTERNAL_DB } from '../../../../model/index.ts';
import type { ManagedUser } from '../../../../protocol/goalConfig.ts';
import { recordRevocation } from '../../../../security/revocations.ts';
import { dataAccessSecrets, isDataAccessUser } from '../../../plan/changes/users/dataAccess.ts';
import { unprovenOf } from '../../../plan/changes/users/steps.ts';
import type { DesiredUser, UserStep } from '../../../plan/changes/users/types.ts';
import type { Step, StepOutcome } from '../../../plan/core/decisions.ts';
import type { State } from '../../../plan/core/types.ts';
import { outcomeOf } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { giveLogins } from '../../core/memberConfigs.ts';
import { LEFT_ANNOTATION, stagedPasswords, USER_FINALIZER } from '../../core/names.ts';
import { USER_ADMIN } from '../../core/systemUsers.ts';
import { done, type EffectTable, failed, type Work } from '../../core/work.ts';
import { changeUsers, invalidateRouterCaches, reconcileSystemUsers, rotateUsers } from './systemUsers.ts';
import { type UserObject, userCredential } from './userObjects.ts';

export const USER_EFFECTS: EffectTable<UserStep> = {
  reconcileSystemUsers: (work, step) => reconcileSystemUsers(work, step.via),
  applyUser,
  dropUser,
  stageLogins: ({ credentials, state }, step) => credentials.stage(state.uid, step.users).then(() => done()),
  giveLogins: (work, step) => giveLogins(work, step.member, step.configVersion),
  rotateUsers,
  keepLogins: async ({ credentials, state }, { users }) => {
    await credentials.keep(state.uid, users);
    return { ...done(), also: { secretPrefixesToDelete: [stagedPasswords(state.uid)] } };
  },
};

/** Creates or updates the user and publishes its connection string. Restrictions may forbid a login, so none is tried. */
async function applyUser(work: Work, step: Extract<Step, { kind: 'applyUser' }>): Promise<Effect> {
  const { desired, state, userSecrets } = work;
  const { username, db, roles, passwordRef } = step.user;
  if (isDataAccessUser(step.user) && passwordRef !== null)
    return applyDataAccessUser(work, step.via, step.user, passwordRef);
  const document = documentOf(work, step.user.uid);
  const password = passwordRef === null ? null : await userSecrets.password(passwordRef);
  if (password === null && db !== EXTERNAL_DB)
    throw new BelayError('UserPasswordMissing', `the password of ${username} is missing`);
  await holdUser(work, document.object);
  const options = optionsToSend(state, step.user);
  const precomputed = document.spec.scramSecretKeyRef !== undefined && password !== null;
  const credential = precomputed ? { password: null, scramCredentials: password } : { password };
  const unproven = step.user.keepOther && db !== EXTERNAL_DB ? unprovenOf(state, step.user) : undefined;
  const user = { user: username, db, roles, options, ...credential, ...(unproven && { keepOther: true }) };
  const outcome = await writeUser(work, step.via, user);
  if (outcome.kind !== 'done') return { outcome };
  const former = state.users.find((u) => u.uid === step.user.uid);
  if (former?.password !== undefined && former.password.fingerprint !== step.user.passwordFingerprint)
    await recordRevocation(work.store, userCredential('password', desired, former), work.clock.now());
  await userSecrets.publishConnection(document.object, desired, state);
  const stale = await invalidateRouterCaches(work, step.via);
  if (stale !== null) return stale;
  const rows = former ? await userSecrets.formerRows(document.object, former.connectionSecret ?? null) : [];
  return { outcome, also: { secretPrefixesToDelete: rows } };
}

async function applyDataAccessUser(
  work: Work,
  via: string,
  { uid, username, db, roles }: DesiredUser,
  passwordRef: string,
): Promise<Effect> {
  const password = await work.credentials.ensurePassword(passwordRef);
  const written = await writeUser(work, via, { user: username, db, roles, password, options: {} });
  const failure = written.kind === 'done' ? await invalidateRouterCaches(work, via) : { outcome: written };
  if (failure !== null) return failure;
  const former = work.state.users.find((user) => user.uid === uid)?.grant?.passwordRef ?? passwordRef;
  return { ...done(), also: { secretPrefixesToDelete: former === passwordRef ? [] : [former] } };
}

/** Precomputed credentials need write access to admin.system.users, which userAdmin lacks. */
async function writeUser(work: Work, via: string, user: ManagedUser): Promise<StepOutcome> {
  const precomputed = user.scramCredentials !== undefined;
  const answer = await changeUsers(work, via, { users: [user] }, precomputed ? 'backup' : USER_ADMIN);
  if (answer.kind !== 'done') return withAdvice(outcomeOf(answer));
  const { created, credentialsStored } = answer.result;
  if (precomputed && credentialsStored !== true)
    return failed('NotFound', `user ${user.user} was dropped before its credentials were stored`).outcome;
  return { kind: 'done', result: { userCreated: Array.isArray(created) && created.length > 0 } };
}

/** Values that reset an option. Setting the password resets `mechanisms`. */
const RESET = { authenticationRestrictions: [], customData: {} } as const;

/** The declared options, and a reset of those that were removed. Options set outside Belay are left alone. */
function optionsToSend(state: State, user: DesiredUser): Readonly<Record<string, unknown>> {
  const former = state.users.filter((u) => u.uid === user.uid).flatMap((u) => u.options ?? []);
  const resets = Object.entries(RESET).filter(([name]) => former.includes(name));
  return { ...Object.fromEntries(resets), ...user.options };
}

const TAKE_OVER = 'name a Secret with its current or a new password in spec.passwordSecretKeyRef';

function withAdvice(outcome: StepOutcome): StepOutcome {
  if (outcome.kind !== 'failed') return outcome;
  const { code, message } = outcome;
  const advised = (advice: string): StepOutcome => ({ ...outcome, message: message + advice });
  if (code === 'UserExists')
    return advised(
      `, and Belay has no record of creating it, so it is unchanged; choose another username, or ${TAKE_OVER}, after which Belay sets its password and roles, and drops it with the MongoDBUser`,
    );
  if (code === 'RoleNotFound')
    return advised("; correct spec.roles, or add the role to the database's spec.security.roles");
  if (/U_STRING|password.*empty/i.test(message))
    return {
      ...outcome,
      code: 'PasswordRejected',
      message: `SCRAM-SHA-256 does not allow this password (${message}); use one that is not empty and has no newline, control character or emoji`,
    };
  return message.includes('authMechanisms')
    ? advised("; correct spec.mechanisms, or the database's spec.security.authentication.modes")
    : outcome;
}

function documentOf(work: Work, uid: string): UserObject {
  const document = work.reading.userObjects.find((user) => user.desired.uid === uid);
  if (document !== undefined) return document;
  throw new BelayError('NotFound', 'the MongoDBUser no longer exists');
}

/** The finalizer keeps the document until the database user is dropped. */
async function holdUser(work: Work, user: StoredObject): Promise<void> {
  const latest = await work.store.get(keyOf(user));
  if (latest?.metadata.uid !== user.metadata.uid)
    throw new BelayError('NotFound', 'the MongoDBUser no longer exists');
  const { finalizers, deletionTimestamp, resourceVersion } = latest.metadata;
  const { [LEFT_ANNOTATION]: left, ...annotations } = latest.metadata.annotations;
  if (finalizers.includes(USER_FINALIZER) && left === undefined) return;
  if (deletionTimestamp !== null) throw new BelayError('NotFound', 'the MongoDBUser is being deleted');
  const change = { finalizers: [...new Set([...finalizers, USER_FINALIZER])], annotations };
  const held = await work.store.update(keyOf(user), change, resourceVersion);
  if (held !== null) work.informer.upsert(held);
}

async function dropUser(work: Work, step: Extract<Step, { kind: 'dropUser' }>): Promise<Effect> {
  const unproven = unprovenOf(work.state, step);
  const proof = unproven?.passwordRef ? await work.userSecrets.password(unproven.passwordRef) : null;
  if (unproven !== undefined && proof === null) return done();
  if (!unproven?.other && !isDataAccessUser(step))
    await recordRevocation(work.store, userCredential('user', work.desired, step), work.clock.now());
  const drop = [{ user: step.username, db: step.db, ...(proof && { ifPassword: proof }) }];
  const outcome = outcomeOf(await changeUsers(work, step.via, { drop }));
  if (outcome.kind !== 'done') return { outcome };
  const stale = await invalidateRouterCaches(work, step.via);
  if (stale !== null || !isDataAccessUser(step)) return stale ?? { outcome };
  return { outcome, also: { secretPrefixesToDelete: [dataAccessSecrets(work.state, step.uid)] } };
}
