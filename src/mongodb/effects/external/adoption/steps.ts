/** Commands on the primary of a replica set under adoption, sent by the agent that inspected it. */
import { BelayError } from '../../../../base/error.ts';
import { SECOND } from '../../../../base/units.ts';
import { SYSTEM_USERNAMES } from '../../../../model/index.ts';
import { mapAt } from '../../../../model/schema/paths.ts';
import type { ExternalCommand } from '../../../../protocol/external.ts';
import type { Login } from '../../../../protocol/goalConfig.ts';
import { isDataAccessUser } from '../../../plan/changes/users/dataAccess.ts';
import { ADOPTED_PREFIX, sharesKey } from '../../../plan/core/activity/adoption.ts';
import { sharedSetOf } from '../../../plan/external/adoption/sharedSet.ts';
import { STEP_DOWN_PERIOD } from '../../../plan/external/adoption/takeover.ts';
import type { AdoptionStep } from '../../../plan/external/adoption/types.ts';
import { systemUsers } from '../../changes/users/systemUsers.ts';
import { outcomeOf } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { managedRoles } from '../../core/systemUsers.ts';
import { COMMAND_LIMIT } from '../../core/within.ts';
import type { EffectTable, Work } from '../../core/work.ts';
import { externalAccess, readKeyfile } from './access.ts';

/** How long the server waits for a configuration to be committed, or for a secondary to catch up. */
const SERVER_WAIT = 10 * SECOND;
const SYSTEM_ROLES = managedRoles({ roles: [] }, ADOPTED_PREFIX);

export const ADOPTION_EFFECTS: EffectTable<AdoptionStep> = {
  addSystemUsers: async (work, step) => {
    const users = await systemUsers(work);
    return send(work, step, (as) => ({ kind: 'reconcileUsers', as, roles: SYSTEM_ROLES, users, drop: [] }));
  },
  dropSystemUsers: (work, step) =>
    send(work, step, (as) => ({
      kind: 'reconcileUsers',
      as,
      roles: [],
      users: [],
      drop: [
        ...SYSTEM_USERNAMES.map((user) => ADOPTED_PREFIX + user),
        ...work.state.users.filter(isDataAccessUser).map(({ username }) => username),
      ].map((user) => ({ user, db: 'admin' })),
      dropRoles: SYSTEM_ROLES.map(({ role, db }) => ({ role, db })),
    })),
  returnPbm: (work, step) => send(work, step, (as) => ({ kind: 'returnPbm', as, owner: work.state.uid })),
  setWriteConcern: (work, step) => {
    const { replication } = sharedSetOf({ ...work, observed: work.reading })?.database ?? {};
    // The command replaces wtimeout and j too.
    const defaultWriteConcern = { ...mapAt(replication?.defaultConcerns, 'defaultWriteConcern'), w: step.w };
    return send(work, step, (as) => ({ kind: 'setDefaultConcerns', as, concerns: { defaultWriteConcern } }));
  },
  changeMembers: (work, step) =>
    send(work, step, (as) => ({ kind: 'reconfig', as, config: step.config, maxTimeMillis: SERVER_WAIT })),
  movePrimary: (work, step) =>
    send(work, step, (as) => ({
      kind: 'stepDown',
      as,
      forSeconds: STEP_DOWN_PERIOD / SECOND,
      catchUpSeconds: SERVER_WAIT / SECOND,
    })),
};

async function send(
  work: Work,
  { primary }: AdoptionStep,
  command: (as: Login) => ExternalCommand['command'],
): Promise<Effect> {
  const { agents, reading, userSecrets, clock, fence } = work;
  const access = await externalAccess(work, (name) => userSecrets.password(name), clock.now());
  if (!access.ok) throw new BelayError('SecretMissing', access.error.message);
  const { login, ...tls } = access.value;
  const via = reading.adoption?.via;
  const request = { ...tls, host: primary, command: command(login) };
  const answer = via && (await agents.runExternal?.(via, request, { timeoutMillis: COMMAND_LIMIT, fence }));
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
