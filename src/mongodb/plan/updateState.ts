/** Pure updates of the persisted state from an observation. */

import { equalValues } from '../../base/equal.ts';
import type { Millis } from '../../base/units.ts';
import type { OperationFacts } from '../../protocol/facts.ts';
import { trackBalancer } from './changes/balancer/balancer.ts';
import { updateClusterAuth } from './changes/clusterAuth/mode.ts';
import { trackCompaction } from './changes/compaction/operation.ts';
import { trackDataMove } from './changes/dataMove/operation.ts';
import { recordSuppliedNames, updateExposure } from './changes/exposure/policy.ts';
import { updateKeyfile } from './changes/keyfile/keyfile.ts';
import { updateGoal } from './changes/rollout/goal.ts';
import { trackKills } from './changes/rollout/kills.ts';
import { updateParallelRollout } from './changes/rollout/parallel.ts';
import { pruneSettingsRetries } from './changes/rollout/settingsNeed.ts';
import { settleUnansweredRestart } from './changes/rollout/unansweredRestart.ts';
import { updateShardRemoval } from './changes/shardRemoval/state.ts';
import { transferUsers, updateScramSha1 } from './changes/users/users.ts';
import { fillVolumeSizes } from './changes/volumes/planner.ts';
import { isSwitchingData } from './core/activity/restore.ts';
import { updatePhase } from './core/phase.ts';
import { applyUpdates, type StateUpdate, withViews } from './core/planner.ts';
import { updateRefusals } from './core/refusals.ts';
import { trackResume } from './core/resume.ts';
import { withFailure, withoutPending, withoutRetry } from './core/state.ts';
import type { Desired, Observed, PendingOperation, State } from './core/types.ts';
import { updateAdoption } from './external/adoption/update.ts';
import { updateMigration } from './external/migration/update.ts';
import { updateReplicaSets } from './lifecycle/bootstrap/bootstrap.ts';
import { chooseAddresses, followAddresses } from './lifecycle/membership/addresses.ts';
import { trackForks } from './lifecycle/membership/forcedReconfig.ts';
import { updateReplacements } from './lifecycle/membership/replacements.ts';
import { pruneRemoved, updateScale } from './lifecycle/membership/scale.ts';
import { trackSites } from './lifecycle/membership/sites.ts';
import { updateStages } from './lifecycle/membership/stages.ts';
import { updatePods } from './lifecycle/pods/members.ts';
import { clearLostRuntimes, recordStrayVolumes } from './lifecycle/provisioning/runtimes.ts';
import { updateOperations } from './operations.ts';
import { updatePatch } from './patches/update.ts';
import { updateBackups } from './protection/backup/update.ts';
import { trackCollectionRestores } from './protection/collectionRestore/progress.ts';
import { timeSnapshots } from './protection/prediction/nights.ts';
import { trackWrites } from './protection/prediction/writes.ts';
import { trackProofs } from './protection/proof/progress.ts';
import { trackKeptVolumes } from './protection/recovery/keptVolumes.ts';
import { trackOwnData } from './protection/recovery/ownData.ts';
import { trackRehearsals } from './protection/rehearsal/progress.ts';
import { trackRestores } from './protection/restore/progress.ts';
import { trackStops } from './protection/restore/separation.ts';
import { trackClusterTime, trackTerms } from './protection/restore/terms.ts';
import { adoptRunningConfigs } from './repair/restoredState.ts';
import { updateRepairs } from './repair/update.ts';
import { updateSeeding } from './seeding/update.ts';
import { STEPS } from './steps.ts';

/** Runs before planning. Returns the same object if nothing changed, so that nothing is written. */
export function advance(state: State, desired: Desired, observed: Observed, now: Millis): State {
  let next = recordSuppliedNames(state, observed);
  if (!equalValues(next.timing, desired.timing)) next = { ...next, timing: desired.timing };
  // One update can enable another, so repeat until the state is stable.
  for (let turn = 0; turn < MAX_ROUNDS; turn++) {
    const updated = applyUpdates(withViews({ state: next, desired, observed, now }), UPDATES);
    if (updated === next) break;
    next = updated;
  }
  return next;
}

/** The most stages that a member can pass on one observation. */
const MAX_ROUNDS = 6;

const UPDATES: readonly StateUpdate[] = [
  ({ state, observed, now }) =>
    state.pending.reduce((next, pending) => trackPending(next, pending, observed, now), state),
  ({ state, observed }) => adoptRunningConfigs(state, observed),
  followAddresses,
  fillVolumeSizes,
  clearLostRuntimes,
  recordStrayVolumes,
  updatePods,
  trackSites,
  trackOwnData,
  trackKills,
  settleUnansweredRestart,
  updateStages,
  updateReplicaSets,
  trackForks,
  updateRepairs,
  updateAdoption,
  ({ state, observed }) => (isSwitchingData(state) ? state : updateReplacements(state, observed)),
  ({ state, observed }) => updateShardRemoval(state, observed),
  updateKeyfile,
  trackStops,
  updateClusterAuth,
  chooseAddresses,
  updateGoal,
  trackResume,
  trackKeptVolumes,
  trackBalancer,
  updateScramSha1,
  transferUsers,
  updatePhase,
  trackRestores,
  trackClusterTime,
  trackTerms,
  trackCollectionRestores,
  updateMigration,
  trackCompaction,
  trackDataMove,
  updateOperations,
  updateExposure,
  pruneSettingsRetries,
  updateParallelRollout,
  updateRefusals,
  updateBackups,
  updateSeeding,
  trackRehearsals,
  trackProofs,
  trackWrites,
  timeSnapshots,
  updateScale,
  pruneRemoved,
  updatePatch,
];

function trackPending(state: State, pending: PendingOperation, observed: Observed, now: Millis): State {
  const facts: OperationFacts | undefined =
    observed.operations[pending.stepId] ??
    (pending.operationId === null ? undefined : observed.operations[pending.operationId]);
  if (facts === undefined || facts.kind === 'running') return state;
  if (facts.kind === 'succeeded') {
    const cleared = withoutRetry(withoutPending(state, pending.member), pending.action, pending.member);
    return STEPS[pending.action].onCompletion(cleared, pending, facts.result);
  }
  // The platform does not know the operation; the planner repeats any missing work.
  if (facts.kind === 'unknown') return withoutPending(state, pending.member);
  const code = facts.kind === 'failed' ? facts.code : 'Cancelled';
  return withFailure(
    withoutPending(state, pending.member),
    pending.action,
    pending.member,
    code,
    facts.message,
    now,
  );
}
