/**
 * Bounds every wait. The status records since when each wait has made no progress; past the limit of its reason, the
 * Blocked condition is `Stalled` and gives advice. Nothing is forced, and reconciling continues.
 */
import { formatDuration, HOUR, MINUTE, type Millis } from '../../base/units.ts';
import type { MongoDBStatus } from '../../model/kinds/mongodbStatus.ts';
import type { Plan, WaitReason } from './decisions.ts';
import { views } from './interpret.ts';
import { holderOf } from './maintenanceLocks.ts';
import { operationWait } from './operations/index.ts';
import { type PlannerInput, withoutElapsedTime } from './planner.ts';

interface Bound {
  readonly limit: Millis;
  readonly advice: string;
  /** The wait can be a consequence of other work, and is timed only when nothing else explains it. */
  readonly indirect?: true;
}

/** `retried`: ends in another attempt, and failed attempts in KeepsFailing. `scheduled`: ends with a window, a lock or a timer. */
type Policy = Bound | 'retried' | 'scheduled';

const CHECK_AGENTS = 'check with belay get hosts that the agents are connected, and read their logs';
const CHECK_MEMBER = "read the member's mongod.log; if it cannot recover, use belay replace";
const CHECK_PODS = 'check the pods with kubectl describe pod, kubectl logs and belay logs';
/** Advice that does not apply to pods. */
const ABOUT_HOSTS = /belay replace|hosts/;
const direct = (limit: Millis, advice: string): Bound => ({ limit, advice });
const indirect = (limit: Millis, advice: string): Bound => ({ limit, advice, indirect: true });

const POLICIES: Readonly<Record<WaitReason, Policy>> = {
  AgentNotConnected: direct(5 * MINUTE, "start the host's agent; if the host is lost, use belay replace"),
  NoHostAvailable: direct(5 * MINUTE, 'start the agent on one of the hosts, or change spec.placement'),
  SnapshotNotAcknowledged: direct(5 * MINUTE, CHECK_AGENTS),
  ObservationStale: direct(5 * MINUTE, CHECK_AGENTS),
  OperationRunning: direct(30 * MINUTE, CHECK_AGENTS),
  ProcessStarting: direct(15 * MINUTE, CHECK_MEMBER),
  InitialSync: direct(
    HOUR,
    "look in the member's mongod.log for a long index build, an unreachable sync source or an oplog that is too small",
  ),
  BalancerFinishing: direct(HOUR, 'inspect the chunk migration with sh.status() and db.currentOp()'),
  WaitingForPrimary: indirect(
    5 * MINUTE,
    'check that a majority of the voting members run and reach each other at their advertised addresses',
  ),
  WaitingForRouter: indirect(5 * MINUTE, 'check that a router runs and reaches the config server primary'),
  WaitingForMembers: indirect(15 * MINUTE, CHECK_MEMBER),
  DisruptionInProgress: indirect(15 * MINUTE, "read the member's mongod.log, or revert the last change"),
  WouldLoseMajority: indirect(15 * MINUTE, 'repair the unhealthy members, or use belay replace'),
  NoElectableSecondary: indirect(
    15 * MINUTE,
    'check the replication lag, votes and priority of the secondaries',
  ),
  OperationInProgress: indirect(15 * MINUTE, 'see belay operations; remove the cause, or use belay cancel'),
  BackupRunning: direct(24 * HOUR, 'check the progress of the backup, or cancel it'),
  RestoreQueued: 'scheduled',
  RestoreInProgress: 'scheduled',
  Backoff: 'retried',
  RepairRetrying: 'retried',
  ClientsLookAgain: 'scheduled',
  MaintenanceWindow: 'scheduled',
  InMaintenance: 'scheduled',
  MaintenanceGrant: 'scheduled',
};

interface StallInput extends Omit<PlannerInput, 'all'> {
  readonly plan: Plan;
  readonly before: MongoDBStatus | null;
}
type Wait = Pick<Plan['waits'][number], 'on' | 'detail' | 'member'>;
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

/** Describes the waits that are past their limit; null if there is none. */
export function stallMessage(input: StallInput): string | null {
  const messages = timedWaits(input)
    .filter(({ since, limit }) => input.now - since >= limit)
    .map(
      ({ limit, detail, advice }) =>
        `no progress for over ${formatDuration(limit)}: ${withoutElapsedTime(detail)}; ${advice}`,
    );
  return messages.length === 0 ? null : messages.join(' · ');
}

function timedWaits(input: StallInput): readonly TimedWait[] {
  const { plan, observed } = input;
  if (plan.blocks.length > 0) return [];
  return (plan.converged ? idleOperation(input) : plan.waits).flatMap((wait) => {
    const policy = POLICIES[wait.on];
    if (typeof policy === 'string' || holderOf(observed, wait.member ?? '') !== null) return [];
    if (policy.indirect && isExplained(input, wait)) return [];
    const advice = input.desired.kubernetes && ABOUT_HOSTS.test(policy.advice) ? CHECK_PODS : policy.advice;
    return [{ ...wait, ...policy, advice, since: sinceOf(input, wait) }];
  });
}

/** An operation that is open although the planners have nothing to do. */
function idleOperation(input: StallInput): readonly Wait[] {
  const { observed, state, desired } = input;
  const request = observed.requests.find(({ uid }) => !state.ended.some((ended) => ended.uid === uid));
  if (request === undefined || desired.suspend) return [];
  const why = operationWait(input, request) ?? 'it has not finished';
  return [{ on: 'OperationInProgress', detail: `operation ${request.name}: ${why}` }];
}

function isExplained({ plan, observed }: StallInput, wait: Wait): boolean {
  const causes = plan.waits.filter(({ on }) => {
    const policy = POLICIES[on];
    return typeof policy === 'string' || !policy.indirect;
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
  return Math.min(now, Date.parse(known.since));
}

function syncAdvanced({ state, observed, before }: StallInput, name: string | undefined): boolean {
  return views(state, observed).some(({ member, database }) => {
    const reported = before?.members.find((m) => m.name === member.name)?.progressPercent ?? 0;
    return (name ?? member.name) === member.name && (database?.initialSyncPercent ?? 0) > reported;
  });
}
