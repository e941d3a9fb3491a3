/** Reports a database that began without the data that was backed up under its name, or with an outdated copy of it. */

import { DAY, formatMoment, MINUTE, type Millis } from '../../../../../base/units.ts';
import { manual, type Remedy } from '../../../../../model/remedies/remedy.ts';
import { withTermAbove } from '../../../core/activity/clients.ts';
import type { StepOf } from '../../../core/decisions.ts';
import { ended, type OperationRule } from '../../../core/operations/rule.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { type PlainCode, type ProblemDraft, problem } from '../../../core/problems.ts';
import { retryOf } from '../../../core/state.ts';
import type { State } from '../../../core/types.ts';
import { destinationNames } from '../destinations.ts';
import type { BackupStep, EarlierData, RecoveryPoint } from '../types.ts';
import { storageObstacle } from './backups.ts';
import { withNewHistory } from './histories.ts';
import { describeHistory } from './storageSource.ts';

export const ACCEPT: Remedy = {
  action: 'AcceptDataLoss',
  description: 'if the missing data is not needed, continue without it; its backups stay',
};

/** The first and the last interval at which the search is repeated. The interval doubles between them. */
const [FIRST_REPETITION, LAST_REPETITION] = [10 * MINUTE, DAY];

/**
 * Whether to search again. A storage may show earlier data only later, as after the correction of its
 * prefix or the return of its files.
 */
function isSearchDue(
  { state: { earlierData, emptyStart }, desired, now }: PlannerInput,
  places: readonly string[],
): boolean {
  if (earlierData !== undefined) return earlierData.missing === undefined;
  if (emptyStart === undefined) return false;
  const { at, searched, searchedAt } = emptyStart;
  const interval = Math.min(Math.max(searchedAt - at, FIRST_REPETITION), LAST_REPETITION);
  const isStale = desired.ownData !== undefined && Math.abs(now - searchedAt) >= interval;
  return isStale || places.some((place) => !searched.includes(place));
}

/** Only a destination has the oplog, so the search waits for one. */
export function searchSteps(input: PlannerInput): readonly BackupStep[] {
  const { state, desired, observed } = input;
  if (state.replicaSets.some(({ stage }) => stage === 'bootstrap')) return [];
  const working = [...(observed.backup?.storages ?? [])].filter(
    ([name]) => storageObstacle(input, name) === null,
  );
  const storages = working.map(([name]) => name);
  const places = working.map(([, { location }]) => location.slice(0, location.lastIndexOf('/')));
  return isSearchDue(input, places) &&
    storages.some((name) => desired.backup === undefined || destinationNames(input).includes(name))
    ? [{ kind: 'findEarlierData', database: desired.name, storages, places }]
    : [];
}

export function withSearchResult(
  { earlierData, ...state }: State,
  { database, places = [] }: StepOf<'findEarlierData'>,
  missing: readonly RecoveryPoint[],
  now: Millis,
): State {
  if (missing.length > 0 || earlierData?.outdated)
    return withNewHistory({ ...state, earlierData: { ...earlierData, missing } }, 'unrestored', now);
  if (earlierData?.source)
    return earlierData.source.database === database ? withNewHistory(state, 'continued', now) : state;
  const { at = now, searched = [] } = state.emptyStart ?? {};
  return { ...state, emptyStart: { at, searched: [...new Set([...searched, ...places])], searchedAt: now } };
}

/** The fields of a RestoreBackup remedy that replay all the saved oplog. */
export function remedyTargetOf({ time, replaysOplog, position }: Omit<RecoveryPoint, 'directory'>): {
  readonly time?: string;
  readonly position?: string;
} {
  if (position !== undefined) return { position };
  return replaysOplog ? { time: formatMoment(time) } : {};
}

/** Why the last check of its storage rejected the backup. The search itself has no password, and reads no data. */
function rejectionOf({ observed }: PlannerInput, { uid = '' }: RecoveryPoint): string | undefined {
  const storages = [...(observed.backup?.storages.values() ?? [])];
  if (storages.some(({ missing }) => missing.includes(uid))) return 'its files are gone from the storage';
  return storages.flatMap(({ findings = [] }) => findings).find((finding) => finding.uid === uid)?.problem;
}

function describeStart(
  name: string,
  { source, outdated, holds, missing = [] }: EarlierData,
  isWaiting: boolean,
): { readonly code: PlainCode; readonly text: string } {
  const histories = missing.map(describeHistory).join(' and ');
  if (outdated !== undefined) {
    const places = histories || outdated.directories.map(({ directory }) => directory).join(' and ');
    const start = holds ? 'is stopped, because it has outdated data' : 'started from outdated data';
    const text = `${name} ${isWaiting ? 'does not start, because it has outdated volumes' : start}, and lacks writes that are backed up in ${places}`;
    return { code: 'StartedOutdated', text };
  }
  const start = source ? `from a backup in ${source.directory}` : 'empty';
  const text = `${name} started ${start}, although its earlier data is backed up in ${histories}`;
  return { code: source ? 'StartedFromOtherData' : 'StartedEmpty', text };
}

function nextStep({ missing }: EarlierData): string {
  if (missing === undefined) return 'the storage is being searched for a backup that restores them';
  return missing.length === 0
    ? 'no complete backup there can restore them'
    : 'restore it or accept the loss, as status.remedies shows';
}

export const isDataMissing = ({ earlierData }: State): boolean =>
  (earlierData?.missing ?? earlierData?.outdated) !== undefined;

export function missingDataProblems(input: PlannerInput): readonly ProblemDraft[] {
  const { state, desired } = input;
  if (!isDataMissing(state)) return [];
  const { earlierData = {} } = state;
  const { missing = [] } = earlierData;
  const rejections = missing.flatMap((point) => {
    const cause = rejectionOf(input, point);
    return cause === undefined ? [] : `backup ${point.backup} cannot be restored: ${cause}`;
  });
  const repairs = rejections.map((rejection) =>
    manual(`before a restore, correct this or choose another backup of the BackupStorage: ${rejection}`),
  );
  const restores = missing.map(
    (point): Remedy => ({
      action: 'RestoreBackup',
      backup: point.backup,
      ...remedyTargetOf(point),
      description: `replace the current data with the data in ${describeHistory(point)}`,
    }),
  );
  const { code, text } = describeStart(desired.name, earlierData, state.volumeComparison !== undefined);
  return [
    {
      conditionStatus: 'True',
      code,
      message: `${text}; ${rejections[0] ?? nextStep(earlierData)}`,
      remedies: [...repairs, ...restores, ACCEPT],
    },
  ];
}

export function searchWarnings({ state }: PlannerInput): readonly ProblemDraft[] {
  const failure = state.earlierData && retryOf(state, 'findEarlierData', 'cluster');
  return failure
    ? [
        problem(
          'EarlierDataUnknown',
          `the search for backups of earlier data failed, and is retried: ${failure.message}`,
          ACCEPT,
        ),
      ]
    : [];
}

export const sourceWarnings = ({ state, desired }: PlannerInput): readonly string[] =>
  desired.clone && state.sourceIgnoredIn === desired.generation
    ? [
        'spec.dataSource: was not restored, because the volumes still have their data; to replace it, create a Restore',
      ]
    : [];

export const ACCEPT_DATA_LOSS: OperationRule = {
  refuse: (input) =>
    isDataMissing(input.state) || searchWarnings(input).length > 0
      ? null
      : `no earlier data of ${input.desired.name} is missing`,
  begin: ({ state, now }) => {
    const members = state.earlierData?.holds
      ? state.members.map((member) => (member.superseded ? member : { ...member, dataChosen: true as const }))
      : state.members;
    const continued = withNewHistory({ ...state, members }, 'continued', now);
    // Running applications ignore a primary whose term is lower than the one that they have seen.
    const lostTerm = state.earlierData?.outdated?.term;
    return {
      work: { kind: 'AcceptDataLoss' },
      state: lostTerm === undefined ? continued : withTermAbove(continued, lostTerm, now),
    };
  },
  progress: () => ended('Succeeded', 'the database continues with its current data'),
};
