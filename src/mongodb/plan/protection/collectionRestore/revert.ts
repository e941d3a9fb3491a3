/** Whether a database can take back single writes, and which ones a request selects. */

import { formatPoint, parsePosition } from '../../../../base/oplogPosition.ts';
import { formatList, formatMoment } from '../../../../base/units.ts';
import { lacks, upgradeAdvice } from '../../../../protocol/features.ts';
import type { MemberView } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { RestoreProblem, RestoreSource } from '../restore/types.ts';
import type { CollectionRequest } from './types.ts';

export const canRevert = ({ facts }: MemberView): boolean => !lacks(facts, 'revert');

export function revertProblems(
  { desired, all }: PlannerInput,
  { revert }: CollectionRequest,
  source: RestoreSource | null,
): readonly RestoreProblem[] {
  const refused = (message: string): readonly RestoreProblem[] => [{ field: 'revert', message }];
  if (revert === undefined) return [];
  if (desired.sharded !== null)
    return refused(
      'single writes cannot be taken back in a sharded cluster; restore the collection under another name (restoreAs, --as), and copy the earlier values with $merge',
    );
  if (all[0] !== undefined && !all.some(canRevert))
    return refused(upgradeAdvice(all[0].member.host, 'revert'));
  if (source === null) return [];
  if (source.snapshot === undefined)
    return refused(`backup ${source.name} is not a snapshot; choose a snapshot`);
  return source.namespace === desired.namespace && source.database === desired.name
    ? []
    : refused(
        `backup ${source.name} has the writes of another database; choose a snapshot of ${desired.name}`,
      );
}

export function describeSelection({
  revert = {},
  namespaces,
  time,
  increment,
  undo,
}: CollectionRequest): string {
  const collections = formatList(namespaces);
  if (time === null) return `the writes of restore ${undo} to ${collections}`;
  const { writes, sources, fields, filter, dropped, until = '' } = revert;
  const matching = filter === undefined ? '' : ', for the documents that match the filter';
  if (dropped) return `the drop of ${collections} at ${formatPoint({ time, increment })}${matching}`;
  const kinds = fields
    ? `updates of ${formatList(fields)}`
    : formatList((writes ?? ['write']).map((kind) => `${kind}s`));
  const from =
    increment === undefined
      ? formatMoment(time)
      : `${formatMoment(time)} (position ${time / 1000}:${increment})`;
  const period = `from ${from} until ${formatMoment(parsePosition(until)?.time ?? 0)} (position ${until})`;
  return `the ${sources ? `${formatList(sources)} ` : ''}${kinds} in ${collections} ${period}${matching}`;
}
