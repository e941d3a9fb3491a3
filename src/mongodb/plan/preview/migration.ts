/** The steps of a migration in `belay plan`. An agent's job does this work, so the planner has no steps to predict for it. */
import { belay } from '../../../base/commandLine.ts';
import { formatLimit, formatList, type Millis } from '../../../base/units.ts';
import { DEFAULT_CUTOVER_TIMEOUT } from '../../../model/kinds/migration.ts';
import type { OperationSpec } from '../../../model/kinds/operation.ts';
import { awaitsCutover } from '../core/activity/migration.ts';
import { NO_IMPACT } from '../core/stepDefinition.ts';
import type { Desired } from '../core/types.ts';
import { isVerified } from '../external/migration/job.ts';
import type { DetailedPreview, PreviewStep } from './preview.ts';

type Draft = Pick<PreviewStep, 'verb' | 'targets' | 'detail' | 'impact' | 'effect'>;

function copyDraft({ state }: DetailedPreview, { name, migration }: Desired): Draft {
  const { includeDatabases, excludeDatabases } = migration ?? {};
  const all = excludeDatabases ? `all databases except ${formatList(excludeDatabases)}` : 'all databases';
  return {
    verb: 'runMigration',
    targets: [state.migration?.job?.member ?? name],
    detail: `start to copy ${includeDatabases ? formatList(includeDatabases) : all} from the source, compare every document, and follow the changes`,
    ...NO_IMPACT,
  };
}

function cutoverDrafts(
  { force, timeout }: Extract<OperationSpec, { type: 'Cutover' }>,
  { name }: Desired,
): readonly Draft[] {
  const step = (verb: Draft['verb'], detail: string, impact: string): Draft => ({
    verb,
    targets: [name],
    detail,
    impact,
    effect: 'Other',
  });
  const allowWrites = step('allowWrites', 'accept writes, and start expiry and backups', 'cannot be undone');
  if (force) return [{ ...allowWrites, impact: 'writes that were not copied are lost' }];
  return [
    step(
      'checkSource',
      `wait up to ${timeout ?? formatLimit(DEFAULT_CUTOVER_TIMEOUT)} for the source to be quiet`,
      'you must stop the writes',
    ),
    step(
      'copyChanges',
      'copy the last changes, and compare options, indexes and views',
      'the source is only read',
    ),
    allowWrites,
  ];
}

/** Replaces the wait at which the preview of a migrating database ends. `operation` is the one that is being planned. */
export function withMigrationPreview(
  preview: DetailedPreview,
  desired: Desired,
  now: Millis,
  operation?: OperationSpec,
): DetailedPreview {
  const { observed, state, steps, refusals } = preview;
  if (!awaitsCutover(state) || desired.suspend || desired.deleting !== null) return preview;
  const withSteps = (drafts: readonly Draft[]): readonly PreviewStep[] => [
    ...steps,
    ...drafts.map((draft, i) => ({
      ...draft,
      number: steps.length + i + 1,
      reason: 'Migrating',
      copies: null,
      votes: null,
    })),
  ];
  const waits = preview.waits.filter(({ on }) => on !== 'Migrating');
  if (operation?.type === 'Cutover')
    return { ...preview, steps: withSteps(cutoverDrafts(operation, desired)), waits };
  if (refusals.length > 0) return preview;
  const detail = `the database refuses writes and takes no backups until ${belay(desired.namespace, 'cutover', desired.name)}`;
  return {
    ...preview,
    steps: isVerified({ observed, desired, state, now }) ? steps : withSteps([copyDraft(preview, desired)]),
    waits: [...waits, { on: 'Migrating', detail }],
  };
}
