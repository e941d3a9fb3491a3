import { equalValues } from '../../../../base/equal.ts';
import { MINUTE } from '../../../../base/units.ts';
import type { BackupFacts } from '../../../../protocol/backups.ts';
import { SNAPSHOT_LOCK_LIMIT } from '../../../../protocol/snapshot.ts';
import { sentJobs } from '../../core/activity/backup.ts';
import { withRecordedTerm } from '../../core/activity/clients.ts';
import type { StepOf } from '../../core/decisions.ts';
import { type GuardInput, type Refusal, refuse } from '../../core/guard.ts';
import { views } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { Model } from '../../core/prediction/model.ts';
import {
  alwaysAllowed,
  clusterTarget,
  IRREVERSIBLE,
  memberTarget,
  NO_CONFLICTS,
  NO_STATE_UPDATES,
  noImpact,
  notDisruptive,
  type StepTable,
  unchanged,
} from '../../core/stepDefinition.ts';
import type { State } from '../../core/types.ts';
import { allStoredBackups, backupsOf, storageOf } from './catalog/backups.ts';
import { isDeletedWithDatabase } from './catalog/histories.ts';
import { withSearchResult } from './catalog/missingData.ts';
import { withRenewal } from './catalog/renewal.ts';
import { archivePruning, expiredBackups, oplogPruning } from './catalog/retention.ts';
import { withBackupCreated } from './catalog/schedules.ts';
import { withStorageSearched } from './catalog/uncatalogued.ts';
import { inventoryOf } from './goals.ts';
import { CLAIM_TARGET, claimSteps, withPbmClaim } from './pbm/existingPbm.ts';
import { isContinuous, policyOf } from './policy.ts';
import { requestedLock } from './snapshots/snapshotLock.ts';
import { backupState, taskTarget, withBackup, withSentJob, withUsedStorage } from './state.ts';
import type { BackupStep } from './types.ts';

const COMMON = {
  ...NO_STATE_UPDATES,
  guard: alwaysAllowed,
  conflicts: NO_CONFLICTS,
  disruptions: notDisruptive,
  predict: unchanged<Model>,
  describe: noImpact,
};

const sceneOf = (input: Omit<PlannerInput, 'all'>): PlannerInput => ({
  ...input,
  all: views(input.state, input.observed),
});

const withoutUnsentJob = (state: State, { resend }: StepOf<'pbmJob'>): State =>
  resend ? state : withBackup(state, { job: null });

const withoutUnsentLock = (state: State, { member, resend }: StepOf<'lockSnapshot'>): State =>
  resend ? state : withSentJob(state, member, { locked: false });

function withPruned(state: State, { storage, before }: StepOf<'pruneOplog'>, done: boolean): State {
  const { archive } = backupState(state);
  if (archive === undefined) return state;
  return withBackup(state, {
    archive: {
      ...archive,
      pruned: { ...archive.pruned, [storage]: { ...archive.pruned[storage], before, done } },
    },
  });
}

export const BACKUP_STEPS: StepTable<BackupStep> = {
  findEarlierData: {
    ...COMMON,
    target: clusterTarget,
    onSuccess: (state, { database }, { recoveryPoints = [] }, { now }) =>
      withSearchResult(state, database, recoveryPoints, now),
  },
  searchStorage: {
    ...COMMON,
    target: ({ storage }) => storage,
    onSuccess: (state, { storage }, { storageSearch, term = 0 }, { now }) => {
      const found = storageSearch ?? { directory: state.backupPrefix, finished: [] };
      return withStorageSearched(withRecordedTerm(state, term), storage, found, now);
    },
  },
  claimPbm: {
    ...COMMON,
    target: () => CLAIM_TARGET,
    guard: (_, input) =>
      claimSteps(sceneOf(input)).length > 0 ? null : refuse('Stale', 'the adoption has changed'),
    onIntent: (state) => withPbmClaim(state, 'sent'),
    onSuccess: (state) => withPbmClaim(state, 'held'),
  },
  pbmGoal: {
    ...COMMON,
    target: memberTarget,
    onIntent: (state, { member, version, hash, withoutPbm }) => {
      const { goals } = backupState(state);
      const never = withoutPbm && (goals[member] === undefined || goals[member].withoutPbm);
      return withBackup(state, {
        goals: { ...goals, [member]: { version, hash, ...(never && { withoutPbm }) } },
      });
    },
    predict: predictGoal,
  },
  removeStorageKeys: {
    ...COMMON,
    target: clusterTarget,
    guard: (_, { state }) =>
      backupState(state).withoutPbm === undefined ? refuse('Stale', 'PBM is needed again') : null,
    onSuccess: (state) => withBackup(state, { withoutPbm: 'clean' }),
  },
  pruneOplog: {
    ...COMMON,
    target: ({ storage }) => storage,
    guard: (step, input) =>
      archivePruning(sceneOf(input)).some((allowed) => equalValues(allowed, step))
        ? null
        : refuse('Stale', 'the oplog is still needed'),
    onIntent: (state, step) => withPruned(state, step, false),
    onSuccess: (state, step) => withPruned(state, step, true),
  },
  pbmJob: {
    ...COMMON,
    target: ({ task }) => taskTarget(task),
    guard: guardJob,
    onIntent: (state, { via, requestId, task, resend }, { now }) =>
      resend
        ? state
        : withBackup(task.kind === 'backup' ? withUsedStorage(state, task.storage) : state, {
            job: { via, requestId, task, startedAt: now, silentSince: now },
          }),
    onCancel: withoutUnsentJob,
    onFailure: withoutUnsentJob,
  },
  lockSnapshot: {
    ...COMMON,
    target: memberTarget,
    guard: guardLock,
    conflicts: {
      ...NO_CONFLICTS,
      locksHeld: (state) => sentJobs(state).flatMap(({ locked, via }) => (locked ? via : [])),
    },
    // The agent unlocks at once if another member fails, so one that is already down need not prevent a snapshot.
    disruptions: ({ member, stallsWrites }) => [
      {
        member,
        why: 'fsyncLock for a snapshot',
        mode: 'weak',
        // A member that is locked for longer counts as unavailable by its lag.
        duration: SNAPSHOT_LOCK_LIMIT + 10 * MINUTE,
        ...(stallsWrites && { stallsWrites }),
      },
    ],
    onIntent: (state, { member }) => withSentJob(state, member, { locked: true }),
    onCancel: withoutUnsentLock,
    onFailure: withoutUnsentLock,
  },
  cancelBackup: {
    ...COMMON,
    target: clusterTarget,
    onSuccess: (state, { via }) => withSentJob(state, via, { cancelSent: true }),
  },
  createBackup: {
    ...COMMON,
    target: ({ schedule }) => schedule,
    onSuccess: (state, { schedule, renewal }, _, { now }) =>
      renewal ? withRenewal(state, now) : withBackupCreated(state, schedule, now),
  },
  adoptBackup: {
    ...COMMON,
    target: ({ backup }) => backup.name,
    onSuccess: (state, { storage, backup }) =>
      withBackup(withUsedStorage(state, storage), { cataloguedUntil: backup.startedAt }),
  },
  expireBackup: {
    ...COMMON,
    target: ({ name }) => name,
    guard: ({ uid, name }, input) =>
      expiredBackups(sceneOf(input)).some((backup) => backup.uid === uid)
        ? null
        : refuse('Stale', `backup ${name} is still needed`),
  },
  purgeBackups: {
    ...COMMON,
    target: ({ storage }) => storage,
    guard: (_, { desired, observed }) =>
      desired.deleting === null ||
      desired.deleting.keepBackups === true ||
      observed.backup?.backups.some(({ neededBy }) => neededBy !== null)
        ? refuse('NotDeleting', 'the backups are to be kept')
        : null,
    onSuccess: (state, { storage }) =>
      withBackup(state, { used: backupState(state).used.filter((name) => name !== storage) }),
    describe: ({ storage }, cluster) => {
      const names = allStoredBackups(sceneOf({ ...cluster, now: cluster.observed.at }))
        .filter(
          ({ status }) => status.storage === storage && isDeletedWithDatabase(cluster.state, status.prefix),
        )
        .map(({ name }) => name);
      return {
        ...IRREVERSIBLE,
        detail: `delete the oplog and backups on ${storage}: ${names.join(', ') || 'none'}`,
      };
    },
  },
};

function guardLock({ member, stallsWrites }: StepOf<'lockSnapshot'>, input: GuardInput): Refusal | null {
  const job = sentJobs(input.state).find(({ via }) => via === member);
  if (job === undefined) return refuse('Stale', `the snapshot of ${member} has ended`);
  const { obstacle, stall } = requestedLock(sceneOf(input), job);
  if (obstacle !== null) return refuse('WouldInterrupt', obstacle);
  return stall === 'bounded' && !stallsWrites ? refuse('Stale', `writes have come to need ${member}`) : null;
}

function guardJob({ task }: StepOf<'pbmJob'>, input: GuardInput): Refusal | null {
  if (task.kind === 'configure' || task.kind === 'removeProfile') return null;
  if (
    task.kind === 'backup' &&
    task.snapshot !== undefined &&
    (isContinuous(input) || task.snapshot.source.continuous)
  )
    return null;
  const plannerInput = sceneOf(input);
  const own = storageOf(plannerInput, policyOf(plannerInput)?.storage);
  if (own === undefined || inventoryOf(plannerInput)?.storage !== own.location)
    return refuse('Stale', 'the PBM config is not confirmed');
  if (task.kind === 'deletePitr') {
    const allowed = oplogPruning(plannerInput);
    return allowed?.kind === 'deletePitr' && allowed.olderThan >= task.olderThan
      ? null
      : refuse('Stale', 'the oplog is still needed');
  }
  const needed =
    task.kind === 'deleteBackup' &&
    backupsOf(plannerInput).some(({ status, neededBy }) => status.pbmName === task.name && neededBy !== null);
  return needed ? refuse('Stale', `a restore needs backup ${task.name}`) : null;
}

function predictGoal(model: Model, { member, version, run, withoutPbm, archive }: StepOf<'pbmGoal'>): Model {
  const members = model.observed.members.map((seen) => {
    if (seen.name !== member || seen.facts === null) return seen;
    const pbm: BackupFacts = {
      version: null,
      requests: [],
      inventory: null,
      ...seen.facts.backup,
      goalVersion: version,
      acknowledged: version,
      agent: run && !withoutPbm ? 'running' : 'stopped',
      ...(seen.facts.backup?.archive &&
        !archive && { archive: { ...seen.facts.backup.archive, state: 'stopped' } }),
      ...(seen.facts.backup?.previousArchive &&
        !archive && { previousArchive: { ...seen.facts.backup.previousArchive, state: 'stopped' } }),
      message: '',
    };
    return { ...seen, facts: { ...seen.facts, backup: pbm } };
  });
  return { ...model, observed: { ...model.observed, members } };
}
