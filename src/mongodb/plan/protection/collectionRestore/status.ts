/** The status and the preview of a collection restore. */

import type { PlannedSteps } from '../../../../api/preview.ts';
import { formatList } from '../../../../base/units.ts';
import type { Restore } from '../../../../model/kinds/backup.ts';
import { isOneCollection, newNameOf, type RestoreNames } from '../../../../model/kinds/restoreNames.ts';
import { progressText } from '../../core/agentJob.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { NO_IMPACT } from '../../core/stepDefinition.ts';
import { hasPrimaries } from '../restore/members.ts';
import { describeSource } from '../restore/source.ts';
import { statusOf } from '../restore/status.ts';
import { chooseMember, NO_MEMBER, NO_PRIMARY, namesOf, reportOf, sourceOf } from './checks.ts';
import { waitReason } from './progress.ts';
import { type CollectionSizes, downloadNotes, fallbackNotes } from './space.ts';
import type { CollectionRequest } from './types.ts';

const [PREPARING, COPYING] = ['prepareCopy', 'copyCollection'];

export function collectionStatus(
  input: PlannerInput,
  request: CollectionRequest,
): NonNullable<Restore['status']> {
  const { active, ended } = input.state.collectionRestore ?? {};
  const result = ended?.find(({ uid }) => uid === request.uid);
  if (result !== undefined) return statusOf(result.state, result.message, result);
  if (active?.uid !== request.uid)
    return statusOf('Waiting', waitReason(input, request) ?? 'about to begin', {});
  const view = input.all.find(({ member }) => member.name === active.member);
  const report = reportOf(view, active.uid);
  const { stage, message = 'starting', doneBytes = 0, totalBytes = 0 } = report ?? {};
  const working = report?.state === 'failed' ? `${message}; trying again` : progressText(report);
  const doing = view?.facts === null ? 'waiting for its agent' : working;
  const job =
    view === undefined ? NO_MEMBER : [`${view.member.name}: ${doing}`, ...fallbackNotes(report)].join('; ');
  return {
    ...statusOf('Running', hasPrimaries(input) ? job : `waiting: ${NO_PRIMARY}`, active),
    stage: stage === 'copy' || stage === 'indexes' ? COPYING : PREPARING,
    ...(totalBytes > 0 && { progress: { doneBytes, totalBytes } }),
  };
}

function describeCopy(names: RestoreNames): string {
  const from = formatList(names.from);
  if (isOneCollection(names)) return `copy ${from} with its indexes to the new collection ${names.to}`;
  const to = formatList(names.from.map((namespace) => newNameOf(names, namespace)));
  return `copy ${from} under temporary names, check the copies, and then rename them to ${to}`;
}

export function previewCollection(
  input: PlannerInput,
  request: CollectionRequest,
  sizes: CollectionSizes,
): PlannedSteps['steps'] {
  const source = sourceOf(request);
  const view = chooseMember(input, request);
  const notes = downloadNotes(input, source, request.namespaces, view, sizes);
  return [
    {
      verb: PREPARING,
      targets: [view?.member.name ?? input.desired.name],
      detail: [
        `restore ${source && describeSource(source, request)} into a temporary directory`,
        ...notes,
      ].join('; '),
    },
    {
      verb: COPYING,
      targets: [input.desired.name],
      detail: describeCopy(namesOf(request)),
    },
  ].map((step, index) => ({ ...step, number: index + 1, ...NO_IMPACT, reason: 'Restoring' }));
}
