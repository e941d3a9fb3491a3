/** Decides the next safe steps from the observation, the spec and the persisted state. No clock, no I/O. */

import type { Millis } from '../../base/units.ts';
import { editSpec } from '../../model/remedy.ts';
import { planBalancer } from './changes/balancer/balancer.ts';
import { planHorizons } from './changes/exposure/planHorizons.ts';
import { planExposureObstacles, planRoutes } from './changes/exposure/routes.ts';
import { planFcv } from './changes/rollout/fcv.ts';
import { planOplog } from './changes/rollout/oplog.ts';
import { planRollout } from './changes/rollout/rollout.ts';
import { planSettings } from './changes/rollout/settings.ts';
import { planStepDown } from './changes/rollout/stepDown.ts';
import { planSwitchover } from './changes/rollout/switchover.ts';
import { planSuppliedCertificates } from './changes/tls/suppliedPlanner.ts';
import { planPasswordRotation } from './changes/users/passwordRotation.ts';
import { planSystemUsers, planUsers, userWork } from './changes/users/users.ts';
import type { Decision, Plan } from './core/decisions.ts';
import { views } from './core/interpret.ts';
import { asMaintenance } from './core/maintenanceLocks.ts';
import { blocked, type Planner, type PlannerInput } from './core/planner.ts';
import type { Desired, Observed, State } from './core/types.ts';
import { planAdoptionChecks, planTakeover } from './external/adoption/planner.ts';
import { planFirstUser, planIdentity, planInitiate } from './lifecycle/bootstrap/bootstrap.ts';
import { planChangedBeforeBootstrap } from './lifecycle/bootstrap/changes.ts';
import { planMembership, planRepairsDuringBootstrap } from './lifecycle/membership/membership.ts';
import { planForcedReconfig } from './lifecycle/membership/quorum.ts';
import { planRetirement, planUnusedRuntimes } from './lifecycle/membership/retirement.ts';
import {
  planCredentials,
  planDeploy,
  planFirstPublish,
  planOtherPort,
  planPending,
  planProvisioning,
  planStarting,
} from './lifecycle/provisioning/infrastructure.ts';
import { planOwnership } from './lifecycle/provisioning/ownership.ts';
import { planResources } from './lifecycle/provisioning/runtimes.ts';
import { planVolumes } from './lifecycle/provisioning/volumes.ts';
import { planDeletion, planSuspend } from './lifecycle/removal/removal.ts';
import { planSuspension } from './lifecycle/removal/suspension.ts';
import { planShards } from './lifecycle/sharding/sharding.ts';
import { planBackupCleanup } from './protection/backup/cleanup.ts';
import { planBackups } from './protection/backup/plan.ts';
import { planCollectionRestores } from './protection/collectionRestore/steps.ts';
import { planDataDirectories, planExpiry } from './protection/restore/dataSteps.ts';
import { planActiveRestore, planClone, planQueuedRestore } from './protection/restore/planner.ts';
import { planTtlExpiry } from './protection/restore/ttlExpiry.ts';
import { autoReplaceNote } from './repair/autoReplace.ts';
import { planUrgentRenewals } from './repair/certificates.ts';
import { planDamageReports, planRepairs } from './repair/planner.ts';
import { planHealth } from './repair/unhealthyMembers.ts';
import { explainBlocks } from './status/advice/explain.ts';
import { definitionOf } from './steps.ts';

/** Runs last, whatever the barriers. It adds steps beside the others' action, or makes that action wait. */
interface ConcurrentPlanner {
  readonly concurrent: (input: PlannerInput, others: Plan) => Plan;
}

/** The first action wins. Waits and blocks accumulate until a planner returns a barrier. */
const PLANNERS: readonly (readonly [string, Planner | ConcurrentPlanner])[] = [
  ['pending', planPending],
  ['adoption checks', planAdoptionChecks],
  ['backup cleanup', planBackupCleanup],
  ['routes', planRoutes],
  ['deletion', planDeletion],
  ['TTL expiry', planTtlExpiry],
  ['data directories', planDataDirectories],
  ['urgent renewals', planUrgentRenewals],
  ['restore', planActiveRestore],
  ['queued restore', planQueuedRestore],
  ['suspension', planSuspension],
  ['suspend', planSuspend],
  ['credentials', planCredentials],
  ['repairs', planRepairs],
  ['identity', planIdentity],
  ['forced reconfiguration', planForcedReconfig],
  ['ownership', planOwnership],
  ['volumes', planVolumes],
  ['unused runtimes', planUnusedRuntimes],
  ['resources', planResources],
  ['import', planProvisioning],
  ['other port', planOtherPort],
  ['deploy', planDeploy],
  ['supplied certificates', planSuppliedCertificates],
  ['publish', planFirstPublish],
  ['repairs during bootstrap', planRepairsDuringBootstrap],
  ['changes before bootstrap', planChangedBeforeBootstrap],
  ['starting', (input) => planStarting(input, autoReplaceNote)],
  ['takeover', planTakeover],
  ['initiate', planInitiate],
  ['first user', planFirstUser],
  ['system users', planSystemUsers],
  ['logins', planPasswordRotation],
  ['shards', planShards],
  ['users', planUsers],
  ['oplog', planOplog],
  ['membership', planMembership],
  ['horizons', planHorizons],
  ['retirement', planRetirement],
  ['hand-over for maintenance', planStepDown],
  ['switchover', planSwitchover],
  ['fcv', planFcv],
  ['clone', planClone],
  ['settings', planSettings],
  ['balancer', planBalancer],
  ['rollout', planRollout],
  ['health', planHealth],
  ['damage', planDamageReports],
  ['exposure', planExposureObstacles],
  ['backups', { concurrent: (input, others) => planBackups({ ...input, definitionOf }, others) }],
  ['kept data', { concurrent: planExpiry }],
  ['collection restores', { concurrent: planCollectionRestores }],
];

/** `state` must already be updated from this observation (`advance`). A paused cluster gets no steps. */
export function plan(observed: Observed, desired: Desired, state: State, now: Millis): Plan {
  const input: PlannerInput = { observed, desired, state, now, all: views(state, observed) };
  return PLANNERS.reduce(
    (others, [, planner]) => ('concurrent' in planner ? planner.concurrent(input, others) : others),
    planSequential(input),
  );
}

/** The plan without concurrent work, whose results a preview cannot predict. */
export function planSequential(input: PlannerInput): Plan {
  const { observed, desired } = input;
  if (desired.paused && desired.deleting === null) return collect(input, [pausedBlock(desired)]);
  const decisions: Decision[] = [];
  for (const [, planner] of PLANNERS) {
    const verdict = 'concurrent' in planner ? null : planner(input);
    if (verdict === null) continue;
    decisions.push(...verdict.decisions);
    if (verdict.barrier) break;
  }
  return {
    ...collect(
      input,
      decisions.map((decision) => asMaintenance(observed, decision)),
    ),
    ...userWork(input, decisions),
  };
}

const pausedBlock = (desired: Desired): Decision =>
  blocked(
    'Paused',
    'person',
    'spec.paused is true: reconciliation is paused',
    editSpec(`set spec.paused of ${desired.name} to false`, 'spec.paused'),
  );

/** Keeps the first action and removes duplicate waits and blocks. */
function collect(input: PlannerInput, decisions: readonly Decision[]): Plan {
  const acts = decisions.filter((d) => d.kind === 'act');
  const waits = unique(decisions.filter((d) => d.kind === 'wait'));
  const blocks = explainBlocks(
    input,
    decisions.filter((d) => d.kind === 'blocked'),
  );
  return {
    act: acts[0] ?? null,
    waits,
    blocks,
    converged: acts.length === 0 && waits.length === 0 && blocks.length === 0,
  };
}

function unique<T extends { readonly detail: string }>(items: readonly T[]): readonly T[] {
  return items.filter((item, i) => items.findIndex((other) => other.detail === item.detail) === i);
}
