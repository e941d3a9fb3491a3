/** What the other features know about a rotation of the system users' passwords. */

import type { OperationWork } from '../operations/types.ts';
import type { State } from '../types.ts';

/** The user that agents log in as. */
export const MONITOR = 'clusterMonitor';

export type Rotation = Extract<OperationWork, { kind: 'RotateUsers' }>;

export const rotationUnderWay = ({ operation }: Pick<State, 'operation'>): Rotation | null =>
  operation?.work.kind === 'RotateUsers' ? operation.work : null;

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
