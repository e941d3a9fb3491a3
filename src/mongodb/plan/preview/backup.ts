/** The backup steps of `belay plan`. PBM is not modelled, so they are derived from the state in which the preview ends. */
import { MINUTE, type Millis } from '../../../base/units.ts';
import { views } from '../core/interpret.ts';
import type { PlannerInput } from '../core/planner.ts';
import { NO_IMPACT } from '../core/stepDefinition.ts';
import type { Desired } from '../core/types.ts';
import { continuedSnapshots } from '../protection/backup/archive/coverage.ts';
import { BASE_ATTEMPTS, needsBase } from '../protection/backup/catalog/schedules.ts';
import { goalSteps, goalText } from '../protection/backup/goals.ts';
import { claimSteps, mayUsePbm, withPbmClaim } from '../protection/backup/pbm/existingPbm.ts';
import { plannedStall, prefersSnapshots } from '../protection/backup/snapshots/snapshots.ts';
import { backupState } from '../protection/backup/state.ts';
import type { DetailedPreview, PreviewStep } from './preview.ts';

type Draft = Pick<PreviewStep, 'verb' | 'targets' | 'detail'>;

export function withBackupPreview(preview: DetailedPreview, desired: Desired, now: Millis): DetailedPreview {
  const { observed, state, steps, converges } = preview;
  if (!converges || observed.backup === undefined || desired.suspend || desired.deleting !== null)
    return preview;
  const before = { observed, desired, state, now, all: views(state, observed) };
  const claim = claimDrafts(before);
  if (claim.length === 0 && desired.backup !== undefined && !desired.backup.continuous && !mayUsePbm(before))
    return preview;
  const input = claim.length === 0 ? before : { ...before, state: withPbmClaim(state, 'held') };
  const added = [...claim, ...agentSteps(input), ...policySteps(input)].map(
    (draft, i): PreviewStep => ({
      ...draft,
      number: steps.length + i + 1,
      ...NO_IMPACT,
      reason: 'Backup',
      copies: null,
      votes: null,
    }),
  );
  return { ...preview, steps: [...steps, ...added] };
}

const claimDrafts = (input: PlannerInput): readonly Draft[] =>
  claimSteps(input).map(({ via, replace }) => ({
    verb: 'claimPbm',
    targets: [via],
    detail: replace
      ? "once you have stopped your pbm-agents, set aside PBM's configuration and its list of backups"
      : 'check that the replica set has no PBM installation',
  }));

function agentSteps(input: PlannerInput): readonly Draft[] {
  const goals = goalSteps(input);
  if (goals[0] === undefined) return [];
  const detail =
    goals[0].run && goals[0].withoutPbm
      ? 'archive the oplog, without PBM'
      : `${goalText(goals[0])}${goals[0].run ? '' : '; existing backups are kept'}`;
  return [{ verb: 'pbmGoal', targets: goals.map(({ member }) => member), detail }];
}

function policySteps(input: PlannerInput): readonly Draft[] {
  if (input.desired.backup === undefined) return [];
  const { storage, compression, oplogSpan, pitr, continuous } = input.desired.backup;
  const { applied, base, withoutPbm } = backupState(input.state);
  const steps: Draft[] = [];
  const add = (verb: Draft['verb'], detail: string): number =>
    steps.push({ verb, targets: [storage], detail });
  const oplog = applied?.config.storage === storage ? applied.config.pitr : undefined;
  if (!withoutPbm && (oplog?.compression !== compression || oplog.oplogSpanMin !== oplogSpan / MINUTE))
    add('pbmJob', `configure PBM for BackupStorage ${storage}`);
  if (needsBase(input)) {
    if (!continuous && (base?.attempts ?? 0) >= BASE_ATTEMPTS) return steps;
    const stall = prefersSnapshots(input) ? plannedStall(input, storage) : null;
    const old = continuedSnapshots(input).find(({ status }) => status.storage !== storage)?.status.storage;
    const overlap = old && `the oplog is also archived to ${old} until the snapshot has been checked`;
    add(
      'createBackup',
      [`take a base ${continuous ? 'snapshot' : 'backup'}`, stall, overlap].filter(Boolean).join('; '),
    );
  }
  if (continuous && oplog?.enabled) add('pbmJob', 'stop saving the oplog with PBM');
  if (!continuous && pitr !== (oplog?.enabled ?? false))
    add('pbmJob', `${pitr ? 'start' : 'stop'} saving the oplog`);
  return steps;
}
