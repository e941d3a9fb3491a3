/** Decides the next safe steps from the observation, the spec and the persisted state. No clock, no I/O. */

import type { Millis } from '../../base/units.ts';
import { editSpec } from '../../model/remedy.ts';
import { planAdoptionChecks, planTakeover } from './adoption/planner.ts';
import { explain } from './advice/explain.ts';
import { planBackupCleanup } from './backup/cleanup.ts';
import { planBackups } from './backup/plan.ts';
import { planFirstUser, planIdentity, planInitiate } from './bootstrap/bootstrap.ts';
import { planChangedBeforeBootstrap } from './bootstrap/changes.ts';
import { planCollectionRestores } from './collectionRestore/steps.ts';
import type { Decision, Plan } from './decisions.ts';
import { planHorizons } from './exposure/planHorizons.ts';
import { planExposureObstacles, planRoutes } from './exposure/routes.ts';
import { planHealth } from './health.ts';
import { views } from './interpret.ts';
import { asMaintenance } from './maintenanceLocks.ts';
import { planMembership, planRepairsDuringBootstrap } from './membership/membership.ts';
import { planForcedReconfig } from './membership/quorum.ts';
import { planRetirement, planUnusedRuntimes } from './membership/retirement.ts';
import { planSuspension } from './operations/suspension.ts';
import { planSwitchover } from './operations/switchover.ts';
import { blocked, type Planner, type PlannerInput } from './planner.ts';
import {
  planCredentials,
  planDeploy,
  planFirstPublish,
  planOtherPort,
  planPending,
  planProvisioning,
  planStarting,
} from './provisioning/infrastructure.ts';
import { planOwnership } from './provisioning/ownership.ts';
import { planResources } from './provisioning/runtimes.ts';
import { planVolumes } from './provisioning/volumes.ts';
import { planDeletion, planSuspend } from './removal/removal.ts';
import { planUrgentRenewals } from './repair/certificates.ts';
import { planDamageReports, planRepairs } from './repair/planner.ts';
import { planDataDirectories, planExpiry } from './restore/dataSteps.ts';
import { planActiveRestore, planClone, planQueuedRestore } from './restore/planner.ts';
import { planTtlExpiry } from './restore/ttlExpiry.ts';
import { planFcv } from './rollout/fcv.ts';
import { planOplog } from './rollout/oplog.ts';
import { planRollout } from './rollout/rollout.ts';
import { planSettings } from './rollout/settings.ts';
import { planStepDown } from './rollout/stepDown.ts';
import { planBalancer, planShards } from './sharding/sharding.ts';
import { planSuppliedCertificates } from './tls/suppliedPlanner.ts';
import type { Desired, Observed, State } from './types.ts';
import { planPasswordRotation } from './users/passwordRotation.ts';
import { planSystemUsers, planUsers, userWork } from './users/users.ts';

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
  ['starting', planStarting],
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
  ['backups', { concurrent: planBackups }],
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
  const blocks = unique(decisions.filter((d) => d.kind === 'blocked')).map((block) => explain(input, block));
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
