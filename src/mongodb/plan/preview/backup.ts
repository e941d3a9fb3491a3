/** The backup steps of `belay plan`. Backups are not modelled, so they are derived from the state in which the preview ends. */
import type { Millis } from '../../../base/units.ts';
import type { PlannerInput } from '../core/planner.ts';
import { withViews } from '../core/planner.ts';
import { NO_IMPACT } from '../core/stepDefinition.ts';
import { GOAL_STEP } from '../core/stepNames.ts';
import type { Desired } from '../core/types.ts';
import { continuedSnapshots } from '../protection/backup/archive/coverage.ts';
import { needsBase } from '../protection/backup/catalog/backups.ts';
import { destinationsOf } from '../protection/backup/destinations.ts';
import { goalSteps, plannedGoalText } from '../protection/backup/goals.ts';
import type { PreviewDraft } from '../protection/backup/method.ts';
import { oplogHosts } from '../protection/backup/methods.ts';
import { withMethodPreview } from '../protection/backup/methodTables.ts';
import { plannedStall, prefersSnapshots } from '../protection/backup/snapshots/snapshots.ts';
import type { DetailedPreview, PreviewStep } from './preview.ts';

export function withBackupPreview(preview: DetailedPreview, desired: Desired, now: Millis): DetailedPreview {
  const { observed, state, steps, converges } = preview;
  if (!converges || observed.backup === undefined || desired.suspend || desired.deleting !== null)
    return preview;
  const input = withViews({ observed, desired, state, now });
  const added = withMethodPreview(input, goalDrafts, (next) => destinationsOf(next).flatMap(baseDrafts)).map(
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

function goalDrafts(input: PlannerInput): readonly PreviewDraft[] {
  const goals = goalSteps(input);
  if (goals[0] === undefined) return [];
  return [{ verb: GOAL_STEP, targets: goals.map(({ member }) => member), detail: plannedGoalText(goals[0]) }];
}

function baseDrafts(input: PlannerInput): readonly PreviewDraft[] {
  const { storage, continuous } = input.desired.backup ?? {};
  if (storage === undefined || !needsBase(input)) return [];
  const stall = prefersSnapshots(input) ? plannedStall(input, storage, oplogHosts(input)) : null;
  const old = continuedSnapshots(input).find(({ status }) => status.storage !== storage)?.status.storage;
  const overlap = old && `the oplog is also archived to ${old} until the snapshot has been checked`;
  const detail = [`take a base ${continuous ? 'snapshot' : 'backup'}`, stall, overlap]
    .filter(Boolean)
    .join('; ');
  return [{ verb: 'createBackup', targets: [storage], detail }];
}
