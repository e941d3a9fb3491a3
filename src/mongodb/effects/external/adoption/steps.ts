/** Commands on the primary of a replica set under adoption, sent by the agent that inspected it. */

import { BelayError } from '../../../../base/error.ts';
import { SECOND } from '../../../../base/units.ts';
import { SYSTEM_USERNAMES } from '../../../../model/index.ts';
import { mapAt, textAt } from '../../../../model/schema/paths.ts';
import type { ExternalCommand } from '../../../../protocol/external.ts';
import type { CommandOf } from '../../../../protocol/goalConfig.ts';
import { reconfigLimit } from '../../../../protocol/reconfigLimit.ts';
import { isDataAccessUser } from '../../../plan/changes/users/dataAccess.ts';
import { ADOPTED_PREFIX, sharesKey } from '../../../plan/core/activity/adoption.ts';
import { sharedSetOf } from '../../../plan/external/adoption/sharedSet.ts';
import { STEP_DOWN_PERIOD } from '../../../plan/external/adoption/takeover.ts';
import type { AdoptionStep, PrimaryCommand } from '../../../plan/external/adoption/types.ts';
import { systemUsers } from '../../changes/users/systemUsers.ts';
import { outcomeOf, run, type WithoutLogin } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { publish } from '../../core/memberConfigs.ts';
import { BACKUPS_ONLY_ROLES, managedRoles } from '../../core/systemUsers.ts';
import { commandLimit } from '../../core/within.ts';
import { done, type EffectTable, type Work } from '../../core/work.ts';
import { externalAccess, readKeyfile } from './access.ts';

/** How long the server waits for a secondary to catch up. */
const SERVER_WAIT = 10 * SECOND;
const SYSTEM_USERS = SYSTEM_USERNAMES.map((user) => ADOPTED_PREFIX + user);
const SYSTEM_ROLES = managedRoles({ roles: [] }, ADOPTED_PREFIX);

export const ADOPTION_EFFECTS: EffectTable<AdoptionStep> = {
  addSystemUsers: async (work, step) => {
    const change = step.backupsOnly
      ? await onlyMonitor(work)
      : { roles: SYSTEM_ROLES, users: await systemUsers(work) };
    return changeUsers(work, step, change);
  },
  dropSystemUsers: async (work, step) => {
    const { adoption, users, uid } = work.state;
    if (adoption?.monitorUser !== undefined) {
      const { user, db, password } = await work.credentials.login(uid, 'clusterMonitor');
      const ifOwn = adoption.monitorUser === 'sent' && { ifPassword: password };
      return changeUsers(work, step, { drop: [{ user, db, ...ifOwn }] });
    }
    const dataAccess = users.filter(isDataAccessUser).map(({ username }) => username);
    return changeUsers(work, step, removalOf([...SYSTEM_USERS, ...dataAccess]));
  },
  importKey: async (work) => {
    await prepareAdoption(work);
    return done();
  },
  stopBackupMember: (work, { member, configVersion }) =>
    publish(work, member, configVersion, { run: 'stopped' }),
  replaceServer: (work, { member, configVersion }) => publish(work, member, configVersion),
  stopReplacement: (work, { member, configVersion }) =>
    publish(work, member, configVersion, { run: 'stopped' }),
  returnFiles: async (work, { member }) => {
    const users = [
      ...SYSTEM_USERS,
      ...work.state.users.filter(isDataAccessUser).map(({ username }) => username),
    ];
    const roles = SYSTEM_ROLES.map(({ role }) => role);
    const answer = await run(work, member, { kind: 'returnFiles', users, roles });
    const leftovers = answer.kind === 'done' && textAt(answer.result, 'failure');
    return { outcome: outcomeOf(answer, leftovers ? { leftovers } : {}) };
  },
  returnPbm: (work, step) => send(work, step, { kind: 'returnPbm', owner: work.state.uid }),
  setWriteConcern: (work, step) => {
    const { replication } = sharedSetOf({ ...work, observed: work.reading })?.database ?? {};
    // The command replaces wtimeout and j too.
    const defaultWriteConcern = { ...mapAt(replication?.defaultConcerns, 'defaultWriteConcern'), w: step.w };
    return send(work, step, { kind: 'setDefaultConcerns', concerns: { defaultWriteConcern } });
  },
  changeMembers: (work, step) =>
    send(work, step, { kind: 'reconfig', config: step.config, maxTimeMillis: reconfigLimit(step.config) }),
  movePrimary: (work, step) =>
    send(work, step, {
      kind: 'stepDown',
      forSeconds: STEP_DOWN_PERIOD / SECOND,
      catchUpSeconds: SERVER_WAIT / SECOND,
    }),
};

type UserChange = Partial<Pick<CommandOf<'reconcileUsers'>, 'roles' | 'users' | 'drop' | 'dropRoles'>>;

const changeUsers = (work: Work, step: PrimaryCommand, change: UserChange): Promise<Effect> =>
  send(work, step, { kind: 'reconcileUsers', roles: [], users: [], drop: [], ...change });

/** Drops these users and the roles of the system users. */
const removalOf = (users: readonly string[]): UserChange => ({
  drop: users.map((user) => ({ user, db: 'admin' })),
  dropRoles: SYSTEM_ROLES.map(({ role, db }) => ({ role, db })),
});

/** A takeover that returns to backups only has created the other system users too. */
async function onlyMonitor({ state, credentials }: Work): Promise<UserChange> {
  const login = await credentials.login(state.uid, 'clusterMonitor');
  const known = state.adoption?.monitorUser;
  const users = [{ ...login, roles: BACKUPS_ONLY_ROLES, ...(known === 'sent' && { keepOther: true }) }];
  return known === undefined
    ? { users, ...removalOf(SYSTEM_USERS.filter((user) => user !== login.user)) }
    : { users };
}

async function send(
  work: Work,
  { primary }: PrimaryCommand,
  command: WithoutLogin<ExternalCommand['command']>,
): Promise<Effect> {
  const { agents, reading, userSecrets, clock, fence } = work;
  const access = await externalAccess(work, (name) => userSecrets.password(name), clock.now());
  if (!access.ok) throw new BelayError('SecretMissing', access.error.message);
  const { login, ...tls } = access.value;
  const via = reading.adoption?.via;
  const request = { ...tls, host: primary, command: { ...command, as: login } };
  const answer =
    via && (await agents.runExternal?.(via, request, { timeoutMillis: commandLimit(command), fence }));
  if (!answer) throw new BelayError('AgentNotConnected', `no host reaches ${primary}`);
  return { outcome: outcomeOf(answer) };
}

/** Stores the existing key for the new members, and the prefix of the system users. */
export async function prepareAdoption({ desired, state, credentials, userSecrets }: Work): Promise<void> {
  const keyfile = await readKeyfile(desired, (name) => userSecrets.password(name));
  if (keyfile !== null) await credentials.importKey(state.uid, keyfile);
  else if (sharesKey(state)) throw new BelayError('SecretMissing', 'the Secret with the keyfile is missing');
  await credentials.setUserPrefix(state.uid, ADOPTED_PREFIX);
}
