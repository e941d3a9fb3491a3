import { SYSTEM_USERNAMES } from '../../../model/index.ts';
import { dataAccessUsers, isGranted } from '../changes/users/dataAccess.ts';
import type { OperationRequest, OperationWork, RunningOperation, State } from '../core/types.ts';
import type { OperationRule } from './rule.ts';

/** The user that agents log in as. */
const MONITOR = 'clusterMonitor';

type Rotation = Extract<OperationWork, { kind: 'RotateUsers' }>;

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
  waitFor: () => null,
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
  movesMembers: false,
};

const rotationOf = ({ work }: RunningOperation): Rotation | null =>
  work.kind === 'RotateUsers' ? work : null;

const wanted = ({ spec }: OperationRequest): readonly string[] =>
  spec.type === 'RotateUsers' ? spec.users : [];

/** A removed member needs no passwords, and an excluded one gets them when it returns. */
function hasNew(state: State, operation: RunningOperation, work: Rotation, name: string): boolean {
  const member = state.members.find((m) => m.name === name);
  if (member === undefined || member.activated === null || member.excluded || !work.users.includes(MONITOR))
    return true;
  return member.activated.loginToken === operation.uid;
}

export const rotationUnderWay = (state: Pick<State, 'operation'>): Rotation | null =>
  state.operation === null ? null : rotationOf(state.operation);

/**
 * The rotation phase for agents' credentials, identified by `token`. `both`: send the old and the new password. Null
 * unless the agents' password is being rotated.
 */
export function agentCredentialPhase(
  state: Pick<State, 'operation'>,
): { readonly token: string; readonly both: boolean } | null {
  const work = rotationUnderWay(state);
  if (state.operation === null || work === null || !work.staged || !work.users.includes(MONITOR)) return null;
  const { uid } = state.operation;
  return work.kept ? { token: uid, both: false } : { token: `${uid} and before`, both: true };
}
