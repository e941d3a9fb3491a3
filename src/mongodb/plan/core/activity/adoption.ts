/** What the other features know about an adoption. */

import { remedyCommand } from '../../../../model/remedies/remedy.ts';
import { scopeOf } from '../remedyScope.ts';
import type { Desired, State } from '../types.ts';

type AdoptionState = NonNullable<State['adoption']>;

export const NEW_ADOPTION: AdoptionState = { stage: 'Checking', original: [], users: 'absent', sent: [] };

/** Keeps Belay's users and roles apart from existing ones of the same name. */
export const ADOPTED_PREFIX = 'belay-';

export const systemPrefix = ({ adoption }: Pick<State, 'adoption'>): string =>
  adoption === undefined ? '' : ADOPTED_PREFIX;

export const isAdoptionAt = (
  { adoption }: Pick<State, 'adoption'>,
  ...stages: AdoptionState['stage'][]
): boolean => adoption !== undefined && stages.includes(adoption.stage);

/** The takeover decides who is in the replica set, whose primary may be external. */
export const isTakingOver = (state: Pick<State, 'adoption'>): boolean =>
  isAdoptionAt(state, 'Checking', 'Moving');

export const isAdopting = (state: Pick<State, 'adoption'>): boolean =>
  state.adoption !== undefined && !isAdoptionAt(state, 'Finished');

/** The external members have a keyfile. Otherwise they authenticate with X.509. */
export const sharesKey = (state: Pick<State, 'keyfile'>): boolean => state.keyfile?.hold === true;

const commandFor = (desired: Desired, action: 'FinishAdoption' | 'AbortAdoption'): string | null =>
  remedyCommand({ action, description: '' }, scopeOf(desired));

/** Why work that would shut out the external members cannot run; null if there are none. */
export const adoptionObstacle = (state: State, desired: Desired): string | null =>
  isAdopting(state)
    ? `the adoption has not ended; end it with ${commandFor(desired, 'FinishAdoption')} or ${commandFor(desired, 'AbortAdoption')}`
    : null;
