/**
 * Bounds every wait. The status records since when each wait has made no progress; past the limit of its reason, the
 * Blocked condition is `Stalled` and gives advice. Nothing is forced, and reconciling continues.
 */

import { formatDuration, HOUR, MINUTE, type Millis } from '../../../base/units.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import { DEFAULT_TIMING, timingOf } from '../../../model/kinds/timing.ts';
import { editSpec, manual } from '../../../model/remedies/remedy.ts';
import { runningBackup } from '../core/activity/backup.ts';
import type { Advice, Plan, Subject, WaitReason } from '../core/decisions.ts';
import { isHealthy } from '../core/interpret.ts';
import { holderOf } from '../core/maintenanceLocks.ts';
import { workOf } from '../core/memberWork.ts';
import type { OperationRequest } from '../core/operations/types.ts';
import { type PlannerInput, recover, subjectOf } from '../core/planner.ts';
import { memberOf } from '../core/state.ts';
import { operationWait } from '../operations.ts';
import { hostRecovery } from './advice/recovery.ts';

interface Bound {
  readonly limit: Millis;
  readonly advice: Adviser;
  /** The wait can be a consequence of other work, and is timed only when nothing else explains it. */
  readonly indirect?: true;
}

/** `retried`: ends in another attempt, and failed attempts in KeepsFailing. `scheduled`: ends with a window, a lock or a timer. */
type Policy = Bound | 'retried' | 'scheduled';

type Adviser = (input: PlannerInput, wait: Wait) => readonly Advice[];

const check =
  (text: string): Adviser =>
  () => [manual(text)];
const CHECK_AGENTS = check('check that the agents are connected, and read their logs');
const CHECK_DRAIN = check(
  "check sh.status(), and look for failed migrations in the log of the shard's primary",
);
/** The waits of a shard's removal. They last for days, and are the cause of no other wait. */
const DRAIN_WAITS: readonly WaitReason[] = [
  'ShardDraining',
  'BalancerWindow',
  'MovingData',
  'UndoAvailable',
  'WaitingForArchive',
];

const START_AGENT: Adviser = (input, wait) => {
  const member = memberOf(input.state, wait.member ?? '');
  const remedies = member === null ? [] : hostRecovery(input, member);
  return remedies.length === 0 ? CHECK_AGENTS(input, wait) : remedies;
};

/** Concerns the member that the wait names, or else every unhealthy one. */
const CHECK_MEMBER: Adviser = ({ all }, wait) => {
  const members = all.filter((v) =>
    wait.member === undefined ? !isHealthy(v, all) : v.member.name === wait.member,
  );
  if (members.length === 0) return [manual("read the members' logs, or revert the last change")];
  return members.flatMap(({ member: { name, process, host }, observed }): readonly Advice[] => [
    // The log of a pod that does not run cannot be read.
    process !== undefined && host !== null && observed?.connected !== true
      ? {
          action: 'StartAgent',
          host,
          member: name,
          description: `find out why the agent of ${name} does not run`,
        }
      : { action: 'ReadLogs', member: name, description: `look for the cause in the log of ${name}` },
    recover(name),
  ]);
};

const CANCEL_OPERATION: Adviser = (input) => {
  const operation = (input.state.operation ?? openRequest(input))?.name;
  return [
    manual('remove the cause'),
    ...(operation === undefined
      ? []
      : [{ action: 'CancelOperation', operation, description: 'cancel the operation' } as const]),
  ];
};

const CANCEL_BACKUP: Adviser = ({ state }) => {
  const backup = runningBackup(state);
  return [
    manual('check the progress of the backup'),
    ...(backup === null ? [] : [{ action: 'CancelBackup', backup, description: 'cancel it' } as const]),
  ];
};

const direct = (limit: Millis, advice: Adviser): Bound => ({ limit, advice });
const indirect = (limit: Millis, advice: Adviser): Bound => ({ limit, advice, indirect: true });

const POLICIES: Readonly<Record<WaitReason, Policy>> = {
  AgentNotConnected: direct(5 * MINUTE, START_AGENT),
  NoHostAvailable: direct(5 * MINUTE, ({ observed }, { member }) =>
    observed.capabilities.fixedPlacement && member !== undefined
      ? [
          {
            action: 'StartAgent',
            host: member,
            member,
            description: `find out why the agent of ${member} does not run`,
          },
        ]
      : [manual('start the agent on one of the hosts'), editSpec('change spec.placement', 'spec.placement')],
  ),
  SnapshotNotAcknowledged: direct(5 * MINUTE, CHECK_AGENTS),
  ObservationStale: direct(5 * MINUTE, CHECK_AGENTS),
  OperationRunning: direct(30 * MINUTE, CHECK_AGENTS),
  ProcessStarting: direct(15 * MINUTE, CHECK_MEMBER),
  InitialSync: direct(
    HOUR,
    check(
      "look in the member's mongod.log for a long index build, an unreachable sync source or an oplog that is too small",
    ),
  ),
  BalancerFinishing: direct(HOUR, check('inspect the chunk migration with sh.status() and db.currentOp()')),
  ShardDraining: direct(HOUR, CHECK_DRAIN),
  BalancerWindow: direct(25 * HOUR, CHECK_DRAIN),
  MovingData: direct(24 * HOUR, check('check the progress of the move with db.currentOp()')),
  UndoAvailable: 'scheduled',
  Compacting: 'scheduled',
  // The agent ends a copy that makes no progress.
  CopyingVolume: 'scheduled',
  WaitingForArchive: direct(15 * MINUTE, () => [
    manual('repair the backup storage'),
    editSpec('if it will not return, use another storage', 'spec.backup.storage'),
    editSpec(
      'or give up the oplog that is not archived, by removing the window',
      'spec.backup.recoveryWindow',
    ),
  ]),
  WaitingForPrimary: indirect(
    5 * MINUTE,
    check(
      'check that a majority of the voting members run and reach each other at their advertised addresses',
    ),
  ),
  WaitingForRouter: indirect(
    5 * MINUTE,
    check('check that a router runs and reaches the config server primary'),
  ),
  WaitingForMembers: indirect(15 * MINUTE, CHECK_MEMBER),
  DisruptionInProgress: indirect(15 * MINUTE, CHECK_MEMBER),
  ClusterNotHealthy: indirect(15 * MINUTE, CHECK_MEMBER),
  WouldLoseMajority: indirect(15 * MINUTE, CHECK_MEMBER),
  NoElectableSecondary: indirect(
    15 * MINUTE,
    check('check the replication lag, votes and priority of the secondaries'),
  ),
  OperationInProgress: indirect(15 * MINUTE, CANCEL_OPERATION),
  BackupRunning: direct(24 * HOUR, CANCEL_BACKUP),
  IndexBuildRunning: direct(DEFAULT_TIMING.indexBuildTimeout, () => [
    manual('check the build with db.currentOp(), and abort it with dropIndexes if it cannot finish'),
    editSpec(
      'set spec.timing.indexBuildTimeout to 0s to restart members during the build',
      'spec.timing.indexBuildTimeout',
    ),
  ]),
  RestoreQueued: 'scheduled',
  RestoreInProgress: 'scheduled',
  Backoff: 'retried',
  RepairRetrying: 'retried',
  Seeding: 'retried',
  ClientsLookAgain: 'scheduled',
  PatchObservation: 'scheduled',
  MaintenanceWindow: 'scheduled',
  OplogWindow: 'scheduled',
  Migrating: 'retried',
  InMaintenance: 'scheduled',
  MaintenanceGrant: 'scheduled',
};

export interface StallInput extends PlannerInput {
  readonly plan: Plan;
  readonly before: MongoDBStatus | null;
}
type Wait = Pick<Plan['waits'][number], 'on' | 'detail' | 'member' | 'replicaSet' | 'cause' | 'remedy'>;
type TimedWait = Wait & Bound & { readonly since: Millis };

/** The timers to store in the status. */
export function waitsStatus(input: StallInput): Pick<MongoDBStatus, 'waits'> {
  const waits = timedWaits(input).map(({ on, member, since }) => ({
    reason: on,
    ...(member === undefined ? {} : { member }),
    since: new Date(since).toISOString(),
  }));
  return waits.length === 0 ? {} : { waits };
}

/** The waits that are past their limit. */
export const stalledWaits = (
  input: StallInput,
): readonly (Subject & { readonly detail: string; readonly advice: readonly Advice[] })[] =>
  timedWaits(input)
    .filter(({ since, limit }) => input.now - since >= limit)
    .map((wait) => {
      const stalled = `no progress for over ${formatDuration(wait.limit)}`;
      return {
        ...subjectOf(input.state, wait.member ?? wait.replicaSet ?? ''),
        ...(wait.cause === undefined ? {} : { cause: `${stalled}: ${wait.cause}` }),
        detail: `${stalled}: ${wait.detail}`,
        advice: wait.remedy === undefined ? wait.advice(input, wait) : [wait.remedy],
      };
    });

function timedWaits(input: StallInput): readonly TimedWait[] {
  const { plan, observed } = input;
  const blocked = plan.blocks.flatMap(({ members = [] }) => members);
  return (plan.converged ? idleOperation(input) : plan.waits).flatMap((wait) => {
    const policy = POLICIES[wait.on];
    if (typeof policy === 'string' || holderOf(observed, wait.member ?? '') !== null) return [];
    if (blocked.includes(wait.member ?? '') || awaitsWork(input, wait, policy)) return [];
    if (policy.indirect && (plan.blocks.length > 0 || isExplained(input, wait))) return [];
    const limit = wait.on === 'IndexBuildRunning' ? timingOf(input.desired).indexBuildTimeout : policy.limit;
    return [{ ...wait, ...policy, limit, since: sinceOf(input, wait) }];
  });
}

const openRequest = ({ observed, state }: PlannerInput): OperationRequest | undefined =>
  observed.requests.find(({ uid }) => !state.ended.some((ended) => ended.uid === uid));

/** An operation that is open although the planners have nothing to do. */
function idleOperation(input: StallInput): readonly Wait[] {
  const request = openRequest(input);
  if (request === undefined || input.desired.suspend) return [];
  const why = operationWait(input, request) ?? 'it has not finished';
  return [{ on: 'OperationInProgress', detail: `operation ${request.name}: ${why}` }];
}

const awaitsWork = ({ all }: StallInput, { member }: Wait, { indirect }: Bound): boolean =>
  all.some((view) => (member === undefined ? indirect : view.member.name === member) && workOf(view));

function isExplained({ plan, observed }: StallInput, wait: Wait): boolean {
  const causes = plan.waits.filter(({ on }) => {
    const policy = POLICIES[on];
    const lastsForDays = DRAIN_WAITS.includes(on) || on === 'Migrating';
    return !lastsForDays && (typeof policy === 'string' || !policy.indirect);
  });
  // A closed maintenance window, for example, does not explain an unhealthy member.
  if (wait.on === 'WaitingForMembers' && wait.member !== undefined)
    return causes.some(({ member }) => member === wait.member);
  return plan.act !== null || causes.length > 0 || (observed.maintenance ?? []).length > 0;
}

function sinceOf(input: StallInput, { on, member }: Wait): Millis {
  const { before, now } = input;
  const known = before?.waits?.find((wait) => wait.reason === on && wait.member === member);
  if (known === undefined || (on === 'InitialSync' && syncAdvanced(input, member))) return now;
  const migrated = DRAIN_WAITS.includes(on) ? input.observed.drain?.facts?.lastMigrationAt : undefined;
  return Math.min(now, Math.max(Date.parse(known.since), migrated ?? 0));
}

function syncAdvanced({ all, before }: StallInput, name: string | undefined): boolean {
  return all.some(({ member, database }) => {
    const reported = before?.members.find((m) => m.name === member.name)?.progressPercent ?? 0;
    return (name ?? member.name) === member.name && (database?.initialSyncPercent ?? 0) > reported;
  });
}
