/** What the other features know about an adoption. */

import { belay } from '../../../../base/commandLine.ts';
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

export const isAdopting = (state: Pick<State, 'adoption'>): boolean =>
  state.adoption !== undefined && !isAdoptionAt(state, 'Finished');

export const adoptCommand = ({ namespace, name }: Desired, verb: 'finish' | 'abort' | 'resume'): string =>
  belay(namespace, 'adopt', verb, name);

/** Why work that would shut out the external members cannot run; null if there are none. */
export const adoptionObstacle = (state: State, desired: Desired): string | null =>
  isAdopting(state)
    ? `the adoption has not ended; end it with ${adoptCommand(desired, 'finish')} or ${adoptCommand(desired, 'abort')}`
    : null;
