/** Warns before a higher feature compatibility version (FCV) converts time series collections, which logical backups then omit. */

import { WINDOW_FIELD } from '../../../../model/kinds/recoveryWindow.ts';
import { shardedSnapshotProblem } from '../../../../model/kinds/snapshotRules.ts';
import { compareSeries, VIEWLESS_FCV } from '../../../../model/mongodb/series.ts';
import { editSpec, manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import { namesPbm } from '../../core/activity/backup.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { type ProblemDraft, problem } from '../../core/problems.ts';
import { hasBase } from './catalog/backups.ts';
import { isContinuous } from './state.ts';

/** What keeps the database protected after the conversion; null if it does not depend on logical backups. */
function remedyOf(input: PlannerInput): Remedy | null {
  const { backup, sharded, version } = input.desired;
  if (backup === undefined) return null;
  if (sharded !== null && shardedSnapshotProblem(version) !== null)
    return manual(
      'keep the current FCV, because Belay takes no snapshots of a sharded cluster on this series',
    );
  if (namesPbm(input.desired))
    return editSpec(`set ${WINDOW_FIELD}, and raise the FCV after its first snapshot`, WINDOW_FIELD);
  if (backup.schedules.some(({ type }) => type === 'logical'))
    return editSpec('change the logical schedules to the type snapshot', 'spec.backup.schedules');
  return hasBase(input) || !isContinuous(input)
    ? null
    : manual("raise the FCV after the recovery window's first snapshot");
}

/** Belay does not know which collections a database has. After the conversion, the check of each backup finds them. */
export function conversionWarnings(input: PlannerInput): readonly ProblemDraft[] {
  if (compareSeries(input.desired.version, VIEWLESS_FCV) < 0) return [];
  const isDue = input.state.replicaSets.some(({ fcv }) => fcv && compareSeries(fcv, VIEWLESS_FCV) < 0);
  const remedy = isDue ? remedyOf(input) : null;
  if (remedy === null) return [];
  const message = `if the database has time series collections, its logical backups cannot be restored once the FCV is ${VIEWLESS_FCV}; ${remedy.description}`;
  return [problem('LogicalBackupsWillFail', message, remedy)];
}
