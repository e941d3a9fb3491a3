/** What each stage of a restore does. `procedures.ts` orders them, `progress.ts` moves through them, and `planner.ts` plans their steps. */

import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { BackupJobReport } from '../../../../protocol/backups.ts';
import { planUsers } from '../../changes/users/users.ts';
import { runningBackup } from '../../core/activity/backup.ts';
import { inPhysicalRestore } from '../../core/activity/restore.ts';
import { findView, viewsOfSet } from '../../core/cluster.ts';
import {
  configRowOf,
  hasEnded,
  initiated,
  isHealthy,
  type MemberView,
  primaryOf,
  stateOf,
} from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { isRouter } from '../../core/topology.ts';
import { workingRouter } from '../../lifecycle/sharding/routers.ts';
import { isArchiving, lastUploaders } from '../backup/archive/archive.ts';
import { backupsOf } from '../backup/catalog/backups.ts';
import { hasAcknowledged } from '../backup/goals.ts';
import { inventoryOf } from '../backup/pbm/agents.ts';
import {
  founderOf,
  hasPrimaries,
  openingPending,
  participants,
  reopeningPending,
  switchPending,
} from './members.ts';
import { preparationOf, preparationPending } from './snapshots/preparation.ts';
import { safetyBackupOf } from './state.ts';
import type { ActiveRestore, RestoreStage } from './types.ts';

/** A step to run. `via` is null while no member can take it. */
interface Task {
  readonly target: string;
  readonly via: MemberView | null;
}

interface Stage {
  readonly description: string;
  /** How long it may wait or fail while no member is making progress. A PBM job has no limit while its agent reports it as running. */
  readonly limit: Millis;
  readonly tasks?: (input: PlannerInput, restore: ActiveRestore) => readonly Task[];
  /** What must still be observed after the tasks; null if nothing. */
  readonly awaits?: (input: PlannerInput, restore: ActiveRestore) => string | null;
  /** The awaited work is under way, so the limit does not apply. */
  readonly busy?: (input: PlannerInput) => boolean;
  /** Its failure does not fail the restore. */
  readonly optional?: true;
  /** The stage is a PBM job. */
  readonly job?: true;
  /** Its effect on clients, if it has one. */
  readonly impact?: (restore: ActiveRestore) => string;
}

const routersOf = ({ all }: PlannerInput): readonly MemberView[] =>
  all.filter((view) => isRouter(view.member));

/** A router without a runtime or a reachable agent is restarted later. */
const provisionedRouters = (input: PlannerInput): readonly MemberView[] =>
  routersOf(input).filter(({ member, facts }) => member.serviceId !== null && facts !== null);

const primariesOf = (input: PlannerInput, shards?: boolean): readonly Task[] =>
  input.state.replicaSets
    .filter(
      (set) => set.stage === 'ready' && (shards === undefined || shards === (set.role === 'shardServer')),
    )
    .map(({ name }) => ({ target: name, via: primaryOf(viewsOfSet(input, name)) }));

const onPrimaries = (input: PlannerInput): readonly Task[] => primariesOf(input);

/** Where clients connect: a router, or the primary. */
const onEndpoint = (input: PlannerInput): readonly Task[] =>
  input.desired.sharded === null
    ? onPrimaries(input)
    : [{ target: input.desired.name, via: workingRouter(input.all) }];

const onPrimariesAndRouter = (input: PlannerInput): readonly Task[] => [
  ...onPrimaries(input),
  ...(input.desired.sharded === null ? [] : onEndpoint(input)),
];

function pbmAgentsPending(input: PlannerInput, restore: ActiveRestore): string | null {
  if (!hasPrimaries(input)) return 'waiting for a primary';
  // A logical restore runs on the primary. A delayed member gets a new user late, and never becomes one.
  const mayRunIt = (view: MemberView): boolean =>
    view.member.stage === 'active' &&
    stateOf(view) === 'SECONDARY' &&
    !configRowOf(view, input.all)?.secondaryDelaySecs;
  const late = participants(input, restore)
    .filter((view) => inPhysicalRestore(input.state) || stateOf(view) === 'PRIMARY' || mayRunIt(view))
    .find((view) => !hasAcknowledged(input, view));
  if (late === undefined) return inventoryOf(input) === null ? 'PBM has not reported its state' : null;
  return `pbm-agent of ${late.member.name}: ${late.facts?.backup?.message || 'not running yet'}`;
}

/** An agent is still reading a large backup, or the metadata of a large cluster. */
export const isCheckRunning = ({ state }: PlannerInput): boolean =>
  state.retries.some(
    ({ action, code }) => action === state.restore?.active?.stage && code === 'CheckInProgress',
  );

export const STAGES: Readonly<Record<RestoreStage, Stage>> = {
  verifyBackup: {
    description: 'check the backup',
    limit: MINUTE,
    // Only the check of selected collections needs the database.
    tasks: (input, { namespaces }) =>
      namespaces.length > 0
        ? onEndpoint(input)
        : [{ target: input.desired.name, via: workingRouter(input.all) ?? input.all[0] ?? null }],
  },
  freezeWrites: {
    description: 'block user writes',
    limit: 5 * MINUTE,
    tasks: onEndpoint,
    impact: () => 'writes to all collections are rejected until the restore ends',
  },
  takeSafetyBackup: {
    description: 'take a safety backup',
    limit: 5 * MINUTE,
    tasks: onEndpoint,
    awaits: (input, restore) => {
      const name = safetyBackupOf(restore);
      const { state = 'Waiting', message } =
        backupsOf(input).find((backup) => backup.name === name)?.status ?? {};
      return state === 'Waiting' || state === 'Running' ? `backup ${name}: ${message ?? state}` : null;
    },
    busy: ({ state }) => state.backup?.job?.task.kind === 'backup',
  },
  verifySafetyBackup: {
    description: 'check the safety backup',
    limit: MINUTE,
    tasks: onEndpoint,
    awaits: ({ state }) => (runningBackup(state) === null ? null : 'waiting for a PBM job to finish'),
    busy: ({ state }) => runningBackup(state) !== null,
  },
  // A member uploads the last writes when its goal no longer has the archive.
  saveArchive: {
    description: 'archive the rest of the oplog',
    limit: 40 * SECOND,
    optional: true,
    awaits: (input) => {
      const late = lastUploaders(input).find(
        (view) => isArchiving(view) || view.facts?.backup?.archive?.error,
      );
      return late ? `${late.member.name}: ${late.facts?.backup?.archive?.error ?? 'uploading'}` : null;
    },
  },
  // PBM uploads the last writes when it stops.
  saveOplog: {
    description: 'save the rest of the oplog',
    limit: MINUTE,
    job: true,
    optional: true,
  },
  switchData: {
    description: 'restart the members on empty data directories',
    // A binary may have to be installed first.
    limit: 15 * MINUTE,
    awaits: switchPending,
    impact: ({ keeps }) =>
      `all members go down; their data is ${keeps === 'directories' ? 'set aside' : 'deleted'}; applications lose access`,
  },
  loadSnapshot: {
    description: 'load the snapshot',
    limit: 5 * MINUTE,
    awaits: (input, { uid }) => preparationPending(input, preparationOf(input.state, uid)),
    busy: ({ state }) => state.restore?.preparation?.members.some((m) => m.state === 'working') === true,
    impact: () => 'the database stays unavailable',
  },
  openSnapshot: {
    description: 'restart the members on the prepared data',
    limit: 5 * MINUTE,
    awaits: openingPending,
    impact: ({ keeps, before }) =>
      before === 'prepare'
        ? `all members restart; their data is ${keeps === 'directories' ? 'set aside' : 'deleted'}`
        : 'all members restart',
  },
  switchBack: {
    description: 'restart the members on their previous data',
    limit: 5 * MINUTE,
    awaits: reopeningPending,
    impact: () => 'all members go down; their data is set aside',
  },
  initiateSets: {
    description: 'initiate replication',
    limit: 2 * MINUTE,
    tasks: (input, restore) =>
      input.state.replicaSets
        .filter(({ name }) => initiated(viewsOfSet(input, name)) !== true)
        .map(({ name }) => ({ target: name, via: founderOf(input, restore, name) })),
  },
  stopPbmAgents: {
    description: 'stop the earlier PBM processes',
    limit: 5 * MINUTE,
    awaits: (input, restore) => {
      const running = participants(input, restore).find(
        (view) => input.state.backup?.goals[view.member.name] !== undefined && !hasAcknowledged(input, view),
      );
      return running === undefined
        ? null
        : `pbm-agent of ${running.member.name} is not known to have stopped`;
    },
  },
  createUsers: {
    description: 'create the system users',
    limit: 5 * MINUTE,
    tasks: onPrimaries,
  },
  // A router that restarted before the config servers remembers their previous term.
  announceConfigPrimary: {
    description: 'make the routers accept the new config servers',
    limit: 5 * MINUTE,
    tasks: (input) => primariesOf(input, false),
  },
  addShards: {
    description: 'add the shards',
    limit: 5 * MINUTE,
    tasks: (input) =>
      primariesOf(input, true).map(({ target, via }) => ({ target, via: via && workingRouter(input.all) })),
  },
  createRecoveryUser: {
    description: 'create a temporary user for PBM',
    limit: 5 * MINUTE,
    tasks: onPrimaries,
  },
  startPbmAgents: {
    description: 'prepare pbm-agent',
    // PBM may have to be installed first.
    limit: 15 * MINUTE,
    awaits: pbmAgentsPending,
  },
  stopPitr: {
    description: 'stop saving the oplog',
    limit: 5 * MINUTE,
    job: true,
  },
  attachStorage: {
    description: "point PBM at the backup's storage",
    limit: 5 * MINUTE,
    job: true,
  },
  // A client that recreates a dropped collection would make PBM fail.
  suspendUsers: {
    description: 'revoke the roles of application users',
    limit: 5 * MINUTE,
    tasks: onEndpoint,
    impact: () => "applications lose access; users and roles are replaced by the backup's",
  },
  // Writes would mix with the restored data, and corrupt time series buckets during the oplog replay.
  blockWrites: {
    description: 'block user writes',
    limit: 5 * MINUTE,
    tasks: onEndpoint,
    impact: () => 'writes to all collections are rejected until the restore ends',
  },
  // PBM leaves collections that were created after the backup.
  dropData: {
    description: 'drop the current data',
    limit: 15 * MINUTE,
    tasks: onEndpoint,
    impact: ({ namespaces }) =>
      `drops ${namespaces.join(', ') || 'all databases, including collections created after the backup'}`,
  },
  stopRouters: {
    description: 'stop the routers',
    limit: 5 * MINUTE,
    tasks: (input) => provisionedRouters(input).map((via) => ({ target: via.member.name, via })),
    awaits: (input, { source }) => {
      // They quiesce while the members switch, and cannot log in to the members afterwards.
      if (source?.snapshot !== undefined) return null;
      const running = provisionedRouters(input).find((view) => !hasEnded(view));
      return running === undefined ? null : `${running.member.name} has not stopped`;
    },
    impact: () => 'all routers go down',
  },
  // After a failed restore, shards can hold collections that the config servers do not list.
  dropShardData: {
    description: 'drop what is left on the shards',
    limit: 15 * MINUTE,
    tasks: (input) => primariesOf(input, true),
  },
  restoreData: {
    description: 'restore the data',
    limit: 15 * MINUTE,
    job: true,
    impact: ({ source }) =>
      source?.physical
        ? 'all members go down'
        : 'the data is incomplete; clients with the restore or root role are not blocked and must not write',
  },
  resetUsers: {
    description: 'reset the system users',
    limit: 15 * MINUTE,
    tasks: onPrimaries,
  },
  announcePrimary: {
    description: 'make connected clients accept the new primary',
    limit: 5 * MINUTE,
    tasks: onPrimaries,
  },
  restoreSettings: {
    description: "set the backup's settings",
    limit: 5 * MINUTE,
    tasks: onPrimariesAndRouter,
  },
  dropIndexes: {
    description: 'drop the indexes that only some shards had finished',
    limit: 5 * MINUTE,
    tasks: onEndpoint,
  },
  checkResult: {
    description: 'check the result',
    limit: 5 * MINUTE,
    tasks: onPrimariesAndRouter,
  },
  // Unlike a write block, this works before the routers start.
  revokeAccess: {
    description: 'revoke the roles of application users',
    limit: 5 * MINUTE,
    tasks: (input) => primariesOf(input, false),
  },
  unblockWrites: {
    description: 'allow user writes',
    limit: 5 * MINUTE,
    tasks: onEndpoint,
  },
  detachStorage: {
    description: "remove the storage's keys from the database",
    limit: MINUTE,
    tasks: (input) => primariesOf(input, false),
  },
  resumeBalancer: {
    description: 'start the routers and reset the balancer',
    limit: 5 * MINUTE,
    tasks: onEndpoint,
  },
  releaseRecoveryUser: {
    description: 'return pbm-agent to its own user',
    limit: MINUTE,
    awaits: pbmAgentsPending,
  },
  dropRecoveryUser: {
    description: 'drop the temporary user',
    limit: MINUTE,
    tasks: onPrimaries,
  },
  reapplyUsers: {
    description: 'apply the declared users',
    limit: MINUTE,
    awaits: (input) => {
      const router = provisionedRouters(input).find((view) => !isHealthy(view, input.all));
      if (router !== undefined) return `${router.member.name} is starting`;
      return planUsers(input) === null ? null : 'in progress';
    },
  },
  setDefaultConcerns: {
    description: 'set the default read and write concerns again',
    limit: 20 * SECOND,
    tasks: onEndpoint,
    optional: true,
  },
};

export const jobId = ({ uid, stage, failure }: ActiveRestore): string =>
  `${stage}-${uid}${failure === undefined ? '' : '-rollback'}`;

function jobMember(input: PlannerInput, { job }: ActiveRestore): MemberView | null {
  const view = job === null ? undefined : findView(input, job.member);
  return view?.facts != null && view.member.serviceId === job?.serviceId ? view : null;
}

/** The current stage's PBM job as its agent reports it. */
export const reportedJob = (input: PlannerInput, restore: ActiveRestore): BackupJobReport | undefined =>
  jobMember(input, restore)?.facts?.backup?.requests.find(({ id }) => id === jobId(restore));

export function openTasks(input: PlannerInput, restore: ActiveRestore): readonly Task[] {
  const { job, tasks } = STAGES[restore.stage];
  if (job)
    return restore.job?.accepted ? [] : [{ target: input.desired.name, via: jobMember(input, restore) }];
  return (tasks?.(input, restore) ?? []).filter(({ target }) => !restore.completed.includes(target));
}

/** Why the current stage makes no progress; null if it does, or is complete. */
export function stageObstacle(input: PlannerInput, restore: ActiveRestore): string | null {
  const { stage, job } = restore;
  if (reportedJob(input, restore) !== undefined) return null;
  if (job !== null && (job.accepted || jobMember(input, restore) === null))
    return `waiting for a report from the agent of ${job.member}`;
  const tasks = openTasks(input, restore);
  if (tasks.length === 0) return STAGES[stage].awaits?.(input, restore) ?? null;
  const unreachable = tasks.find(({ via }) => via === null);
  if (unreachable !== undefined) return `waiting for ${unreachable.target} to be available`;
  return input.state.retries.find(({ action }) => action === stage)?.message ?? null;
}
