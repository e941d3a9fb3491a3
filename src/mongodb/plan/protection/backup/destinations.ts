/**
 * A destination is a storage with a recovery window of its own: the main storage, or one of `spec.backup.copies`.
 * The rules for bases, retention and problems are written for one storage, and are applied to each destination in turn.
 */
import { perObject } from '../../../../base/memo.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { ProblemDraft } from '../../core/problems.ts';
import type { State } from '../../core/types.ts';
import { DAILY_SCHEDULE, scheduleOn } from './desired.ts';
import { backupState, withBackup } from './state.ts';
import type { BackupRequest, BaseRecords, DesiredBackup, ScheduleState } from './types.ts';

/** The planner's input as it would be if this storage were the main one, and the other destinations did not exist. */
export interface Destination extends PlannerInput {
  /** Set for a copy. */
  readonly copy?: string;
  /** The backups on the other destinations. */
  readonly elsewhere?: readonly BackupRequest[];
}

export const copiesOf = ({ desired }: Pick<PlannerInput, 'desired'>): readonly string[] =>
  desired.backup?.continuous?.copies?.map(({ storage }) => storage) ?? [];

/** The names of the main storage and of the copies. */
export const destinationNames = (input: Pick<PlannerInput, 'desired'>): readonly string[] =>
  input.desired.backup === undefined ? [] : [input.desired.backup.storage, ...copiesOf(input)];

/** The main storage, the copies, and the other storages of the schedules. */
export const namedStorages = (input: Pick<PlannerInput, 'desired'>): readonly string[] => [
  ...new Set([
    ...destinationNames(input),
    ...(input.desired.backup?.schedules.flatMap(({ storage }) => storage ?? []) ?? []),
  ]),
];

/** Whether the storage was a destination, and the main storage now has a snapshot of its own. Its faults no longer endanger new writes. */
export function isGivenUp(input: PlannerInput, storage = ''): boolean {
  const { desired, observed, state } = input;
  if (backupState(state).archive?.pruned[storage] === undefined || namedStorages(input).includes(storage))
    return false;
  return (observed.backup?.backups ?? []).some(
    ({ status }) => status.continuous && status.storage === desired.backup?.storage,
  );
}

/** The input without the backups on the storages that `isGivenUp` accepts. */
export const withoutGivenUp = perObject((input: PlannerInput): PlannerInput => {
  const { backup } = input.observed;
  const backups = backup?.backups.filter(({ status }) => !isGivenUp(input, status.storage)) ?? [];
  if (backup === undefined || backups.length === backup.backups.length) return input;
  return { ...input, observed: { ...input.observed, backup: { ...backup, backups } } };
});

/** The main storage comes first. It also has the backups on storages that are no destination. */
export const destinationsOf = perObject((input: PlannerInput): readonly [Destination, ...Destination[]] => {
  const policy = input.desired.backup;
  const { copies, ...continuous } = policy?.continuous ?? { window: 0, interval: 0 };
  if (policy === undefined || copies === undefined) return [input];
  return [
    destinationOf(input, { ...policy, continuous }, undefined),
    ...copies.map(({ storage, window }) =>
      destinationOf(input, { ...policy, storage, continuous: { ...continuous, window } }, storage),
    ),
  ];
});

/** The destination that has the backups on this storage. */
export function destinationFor(input: PlannerInput, storage: string | undefined): Destination {
  const [main, ...copies] = destinationsOf(input);
  return copies.find(({ copy }) => copy === storage) ?? main;
}

/** The state of the schedule that times a destination's snapshots; undefined if only the user's schedules do. */
export const automaticScheduleOf = ({ state, copy }: Destination): ScheduleState | undefined =>
  backupState(state).schedules.find(({ name }) => name === scheduleOn(DAILY_SCHEDULE, copy));

function destinationOf(input: PlannerInput, policy: DesiredBackup, copy: string | undefined): Destination {
  const { desired, observed, state } = input;
  const copies = copiesOf(input);
  const isOwn = (storage = ''): boolean =>
    copy === undefined ? !copies.includes(storage) : storage === copy;
  const hasBackup = ({ spec, status }: BackupRequest): boolean => isOwn(status.storage ?? spec.storage);
  const schedules = policy.schedules.filter(({ storage }) => isOwn(storage));
  return {
    ...input,
    ...(copy && { copy }),
    elsewhere: observed.backup?.backups.filter((backup) => !hasBackup(backup)) ?? [],
    desired: { ...desired, backup: { ...policy, schedules } },
    observed: {
      ...observed,
      ...(observed.backup && {
        backup: { ...observed.backup, backups: observed.backup.backups.filter(hasBackup) },
      }),
    },
    state: stateOf(state, copy, isOwn),
  };
}

function stateOf(state: State, copy: string | undefined, isOwn: (storage: string) => boolean): State {
  const { base: _, renewal: __, archive, ...shared } = backupState(state);
  const backup = { ...shared, ...baseRecordsOf(state, copy) };
  if (archive === undefined) return { ...state, backup };
  const { target, previous, copies, ...common } = archive;
  const own = copy === undefined ? target : copies?.find(({ storage }) => storage === copy);
  const pruned = Object.fromEntries(Object.entries(archive.pruned).filter(([storage]) => isOwn(storage)));
  const targets = { ...(own && { target: own }), ...(copy === undefined && previous && { previous }) };
  return { ...state, backup: { ...backup, archive: { ...common, ...targets, pruned } } };
}

/** The records of the base backups on a copy, or on the main storage if `copy` is undefined. */
export function baseRecordsOf(state: State, copy: string | undefined): BaseRecords {
  const { base, renewal, copies } = backupState(state);
  return copy === undefined ? { base, ...(renewal && { renewal }) } : (copies?.[copy] ?? { base: null });
}

export const withBaseRecords = (
  state: State,
  copy: string | undefined,
  change: Partial<BaseRecords>,
): State =>
  withBackup(
    state,
    copy === undefined
      ? change
      : { copies: { ...backupState(state).copies, [copy]: { ...baseRecordsOf(state, copy), ...change } } },
  );

/** With several destinations, each problem says which one it concerns. */
export function problemsOfEach(
  input: PlannerInput,
  find: (destination: Destination) => readonly (ProblemDraft | null)[],
): readonly ProblemDraft[] {
  return destinationsOf(input).flatMap((destination) => {
    const problems = find(destination).filter((each) => each !== null);
    if (destination === input) return problems;
    const storage = destination.desired.backup?.storage ?? '';
    return problems.map((problem) => ({
      subject: storage,
      ...problem,
      message: `on BackupStorage ${storage}, ${problem.message}`,
      remedies: (problem.remedies ?? []).map((remedy) =>
        remedy.action === 'CreateBackup' && destination.copy ? { ...remedy, storage } : remedy,
      ),
    }));
  });
}
