/** The plan of a collection restore, or of its undo. */

import type { PlannedSteps } from '../../../../api/preview.ts';
import { formatDuration, formatList } from '../../../../base/units.ts';
import { isOneCollection, isWholeDatabase, newNameOf } from '../../../../model/kinds/restoreNames.ts';
import type { SwapRisk } from '../../../../protocol/copySpace.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { NO_IMPACT } from '../../core/stepDefinition.ts';
import { describeUndo } from '../restore/outcome.ts';
import { describeSource, formatTime } from '../restore/source.ts';
import { chooseMember, namesOf, sourceOf } from './checks.ts';
import { replacedBy } from './replaced.ts';
import { describeSelection } from './revert.ts';
import { type CollectionSizes, downloadNotes } from './space.ts';
import { COPYING, PREPARING, REVERTING, SWAPPING } from './status.ts';
import type { CollectionRequest } from './types.ts';

type Step = Omit<PlannedSteps['steps'][number], 'number' | 'reason'>;

function describeCopy(request: CollectionRequest): string {
  const names = namesOf(request);
  const from = formatList(names.from);
  if (request.replaces) return `copy ${from} under temporary names, and check the copies`;
  if (isOneCollection(names)) return `copy ${from} with its indexes to the new collection ${names.to}`;
  const to = formatList(names.from.map((namespace) => newNameOf(names, namespace)));
  return `copy ${from} under temporary names, check the copies, and then rename them to ${to}`;
}

function copySteps(input: PlannerInput, request: CollectionRequest, sizes: CollectionSizes): readonly Step[] {
  const source = sourceOf(request);
  const view = chooseMember(input, request);
  const notes = downloadNotes(input, source, request.namespaces, view, sizes);
  const restore = `restore ${source && describeSource(source, request)} into a temporary directory`;
  const steps = [
    {
      verb: PREPARING,
      targets: [view?.member.name ?? input.desired.name],
      detail: [restore, ...notes].join('; '),
      ...NO_IMPACT,
    },
    { verb: COPYING, targets: [input.desired.name], detail: describeCopy(request), ...NO_IMPACT },
  ];
  return request.users === 'Only' || request.revert ? steps.slice(0, 1) : steps;
}

function swapStep(input: PlannerInput, { namespaces, replaced, previousData }: CollectionRequest): Step {
  const keeping = `copy the current ${formatList(namespaces)} to belay.replaced.* for an undo, which needs their disk space once more`;
  const details = [
    ...(previousData === 'Discard' ? [] : [keeping]),
    `rename ${replaced ? 'the earlier collections' : 'the copies'} one after the other`,
    'the swap is not atomic across collections',
    'cursors and change streams on them end',
    'indexes and validators that were added later are lost',
    'time series are moved bucket by bucket, and are incomplete meanwhile',
  ];
  return {
    verb: SWAPPING,
    targets: [input.desired.name],
    detail: details.join('; '),
    impact: 'operations on each collection can fail, or wait for its open transactions',
    effect: 'Other',
  };
}

const revertStep = ({ desired }: PlannerInput, request: CollectionRequest): Step => ({
  verb: REVERTING,
  targets: [desired.name],
  detail: `take back ${describeSelection(request)} in short transactions; a field or document that has changed since is kept, and listed as a conflict`,
  impact: 'change streams get new events, and a write to the same document can wait for some milliseconds',
  effect: 'Other',
});

/** The warnings of a swap's plan. The backup is not open yet, so `risks` are those of the current collections. */
export function swapWarnings(
  { pauseExpiry, replaced }: CollectionRequest,
  risks: readonly SwapRisk[],
): readonly string[] {
  const listOf = (wanted: SwapRisk['kind']): string =>
    formatList([...new Set(risks.flatMap(({ kind, subject }) => (kind === wanted ? subject : [])))]);
  const [series, ttls, constraints] = [listOf('timeSeries'), listOf('ttl'), listOf('constraint')];
  return [
    series &&
      `no rename can replace the time series ${series}, so readers see only some measurements, or none, until the swap ends`,
    ttls &&
      !pauseExpiry &&
      `a TTL deletes the expired documents of ${ttls} right after the swap${replaced ? '' : '; to keep them, set pauseExpiry (--pause-expiry)'}`,
    constraints &&
      `${constraints} will be lost if added after the restored time; the result names each lost index and validator`,
  ].flatMap((warning) => warning || []);
}

const usersStep = ({ desired }: PlannerInput, { namespaces }: CollectionRequest): Step => ({
  verb: 'restoreUsers',
  targets: [desired.name],
  detail: `bring back the missing users and roles of ${formatList(namespaces.filter(isWholeDatabase))} with their old passwords, even those that were dropped on purpose; no undo drops them again`,
  ...NO_IMPACT,
});

export function previewCollection(
  input: PlannerInput,
  request: CollectionRequest,
  sizes: CollectionSizes,
): PlannedSteps['steps'] {
  const steps = [
    ...(request.replaced ? [] : copySteps(input, request, sizes)),
    ...(request.replaces ? [(request.revert ? revertStep : swapStep)(input, request)] : []),
    ...(request.users ? [usersStep(input, request)] : []),
  ];
  return steps.map((step, index) => ({ ...step, number: index + 1, reason: 'Restoring' }));
}

/** Which writes a replacement gives up. Empty for a copy. */
export function previewLoss(
  { state, desired }: PlannerInput,
  request: CollectionRequest,
): Pick<PlannedSteps, 'destroys' | 'undoable'> {
  const { replaces, namespaces, time, undo, previousData, keepForMillis = 0 } = request;
  if (!replaces) return {};
  const source = sourceOf(request);
  const since = formatTime(time ?? source?.restoreTo ?? replacedBy(state, undo)?.at ?? 0);
  const lost =
    source === null || source.prefix === state.backupPrefix
      ? `their writes from ${since} until the swap are replaced`
      : `they are replaced by those of ${source.database}`;
  const undoable = previousData !== 'Discard' && keepForMillis > 0;
  const kept = undoable ? describeUndo({}, `for ${formatDuration(keepForMillis)}`) : 'it cannot be undone';
  const database = `${desired.namespace}/${desired.name}`;
  return {
    destroys: request.revert
      ? `${describeSelection(request)} in ${database}, but no later write; ${kept}`
      : `the contents of ${formatList(namespaces)} in ${database}: ${lost}, and other collections keep theirs; ${kept}`,
    undoable,
  };
}
