/** Puts each kind of long-running work into a planner's input, as the state and the observation show it. */
import { views } from '../../../src/mongodb/plan/core/interpret.ts';
import { runningOperations, withOperations } from '../../../src/mongodb/plan/core/operations/running.ts';
import type { RunningOperation } from '../../../src/mongodb/plan/core/operations/types.ts';
import type { PlannerInput } from '../../../src/mongodb/plan/core/planner.ts';
import type { MemberState, Observed, State } from '../../../src/mongodb/plan/core/types.ts';
import { withBackup } from '../../../src/mongodb/plan/protection/backup/state.ts';
import { newRestore } from '../../../src/mongodb/plan/protection/restore/state.ts';
import type { AcceptedRestore } from '../../../src/mongodb/plan/protection/restore/types.ts';
import type { ActivityKind } from '../../../src/protocol/concurrency.ts';
import type { MemberFacts } from '../../../src/protocol/facts.ts';

export type Change = (input: PlannerInput) => PlannerInput;

export const withInput = (input: PlannerInput, change: Partial<PlannerInput>): PlannerInput => {
  const next = { ...input, ...change };
  return { ...next, all: views(next.state, next.observed) };
};

export const inState =
  (change: (state: State) => object): Change =>
  (input) =>
    withInput(input, { state: { ...input.state, ...change(input.state) } });

export const inObserved =
  (change: (observed: Observed) => object): Change =>
  (input) =>
    withInput(input, { observed: { ...input.observed, ...change(input.observed) } });

export const inFacts = (change: Partial<MemberFacts>, only?: string): Change =>
  inObserved(({ members }) => ({
    members: members.map((m) =>
      only === undefined || m.name === only ? { ...m, facts: m.facts && { ...m.facts, ...change } } : m,
    ),
  }));

export const inLastMember = (change: Partial<MemberState>): Change =>
  inState(({ members }) => ({ members: members.with(-1, { ...members.at(-1)!, ...change }) }));

export const running = (type: string, work: object = { kind: type }, members: string[] = []): Change =>
  inState((state) => {
    const operation = {
      uid: `other-${type}`,
      name: 'other',
      type,
      startedAt: 0,
      completed: [],
      members,
      work,
    };
    return withOperations(state, [...runningOperations(state), operation as RunningOperation]);
  });

const RESTORE = {
  uid: 'other',
  name: 'other',
  source: null,
  time: null,
  namespaces: [],
} as unknown as AcceptedRestore;
const restore = (fields: object): Change =>
  inState((state) => ({ restore: { ...state.restore, ...fields } }));
const job = (task: object): Change =>
  inState((state) =>
    withBackup(state, { job: { via: 'orders-1', requestId: 'other', startedAt: 0, task } as never }),
  );
const adoption = (fields: object): Change =>
  inState(() => ({ adoption: { original: [], users: 'created', sent: [], ...fields } }));

/** The work of an operation has only its kind, unless the type alone does not identify the activity. */
export const ACTIVITIES: Readonly<Record<ActivityKind, Change>> = {
  Restart: running('Restart'),
  RestartMember: running('Restart', undefined, ['orders-2']),
  Kill: running('Restart', { kind: 'Kill', pids: {} }),
  RotateTLS: running('RotateTLS', { kind: 'RotateTLS', before: {} }),
  RotateUsers: running('RotateUsers', { kind: 'RotateUsers', users: [], sets: [] }),
  RotateKeyfile: running('RotateKeyfile'),
  RaiseFCV: running('RaiseFCV'),
  StartBalancer: running('StartBalancer', { kind: 'SwitchBalancer' }),
  StopBalancer: running('StopBalancer', { kind: 'SwitchBalancer' }),
  Resync: running('Resync'),
  Replace: running('Replace'),
  Move: running('Move', { kind: 'Replace' }),
  ReplaceVolume: running('Replace', { kind: 'ReplaceVolume' }),
  Switchover: running('Switchover'),
  Compact: running('Compact'),
  MoveData: running('MoveData'),
  ForceReconfig: running('ForceReconfig'),
  Suspend: running('Suspend', { kind: 'Suspension', suspend: true, told: null }),
  Resume: running('Resume', { kind: 'Suspension', suspend: false, told: null }),
  OverrideWindows: running('OverrideWindows'),
  ResumeExpiry: running('ResumeExpiry'),
  SetTtls: running('ResumeExpiry', { kind: 'SetTtls' }),
  AcceptDataLoss: running('AcceptDataLoss'),
  RetryPatch: running('RetryPatch', { kind: 'Patch' }),
  SkipPatch: running('SkipPatch', { kind: 'Patch' }),
  RevertPatch: running('RevertPatch', { kind: 'Patch' }),
  FinishAdoption: running('FinishAdoption', { kind: 'Adoption' }),
  AbortAdoption: running('AbortAdoption', { kind: 'Adoption' }),
  ResumeAdoption: running('ResumeAdoption', { kind: 'Adoption' }),
  Cutover: running('Cutover'),
  RestartMigration: running('RestartMigration'),
  QueuedRestore: inObserved(({ restores = [] }) => ({ restores: [...restores, RESTORE] })),
  UnprovenClone: restore({ hold: { reason: 'LegacyRestoreUnproven', message: '', namespaces: [] } }),
  PreparingRestore: restore({ preparation: { request: RESTORE } }),
  ExclusiveRestore: restore({ active: newRestore(RESTORE, 0) }),
  EndingRestore: restore({ active: { ...newRestore(RESTORE, 0), exclusive: false } }),
  FailedRestore: restore({ hold: { reason: 'RestoreFailed', message: '', namespaces: [] } }),
  EmptyClone: restore({ initialRestore: 'queued' }),
  CollectionRestore: inState(() => ({ collectionRestore: { active: { uid: 'other' }, ended: [] } })),
  Rehearsal: inState(() => ({ rehearsal: { active: { uid: 'other' }, ended: [], sampled: [] } })),
  Proof: inState(() => ({ proofs: { active: { uid: 'other' }, results: [] } })),
  Download: inFacts(
    {
      recoveries: [
        {
          requestId: 'other',
          kind: 'seed',
          state: 'running',
          stage: 'files',
          message: '',
          doneBytes: 0,
          totalBytes: 0,
        },
      ],
    },
    'orders-0',
  ),
  Backup: job({ kind: 'backup', uid: 'other', name: 'other' }),
  BackupJob: job({ kind: 'delete' }),
  Takeover: adoption({ stage: 'AwaitingFinish' }),
  BackupsOnlyAdoption: adoption({ stage: 'BackupsOnly', backupsOnly: {} }),
  StandaloneAdoption: adoption({ stage: 'AwaitingFinish', standalone: {} }),
  Migration: inState(() => ({ migration: { blocked: true } })),
  ShardRemoval: inState(({ replicaSets }) => ({
    replicaSets: replicaSets.map((set) => ({ ...set, registered: true })),
    drainingShards: [replicaSets.at(-1)!.name],
    lastMove: { at: 0, generation: 1, locked: [] },
  })),
  ShardMove: inObserved(() => ({ drain: { facts: { moving: { command: 'movePrimary', name: 'shop' } } } })),
  Rollout: inLastMember({ stage: 'reloading' }),
  Scaling: inLastMember({ stage: 'syncing' }),
  Replacement: inLastMember({
    replacement: { of: 'gone', because: 'Replacing' } as MemberState['replacement'] & {},
  }),
};
