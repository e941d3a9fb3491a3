/** Adds backup steps to a plan. They run beside the other planners' steps, and leave the database Ready. */

import type { Millis } from '../../../../base/units.ts';
import { timingOf } from '../../../../model/kinds/timing.ts';
import { meet } from '../../../../protocol/concurrency.ts';
import { sentJobs } from '../../core/activity/backup.ts';
import { awaitsTerm } from '../../core/activity/clients.ts';
import { isForking, isLeavingDirectory } from '../../core/activity/forks.ts';
import { restoreStopsBackups } from '../../core/activity/restore.ts';
import type { Plan, Step } from '../../core/decisions.ts';
import { BALANCER_PROPAGATION } from '../../core/limits.ts';
import { backingOff, type PlannerInput, soon } from '../../core/planner.ts';
import { FAILED_JOB, JOB_STEP } from '../../core/stepNames.ts';
import { componentOf } from '../../core/topology.ts';
import { workingRouter } from '../../lifecycle/sharding/routers.ts';
import { backupLeader } from './agents.ts';
import { archiveObstacle, lateAt } from './archive/archive.ts';
import { continuationSteps } from './archive/continuation.ts';
import { abandonedWriteSteps, sealSteps } from './archive/forks.ts';
import {
  backupsOf,
  isSnapshot,
  storageNameOf,
  storageObstacle,
  storageOf,
  unfinishedBackups,
} from './catalog/backups.ts';
import { searchSteps } from './catalog/missingData.ts';
import { expiredBackups, expiryOf } from './catalog/retention.ts';
import { creationSteps, nextRenewal } from './catalog/schedules.ts';
import { storageSearchSteps } from './catalog/uncatalogued.ts';
import { destinationNames, destinationsOf } from './destinations.ts';
import { fileLayoutOf } from './fileLayout.ts';
import { disturbsJob, goalSteps } from './goals.ts';
import { reportOf, taskTarget } from './jobs.ts';
import { oplogHosts, usesProfile } from './methods.ts';
import { methodSteps, nextTasks } from './methodTables.ts';
import {
  conflictsWithBackup,
  conflictsWithJobs,
  holdForBackup,
  holdForJob,
  otherWork,
  type QueueInput,
  queueReason,
  workBesideBackup,
} from './queue.ts';
import { requestedLock } from './snapshots/snapshotLock.ts';
import { failingUpload, snapshotTask } from './snapshots/snapshots.ts';
import { backedUpSets, backupState, isContinuous, managedUsersOf } from './state.ts';
import type { BackupRequest, BackupStep, BackupTask, RunningJob, Yielding } from './types.ts';
import { yieldingTo } from './yielding.ts';

export function planBackups(input: QueueInput, others: Plan): Plan {
  const { observed, desired, state, now } = input;
  if (observed.backup === undefined || desired.paused || desired.deleting !== null) return others;
  const busy = otherWork(input, others);
  const steps = backupSteps(input, busy, yieldingFor(input, others)).filter(
    (step) => !(step.kind === JOB_STEP && !step.resend && conflictsWithJobs(input, others)),
  );
  const running = activeBackup(input, steps);
  const plan = running === null ? holdForJob(input, others) : holdForBackup(input, others, running);
  const { job, schedules } = backupState(state);
  const pending = job !== null || state.retries.length > 0 || unfinishedBackups(input).length > 0;
  const times = [
    plan.retryAt ?? 0,
    ...(pending ? [soon(input)] : nextChecks(input)),
    ...schedules.map(({ next }) => next),
  ];
  const timed = {
    ...plan,
    backup: { steps, busy },
    retryAt: Math.min(...times.filter((time) => time > now)),
  };
  if (steps.length === 0) return timed;
  const act = plan.act ?? { kind: 'act', because: 'Backup', detail: 'backups', steps: [] };
  return { ...timed, act: { ...act, steps: [...act.steps, ...steps] }, converged: false };
}

/** While only heartbeats arrive, retention is checked this many times in each recovery window. */
const CHECKS_PER_WINDOW = 100;

/** Whether a heartbeat can make work due: a proof that awaits the archive, or a snapshot for `maxRestoreTime`. */
const followsWrites = ({ desired, state }: PlannerInput): boolean =>
  desired.backup?.maxRestoreTime !== undefined ||
  backupState(state).schedules.some(({ provingSince }) => provingSince !== undefined);

/** When the passing of time can next change the plan. */
function nextChecks(input: PlannerInput): readonly Millis[] {
  const { now, desired, observed } = input;
  const destinations = destinationsOf(input);
  const routine = now + timingOf(desired).convergedInterval;
  if (!isContinuous(input) || destinations.some((each) => archiveObstacle(each) !== null)) return [routine];
  if (!observed.backup?.isSteady)
    return destinations.map(lateAt).map((time) => (time > now ? time : routine));
  return [
    ...backupsOf(input).map(expiryOf),
    ...(followsWrites(input) ? [routine] : []),
    ...destinations.flatMap((each) => {
      const { window = 0, interval = 0 } = each.desired.backup?.continuous ?? {};
      return [nextRenewal(each), now + Math.max(interval, window / CHECKS_PER_WINDOW)];
    }),
  ];
}

/** The plan as the database's status shows it. */
export function withoutBackupSteps(plan: Plan): Plan {
  const own: readonly Step[] = plan.backup?.steps ?? [];
  if (plan.act === null || own.length === 0) return plan;
  const steps = plan.act.steps.filter((step) => !own.includes(step));
  if (steps.length === 0)
    return { ...plan, act: null, converged: plan.waits.length + plan.blocks.length === 0 };
  return { ...plan, act: { ...plan.act, steps } };
}

/** The Backup that is running, or that these steps start. */
export function activeBackup({ state }: PlannerInput, steps: readonly Step[]): string | null {
  const task = (backupState(state).job ?? steps.find((step) => step.kind === JOB_STEP))?.task;
  return task?.kind === 'backup' ? task.name : null;
}

/**
 * The restore or repair for which the running backup is cancelled. A restore records its claim in the
 * state. A repair has one only while the backup holds up its next step.
 */
function yieldingFor(input: QueueInput, others: Plan): Yielding | undefined {
  const repair = conflictsWithBackup(input, others) && meet('Backup', workBesideBackup(input)).stoppedBy;
  return backupState(input.state).job?.yielding ?? (repair ? yieldingTo(input, repair.name) : undefined);
}

function backupSteps(
  input: QueueInput,
  busy: string | null,
  yielding: Yielding | undefined,
): readonly BackupStep[] {
  const due = (steps: readonly BackupStep[]): readonly BackupStep[] =>
    steps.filter((step) => backingOff(input, step.kind, input.definitionOf(step).target(step)) === null);
  const { job } = backupState(input.state);
  // All cancellations have the same target, so they are sent one at a time.
  const following = sentJobs(input.state)
    .flatMap((sent) => jobSteps(input, sent, yielding))
    .filter(
      (step, i, all) => step.kind !== 'cancelBackup' || i === all.findIndex(({ kind }) => kind === step.kind),
    );
  // A restored state may be wrong about the directory, and about which backups have yet to be taken.
  const catchUp = due(storageSearchSteps(input)).slice(0, 1);
  if (catchUp.length > 0) return catchUp;
  if (
    restoreStopsBackups(input.state) ||
    input.desired.suspend ||
    awaitsTerm(input.state) ||
    isForking(input.state)
  )
    return due(following);
  // The search comes first, because its result can change the directory.
  const search = job === null ? due(searchSteps(input)) : [];
  if (search.length > 0) return search;
  // Without its continuation, the archive would have writes that nothing restores. After a failure, the archive begins anyway.
  const continuations = due([...sealSteps(input), ...continuationSteps(input)]);
  if (continuations.length > 0) return [...due(following), ...continuations];
  const goals = due(goalSteps(input).filter((step) => !disturbsJob(input, step)));
  return due([
    ...following,
    ...goals,
    ...methodSteps(input),
    ...abandonedWriteSteps(input),
    ...(job === null && goals.length === 0 ? nextJob(input, busy) : []),
    ...creationSteps(input),
    ...expiredBackups(input).map(({ uid, name }): BackupStep => ({ kind: 'expireBackup', uid, name })),
  ]);
}

/**
 * A snapshot keeps failing to upload, and another storage waits for its end: the successor of a storage that the database has
 * left, or another destination with a queued backup.
 */
function holdsUpOtherStorage(input: PlannerInput, { storage, snapshot }: BackupTask): boolean {
  const isFailing = failingUpload(input) !== null || Boolean(storageOf(input, storage)?.problem);
  if (snapshot?.source.continuous !== true || !isFailing) return false;
  const destinations = destinationNames(input);
  const waiting = unfinishedBackups(input).map((backup) => storageNameOf(input, backup));
  const isHeldUp = (other: string): boolean =>
    other !== storage && waiting.includes(other) && storageObstacle(input, other) === null;
  return !destinations.includes(storage) || destinations.some(isHeldUp);
}

function jobSteps(
  input: PlannerInput,
  job: RunningJob,
  yielding: Yielding | undefined,
): readonly BackupStep[] {
  const { via, requestId, task } = job;
  if (!input.all.some(({ member, facts }) => member.name === via && facts !== null)) return [];
  if (task.kind === 'backup') {
    const backup = backupsOf(input).find(({ uid }) => uid === task.uid);
    const failed = backupState(input.state).job?.failure !== undefined;
    const unwanted = backup === undefined || backup.cancelRequested || backup.deleting;
    if (unwanted || failed || yielding || isLeavingDirectory(input.state) || holdsUpOtherStorage(input, task))
      return job.cancelSent ? [] : [{ kind: 'cancelBackup', via, requestId, ...(yielding && { yielding }) }];
  }
  const report = reportOf(input, job);
  if (report?.progress?.stage === 'awaitingLock' && !job.lockWait) {
    const stalls = requestedLock(input, job).stall === 'bounded' && ({ stallsWrites: true } as const);
    return [{ kind: 'lockSnapshot', member: via, requestId, resend: job.locked === true, ...stalls }];
  }
  const lost = report === undefined && Math.abs(input.now - job.startedAt) >= RESEND_AFTER;
  return lost ? [{ kind: JOB_STEP, via, requestId, task, resend: true }] : [];
}

/** An agent normally reports a job that it has accepted within this time. */
const RESEND_AFTER = 3_000;

function nextJob(input: PlannerInput, busy: string | null): readonly BackupStep[] {
  const leader = backupLeader(input)?.member.name;
  if (leader === undefined) return [];
  const queued = unfinishedBackups(input).map((backup) => ({
    backup,
    task: queueReason(input, backup, busy) === null ? backupTask(input, backup) : null,
  }));
  const task = nextTasks(input, queued).find((candidate) =>
    [JOB_STEP, FAILED_JOB].every((action) => backingOff(input, action, taskTarget(candidate)) === null),
  );
  if (task === undefined) return [];
  const requestId = `${task.kind}-${task.kind === 'backup' ? task.uid : input.now}`;
  const member = task.kind === 'backup' ? task.snapshot?.member : undefined;
  return [{ kind: JOB_STEP, via: member ?? leader, requestId, task, resend: false }];
}

function backupTask(input: PlannerInput, backup: BackupRequest): BackupTask {
  const { desired, state, now } = input;
  const storage = storageNameOf(input, backup);
  const replicaSets = backedUpSets(input).map(({ name, role, shardIndex }) => ({
    name,
    role,
    ...(shardIndex === null ? {} : { shardIndex }),
    ...(backup.spec.type !== 'logical' && {
      fileLayout: fileLayoutOf(componentOf(desired, { role, shardIndex })?.mongodConfig),
    }),
  }));
  const hosts = [
    ...new Set(state.members.flatMap(({ host, role }) => (role === 'router' ? [] : (host ?? [])))),
  ];
  const switched =
    state.balancerSet !== undefined && now - state.balancerSet.at < BALANCER_PROPAGATION
      ? state.balancerSet.on
      : null;
  const balancer = switched ?? workingRouter(input.all)?.database?.router?.balancer === 'full';
  const managedUsers = managedUsersOf(state);
  return {
    kind: 'backup',
    uid: backup.uid,
    name: backup.name,
    type: backup.spec.type,
    compression: backup.spec.compression ?? desired.backup?.compression ?? 's2',
    storage,
    profile: usesProfile(input, storage),
    provenance: {
      source: {
        uid: desired.uid,
        name: desired.name,
        type: desired.type,
        replicaSets,
        hosts,
        managedUsers,
        ...(desired.protection && { protection: desired.protection }),
      },
      prefix: state.backupPrefix,
      destination: storageOf(input, storage)?.location ?? '',
    },
    balancerWasOn: balancer && !isSnapshot(backup),
    ...snapshotTask(input, backup, state.balancer?.wasEnabled ?? balancer, oplogHosts(input)),
  };
}
