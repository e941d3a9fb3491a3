/** Creates Backup objects: for schedules, and as the base for the oplog or after a restore. */

import { hash } from '../../../../../base/rng.ts';
import { CLOCK_TOLERANCE } from '../../../../../base/uncertainTimes.ts';
import { formatMoment, HOUR, MINUTE, type Millis, SECOND } from '../../../../../base/units.ts';
import { isTakingSnapshot } from '../../../core/activity/backup.ts';
import { stable } from '../../../core/configInputs.ts';
import { hasEnded } from '../../../core/interpret.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { Desired, State } from '../../../core/types.ts';
import { nextCronRun } from '../../../core/windows.ts';
import { agentObstacle, inventoryOf, isResharding } from '../goals.ts';
import { configObstacle, storageObstacle } from '../pbm/config.ts';
import { isContinuous } from '../policy.ts';
import { databaseObstacle } from '../queue.ts';
import { isSnapshot, prefersSnapshots, SNAPSHOT_PATIENCE, snapshotWait } from '../snapshots/snapshots.ts';
import { backupState, withBackup } from '../state.ts';
import type { BackupStep, ScheduleState } from '../types.ts';
import {
  BASE_SCHEDULE,
  baseBackups,
  hasBase,
  storageNameOf,
  storageOf,
  unfinishedBackups,
  wasChecked,
} from './backups.ts';
import { isRenewalDue } from './renewal.ts';

/** The first base backup and three replacements. */
export const BASE_ATTEMPTS = 4;
const BASE_RETRY: Millis = MINUTE;
const LONGEST_RETRY: Millis = 4 * HOUR;
/** How long a base snapshot waits for a member that shows no sign of coming back. */
const DOWN_MEMBER_WAIT: Millis = 20 * SECOND;
/** PBM keeps showing an old slicing error, so one counts only when slicing has had this long to start. */
export const SLICING_START: Millis = 3 * MINUTE;

const scheduleSuffix = (uid: string, schedule: string): string =>
  `-${hash(`${uid}/${schedule}`).toString(36).slice(-4)}`;

/** The schedule that gave a Backup of the database this name; undefined for a backup on demand. */
export const scheduleOfName = ({ uid, backup }: Desired, name: string): string | undefined =>
  [BASE_SCHEDULE, ...(backup?.schedules ?? []).map((schedule) => schedule.name)].find(
    (schedule) => /-\d{8}-\d{6}-\w+$/.test(name) && name.endsWith(scheduleSuffix(uid, schedule)),
  );

/** A DNS label, the same for every attempt to create one run's Backup. */
function backupName({ desired }: PlannerInput, schedule: string, time: Millis): string {
  const stem = `${desired.name}-${schedule}`.replace(/[^a-z0-9]+/g, '-').slice(0, 42);
  const stamp = formatMoment(time).replace(/[-:Z]/g, '').replace('T', '-');
  return `${stem}-${stamp}${scheduleSuffix(desired.uid, schedule)}`;
}

const nextRun = (cron: string, now: Millis): Pick<ScheduleState, 'next' | 'plannedAt'> => ({
  next: nextCronRun(cron, now),
  plannedAt: now,
});

/** A run is skipped while the schedule's previous backup is unfinished. Runs missed during an outage become one. */
export function updateSchedules(input: PlannerInput): State {
  const { state, desired, now } = input;
  const schedules = (desired.backup?.schedules ?? []).map(({ name, cron }): ScheduleState => {
    const known = backupState(state).schedules.find((s) => s.name === name && s.cron === cron);
    if (known === undefined) return { name, cron, ...nextRun(cron, now), skipped: 0, since: now };
    // A run that was planned while the clock was ahead must not put off those before it.
    if ((known.plannedAt ?? 0) > now + CLOCK_TOLERANCE)
      return { ...known, ...nextRun(cron, now), since: Math.min(known.since ?? now, now) };
    if (known.next > now) return known.since === undefined ? { ...known, since: now } : known;
    const due = backupName(input, name, known.next);
    const overlaps = unfinishedBackups(input).some(
      (backup) => backup.spec.schedule === name && backup.name !== due,
    );
    return overlaps ? { ...known, ...nextRun(cron, now), skipped: known.skipped + 1 } : known;
  });
  return withBackup(state, { schedules });
}

export function withBackupCreated(state: State, schedule: string, now: Millis): State {
  const { base, schedules } = backupState(state);
  if (schedule === BASE_SCHEDULE)
    return withBackup(state, { base: base && { ...base, attempts: base.attempts + 1 } });
  return withBackup(state, {
    schedules: schedules.map((s) => (s.name === schedule ? { ...s, ...nextRun(s.cron, now) } : s)),
  });
}

/** A restore, another main storage, a new shard, another FCV and a gap in the oplog each need a new base. */
export function updateBase(input: PlannerInput): State {
  const { state, desired, now } = input;
  if (desired.backup === undefined) return withBackup(state, { base: null });
  const restoredAt = state.restore?.restoredAt ?? null;
  const timeline = stable([
    restoredAt,
    desired.backup.pitr,
    storageOf(input, desired.backup.storage)?.location ?? null,
    state.replicaSets.filter((set) => set.role !== 'shardServer' || set.registered).map(({ name }) => name),
    // A new shard reports the previous FCV for a while after it has joined.
    state.replicaSets.find(({ role }) => role !== 'shardServer')?.fcv ?? null,
    ...(isContinuous(input) ? ['continuous'] : []),
  ]);
  const { base } = backupState(state);
  if (base?.timeline !== timeline) return withBackup(state, { base: { timeline, since: now, attempts: 0 } });
  if (!hasBase(input)) return state;
  // The storage check may yet find the backup missing, and then it was a failed attempt. The oplog continues from it meanwhile.
  if (!baseBackups(input).some((backup) => wasChecked(input, backup)))
    return desired.backup.pitr ? withBackup(state, { coveredRestore: restoredAt }) : state;
  const since = hasOplogGap(input) ? now : base.since;
  return withBackup(state, { base: { timeline, since, attempts: 0 }, coveredRestore: restoredAt });
}

/** An automatic base backup has succeeded, and no storage check has found its files yet. */
export const awaitsBaseCheck = (input: PlannerInput): boolean =>
  hasBase(input) && (backupState(input.state).base?.attempts ?? 0) > 0;

function hasOplogGap(input: PlannerInput): boolean {
  const { applied, job } = backupState(input.state);
  const pitr = inventoryOf(input)?.pitr;
  if (isContinuous(input)) return false;
  if (applied?.config.pitr.enabled !== true || job !== null || input.now - applied.at < SLICING_START)
    return false;
  return pitr?.running === false && pitr.needsBase === true;
}

export function needsBase(input: PlannerInput): boolean {
  const { state, desired } = input;
  const restored = (state.restore?.restoredAt ?? null) !== backupState(state).coveredRestore;
  return desired.backup !== undefined && (desired.backup.pitr || restored) && !hasBase(input);
}

export function creationSteps(input: PlannerInput): readonly BackupStep[] {
  const { state, desired, now } = input;
  const policy = desired.backup;
  if (policy === undefined) return [];
  const scheduled = policy.schedules.flatMap(({ name, type, storage = policy.storage }): BackupStep[] => {
    const due = backupState(state).schedules.find((s) => s.name === name && s.next <= now);
    return due === undefined
      ? []
      : [{ kind: 'createBackup', name: backupName(input, name, due.next), schedule: name, type, storage }];
  });
  if (scheduled.length > 0 || !isBaseDue(input, policy.storage)) return scheduled;
  const type = baseType(input, policy.storage);
  if (type === null) return [];
  const name = backupName(input, BASE_SCHEDULE, now);
  return [
    {
      kind: 'createBackup',
      name,
      schedule: BASE_SCHEDULE,
      type,
      storage: policy.storage,
      ...(!needsBase(input) && { renewal: true }),
    },
  ];
}

/** A logical backup takes the place of a snapshot that keeps failing or cannot start. Null while it may yet start. */
function baseType(input: PlannerInput, storage: string): 'snapshot' | 'logical' | null {
  const { since = 0, attempts = 0 } = backupState(input.state).base ?? {};
  if (isContinuous(input)) return prefersSnapshots(input) ? 'snapshot' : null;
  if (!prefersSnapshots(input) || attempts >= BASE_ATTEMPTS / 2) return 'logical';
  if (snapshotWait(input, storage) === null) return 'snapshot';
  const anyDown = input.all.some((view) => view.facts === null || hasEnded(view));
  return input.now - since < (anyDown ? DOWN_MEMBER_WAIT : SNAPSHOT_PATIENCE) ? null : 'logical';
}

function isBaseDue(input: PlannerInput, storage: string): boolean {
  const { base, idleSince } = backupState(input.state);
  const renews = isRenewalDue(input);
  if (base === null || !(needsBase(input) || renews)) return false;
  // The backup would be inconsistent, and would use up an attempt.
  if (isResharding(input)) return false;
  // Only a snapshot can be the base of the archive, so the attempts never end.
  if (isContinuous(input))
    return (
      input.now >= idleSince + Math.min((2 ** base.attempts - 1) * BASE_RETRY, LONGEST_RETRY) &&
      !unfinishedBackups(input).some(
        (backup) => isSnapshot(backup) && storageNameOf(input, backup) === storage,
      ) &&
      (databaseObstacle(input, false) ?? storageObstacle(input, storage)) === null
    );
  if (base.attempts >= BASE_ATTEMPTS || input.now < idleSince + base.attempts * BASE_RETRY) return false;
  // A snapshot that waits for a member does not stand in for the base.
  const stuck = !isTakingSnapshot(input.state) && snapshotWait(input, storage) !== null;
  const coming = unfinishedBackups(input).filter((backup) => !(stuck && isSnapshot(backup)));
  if (coming.some((backup) => storageNameOf(input, backup) === storage)) return false;
  return (agentObstacle(input) ?? configObstacle(input, storage)) === null;
}
