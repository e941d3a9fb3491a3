/** Decides the next safe steps from the observation, the spec and the persisted state. No clock, no I/O. */

import type { Millis } from '../../base/units.ts';
import { editSpec } from '../../model/remedies/remedy.ts';
import { planBalancer } from './changes/balancer/balancer.ts';
import { planClusterAuth } from './changes/clusterAuth/mode.ts';
import { planCompaction, planCompactionStop } from './changes/compaction/planner.ts';
import { planCopyDiscard, planDataMove } from './changes/dataMove/planner.ts';
import { planHorizons } from './changes/exposure/planHorizons.ts';
import { planExposureObstacles, planRoutes } from './changes/exposure/routes.ts';
import { planFcv } from './changes/rollout/fcv.ts';
import { planOplog } from './changes/rollout/oplog.ts';
import { planRollout } from './changes/rollout/rollout.ts';
import { planSettings } from './changes/rollout/settings.ts';
import { planDiskTimeout, planSlowPrimaries } from './changes/rollout/slowDisk.ts';
import { planStepDown, planSwitchover } from './changes/rollout/switchover.ts';
import { planShardRemoval } from './changes/shardRemoval/planner.ts';
import { planSuppliedCertificates } from './changes/tls/rotateTls.ts';
import { planPasswordRotation } from './changes/users/passwordRotation.ts';
import { planSystemUsers, planUsers, userWork } from './changes/users/users.ts';
import { planVolumes } from './changes/volumes/planner.ts';
import type { Decision, Plan } from './core/decisions.ts';
import { views } from './core/interpret.ts';
import { asMaintenance } from './core/maintenanceLocks.ts';
import { blocked, type Planner, type PlannerInput } from './core/planner.ts';
import type { Desired, Observed, State } from './core/types.ts';
import { planAdoptionChecks, planTakeover, unlessBackupsOnly } from './external/adoption/planner.ts';
import { planReplaceServer } from './external/adoption/standalone.ts';
import { planMigration } from './external/migration/status.ts';
import { planMigrationJob } from './external/migration/steps.ts';
import {
  planChangedBeforeBootstrap,
  planFirstUser,
  planIdentity,
  planInitiate,
} from './lifecycle/bootstrap/bootstrap.ts';
import { planAddresses } from './lifecycle/membership/addresses.ts';
import { planForcedReconfig } from './lifecycle/membership/forcedReconfig.ts';
import { planMembership, planRepairsDuringBootstrap } from './lifecycle/membership/membership.ts';
import { planRetirement, planUnusedRuntimes } from './lifecycle/membership/retirement.ts';
import { planUnknownSites } from './lifecycle/membership/sites.ts';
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
import { planDeletion, planSuspend } from './lifecycle/removal/removal.ts';
import { planSuspension } from './lifecycle/removal/suspension.ts';
import { planShards } from './lifecycle/sharding/sharding.ts';
import { planBackupCleanup, planLastUpload } from './protection/backup/cleanup.ts';
import { planBackups } from './protection/backup/plan.ts';
import { planOmittedTtls } from './protection/collectionRestore/omittedTtls.ts';
import { planCollectionRestores } from './protection/collectionRestore/progress.ts';
import { planProofs } from './protection/proof/progress.ts';
import { planOwnData, planServing } from './protection/recovery/serving.ts';
import { planRehearsals } from './protection/rehearsal/progress.ts';
import { planDataDirectories, planExpiry } from './protection/restore/dataSteps.ts';
import { planActiveRestore, planClone, planQueuedRestore } from './protection/restore/planner.ts';
import { planTerms } from './protection/restore/terms.ts';
import { planTtlExpiry } from './protection/restore/ttlExpiry.ts';
import { autoReplaceNote } from './repair/autoReplace.ts';
import { planUrgentRenewals } from './repair/certificates.ts';
import { planDamagedFiles } from './repair/integrity.ts';
import { planDamageReports, planKills, planRepairs } from './repair/planner.ts';
import { planForkSearch } from './repair/superseded.ts';
import { planHealth } from './repair/unhealthyMembers.ts';
import { planWithholding } from './repair/withholding.ts';
import { planSeeding } from './seeding/planner.ts';
import { explainBlocks } from './status/advice/explain.ts';
import { definitionOf } from './steps.ts';

/**
 * Work that needs no healthy database, and that a broken one must not hide: stopping members whose data must not be served,
 * following platform operations, protecting the external members of an adoption, revoking public access, and deletion.
 */
const URGENT: readonly Planner[] = [
  planWithholding,
  planPending,
  planAdoptionChecks,
  planBackupCleanup,
  planRoutes,
  planLastUpload,
  planDeletion,
];

/**
 * A restore replaces the members' data and a suspension stops them. Later phases would take either for a failure and
 * undo it. A restore is also the way out of damage that blocks those phases. Expiring certificates are renewed before
 * the restore's barrier, because it needs working connections, and a member that holds it up can be killed. No later
 * phase runs during a deletion or a suspension.
 */
const RESTORE_AND_SUSPEND: readonly Planner[] = [
  planTtlExpiry,
  planDataDirectories,
  planUrgentRenewals,
  planKills,
  planActiveRestore,
  planQueuedRestore,
  planSuspension,
  planSuspend,
];

/**
 * What must be settled before a member is created: the credentials exist, and the data and services are this
 * database's. Repairs need the credentials, and may be what lets the later phases proceed.
 */
const CHECK_AND_REPAIR: readonly Planner[] = [
  planOwnData,
  planCredentials,
  planTerms,
  planForkSearch,
  planRepairs,
  planIdentity,
  planForcedReconfig,
  planOwnership,
];

/**
 * Gives every member a volume, a runtime, a binary and a config, and reports those that do not start. This needs no
 * primary, and everything after it needs running processes.
 */
const START_MEMBERS: readonly Planner[] = [
  planVolumes,
  planUnusedRuntimes,
  planResources,
  planProvisioning,
  planOtherPort,
  planDeploy,
  planSuppliedCertificates,
  planServing,
  planReplaceServer,
  planFirstPublish,
  planSeeding,
  planRepairsDuringBootstrap,
  planChangedBeforeBootstrap,
  (input) => planStarting(input, autoReplaceNote),
];

/**
 * Turns running members into a database: initiates or takes over the replica sets, then creates users and adds shards.
 * Later phases send their commands as the system users.
 */
const BOOTSTRAP: readonly Planner[] = [
  planTakeover,
  planInitiate,
  planFirstUser,
  unlessBackupsOnly(planSystemUsers),
  planPasswordRotation,
  planShards,
  unlessBackupsOnly(planUsers),
  planOmittedTtls,
];

/**
 * Changes who is in each replica set, and who is primary. It precedes the rollout, which may need new voters to keep a
 * majority and should not restart members that are leaving. The oplog grows first, because an initial sync may need it.
 */
const MEMBERSHIP: readonly Planner[] = [
  planOplog,
  planAddresses,
  unlessBackupsOnly(planMembership),
  planHorizons,
  planRetirement,
  unlessBackupsOnly(planStepDown),
  planSwitchover,
  planSlowPrimaries,
];

/**
 * Changes to a formed database. Those that need no restart come first: an upgrade may be waiting for the feature
 * compatibility version. The balancer stops before the rollout restarts a member. A drain can take days, so it yields to all of them.
 */
const CHANGES: readonly Planner[] = [
  planDiskTimeout,
  planFcv,
  planClone,
  planSettings,
  planBalancer,
  planDataMove,
  planRollout,
  planCompaction,
  planShardRemoval,
];

/** Planners that only wait or block. They come last, so that the status names the work in progress before its symptoms. */
const REPORTS: readonly Planner[] = [
  planHealth,
  planUnknownSites,
  planDamageReports,
  planDamagedFiles,
  planExposureObstacles,
  planClusterAuth,
  planMigration,
];

/** The first action wins. Waits and blocks accumulate until a planner returns a barrier. */
const PLANNERS: readonly Planner[] = [
  ...URGENT,
  ...RESTORE_AND_SUSPEND,
  ...CHECK_AND_REPAIR,
  ...START_MEMBERS,
  ...BOOTSTRAP,
  ...MEMBERSHIP,
  ...CHANGES,
  ...REPORTS,
];

/** Planners that run after all others, whatever the barriers. Each adds steps beside the others' action, or makes that action wait. */
const CONCURRENT: readonly ((input: PlannerInput, others: Plan) => Plan)[] = [
  (input, others) => planBackups({ ...input, definitionOf }, others),
  planExpiry,
  planCollectionRestores,
  planRehearsals,
  planProofs,
  planMigrationJob,
  (input, others) => planCompactionStop(input, others, definitionOf),
  planCopyDiscard,
];

/** `state` must already be updated from this observation (`advance`). A paused cluster gets no steps. */
export function plan(observed: Observed, desired: Desired, state: State, now: Millis): Plan {
  const input: PlannerInput = { observed, desired, state, now, all: views(state, observed) };
  return CONCURRENT.reduce((others, planner) => planner(input, others), planSequential(input));
}

/** The plan without concurrent work, whose results a preview cannot predict. */
export function planSequential(input: PlannerInput): Plan {
  const { observed, desired } = input;
  if (desired.paused && desired.deleting === null) return collect(input, [pausedBlock(desired)]);
  const decisions: Decision[] = [];
  for (const planner of PLANNERS) {
    const verdict = planner(input);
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
