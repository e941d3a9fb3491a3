/** The status of a collection restore. */

import type { Restore } from '../../../../model/kinds/restore.ts';
import { progressText } from '../../core/agentJob.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { hasPrimaries } from '../restore/members.ts';
import { describeUndo } from '../restore/outcome.ts';
import { formatTime } from '../restore/source.ts';
import { statusOf } from '../restore/status.ts';
import { NO_MEMBER, NO_PRIMARY, reportOf } from './checks.ts';
import { waitReason } from './progress.ts';
import { fallbackNotes } from './space.ts';
import type { CollectionRequest, EndedCollectionRestore } from './types.ts';

export const [PREPARING, COPYING, SWAPPING] = ['prepareCopy', 'copyCollection', 'swapCollections'];
export const REVERTING = 'revertWrites';

/** Adds how long the replaced collections can be returned. */
function endedStatus(
  { state }: PlannerInput,
  result: EndedCollectionRestore,
): NonNullable<Restore['status']> {
  const replaced = state.replacedCollections?.find(({ uid }) => uid === result.uid);
  if (replaced === undefined || replaced.doubtful || replaced.dropAt !== undefined)
    return statusOf(result.state, result.message, result);
  const undoUntil = formatTime(replaced.until);
  const undoNote = describeUndo({}, `until ${undoUntil}`);
  const unfinished = replaced.isRevert
    ? 'some writes may have been taken back, and the same request takes back the others'
    : 'the swap had begun, and Belay finishes it if it can';
  const begun = result.state === 'Failed' ? [unfinished] : [];
  return {
    ...statusOf(result.state, [result.message, ...begun, undoNote].join('; '), result),
    undoUntil,
    undoNote,
  };
}

export function collectionStatus(
  input: PlannerInput,
  request: CollectionRequest,
): NonNullable<Restore['status']> {
  const { active, ended } = input.state.collectionRestore ?? {};
  const result = ended?.find(({ uid }) => uid === request.uid);
  if (result !== undefined) return endedStatus(input, result);
  if (active?.uid !== request.uid)
    return statusOf('Waiting', waitReason(input, request) ?? 'about to begin', {});
  const view = input.all.find(({ member }) => member.name === active.member);
  const report = reportOf(view, active.uid);
  const { stage, message = 'starting', doneBytes = 0, totalBytes = 0 } = report ?? {};
  const working = report?.state === 'failed' ? `${message}; trying again` : progressText(report);
  const doing = view?.facts === null ? 'waiting for its agent' : working;
  const copyStage = stage === 'copy' || stage === 'indexes' ? COPYING : PREPARING;
  const unassigned = active.damaged ? 'turning to another storage' : NO_MEMBER;
  const job =
    view === undefined ? unassigned : [`${view.member.name}: ${doing}`, ...fallbackNotes(report)].join('; ');
  const text = hasPrimaries(input) ? job : `waiting: ${NO_PRIMARY}`;
  const changeStage = request.revert ? REVERTING : SWAPPING;
  return {
    ...statusOf('Running', text, { ...active, ...active.source }),
    stage: active.swapping || request.replaced ? changeStage : copyStage,
    ...(totalBytes > 0 && { progress: { doneBytes, totalBytes } }),
  };
}
