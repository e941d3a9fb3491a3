/** The steps of a migration in `belay plan`. An agent's job does this work, so the planner has no steps to predict for it. */

import { belay } from '../../../base/commandLine.ts';
import { formatLimit, formatList, type Millis } from '../../../base/units.ts';
import { DEFAULT_CUTOVER_TIMEOUT, waitsForClients } from '../../../model/kinds/migration.ts';
import type { OperationSpec } from '../../../model/kinds/operation.ts';
import type { Warning } from '../../../model/schema/problems.ts';
import { awaitsCutover } from '../core/activity/migration.ts';
import type { PlannerInput } from '../core/planner.ts';
import { NO_IMPACT } from '../core/stepDefinition.ts';
import type { Desired } from '../core/types.ts';
import { isVerified, jobReport } from '../external/migration/job.ts';
import { risksText } from '../external/migration/text.ts';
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
  spec: Extract<OperationSpec, { type: 'Cutover' }>,
  { name, backup }: Desired,
): readonly Draft[] {
  const { force, timeout } = spec;
  const step = (verb: Draft['verb'], detail: string, impact: string): Draft => ({
    verb,
    targets: [name],
    detail,
    impact,
    effect: 'Other',
  });
  const allowWrites = step(
    'allowWrites',
    `accept writes, and start expiry${backup ? ' and backups' : ''}`,
    'cannot be undone',
  );
  const lastChanges = 'copy the last changes if the source answers, then';
  if (force)
    return [
      {
        ...allowWrites,
        detail: `${lastChanges} ${allowWrites.detail}`,
        impact: 'writes that were not copied are lost',
      },
    ];
  return [
    step(
      'checkSource',
      `wait up to ${timeout ?? formatLimit(DEFAULT_CUTOVER_TIMEOUT)} for the source to be quiet${waitsForClients(spec) ? ', and its writers to disconnect' : ''}`,
      'you must stop the writes',
    ),
    step(
      'copyChanges',
      'copy the last changes of documents, options, indexes and views',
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

/** The things that the user should settle before the step that cannot be undone. */
export function cutoverWarnings(input: PlannerInput, operation: OperationSpec): readonly Warning[] {
  if (operation.type !== 'Cutover') return [];
  const { observed, desired } = input;
  const risks = jobReport(input)?.progress?.risks;
  const consequence = waitsForClients(operation)
    ? 'the cutover waits for that to end'
    : 'later changes are lost';
  const warnings = {
    source: risks && `${risksText(risks)}; ${consequence}`,
    users:
      observed.users.every(({ deleting }) => deleting) &&
      `${desired.name} has no MongoDBUser, so applications cannot log in; declare one first`,
    'spec.backup':
      !desired.backup && `${desired.name} has no backups, and will have the only current copy of the data`,
  };
  return Object.entries(warnings).flatMap(([path, message]) => (message ? [{ path, message }] : []));
}
