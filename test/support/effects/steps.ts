/** Runs single steps of the provider against scripted agents and a scripted platform, and records their calls. */

import { randomBytes } from 'node:crypto';
import type { Precondition } from '../../../src/channel/agents.ts';
import { Informer } from '../../../src/engine/informer.ts';
import type { StoredObject } from '../../../src/engine/store.ts';
import { SuppliedCertificates } from '../../../src/mongodb/effects/changes/tls/supplied.ts';
import { UserSecrets } from '../../../src/mongodb/effects/changes/users/userObjects.ts';
import { Credentials } from '../../../src/mongodb/effects/core/credentials.ts';
import { perform } from '../../../src/mongodb/effects/effects.ts';
import type { Observation } from '../../../src/mongodb/effects/observe.ts';
import { BackupIndex } from '../../../src/mongodb/effects/protection/backup/catalog/objects.ts';
import type { Step } from '../../../src/mongodb/plan/core/decisions.ts';
import { initialState } from '../../../src/mongodb/plan/core/state.ts';
import type { Desired, MemberState, State } from '../../../src/mongodb/plan/core/types.ts';
import { desiredFrom } from '../../../src/mongodb/plan/spec/desired.ts';
import type { Platform } from '../../../src/platforms/platform.ts';
import type { CommandOutcome, MemberCommand, MemberGoalConfig } from '../../../src/protocol/goalConfig.ts';
import { openCertificateAuthority } from '../../../src/security/ca.ts';
import { masterKeyFrom } from '../../../src/security/seal.ts';
import { openSecrets } from '../../../src/security/secrets.ts';
import { silentLog } from '../engine/bench.ts';
import { ManualClock } from '../engine/clock.ts';
import { openMemoryStore } from '../store/memory.ts';
import { create, replicaSet } from './rig.ts';
import { singleCa } from './singleCa.ts';

const FENCE = { lease: 'clusters/0', epoch: 1 };
export const DONE: CommandOutcome = { kind: 'done', result: {} };
export const refused = (kind: 'credentials' | 'transient' | 'permanent'): CommandOutcome => ({
  kind: 'refused',
  code: 1,
  codeName: 'No',
  message: 'no',
  class: kind,
});

/** One cluster with placed members, scripted agents and their recorded calls. */
export async function scene(
  answer: (command: MemberCommand) => CommandOutcome | Promise<CommandOutcome> = () => DONE,
  over: Partial<Platform> = {},
) {
  const clock = new ManualClock(Date.UTC(2030, 0, 1));
  const store = openMemoryStore({ clock });
  const secrets = await openSecrets(store, masterKeyFrom(randomBytes(32)));
  const ca = await openCertificateAuthority(secrets, clock, { organization: 'Belay' });
  const credentials = new Credentials(secrets, singleCa(ca));
  const informer = new Informer({ store, clock, log: silentLog, kinds: ['MongoDB', 'Operation'] });
  const object = await create(store, 'MongoDB', 'orders', replicaSet());
  const desired = desiredFrom(object);
  const said: MemberCommand[] = [];
  const given: MemberGoalConfig[] = [];
  const preconditions: Precondition[] = [];
  /** In the order in which they came. */
  const order: string[] = [];
  const hooks = { publish: (): void => {} };
  const agents = {
    run: async (_: unknown, command: MemberCommand) => {
      said.push(command);
      order.push(command.kind);
      return answer(command);
    },
    publish: async (_: unknown, goalConfig: MemberGoalConfig, __: unknown, precondition: Precondition) => {
      hooks.publish();
      preconditions.push(precondition);
      given.push(goalConfig);
      order.push('publish');
    },
  };
  const platform = {
    deleteVolume: async () => ({ operationId: 'gone' }),
  };
  const deps = {
    agents,
    platforms: { hosts: { ...platform, ...over } },
    store,
    informer,
    backupIndex: new BackupIndex(informer),
    clock,
    credentials,
    certificates: new SuppliedCertificates(secrets, credentials, clock),
    userSecrets: new UserSecrets(secrets),
    installation: 'test',
  } as unknown as Parameters<typeof perform>[0];
  const observed = {
    members: [],
    userObjects: [],
    authority: ca.authority,
    services: [],
    hosts: [],
  } as unknown as Observation;
  await credentials.ensure(object.metadata.uid);
  const run = (
    step: Step,
    change: Partial<{ desired: Desired; state: State; object: StoredObject<'MongoDB'> }> = {},
    reading: Partial<Observation> = {},
  ) =>
    perform(
      deps,
      step,
      { object, desired, state: placed(desired), ...change },
      {
        stepId: 'step',
        fence: FENCE,
        observed: { ...observed, ...reading },
      },
    );
  return {
    clock,
    store,
    secrets,
    ca,
    credentials,
    informer,
    object,
    desired,
    said,
    given,
    preconditions,
    order,
    hooks,
    run,
  };
}

export const placed = (want: Desired, change: Partial<MemberState> = {}): State => {
  const state = initialState(want);
  return {
    ...state,
    members: state.members.map((m, i) => ({
      ...m,
      host: `db${i + 1}`,
      address: `db${i + 1}`,
      port: 27017,
      serviceId: `s${i}`,
      volumeId: `v${i}`,
      deployedVersion: want.version,
      stage: 'active' as const,
      ...change,
    })),
  };
};
export const passwordOf = (command: MemberCommand | undefined): string =>
  command !== undefined && 'as' in command ? command.as.password.reveal() : '';
