import { formatCount } from '../../../../base/units.ts';
import { replacesStandalone } from '../../core/activity/adoption.ts';
import { type Cluster, viewsOfSet } from '../../core/cluster.ts';
import type { StepOf } from '../../core/decisions.ts';
import { guardPrimary, type Refusal, refuse } from '../../core/guard.ts';
import { initiated, runsAssignedConfig } from '../../core/interpret.ts';
import {
  initiatedDatabase,
  membersOfSet,
  updateFacts,
  withSetConfig,
  withUsersCreated,
} from '../../core/prediction/model.ts';
import { pendingOf, withReplicaSet } from '../../core/state.ts';
import { harmless, ONLINE_STEP, replicaSetTarget, type StepTable } from '../../core/stepDefinition.ts';
import type { BootstrapStep } from './types.ts';

export const BOOTSTRAP_STEPS: StepTable<BootstrapStep> = {
  initiate: {
    ...ONLINE_STEP,
    target: replicaSetTarget,
    guard: guardInitiate,
    onIntent: (state, { replicaSet, via }) => {
      const initiatedVia = state.replicaSets.find((r) => r.name === replicaSet)?.initiatedVia ?? via;
      return withReplicaSet(state, replicaSet, { initiating: true, initiatedVia });
    },
    onFailure: (state, step) =>
      withReplicaSet(state, step.replicaSet, { initiating: false, initiatedVia: null }),
    predict: (model, { replicaSet, config }) =>
      membersOfSet(model, replicaSet).reduce(
        (next, { name }) =>
          updateFacts(next, name, () => ({ database: initiatedDatabase(next, name, false) })),
        withSetConfig(model, config),
      ),
    describe: ({ config, via }) =>
      harmless(`initiate the replica set with ${formatCount(config.members.length, 'member')} on ${via}`),
  },
  createFirstUser: {
    ...ONLINE_STEP,
    target: replicaSetTarget,
    guard: guardPrimary,
    onSuccess: (state, step) => withReplicaSet(state, step.replicaSet, { stage: 'users' }),
    predict: withUsersCreated,
    describe: (_, { state }) =>
      harmless(
        replacesStandalone(state)
          ? 'create belay-userAdmin; existing users are not changed'
          : 'create userAdmin on the primary using the localhost exception',
      ),
  },
};

/** A replica set is initiated once, and only if every member reports no configuration and no users. */
function guardInitiate({ replicaSet: set, via }: StepOf<'initiate'>, cluster: Cluster): Refusal | null {
  const { state } = cluster;
  const members = viewsOfSet(cluster, set).filter((v) => v.member.stage !== 'removing');
  const record = state.replicaSets.find((r) => r.name === set);
  if (record === undefined || record.stage !== 'bootstrap' || record.replicaSetId !== null)
    return refuse('AlreadyInitiated', `${set} is already initiated`);
  const before = record.initiatedVia ?? via;
  if (before !== via)
    return refuse('AlreadyInitiated', `an earlier request to ${before} may still initiate ${set}`);
  if (!members.every(runsAssignedConfig)) return refuse('MemberNotReady', `not every member of ${set} is up`);
  const busy = members.find((v) => pendingOf(state, v.member.name) !== null);
  if (busy !== undefined)
    return refuse('OperationPending', `a platform operation on ${busy.member.name} is in progress`);
  if (initiated(members) !== false)
    return refuse('AlreadyInitiated', `a member of ${set} already belongs to a replica set`);
  if (members.some((v) => v.database?.usersExist === true) && !replacesStandalone(state))
    return refuse('AlreadyInitiated', `a member of ${set} already has data`);
  return null;
}
