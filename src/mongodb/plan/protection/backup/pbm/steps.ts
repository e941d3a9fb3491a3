/** PBM's steps other than goals and jobs, and how `belay plan` shows its work. */

import { MINUTE } from '../../../../../base/units.ts';
import { storageOfProfile } from '../../../../../model/mongodb/pbm/support.ts';
import { refuse } from '../../../core/guard.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { BACKGROUND_STEP, clusterTarget, type StepTable } from '../../../core/stepDefinition.ts';
import { JOB_STEP } from '../../../core/stepNames.ts';
import { backupLeader } from '../agents.ts';
import { needsBase } from '../catalog/backups.ts';
import { areGoalsAcknowledged } from '../goals.ts';
import type { PreviewDraft } from '../method.ts';
import { backupState, savesOplogWithPbm, withBackup, withUsedStorage } from '../state.ts';
import type { BackupStep } from '../types.ts';
import { usesPbm } from './agents.ts';
import { CLAIM_TARGET, claimSteps, mayUsePbm, withPbmClaim } from './existingPbm.ts';
import { BASE_ATTEMPTS } from './method.ts';
import type { PbmStep } from './types.ts';
import { unknownBackups } from './update.ts';

/** Removes PBM's config once PBM has stopped. After an aborted adoption, the config is the owner's again. */
function releaseSteps(input: PlannerInput): readonly BackupStep[] {
  if (backupState(input.state).withoutPbm !== 'hasKeys' || !mayUsePbm(input)) return [];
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
    guard: (_, input) => (claimSteps(input).length > 0 ? null : refuse('Stale', 'the adoption has changed')),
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

const claimDrafts = (input: PlannerInput): readonly PreviewDraft[] =>
  claimSteps(input).map(({ via, replace }) => ({
    verb: 'claimPbm',
    targets: [via],
    detail: replace
      ? "once you have stopped your pbm-agents, set aside PBM's configuration and its list of backups"
      : 'check that the replica set has no PBM installation',
  }));

type Drafts = (input: PlannerInput) => readonly PreviewDraft[];

/** Puts PBM's steps around those that send the goals and take the base backup. */
export function withPbmPreview(
  before: PlannerInput,
  goals: Drafts,
  baseBackup: Drafts,
): readonly PreviewDraft[] {
  const policy = before.desired.backup;
  if (policy === undefined) return goals(before);
  const { storage, compression, oplogSpan, pitr, continuous } = policy;
  const claim = claimDrafts(before);
  if (claim.length === 0 && savesOplogWithPbm(before) && !mayUsePbm(before)) return [];
  const input = claim.length === 0 ? before : { ...before, state: withPbmClaim(before.state, 'held') };
  const { applied, base } = backupState(input.state);
  const job = (detail: string): PreviewDraft => ({ verb: JOB_STEP, targets: [storage], detail });
  const oplog = applied?.config.storage === storage ? applied.config.pitr : undefined;
  const drafts = [...claim, ...goals(input)];
  if (usesPbm(input) && (oplog?.compression !== compression || oplog.oplogSpanMin !== oplogSpan / MINUTE))
    drafts.push(job(`configure PBM for BackupStorage ${storage}`));
  if (needsBase(input) && !continuous && (base?.attempts ?? 0) >= BASE_ATTEMPTS) return drafts;
  drafts.push(...baseBackup(input));
  if (continuous && oplog?.enabled) drafts.push(job('stop saving the oplog with PBM'));
  if (!continuous && pitr !== (oplog?.enabled ?? false))
    drafts.push(job(`${pitr ? 'start' : 'stop'} saving the oplog`));
  return drafts;
}
