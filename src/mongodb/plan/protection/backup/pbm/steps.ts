/** PBM's steps other than goals and jobs. */
import { storageOfProfile } from '../../../../../model/mongodb/pbm/support.ts';
import { refuse } from '../../../core/guard.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { withViews } from '../../../core/planner.ts';
import type { StepTable } from '../../../core/stepDefinition.ts';
import { BACKGROUND_STEP, clusterTarget } from '../../../core/stepDefinition.ts';
import { backupLeader } from '../agents.ts';
import { areGoalsAcknowledged } from '../goals.ts';
import { backupState, withBackup, withUsedStorage } from '../state.ts';
import type { BackupStep } from '../types.ts';
import { CLAIM_TARGET, claimSteps, withPbmClaim } from './existingPbm.ts';
import type { PbmStep } from './types.ts';
import { unknownBackups } from './update.ts';

/** PBM keeps the storage's keys in the database. */
function releaseSteps(input: PlannerInput): readonly BackupStep[] {
  if (backupState(input.state).withoutPbm !== 'hasKeys') return [];
  const leader = backupLeader(input);
  return leader?.facts?.backup?.agent === 'stopped' && areGoalsAcknowledged(input)
    ? [{ kind: 'removeStorageKeys', via: leader.member.name }]
    : [];
}

export function pbmSteps(input: PlannerInput): readonly BackupStep[] {
  const adoptions = (unknownBackups(input) ?? []).slice(0, 1).map(
    (backup): PbmStep => ({
      kind: 'adoptBackup',
      storage: storageOfProfile(backup.profile ?? input.desired.backup?.storage ?? ''),
      backup,
    }),
  );
  return [...claimSteps(input), ...releaseSteps(input), ...adoptions];
}

export const PBM_STEPS: StepTable<PbmStep> = {
  claimPbm: {
    ...BACKGROUND_STEP,
    target: () => CLAIM_TARGET,
    guard: (_, input) =>
      claimSteps(withViews(input)).length > 0 ? null : refuse('Stale', 'the adoption has changed'),
    onIntent: (state) => withPbmClaim(state, 'sent'),
    onSuccess: (state) => withPbmClaim(state, 'held'),
  },
  removeStorageKeys: {
    ...BACKGROUND_STEP,
    target: clusterTarget,
    guard: (_, { state }) =>
      backupState(state).withoutPbm === undefined ? refuse('Stale', 'PBM is needed again') : null,
    onSuccess: (state) => withBackup(state, { withoutPbm: 'clean' }),
  },
  adoptBackup: {
    ...BACKGROUND_STEP,
    target: ({ backup }) => backup.name,
    onSuccess: (state, { storage, backup }) =>
      withBackup(withUsedStorage(state, storage), { cataloguedUntil: backup.startedAt }),
  },
};
