/** FinishAdoption, AbortAdoption and ResumeAdoption. They set the stage, and the planners do the work. */

import { hasKeys, usesImportedKey } from '../../changes/keyfile/keyfile.ts';
import { isAdoptionAt, replacesStandalone } from '../../core/activity/adoption.ts';
import { keysOf } from '../../core/keyIds.ts';
import { ended, type OperationRule, RUNNING } from '../../core/operations/rule.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { replicaSetName } from '../../core/topology.ts';
import type { State } from '../../core/types.ts';
import { abortNotes } from './abort.ts';
import { finishRefusal, finishWait } from './finish.ts';
import { sharedSetOf } from './sharedSet.ts';
import { abortObstacle, START_ORIGINALS } from './takeover.ts';
import { withResumed, withStage } from './update.ts';

const begin =
  (update: (state: State) => State): OperationRule['begin'] =>
  ({ state }) => ({ work: { kind: 'Adoption' }, state: update(state) });

function notAdopting({ state }: PlannerInput): string | null {
  if (state.adoption === undefined) return 'the database was not adopted';
  return isAdoptionAt(state, 'Finishing', 'Finished') ? 'the adoption has already been finished' : null;
}

/** If it is cancelled, the adoption finishes without it. */
export const FINISH_ADOPTION: OperationRule = {
  reached: (input) => (isAdoptionAt(input.state, 'Finished') ? notAdopting(input) : null),
  refuse: (input) => {
    if (isAdoptionAt(input.state, 'AwaitingFinish'))
      return replacesStandalone(input.state) ? null : finishRefusal(input);
    if (isAdoptionAt(input.state, 'Finishing')) return null;
    return (
      notAdopting(input) ?? `the adoption is at the stage ${input.state.adoption?.stage}, not AwaitingFinish`
    );
  },
  waitFor: (input) =>
    isAdoptionAt(input.state, 'AwaitingFinish') && !replacesStandalone(input.state)
      ? finishWait(input)
      : null,
  begin: begin((state) => withStage(state, 'Finishing')),
  progress: ({ state, desired, all }) => {
    if (!isAdoptionAt(state, 'Finished')) return RUNNING;
    const dataPath = state.adoption?.standalone?.server?.dataPath;
    if (dataPath !== undefined)
      return ended(
        'Succeeded',
        `${dataPath} now belongs to ${state.members[0]?.name}; keep it, and never start the old server on it`,
      );
    const keys = keysOf(state);
    const restarted = keys.length === 1 ? all.filter((view) => hasKeys(view, keys)).length : 0;
    if (usesImportedKey(state) || restarted < all.length)
      return { percent: Math.round((100 * restarted) / all.length) };
    const old = state.adoption?.original.map(({ host }) => host).join(', ');
    return ended(
      'Succeeded',
      desired.adoption && desired.adoption.keyFileSecretRef === undefined
        ? `you can stop ${old}; destroy their private keys, which still pass as those of members`
        : `the old key is no longer accepted; you can stop ${old}`,
    );
  },
};

/** Why the original members cannot take the replica set back; null if they can, or if that is unknown. */
export function abortRefusal(input: Omit<PlannerInput, 'all'>): string | null {
  const set = sharedSetOf(input);
  const obstacle = set && abortObstacle(set);
  return obstacle && `${obstacle}; ${START_ORIGINALS}`;
}

export const ABORT_ADOPTION: OperationRule = {
  refuse: (input) =>
    notAdopting(input) ?? (isAdoptionAt(input.state, 'Aborted') ? null : abortRefusal(input)),
  begin: begin((state) =>
    withStage(state, isAdoptionAt(state, 'Checking', 'Aborted') ? 'Aborted' : 'Aborting'),
  ),
  progress: (input) => {
    const { state, desired } = input;
    if (isAdoptionAt(state, 'Aborting')) return RUNNING;
    return isAdoptionAt(state, 'Aborted')
      ? ended(
          'Succeeded',
          [
            ...(state.adoption?.backupsOnly?.noPrimarySince === undefined && !replacesStandalone(state)
              ? [`${replicaSetName(desired)} has its original members`]
              : []),
            ...abortNotes(input),
          ].join('; '),
        )
      : ended('Cancelled', 'the adoption was resumed');
  },
  cancel: ({ state }) => {
    if (!isAdoptionAt(state, 'Aborting')) return state;
    return replacesStandalone(state)
      ? 'the files are being returned to the standalone server'
      : withResumed(state);
  },
};

export const RESUME_ADOPTION: OperationRule = {
  refuse: (input) => {
    if (replacesStandalone(input.state))
      return 'the adoption of a standalone server continues by itself; after an abort, adopt it again';
    if (isAdoptionAt(input.state, 'BackupsOnly', 'Moving', 'Aborting')) return null;
    return notAdopting(input) ?? `there is nothing to resume at the stage ${input.state.adoption?.stage}`;
  },
  begin: begin(withResumed),
  progress: () => ended('Succeeded', 'the adoption continues from the current configuration'),
};
