/** What the other features know about a rotation of the system users' passwords. */

import type { OperationWork, RunningOperation } from '../operations/types.ts';
import type { State } from '../types.ts';

/** The user that agents log in as. */
export const MONITOR = 'clusterMonitor';

export type Rotation = Extract<OperationWork, { kind: 'RotateUsers' }>;

export const rotationOf = ({ work }: RunningOperation): Rotation | null =>
  work.kind === 'RotateUsers' ? work : null;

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
