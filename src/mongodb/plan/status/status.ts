/** Computes the status from one observation and one plan. Steps never set it. */

import type { Millis } from '../../../base/units.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import type { Condition, Phase } from '../../../model/schema/meta.ts';
import { exposedCondition, exposureStatus, publicEndpoints } from '../changes/exposure/status.ts';
import { parallelRolloutStatus } from '../changes/rollout/parallel.ts';
import { shardRemovalStatus } from '../changes/shardRemoval/status.ts';
import { certificateCondition } from '../changes/tls/certificateStatus.ts';
import { dataAccessStatus } from '../changes/users/dataAccess.ts';
import { awaitsClone } from '../core/activity/restore.ts';
import { brief } from '../core/brief.ts';
import type { Plan } from '../core/decisions.ts';
import { isHealthy, type MemberView, primaryOf, views } from '../core/interpret.ts';
import { membersIn } from '../core/memberIndex.ts';
import { type ConditionDraft, type StatusWarning, warningText } from '../core/notices.ts';
import { connectionString, isReplacement, isRouter, wantedMember, wantedMembers } from '../core/topology.ts';
import type { Desired, Observed, State } from '../core/types.ts';
import { activeOverride } from '../core/windows.ts';
import { adoptionStatus } from '../external/adoption/status.ts';
import { workingRouter } from '../lifecycle/sharding/routers.ts';
import { missingDataConditions } from '../protection/backup/catalog/missingData.ts';
import { backupCondition, backupSummary } from '../protection/backup/status.ts';
import { blockedCondition, blocksStatus, remediesStatus } from './blocked.ts';
import { clusterHealth } from './clusterHealth.ts';
import { endpoint, memberStatus, replicaSetStatus } from './memberStatus.ts';
import { newerVersionStatus } from './newerVersion.ts';
import { operationSummaries } from './operationSummary.ts';
import { activityOf, type Readiness, readinessOf } from './phase.ts';
import { diskSpaceCondition } from './space.ts';
import { waitsStatus } from './stalls.ts';
import { statusWarnings } from './statusWarnings.ts';

export interface StatusInput {
  readonly observed: Observed;
  readonly desired: Desired;
  readonly state: State;
  readonly plan: Plan;
  readonly now: Millis;
  /** Warnings from admission, such as a deprecated version, and from MongoDBUsers. */
  readonly warnings: readonly StatusWarning[];
  /** The previous status, for transition times. */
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
  const { phase, reason, message } = readinessOf(input, assessment, all);
  const primary = desired.sharded === null ? primaryOf(all) : null;
  const own = all.filter((v) => !isStray(v, state));
  const uri = connectionString(
    own.length === all.length ? state : { ...state, members: own.map((v) => v.member) },
    desired,
  );
  const versions = new Set(all.map((v) => v.database?.binaryVersion ?? null));
  const version = versions.size === 1 ? [...versions][0] : null;
  const fcvs = new Set(state.replicaSets.map((r) => fcvOf(membersIn(all, r.name)) ?? r.fcv ?? null));
  const fcv = fcvs.size === 1 ? ([...fcvs][0] ?? null) : null;
  const balancer = workingRouter(all)?.database?.router?.balancer ?? null;
  const nowDoing = activityOf(plan);
  const drafts = conditionDrafts(input, { phase, reason, message }, all);
  const warnings = [...input.warnings, ...statusWarnings({ ...input, all })];
  return {
    // A clone's spec is not in effect until its data is there. A failure must still be visible to clients that wait.
    observedGeneration: awaitsClone(state) && plan.blocks.length === 0 ? 0 : desired.generation,
    phase,
    message,
    health,
    conditions: drafts.map((draft) => condition(input, draft)),
    ...(state.restore?.expiry?.paused && { expiryPaused: true }),
    warnings: [...new Set(warnings.map(warningText))],
    ...(nowDoing === null ? {} : { now: nowDoing }),
    ...(version ? { version } : {}),
    ...newerVersionStatus(input),
    ...(fcv === null ? {} : { featureCompatibilityVersion: fcv }),
    readyMembers: counted(all, state, desired).filter((v) => isHealthy(v, all)).length,
    totalMembers: wantedMembers(desired),
    ...(primary === null ? {} : { primary: primary.member.name }),
    members: all.map((v) => memberStatus(v, all, input)),
    replicaSets: state.replicaSets.map((r) => replicaSetStatus(r, all)),
    ...(balancer === null ? {} : { balancer: balancer === 'off' ? ('off' as const) : ('on' as const) }),
    ...(state.balancer === null ? {} : { balancerBefore: state.balancer.wasEnabled ? 'on' : 'off' }),
    endpoints: [
      ...own.filter((v) => desired.sharded === null || isRouter(v.member)).flatMap((v) => endpoint(v)),
      ...publicEndpoints(state),
    ],
    ...exposureStatus({ ...input, all }),
    ...(uri === null ? {} : { connectionString: uri }),
    ...operationSummaries(state, input.observed, input.before),
    ...overrideStatus(input),
    ...parallelRolloutStatus({ ...input, all }),
    ...waitsStatus({ ...input, all }),
    ...blocksStatus({ ...input, all }),
    ...remediesStatus({ ...input, all }, phase, health, drafts, warnings),
    ...dataAccessStatus(input),
    ...adoptionStatus(input),
    ...shardRemovalStatus({ ...input, all }),
    ...backupSummary({ ...input, all }, plan),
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

function conditionDrafts(
  input: StatusInput,
  { phase, reason, message }: Readiness,
  all: readonly MemberView[],
): readonly ConditionDraft[] {
  return [
    { type: 'Ready', status: phase === 'Ready' ? 'True' : 'False', reason, message },
    progressing(input, phase),
    blockedCondition({ ...input, all }),
    systemUsers(input),
    certificateCondition(input, all),
    diskSpaceCondition({ ...input, all }),
    backupCondition({ ...input, all }),
    exposedCondition({ ...input, all }),
    ...missingDataConditions(input),
  ];
}

function condition(input: StatusInput, { type, status, reason, message }: ConditionDraft): Condition {
  const old = input.before?.conditions.find((c) => c.type === type);
  const lastTransitionTime =
    old?.status === status ? old.lastTransitionTime : new Date(input.now).toISOString();
  return { type, status, reason, message, lastTransitionTime, observedGeneration: input.desired.generation };
}

function progressing(input: StatusInput, phase: Phase): ConditionDraft {
  const { plan } = input;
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

function systemUsers(input: StatusInput): ConditionDraft {
  const type = 'ManagedSystemUsers';
  const retry = input.state.retries.find(
    (r) => r.action === 'reconcileSystemUsers' || r.action === 'createFirstUser',
  );
  if (retry?.code === 'CredentialRepairRequired')
    return { type, status: 'False', reason: 'CredentialRepairRequired', message: retry.message };
  if (retry)
    return {
      type,
      status: 'Unknown',
      reason: 'RepairRetrying',
      message: `failed ${retry.failures === 1 ? 'once' : `${retry.failures} times`}: ${retry.message}`,
    };
  const done = input.state.replicaSets.every((r) => r.stage === 'ready');
  return done
    ? { type, status: 'True', reason: 'Confirmed', message: 'all five system users can authenticate' }
    : {
        type,
        status: 'False',
        reason: 'NotCreated',
        message: `system users are confirmed after the replica set is ${input.state.adoption ? 'taken over' : 'initiated'}`,
      };
}
