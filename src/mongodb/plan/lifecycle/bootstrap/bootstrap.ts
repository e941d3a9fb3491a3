import { formatCount, formatList } from '../../../../base/units.ts';
import { manual } from '../../../../model/remedies/remedy.ts';
import { isAdoptionAt, replacesStandalone } from '../../core/activity/adoption.ts';
import { missingCertificate } from '../../core/certificates/missing.ts';
import { goalHash } from '../../core/configInputs.ts';
import { hasNoUsers } from '../../core/dataCopy.ts';
import type { Block, Decision, Step } from '../../core/decisions.ts';
import {
  hasUnacknowledgedConfig,
  initiated,
  isHealthy,
  type MemberView,
  primaryOf,
  replicaSetIds,
  runsAssignedConfig,
} from '../../core/interpret.ts';
import { membersIn } from '../../core/memberIndex.ts';
import {
  act,
  backingOff,
  blockedAt,
  blockForRetry,
  mergeActions,
  type Planner,
  type PlannerInput,
  recoverData,
  verdict,
  wait,
} from '../../core/planner.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
import { pendingOf, withReplicaSet } from '../../core/state.ts';
import { initialConfig, isBeforeInitiate, memberHost } from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';
import { firstVersion } from '../../core/versions.ts';
import { olderThanData } from '../provisioning/infrastructure.ts';

/** Blocks if a member reports a different replicaSetId, or if all members have lost their data. */
export const planIdentity: Planner = ({ state, all }) =>
  verdict(
    state.replicaSets.flatMap((set) => identityBlock(state, set, membersIn(all, set.name)) ?? []).slice(0, 1),
    true,
  );

function identityBlock(state: State, set: ReplicaSetState, members: readonly MemberView[]): Block | null {
  if (replicaSetIds(members, set.replicaSetId).length > 1) {
    const strays = members
      .filter((v) => v.database?.replicaSetId && v.database.replicaSetId !== set.replicaSetId)
      .map((v) => v.member.name);
    const detail = `${formatList(strays)} ${strays.length === 1 ? 'belongs' : 'belong'} to another replica set called ${set.name}`;
    const remedy = manual('stop that member and move its data directory elsewhere');
    return blockedAt({ members: strays }, 'SplitIdentity', detail, remedy);
  }
  const isEmpty =
    members.length > 0 && members.every((v) => v.database?.initiated === false && hasNoUsers(v));
  // The data of an adoption is also on the external members.
  if (set.stage === 'bootstrap' || !isEmpty || isAdoptionAt(state, 'BackupsOnly', 'Moving')) return null;
  const detail = `${set.name} was already initiated, but every member has an empty data directory`;
  return blockedAt(
    { replicaSet: set.name, members: members.map((v) => v.member.name) },
    'ForeignData',
    detail,
    manual('restore the volumes'),
    recoverData(),
  );
}

/** Acts on all new replica sets at once, and hides the later planners meanwhile. */
const onNewSets =
  (decide: (input: PlannerInput, set: ReplicaSetState) => Decision | null): Planner =>
  (input) => {
    const sets = input.state.replicaSets.filter(({ stage }) => stage === 'bootstrap');
    return verdict(mergeActions(sets.map((set) => decide(input, set))), true);
  };

/** Initiates with all members at once, always through the same member, when all are running and uninitiated. */
export const planInitiate = onNewSets(initiate);

/** Creates the first user through the primary's localhost exception. */
export const planFirstUser = onNewSets(firstUser);

function initiate(input: PlannerInput, set: ReplicaSetState): Decision | null {
  const members = input.all.filter((v) => v.member.replicaSet === set.name && v.member.stage !== 'removing');
  // The shard was removed from the spec before initiation.
  if (members.length === 0 || initiated(members) === true) return null;
  // A pending deployment would restart the member after initiation.
  const missing = members.filter(
    (v) => !runsAssignedConfig(v) || pendingOf(input.state, v.member.name) !== null,
  );
  if (missing.length > 0) {
    return wait(
      'WaitingForMembers',
      `waiting for all members to start before initiating ${set.name}; missing: ${missing.map((v) => v.member.name).join(', ')}`,
    );
  }
  const strangers = members.filter((v) => v.database?.usersExist === true).map((v) => v.member.name);
  if (strangers.length > 0 && !replacesStandalone(input.state)) {
    const detail = `${formatList(strangers)} already ${strangers.length === 1 ? 'has' : 'have'} users, but ${set.name} was never initiated`;
    return blockedAt(
      { members: strangers },
      'ForeignData',
      detail,
      manual('move the existing data elsewhere; Belay initiates only empty members'),
    );
  }
  const held = backingOff(input, 'initiate', set.name);
  if (held !== null) return held;
  const config = initialConfig(input.state, input.desired, set.name);
  // The server lets only a member that may become primary initiate its set.
  const electable = new Set(config?.members.filter((row) => row.priority > 0).map((row) => row.host));
  const first = set.initiating ? (set.initiatedVia ?? null) : null;
  const via = members.find((v) =>
    first === null ? electable.has(memberHost(v.member) ?? '') : v.member.name === first,
  );
  if (config === null || via === undefined)
    return wait('WaitingForMembers', `members of ${set.name} have not been scheduled yet`);
  return act(
    'Bootstrapping',
    [{ kind: 'initiate', replicaSet: set.name, via: via.member.name, config }],
    `initiate ${set.name} with ${formatCount(members.length, 'member')}`,
  );
}

function firstUser(input: PlannerInput, set: ReplicaSetState): Decision | null {
  const members = membersIn(input.all, set.name);
  if (initiated(members) !== true) return null;
  const primary = primaryOf(members);
  if (primary === null) return noPrimary(set, members);
  const held = backingOff(input, 'createFirstUser', set.name);
  return (
    held ??
    act(
      'UsersMissing',
      [{ kind: 'createFirstUser', replicaSet: set.name, via: primary.member.name }],
      `create the first user on ${primary.member.name}`,
    )
  );
}

export function noPrimary(set: ReplicaSetState, members: readonly MemberView[]): Decision {
  const states = members.map((v) => `${v.member.name} ${v.database?.state ?? 'unknown'}`).join(', ');
  const detail = `${set.name} has no primary (${states})`;
  return { ...wait('WaitingForPrimary', detail), replicaSet: set.name };
}

export function updateReplicaSets({ state, all }: PlannerInput): State {
  let next = state;
  for (const set of state.replicaSets) {
    const members = membersIn(all, set.name);
    const ids = replicaSetIds(members, null);
    if (
      set.replicaSetId === null &&
      ids.length === 1 &&
      initiated(members) === true &&
      primaryOf(members) !== null
    ) {
      next = withReplicaSet(next, set.name, { replicaSetId: ids[0] as string });
    }
    // A backup member keeps its FCV if its binary is too old to follow the owner's.
    const source =
      primaryOf(members) ?? members.find((view) => view.externalPrimary && isHealthy(view, members));
    const fcv = source?.database?.featureCompatibilityVersion ?? null;
    if (fcv !== null && fcv !== set.fcv) next = withReplicaSet(next, set.name, { fcv });
    const listed = all.some((v) => v.database?.router?.shards?.some((s) => s.name === set.name) === true);
    if (!set.registered && set.role === 'shardServer' && listed)
      next = withReplicaSet(next, set.name, { registered: true });
  }
  return next;
}

const isUninitiated = (input: PlannerInput, set: ReplicaSetState): boolean =>
  isBeforeInitiate(set) &&
  !input.all.some((v) => v.member.replicaSet === set.name && v.database?.initiated === true);

/** Until initiation is sent, a change goes to all members at once, so that a wrong first spec can be corrected. */
export const planChangedBeforeBootstrap: Planner = (input) => {
  const { goal } = input.state;
  if (goal === null) return null;
  const fresh = new Set(
    input.state.replicaSets.filter((set) => isUninitiated(input, set)).map((r) => r.name),
  );
  const versionOf = (m: MemberState): string => firstVersion(input.desired, input.state, m);
  const given = input.state.members.filter(
    (m) => m.activated !== null && m.stage !== 'removing' && fresh.has(m.replicaSet),
  );
  // A replica set starts on one version. Binaries come first, so that no member starts twice.
  const redeploy = given.filter((m) => m.deployedVersion !== versionOf(m));
  const stale = given.filter(
    (m) => hasUnacknowledgedConfig(m) || m.activated?.configHash !== goalHash(goal, m),
  );
  const action = redeploy.length > 0 ? 'deploy' : 'publish';
  const todo = (redeploy.length > 0 ? redeploy : stale).filter(
    (m) => pendingOf(input.state, m.name) === null,
  );
  const held = todo.map(
    (m) =>
      (action === 'deploy' ? olderThanData(input, m) : missingCertificate(input, m)) ??
      backingOff(input, action, m.name),
  );
  const help = todo.map((m) => blockForRetry(input, action, m.name));
  const steps = todo
    .filter((_, i) => held[i] === null)
    .map((m): Step => {
      const member = m.name;
      return action === 'deploy'
        ? { kind: 'deploy', member, version: versionOf(m) }
        : { kind: 'publish', member, configVersion: input.state.configVersion + 1 };
    });
  const change = 'the spec changed before the replica set was initiated';
  const go = steps.length > 0 ? act('ConfigurationChanged', steps, change) : null;
  const settled = redeploy.length === 0 && stale.length === 0;
  return settled ? null : { decisions: [go, ...held, ...help].filter((d) => d !== null), barrier: true };
};
