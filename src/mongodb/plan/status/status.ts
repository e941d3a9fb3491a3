/** Computes the status from one observation and one plan. Steps never set it. */

import type { Millis } from '../../../base/units.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import type { Condition, Phase } from '../../../model/meta.ts';
import { exposedCondition, exposureStatus, publicEndpoints } from '../changes/exposure/status.ts';
import { certificateCondition } from '../changes/tls/certificateStatus.ts';
import { dataAccessStatus, dataAccessWarnings } from '../changes/users/dataAccess.ts';
import { snapshotMember } from '../core/activity/backup.ts';
import { awaitsClone } from '../core/activity/restore.ts';
import type { Decision, Plan } from '../core/decisions.ts';
import {
  configRowOf,
  isHealthy,
  lagOf,
  type MemberView,
  peerReportingDown,
  primaryOf,
  quorumOf,
  stateOf,
  views,
} from '../core/interpret.ts';
import { ELECTION_GRACE, HEARTBEAT_GRACE } from '../core/limits.ts';
import { holderOf, maintenanceText } from '../core/maintenanceLocks.ts';
import { withoutElapsedTime } from '../core/planner.ts';
import type { ReplicaSetState } from '../core/replicaSetState.ts';
import { isPlannedOutage } from '../core/resume.ts';
import { stepName } from '../core/stepNames.ts';
import { connectionString, isReplacement, isRouter, wantedMember, wantedMembers } from '../core/topology.ts';
import type { Desired, Observed, State } from '../core/types.ts';
import { activeOverride } from '../core/windows.ts';
import { adoptionStatus, adoptionWarnings } from '../external/adoption/status.ts';
import { workingRouter } from '../lifecycle/sharding/routers.ts';
import { pbmVersionWarnings } from '../protection/backup/pbmVersions.ts';
import { backupCondition, backupSummary } from '../protection/backup/status.ts';
import { keptDataWarnings } from '../protection/restore/keptRecovery.ts';
import { holdOf } from '../protection/restore/planner.ts';
import { restorePhase } from '../protection/restore/status.ts';
import { expiryWarnings } from '../protection/restore/ttlExpiry.ts';
import { blockedCondition, blocksStatus, remediesStatus } from './blocked.ts';
import { driftWarnings, stalledDefaultWrites } from './liveConfig.ts';
import { endpoint, memberStatus, replicaSetStatus } from './memberStatus.ts';
import { memoryStatusWarnings } from './memory.ts';
import { operationSummaries } from './operationSummary.ts';
import { overcommitWarnings, spaceOf } from './space.ts';
import { waitsStatus } from './stalls.ts';
import { cleanupWarnings, placementWarnings } from './statusWarnings.ts';
import { unappliedFields } from './unappliedFields.ts';

export interface StatusInput {
  readonly observed: Observed;
  readonly desired: Desired;
  readonly state: State;
  readonly plan: Plan;
  readonly now: Millis;
  /** Warnings from admission, such as a deprecated version, and from MongoDBUsers. */
  readonly warnings: readonly string[];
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
  const phase = phaseOf(input, all);
  const primary = desired.sharded === null ? primaryOf(all) : null;
  const own = all.filter((v) => !isStray(v, state));
  const uri = connectionString(
    own.length === all.length ? state : { ...state, members: own.map((v) => v.member) },
    desired,
  );
  const versions = new Set(all.map((v) => v.database?.binaryVersion ?? null));
  const version = versions.size === 1 ? [...versions][0] : null;
  const fcvs = new Set(
    state.replicaSets.map((r) => fcvOf(all.filter((v) => v.member.replicaSet === r.name)) ?? r.fcv ?? null),
  );
  const fcv = fcvs.size === 1 ? ([...fcvs][0] ?? null) : null;
  const balancer = workingRouter(all)?.database?.router?.balancer ?? null;
  const nowDoing = doing(plan);
  return {
    // A clone's spec is not in effect until its data is there. A failure must still be visible to clients that wait.
    observedGeneration: awaitsClone(state) && plan.blocks.length === 0 ? 0 : desired.generation,
    phase,
    message: messageOf(input, phase, all),
    conditions: conditions(input, phase, all),
    ...(state.restore?.expiry?.paused && { expiryPaused: true }),
    warnings: [
      ...new Set([...input.warnings, ...unappliedFields(desired, state, all)]),
      ...adoptionWarnings(input),
      ...placementWarnings(input),
      ...driftWarnings(state, all),
      ...overcommitWarnings(all, input.observed),
      ...memoryStatusWarnings(desired, state, input.observed),
      ...cleanupWarnings(input),
      ...keptDataWarnings(input),
      ...expiryWarnings({ state, desired, all }),
      ...pbmVersionWarnings({ desired, all }),
      ...dataAccessWarnings(state),
    ],
    ...(nowDoing === null ? {} : { now: nowDoing }),
    ...(version ? { version } : {}),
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
    ...waitsStatus({ ...input, all }),
    ...blocksStatus({ ...input, all }),
    ...remediesStatus({ ...input, all }, phase),
    ...dataAccessStatus(input),
    ...adoptionStatus(input),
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

/** The member is being removed and has left the replica set, so its shutdown is not a fault. */
const hasLeftSet = (view: MemberView, all: readonly MemberView[]): boolean =>
  view.member.stage === 'removing' && (configRowOf(view, all) === null || view.database?.state === 'REMOVED');

/** Stages before a member first ran. */
const STARTING: ReadonlySet<string> = new Set(['planned', 'imported', 'deployed']);

/** Stages in which a member is expected to be unhealthy: restarting or joining. */
const UNDER_WAY: ReadonlySet<string> = new Set(['reloading', 'upgrading', 'healthy', 'syncing']);

// ── phase and message ──────────────────────────────────────────────────────────────────────────────────────────────

function phaseOf(input: StatusInput, all: readonly MemberView[]): Phase {
  const { desired, state, plan } = input;
  if (desired.deleting !== null) return 'Deleting';
  if (state.suspended && desired.suspend) return 'Suspended';
  const restoring = restorePhase(input);
  if (restoring !== null) return restoring;
  if (plan.converged && !desired.suspend) return 'Ready';
  // A replacement does not affect the phase while the old member is still present.
  const own = all.filter((v) => !isReplacement(state, v.member));
  const ran =
    state.replicaSets.every((r) => r.stage === 'ready') && own.every((v) => !STARTING.has(v.member.stage));
  if (ran) {
    if (isPlannedOutage(state, desired) && plan.blocks.length === 0) return 'Reconciling';
    if (lacksPrimary(input, all)) return 'Degraded';
    // A planned restart counts as progress unless the plan is blocked.
    const sick = own.filter((v) => !isHealthy(v, all) && !hasLeftSet(v, all));
    const ours = sick.every(
      (v) =>
        isExpectedDown(input, v, all) || (v.database !== null && snapshotMember(state) === v.member.name),
    );
    return sick.length > 0 && (!ours || plan.blocks.length > 0) ? 'Degraded' : 'Reconciling';
  }
  const works = plan.act !== null || state.pending.length > 0;
  // A cluster that serves clients has not failed, even if it cannot scale up.
  if (plan.blocks.length > 0 && !works) return state.replicaSets.some(serves) ? 'Reconciling' : 'Failed';
  return state.members.every((m) => m.serviceId === null) && plan.act === null ? 'Pending' : 'Reconciling';
}

/** Config servers and unregistered shards hold no application data. */
const serves = ({ role, stage, registered }: ReplicaSetState): boolean =>
  stage === 'ready' && (role === 'replicaSet' || registered);

/** A replica set has no primary, and so accepts no writes. An election after a planned step-down has a grace period. */
function lacksPrimary({ state, now }: StatusInput, all: readonly MemberView[]): boolean {
  return state.replicaSets.some((set) => {
    const members = all.filter((v) => v.member.replicaSet === set.name);
    if (primaryOf(members) !== null || members.every((v) => v.database === null)) return false;
    return !isSteppingDown(set, members, now);
  });
}

/** The election after a planned step-down is in progress. */
const isSteppingDown = (
  { handedOverAt }: ReplicaSetState,
  members: readonly MemberView[],
  now: Millis,
): boolean =>
  handedOverAt !== undefined && Math.abs(now - handedOverAt) <= ELECTION_GRACE && primaryOf(members) === null;

const missedRestore = ({ member, facts }: MemberView): boolean =>
  member.awaitsStart === true && facts === null;

/** The member's unavailability is caused by Belay or by a maintenance task, and is not a fault. */
const isExpectedDown = (input: StatusInput, view: MemberView, all: readonly MemberView[]): boolean =>
  (UNDER_WAY.has(view.member.stage) && !missedRestore(view)) ||
  holderOf(input.observed, view.member.name) !== null ||
  isElecting(input, view, all) ||
  awaitsHeartbeat(input, view, all);

/** The member is up after a planned restart or step-down, but some reports still describe the time before. */
function awaitsHeartbeat({ state, now }: StatusInput, view: MemberView, all: readonly MemberView[]): boolean {
  const isRecent = (at?: Millis): boolean => at !== undefined && Math.abs(now - at) <= HEARTBEAT_GRACE;
  const { recoveredAt, replicaSet } = view.member;
  if (stateOf(view) === 'SECONDARY' && lagOf(view, all) === null)
    return (
      isRecent(recoveredAt) ||
      isRecent(state.replicaSets.find((set) => set.name === replicaSet)?.handedOverAt)
    );
  return isRecent(recoveredAt) && peerReportingDown(view, all) !== null;
}

/** A secondary's lag is unknown during the election after a planned step-down. */
function isElecting({ state, now }: StatusInput, view: MemberView, all: readonly MemberView[]): boolean {
  if (stateOf(view) !== 'SECONDARY') return false;
  const members = all.filter((v) => v.member.replicaSet === view.member.replicaSet);
  return state.replicaSets.some(
    (set) => set.name === view.member.replicaSet && isSteppingDown(set, members, now),
  );
}

/**
 * Members in a planned restart or election, whose events are not warnings. A failure to recover is reported as Blocked
 * or Degraded instead.
 */
export function plannedDisruptions(input: StatusInput): ReadonlySet<string> {
  const all = views(input.state, input.observed);
  const planned = isPlannedOutage(input.state, input.desired) || input.state.restore?.active !== undefined;
  const ours = all.filter(
    (v) =>
      planned || RESTARTED.has(v.member.stage) || isElecting(input, v, all) || awaitsHeartbeat(input, v, all),
  );
  return new Set(ours.map((v) => v.member.name));
}
const RESTARTED: ReadonlySet<string> = new Set(['reloading', 'upgrading']);

function messageOf(input: StatusInput, phase: Phase, all: readonly MemberView[]): string {
  const { plan, state, desired } = input;
  if (phase === 'Ready') return `${all.length} of ${wantedMembers(desired)} members healthy`;
  if (phase === 'Suspended') return 'processes removed, volumes and credentials kept; apply again to resume';
  const hold = holdOf(input);
  if (phase === 'Degraded' && hold === undefined) return degraded(all, state);
  const block = plan.blocks[0];
  if (block) return `${block.detail}; ${block.fix}`;
  // A failed restore is still cleaning up.
  if (hold !== undefined && (phase === 'Failed' || phase === 'Degraded')) return hold.message;
  return onlyMaintenance(input, all) ?? doing(plan) ?? 'waiting';
}

/** Describes the replica set or router group with the least fault tolerance. */
function degraded(all: readonly MemberView[], state: State): string {
  const groups = [...new Set(all.map((v) => v.member.replicaSet))];
  if (groups.length <= 1) return degradedSet(all, state);
  const members = groups.map((name) => all.filter((v) => v.member.replicaSet === name));
  const sick = members.filter((group) => group.some((v) => !isHealthy(v, all) && !hasLeftSet(v, all)));
  const spare = (group: readonly MemberView[]): number =>
    quorumOf(group).healthyVoters - quorumOf(group).needed;
  const worst = sick.sort((a, b) => spare(a) - spare(b))[0] ?? all;
  const name = worst[0]?.member.replicaSet ?? '';
  const more = sick.length > 1 ? ` (and ${sick.length - 1} more)` : '';
  if (!worst.every((v) => isRouter(v.member))) return `${name}: ${degradedSet(worst, state)}${more}`;
  const { voters, healthyVoters } = quorumOf(worst);
  return `${healthyVoters} of ${voters} routers can reach the config servers${more}`;
}

function degradedSet(all: readonly MemberView[], state: State): string {
  const q = quorumOf(all);
  const spare = q.healthyVoters - q.needed;
  // A member without a connected agent is unknown, not down: mongod keeps running.
  const unknown = all.filter((v) => v.facts === null).length;
  const next =
    spare >= 0 && primaryOf(all) === null
      ? `no primary is ${unknown === 0 ? 'elected' : 'known'}, so writes ${unknown === 0 ? 'are stopped' : 'may be stopped'}`
      : spare < 0
        ? spare + unknown < 0
          ? withoutHealthyMajority(all, q.needed)
          : `${unknown} in an unknown state, so write availability is unknown`
        : (stalledDefaultWrites(all) ??
          (spare === 0 ? 'one more failure stops writes' : `fault tolerance ${spare}`));
  return `${q.healthyVoters} of ${q.voters || state.members.length} voters healthy, majority ${q.needed}: ${next}`;
}

/** Secondaries that lag still keep the primary elected and acknowledge writes, only late. */
function withoutHealthyMajority(all: readonly MemberView[], needed: number): string {
  const following = all.filter((v) => stateOf(v) === 'SECONDARY' && configRowOf(v, all)?.votes === 1);
  return primaryOf(all) !== null && following.length + 1 >= needed
    ? 'majority writes may be delayed'
    : 'writes are stopped';
}

/** Summarizes the current action, block or wait, without elapsed times. */
function doing(plan: Plan): string | null {
  if (plan.act !== null) return `${verb(plan.act)}: ${plan.act.detail}`;
  const [block] = plan.blocks;
  if (block !== undefined) return `${block.by}: ${block.detail}; ${block.fix}`;
  const wait = plan.waits[0];
  return wait ? withoutElapsedTime(wait.detail) : null;
}

const verb = (act: Extract<Decision, { kind: 'act' }>): string => stepName(act.steps[0]?.kind ?? 'working');

/** Describes the unhealthy members if all of them are in maintenance; otherwise null. */
function onlyMaintenance({ observed, state }: StatusInput, all: readonly MemberView[]): string | null {
  const sick = all.filter((v) => !isReplacement(state, v.member) && !isHealthy(v, all));
  const held = sick.flatMap((v) => {
    const holder = holderOf(observed, v.member.name);
    return holder === null ? [] : [`${v.member.name} ${maintenanceText(holder)}`];
  });
  return sick.length > 0 && held.length === sick.length ? held.join('; ') : null;
}

// ── conditions ─────────────────────────────────────────────────────────────────────────────────────────────────────

type Draft = Pick<Condition, 'type' | 'status' | 'reason' | 'message'>;

function conditions(input: StatusInput, phase: Phase, all: readonly MemberView[]): Condition[] {
  const drafts = [
    ready(input, phase, all),
    progressing(input, phase),
    blockedCondition({ ...input, all }),
    systemUsers(input),
    certificateCondition(input, all),
    { type: 'DiskSpace', ...spaceOf(all, input.observed) },
    backupCondition({ ...input, all }),
    exposedCondition({ ...input, all }),
  ];
  return drafts.map((draft) => {
    const old = input.before?.conditions.find((c) => c.type === draft.type);
    const lastTransitionTime =
      old && old.status === draft.status ? old.lastTransitionTime : new Date(input.now).toISOString();
    return { ...draft, lastTransitionTime, observedGeneration: input.desired.generation };
  });
}

/** Ready needs the current generation and observation: `converged` is false while any member is unknown. */
function ready(input: StatusInput, phase: Phase, all: readonly MemberView[]): Draft {
  if (phase === 'Ready')
    return {
      type: 'Ready',
      status: 'True',
      reason: 'AllMembersHealthy',
      message: messageOf(input, phase, all),
    };
  const unreachable = all.some((v) => v.member.activated !== null && v.facts === null);
  const maintained = phase === 'Reconciling' && onlyMaintenance(input, all) !== null;
  const bad = phase === 'Degraded' && unreachable ? 'MemberUnreachable' : phase;
  const reason = holdOf(input)?.reason ?? (maintained ? 'InMaintenance' : bad);
  return { type: 'Ready', status: 'False', reason, message: messageOf(input, phase, all) };
}

function progressing(input: StatusInput, phase: Phase): Draft {
  const { plan } = input;
  if (plan.act)
    return { type: 'Progressing', status: 'True', reason: plan.act.because, message: plan.act.detail };
  const stuck = stuckMembers(input);
  const wait = plan.waits.find((w) => w.member === undefined || !stuck.has(w.member));
  if (wait)
    return { type: 'Progressing', status: 'True', reason: wait.on, message: withoutElapsedTime(wait.detail) };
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

function systemUsers(input: StatusInput): Draft {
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
        message: 'system users are created after the replica set is initiated',
      };
}
