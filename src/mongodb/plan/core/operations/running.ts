/** A cluster runs one operation at a time, and any number of repairs beside it. */

import type { State } from '../types.ts';
import type { Running, RunningOperation, WorkKind } from './types.ts';

/** Oldest first. */
export const runningOperations = ({
  operation,
  repairs = [],
}: Pick<State, 'operation' | 'repairs'>): readonly RunningOperation[] =>
  operation === null ? repairs : [operation, ...repairs];

/** The oldest becomes `state.operation`. */
export function withOperations(
  { repairs: _, ...state }: State,
  [operation, ...repairs]: readonly RunningOperation[],
): State {
  return { ...state, operation: operation ?? null, ...(repairs.length > 0 && { repairs }) };
}

export const withUpdatedOperation = (state: State, operation: RunningOperation): State =>
  withOperations(
    state,
    runningOperations(state).map((other) => (other.uid === operation.uid ? operation : other)),
  );

export const runningWork = <Kind extends WorkKind>(state: State, kind: Kind): Running<Kind> | undefined =>
  runningOperations(state).find((operation): operation is Running<Kind> => operation.work.kind === kind);
