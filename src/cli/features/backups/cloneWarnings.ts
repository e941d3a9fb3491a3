import type { ApiObject } from '../../../api/objects.ts';
import { parsePosition } from '../../../base/oplogPosition.ts';
import { formatMoment } from '../../../base/units.ts';
import { unsavedWritesText } from '../../../model/kinds/deletion.ts';
import type { Loose } from '../../../model/schema/paths.ts';
import {
  type Candidate,
  reachOf,
  selectBackup,
} from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import { type Options, text } from '../../core/options.ts';
import { LATEST } from './restorePoint.ts';

/** Warns about a clone with less data or fewer members than it could have. */
export function cloneWarnings(
  all: readonly Candidate[],
  backup: Candidate,
  database: ApiObject<'MongoDB'> | null,
  spec: Loose,
  options: Options,
): readonly string[] {
  const warnings: string[] = [];
  const { source, restoreTo = '' } = backup.status;
  const time = text(options, 'time');
  const end =
    time === LATEST
      ? reachOf(backup)
      : (parsePosition(text(options, 'position') ?? '')?.time ?? Date.parse(time ?? restoreTo));
  const usable = all.filter(
    ({ status }) => status.source?.uid === source?.uid && status.problem === undefined,
  );
  const best = selectBackup(usable, { database: source?.name ?? '', latest: true });
  if (best.ok && reachOf(best.value) > end && !(time === LATEST && best.value.name === backup.name))
    warnings.push(
      `the clone stops at ${formatMoment(end)}, but ${source?.name} can be restored up to ${formatMoment(reachOf(best.value))}; for that, clone with --backup ${best.value.name} --time latest`,
    );
  if (time === LATEST && database !== null && database.metadata.uid === source?.uid) {
    const { restorable, latestPosition } = database.status?.backup ?? {};
    const endReason = latestPosition === undefined ? restorable?.at(-1)?.endReason : undefined;
    const cause = endReason ?? unsavedWritesText(database);
    if (cause !== null)
      warnings.push(
        `the clone stops at ${formatMoment(end)}, and may differ from the current data of ${source.name}: ${cause}`,
      );
  }
  if (
    (options['members'] ?? options['filename']) === undefined &&
    ['mongodsPerShardCount', 'configServerCount'].some((field) => Number(spec[field]) < 3)
  )
    warnings.push(
      'like its source, the clone has replica sets of fewer than three members; for failover, clone with --members 3',
    );
  return warnings;
}
