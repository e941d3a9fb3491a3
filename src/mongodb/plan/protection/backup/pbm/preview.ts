/** PBM's steps in `belay plan`. */
import { MINUTE } from '../../../../../base/units.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { JOB_STEP } from '../../../core/stepNames.ts';
import { needsBase } from '../catalog/backups.ts';
import type { PreviewDraft } from '../method.ts';
import { backupState } from '../state.ts';
import { claimSteps, mayUsePbm, withPbmClaim } from './existingPbm.ts';
import { BASE_ATTEMPTS } from './method.ts';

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
  if (claim.length === 0 && !continuous && !mayUsePbm(before)) return [];
  const input = claim.length === 0 ? before : { ...before, state: withPbmClaim(before.state, 'held') };
  const { applied, base, withoutPbm } = backupState(input.state);
  const job = (detail: string): PreviewDraft => ({ verb: JOB_STEP, targets: [storage], detail });
  const oplog = applied?.config.storage === storage ? applied.config.pitr : undefined;
  const drafts = [...claim, ...goals(input)];
  if (!withoutPbm && (oplog?.compression !== compression || oplog.oplogSpanMin !== oplogSpan / MINUTE))
    drafts.push(job(`configure PBM for BackupStorage ${storage}`));
  if (needsBase(input) && !continuous && (base?.attempts ?? 0) >= BASE_ATTEMPTS) return drafts;
  drafts.push(...baseBackup(input));
  if (continuous && oplog?.enabled) drafts.push(job('stop saving the oplog with PBM'));
  if (!continuous && pitr !== (oplog?.enabled ?? false))
    drafts.push(job(`${pitr ? 'start' : 'stop'} saving the oplog`));
  return drafts;
}
