/** The input of the health assessment for a managed database: which members serve, and which faults are planned. */

import { splitHostPort } from '../../../base/address.ts';
import { definedFields } from '../../../base/records.ts';
import { MINUTE, type Millis } from '../../../base/units.ts';
import { type HealthProblem, isWritable, type MemberCause } from '../../../model/kinds/health.ts';
import { capabilitiesOf } from '../../../model/kinds/platforms.ts';
import { isAdoptionAt, replacesStandalone } from '../core/activity/adoption.ts';
import { snapshotMembers } from '../core/activity/backup.ts';
import { awaitsCutover } from '../core/activity/migration.ts';
import { awaitsClone, inPhysicalRestore } from '../core/activity/restore.ts';
import { wasRemovedByOwner } from '../core/backupMember.ts';
import type { Cluster } from '../core/cluster.ts';
import { hasDamagedFiles, lacksVolume } from '../core/damage.ts';
import { causeOf } from '../core/health/faults.ts';
import { type Assessment, assessHealth, INACTIVE } from '../core/health/health.ts';
import { refusalDetail } from '../core/health/limits.ts';
import { unseenMajority } from '../core/health/measured.ts';
import { exhaustionDetail, withMemoryCause } from '../core/health/memory.ts';
import { heartbeatsOf } from '../core/health/service.ts';
import type { Fault, ServingSet } from '../core/health/types.ts';
import {
  configRowOf,
  hasUnacknowledgedConfig,
  lagOf,
  latestConfigOf,
  type MemberView,
  peerReportingDown,
  primaryOf,
  remoteView,
  replicaSetOf,
  stateOf,
  views,
} from '../core/interpret.ts';
import { ELECTION_GRACE, HEARTBEAT_GRACE } from '../core/limits.ts';
import { holderOf, lockStatus } from '../core/maintenanceLocks.ts';
import { failureOf } from '../core/memberFailure.ts';
import { membersIn } from '../core/memberIndex.ts';
import { isRestarting } from '../core/pendingChange.ts';
import type { ReplicaSetState } from '../core/replicaSetState.ts';
import { isPlannedOutage, isResuming, RESUME_GRACE } from '../core/resume.ts';
import { memberOf, plannedMember } from '../core/state.ts';
import { isRouter, memberHost } from '../core/topology.ts';
import type { MemberStage, State } from '../core/types.ts';
import { mayLagForSnapshot } from '../protection/backup/state.ts';
import { holdOf } from '../protection/restore/planner.ts';

interface Input extends Cluster {
  readonly now: Millis;
}

interface Context extends Input {
  readonly all: readonly MemberView[];
  /** The member's replica set, or the config servers for a router. */
  readonly set: readonly MemberView[];
}

export function clusterHealth(input: Input): Assessment {
  const { state, desired, observed } = input;
  const suspending = desired.suspend && (state.suspended || isPlannedOutage(state, desired));
  if (desired.deleting !== null || suspending || awaitsClone(state)) return INACTIVE;
  const all = views(state, observed);
  const restoring = interruptingRestore(state);
  const restoreFailure = holdOf(input)?.message;
  const assessment = assessHealth({
    sets: servingSets(state).map((set) => servingSet(input, all, set)),
    ...(desired.sharded !== null && { routers: routersOf(input, all) }),
    ...definedFields({ restoring, restoreFailure }),
  });
  const resuming =
    isResuming(state, desired) &&
    restoreFailure === undefined &&
    !isWritable(assessment.health) &&
    !all.some((view) => failsPersistently(state, view) || hasLostHost(input, view));
  if (resuming) return INACTIVE;
  if (state.adoption?.backupsOnly)
    return externalViews(input, all).length === 0
      ? withoutOwner(assessment, state)
      : besideOwner(assessment, state);
  return awaitsCutover(state) ? beforeCutover(assessment) : assessment;
}

const isOwnFault = (state: State, { replicaSet, members }: HealthProblem): boolean =>
  replicaSet === undefined && members.some((name) => memberOf(state, name) !== null);

/** The fault of a backup member is no risk to the owner's writes. */
function besideOwner({ health, summary }: Assessment, state: State): Assessment {
  const { problems } = health;
  if (summary === null || !problems.every((problem) => isOwnFault(state, problem)))
    return { health, summary };
  return {
    health,
    summary: `reads and writes work, and only backups are affected: ${problems.map(({ message }) => message).join('; ')}`,
  };
}

/** A backup member that reaches none of the owner's members cannot tell whether they serve. A block says why. */
function withoutOwner({ health }: Assessment, state: State): Assessment {
  const unknown = { reads: 'Unknown', writes: 'Unknown' } as const;
  const replicaSets = health.replicaSets.map(({ name }) => ({ name, ...unknown }));
  return {
    health: {
      state: 'Unknown',
      ...unknown,
      replicaSets,
      problems: health.problems.filter((problem) => isOwnFault(state, problem)),
    },
    summary: null,
  };
}

/** The members' faults count during a migration, but applications cannot write even without one. */
function beforeCutover({ health, summary }: Assessment): Assessment {
  const faults = health.problems.map(({ message }) => message).join('; ');
  return {
    health: {
      ...health,
      state: health.state === 'Healthy' ? 'Inactive' : health.state,
      writes: 'Unavailable',
    },
    summary:
      summary !== null && isWritable(health) ? `writes are refused until the cutover: ${faults}` : summary,
  };
}

/** A restore that keeps applications out and has not failed. */
function interruptingRestore({ restore }: State): string | undefined {
  const { exclusive, outcome, name } = restore?.active ?? {};
  return exclusive && (outcome?.state ?? 'Succeeded') === 'Succeeded' ? name : undefined;
}

const isShared = (state: State): boolean =>
  !replacesStandalone(state) &&
  isAdoptionAt(state, 'BackupsOnly', 'Moving', 'AwaitingFinish', 'Finishing', 'Aborting');

/** Config servers and shards serve once a shard is registered. A restore initiates the sets that have served again. */
function servingSets(state: State): readonly ReplicaSetState[] {
  if (isShared(state) || state.restore?.active?.exclusive) return state.replicaSets;
  const ready = state.replicaSets.filter(({ stage }) => stage === 'ready');
  const withData = ready.filter(({ role, registered }) => role === 'replicaSet' || registered);
  return withData.length === 0
    ? []
    : ready.filter((set) => set.role === 'configServer' || withData.includes(set));
}

function servingSet(input: Input, all: readonly MemberView[], { name }: ReplicaSetState): ServingSet {
  const shared = isShared(input.state);
  const everyone = shared ? [...all, ...externalViews(input, all)] : all;
  const set = membersIn(everyone, name);
  const context = { ...input, all: everyone, set };
  const model =
    set[0] === undefined ? { members: [], writeConcern: 'majority' } : replicaSetOf(set[0], everyone);
  const faults = [
    ...set.flatMap((view) => faultOf(context, view) ?? []),
    ...(shared ? absentVoters(context) : []),
  ];
  const returning = set.filter((view) => isReturning(context, view)).map(({ member }) => member.name);
  const unseen = unseenMajority(input.desired, set);
  return { name, views: set, model, faults, shared, returning, unseen, electing: isElecting(context, name) };
}

function routersOf(input: Input, all: readonly MemberView[]): { views: MemberView[]; faults: Fault[] } {
  const routers = all.filter(({ member }) => isRouter(member));
  const context = { ...input, all, set: all.filter(({ member }) => member.role === 'configServer') };
  return { views: routers, faults: routers.flatMap((view) => faultOf(context, view) ?? []) };
}

/** The external voters of an adoption that respond, named by `host:port`. */
function externalViews({ state, observed }: Input, managed: readonly MemberView[]): readonly MemberView[] {
  const [set] = state.replicaSets;
  if (set === undefined) return [];
  const group = { name: set.name, memberPrefix: set.name, role: 'replicaSet', shardIndex: null } as const;
  return (observed.adoption?.members ?? []).flatMap(({ host, database }, index) => {
    if (database.kind !== 'reachable' || database.replicaSetId !== set.replicaSetId) return [];
    const entry = database.config?.members.find((row) => row.host === host);
    if (entry?.votes !== 1 || entry.arbiterOnly || managed.some(({ member }) => memberHost(member) === host))
      return [];
    const member = {
      ...plannedMember(group, index),
      name: host,
      stage: 'active',
      ...splitHostPort(host),
    } as const;
    return remoteView(member, { database, startedAt: 0 }, state.timing);
  });
}

/** The external voters of an adoption that no member reaches. */
function absentVoters({ set, all }: Context): readonly Fault[] {
  const rows = (set[0] && latestConfigOf(set[0], all)?.members) ?? [];
  return rows
    .filter(({ host, votes }) => votes === 1 && !set.some(({ member }) => memberHost(member) === host))
    .filter(({ host }) => heartbeatsOf(host, set).some(({ state }) => state === 'DOWN'))
    .filter(({ host }) => !heartbeatsOf(host, set).some(({ healthy }) => healthy))
    .map(({ host }) => ({ member: host, cause: 'HostUnreachable', planned: null }));
}

// ── planned faults ─────────────────────────────────────────────────────────────────────────────────────────────────

const NOT_STARTED: readonly MemberStage[] = ['planned', 'imported', 'deployed'];
const JOINING: readonly MemberStage[] = [...NOT_STARTED, 'healthy', 'syncing'];
const RESTARTING: readonly MemberStage[] = ['reloading', 'upgrading'];

/** Null for a member that is healthy, or that the replica set does not depend on yet or any more. */
function faultOf(context: Context, view: MemberView): Fault | null {
  const { state, observed, set, all, now } = context;
  const { name: member } = view.member;
  if (isSnapshotLocked(context, view)) return { member, cause: 'Snapshot', planned: 'stopped' };
  const reported = lacksVolume(state, view.member)
    ? 'VolumeLost'
    : withMemoryCause(view, causeOf(view, set, all, now));
  const isDueToDamage = hasDamagedFiles(view.member) && (reported === null || reported === 'ProcessExited');
  const cause = isDueToDamage ? 'DataDamaged' : reported;
  if (startsWithContainer(view, cause, now)) return { member, cause: 'Restarting', planned: 'stopped' };
  if (view.database?.syncFailures) return { member, cause: 'InitialSync', planned: null };
  if (cause === null || isOutside(context, view)) return null;
  const holder = holderOf(observed, member);
  if (holder !== null) return { member, cause: 'Maintenance', planned: 'stopped', lock: lockStatus(holder) };
  if (cause === 'MemoryExhausted' && !isRestarting(state, view.member))
    return { member, cause, planned: null, detail: exhaustionDetail(view) };
  if (cause === 'RefusingClients') return { member, cause, planned: null, detail: refusalDetail(view) };
  return {
    member,
    ...((!failsPersistently(state, view) && plannedAs(context, view, cause)) || { cause, planned: null }),
  };
}

/** A member that shut down cleanly with its container is on its way to primary, and nothing has failed. */
const startsWithContainer = (view: MemberView, cause: MemberCause | null, now: Millis): boolean =>
  isRecent(view.facts?.resumingSince, now, RESUME_GRACE) &&
  [null, 'ProcessExited', 'NotReplicating'].includes(cause) &&
  failureOf(view) === null &&
  view.facts?.crash === undefined;

/**
 * Whether a snapshot explains a member's lock or lag. After a snapshot, the member's report can still
 * show the lock for a moment, and the member has to catch up.
 */
function isSnapshotLocked({ state, now, all }: Context, view: MemberView): boolean {
  if (view.database === null) return false;
  const { name } = view.member;
  return view.database.replication?.fsyncLocked
    ? snapshotMembers(state).includes(name) || isRecent(state.backup?.idleSince, now)
    : (lagOf(view, all) ?? 0) > view.lagLimit && mayLagForSnapshot(state, name, now);
}

function isOutside(context: Context, view: MemberView): boolean {
  const { stage, replacement } = view.member;
  if (stage === 'removing') return !isConfigured(context, view) || stateOf(view) === 'REMOVED';
  if (replacement === undefined && !NOT_STARTED.includes(stage)) return false;
  return JOINING.includes(stage) && !votes(context, view) && !lacksVolume(context.state, view.member);
}

const entryOf = ({ all }: Context, view: MemberView): { readonly votes: 0 | 1 } | undefined =>
  configRowOf(view, all) ??
  latestConfigOf(view, all)?.members.find(({ host }) => host === memberHost(view.member));

const isConfigured = (context: Context, view: MemberView): boolean =>
  !isRouter(view.member) && entryOf(context, view) !== undefined;

const votes = (context: Context, view: MemberView): boolean => entryOf(context, view)?.votes === 1;

/** No planned work explains it. A physical restore ends the processes. */
const failsPersistently = (state: State, view: MemberView): boolean =>
  lacksVolume(state, view.member) || (!inPhysicalRestore(state) && failureOf(view)?.persistent === true);

/** Whether a member's host is disconnected, which a resume does not cure. Pods and Zerops runtimes bring their agents with them. */
const hasLostHost = ({ desired, observed }: Input, { member }: MemberView): boolean =>
  !capabilitiesOf(desired).schedulesMembers &&
  observed.hosts.some(({ name, connected }) => name === member.host && !connected);

type Planned = Pick<Fault, 'cause' | 'planned'>;

function plannedAs(context: Context, view: MemberView, cause: MemberCause): Planned | null {
  const { state } = context;
  const { member, facts } = view;
  const settling: Planned = {
    cause: (stateOf(view) ?? 'STARTUP') === 'STARTUP' ? 'Starting' : cause,
    planned: 'settling',
  };
  if (wasRemovedByOwner(state, view, context.all)) return { ...settling, cause: 'NotReplicating' };
  // Belay has stopped it until a primary accepts its key.
  if (state.adoption?.backupsOnly && hasUnacknowledgedConfig(member) && facts?.process.kind === 'absent')
    return { cause: 'Restarting', planned: 'stopped' };
  if (member.killRequestedAt !== undefined && facts !== null)
    return { cause: 'Restarting', planned: 'stopped' };
  if (isResuming(state, context.desired)) return hasLostHost(context, view) ? null : settling;
  if (interruptingRestore(state) !== undefined)
    return facts === null && !NOT_STARTED.includes(member.stage) ? null : settling;
  // Waiting does not end the restart of a member that stays behind.
  if (cause === 'Lagging' && facts?.slowness?.replication !== undefined && !JOINING.includes(member.stage))
    return null;
  // A member that is being stopped for an upgrade can be reported before the deployment's result.
  if (RESTARTING.includes(member.stage) || (cause === 'Restarting' && isRestarting(state, member))) {
    // Only an agent in the member's own runtime restarts with it.
    const hostDown =
      facts === null && (member.awaitsStart || !context.observed.capabilities.dedicatedRuntimes);
    return hostDown ? null : { cause: 'Restarting', planned: 'stopped' };
  }
  if (JOINING.includes(member.stage)) {
    const down = facts === null || failureOf(view) !== null || member.unresponsiveSince !== undefined;
    const dropped = member.excluded && member.resync === undefined;
    const missed = member.awaitsStart || dropped || member.lost || votes(context, view);
    return (down && missed) || NOT_STARTED.includes(member.stage) ? null : settling;
  }
  if (!awaitsHeartbeat(context, view)) return null;
  return isRecent(member.recoveredAt, context.now) ? { ...settling, cause: 'Starting' } : settling;
}

const isRecent = (at: Millis | undefined, now: Millis, grace: Millis = HEARTBEAT_GRACE): boolean =>
  at !== undefined && Math.abs(now - at) <= grace;

const isReturning = ({ state, observed, now }: Context, { member }: MemberView): boolean =>
  RESTARTING.includes(member.stage) ||
  isRecent(member.recoveredAt, now) ||
  holderOf(observed, member.name) !== null ||
  mayLagForSnapshot(state, member.name, now);

const stepDownOf = ({ replicaSets }: State, name: string): Millis | undefined =>
  replicaSets.find((set) => set.name === name)?.handedOverAt;

const isElecting = ({ state, set, now }: Context, name: string): boolean =>
  isRecent(stepDownOf(state, name), now, ELECTION_GRACE) && primaryOf(set) === null;

/** The lag that a heartbeat from during a restart can show. */
const RESTART_LAG: Millis = 5 * MINUTE;

/** The member is up, but some reports still describe the time before a planned restart or step-down. */
function awaitsHeartbeat(context: Context, view: MemberView): boolean {
  const { state, all, set, now } = context;
  const role = stateOf(view);
  if (role !== 'PRIMARY' && role !== 'SECONDARY') return false;
  const hasRestarted = ({ member }: MemberView): boolean =>
    RESTARTING.includes(member.stage) || isRecent(member.recoveredAt, now);
  const reporter = peerReportingDown(view, all);
  if (reporter !== null) return hasRestarted(view) || hasRestarted(reporter);
  const lag = lagOf(view, all);
  if (role === 'SECONDARY' && lag !== null) return hasRestarted(view) && lag <= RESTART_LAG;
  const { replicaSet } = view.member;
  return (
    isElecting(context, replicaSet) ||
    isRecent(stepDownOf(state, replicaSet), now) ||
    hasRestarted(view) ||
    (primaryOf(set) === null && set.some(hasRestarted))
  );
}
