/** The stages that a restore would go through if it began now and succeeded. */

import type { PlannedSteps } from '../../../api/preview.ts';
import { periodAround } from '../../../base/uncertainTimes.ts';
import { type Bytes, formatCount, formatDuration, SECOND } from '../../../base/units.ts';
import type { StepOf } from '../core/decisions.ts';
import { outsideNotes } from '../core/outsideData.ts';
import type { PlannerInput } from '../core/planner.ts';
import { NO_IMPACT } from '../core/stepDefinition.ts';
import { backupsOf } from '../protection/backup/catalog/backups.ts';
import { proofWarnings } from '../protection/backup/catalog/proofs.ts';
import { suspectWarnings } from '../protection/backup/catalog/suspects.ts';
import { awaitsSearch } from '../protection/recovery/ownData.ts';
import { unprotectedWarning } from '../protection/restore/contents.ts';
import { undoObstacles } from '../protection/restore/kept.ts';
import { awaitsResume, hasPrimaries } from '../protection/restore/members.ts';
import { includesStage, stagesOf, unsavedOplogWarning } from '../protection/restore/methods.ts';
import { ALL_SHARDS, describeUndo, UNENCRYPTED } from '../protection/restore/outcome.ts';
import { preparationNotes, replayNotes } from '../protection/restore/snapshots/method.ts';
import { describePreparation, PREPARING } from '../protection/restore/snapshots/preparation.ts';
import { describeSource, formatTime } from '../protection/restore/source.ts';
import { STAGES } from '../protection/restore/stages.ts';
import { keptFor, newRestore, withRestore } from '../protection/restore/state.ts';
import type { AcceptedRestore, ActiveRestore, RestoreStage } from '../protection/restore/types.ts';
import type { PreviewStep } from './preview.ts';

type PreviewStage = Omit<PreviewStep, 'verb' | 'copies' | 'votes'> & {
  readonly verb: RestoreStage | typeof PREPARING;
};

export function previewRestore(
  input: PlannerInput,
  request: StepOf<'beginRestore'>['request'],
  location: string,
  replayBytes?: Bytes,
): readonly PreviewStage[] {
  const outcome = { state: 'Succeeded', message: '', at: input.now } as const;
  const restore: ActiveRestore = { ...newRestore(request, input.now), location, touched: true, outcome };
  // A successful restore ends the hold before its last stages.
  const after = { ...input, state: withRestore(input.state, { hold: undefined }) };
  const load = stagesOf(restore).filter(
    ({ section, needed }) => section === 'load' && needed(restore, input),
  );
  const done = {
    ...restore,
    blocked: includesStage(load, 'blockWrites'),
  };
  const later = stagesOf(done).filter(({ section, needed }) => section !== 'load' && needed(done, after));
  const { source, time, before = 'nothing', transform } = request;
  const steps = transform && `, with a transform of ${formatCount(transform.length, 'step')}`;
  const data = source && describeSource(source, request) + (steps ?? '');
  const notes =
    source === null || before === 'nothing'
      ? []
      : [
          ...preparationNotes(input, { source, time }, before === 'check'),
          ...outsideNotes(input),
          ...replayNotes(input, { source, time, replayBytes }),
        ];
  const preparation = {
    verb: PREPARING,
    detail: [`${describePreparation(before === 'check')}: ${data}`, ...notes].join('; '),
    ...NO_IMPACT,
  } as const;
  return [
    ...(before === 'nothing' ? [] : [preparation]),
    ...[...load, ...later].map(({ stage }) => ({
      verb: stage,
      detail: ((stage === 'restoreData' || stage === 'loadSnapshot') && data) || STAGES[stage].description,
      ...impactOf(STAGES[stage].impact?.(restore)),
    })),
  ].map((step, index) => ({
    ...step,
    number: index + 1,
    targets: [input.desired.name],
    reason: 'Restoring',
  }));
}

const canBeUndone = (input: PlannerInput, { keeps, previousData }: AcceptedRestore): boolean =>
  previousData !== 'Discard' &&
  (keeps === 'backup' || (keeps === 'directories' && undoObstacles(input).noCopyOf === undefined));

function describeKept(input: PlannerInput, request: AcceptedRestore): string {
  const { keeps, previousData, unencrypted, keepForMillis = 0 } = request;
  if (keeps === 'nothing' || previousData === 'Discard') return 'it cannot be undone';
  const period = `for ${formatDuration(keepForMillis)}`;
  return keeps === 'backup'
    ? `it can be undone ${period}, from a safety backup${unencrypted ? `; ${UNENCRYPTED}` : ''}`
    : describeUndo(undoObstacles(input), period);
}

/** The object of "destroys" in a plan and in a confirmation. */
function describeLoss(input: PlannerInput, request: AcceptedRestore): string {
  const { state, desired, now, all } = input;
  const { source, time, increment, namespaces } = request;
  const undone = keptFor(state, request.undo);
  const isUncertain = time !== null && increment !== undefined && periodAround(source?.uncertain ?? [], time);
  const point = isUncertain
    ? `position ${time / SECOND}:${increment}`
    : formatTime(time ?? source?.restoreTo ?? undone?.at ?? now);
  const since = undone?.unidentified ? 'that restore' : point;
  // The members of a suspended database are back before the restore begins.
  const shouldRun = !awaitsResume(input);
  const shards = shouldRun && desired.sharded !== null && !hasPrimaries(input) ? `; ${ALL_SHARDS}` : '';
  const lost =
    source === null || source.prefix === state.backupPrefix
      ? `writes after ${since} are lost${shards}`
      : `they are replaced by those of ${source.database}`;
  const kept = describeKept(input, request);
  const reset =
    shouldRun &&
    request.switches &&
    source?.physical === false &&
    !source.snapshot &&
    all.every(({ database }) => database === null)
      ? '; no member reports the default read and write concerns, so they are reset'
      : '';
  const unsaved = shouldRun ? unsavedOplogWarning(input, newRestore(request, now)) : null;
  const doubts = backupsOf(input)
    .filter(({ name }) => name === source?.name)
    .flatMap((backup) => [...suspectWarnings(backup), ...proofWarnings(backup)]);
  const warnings = [unsaved, unprotectedWarning(input, request, true), ...doubts].map((warning) =>
    warning ? `; ${warning}` : '',
  );
  return `the contents of ${namespaces.join(', ') || 'all databases'} in ${desired.namespace}/${desired.name}: ${lost}; ${kept}${reset}${warnings.join('')}`;
}

/**
 * Says what data a restore would lose. A database that waits for a choice has no data to lose, except
 * on Kubernetes, where its claims may have been kept.
 */
export const previewRestoreLoss = (
  input: PlannerInput,
  request: AcceptedRestore,
): Pick<PlannedSteps, 'destroys' | 'undoable'> =>
  awaitsSearch(input) && !input.observed.capabilities.externalRuntimes
    ? {}
    : { destroys: describeLoss(input, request), undoable: canBeUndone(input, request) };

const impactOf = (impact: string | null | undefined): Pick<PreviewStep, 'impact' | 'effect'> =>
  impact ? { impact, effect: 'Other' } : NO_IMPACT;
