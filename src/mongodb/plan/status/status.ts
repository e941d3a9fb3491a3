/** Computes the status from one observation and one plan. Steps never set it. */

import { definedFields } from '../../../base/records.ts';
import type { Millis } from '../../../base/units.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import type { Condition } from '../../../model/schema/envelope.ts';
import { CONDITION_TYPES, type Phase } from '../../../model/schema/meta.ts';
import { exposureReports, exposureStatus, publicEndpoints } from '../changes/exposure/status.ts';
import { parallelRolloutStatus } from '../changes/rollout/parallel.ts';
import { shardRemovalStatus } from '../changes/shardRemoval/status.ts';
import { certificateReports } from '../changes/tls/certificateStatus.ts';
import { dataAccessStatus } from '../changes/users/dataAccess.ts';
import { isTakingOver, MONITOR_USER, staysWithOwner } from '../core/activity/adoption.ts';
import { awaitsCutover } from '../core/activity/migration.ts';
import { awaitsClone } from '../core/activity/restore.ts';
import { brief } from '../core/brief.ts';
import type { Cluster } from '../core/cluster.ts';
import type { Plan } from '../core/decisions.ts';
import { isHealthy, isRefusing, type MemberView, primaryOf, views } from '../core/interpret.ts';
import { membersIn } from '../core/memberIndex.ts';
import type { PlannerInput } from '../core/planner.ts';
import { problemStatus } from '../core/problemList.ts';
import {
  type ConditionState,
  conditionOf,
  isProblem,
  type ProblemDraft,
  type Report,
} from '../core/problems.ts';
import { scopeOf } from '../core/remedyScope.ts';
import { connectionString, isReplacement, isRouter, wantedMember, wantedMembers } from '../core/topology.ts';
import type { Desired, State } from '../core/types.ts';
import { activeOverride } from '../core/windows.ts';
import { ownersConnectionString } from '../external/adoption/ownersConnection.ts';
import { adoptionStatus } from '../external/adoption/status.ts';
import { migrationReports, migrationStatus } from '../external/migration/status.ts';
import { workingRouter } from '../lifecycle/sharding/routers.ts';
import { patchStatus } from '../patches/status.ts';
import { timeText } from '../protection/backup/catalog/restorePoints.ts';
import { backupReports } from '../protection/backup/problems.ts';
import { backupSummary } from '../protection/backup/status.ts';
import { proofProblems, proofSummary } from '../protection/proof/status.ts';
import { awaitsSource } from '../protection/recovery/ownData.ts';
import { neededVolumeBytes } from '../protection/restore/snapshots/volumeSize.ts';
import { withStartOrder } from './advice/startOrder.ts';
import { advisoryStatus } from './advisories.ts';
import { blockedCondition, blocksStatus, failuresFirst, urgentProblems } from './blocked.ts';
import { clusterHealth } from './clusterHealth.ts';
import { crashLoopProblems } from './crashLoops.ts';
import { listeningProblems } from './listening.ts';
import { endpoint, memberStatus, replicaSetStatus } from './memberStatus.ts';
import { newerVersionStatus } from './newerVersion.ts';
import { operationSummaries } from './operationSummary.ts';
import { type Activity, activityOf, readinessOf } from './phase.ts';
import { diskSpaceReport } from './space.ts';
import { waitsStatus } from './stalls.ts';
import { statusWarnings } from './statusWarnings.ts';

export interface StatusInput extends Cluster {
  readonly plan: Plan;
  readonly now: Millis;
  /** The warnings that come from the object's annotations and from its MongoDBUsers. */
  readonly warnings: readonly ProblemDraft[];
  /** The previous status, for the start times of problems and conditions. */
  readonly before: MongoDBStatus | null;
}

/** Null if the stored status has another shape, as another version's may. It is then overwritten. */
export function knownStatus(value: unknown): MongoDBStatus | null {
  const status = value as Partial<MongoDBStatus> | null | undefined;
  const listed = [status?.conditions, status?.members].every((list) => Array.isArray(list));
  return listed && status?.conditions?.every((c) => c?.type !== undefined) ? (value as MongoDBStatus) : null;
}

/** Contains no elapsed times, so that an idle cluster causes no writes. */
export function status(input: StatusInput): MongoDBStatus {
  const { desired, state, plan } = input;
  const all = views(state, input.observed);
  const assessment = clusterHealth(input);
  const { health } = assessment;
  const plannerInput = { ...input, all };
  const activity = failuresFirst(plannerInput);
  const { phase, reason, message } = readinessOf(input, assessment, all, activity);
  const primary = desired.sharded === null ? primaryOf(all) : null;
  const own = all.filter((v) => !isStray(v, state));
  const uri = (staysWithOwner(input) ? ownersConnectionString : connectionString)(
    own.length === all.length ? state : { ...state, members: own.map((v) => v.member) },
    desired,
  );
  const versions = new Set(all.map((v) => v.database?.binaryVersion ?? null));
  const version = versions.size === 1 ? [...versions][0] : null;
  const fcvs = new Set(state.replicaSets.map((r) => fcvOf(membersIn(all, r.name)) ?? r.fcv ?? null));
  const fcv = fcvs.size === 1 ? ([...fcvs][0] ?? null) : null;
  const balancer = workingRouter(all)?.database?.router?.balancer ?? null;
  const nowDoing = activityOf(activity);
  const reports = [
    ...urgentProblems(plannerInput, phase, health),
    ...crashLoopProblems(plannerInput),
    ...input.warnings,
    ...featureReports(plannerInput),
  ];
  const problems = reports.filter(isProblem);
  const conditions = [
    { type: 'Ready', status: phase === 'Ready' ? 'True' : 'False', reason, message } as const,
    progressing(input, phase, activity),
    blockedCondition(problems),
    ...reports.map(conditionOf),
  ];
  return {
    // A clone's spec is not in effect until its data is there. A failure must still be visible to clients that wait.
    observedGeneration: awaitsClone(state) && plan.blocks.length === 0 ? 0 : desired.generation,
    phase,
    message,
    health,
    conditions: firstOfEachType(conditions).map((first) => withTransitionTime(input, first)),
    ...problemStatus(
      problems.map((draft) => ({ ...draft, remedies: withStartOrder(plannerInput, draft.remedies ?? []) })),
      { scope: scopeOf(desired), before: input.before, now: input.now },
    ),
    ...(state.restore?.expiry?.paused && !awaitsCutover(state) && { expiryPaused: true }),
    ...(awaitsSource(plannerInput) && { awaitsDataSource: true }),
    ...(state.emptyStart && {
      emptyStart: { at: timeText(state.emptyStart.at), searched: state.emptyStart.searched },
    }),
    ...(nowDoing === null ? {} : { now: nowDoing }),
    ...(version ? { version } : {}),
    ...newerVersionStatus(input),
    ...advisoryStatus(plannerInput),
    ...(fcv === null ? {} : { featureCompatibilityVersion: fcv }),
    readyMembers: counted(all, state, desired).filter((v) => isHealthy(v, all) && !isRefusing(v)).length,
    totalMembers: wantedMembers(desired),
    ...(primary === null ? {} : { primary: primary.member.name }),
    members: all.map((v) => ({
      ...memberStatus(v, all, input),
      ...definedFields({ neededVolumeBytes: neededVolumeBytes(plannerInput, v) }),
    })),
    replicaSets: state.replicaSets.map((r) => replicaSetStatus(r, all)),
    ...(balancer === null ? {} : { balancer: balancer === 'off' ? ('off' as const) : ('on' as const) }),
    ...(state.balancer === null ? {} : { balancerBefore: state.balancer.wasEnabled ? 'on' : 'off' }),
    endpoints: [
      ...own.filter((v) => desired.sharded === null || isRouter(v.member)).flatMap((v) => endpoint(v)),
      ...publicEndpoints(state),
    ],
    ...exposureStatus(plannerInput),
    ...(uri === null ? {} : { connectionString: uri }),
    ...operationSummaries(state, input.observed, input.before),
    ...overrideStatus(input),
    ...patchStatus(plannerInput),
    ...parallelRolloutStatus(plannerInput),
    ...waitsStatus(plannerInput),
    ...blocksStatus(problems),
    ...dataAccessStatus(input),
    ...adoptionStatus(input),
    ...migrationStatus(plannerInput),
    ...shardRemovalStatus(plannerInput),
    ...backupSummary(plannerInput, plan, proofSummary),
  };
}

function overrideStatus({ desired, state, now }: StatusInput): Pick<MongoDBStatus, 'windowOverride'> {
  const override = activeOverride(desired, state, now);
  return override === null
    ? {}
    : { windowOverride: { ...override, until: new Date(override.until).toISOString() } };
}

const fcvOf = (members: readonly MemberView[]): string | null =>
  primaryOf(members)?.database?.featureCompatibilityVersion ?? null;

/** A member with another replica set's id is left out of the endpoints. */
const isStray = ({ member, database }: MemberView, state: State): boolean => {
  const known = state.replicaSets.find((r) => r.name === member.replicaSet)?.replicaSetId ?? null;
  const shown = database?.replicaSetId ?? null;
  return known !== null && shown !== null && known !== shown;
};

/** The members that the spec asks for. Members being removed are listed but not counted. */
const counted = (all: readonly MemberView[], state: State, desired: Desired): readonly MemberView[] =>
  all.filter((v) => !isReplacement(state, v.member) && wantedMember(state, desired, v.member) !== null);

// ── conditions ─────────────────────────────────────────────────────────────────────────────────────────────────────

const featureReports = (input: StatusInput & PlannerInput): readonly Report[] => [
  systemUsers(input),
  ...certificateReports(input),
  diskSpaceReport(input),
  ...backupReports(input),
  ...proofProblems(input),
  ...exposureReports(input),
  ...listeningProblems(input),
  ...migrationReports(input),
  ...statusWarnings(input),
];

/** DataMissing exists only while it is True, and CaughtUp only with a migration. */
const firstOfEachType = (conditions: readonly ConditionState[]): readonly ConditionState[] =>
  [...CONDITION_TYPES, 'DataMissing', 'CaughtUp'].flatMap(
    (type) => conditions.find((each) => each.type === type) ?? [],
  );

function withTransitionTime(
  input: StatusInput,
  { type, status, reason, message }: ConditionState,
): Condition {
  const old = input.before?.conditions.find((c) => c.type === type);
  const lastTransitionTime =
    old?.status === status ? old.lastTransitionTime : new Date(input.now).toISOString();
  return { type, status, reason, message, lastTransitionTime, observedGeneration: input.desired.generation };
}

function progressing(input: StatusInput, phase: Phase, plan: Activity): ConditionState {
  if (plan.act)
    return { type: 'Progressing', status: 'True', reason: plan.act.because, message: brief(plan.act.detail) };
  const stuck = stuckMembers(input);
  const wait = plan.waits.find((w) => w.member === undefined || !stuck.has(w.member));
  if (wait) return { type: 'Progressing', status: 'True', reason: wait.on, message: brief(wait.detail) };
  const [block] = plan.blocks;
  if (block) return { type: 'Progressing', status: 'False', reason: block.by, message: block.detail };
  return {
    type: 'Progressing',
    status: 'False',
    reason: phase === 'Ready' ? 'Converged' : phase,
    message: 'no changes pending',
  };
}

/** Failed members. While the plan is blocked, waiting for them is not progress. */
function stuckMembers({ plan, state, observed }: StatusInput): ReadonlySet<string> {
  if (plan.blocks.length === 0) return new Set();
  const stuck = views(state, observed).filter(
    ({ facts }) => facts !== null && (facts.configError !== null || facts.process.kind === 'exited'),
  );
  return new Set(stuck.map((v) => v.member.name));
}

function systemUsers(input: StatusInput): Report {
  const type = 'ManagedSystemUsers';
  const retry = input.state.retries.find(
    (r) => r.action === 'reconcileSystemUsers' || r.action === 'createFirstUser',
  );
  if (retry?.code === 'CredentialRepairRequired')
    return { code: 'SystemUserLockedOut', message: retry.message };
  if (retry)
    return {
      code: 'SystemUsersFailing',
      conditionStatus: 'Unknown',
      message: `failed ${retry.failures === 1 ? 'once' : `${retry.failures} times`}: ${retry.message}`,
    };
  if (staysWithOwner(input)) {
    const works = views(input.state, input.observed).some(({ database }) => database?.authenticated);
    return works
      ? { type, status: 'True', reason: 'Confirmed', message: `the user ${MONITOR_USER} can authenticate` }
      : { type, status: 'False', reason: 'NotCreated', message: `the user ${MONITOR_USER} is not confirmed` };
  }
  const done = !isTakingOver(input.state) && input.state.replicaSets.every((r) => r.stage === 'ready');
  return done
    ? { type, status: 'True', reason: 'Confirmed', message: 'all five system users can authenticate' }
    : {
        type,
        status: 'False',
        reason: 'NotCreated',
        message: `system users are confirmed after the replica set is ${input.state.adoption ? 'taken over' : 'initiated'}`,
      };
}
