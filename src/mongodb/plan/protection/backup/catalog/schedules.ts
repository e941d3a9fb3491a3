/** Creates Backup objects: for schedules, and as the base for the oplog or after a restore. */

import { isWaiting } from '../../../../../base/clock.ts';
import { hash } from '../../../../../base/rng.ts';
import { CLOCK_TOLERANCE } from '../../../../../base/uncertainTimes.ts';
import { DAY, formatMoment, HOUR, type Millis } from '../../../../../base/units.ts';
import { stable } from '../../../core/configInputs.ts';
import { hasIntactMembers } from '../../../core/damage.ts';
import type { StepOf } from '../../../core/decisions.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { Desired, State } from '../../../core/types.ts';
import { nextCronRun } from '../../../core/windows.ts';
import { isResharding } from '../agents.ts';
import { scheduleOn } from '../desired.ts';
import {
  baseRecordsOf,
  copiesOf,
  type Destination,
  destinationsOf,
  withBaseRecords,
} from '../destinations.ts';
import { oplogMethod, snapshotMethod } from '../methods.ts';
import { databaseObstacle } from '../queue.ts';
import { backedUpSets, backupState, isContinuous, withBackup } from '../state.ts';
import type { BackupRequest, BackupStep, BaseRecords, BaseState, ScheduleState } from '../types.ts';
import {
  BASE_SCHEDULE,
  backupsOf,
  baseBackups,
  goodBackups,
  hasArchive,
  hasBase,
  hasUnrepairedDamage,
  isCurrentCopy,
  needsBase,
  storageOf,
  unfinishedBackups,
  wasChecked,
  wasCompleted,
} from './backups.ts';
import { currentFailures } from './proofs.ts';
import { hasOtherIcu, rangeEndOf } from './ranges.ts';
import type { RangeEnd } from './restorePoints.ts';

const scheduleSuffix = (uid: string, schedule: string): string =>
  `-${hash(`${uid}/${schedule}`).toString(36).slice(-4)}`;

/** The schedule that gave a Backup of the database this name; undefined for a backup on demand. */
export function scheduleOfName(desired: Desired, name: string): string | undefined {
  const bases = [undefined, ...copiesOf({ desired })].map((copy) => scheduleOn(BASE_SCHEDULE, copy));
  return [...bases, ...(desired.backup?.schedules ?? []).map((schedule) => schedule.name)].find(
    (schedule) => /-\d{8}-\d{6}-\w+$/.test(name) && name.endsWith(scheduleSuffix(desired.uid, schedule)),
  );
}

/** A DNS label, the same for every attempt to create one run's Backup. */
export function backupName(
  { desired }: Pick<PlannerInput, 'desired'>,
  schedule: string,
  time: Millis,
): string {
  const stem = `${desired.name}-${schedule}`.replace(/[^a-z0-9]+/g, '-').slice(0, 42);
  const stamp = formatMoment(time).replace(/[-:Z]/g, '').replace('T', '-');
  return `${stem}-${stamp}${scheduleSuffix(desired.uid, schedule)}`;
}

export const nextRun = (cron: string, now: Millis): Pick<ScheduleState, 'next' | 'plannedAt'> => ({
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

export function withBackupCreated(state: State, step: StepOf<'createBackup'>, now: Millis): State {
  const { schedule, storage } = step;
  const copy = schedule === BASE_SCHEDULE ? undefined : storage;
  if (schedule !== scheduleOn(BASE_SCHEDULE, copy)) {
    const { schedules } = backupState(state);
    return withBackup(state, {
      schedules: schedules.map((s) =>
        s.name === schedule ? { ...s, ...nextRun(s.cron, now), ranAt: now, provingSince: undefined } : s,
      ),
    });
  }
  if (step.renewal) return withRenewal(state, now, copy);
  const { base } = baseRecordsOf(state, copy);
  return withBaseRecords(state, copy, { base: base && { ...base, attempts: base.attempts + 1 } });
}

/** Changes with a restore, another storage, a new shard and another FCV. Each of them needs a new base. */
const timelineOf = (input: Destination): string =>
  stable([
    input.state.restore?.restoredAt ?? null,
    input.desired.backup?.pitr,
    storageOf(input, input.desired.backup?.storage)?.location ?? null,
    backedUpSets(input).map(({ name }) => name),
    // A new shard reports the previous FCV for a while after it has joined.
    input.state.replicaSets.find(({ role }) => role !== 'shardServer')?.fcv ?? null,
    ...(isContinuous(input) ? ['continuous'] : []),
  ]);

/** `known` are the records of all destinations, so that a storage keeps its base when it becomes the main one or a copy. */
function nextBase(input: Destination, known: readonly (BaseState | null)[]): BaseState {
  const timeline = timelineOf(input);
  const { base } = backupState(input.state);
  if (base?.timeline !== timeline)
    return known.find((each) => each?.timeline === timeline) ?? { timeline, since: input.now, attempts: 0 };
  // The storage check may yet find the backup missing, and then it was a failed attempt. The oplog continues from it meanwhile.
  return baseBackups(input).some((backup) => wasChecked(input, backup)) ? { ...base, attempts: 0 } : base;
}

export function updateBase(input: PlannerInput): State {
  const { state, desired } = input;
  const { copies: earlier = {}, ...backup } = backupState(state);
  const known = [backup, ...Object.values(earlier)].map(({ base }) => base);
  const [main, ...copies] = destinationsOf(input);
  const base = desired.backup === undefined ? null : nextBase(main, known);
  const coversRestore =
    base?.timeline === backup.base?.timeline &&
    baseBackups(main).some((each) => desired.backup?.pitr || wasChecked(main, each));
  const records = copies.map((each) => [
    each.copy,
    { ...baseRecordsOf(state, each.copy), base: nextBase(each, known) },
  ]);
  return withBackup(copies.length === 0 && state.backup?.copies ? { ...state, backup } : state, {
    base,
    ...(coversRestore && { coveredRestore: state.restore?.restoredAt ?? null }),
    ...(copies.length > 0 && { copies: Object.fromEntries(records) }),
  });
}

export const creationSteps = (input: PlannerInput): readonly BackupStep[] =>
  destinationsOf(input).flatMap(creationOn);

function creationOn(input: Destination): readonly BackupStep[] {
  const { state, desired, now } = input;
  const policy = desired.backup;
  if (policy === undefined) return [];
  const scheduled = policy.schedules.flatMap(({ name, type, storage = policy.storage }): BackupStep[] => {
    const due = backupState(state).schedules.find((s) => s.name === name && s.next <= now);
    return due === undefined
      ? []
      : [{ kind: 'createBackup', name: backupName(input, name, due.next), schedule: name, type, storage }];
  });
  const type = scheduled.length === 0 ? dueBaseType(input, policy.storage) : null;
  if (type === null) return scheduled;
  const schedule = scheduleOn(BASE_SCHEDULE, input.copy);
  return [
    {
      kind: 'createBackup',
      name: backupName(input, schedule, now),
      schedule,
      type,
      storage: policy.storage,
      ...(!needsBase(input) && { renewal: true }),
    },
  ];
}

/** The type of the base backup to create now; null if none is due, or it could not start. */
function dueBaseType(input: PlannerInput, storage: string): BackupRequest['spec']['type'] | null {
  if (backupState(input.state).base === null || !(needsBase(input) || isRenewalDue(input))) return null;
  // The backup would be inconsistent, and would use up an attempt.
  if (isResharding(input)) return null;
  const method = snapshotMethod(input, storage);
  const obstacle = databaseObstacle(input, method) ?? method.storageObstacle(input, storage);
  return obstacle === null ? oplogMethod(input).nextBaseType(input, storage) : null;
}

/** A new base backup follows the end of a range or a damaged snapshot, less often each time that it recurs. */
const FIRST_DELAY: Millis = HOUR;
const MAX_DELAY: Millis = DAY;
/** Unlike a workload that ends ranges, damage is unlikely to hit the next backup too. It waits a minute instead of an hour. */
const DAMAGE_DELAY_SHARE = 1 / 60;

/** Why the oplog that is being saved continues no usable backup; empty if it does. */
function baseRangeEnd(input: PlannerInput): RangeEnd {
  if (input.desired.backup?.pitr !== true || !hasBase(input)) return {};
  const bases = baseBackups(input);
  const usable = bases.findLast(({ status }) => status.problem === undefined);
  return usable ? rangeEndOf(input, usable) : { rangeEndReason: bases.at(-1)?.status.problem?.message };
}

export const renewalReason = (input: PlannerInput): string | null =>
  baseRangeEnd(input).rangeEndReason ?? null;

/** Snapshots share their files, so after damage to one, the others of a recovery window cannot be relied on. */
function hasDamagedSnapshot(input: PlannerInput): boolean {
  const { storage } = input.desired.backup ?? {};
  if (storage === undefined || !isContinuous(input)) return false;
  const newest = backupsOf(input)
    .filter((backup) => hasArchive(backup) && isCurrentCopy(input, backup) && !backup.deleting)
    .findLast(({ status }) => wasCompleted(status) && status.storage === storage)?.status;
  if (newest === undefined) return false;
  const isDamaged = newest.problem !== undefined && newest.problem.reason !== 'Inconsistent';
  // A new snapshot of a replica set that has only damaged members would be suspect too.
  const isSuspect = newest.suspect !== undefined && hasIntactMembers(input.state);
  return isDamaged || isSuspect || newest.state === 'Missing' || hasUnrepairedDamage(input, storage);
}

function renewalAfter(state: State, renewal: BaseRecords['renewal'], delayShare: number): Millis {
  // The moves of a shard's removal do not recur, and a queued backup lets them go first.
  if (renewal === undefined || renewal.at < (state.lastMove?.at ?? 0)) return 0;
  return renewal.at + renewal.delay * delayShare;
}

export function nextRenewal(input: PlannerInput): Millis {
  const hasDamagedOplog =
    baseRangeEnd(input).rangeEndCode === 'SegmentLost' ||
    goodBackups(input).at(-1)?.status.proof?.cause === 'Oplog';
  const followsDamage = hasDamagedSnapshot(input) || hasDamagedOplog;
  return renewalAfter(input.state, backupState(input.state).renewal, followsDamage ? DAMAGE_DELAY_SHARE : 1);
}

/** The newest backup cannot be restored into this database, and a new one probably could. */
function needsReplacement(input: PlannerInput): boolean {
  const backups = goodBackups(input);
  const newest = backups.at(-1);
  if (newest === undefined || input.desired.backup?.pitr !== true) return false;
  const hasFailed = currentFailures(backups).includes(newest) && newest.status.proof?.cause !== 'Setup';
  return hasFailed || hasOtherIcu(input, newest);
}

export const isRenewalDue = (input: PlannerInput): boolean =>
  (renewalReason(input) !== null || hasDamagedSnapshot(input) || needsReplacement(input)) &&
  !isWaiting(nextRenewal(input), input.now, MAX_DELAY);

export function withRenewal(state: State, now: Millis, copy?: string): State {
  const { renewal } = baseRecordsOf(state, copy);
  const recurring = renewal !== undefined && now - renewalAfter(state, renewal, 1) < 6 * renewal.delay;
  return withBaseRecords(state, copy, {
    renewal: { at: now, delay: recurring ? Math.min(2 * renewal.delay, MAX_DELAY) : FIRST_DELAY },
  });
}
