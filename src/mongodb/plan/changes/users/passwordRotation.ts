import { SYSTEM_USERNAMES } from '../../../../model/index.ts';
import { lacks, upgradeAdvice } from '../../../../protocol/features.ts';
import {
  agentCredentialPhase,
  MONITOR,
  type Rotation,
  rotationUnderWay,
} from '../../core/activity/passwordRotation.ts';
import { nextVersion } from '../../core/configDelivery.ts';
import type { Decision, Step } from '../../core/decisions.ts';
import { isHealthy, type MemberView, primaryOf, runsAssignedConfig } from '../../core/interpret.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { ended, type OperationRule, RUNNING } from '../../core/operations/rule.ts';
import type { RunningOperation } from '../../core/operations/types.ts';
import { isStale } from '../../core/pendingChange.ts';
import {
  act,
  backingOff,
  isDue,
  type Planner,
  type PlannerInput,
  verdict,
  wait,
  waitUntil,
} from '../../core/planner.ts';
import { blockText } from '../../core/remedyScope.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
import { pendingOf, retryOf } from '../../core/state.ts';
import type { MemberState, State } from '../../core/types.ts';
import { nextBatch, together } from '../../core/waves.ts';
import { noPrimary } from '../../lifecycle/bootstrap/bootstrap.ts';
import { restartBlock } from '../rollout/availability.ts';
import { needOf } from '../rollout/rollout.ts';
import { dataAccessUsers, isGranted } from './dataAccess.ts';
import { lockedOut } from './users.ts';

/**
 * Rotates system passwords so that every agent always has a valid one: stage them, send agents both, change each
 * replica set, commit them, send agents only the new ones.
 */
export const planPasswordRotation: Planner = (input) => {
  const { state } = input;
  const work = rotationUnderWay(state);
  if (work === null) return null;
  const { users } = work;
  if (!work.staged) return clusterStep(input, { kind: 'stageLogins', users }, 'generate new passwords');
  const given = updateNextAgents(input);
  if (given.length > 0) return verdict(together(given));
  const remaining = state.replicaSets.filter((r) => !work.sets.includes(r.name));
  const sets = nextBatch(input, remaining, (set) => set.shardIndex);
  if (sets.length > 0) return verdict(changeAll(input, sets, users));
  if (!work.kept)
    return clusterStep(input, { kind: 'keepLogins', users }, 'store the new passwords as current');
  return null;
};

const clusterStep = (input: PlannerInput, step: Step, detail: string): ReturnType<Planner> =>
  verdict([backingOff(input, step.kind, 'cluster') ?? act('PasswordRotation', [step], detail)]);

/** Updates one agent of a replica set at a time, after the previous ones have acknowledged. */
function updateNextAgents(input: PlannerInput): readonly Decision[] {
  const logins = agentCredentialPhase(input.state);
  if (logins === null) return [];
  const running = input.all.filter((v) => v.member.activated !== null && !v.member.excluded);
  const has = (v: (typeof running)[number]): boolean => v.member.activated?.loginToken === logins.token;
  // A stopped member loads them from disk when it starts.
  const isDown = (v: (typeof running)[number]): boolean => v.facts?.process.kind === 'exited';
  const silent = running.find((v) => has(v) && !runsAssignedConfig(v) && !isDown(v));
  if (silent !== undefined) {
    const { name } = silent.member;
    return [wait('SnapshotNotAcknowledged', `${name} has not acknowledged the updated credentials`, name)];
  }
  const lacking = running.filter((v) => !has(v));
  // A member with a pending change gets them with its restart, or after its new settings. One that is being
  // replaced gets no such change, so the rotation continues after it has left.
  const isFree = ({ member }: (typeof running)[number]): boolean =>
    pendingOf(input.state, member.name) === null &&
    !isStale(input.state, member) &&
    !CHANGES_CONFIG.has(needOf(input, member));
  const batch = nextBatch(input, lacking.filter(isFree), ({ member }) => member.shardIndex);
  if (batch.length > 0 || lacking.length === 0)
    return batch.map((view) => updateAgent(input, view, logins.both));
  const who = lacking.map((v) => v.member.name).join(', ');
  return [wait('WaitingForMembers', `${who} has another change pending`)];
}

function updateAgent(input: PlannerInput, next: MemberView, both: boolean): Decision {
  const { name } = next.member;
  if (next.facts === null)
    return wait('AgentNotConnected', `waiting for ${name} to report before updating its credentials`, name);
  const step: Step = {
    kind: 'giveLogins',
    member: name,
    configVersion: nextVersion(input.state, next.member),
  };
  const what = both ? 'both the old and the new password' : 'only the new password';
  const held = awaitPropagation(input, next.member) ?? backingOff(input, 'giveLogins', name);
  return held ?? act('PasswordRotation', [step], `send ${what} to ${name}`);
}

function awaitPropagation({ state, now }: PlannerInput, { name, role }: MemberState): Decision | null {
  const retry = retryOf(state, 'giveLogins', name);
  if (retry?.code !== 'LoginNotConfirmed' || isDue(retry, now)) return null;
  const why = role === 'router' ? 'routers cache users' : 'it has not replicated yet';
  const detail = `${name} does not accept the new password yet, because ${why}; retrying: ${retry.message}`;
  return waitUntil('Backoff', retry.nextTryAt, detail, name);
}
const CHANGES_CONFIG: ReadonlySet<ReturnType<typeof needOf>> = new Set(['upgrade', 'reload', 'settings']);

function changeAll(
  input: PlannerInput,
  sets: readonly ReplicaSetState[],
  users: readonly string[],
): readonly Decision[] {
  const decisions = sets.map((set) => change(input, set, users));
  const steps = decisions.flatMap((d) => (d.kind === 'act' ? d.steps : []));
  if (steps.length < 2) return decisions;
  const detail = `change the passwords of ${steps.length} shards`;
  return [act('PasswordRotation', steps, detail), ...decisions.filter((d) => d.kind !== 'act')];
}

function change(input: PlannerInput, set: ReplicaSetState, users: readonly string[]): Decision {
  const members = membersIn(input.all, set.name);
  const primary = primaryOf(members);
  const retry = retryOf(input.state, 'rotateUsers', set.name);
  if (retry?.code === 'CredentialRepairRequired' && !isDue(retry, input.now))
    return lockedOut(set.name, retry.message);
  if (primary === null) return noPrimary(set, members);
  const step: Step = { kind: 'rotateUsers', replicaSet: set.name, via: primary.member.name, users };
  const held = backingOff(input, 'rotateUsers', set.name);
  return (
    held ?? act('PasswordRotation', [step], `change the passwords of ${set.name} on ${primary.member.name}`)
  );
}

/**
 * RotateUsers, run by `planPasswordRotation`. Agents hold both the old and the new passwords while the replica sets change them,
 * so each always has a valid one. No member restarts. The MCP server's users get a new secret, which `planUsers` applies.
 */
export const ROTATE_USERS: OperationRule<'RotateUsers', 'RotateUsers'> = {
  refuse: (input, request) => {
    const known: readonly string[] = [...SYSTEM_USERNAMES, ...dataAccessUsers(input).map((u) => u.username)];
    const unknown = request.spec.users.filter((name) => !known.includes(name));
    if (unknown.length > 0) return `unknown system user ${unknown.join(', ')}; accepted: ${known.join(', ')}`;
    const outdated = input.all.find(({ facts }) => request.spec.endConnections && lacks(facts, 'lockOut'));
    return outdated === undefined ? null : upgradeAdvice(outdated.member.host, 'lockOut');
  },
  waitFor: rotationObstacle,
  begin: (input, request) => {
    const { state } = input;
    const names = request.spec.users;
    const selected = (name: string): boolean => names.length === 0 || names.includes(name);
    const users = SYSTEM_USERNAMES.filter(selected);
    const none = users.length === 0;
    const sets = none ? state.replicaSets.map((set) => set.name) : [];
    const work: Rotation = {
      kind: 'RotateUsers',
      users,
      staged: none,
      begun: false,
      sets,
      kept: none,
      ...(request.spec.endConnections && { unconfirmed: [] }),
    };
    const mcp = dataAccessUsers(input).flatMap(({ username }) =>
      selected(username) ? [[username, request.uid]] : [],
    );
    const dataAccessRotations = { ...state.dataAccessRotations, ...Object.fromEntries(mcp) };
    return {
      members: state.members.map((m) => m.name),
      work,
      state: mcp.length === 0 ? state : { ...state, dataAccessRotations },
    };
  },
  progress: (input, operation) => {
    const { state } = input;
    const { work } = operation;
    const mcp = dataAccessUsers(input).filter(
      ({ username }) => state.dataAccessRotations?.[username] === operation.uid,
    );
    if (!work.kept || !mcp.every((user) => isGranted(state, user))) return RUNNING;
    const completed = operation.members.filter((name) => hasNew(state, operation, work, name));
    const users = [...work.users, ...mcp.map((user) => user.username)];
    const text =
      users.length === 1
        ? `the password of ${users[0]} was changed`
        : `${users.length} passwords were changed`;
    const over = completed.length === operation.members.length;
    const unconfirmed = work.unconfirmed?.join(', ');
    const end = unconfirmed
      ? ended(
          'Failed',
          `${text}, but old connections may still work on ${unconfirmed}; repeat the operation when they are back`,
        )
      : ended('Succeeded', unconfirmed === undefined ? text : `${text}, and the old connections have ended`);
    return { completed, ...(over && end) };
  },
  // Cancelling after the commit is safe: agents that are not updated yet hold both passwords.
  cancel: ({ state }, { work }) =>
    work.begun && !work.kept ? 'the password change has started in the database and must finish' : state,
};

/** A removed member needs no passwords, and an excluded one gets them when it returns. */
function hasNew(state: State, operation: RunningOperation, work: Rotation, name: string): boolean {
  const member = state.members.find((m) => m.name === name);
  if (member === undefined || member.activated === null || member.excluded || !work.users.includes(MONITOR))
    return true;
  return member.activated.loginToken === operation.uid;
}

/**
 * A member with a pending change gets new passwords only with its restart. If the spec never allows that restart, the
 * rotation would wait forever and block the scaling that would allow it.
 */
function rotationObstacle(input: PlannerInput): string | null {
  for (const view of input.all) {
    const { role, replicaSet } = view.member;
    const need = needOf(input, view.member);
    const members = membersIn(input.all, replicaSet);
    if (role === 'router' || (need !== 'reload' && need !== 'upgrade') || !isHealthy(view, members)) continue;
    const never = restartBlock(input, view);
    if (never !== null) return blockText(input, never);
  }
  return null;
}
