/** The state updates of repairs. */

import type { Millis } from '../../../base/units.ts';
import { exclusiveRestore } from '../core/activity/restore.ts';
import { views } from '../core/interpret.ts';
import type { PlannerInput } from '../core/planner.ts';
import type { Desired, Observed, State } from '../core/types.ts';
import { replaceAbsentMember } from './autoReplace.ts';
import { forgetRenewalFailures } from './certificates.ts';
import { trackDamage } from './damage.ts';
import { trackIntegrity } from './integrity.ts';
import { replaceLostMember, trackLostHosts } from './lostHosts.ts';
import { finishResyncs, recreateLostVolumes } from './resync.ts';

type Update = (input: PlannerInput) => State;

const TRACKING: readonly Update[] = [
  trackLostHosts,
  trackDamage,
  trackIntegrity,
  finishResyncs,
  forgetRenewalFailures,
];
const REPAIRING: readonly Update[] = [
  ...TRACKING,
  replaceLostMember,
  replaceAbsentMember,
  recreateLostVolumes,
];

export function updateRepairs(before: State, desired: Desired, observed: Observed, now: Millis): State {
  const held =
    desired.deleting !== null || desired.suspend || desired.paused || exclusiveRestore(before) !== null;
  return (held ? TRACKING : REPAIRING).reduce(
    (state, update) => update({ state, desired, observed, now, all: views(state, observed) }),
    before,
  );
}
