/** Finds the problems that depend on the time, on measurements or on a destination's thresholds. Pure. */

import { belay } from '../../../base/commandLine.ts';
import { remembered } from '../../../base/memo.ts';
import { DAY, formatLimit, formatMoment, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import type { AlertType } from '../../../model/kinds/alertTypes.ts';
import { isMemberProblem } from '../../../model/kinds/health.ts';
import { isBeforeCutover } from '../../../model/kinds/migration.ts';
import type { MemberStatus } from '../../../model/kinds/mongodbStatus.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import { parseDuration } from '../../../model/schema/quantity.ts';
import { CERTIFICATE_RENEWAL, SPACE_WARNING } from '../../../mongodb/plan/core/limits.ts';
import { nextCronRun } from '../../../mongodb/plan/core/windows.ts';
import { desiredBackup } from '../../../mongodb/plan/protection/backup/desired.ts';
import type { AlertRemedy } from '../../../protocol/notifications.ts';
import { archiveGaps } from '../../core/archiveHealth.ts';
import { type StoredSchedule, scheduleCommand, schedulesProblem } from '../state/schedule.ts';
import {
  backUp,
  conditionOf,
  type Database,
  describe,
  isRestoring,
  remedy,
  type ServerProblem,
} from './database.ts';
import {
  AGENT_CERTIFICATE_WARNING,
  GAP_REPORTED_FOR,
  OPLOG_FULL,
  OVERDUE_AFTER,
  RECOVERY_MARGIN,
  RUNNING_OVERDUE_AFTER,
} from './limits.ts';
import type { MemberMeasurement } from './measurements.ts';

/** An alert type in place of a problem is undecided. */
export type CheckResults = readonly (ServerProblem | AlertType)[];
type Check = (database: Database) => CheckResults;

export const databaseProblems: Check = (database) =>
  [backupOverdue, rangeEnded, drills, earlyDiskWarning, replicationLag, oplogWindow].flatMap((check) =>
    check(database),
  );

// ── replication ────────────────────────────────────────────────────────────────────────────────────────────────────

const hasData = ({ role, arbiter, state, stage }: MemberStatus): boolean =>
  role !== 'router' && !arbiter && state !== 'ARBITER' && stage !== 'planned' && stage !== 'removing';

/** Null if it is unknown, or if a snapshot, a restart or a maintenance lock explains it. */
function excessLag({ status }: Database, member: MemberStatus): Millis | null {
  const { name, state, lagMillis, secondaryDelaySecs = 0, maintenance } = member;
  if (state === 'PRIMARY') return 0;
  const explained = status.health?.problems.some(
    (problem) => problem.expected && isMemberProblem(problem) && problem.members.includes(name),
  );
  if (state !== 'SECONDARY' || lagMillis === undefined || maintenance || explained) return null;
  return lagMillis - secondaryDelaySecs * SECOND;
}

const replicationLag: Check = (database) => {
  const { replicationLag: limit } = database.limits;
  if (limit === null) return [];
  if (isRestoring(database)) return ['ReplicationLag'];
  const lags = database.status.members
    .filter(hasData)
    .map((member) => ({ member, lag: excessLag(database, member) }));
  const behind = lags.filter(({ lag }) => lag !== null && lag > limit);
  if (behind.length === 0)
    return lags.some(({ lag }) => lag === null || lag * RECOVERY_MARGIN > limit) ? ['ReplicationLag'] : [];
  const each = behind.map(({ member, lag }) => {
    const beyond = member.secondaryDelaySecs ? ' beyond its delay' : '';
    return `${member.name} lags by ${formatLimit(lag ?? 0)}${beyond}`;
  });
  const message = `${each.join(', ')}; the threshold is ${formatLimit(limit)}`;
  const remedies = [describe(database, "check the member's disk, CPU and network, and the write load")];
  return behind.map(({ member }) => ({
    code: 'ReplicationLag',
    subject: member.name,
    message,
    remedies,
  }));
};

/** The time that the oplog covers once it is full: infinite until it nearly is, and null if unknown. */
function fullWindow(measurement: MemberMeasurement | undefined): Millis | null {
  const { oplogSeconds = null, oplogUsedRatio = null } = measurement ?? {};
  if (oplogSeconds === null || oplogUsedRatio === null) return null;
  if (oplogUsedRatio <= OPLOG_FULL) return Number.POSITIVE_INFINITY;
  return (oplogSeconds * SECOND) / Math.min(1, oplogUsedRatio);
}

const oplogWindow: Check = (database) => {
  const { object, status, limits, measured } = database;
  const { oplogWindow: limit } = limits;
  if (limit === null) return [];
  // Behind a stalled commit point, the oplog outgrows its size. A larger one would not help, and needs the disk that is filling.
  if (isRestoring(database) || status.health?.writes === 'Stalled') return ['OplogWindowShort'];
  const windows = status.members
    .filter(hasData)
    .map((member) => ({ member, window: fullWindow(measured?.get(member.name)) }));
  const short = windows.filter(({ window }) => window !== null && window < limit);
  if (short.length === 0)
    return windows.some(({ window }) => window === null || window < limit * RECOVERY_MARGIN)
      ? ['OplogWindowShort']
      : [];
  const sets = [...Map.groupBy(short, ({ member }) => member.replicaSet ?? object.metadata.name)];
  const each = sets.map(([name, members]) => {
    const seconds = Math.min(...members.map(({ member }) => measured?.get(member.name)?.oplogSeconds ?? 0));
    return `the oplog of ${name} covers only ${formatLimit(seconds * SECOND)}`;
  });
  const message = `${each.join(', ')}; a member that is down for longer needs an initial sync; the threshold is ${formatLimit(limit)}`;
  const advice = isWatched(object)
    ? 'enlarge the oplog of each member with replSetResizeOplog'
    : 'raise replication.oplogSizeMB in additionalMongodConfig, which needs no restart';
  const remedies = [remedy(advice), describe(database)];
  return sets.map(([subject]) => ({ code: 'OplogWindowShort', subject, message, remedies }));
};

// ── backups and drills ─────────────────────────────────────────────────────────────────────────────────────────────

/** Read from the ranges, because a new snapshot can end the condition within seconds. A segment can be lost at any age. */
const rangeEnded: Check = (database) => {
  if (isRestoring(database)) return ['RestorableRangeEnded'];
  return archiveGaps(database.status)
    .filter(
      ({ endCode, resumedAt }) =>
        resumedAt === undefined ||
        endCode === 'SegmentLost' ||
        database.now < Date.parse(resumedAt) + GAP_REPORTED_FOR,
    )
    .map(({ to, resumedAt = 'the next snapshot', endReason }) => ({
      code: 'RestorableRangeEnded',
      subject: to,
      message: `the times between ${to} and ${resumedAt} cannot be restored: ${endReason}`,
      remedies: [describe(database, 'see the restorable ranges and the events')],
    }));
};

const rememberedRun = remembered(20_000, (text) => {
  const [cron = '', minute] = text.split('|');
  return nextCronRun(cron, Number(minute) * MINUTE);
});
const runAfter = (cron: string, time: string): Millis =>
  rememberedRun(`${cron}|${Math.floor(Date.parse(time) / MINUTE)}`);

const backupOverdue: Check = (database) => {
  const { object, status, now } = database;
  const { spec } = object;
  const { backup } = desiredBackup(spec, object.metadata.name);
  const last = status.backup?.lastSuccessful?.restoreTo;
  const from = last ?? conditionOf(database, 'BackupReady')?.lastTransitionTime;
  if (backup === undefined || from === undefined || isBeforeCutover(status)) return [];
  // The runs that a migration has held back are due at its cutover.
  const earliest = Date.parse(status.migration?.cutoverAt ?? '') || 0;
  const [first] = backup.schedules
    .map(({ name, cron }) => {
      const own = status.backup?.schedules?.find((schedule) => schedule.name === name);
      const { since = from, lastSuccessful = since } = own ?? {};
      const due = Math.min(
        runAfter(cron, from),
        Math.max(runAfter(cron, since), runAfter(cron, lastSuccessful)),
      );
      return {
        name,
        // A run of an automatic schedule may prove the oplog in place of a snapshot.
        due: Math.max(due, earliest, own?.provenUntil === undefined ? 0 : runAfter(cron, own.provenUntil)),
        good: own?.since === undefined ? last : own.lastSuccessful,
      };
    })
    .sort((a, b) => a.due - b.due);
  if (first === undefined || now < first.due + database.limits.backupOverdue) return [];
  const { name, due, good } = first;
  if (status.backup?.running !== undefined && now < due + RUNNING_OVERDUE_AFTER) return ['BackupOverdue'];
  const message = `a backup was due at ${formatMoment(due)} for schedule ${name}; ${good === undefined ? 'it has no usable backup' : `its last good one has data as of ${good}`}`;
  return [{ code: 'BackupOverdue', message, remedies: backUp(database) }];
};

const drills: Check = (database) => {
  const { object, status, now } = database;
  const { spec } = object;
  const { lastFailed, lastProven, cron, next } = status.drills ?? {};
  if (spec.backup?.enabled !== true) return [];
  const remedies = (): readonly AlertRemedy[] => [
    describe(database, 'find the cause in the events'),
    remedy(
      'then run a drill',
      spec.kubernetes === undefined
        ? belay(object.metadata.namespace, 'backup', 'drill', object.metadata.name)
        : null,
    ),
  ];
  if (lastFailed !== undefined) {
    const message = `drill ${lastFailed.name} failed: ${lastFailed.message}`;
    return [{ code: 'DrillFailed', subject: lastFailed.name, message, remedies: remedies() }];
  }
  if (cron === undefined || next === undefined) return [];
  const due = Math.min(Date.parse(next), lastProven === undefined ? now : runAfter(cron, lastProven.at));
  const limit = parseDuration(spec.backup.drill?.timeLimit ?? '0s');
  // A drill without a deadline has a day, or until the next one is due.
  const end = limit.ok ? due + limit.value : Math.max(due + DAY, runAfter(cron, formatMoment(due)));
  if (now < end + OVERDUE_AFTER) return [];
  const message = `a restore drill was due at ${formatMoment(due)} and has not finished`;
  return [{ code: 'DrillOverdue', message, remedies: remedies() }];
};

// ── disks and certificates ─────────────────────────────────────────────────────────────────────────────────────────

/** For a threshold above that of the DiskSpace condition. */
const earlyDiskWarning: Check = (database) => {
  const { status, limits, measured } = database;
  if (limits.diskFreeRatio <= SPACE_WARNING) return [];
  if (conditionOf(database, 'DiskSpace')?.status === 'False') return [];
  if (measured === undefined) return ['DiskSpaceLow'];
  const disks = status.members.flatMap(({ name }) => {
    const free = measured.get(name)?.diskFreeRatio ?? null;
    return free === null ? [] : { name, free };
  });
  const low = disks.filter(({ free }) => free < limits.diskFreeRatio);
  // One percentage point, because a margin in proportion could exceed the whole disk.
  if (low.length === 0)
    return disks.some(({ free }) => free < limits.diskFreeRatio + 0.01) ? ['DiskSpaceLow'] : [];
  const each = low.map(({ name, free }) => `the volume of ${name} has ${Math.floor(free * 100)} % free`);
  const message = `${each.join(', ')}; the threshold is ${Math.round(limits.diskFreeRatio * 100)} %`;
  const remedies = [describe(database, 'free or add disk space, or move the member')];
  return [{ code: 'DiskBelowThreshold', message, remedies }];
};

function expiring(what: string, notAfter: Millis, now: Millis, advice: AlertRemedy): ServerProblem {
  const [reason, verb] = notAfter <= now ? ['Expired', 'expired'] : ['ExpiresSoon', 'expires'];
  const message = `${what} ${verb} at ${formatMoment(notAfter)}`;
  return { code: 'OwnCertificateExpiring', message, remedies: [advice], details: { reason } };
}

/** `notAfter` is undefined if the agent has not reported to this control plane. */
export function hostProblems(name: string, notAfter: Millis | undefined, now: Millis): CheckResults {
  if (notAfter === undefined) return ['CertificateExpiring'];
  if (notAfter - now >= AGENT_CERTIFICATE_WARNING) return [];
  const advice = "an agent renews its certificate while it is connected; read the agent's log";
  const describeHost = belay(null, 'describe', 'host', name);
  return [expiring("the agent's certificate", notAfter, now, remedy(advice, describeHost))];
}

export function controlPlaneProblems(
  caNotAfter: Millis,
  schedule: StoredSchedule | null,
  now: Millis,
  copies: readonly StoredSchedule[] = [],
): CheckResults {
  const problems: ServerProblem[] = [];
  if (caNotAfter - now < CERTIFICATE_RENEWAL)
    problems.push(
      expiring('the control-plane CA', caNotAfter, now, remedy('rotate it', belay(null, 'rotate', 'ca'))),
    );
  const message = schedule && schedulesProblem(schedule, copies, now);
  if (schedule !== null && message) {
    const remedies = [remedy('correct the cause, and take a backup', scheduleCommand(schedule.spec))];
    problems.push({ code: 'StateBackupFailing', message, remedies });
  }
  return problems;
}
