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

/** Belay's members serve the database. */
export const hasTakenOver = (state: State): boolean =>
  state.adoption === undefined ||
  (isAdoptionAt(state, 'AwaitingFinish', 'Finishing', 'Finished') && state.replicaSets[0]?.stage === 'ready');

export const REPLACE_FIELD = 'spec.backup.replacePbmConfig';

/** PBM's configuration in the database is Belay's. Earlier releases, older agents and restores set it without a claim. */
export function ownsPbm({ adoption, backup }: State): boolean {
  if (adoption === undefined) return true;
  if (adoption.pbm !== undefined) return adoption.pbm === 'held';
  return Object.values(backup?.goals ?? {}).some((goal) => !goal.withoutPbm);
}
