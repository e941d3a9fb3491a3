/** Finished operations stay in the state until their documents show the result. */

import type { Millis } from '../../../../base/units.ts';
import type { Observed, State } from '../types.ts';
import type { EndedOperation } from './types.ts';

/** Drops finished operations from the state once their documents show the result. */
export function pruneEnded(state: State, observed: Observed): State {
  const open = new Set(observed.requests.map((r) => r.uid));
  const ended = state.ended.filter((e) => open.has(e.uid));
  return ended.length === state.ended.length ? state : { ...state, ended };
}

export const isEnded = (state: State, uid: string): boolean => state.ended.some((e) => e.uid === uid);

export const end = (state: State, entry: EndedOperation): State => ({
  ...state,
  ended: [...state.ended, entry],
});

export const endedBeforeStart = (
  uid: string,
  how: Pick<EndedOperation, 'state' | 'message'>,
  now: Millis,
): EndedOperation => ({ uid, ...how, startedAt: null, finishedAt: now, completed: [] });
