/**
 * Basic updates of a cluster's persisted state, all of which preserve unknown keys. See `steps.ts` for updates from
 * steps, and `advance` for updates from observations.
 */

import { backoff } from '../../../base/backoff.ts';
import { check } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import { SITE_TAG } from '../../../model/kinds/sites.ts';
import { timingOf } from '../../../model/kinds/timing.ts';
import { NEW_ADOPTION } from './activity/adoption.ts';
import { MIGRATION_EXPIRY } from './activity/migration.ts';
import { hasLapsed, streakAfter } from './failures.ts';
import { INFRASTRUCTURE_ACTIONS } from './inputs/state.ts';
import { ADOPTION_KEYFILE } from './keyIds.ts';
import { RETRY_CAP } from './limits.ts';
import type { ReplicaSetState } from './replicaSetState.ts';
import { type Group, groupsOf, memberName, processOf } from './topology.ts';
import type { Desired, DesiredMember, MemberState, PendingOperation, RetryState, State } from './types.ts';

export function initialState(desired: Desired): State {
  const groups = groupsOf(desired);
  return {
    schema: 1,
    uid: desired.uid,
    backupPrefix: `${desired.namespace}/${desired.name}-${desired.uid.slice(0, 8)}`,
    phase: 'creating',
    configVersion: 1,
    goal: null,
    nextMemberIndex: Object.fromEntries(groups.map((g) => [g.name, g.component.members.length])),
    credentialsReady: false,
    members: groups.flatMap((g) =>
      g.pods
        ? listedMembers(g, [], 0)
        : g.component.members.map((slot, index) => inSiteOf(desired, slot, plannedMember(g, index))),
    ),
    replicaSets: groups.flatMap((g) => plannedSet(g) ?? []),
    pending: [],
    retries: [],
    users: [],
    suspended: false,
    secretsDeleted: false,
    balancer: null,
    operation: null,
    ended: [],
    ...((desired.kubernetes || desired.findsEarlierData || desired.ownData) &&
      !desired.adoption && { earlierData: {} }),
    ...(desired.ownData && { searchesOwnData: true }),
    ...(desired.adoption && {
      adoption: { ...NEW_ADOPTION, ...(desired.adoption.standalone && { standalone: {} }) },
    }),
    ...(desired.adoption?.keyFileSecretRef && { keyfile: ADOPTION_KEYFILE }),
    ...(desired.migration && { migration: {}, restore: { expiry: MIGRATION_EXPIRY } }),
  };
}

/** The initial state of a replica set; null for the router group. */
export function plannedSet({
  name,
  role,
  shardIndex,
}: Pick<Group, 'name' | 'role' | 'shardIndex'>): ReplicaSetState | null {
  if (role === 'router') return null;
  return {
    name,
    role,
    shardIndex,
    registered: false,
    stage: 'bootstrap',
    initiating: false,
    replicaSetId: null,
    usersHash: null,
  };
}

export function plannedMember(group: Omit<Group, 'component'>, index: number): MemberState {
  return {
    name: memberName(group.memberPrefix, index),
    index,
    role: group.role,
    replicaSet: group.name,
    shardIndex: group.shardIndex,
    stage: 'planned',
    host: null,
    address: null,
    port: null,
    serviceId: null,
    volumeId: null,
    deployedVersion: null,
    activated: null,
    caughtUpSince: null,
  };
}

/** Gives a new member the site of the slot that it is made for. Routers have no slots. */
export function inSiteOf({ sites }: Desired, { tags }: DesiredMember, member: MemberState): MemberState {
  const site = sites && tags[SITE_TAG];
  return site === undefined ? member : { ...member, site };
}

/** Members for the processes that have none. Each is named like its pod if possible, so names are reused. */
function listedMembers(
  group: Group,
  existing: readonly MemberState[],
  firstIndex: number,
): readonly MemberState[] {
  const { memberPrefix: prefix, pods: { processes = [] } = {} } = group;
  const taken = new Set(existing.map((member) => processOf(group, member)));
  const names = new Set(existing.map(({ name }) => name));
  return processes
    .filter((process) => !taken.has(process))
    .map(({ hostname, port }, i) => {
      let ordinal = Number(/^[^.]*-(\d{1,3})(?:\.|$)/.exec(hostname)?.[1] ?? 0);
      while (names.has(memberName(prefix, ordinal))) ordinal++;
      const name = memberName(prefix, ordinal);
      names.add(name);
      return {
        ...plannedMember(group, firstIndex + i),
        name,
        process: { hostname, port },
        address: hostname,
        port,
      };
    });
}

export const withListedMembers = (state: State, group: Group): State =>
  withAddedMembers(state, group, listedMembers(group, state.members, state.nextMemberIndex[group.name] ?? 0));

/** The members must have the group's next indexes. */
export function withAddedMembers(state: State, group: Group, added: readonly MemberState[]): State {
  if (added.length === 0) return state;
  const set = state.replicaSets.some((r) => r.name === group.name) ? null : plannedSet(group);
  const next = (state.nextMemberIndex[group.name] ?? 0) + added.length;
  return {
    ...state,
    members: [...state.members, ...added],
    replicaSets: set === null ? state.replicaSets : [...state.replicaSets, set],
    nextMemberIndex: { ...state.nextMemberIndex, [group.name]: next },
  };
}

// ── updates and lookups ────────────────────────────────────────────────────────────────────────────────────────────

/** Updates a member, which may be retired. */
export function withMember(state: State, name: string, change: Partial<MemberState>): State {
  check(memberOf(state, name) !== null, 'A2.2', `no member ${name}`);
  const changed = (members: readonly MemberState[]): readonly MemberState[] =>
    members.map((m) => (m.name === name ? { ...m, ...change } : m));
  const retired = state.retired === undefined ? {} : { retired: changed(state.retired) };
  return { ...state, members: changed(state.members), ...retired };
}

/** Moves a member that has left its replica set to `retired`, so that its cleanup does not delay other changes. */
export function retire(state: State, name: string): State {
  const member = state.members.find((m) => m.name === name);
  check(member !== undefined, 'A2.2', `no member ${name}`);
  const { replacement: _, ...left } = { ...member, stage: 'removing' as const, caughtUpSince: null };
  return {
    ...state,
    members: state.members.filter((m) => m.name !== name),
    retired: [...(state.retired ?? []), left],
    retries: state.retries.filter((r) => r.member !== name),
  };
}

/** Reverts `retire` for a member that is still in the replica set configuration. It stays marked for removal. */
export function unretire(state: State, name: string): State {
  const member = state.retired?.find((m) => m.name === name);
  check(member !== undefined, 'A2.2', `no retired member ${name}`);
  const kept = forgetMembers(state, new Set([name]));
  return { ...kept, pending: state.pending, members: [...kept.members, member] };
}

/** Removes the members with their pending operations and retries. */
export function forgetMembers(state: State, names: ReadonlySet<string>): State {
  const retired = state.retired?.filter((m) => !names.has(m.name)) ?? [];
  const { retired: _, ...rest } = state;
  return {
    ...(rest as State),
    members: state.members.filter((m) => !names.has(m.name)),
    pending: state.pending.filter((p) => !names.has(p.member)),
    retries: state.retries.filter((r) => !names.has(r.member)),
    ...(retired.length === 0 ? {} : { retired }),
  };
}

/** Includes retired members. */
export const everyMember = (state: Pick<State, 'members' | 'retired'>): readonly MemberState[] =>
  state.retired === undefined ? state.members : [...state.members, ...state.retired];

export function withReplicaSet(state: State, name: string, change: Partial<ReplicaSetState>): State {
  return { ...state, replicaSets: state.replicaSets.map((r) => (r.name === name ? { ...r, ...change } : r)) };
}

export const memberOf = (state: State, name: string): MemberState | null =>
  everyMember(state).find((m) => m.name === name) ?? null;

export const pendingOf = (state: State, member: string): PendingOperation | null =>
  state.pending.find((p) => p.member === member) ?? null;

/** A cancelled suspension is still deleting the runtime, so the member will go down even if it looks healthy. */
export const isRuntimeBeingDeleted = (state: State, { name, stage }: MemberState): boolean =>
  stage !== 'removing' && pendingOf(state, name)?.action === 'deleteRuntime';

export const retryOf = (state: State, action: string, target: string): RetryState | null =>
  state.retries.find((r) => r.action === action && r.member === target) ?? null;

export const withoutPending = (state: State, member: string): State => ({
  ...state,
  pending: state.pending.filter((p) => p.member !== member),
});

export const withoutRetry = (state: State, action: string, target: string): State =>
  retryOf(state, action, target) === null
    ? state
    : { ...state, retries: state.retries.filter((r) => r.action !== action || r.member !== target) };

/** Counts a failure and schedules the retry. */
export function withFailure(
  state: State,
  action: string,
  target: string,
  code: string,
  message: string,
  now: Millis,
  retry: 'later' | 'never' = 'later',
): State {
  const before = retryOf(state, action, target);
  const failures = (before?.failures ?? 0) + 1;
  const timing = timingOf(state);
  const repair = !isInfrastructure(action);
  // A member that was elected meanwhile is no fault of the platform. The next attempt follows its step-down.
  const retriesSoon = repair || code === 'MemberIsPrimary' || code === 'MemberChanged';
  const wait = retriesSoon
    ? backoff(failures, timing.commandRetryDelay, timing.commandRetryMaxDelay)
    : backoff(failures, timing.provisioningRetryDelay, timing.provisioningRetryMaxDelay);
  // Only a database or an agent can reject permanently; infrastructure steps are always retried.
  const refused = repair && retry === 'never';
  // A user is often refused only because its role or password is applied a moment later.
  const refusedWait = isUserAction(action)
    ? backoff(failures, timing.commandRetryDelay, RETRY_CAP)
    : RETRY_CAP;
  const next: RetryState = {
    action,
    member: target,
    failures,
    code,
    message,
    nextTryAt: now + (refused ? refusedWait : wait),
    ...streakAfter(repair && before !== null && hasLapsed(before, now) ? null : before, code, now),
    ...(wait > RETRY_CAP && { longDelay: wait }),
    // A new spec.version must not wait out the backoff of a failed installation.
    ...(refused || code === 'InstallFailed' ? { refused: { on: null } } : {}),
  };
  return {
    ...withoutRetry(state, action, target),
    retries: [...withoutRetry(state, action, target).retries, next],
  };
}

const INFRASTRUCTURE: ReadonlySet<string> = new Set(INFRASTRUCTURE_ACTIONS);

/** Infrastructure steps are in progress while they are in `state.pending`. */
export const isInfrastructure = (kind: string): boolean => INFRASTRUCTURE.has(kind);

/** Steps on one MongoDBUser. Their failures belong to that user's status, not the database's. */
export const isUserAction = (action: string): boolean => action === 'applyUser' || action === 'dropUser';
