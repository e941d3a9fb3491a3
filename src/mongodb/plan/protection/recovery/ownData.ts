/**
 * A database with backups and without data looks for its own on the storage before any member is created. With
 * `spec.dataSource.optional` it recovers what it finds, and otherwise it waits for a user's choice.
 */

import { waitingPeriod } from '../../../../base/periods.ts';
import { definedFields } from '../../../../base/records.ts';
import { MINUTE, type Millis } from '../../../../base/units.ts';
import { editSpec, manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import { awaitsClone } from '../../core/activity/restore.ts';
import type { Block, Decision, StepOf } from '../../core/decisions.ts';
import type { OperationRule } from '../../core/operations/rule.ts';
import {
  act,
  backingOff,
  blocked,
  type Planner,
  type PlannerInput,
  type StateUpdate,
  verdict,
  wait,
} from '../../core/planner.ts';
import { retryOf } from '../../core/state.ts';
import { BACKGROUND_STEP, clusterTarget, type StepTable } from '../../core/stepDefinition.ts';
import type { State } from '../../core/types.ts';
import { storageOf } from '../backup/catalog/backups.ts';
import { withNewHistory } from '../backup/catalog/histories.ts';
import { ACCEPT_DATA_LOSS, remedyTargetOf } from '../backup/catalog/missingData.ts';
import { describeHistory } from '../backup/catalog/storageSource.ts';
import { copiesOf } from '../backup/destinations.ts';
import { hasCloneFailed } from '../restore/planner.ts';
import { queuedRestores } from '../restore/queue.ts';
import { withRestore } from '../restore/state.ts';

const USE_COPY = editSpec(
  'to recover from a copy while the storage is unreachable, set spec.dataSource.fallback to true; the database then lacks any writes that the copy has missed',
  'spec.dataSource.fallback',
);

const START_EMPTY: Remedy = {
  action: 'AcceptDataLoss',
  description: 'if the earlier data is not needed, start empty; its backups stay',
};

/** How long the choices stand before the search is repeated. */
const CHOICES_VALID: Millis = waitingPeriod(MINUTE);

const withoutSearch = ({ searchesOwnData: _, sourceChoices: __, ...state }: State): State => ({
  ...state,
  retries: state.retries.filter(({ action }) => action !== 'findOwnData'),
});

/** Whether the database has never served, and waits for a user's correction. Its source may still be changed. */
export const awaitsSource = (input: PlannerInput): boolean =>
  input.state.searchesOwnData === true || hasCloneFailed(input);

/** Whether no member has been created, so the database can still start empty. */
export const awaitsSearch = ({ state }: PlannerInput): boolean =>
  state.searchesOwnData === true && !awaitsClone(state);

/**
 * Tracks the search for the database's own data. Removing the backups gives the search up. After a
 * failed restore, naming another storage in `spec.dataSource` begins it again.
 */
export const trackOwnData: StateUpdate = (input) => {
  const { state, desired } = input;
  const ownData = awaitsClone(state) && desired.ownData?.needsChoice ? undefined : desired.ownData;
  if (state.searchesOwnData) return ownData === undefined ? withoutSearch(state) : state;
  const isOtherStorage = ownData && ownData.storage !== state.restore?.searchedStorage;
  return isOtherStorage && hasCloneFailed(input) ? { ...state, searchesOwnData: true } : state;
};

function searchBlock(input: PlannerInput, storage: string): Decision | null {
  const { state, desired } = input;
  const failure = retryOf(state, 'findOwnData', 'cluster');
  const cause = failure?.message ?? state.sourceChoices?.cause;
  if (cause === undefined) return null;
  const [first, ...others] = (state.sourceChoices?.points ?? []).map(
    (point): Remedy => ({
      action: 'RestoreBackup',
      backup: point.backup,
      ...remedyTargetOf(point),
      description: `start with the data in ${describeHistory(point)}`,
    }),
  );
  const mayUseCopy =
    copiesOf(input).length > 0 && !desired.ownData?.fallback && !desired.ownData?.needsChoice;
  const corrections: Block['advice'] = [
    manual(
      'correct the spec, the storage or its Secrets; the search is repeated, and the database starts empty if the storage then has no backups of it',
    ),
    ...(mayUseCopy ? [USE_COPY] : []),
  ];
  const advice = failure || first === undefined ? corrections : ([first, ...others] as const);
  const obstacle = desired.ownData?.needsChoice
    ? `does not start, because ${storage} ${failure ? 'may have' : 'has'} earlier data of it`
    : `cannot recover it from ${storage}`;
  return blocked(
    'DataSourceUnavailable',
    `${desired.name} has no data, and ${obstacle}: ${cause}`,
    ...advice,
    ...(awaitsSearch(input) ? [START_EMPTY] : []),
  );
}

/**
 * Whether the search waits for a storage's check. The first check of a directory finds the hosts that
 * have it mounted. In pods, it may need the members.
 */
function awaitsCheck(input: PlannerInput, name: string): boolean {
  const storage = storageOf(input, name);
  const isDirectory = storage?.location.startsWith('/') === true;
  return isDirectory && storage.checkedAt === null && !input.observed.capabilities.externalRuntimes;
}

export const planSearch: Planner = (input) => {
  const { state, desired, observed, now } = input;
  if (!state.searchesOwnData || desired.ownData === undefined) return null;
  const storage = `BackupStorage ${desired.ownData.storage}`;
  // Where each member brings its own agent, a host counts as connected before that agent has joined.
  const hasAgent = observed.capabilities.dedicatedRuntimes
    ? input.all.some(({ facts }) => facts !== null)
    : observed.hosts.some(({ connected }) => connected);
  if (!hasAgent)
    return verdict([wait('AgentNotConnected', `waiting for an agent that can search ${storage}`)], true);
  if (awaitsCheck(input, desired.ownData.storage))
    return verdict([wait('ObservationStale', `waiting for the check of ${storage}, to search it`)], true);
  const source = queuedRestores(input).find(({ namespaces }) => namespaces.length === 0)?.source;
  const chosen = source && 'name' in source && { chosen: source.name };
  const awaitsChoice = !chosen && Math.abs(now - (state.sourceChoices?.at ?? Number.NaN)) < CHOICES_VALID;
  const search = act(
    'Creating',
    [{ kind: 'findOwnData', ...chosen }],
    `look for the latest data of ${desired.name} in ${storage}`,
  );
  return verdict(
    [
      searchBlock(input, storage),
      awaitsChoice ? null : (backingOff(input, 'findOwnData', 'cluster') ?? search),
    ],
    true,
  );
};

/** AcceptDataLoss, before the first member is created. */
export const ACCEPT_EMPTY_START: OperationRule = {
  waitFor: ({ state }) =>
    (state.sourceChoices ?? retryOf(state, 'findOwnData', 'cluster'))
      ? null
      : 'the storage is being searched',
  begin: ({ state, now }) => {
    const hasSeenData =
      state.sourceChoices !== undefined ||
      retryOf(state, 'findOwnData', 'cluster')?.code === 'BackupNotRestorable';
    // If the storage could not be read, the search after the start still reports its data.
    const next = hasSeenData ? withNewHistory(state, 'continued', now) : state;
    return { work: { kind: 'AcceptDataLoss' }, state: withoutSearch(next) };
  },
  progress: ACCEPT_DATA_LOSS.progress,
};

export const OWN_DATA_STEPS: StepTable<StepOf<'findOwnData'>> = {
  findOwnData: {
    ...BACKGROUND_STEP,
    target: clusterTarget,
    onSuccess: (before, { chosen }, result, { now }) => {
      const { dataSource, searchedStorage, obstacle: cause, recoveryPoints: points = [] } = result;
      const state = withoutSearch(before);
      if (!before.searchesOwnData) return state;
      if (cause !== undefined) return { ...before, sourceChoices: { cause, points, at: now } };
      const found = definedFields({ dataSource, searchedStorage });
      if (awaitsClone(state)) return withRestore(state, found);
      if (dataSource === undefined) return state;
      // Backups begin after the cutover, so a migration in the spec has finished. Its pause of TTLs goes with it.
      const { migration: __, restore: ___, ...recovering } = state;
      return withRestore(recovering, {
        initialRestore: chosen === undefined ? 'pending' : 'queued',
        ...found,
      });
    },
  },
};
