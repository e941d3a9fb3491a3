/** The problems worth a notification, read from the stored status. Pure. */
import { belay } from '../../base/commandLine.ts';
import { remembered } from '../../base/memo.ts';
import { formatMoment, MINUTE, type Millis } from '../../base/units.ts';
import type { StoredObject } from '../../engine/store.ts';
import { isProblem } from '../../model/fleet.ts';
import type { Condition, MemberStatus, MongoDBSpec, MongoDBStatus } from '../../model/index.ts';
import { kubectl } from '../../model/kubectl.ts';
import { parseDuration } from '../../model/quantity.ts';
import { type RemedyScope, remedyCommand } from '../../model/remedy.ts';
import { CERTIFICATE_RENEWAL } from '../../mongodb/plan/core/limits.ts';
import { backUpText, scopeOf } from '../../mongodb/plan/core/remedyScope.ts';
import { nextCronRun } from '../../mongodb/plan/core/windows.ts';
import { desiredFrom, knownStatus } from '../../mongodb/plan/index.ts';
import type { AlertRemedy, AlertType } from '../../protocol/notifications.ts';
import {
  AGENT_CERTIFICATE_WARNING,
  BACKUP_FAULT_AFTER,
  BACKUP_NOT_READY_AFTER,
  CERTIFICATE_AFTER,
  FIRE_AFTER,
  OVERDUE_AFTER,
  RUNNING_OVERDUE_AFTER,
} from './limits.ts';

export interface Finding {
  readonly type: AlertType;
  /** A new cause of a reported problem, such as a second failed member, is reported too. */
  readonly cause: string;
  /** How long it must last. With 0 it is reported even if it has already ended. */
  readonly after: Millis;
  /** When it began, if the status says so. */
  readonly since?: Millis;
  readonly message: string;
  readonly remedies: readonly AlertRemedy[];
}

export interface Findings {
  readonly found: readonly Finding[];
  /** Expected or unknown at present: these neither fire nor resolve. */
  readonly undecided: readonly AlertType[];
}

export const NOTHING: Findings = { found: [], undecided: [] };

interface Database {
  readonly object: StoredObject;
  readonly spec: MongoDBSpec;
  readonly status: MongoDBStatus;
  readonly now: Millis;
}

/** A type alone is undecided. */
type Rule = (database: Database) => readonly (Finding | AlertType)[];

export function databaseFindings(object: StoredObject, now: Millis): Findings {
  const status = knownStatus(object.status);
  if (status === null || status.phase === 'Suspended' || isScratch(object)) return NOTHING;
  const database = { object, spec: object.spec as MongoDBSpec, status, now };
  const rules =
    status.phase === 'Deleting'
      ? [blocked]
      : [availability, blocked, backupFailing, backupOverdue, drills, diskSpace, certificate];
  const results = rules.flatMap((rule) => rule(database));
  if (results.length === 0) return NOTHING;
  return {
    found: results.filter((result) => typeof result !== 'string'),
    undecided: results.filter((result) => typeof result === 'string'),
  };
}

/** A drill reports the failure of its scratch database as its own. */
function isScratch({ metadata, spec }: StoredObject): boolean {
  const { kubernetes, dataSource } = spec as MongoDBSpec;
  return kubernetes === undefined
    ? metadata.annotations['belay.dev/drill-uid'] !== undefined
    : dataSource !== undefined && /^drill-[0-9a-z]{1,7}$/.test(metadata.name);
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

function statusRemedies(database: Database, failed?: MemberStatus): readonly AlertRemedy[] {
  const { remedies = [] } = database.status;
  if (remedies.length > 0)
    return remedies.map(({ description, command = null, losesData }) => ({
      ...remedy(description, command),
      losesData,
    }));
  if (failed === undefined) return [describe(database)];
  if (failed.external)
    return [describe(database, `Belay only watches ${failed.name}; check it on ${failed.host}`)];
  const description = `${hasCrashed(database, failed) ? `the agent restarts ${failed.name}; ` : ''}read its log for the cause`;
  const command = remedyCommand({ action: 'ReadLogs', member: failed.name, description }, scope(database));
  return [remedy(description, command), describe(database)];
}

// ── availability ───────────────────────────────────────────────────────────────────────────────────────────────────

/** In the other stages Belay is starting, restarting, syncing or removing the member. */
const isExpectedUp = ({ stage, maintenance }: MemberStatus): boolean =>
  stage === 'active' && maintenance === undefined;

/** The agent may restart a process before the status shows it as down. */
const hasCrashed = ({ now }: Database, { state, startedAt = '' }: MemberStatus): boolean =>
  state === 'DOWN' || (state === 'STARTUP' && now - Date.parse(startedAt) < FIRE_AFTER);

/** Forced maintenance holds so many voters of the replica set that it can have no primary. */
function hasLockedMajority({ members }: MongoDBStatus, replicaSet: string | undefined): boolean {
  const voters = members.filter((member) => member.replicaSet === replicaSet && member.votes !== 0);
  const locked = voters.filter(({ maintenance, health }) => maintenance && health !== 'healthy');
  return locked.length > 0 && 2 * locked.length >= voters.length;
}

const availability: Rule = (database) => {
  const { status, spec } = database;
  if (status.phase === 'Ready') return [];
  const unhealthy = status.members.filter(({ health }) => health !== 'healthy');
  const leaderless = (status.replicaSets ?? [])
    .filter(({ stage, registered, primary }) => stage === 'ready' && registered !== false && !primary)
    .map(({ name }) => name);
  const degraded = status.phase === 'Degraded';
  // A secondary without a primary is unhealthy through no fault of its own.
  const failed = unhealthy.filter(
    (member) =>
      isExpectedUp(member) && !(member.state === 'SECONDARY' && leaderless.includes(member.replicaSet ?? '')),
  );
  // While a member is being added, the phase does not show the failure of another.
  const growing = status.members.some(({ stage }) => /^(planned|imported|deployed)$/.test(stage ?? ''));
  const counted = degraded
    ? failed
    : failed.filter(({ state = 'DOWN' }) => growing && !spec.suspend && state === 'DOWN');
  const results: (Finding | AlertType)[] = counted.map((member) => ({
    type: 'Degraded',
    cause: member.name,
    after: degraded && hasCrashed(database, member) ? 0 : FIRE_AFTER,
    message: `${counted.map((each) => `${each.name} ${stateText(database, each)}`).join(', ')}; ${status.message}`,
    remedies: statusRemedies(database, member),
  }));
  if (degraded) {
    const problem = { after: FIRE_AFTER, message: status.message ?? '', remedies: statusRemedies(database) };
    // Any other reason is a failed restore.
    const reason = conditionOf(database, 'Ready')?.reason ?? 'Degraded';
    if (reason !== 'Degraded' && reason !== 'MemberUnreachable')
      results.push({ ...problem, type: 'Degraded', cause: reason });
    for (const name of leaderless)
      if (!hasLockedMajority(status, name)) results.push({ ...problem, type: 'NotWritable', cause: name });
    const routers = status.members.filter(({ role }) => role === 'router');
    if (routers.some(isExpectedUp) && routers.every(({ health }) => health !== 'healthy'))
      results.push({ ...problem, type: 'NotWritable', cause: 'routers' });
  }
  if (unhealthy.length > 0) results.push('Degraded');
  if (leaderless.length > 0) results.push('NotWritable');
  return results;
};

const stateText = (database: Database, member: MemberStatus): string =>
  member.health === 'unknown'
    ? `is not reporting from host ${member.hostName}`
    : hasCrashed(database, member)
      ? 'stopped unexpectedly'
      : `is unhealthy (${member.state})`;

const blocked: Rule = (database) => {
  const condition = conditionOf(database, 'Blocked');
  if (condition?.status !== 'True') return [];
  const { status } = database;
  const locked = status.members.filter(({ maintenance, health }) => maintenance && health !== 'healthy');
  const explained =
    locked.length > 0 &&
    condition.message.split(' · ').every((problem) => {
      const words = problem.split(/[^\w-]+/);
      return locked.some(
        ({ name, replicaSet = '' }) =>
          words.includes(name) || (/majority|primary/.test(problem) && hasLockedMajority(status, replicaSet)),
      );
    });
  if (explained) return ['Blocked'];
  return [{ ...fromCondition('Blocked', FIRE_AFTER, condition), remedies: statusRemedies(database) }];
};

// ── backups and drills ─────────────────────────────────────────────────────────────────────────────────────────────

const backUp = (database: Database): readonly AlertRemedy[] => [
  describe(database, 'find the cause in the BackupReady condition and the events'),
  remedy(
    'then take a backup',
    backUpText(desiredOf(database), database.status.backup?.lastSnapshot !== undefined),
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

const rememberedRun = remembered(20_000, (text) => {
  const [cron = '', minute] = text.split('|');
  return nextCronRun(cron, Number(minute) * MINUTE);
});
const runAfter = (cron: string, time: string): Millis =>
  rememberedRun(`${cron}|${Math.floor(Date.parse(time) / MINUTE)}`);

const backupOverdue: Rule = (database) => {
  const { spec, status, now } = database;
  const last = status.backup?.lastSuccessful?.restoreTo;
  const from = last ?? conditionOf(database, 'BackupReady')?.lastTransitionTime;
  if (spec.backup?.enabled !== true || from === undefined) return [];
  const due = Math.min(...spec.backup.schedules.map(({ cron }) => runAfter(cron, from)));
  if (now < due + OVERDUE_AFTER) return [];
  if (status.backup?.running !== undefined && now < due + RUNNING_OVERDUE_AFTER) return ['BackupOverdue'];
  const message = `a backup was due at ${formatMoment(due)}; ${last === undefined ? 'there is no usable backup' : `the last good one has data as of ${last}`}`;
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
  const limit = parseDuration(spec.backup.drill?.timeLimit ?? '');
  if (now < due + (limit.ok ? limit.value : 0) + OVERDUE_AFTER) return [];
  const message = `a restore drill was due at ${formatMoment(due)} and has not finished`;
  return [{ type: 'DrillOverdue', cause: '', after: FIRE_AFTER, message, remedies: remedies() }];
};

// ── disks and certificates ─────────────────────────────────────────────────────────────────────────────────────────

const diskSpace: Rule = (database) => {
  const condition = conditionOf(database, 'DiskSpace');
  const { members, remedies = [] } = database.status;
  if (condition?.status !== 'False')
    return members.some(({ health }) => health === 'unknown') ? ['DiskSpaceLow'] : [];
  const finding = fromCondition('DiskSpaceLow', FIRE_AFTER, condition);
  return remedies.some(({ reason }) => reason === 'DiskFull')
    ? [{ ...finding, cause: 'DiskFull', remedies: statusRemedies(database) }]
    : [{ ...finding, remedies: [describe(database, 'free or add disk space, or move the member')] }];
};

const certificate: Rule = (database) => {
  const condition = conditionOf(database, 'TLSCertificate');
  if (condition?.status !== 'False') return condition?.status === 'Unknown' ? ['CertificateExpiring'] : [];
  const after = condition.reason === 'Expired' ? FIRE_AFTER : CERTIFICATE_AFTER;
  const advice =
    desiredOf(database).suppliedCertificates === undefined
      ? 'see what holds up the renewal'
      : 'renew the certificate and update its Secret';
  return [
    { ...fromCondition('CertificateExpiring', after, condition), remedies: [describe(database, advice)] },
  ];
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
