/** With `spec.dataSource.optional`, a database without data looks for its own on the storage before any member is created. */

import { editSpec, manual } from '../../../../model/remedies/remedy.ts';
import {
  act,
  backingOff,
  blocked,
  type Planner,
  type StateUpdate,
  verdict,
  wait,
} from '../../core/planner.ts';
import { retryOf } from '../../core/state.ts';
import { BACKGROUND_STEP, clusterTarget, type StepTable } from '../../core/stepDefinition.ts';
import type { State } from '../../core/types.ts';
import { copiesOf } from '../backup/destinations.ts';
import { withRestore } from '../restore/state.ts';
import type { OwnDataStep } from '../restore/types.ts';

const USE_COPY = editSpec(
  'to recover from a copy while the storage is unreachable, set spec.dataSource.fallback to true; the database then lacks any writes that the copy has missed',
  'spec.dataSource.fallback',
);

const withoutSearch = ({ searchesOwnData: _, ...state }: State): State => ({
  ...state,
  retries: state.retries.filter(({ action }) => action !== 'findOwnData'),
});

/** Removing the field gives the search up. */
export const trackOwnData: StateUpdate = ({ state, desired }) =>
  state.searchesOwnData && desired.ownData === undefined ? withoutSearch(state) : state;

export const planOwnData: Planner = (input) => {
  const { state, desired, observed } = input;
  if (!state.searchesOwnData || desired.ownData === undefined) return null;
  const storage = `BackupStorage ${desired.ownData.storage}`;
  if (!observed.hosts.some(({ connected }) => connected))
    return verdict([wait('AgentNotConnected', `waiting for an agent that can search ${storage}`)], true);
  const failure = retryOf(state, 'findOwnData', 'cluster');
  const block =
    failure &&
    blocked(
      'DataSourceUnavailable',
      `${desired.name} has no data, and cannot recover it from ${storage}: ${failure.message}`,
      manual(
        'correct the storage or its Secrets; the search is repeated, and the database starts empty if the storage then has no backups of it',
      ),
      ...(copiesOf(input).length > 0 && !desired.ownData.fallback ? [USE_COPY] : []),
      editSpec(
        'to start empty, remove spec.dataSource; the backups stay, and the status then offers to restore them',
        'spec.dataSource',
      ),
    );
  const search = act(
    'Creating',
    [{ kind: 'findOwnData' }],
    `look for the latest data of ${desired.name} in ${storage}`,
  );
  return verdict([block, backingOff(input, 'findOwnData', 'cluster') ?? search], true);
};

export const OWN_DATA_STEPS: StepTable<OwnDataStep> = {
  findOwnData: {
    ...BACKGROUND_STEP,
    target: clusterTarget,
    onSuccess: (before, _, { dataSource }) => {
      const state = withoutSearch(before);
      if (dataSource === undefined || !before.searchesOwnData) return state;
      // Backups begin after the cutover, so a migration in the spec has finished. Its pause of TTLs goes with it.
      const { migration: __, restore: ___, ...recovering } = state;
      return withRestore(recovering, { initialRestore: 'pending', dataSource });
    },
  },
};
