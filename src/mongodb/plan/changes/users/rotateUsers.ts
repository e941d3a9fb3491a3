import { SYSTEM_USERNAMES } from '../../../../model/index.ts';
import { MONITOR, type Rotation, rotationOf } from '../../core/activity/passwordRotation.ts';
import { isHealthy } from '../../core/interpret.ts';
import { unsettled } from '../../core/operations/busy.ts';
import type { OperationRule } from '../../core/operations/rule.ts';
import type { OperationRequest, RunningOperation } from '../../core/operations/types.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { blockText } from '../../core/remedyScope.ts';
import type { State } from '../../core/types.ts';
import { restartBlock } from '../rollout/availability.ts';
import { needOf } from '../rollout/rollout.ts';
import { dataAccessUsers, isGranted } from './dataAccess.ts';

/**
 * RotateUsers, run by `planPasswordRotation`. Agents hold both the old and the new passwords while the replica sets change them,
 * so each always has a valid one. No member restarts. The MCP server's users get a new secret, which `planUsers` applies.
 */
export const ROTATE_USERS: OperationRule = {
  refuse: (input, request) => {
    const known: readonly string[] = [...SYSTEM_USERNAMES, ...dataAccessUsers(input).map((u) => u.username)];
    const unknown = wanted(request).filter((name) => !known.includes(name));
    return unknown.length === 0
      ? null
      : `unknown system user ${unknown.join(', ')}; accepted: ${known.join(', ')}`;
  },
  waitFor: (input) => rotationObstacle(input) ?? unsettled(input),
  begin: (input, request) => {
    const { state } = input;
    const names = wanted(request);
    const selected = (name: string): boolean => names.length === 0 || names.includes(name);
    const users = SYSTEM_USERNAMES.filter(selected);
    const none = users.length === 0;
    const sets = none ? state.replicaSets.map((set) => set.name) : [];
    const work: Rotation = { kind: 'RotateUsers', users, staged: none, begun: false, sets, kept: none };
    const mcp = dataAccessUsers(input).flatMap(({ username }) =>
      selected(username) ? [[username, request.uid]] : [],
    );
    const dataAccessRotations = { ...state.dataAccessRotations, ...Object.fromEntries(mcp) };
    return {
      begun: { members: state.members.map((m) => m.name), work },
      state: mcp.length === 0 ? state : { ...state, dataAccessRotations },
    };
  },
  progress: (input, operation) => {
    const { state } = input;
    const work = rotationOf(operation);
    const mcp = dataAccessUsers(input).filter(
      ({ username }) => state.dataAccessRotations?.[username] === operation.uid,
    );
    if (work === null || !work.kept || !mcp.every((user) => isGranted(state, user)))
      return { completed: [], ended: null };
    const completed = operation.members.filter((name) => hasNew(state, operation, work, name));
    const users = [...work.users, ...mcp.map((user) => user.username)];
    const text =
      users.length === 1
        ? `the password of ${users[0]} was changed`
        : `${users.length} passwords were changed`;
    const over = completed.length === operation.members.length;
    return { completed, ended: over ? { state: 'Succeeded', message: text } : null };
  },
  // Cancelling after the commit is safe: agents that are not updated yet hold both passwords.
  cancel: ({ state }, operation) => {
    const work = rotationOf(operation);
    return work?.begun && !work.kept
      ? 'the password change has started in the database and must finish'
      : state;
  },
};

const wanted = ({ spec }: OperationRequest): readonly string[] =>
  spec.type === 'RotateUsers' ? spec.users : [];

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
    const members = input.all.filter((v) => v.member.replicaSet === replicaSet);
    if (role === 'router' || (need !== 'reload' && need !== 'upgrade') || !isHealthy(view, members)) continue;
    const never = restartBlock(input, view);
    if (never !== null) return blockText(input, never);
  }
  return null;
}
