/** The state updates of repairs. */

import { meetingOf } from '../core/activity/underWay.ts';
import { applyUpdates, type PlannerInput, type StateUpdate } from '../core/planner.ts';
import type { State } from '../core/types.ts';
import { replaceAbsentMember } from './autoReplace.ts';
import { forgetRenewalFailures } from './certificates.ts';
import { trackCrashes } from './crashes.ts';
import { trackDamage } from './damage.ts';
import { trackIntegrity } from './integrity.ts';
import { replaceLostMember, trackLostHosts } from './lostHosts.ts';
import { trackReportedConfigs } from './olderConfig.ts';
import { finishResyncs, recreateLostVolumes } from './resync.ts';
import { trackSickness } from './sickness.ts';
import { resyncSuperseded, trackSuperseded } from './superseded.ts';
import { trackWithholding } from './withholding.ts';

const TRACKING: readonly StateUpdate[] = [
  trackSuperseded,
  trackReportedConfigs,
  trackLostHosts,
  trackCrashes,
  trackDamage,
  trackIntegrity,
  trackSickness,
  trackWithholding,
  finishResyncs,
  forgetRenewalFailures,
];
const REPAIRING: readonly StateUpdate[] = [
  ...TRACKING,
  resyncSuperseded,
  replaceLostMember,
  replaceAbsentMember,
  recreateLostVolumes,
];

export function updateRepairs(input: PlannerInput): State {
  const { desired } = input;
  const held =
    desired.deleting !== null ||
    desired.suspend ||
    desired.paused ||
    meetingOf(input, 'AutomaticRepair').waitsFor !== undefined;
  return applyUpdates(input, held ? TRACKING : REPAIRING);
}
