import { isAdoptionAt } from '../../core/activity/adoption.ts';
import type { State } from '../../core/types.ts';
import type { AdoptionState } from './types.ts';

/** The external members may depend on the managed ones for their majority. */
export const sharesReplicaSet = (state: Pick<State, 'adoption'>): boolean =>
  isAdoptionAt(state, 'Moving', 'AwaitingFinish', 'Aborting');

export const withAdoption = (state: State, change: Partial<AdoptionState>): State =>
  state.adoption === undefined ? state : { ...state, adoption: { ...state.adoption, ...change } };
