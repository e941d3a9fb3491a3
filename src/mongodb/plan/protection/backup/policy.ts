import { MINUTE } from '../../../../base/units.ts';
import { awaitsSafetyBackup } from '../../core/activity/restore.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { DesiredBackup } from './types.ts';

/** The backup policy: that of `spec.backup`, or without it one for the safety backup of a restore whose source has been checked. */
export function policyOf({ desired, state }: PlannerInput): DesiredBackup | undefined {
  const { safetyStorage: storage, stage } = state.restore?.active ?? {};
  if (desired.backup !== undefined || storage === undefined) return desired.backup;
  return stage !== 'verifyBackup' && awaitsSafetyBackup(state)
    ? { storage, schedules: [], compression: 's2', pitr: false, oplogSpan: 10 * MINUTE }
    : undefined;
}

export const isContinuous = ({ desired }: Pick<PlannerInput, 'desired'>): boolean =>
  desired.backup?.continuous !== undefined;
