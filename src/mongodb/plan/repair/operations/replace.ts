import { definedFields } from '../../../../base/records.ts';
import { capabilitiesOf } from '../../../../model/kinds/platforms.ts';
import type { ConfigMember } from '../../../../protocol/facts.ts';
import { isBackupsOnly, isTakingOver } from '../../core/activity/adoption.ts';
import { syncPercent } from '../../core/activity/seeding.ts';
import { findView } from '../../core/cluster.ts';
import { goalHash } from '../../core/configInputs.ts';
import { isDamaged, isOnConnectedHost, isOnLostHost, setMembers } from '../../core/damage.ts';
import type { Decision } from '../../core/decisions.ts';
import { isAllowedTarget } from '../../core/failureDomains.ts';
import {
  configOf,
  isHealthy,
  isOnlyElectable,
  type MemberView,
  majority,
  runsAssignedConfig,
} from '../../core/interpret.ts';
import { MAX_VOTERS } from '../../core/limits.ts';
import { busyText } from '../../core/operations/busy.ts';
import { ended, type OperationRule, type Progress } from '../../core/operations/rule.ts';
import { runningOperations } from '../../core/operations/running.ts';
import type { Requested, Running, RunningOperation } from '../../core/operations/types.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { blockText } from '../../core/remedyScope.ts';
import { memberOf, pendingOf, retryOf } from '../../core/state.ts';
import { stepText } from '../../core/stepNames.ts';
import { isBeingReplaced, isRouter, memberHost, wantedMember } from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';
import {
  ANY_HOST,
  abandonReplacement,
  type Constraints,
  substituteFor,
  withSubstitute,
} from '../../lifecycle/membership/replacements.ts';
import { conflict, foreignVolume } from '../../lifecycle/provisioning/ownership.ts';
import { restartObstacle, routersToRestart } from './routerRestarts.ts';

/** The member to replace, and the placement constraints of the new one. */
type Intent = Constraints & { readonly member: string };

/**
 * Replaces a member, healthy or lost, with one that has a new index. The membership planner acts on
 * `MemberState.replacement`:
 * 1. The new member is provisioned, joins without a vote and completes initial sync.
 * 2. Once it is caught up in two observations, the old member leaves. Cancelling is no longer possible.
 * 3. The new member gets the old one's settings.
 * An old router is removed as soon as the new one serves. The operation ends when the old member is cleaned up, or
 * reports why cleanup has to wait.
 */
export function replacing<Type extends 'Replace' | 'Move'>(
  intentOf: (input: PlannerInput, request: Requested<Type>) => Intent,
): OperationRule<Type, 'Replace'> {
  return {
    refuse: (input, request) => refusal(input, intentOf(input, request)),
    waitFor: (input, request) => obstacle(input, intentOf(input, request)),
    kind: (input, request) => {
      const name = intentOf(input, request).member;
      const view = findView(input, name);
      const repeated = runningOperations(input.state).some(
        ({ work, members }) => work.kind === 'Replace' && members.includes(name),
      );
      return view !== undefined && isDamaged(input, view) && !repeated ? 'Repair' : request.spec.type;
    },
    begin: (input, request) => {
      const { state } = input;
      const intent = intentOf(input, request);
      const old = memberOf(state, intent.member) as MemberState;
      // The operation follows a replacement that Belay has started by itself.
      const started = startedFor(state, old);
      const substitute = started ?? substituteFor(input, old, intent);
      return {
        members: [substitute.replacement?.of ?? ''],
        work: { kind: 'Replace', substitute: substitute.name },
        state:
          started === undefined
            ? withSubstitute(state, old, substitute)
            : withConstraints(input, old, started, intent),
      };
    },
    progress,
    cancel,
  };
}

/** A move directs a replacement that has no host yet. */
const withConstraints = (
  input: PlannerInput,
  old: MemberState,
  started: MemberState,
  intent: Intent,
): State => {
  if (started.host !== null || intent.because !== 'Moving') return input.state;
  const { site, replacement } = substituteFor(input, old, intent);
  const directed = ({ site: _, ...member }: MemberState): MemberState => ({
    ...member,
    ...definedFields({ site, replacement }),
  });
  return {
    ...input.state,
    members: input.state.members.map((m) => (m.name === started.name ? directed(m) : m)),
  };
};

const REPLACING = replacing<'Replace'>((_, { spec }) => ({ member: spec.member, ...ANY_HOST }));

/** Replace: the platform chooses the host, preferring one without a member of this replica set. */
export const REPLACE: OperationRule = {
  ...REPLACING,
  refuse: (input, request: Requested<'Replace'>) =>
    request.spec.discardData
      ? 'spec.discardData applies only to a member in a pod; remove it'
      : (REPLACING.refuse?.(input, request) ?? null),
};

// ── preconditions ──────────────────────────────────────────────────────────────────────────────────────────────────

const startedFor = ({ members }: State, old: MemberState): MemberState | undefined =>
  members.find((m) => m.replacement?.of === old.name && m.stage !== 'removing');

function refusal(input: PlannerInput, intent: Intent): string | null {
  const { state, desired } = input;
  if (capabilitiesOf(desired).externalRuntimes)
    return 'Kubernetes chooses the nodes; to move a member, evict its pod';
  const member = state.members.find((m) => m.name === intent.member);
  if (member === undefined)
    return memberOf(state, intent.member) === null
      ? `member ${intent.member} does not exist`
      : `${intent.member} is already removed from the replica set; cleanup finishes when host ${memberOf(state, intent.member)?.host} reconnects`;
  if (member.stage === 'removing') return `${member.name} is already being removed`;
  if (wantedMember(state, desired, member) === null) return `${member.name} is no longer part of the spec`;
  if (intent.host !== null && intent.host === member.host)
    return `${member.name} is already on host ${member.host}`;
  const started = startedFor(state, member);
  const target = input.observed.hosts.find(({ name }) => name === started?.host);
  if (started !== undefined && intent.because === 'Moving' && target && !isAllowedTarget(intent, target))
    return `${started.name} is already replacing ${member.name} on host ${target.name}; move ${started.name} when that has finished`;
  const substitute = substituteFor(input, member, intent);
  const config = configOf(setMembers(input, member));
  const row = config?.members.find((r) => r.host === memberHost(member));
  const voters = config?.members.filter((r) => r.votes === 1).length ?? 0;
  if (config && row && voters >= MAX_VOTERS && isOnlyElectable(config, row))
    return `${member.name} is the only electable member among ${voters} voting members; give another member a priority above 0 first`;
  const nowhere = placement(input, substitute);
  return nowhere?.kind === 'blocked' ? blockText(input, nowhere) : null;
}

function obstacle(input: PlannerInput, intent: Intent): string | null {
  const member = memberOf(input.state, intent.member);
  if (member === null) return null;
  const nowhere = placement(input, substituteFor(input, member, intent));
  return removalObstacle(input, member) ?? (nowhere?.kind === 'wait' ? nowhere.detail : null);
}

/** Why the member cannot be rebuilt from its peers now. Routers need no majority: the new one serves before the old one stops. */
export function removalObstacle(input: PlannerInput, member: MemberState): string | null {
  const set = input.state.replicaSets.find((r) =>
    isRouter(member) ? r.role === 'configServer' : r.name === member.replicaSet,
  );
  if (set?.stage !== 'ready' || isTakingOver(input.state)) return `${set?.name} is not initialized yet`;
  const busy = otherChange(input, member);
  if (busy !== null || isRouter(member)) return busy ?? rejected(input, member);
  const members = setMembers(input, member);
  const config = configOf(members);
  if (config === null) return `${set.name} has no primary`;
  if (isBackupsOnly(input.state)) return rejected(input, member);
  return majorityWithout(members, config.members, memberHost(member)) ?? rejected(input, member);
}

/** A damaged member waits for no change to another member, and no member waits for a damaged one. */
function otherChange(input: PlannerInput, member: MemberState): string | null {
  const intact = input.all.filter((view) => !isDamaged(input, view)).map((view) => view.member);
  if (!intact.includes(member)) return null;
  const others = intact.filter((m) => m !== member);
  const busy = others.find((m) => m.replicaSet === member.replicaSet && m.stage !== 'active');
  if (busy !== undefined) return busyText(busy);
  const [pending] = others.flatMap((m) => pendingOf(input.state, m.name) ?? []);
  return pending === undefined ? null : `${stepText(pending.action, pending.member)} is in progress`;
}

/**
 * If a member rejected the target config and no member runs it, the replacement would fail too. If others run it, the
 * spec is valid and replacing may help.
 */
function rejected(input: PlannerInput, member: MemberState): string | null {
  const { goal } = input.state;
  if (goal === null) return null;
  const given = input.all.filter(
    ({ member: other }) =>
      other.role === member.role && other.activated?.configHash === goalHash(goal, member),
  );
  const bad = given.find(({ facts }) => facts !== null && facts.configError !== null);
  return bad === undefined || given.some(runsAssignedConfig)
    ? null
    : `${bad.member.name} rejected its configuration, which the replacement would also use; correct the spec first`;
}

/** A sole voter is exempt, because it stays until its replacement votes. */
function majorityWithout(
  members: readonly MemberView[],
  rows: readonly ConfigMember[],
  host: string | null,
): string | null {
  const rest = rows.filter((r) => r.votes === 1 && r.host !== host);
  if (rest.length === 0) return null;
  const healthy = new Set(members.filter((v) => isHealthy(v, members)).map((v) => memberHost(v.member)));
  const well = rest.filter((r) => healthy.has(r.host)).length;
  const needed = majority(rest.length);
  return well >= needed
    ? null
    : `the replica set would lose its majority: ${well} of the other ${rest.length} voting members are healthy, and a majority is ${needed}`;
}

/** Why the new member cannot be placed now, or null. */
function placement(
  input: PlannerInput,
  substitute: MemberState,
): Extract<Decision, { kind: 'wait' | 'blocked' }> | null {
  const placed = input.observed.place(input, [substitute]);
  return placed.ok ? null : placed.error;
}

// ── progress ───────────────────────────────────────────────────────────────────────────────────────────────────────

/** Progress milestones in percent. Initial sync takes most of the time. */
const [PLACED, STARTED, SYNCED, FREE, TAKEN] = [5, 10, 80, 90, 95] as const;

function progress(input: PlannerInput, operation: Running<'Replace'>): Progress {
  const { state } = input;
  const old = operation.members[0] ?? '';
  const substitute = substituteOf(state, operation);
  if (substitute === null || substitute.stage === 'removing' || isBeingReplaced(state, substitute))
    return ended('Failed', `the replacement for ${old} no longer exists`);
  const { name, host } = substitute;
  if (substitute.replacement === undefined) {
    const left = cleanupStatus(input, old);
    if (left === 'goes') return { current: old, percent: TAKEN };
    return finish(input, operation, substitute, `${name} on host ${host} replaced ${old}${left}`);
  }
  const never = placementFailure(input, substitute);
  if (never !== null)
    return {
      ...ended('Failed', `${name} cannot be scheduled: ${never}; ${old} is unchanged`),
      left: abandonReplacement(state, substitute),
    };
  return { current: name, percent: percentOf(input, substitute, old) };
}

/** Succeeds once the routers have restarted, or says which have not and why. */
function finish(
  input: PlannerInput,
  { uid, members }: RunningOperation,
  substitute: MemberState,
  message: string,
): Progress {
  const routers = routersToRestart(input, substitute);
  const [current] = routers;
  if (current === undefined) return { completed: members, ...ended('Succeeded', message) };
  const wanted = input.observed.requests.some((r) => r.uid === uid && !r.cancelRequested);
  const why = wanted ? restartObstacle(input) : 'the wait was cancelled';
  if (why === null) return { current, percent: TAKEN };
  const note = `${routers.join(', ')} must still restart: ${why}`;
  return { completed: members, ...ended('Succeeded', `${message}; ${note}`) };
}

const substituteOf = (state: State, { work }: Running<'Replace'>): MemberState | null =>
  state.members.find((m) => m.name === work.substitute) ?? null;

/**
 * `goes` while cleanup is in progress; otherwise a suffix for the final message. The operation does not wait for an
 * unreachable or failing host.
 */
function cleanupStatus({ state, observed, desired }: PlannerInput, old: string): 'goes' | string {
  const left = state.retired?.find((m) => m.name === old);
  if (left === undefined || isOnLostHost(observed, left)) return '';
  if (desired.suspend) return `; cleanup on host ${left.host} finishes when the cluster is resumed`;
  if (!isOnConnectedHost(observed, left)) return `; cleanup on host ${left.host} finishes when it reconnects`;
  const strange = left.serviceId === null ? foreignVolume({ state, observed }, left) : null;
  if (strange !== null) return `; ${strange}`;
  const refused = retryOf(state, 'deleteRuntime', old) ?? retryOf(state, 'deleteVolume', old);
  return refused === null
    ? 'goes'
    : `; cleanup on host ${left.host} failed and will be retried: ${refused.message}`;
}

function percentOf(input: PlannerInput, { name, stage, seed }: MemberState, old: string): number {
  if (stage === 'planned') return 0;
  if (stage === 'imported') return PLACED;
  if (stage !== 'syncing' && seed === undefined) return STARTED;
  if (!input.state.members.some((m) => m.name === old)) return FREE;
  const view = input.all.find((v) => v.member.name === name);
  const synced = view?.database?.state === 'SECONDARY' ? 100 : syncPercent(view);
  return Math.round(STARTED + ((SYNCED - STARTED) * synced) / 100);
}

/** Provisioning errors that retries will not fix. */
const PERMANENT_ERRORS: ReadonlySet<string> = new Set([
  'NoExecutables',
  'OwnershipConflict',
  'ForeignData',
  'PortTaken',
  'NoHost',
]);

/** A permanent failure to place the new member. The old one is still unchanged. */
function placementFailure(input: PlannerInput, substitute: MemberState): string | null {
  const { state, observed } = input;
  if (substitute.stage !== 'planned' || pendingOf(state, substitute.name) !== null) return null;
  const retry = retryOf(state, 'import', substitute.name);
  if (retry !== null && PERMANENT_ERRORS.has(retry.code)) return retry.message;
  const foreign = observed.services === null ? null : conflict(input, substitute, observed.services);
  if (foreign !== null) return foreign.detail;
  // A member that resumes after a suspension keeps its host.
  if (substitute.host !== null) return null;
  const nowhere = placement(input, substitute);
  return nowhere?.kind === 'blocked' ? blockText(input, nowhere) : null;
}

function cancel(input: PlannerInput, operation: Running<'Replace'>): State | string {
  const { state } = input;
  const old = operation.members[0] ?? '';
  const substitute = substituteOf(state, operation);
  if (substitute === null) return state;
  if (substitute.replacement === undefined)
    return cleanupStatus(input, old) === 'goes'
      ? `${substitute.name} has replaced ${old}, which is being removed`
      : state;
  if (!state.members.some((m) => m.name === old))
    return `${old} is already removed from the replica set, so the operation continues until ${substitute.name} replaces it`;
  if (isRouter(substitute)) return abandonReplacement(state, substitute);
  const members = setMembers(input, substitute);
  const config = configOf(members);
  if (config === null) return `${substitute.replicaSet} has no primary, so its membership is unknown`;
  const row = config.members.find((r) => r.host === memberHost(substitute));
  return row?.votes === 1
    ? `${substitute.name} is already a voting member`
    : abandonReplacement(state, substitute);
}
