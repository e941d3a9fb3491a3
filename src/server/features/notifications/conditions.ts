/** The problems worth a notification, read from the stored status and the agents' measurements. Pure. */

import { belay } from '../../../base/commandLine.ts';
import { remembered } from '../../../base/memo.ts';
import { DAY, formatLimit, formatMoment, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { isProblem } from '../../../model/display/summary.ts';
import type { Condition, MongoDBSpec, MongoDBStatus } from '../../../model/index.ts';
import { ALERT_TYPES, type AlertType } from '../../../model/kinds/alertTypes.ts';
import { clockSkewText } from '../../../model/kinds/clockSkew.ts';
import { type HealthProblem, isMemberProblem, isOutage, isWritable } from '../../../model/kinds/health.ts';
import type { MemberStatus } from '../../../model/kinds/mongodbStatus.ts';
import { risksOf } from '../../../model/kinds/risk.ts';
import { selftestOf } from '../../../model/kinds/selftest.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import { kubectl } from '../../../model/remedies/kubectl.ts';
import type { RemedyScope } from '../../../model/remedies/remedy.ts';
import { parseDuration } from '../../../model/schema/quantity.ts';
import { CERTIFICATE_RENEWAL, SPACE_WARNING } from '../../../mongodb/plan/core/limits.ts';
import { backUpText, scopeOf } from '../../../mongodb/plan/core/remedyScope.ts';
import { nextCronRun } from '../../../mongodb/plan/core/windows.ts';
import { desiredBackup } from '../../../mongodb/plan/protection/backup/desired.ts';
import { isScratchDatabase } from '../../../mongodb/plan/protection/drill/summary.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import { isFillingWarning } from '../../../mongodb/plan/status/diskReport.ts';
import { knownStatus } from '../../../mongodb/plan/status/status.ts';
import type { Alert, AlertRemedy } from '../../../protocol/notifications.ts';
import { archiveGaps, isOplogRunningOut } from '../../core/archiveHealth.ts';
import {
  AGENT_CERTIFICATE_WARNING,
  BACKUP_FAULT_AFTER,
  BACKUP_NOT_READY_AFTER,
  CERTIFICATE_AFTER,
  FIRE_AFTER,
  GAP_REPORTED_FOR,
  OPLOG_FULL,
  OVERDUE_AFTER,
  RECOVERY_MARGIN,
  RISK_AFTER,
  RUNNING_OVERDUE_AFTER,
} from './limits.ts';
import { DEFAULT_LIMITS, type Limits } from './settings.ts';
import { detailsOf } from './text.ts';

export interface Finding {
  readonly type: AlertType;
  /** A new cause of a reported problem, such as a second failed member, is reported too. */
  readonly cause: string;
  /** How long it must last. With 0 it is reported even if it has already ended. */
  readonly after: Millis;
  /** When it began, if the status says so. */
  readonly since?: Millis;
  /** Occurrences that are too short for an alert add up. */
  readonly cumulative?: boolean;
  readonly details?: Pick<Alert, 'cause' | 'impact'>;
  readonly message: string;
  readonly remedies: readonly AlertRemedy[];
}

export interface Findings {
  readonly found: readonly Finding[];
  /** Expected or unknown at present: these neither fire nor resolve. */
  readonly undecided: readonly AlertType[];
}

export const NOTHING: Findings = { found: [], undecided: [] };
export const UNKNOWN: Findings = { found: [], undecided: ALERT_TYPES };

/** Null if unknown. */
export interface MemberMeasurement {
  readonly oplogSeconds: number | null;
  readonly oplogUsedRatio: number | null;
  readonly diskFreeRatio: number | null;
}

/** By member name. */
export type Measured = ReadonlyMap<string, MemberMeasurement>;

interface Database {
  readonly object: StoredObject<'MongoDB'>;
  readonly spec: MongoDBSpec;
  readonly status: MongoDBStatus;
  readonly now: Millis;
  readonly limits: Limits;
  readonly measured: Measured | undefined;
}

/** A type alone is undecided. */
type Rule = (database: Database) => readonly (Finding | AlertType)[];

export function databaseFindings(
  object: StoredObject<'MongoDB'>,
  now: Millis,
  limits: Limits = DEFAULT_LIMITS,
  measured?: Measured,
): Findings {
  const status = knownStatus(object.status);
  // A drill reports the failure of its scratch database as its own.
  if (status === null || isScratchDatabase(object.metadata.annotations)) return NOTHING;
  if (selftestOf(object.spec) !== undefined) return NOTHING;
  const database = { object, spec: object.spec, status, now, limits, measured };
  const rules: readonly Rule[] =
    status.phase === 'Suspended'
      ? [dataAtRisk, dataMissing, archiveBehind]
      : status.phase === 'Deleting'
        ? [blocked, () => UNKNOWN.undecided.filter((type) => type !== 'Blocked')]
        : [
            degraded,
            notWritable,
            blocked,
            backupFailing,
            backupOverdue,
            archiveBehind,
            rangeEnded,
            clockSkew,
            drills,
            diskSpace,
            diskFilling,
            certificate,
            dataAtRisk,
            dataMissing,
            replicationLag,
            oplogWindow,
          ];
  const results = rules.flatMap((rule) => rule(database));
  if (results.length === 0) return NOTHING;
  return {
    found: results.filter((result) => typeof result !== 'string'),
    undecided: results.filter((result) => typeof result === 'string'),
  };
}

const conditionOf = ({ status }: Database, type: string): Condition | undefined =>
  status.conditions.find((condition) => condition.type === type);

const fromCondition = (type: AlertType, after: Millis, condition: Condition): Omit<Finding, 'remedies'> => ({
  type,
  after,
  cause: condition.reason,
  since: Date.parse(condition.lastTransitionTime),
  message: condition.message,
});

// ── remedies ───────────────────────────────────────────────────────────────────────────────────────────────────────

const desiredOf = ({ object, spec }: Database): ReturnType<typeof desiredFrom> =>
  desiredFrom({ metadata: object.metadata, spec });

const scope = (database: Database): RemedyScope => scopeOf(desiredOf(database));

const remedy = (description: string, command: string | null): AlertRemedy => ({
  description,
  ...(command === null ? {} : { command }),
  losesData: false,
});

function describe(database: Database, description = 'see the conditions and events'): AlertRemedy {
  const { namespace, name, kubernetesNamespace } = scope(database);
  return remedy(
    description,
    kubernetesNamespace === undefined
      ? belay(namespace, 'describe', 'mongodb', name)
      : kubectl(kubernetesNamespace, 'describe', 'mongodb', name),
  );
}

/** The remedies for blocks and faults, or for one condition. */
function statusRemedies(database: Database, condition?: string): readonly AlertRemedy[] {
  const remedies = (database.status.remedies ?? []).filter(({ source }) => source === condition);
  const known = remedies.map(({ description, command = null, losesData }) => ({
    ...remedy(description, command),
    losesData,
  }));
  return known.some(({ command }) => command !== undefined) ? known : [...known, describe(database)];
}

// ── health ─────────────────────────────────────────────────────────────────────────────────────────────────────────

/** The agent may restart the process before a minute has passed. */
const CRASHES: readonly HealthProblem['cause'][] = [
  'ProcessExited',
  'OutOfMemory',
  'DataDamaged',
  'DiskFull',
];

const degraded: Rule = (database) => {
  const { health, members, message = '' } = database.status;
  if (health === undefined || health.state === 'Inactive') return ['Degraded'];
  const found = health.problems
    .filter((problem) => !problem.expected && !isOutage(problem))
    .flatMap((problem) => {
      const after = CRASHES.includes(problem.cause) ? 0 : database.limits.degradedFor;
      const causes = isMemberProblem(problem)
        ? problem.members
        : [conditionOf(database, 'Ready')?.reason ?? problem.cause];
      return causes.map(
        (cause): Finding => ({
          type: 'Degraded',
          cause,
          after,
          cumulative: after > 0,
          details: detailsOf(database.status),
          message,
          remedies: statusRemedies(database),
        }),
      );
    });
  const recovered = health.problems.length === 0 && members.every((member) => member.health === 'healthy');
  return recovered ? [] : [...found, 'Degraded'];
};

/** A maintenance lock or a restore explains an outage. A restart by Belay does not, once it has lasted a minute. */
const notWritable: Rule = (database) => {
  const { health, message = '' } = database.status;
  if (health === undefined) return ['NotWritable'];
  const restoring = isRestoring(database);
  const found = health.problems
    .filter(
      (problem) => isOutage(problem) && !(problem.expected && (restoring || problem.lock !== undefined)),
    )
    .map(
      ({ replicaSet: cause = 'routers', expected }): Finding => ({
        type: 'NotWritable',
        cause,
        after: FIRE_AFTER,
        cumulative: !expected,
        details: detailsOf(database.status),
        message,
        remedies: statusRemedies(database),
      }),
    );
  return isWritable(health) && !restoring ? [] : [...found, 'NotWritable'];
};

const blocked: Rule = (database) => {
  const condition = conditionOf(database, 'Blocked');
  const { health, blocks = [], members } = database.status;
  // A member that does not report cannot show that its block has ended.
  if (condition?.status !== 'True')
    return members.some((member) => member.health === 'unknown') ? ['Blocked'] : [];
  const locked = health?.problems.filter(({ lock }) => lock !== undefined) ?? [];
  const isLocked = (name: string): boolean => locked.some((problem) => problem.members.includes(name));
  const explained = blocks.every(({ replicaSet, members: names }) =>
    replicaSet === undefined
      ? names.length > 0 && names.every(isLocked)
      : locked.some((problem) => problem.replicaSet === replicaSet),
  );
  if (blocks.length > 0 && explained) return ['Blocked'];
  return [{ ...fromCondition('Blocked', FIRE_AFTER, condition), remedies: statusRemedies(database) }];
};

// ── replication ────────────────────────────────────────────────────────────────────────────────────────────────────

const hasData = ({ role, arbiter, state, stage }: MemberStatus): boolean =>
  role !== 'router' && !arbiter && state !== 'ARBITER' && stage !== 'planned' && stage !== 'removing';

const isRestoring = ({ status }: Database): boolean =>
  status.health?.problems.some(({ cause }) => cause === 'Restoring') === true;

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

const replicationLag: Rule = (database) => {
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
    type: 'ReplicationLag',
    cause: member.name,
    after: FIRE_AFTER,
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

const oplogWindow: Rule = (database) => {
  const { object, status, limits, measured } = database;
  const { oplogWindow: limit } = limits;
  if (limit === null) return [];
  if (isRestoring(database)) return ['OplogWindowShort'];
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
  const remedies = [remedy(advice, null), describe(database)];
  return sets.map(([cause]) => ({ type: 'OplogWindowShort', cause, after: FIRE_AFTER, message, remedies }));
};

// ── backups and drills ─────────────────────────────────────────────────────────────────────────────────────────────

const backUp = (database: Database): readonly AlertRemedy[] => [
  describe(database, 'find the cause in the BackupReady condition and the events'),
  remedy(
    'then take a backup',
    backUpText(
      desiredOf(database),
      database.status.backup?.lastSnapshot !== undefined ||
        database.spec.backup?.schedules.some(({ type }) => type === 'snapshot'),
    ),
  ),
];

const backupFailing: Rule = (database) => {
  const condition = conditionOf(database, 'BackupReady');
  if (condition?.status !== 'False' || condition.reason === 'NotConfigured') return [];
  const { reason } = condition;
  const inMaintenance = database.status.members.some(({ maintenance }) => maintenance !== undefined);
  if (
    !isProblem(condition) ||
    reason === 'NoPrimary' ||
    reason.startsWith('Archive') ||
    (inMaintenance && /^(Agent|Starting|Pitr|SnapshotWaiting)/.test(reason))
  )
    return ['BackupFailing'];
  const after = reason.startsWith('LastBackup')
    ? 0
    : /^(Starting|WaitingForBase|PitrRangeEnded|Paused)$/.test(reason)
      ? BACKUP_NOT_READY_AFTER
      : BACKUP_FAULT_AFTER;
  // One cause, so that a reason that keeps changing does not restart the timer.
  const cause = after === 0 ? reason : 'NotReady';
  return [{ type: 'BackupFailing', cause, after, message: condition.message, remedies: backUp(database) }];
};

/** How long each problem lasts before its alert. A late upload has already lasted for six intervals and a minute. */
const ARCHIVE_ALERT_AFTER: Readonly<Record<string, Millis>> = {
  LastUploadFailed: 0,
  UploadLate: FIRE_AFTER / 2,
  UploadFailing: FIRE_AFTER,
  StorageFailing: 2 * FIRE_AFTER,
  Starting: 2 * FIRE_AFTER,
  NoBase: 2 * FIRE_AFTER,
};

const archiveBehind: Rule = (database) => {
  const { status } = database;
  const condition = conditionOf(database, 'BackupReady');
  if (condition === undefined || status.backup?.archive === undefined) return [];
  const finding = { cause: '', remedies: statusRemedies(database, condition.type) };
  if (isOplogRunningOut(status))
    return [
      { ...finding, type: 'ArchiveOplogRunningOut', after: 0, message: condition.message },
      'ArchiveBehind',
    ];
  const { problem } = status.backup.archive;
  if (problem === undefined) return isRestoring(database) ? ['ArchiveBehind', 'ArchiveOplogRunningOut'] : [];
  const message = problem.reason === 'NoBase' ? `${problem.message}: ${condition.message}` : problem.message;
  return [{ ...finding, type: 'ArchiveBehind', after: ARCHIVE_ALERT_AFTER[problem.reason] ?? 0, message }];
};

/** Read from the ranges, because a new snapshot can end the condition within seconds. A segment can be lost at any age. */
const rangeEnded: Rule = (database) => {
  if (isRestoring(database)) return ['RestorableRangeEnded'];
  return archiveGaps(database.status)
    .filter(
      ({ endCode, resumedAt }) =>
        resumedAt === undefined ||
        endCode === 'SegmentLost' ||
        database.now < Date.parse(resumedAt) + GAP_REPORTED_FOR,
    )
    .map(({ to, resumedAt = 'the next snapshot', endReason }) => ({
      type: 'RestorableRangeEnded',
      cause: to,
      after: 0,
      message: `the times between ${to} and ${resumedAt} cannot be restored: ${endReason}`,
      remedies: [describe(database, 'see the restorable ranges and the events')],
    }));
};

const clockSkew: Rule = (database) => {
  const { clockSkew: period, archive } = database.status.backup ?? {};
  if (period === undefined) return [];
  const message = clockSkewText(period, archive !== undefined);
  const remedies = [describe(database, 'see the restorable ranges')];
  return [{ type: 'ClockSkew', cause: '', after: 0, message, remedies }];
};

const rememberedRun = remembered(20_000, (text) => {
  const [cron = '', minute] = text.split('|');
  return nextCronRun(cron, Number(minute) * MINUTE);
});
const runAfter = (cron: string, time: string): Millis =>
  rememberedRun(`${cron}|${Math.floor(Date.parse(time) / MINUTE)}`);

const backupOverdue: Rule = (database) => {
  const { object, spec, status, now } = database;
  const { backup } = desiredBackup(spec, object.metadata.name);
  const last = status.backup?.lastSuccessful?.restoreTo;
  const from = last ?? conditionOf(database, 'BackupReady')?.lastTransitionTime;
  if (backup === undefined || from === undefined) return [];
  const [first] = backup.schedules
    .map(({ name, cron }) => {
      const own = status.backup?.schedules?.find((schedule) => schedule.name === name);
      const { since = from, lastSuccessful = since } = own ?? {};
      const due = Math.min(
        runAfter(cron, from),
        Math.max(runAfter(cron, since), runAfter(cron, lastSuccessful)),
      );
      return { name, due, good: own?.since === undefined ? last : own.lastSuccessful };
    })
    .sort((a, b) => a.due - b.due);
  if (first === undefined || now < first.due + database.limits.backupOverdue) return [];
  const { name, due, good } = first;
  if (status.backup?.running !== undefined && now < due + RUNNING_OVERDUE_AFTER) return ['BackupOverdue'];
  const message = `a backup was due at ${formatMoment(due)} for schedule ${name}; ${good === undefined ? 'it has no usable backup' : `its last good one has data as of ${good}`}`;
  return [{ type: 'BackupOverdue', cause: '', after: FIRE_AFTER, message, remedies: backUp(database) }];
};

const drills: Rule = (database) => {
  const { object, spec, status, now } = database;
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
    return [{ type: 'DrillFailed', cause: lastFailed.name, after: 0, message, remedies: remedies() }];
  }
  if (cron === undefined || next === undefined) return [];
  const due = Math.min(Date.parse(next), lastProven === undefined ? now : runAfter(cron, lastProven.at));
  const limit = parseDuration(spec.backup.drill?.timeLimit ?? '0s');
  // A drill without a deadline has a day, or until the next one is due.
  const end = limit.ok ? due + limit.value : Math.max(due + DAY, runAfter(cron, formatMoment(due)));
  if (now < end + OVERDUE_AFTER) return [];
  const message = `a restore drill was due at ${formatMoment(due)} and has not finished`;
  return [{ type: 'DrillOverdue', cause: '', after: FIRE_AFTER, message, remedies: remedies() }];
};

// ── disks and certificates ─────────────────────────────────────────────────────────────────────────────────────────

const FREE_SPACE = 'free or add disk space, or move the member';

/** For a threshold above that of the DiskSpace condition. */
const earlyDiskWarning: Rule = (database) => {
  const { status, limits, measured } = database;
  if (limits.diskFreeRatio <= SPACE_WARNING) return [];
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
  const remedies = [describe(database, FREE_SPACE)];
  return [{ type: 'DiskSpaceLow', cause: 'BelowThreshold', after: FIRE_AFTER, message, remedies }];
};

const diskSpace: Rule = (database) => {
  const condition = conditionOf(database, 'DiskSpace');
  const { members, remedies = [] } = database.status;
  if (condition?.status !== 'False')
    return [
      ...earlyDiskWarning(database),
      ...(members.some(({ health }) => health === 'unknown') ? (['DiskSpaceLow'] as const) : []),
    ];
  const finding = fromCondition('DiskSpaceLow', FIRE_AFTER, condition);
  return remedies.some(({ reason }) => reason === 'DiskFull')
    ? [{ ...finding, cause: 'DiskFull', remedies: statusRemedies(database) }]
    : [{ ...finding, remedies: [describe(database, FREE_SPACE)] }];
};

const diskFilling: Rule = (database) => {
  const message = database.status.warnings?.find(isFillingWarning);
  if (message === undefined) return [];
  const remedies = [describe(database, 'see what releases the space')];
  return [{ type: 'DiskFilling', cause: 'Growth', after: FIRE_AFTER, message, remedies }];
};

const dataAtRisk: Rule = ({ object }) => {
  const risks = risksOf(object.metadata.annotations);
  const message = risks.map((risk) => risk.message).join('; ');
  const remedies = risks
    .flatMap((risk) => risk.remedies.map(({ action: _, ...rest }) => rest))
    .toSorted((a, b) => Number(a.losesData) - Number(b.losesData));
  return risks.map(({ object: cause }) => ({
    type: 'DataAtRisk',
    cause,
    after: RISK_AFTER,
    message,
    remedies,
  }));
};

const dataMissing: Rule = (database) => {
  const condition = conditionOf(database, 'DataMissing');
  return condition === undefined
    ? []
    : [{ ...fromCondition('DataMissing', 0, condition), remedies: statusRemedies(database, condition.type) }];
};

const certificate: Rule = (database) => {
  const condition = conditionOf(database, 'TLSCertificate');
  if (condition?.status !== 'False') return condition?.status === 'Unknown' ? ['CertificateExpiring'] : [];
  const after = condition.reason === 'Expired' ? FIRE_AFTER : CERTIFICATE_AFTER;
  const advice =
    desiredOf(database).suppliedCertificates === undefined
      ? 'see what holds up the renewal'
      : 'renew the certificate and update its Secret';
  const rotates = database.status.remedies?.some(({ action }) => action === 'RotateCA');
  const remedies = rotates ? statusRemedies(database, condition.type) : [describe(database, advice)];
  return [{ ...fromCondition('CertificateExpiring', after, condition), remedies }];
};

function expiring(what: string, notAfter: Millis, now: Millis, advice: AlertRemedy): Findings {
  const [cause, verb] = notAfter <= now ? ['Expired', 'expired'] : ['ExpiresSoon', 'expires'];
  const message = `${what} ${verb} at ${formatMoment(notAfter)}`;
  return {
    found: [{ type: 'CertificateExpiring', cause, after: FIRE_AFTER, message, remedies: [advice] }],
    undecided: [],
  };
}

/** `notAfter` is undefined if the agent has not reported to this control plane. */
export function hostFindings(name: string, notAfter: Millis | undefined, now: Millis): Findings {
  if (notAfter === undefined) return { found: [], undecided: ['CertificateExpiring'] };
  if (notAfter - now >= AGENT_CERTIFICATE_WARNING) return NOTHING;
  const advice = "an agent renews its certificate while it is connected; read the agent's log";
  return expiring(
    "the agent's certificate",
    notAfter,
    now,
    remedy(advice, belay(null, 'describe', 'host', name)),
  );
}

export const controlPlaneFindings = (caNotAfter: Millis, now: Millis): Findings =>
  caNotAfter - now >= CERTIFICATE_RENEWAL
    ? NOTHING
    : expiring('the control-plane CA', caNotAfter, now, remedy('rotate it', belay(null, 'rotate', 'ca')));
