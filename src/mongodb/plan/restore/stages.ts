/** The stages of a restore, in order. `progress.ts` moves through them, and `planner.ts` plans their steps. */
import { MINUTE, type Millis } from '../../../base/units.ts';
import type { PbmRequest } from '../../../protocol/pbm.ts';
import { hasAcknowledged, inventoryOf } from '../backup/goals.ts';
import { findView, viewsOfSet } from '../cluster.ts';
import { configRowOf, hasEnded, isHealthy, type MemberView, primaryOf } from '../interpret.ts';
import type { PlannerInput } from '../planner.ts';
import { workingRouter } from '../sharding/routers.ts';
import { isRouter } from '../topology.ts';
import { planUsers } from '../users/users.ts';
import { leavesMongodToPbm } from './state.ts';
import type { ActiveRestore, RestoreStage } from './types.ts';

/** A step to run. `via` is null while no member can take it. */
interface Task {
  readonly target: string;
  readonly via: MemberView | null;
}

interface Stage {
  readonly description: string;
  /** Evaluated when the stage before has ended. */
  readonly needed: (restore: ActiveRestore, input: PlannerInput) => boolean;
  /** How long it may wait or fail. A PBM job has no limit while its agent reports it as running. */
  readonly limit: Millis;
  readonly tasks?: (input: PlannerInput) => readonly Task[];
  /** What must still be observed after the tasks; null if nothing. */
  readonly awaits?: (input: PlannerInput) => string | null;
  /** The stage is a PBM job. */
  readonly job?: true;
  /** Its effect on clients, if it has one. */
  readonly impact?: (restore: ActiveRestore) => string;
}

const always = (): boolean => true;
const isSharded = (_: ActiveRestore, { desired }: PlannerInput): boolean => desired.sharded !== null;
const isFullLogical = ({ source, namespaces }: ActiveRestore): boolean =>
  !source.physical && namespaces.length === 0;
/** In a full restore of a sharded cluster, users have no roles until the routers have stopped. */
const blocksWrites = (restore: ActiveRestore, input: PlannerInput): boolean =>
  restore.namespaces.length > 0 || (isFullLogical(restore) && !isSharded(restore, input));
const isKnown = ({ outcome }: ActiveRestore): boolean => outcome?.state !== 'Unknown';
const usersChanged = (restore: ActiveRestore): boolean =>
  restore.touched && restore.namespaces.length === 0 && (isKnown(restore) || !restore.source.physical);

/** PBM spares its own account when it restores users, but the replayed oplog may change that account's password. */
const usesRecoveryUser = (restore: ActiveRestore): boolean => isFullLogical(restore) && restore.time !== null;
const revokesRecoveryUser = (restore: ActiveRestore): boolean =>
  usesRecoveryUser(restore) && restore.location !== undefined && isKnown(restore);

const routersOf = ({ all }: PlannerInput): readonly MemberView[] =>
  all.filter((view) => isRouter(view.member));

/** A router that lost its runtime with its pod stays down until the restore ends. */
const provisionedRouters = (input: PlannerInput): readonly MemberView[] =>
  routersOf(input).filter(({ member }) => member.serviceId !== null);

const onPrimaries = (input: PlannerInput, shards?: boolean): readonly Task[] =>
  input.state.replicaSets
    .filter(
      (set) => set.stage === 'ready' && (shards === undefined || shards === (set.role === 'shardServer')),
    )
    .map(({ name }) => ({ target: name, via: primaryOf(viewsOfSet(input, name)) }));

/** Where clients connect: a router, or the primary. */
const onEndpoint = (input: PlannerInput): readonly Task[] =>
  input.desired.sharded === null
    ? onPrimaries(input)
    : [{ target: input.desired.name, via: workingRouter(input.all) }];

function pbmAgentsPending(input: PlannerInput): string | null {
  // A delayed member gets a new user late, and never becomes the primary that runs a logical restore.
  const takesPart = (view: MemberView): boolean =>
    !isRouter(view.member) &&
    (leavesMongodToPbm(input.state) || !configRowOf(view, input.all)?.secondaryDelaySecs);
  const late = input.all.find((view) => takesPart(view) && !hasAcknowledged(input, view));
  if (late === undefined) return inventoryOf(input) === null ? 'PBM has not reported its state' : null;
  return `pbm-agent of ${late.member.name}: ${late.facts?.pbm?.message || 'not running yet'}`;
}

export const STAGES: Readonly<Record<RestoreStage, Stage>> = {
  verifyBackup: {
    description: 'check the backup',
    needed: always,
    limit: MINUTE,
    tasks: onEndpoint,
  },
  createRecoveryUser: {
    description: 'create a temporary user for PBM',
    needed: usesRecoveryUser,
    limit: 5 * MINUTE,
    tasks: onPrimaries,
  },
  startPbmAgents: {
    description: 'prepare pbm-agent',
    needed: always,
    // PBM may have to be installed first.
    limit: 15 * MINUTE,
    awaits: pbmAgentsPending,
  },
  stopPitr: {
    description: 'stop saving the oplog',
    needed: (_, input) => {
      const pitr = inventoryOf(input)?.pitr;
      return pitr !== undefined && (pitr.enabled || pitr.running);
    },
    limit: 5 * MINUTE,
    job: true,
  },
  attachStorage: {
    description: "point PBM at the backup's storage",
    needed: ({ location, source }, input) => {
      const inventory = inventoryOf(input);
      const backup = inventory?.backups.find(({ name }) => name === source.pbmName);
      const listed =
        inventory?.storage === location && backup?.state === 'succeeded' && backup.profile === undefined;
      // PBM's copy of the storage keys is not updated during a hold.
      return !listed || input.state.restore?.hold !== undefined;
    },
    limit: 5 * MINUTE,
    job: true,
  },
  // A client that recreates a dropped collection would make PBM fail.
  suspendUsers: {
    description: 'revoke the roles of application users',
    needed: isFullLogical,
    limit: 5 * MINUTE,
    tasks: onEndpoint,
    impact: () => "applications lose access; users and roles are replaced by the backup's",
  },
  // Writes would mix with the restored data, and corrupt time series buckets during the oplog replay.
  blockWrites: {
    description: 'block user writes',
    needed: blocksWrites,
    limit: 5 * MINUTE,
    tasks: onEndpoint,
    impact: () => 'writes to all collections are rejected until the restore ends',
  },
  // PBM leaves collections that were created after the backup.
  dropData: {
    description: 'drop the current data',
    needed: ({ source }) => !source.physical,
    limit: 15 * MINUTE,
    tasks: onEndpoint,
    impact: ({ namespaces }) =>
      `destroys ${namespaces.join(', ') || 'all databases, including collections created after the backup'}`,
  },
  stopRouters: {
    description: 'stop the routers',
    needed: isSharded,
    limit: 5 * MINUTE,
    tasks: (input) => provisionedRouters(input).map((via) => ({ target: via.member.name, via })),
    awaits: (input) => {
      const running = provisionedRouters(input).find((view) => !hasEnded(view));
      return running === undefined ? null : `${running.member.name} has not stopped`;
    },
    impact: () => 'all routers go down',
  },
  // After a failed restore, shards can hold collections that the config servers do not list.
  dropShardData: {
    description: 'drop what is left on the shards',
    needed: (restore, input) => isSharded(restore, input) && isFullLogical(restore),
    limit: 15 * MINUTE,
    tasks: (input) => onPrimaries(input, true),
  },
  restoreData: {
    description: 'restore the data',
    needed: always,
    limit: 15 * MINUTE,
    job: true,
    impact: ({ source }) =>
      source.physical
        ? 'destroys all databases, users and roles; all members go down'
        : 'the data is incomplete; clients with the restore or root role are not blocked and must not write',
  },
  resetUsers: {
    description: 'reset the system users',
    needed: usersChanged,
    limit: 15 * MINUTE,
    tasks: onPrimaries,
  },
  unblockWrites: {
    description: 'allow user writes',
    needed: (restore, input) => restore.touched && blocksWrites(restore, input),
    limit: 5 * MINUTE,
    tasks: onEndpoint,
  },
  // With spec.backup, the backup planner replaces PBM's config instead.
  detachStorage: {
    description: "remove the storage's keys from the database",
    needed: (restore, { desired }) =>
      desired.backup === undefined && restore.location !== undefined && isKnown(restore),
    limit: MINUTE,
    tasks: (input) => onPrimaries(input, false),
  },
  resumeBalancer: {
    description: 'start the routers and reset the balancer',
    needed: (restore, input) => isSharded(restore, input) && restore.outcome?.state === 'Succeeded',
    limit: 5 * MINUTE,
    tasks: onEndpoint,
  },
  releaseRecoveryUser: {
    description: 'return pbm-agent to its own user',
    needed: revokesRecoveryUser,
    limit: MINUTE,
    awaits: pbmAgentsPending,
  },
  dropRecoveryUser: {
    description: 'drop the temporary user',
    needed: revokesRecoveryUser,
    limit: MINUTE,
    tasks: onPrimaries,
  },
  reapplyUsers: {
    description: 'apply the declared users',
    needed: (restore) => restore.outcome?.state === 'Succeeded',
    limit: MINUTE,
    awaits: (input) => {
      const router = routersOf(input).find((view) => !isHealthy(view, input.all));
      if (router !== undefined) return `${router.member.name} is starting`;
      return planUsers(input) === null ? null : 'in progress';
    },
  },
};

export const STAGE_ORDER = Object.keys(STAGES) as readonly RestoreStage[];

export const jobId = ({ uid, stage }: Pick<ActiveRestore, 'uid' | 'stage'>): string => `${stage}-${uid}`;

function jobMember(input: PlannerInput, { job }: ActiveRestore): MemberView | null {
  const view = job === null ? undefined : findView(input, job.member);
  return view?.facts != null && view.member.serviceId === job?.serviceId ? view : null;
}

/** The current stage's PBM job as its agent reports it. */
export const reportedJob = (input: PlannerInput, restore: ActiveRestore): PbmRequest | undefined =>
  jobMember(input, restore)?.facts?.pbm?.requests.find(({ id }) => id === jobId(restore));

export function openTasks(input: PlannerInput, restore: ActiveRestore): readonly Task[] {
  const { job, tasks } = STAGES[restore.stage];
  if (job)
    return restore.job?.accepted ? [] : [{ target: input.desired.name, via: jobMember(input, restore) }];
  return (tasks?.(input) ?? []).filter(({ target }) => !restore.completed.includes(target));
}

/** Why the current stage makes no progress; null if it does, or is complete. */
export function stageObstacle(input: PlannerInput, restore: ActiveRestore): string | null {
  const { stage, job } = restore;
  if (reportedJob(input, restore) !== undefined) return null;
  if (job !== null && (job.accepted || jobMember(input, restore) === null))
    return `waiting for a report from the agent of ${job.member}`;
  const tasks = openTasks(input, restore);
  if (tasks.length === 0) return STAGES[stage].awaits?.(input) ?? null;
  const unreachable = tasks.find(({ via }) => via === null);
  if (unreachable !== undefined) return `waiting for ${unreachable.target} to be available`;
  return input.state.retries.find(({ action }) => action === stage)?.message ?? null;
}
