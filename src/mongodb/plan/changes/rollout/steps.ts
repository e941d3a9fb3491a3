import { electableSecondary, unhealthyPeers } from '../../core/availability/peers.ts';
import { servesOnlyBackups } from '../../core/backupMember.ts';
import { type Cluster, findView, viewsOfSet } from '../../core/cluster.ts';
import {
  CONFIG_STEP,
  predictConfigApplied,
  withConfigAccepted,
  withConfigRejected,
  withConfigSent,
  withoutConfigSent,
} from '../../core/configDelivery.ts';
import type { Step, StepOf } from '../../core/decisions.ts';
import {
  type GuardInput,
  guardMemberIdle,
  guardNoDowngrade,
  guardNoOtherDisruption,
  guardPrimaryOrRouter,
  predatesReconfig,
  type Refusal,
  refuse,
} from '../../core/guard.ts';
import { indexBuildsBefore } from '../../core/indexBuilds.ts';
import {
  isHealthy,
  type MemberView,
  mayBePrimary,
  peerReportingDown,
  stateOf,
  views,
} from '../../core/interpret.ts';
import { isFrozen } from '../../core/memberFailure.ts';
import { isRestarting, needsConfig } from '../../core/pendingChange.ts';
import { predictElection } from '../../core/prediction/election.ts';
import {
  type Model,
  membersOfSet,
  modelFacts,
  updateDatabases,
  updateFacts,
  withFacts,
  withObserved,
  withOperationDone,
  withRecovered,
} from '../../core/prediction/model.ts';
import { withFailedStepDown } from '../../core/sickMember.ts';
import { memberOf, withMember, withoutRetry, withReplicaSet } from '../../core/state.ts';
import {
  BACKGROUND_STEP,
  CONFLICTS_WITH_BACKUPS,
  type Description,
  type Disruption,
  ELECTION,
  memberTarget,
  NO_CONFLICTS,
  NO_IMPACT,
  nextStage,
  ONLINE_STEP,
  PENDING_OPERATION,
  replicaSetTarget,
  type StepTable,
  strongLock,
  withWork,
} from '../../core/stepDefinition.ts';
import type { Desired, Observed, State } from '../../core/types.ts';
import { isShrinkingToOneVoter } from '../../lifecycle/membership/steps.ts';
import { predictRebound } from '../exposure/steps.ts';
import { hasNoElectablePeer, isIndispensable, votesWithout, writeProblem } from './availability.ts';
import { notOfSeries } from './fcv.ts';
import { guardUnlocked } from './fsyncLock.ts';
import { isDown, isVoluntary } from './rollout.ts';
import { APPLY_SETTINGS, withVersionTried } from './settings.ts';
import { SET_DISK_TIMEOUT } from './slowDisk.ts';
import { SWITCHOVER_STEP } from './switchover.ts';
import type { RolloutStep } from './types.ts';

type Restart = StepOf<'reload' | 'upgrade'>;

export const ROLLOUT_STEPS: StepTable<RolloutStep> = {
  reload: {
    ...CONFIG_STEP,
    guard: (step, input) => guardMemberIdle(step, input) ?? guardRestart(step, input),
    conflicts: { ...NO_CONFLICTS, locksHeld: restartingMembers },
    // The maintenance service counts a frozen member as one that may still serve.
    disruptions: (step, cluster) => {
      const view = findView(cluster, step.member);
      return view && isFrozen(view)
        ? []
        : [strongLock(step.member, `restart with configuration ${step.configVersion}`)];
    },
    // The stage is set before the effect so that a crash cannot let a second member restart.
    onIntent: (state, step) => withConfigSent(withMember(state, step.member, { stage: 'reloading' }), step),
    onCancel: withoutConfigSent,
    onFailure: (state, step, code) => withVersionTried(withConfigRejected(state, step, code), step),
    // A restart also loads a certificate that online rotation failed to load.
    onSuccess: (state, step, result) =>
      withoutRetry(withConfigAccepted(state, step, result), 'rotateCertificate', step.member),
    predict: (model, step) =>
      predictMoved(predictRebound(predictConfigApplied(model, step), step.member), step.member),
    describe: describeRestart,
  },
  upgrade: {
    ...PENDING_OPERATION,
    guard: (step, input) =>
      guardMemberIdle(step, input) ?? guardRestart(step, input) ?? guardNoDowngrade(step, input),
    conflicts: { ...NO_CONFLICTS, locksHeld: restartingMembers },
    disruptions: (step) => [strongLock(step.member, `restart with ${step.version}`)],
    // A finished deployment does not prove that the process runs the new binary.
    onCompletion: (state, { member, version, startedAt }) => {
      const previous = memberOf(state, member)?.deployedVersion;
      return withMember(state, member, {
        stage: nextStage(state, member, 'upgrading'),
        deployedVersion: version,
        ...(previous && previous !== version && { previousBuild: { version: previous, until: startedAt } }),
        unproven: true,
      });
    },
    predict: predictUpgrade,
    describe: describeRestart,
  },
  stepDown: {
    ...ONLINE_STEP,
    target: replicaSetTarget,
    guard: guardStepDown,
    disruptions: (step, cluster) =>
      isShrinkingToOneVoter(cluster, step.replicaSet) ? [] : [stepDownLock(step.member, cluster.observed)],
    onIntent: (state, step, { now }) => withReplicaSet(state, step.replicaSet, { handedOverAt: now }),
    onFailure: (state, step, code) => withFailedStepDown(state, step.member, code),
    predict: predictStepDown,
    describe: (step) => ({
      label: step.member,
      detail: 'let a caught-up secondary become primary',
      ...ELECTION,
    }),
  },
  applySettings: APPLY_SETTINGS,
  switchover: SWITCHOVER_STEP,
  setDiskTimeout: SET_DISK_TIMEOUT,
  setFcv: {
    ...ONLINE_STEP,
    target: replicaSetTarget,
    guard: (step, input) => guardFcv(step, input) ?? guardPrimaryOrRouter(step, input),
    conflicts: CONFLICTS_WITH_BACKUPS,
    onSuccess: (state, step, _, { now }) =>
      withWork(state, 'RaiseFCV', ({ told }) => ({ told: [...told, step.replicaSet], toldAt: now })),
    predict: (model, step) =>
      updateDatabases(model, model.state.members, () => ({ featureCompatibilityVersion: step.version })),
    describe: (_, { observed, desired }) => {
      const losses = [
        ...(desired.backup?.pitr
          ? ['no time can be restored from then until the next backup, which starts by itself']
          : []),
        // A snapshot brings its own FCV.
        ...(observed.backup?.backups.some(({ spec }) => spec.type !== 'snapshot')
          ? ['earlier logical and physical backups can then only be restored into a clone']
          : []),
      ];
      return losses.length === 0 ? NO_IMPACT : { impact: [NO_IMPACT.impact, ...losses].join('; ') };
    },
  },
  resizeOplog: {
    ...BACKGROUND_STEP,
    target: memberTarget,
    guard: (step, input) => guardUnlocked(step, input) ?? guardMemberIdle(step, input),
    // Unknown until the reply arrives, so that reverting the spec after a lost reply resizes again.
    onIntent: (state, step) => withMember(state, step.member, { oplogSizeMB: null }),
    onSuccess: (state, step) => withMember(state, step.member, { oplogSizeMB: step.sizeMB }),
  },
};

/** A restart completes the move of a volume that has been copied. */
const predictMoved = (model: Model, member: string): Model =>
  updateFacts(model, member, ({ dataMove }) =>
    dataMove?.state === 'copied' ? { dataMove: { ...dataMove, state: 'moved' } } : {},
  );

/** Members that Belay has restarted and that have not recovered yet. */
function restartingMembers(state: State): readonly string[] {
  return state.members.filter((member) => isRestarting(state, member)).map(({ name }) => name);
}

function guardRestart(step: Restart, cluster: GuardInput): Refusal | null {
  const { desired, state } = cluster;
  const { member } = step;
  const view = findView(cluster, member);
  if (view === undefined) return refuse('NotPlaced', `member ${member} does not exist`);
  const other = guardNoOtherDisruption(step, cluster);
  if (other !== null) return other;
  if (predatesReconfig(cluster, view.member.replicaSet))
    return refuse('Stale', 'the replica set configuration has changed');
  if (view.facts === null) return refuse('Stale', `the state of ${member} is unknown`);
  const members = viewsOfSet(cluster, view.member.replicaSet);
  if (servesOnlyBackups(state, view, members)) return null;
  if (view.member.stage === 'active' && mayBePrimary(view, members))
    return refuse('NotSecondary', `the primary is unknown, so ${member} may have been elected`);
  const builds =
    !isDown(view) && isVoluntary(cluster, view.member) ? indexBuildsBefore(desired, view, members) : null;
  if (builds !== null) return refuse('Stale', `${builds} has started`);
  const migratesChunks = desired.sharded !== null && view.member.role !== 'router';
  if (migratesChunks && !isDown(view) && state.balancer?.confirmed !== true)
    return refuse('BalancerRuns', 'the balancer has not been stopped yet');
  // A member that only some peers cannot reach may still serve, so it gets the checks of a healthy one.
  if (!isHealthy(view, members) && peerReportingDown(view, members) === null)
    return guardUnhealthy(view, members);
  if (isIndispensable(view, members)) return guardInterruption(view, members, desired);
  if (view.database?.writablePrimary) return mustStepDown(view);
  const { left, needed, healthyVoters, voters } = votesWithout(view, members);
  if (left < needed) return noMajority(healthyVoters, voters, needed);
  const problem = writeProblem(view, views(state, cluster.observed), desired);
  return problem === null ? null : refuse('WouldInterrupt', problem);
}

const mustStepDown = ({ member }: MemberView): Refusal =>
  refuse('NotSecondary', `${member.name} is primary and must step down first`);

const noMajority = (healthy: number, voters: number, needed: number): Refusal =>
  refuse('WouldLoseMajority', `healthy voters ${healthy} of ${voters}, majority ${needed}`);

function guardUnhealthy(view: MemberView, members: readonly MemberView[]): Refusal | null {
  // A primary is not writable while it steps down, and stays primary if that fails.
  if (stateOf(view) === 'PRIMARY' && members.length > 1 && !hasNoElectablePeer(view, members))
    return mustStepDown(view);
  if (isDown(view) || isIndispensable(view, members)) return null;
  // A running member may be about to recover and restore the majority.
  const { left, needed, voters } = votesWithout(view, members);
  return left < needed ? noMajority(left, voters, needed) : null;
}

/** The replica set accepts no writes without this member, so the spec must allow the interruption. */
function guardInterruption(
  view: MemberView,
  members: readonly MemberView[],
  desired: Desired,
): Refusal | null {
  if (!desired.interruption)
    return refuse('WouldInterrupt', `the replica set cannot accept writes without ${view.member.name}`);
  const [unhealthy] = unhealthyPeers(view, members);
  if (unhealthy !== undefined) return refuse('WouldLoseMajority', `${unhealthy.member.name} is unhealthy`);
  const canStepDown =
    members.length > 1 && view.database?.writablePrimary && !hasNoElectablePeer(view, members);
  return canStepDown ? mustStepDown(view) : null;
}

function guardStepDown({ member }: StepOf<'stepDown'>, cluster: Cluster): Refusal | null {
  const view = findView(cluster, member);
  if (!view?.database?.writablePrimary) return refuse('NotPrimary', `${member} is no longer primary`);
  return electableSecondary(view, viewsOfSet(cluster, view.member.replicaSet)) === null
    ? refuse('NoHeir', `no electable secondary is caught up with ${member}`)
    : null;
}

function guardFcv({ version }: StepOf<'setFcv'>, { state, observed }: Cluster): Refusal | null {
  const work = state.operation?.work;
  if (work?.kind !== 'RaiseFCV' || work.version !== version)
    return refuse('Stale', 'no operation requires this step any longer');
  const mismatch = notOfSeries(views(state, observed), version);
  return mismatch === null ? null : refuse('VersionsDiffer', mismatch);
}

/** A step-down for a maintenance task inherits the task's priority; otherwise each would wait for the other. */
function stepDownLock(member: string, { handOvers = [] }: Observed): Disruption {
  const request = handOvers.find((r) => r.member === member);
  if (request === undefined) return strongLock(member, 'step-down (writes pause for an election)');
  // Even a forced task gains nothing from a step-down if no member can be elected.
  const mode = request.mode === 'force' ? 'weak' : request.mode;
  return {
    member,
    why: `step-down for task ${request.task} (owner ${request.owner})`,
    mode,
    priority: request.priority,
  };
}

function describeRestart({ member }: Restart, cluster: Cluster, batch: readonly Step[]): Description {
  const view = findView(cluster, member);
  const down = view !== undefined && view.facts !== null && view.database === null;
  const canary = view !== undefined && view.member.replicaSet === cluster.state.parallelRollout?.canary;
  const impact =
    batch.length > 1
      ? `${batch.length} members restart, one in each shard`
      : `1 member restarts${canary ? ' in the canary shard' : ''}`;
  return {
    stops: member,
    impact: down ? 'no additional downtime: the member is already down' : impact,
    effect: down ? 'Other' : 'Restart',
  };
}

/** A member that also needs a new config gets it while it starts, so it is down only once. */
function predictUpgrade(model: Model, { member: name, version }: StepOf<'upgrade'>, stepId: string): Model {
  const hosts = model.observed.hosts.map((host) =>
    host.hasOutdatedAgent && host.name === memberOf(model.state, name)?.host
      ? { ...host, hasOutdatedAgent: false }
      : host,
  );
  const deployed = withRecovered(withOperationDone(withObserved(model, { hosts }), stepId), name);
  const next = updateDatabases(deployed, [{ name }], () => ({ binaryVersion: version }));
  const member = memberOf(next.state, name);
  const facts = modelFacts(next, name);
  if (member === null || facts === null || !needsConfig(next.state, member)) return next;
  const process = { kind: 'starting', pid: 1, since: next.observed.at } as const;
  const starting = withFacts(next, name, { ...facts, process, database: null });
  return { ...starting, awaitingConfig: { ...model.awaitingConfig, [name]: facts } };
}

function predictStepDown(model: Model, { member: former, replicaSet }: StepOf<'stepDown'>): Model {
  const members = membersOfSet(model, replicaSet);
  const elected =
    members.find((m) => m.name !== former && m.stage !== 'removing') ??
    members[(members.findIndex((m) => m.name === former) + 1) % members.length];
  return predictElection(model, replicaSet, former, elected?.name);
}
