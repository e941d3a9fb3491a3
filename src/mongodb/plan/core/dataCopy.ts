/** Whether a member's copy of the data can still serve its replica set. */

import { hasExpired } from './certificates/need.ts';
import { hasAbandonedData, lacksVolume } from './damage.ts';
import type { MemberView } from './interpret.ts';
import { EXIT_PORT, failureOf } from './memberFailure.ts';
import type { PlannerInput } from './planner.ts';
import type { MemberFailure } from './types.ts';

/**
 * The state of a member's copy of the data. `returning`: it needs time, a restart or disk space. `unknown`: its agent
 * is silent. `unusable`: it is lost, corrupt, empty, superseded or outside the replica set.
 */
type Copy = 'serving' | 'returning' | 'unknown' | 'unusable';

export function copyOf({ state, now }: PlannerInput, view: MemberView): Copy {
  const { member, facts, database } = view;
  if (member.lost || member.excluded || hasAbandonedData(member) || lacksVolume(state, member))
    return 'unusable';
  if (database !== null)
    return database.initiated === false || database.state === 'STARTUP2' || database.state === 'REMOVED'
      ? 'unusable'
      : 'serving';
  const failure = failureOf(view);
  if (failure?.code === 'VolumeNotFound' || failure?.code === 'ForeignData') return 'unusable';
  if (failure?.persistent && blamesData(failure) && !hasExpired(member, now)) return 'unusable';
  if (facts !== null) return 'returning';
  return member.volumeId === null ? 'unusable' : 'unknown';
}

/** An exit that nothing else explains may be due to the data. */
const blamesData = ({ cause, code, exitCode, rejectsConfig, limit }: MemberFailure): boolean =>
  cause === 'DataDamaged' ||
  (cause === 'ProcessExited' && code === undefined && exitCode !== EXIT_PORT && !rejectsConfig && !limit);
