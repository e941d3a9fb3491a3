/** Reports a database in pods or a container that began without the data that was backed up under its name. */

import { formatMoment, type Millis } from '../../../../../base/units.ts';
import { manual, type Remedy } from '../../../../../model/remedies/remedy.ts';
import { runningBackup } from '../../../core/activity/backup.ts';
import { ended, type OperationRule } from '../../../core/operations/rule.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { type ProblemDraft, problem } from '../../../core/problems.ts';
import { retryOf } from '../../../core/state.ts';
import type { State } from '../../../core/types.ts';
import { backupState } from '../state.ts';
import type { BackupStep, RecoveryPoint } from '../types.ts';
import { storageObstacle } from './backups.ts';
import { withNewHistory } from './histories.ts';
import { describeHistory } from './storageSource.ts';

const ACCEPT: Remedy = {
  action: 'AcceptDataLoss',
  description: 'if the earlier data is not needed, continue without it; its backups stay',
};

/** The main storage has the oplog, so the search waits for it. */
export function searchSteps(input: PlannerInput): readonly BackupStep[] {
  const { state, desired, observed } = input;
  if (state.earlierData === undefined || state.earlierData.missing !== undefined) return [];
  if (state.replicaSets.some(({ stage }) => stage === 'bootstrap')) return [];
  const names = [...(observed.backup?.storages.keys() ?? [])];
  const storages = names.filter((name) => storageObstacle(input, name) === null);
  return storages.some((name) => name === (desired.backup?.storage ?? name))
    ? [{ kind: 'findEarlierData', database: desired.name, storages }]
    : [];
}

export function withSearchResult(
  { earlierData, ...state }: State,
  database: string,
  missing: readonly RecoveryPoint[],
  now: Millis,
): State {
  if (missing.length > 0)
    return { ...withNewHistory(state, 'unrestored', now), earlierData: { ...earlierData, missing } };
  return earlierData?.source?.database === database ? withNewHistory(state, 'continued', now) : state;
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

export function missingDataProblems(input: PlannerInput): readonly ProblemDraft[] {
  const { state, desired } = input;
  const { source, missing } = state.earlierData ?? {};
  if (missing === undefined) return [];
  const start = source ? `from a backup in ${source.directory}` : 'empty';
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
  const next = rejections[0] ?? 'restore it or accept the loss, as status.remedies shows';
  return [
    {
      conditionStatus: 'True',
      code: source ? 'StartedFromOtherData' : 'StartedEmpty',
      message: `${desired.name} started ${start}, although its earlier data is backed up in ${missing.map(describeHistory).join(' and ')}; ${next}`,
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
    input.state.earlierData?.missing || searchWarnings(input).length > 0
      ? null
      : `no earlier data of ${input.desired.name} is missing`,
  waitFor: ({ state }) => backupState(state).job && `${runningBackup(state) ?? 'a backup task'} is running`,
  begin: ({ state, now }) => ({
    work: { kind: 'AcceptDataLoss' },
    state: withNewHistory(state, 'continued', now),
  }),
  progress: () => ended('Succeeded', 'the database continues with its current data'),
};
