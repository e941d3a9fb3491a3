/** The metrics of databases and hosts. A stored status can be stale, so health also needs a connected agent's report. */

import { type Millis, SECOND } from '../../../base/units.ts';
import type { HostReport } from '../../../channel/agents.ts';
import { restoreMillisAt } from '../../../model/display/predictionText.ts';
import { lastBackupTime } from '../../../model/display/protection.ts';
import { isWritable } from '../../../model/kinds/health.ts';
import { isBeforeCutover } from '../../../model/kinds/migration.ts';
import type { MemberStatus, MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import type { Prediction } from '../../../model/kinds/prediction.ts';
import type { StorageUsage } from '../../../model/kinds/storageUsage.ts';
import type { MemberFacts } from '../../../protocol/facts.ts';
import type { MemberStatistics } from '../../../protocol/monitor.ts';
import { SERVER_METRICS } from '../../../protocol/serverMetrics.ts';
import { archiveGaps, isArchiveBehind, isOplogRunningOut } from '../../core/archiveHealth.ts';
import { type Family, type Labelled, labels } from './exposition.ts';

export interface MemberRow extends Labelled {
  readonly status: MemberStatus;
  /** Absent while the agent is disconnected. */
  readonly facts: MemberFacts | undefined;
  readonly statistics: MemberStatistics | undefined;
  /** Present if a watched member has just answered the control plane. */
  readonly direct?: { readonly writablePrimary: boolean } | undefined;
}

export interface DatabaseRow extends Labelled {
  readonly status: Partial<MongoDBStatus>;
  readonly members: readonly MemberRow[];
  readonly recoveryWindow?: Millis | undefined;
}

export interface CountRow extends Labelled {
  readonly count: number;
}

export interface JobsRow extends Labelled {
  count: number;
  bytes: number;
}

interface HostRow extends Labelled {
  readonly report: HostReport | null;
}

const seconds = (millis: Millis | undefined): number | undefined => millis && millis / SECOND;
/** Zero for "never", so that an alert on age also fires for a database without any backup. */
const timestamp = (time: string | undefined): number => (time === undefined ? 0 : Date.parse(time) / SECOND);

const condition = ({ status }: DatabaseRow, type: string): boolean =>
  status.conditions?.some((c) => c.type === type && c.status === 'True') === true;

const isUp = ({ facts, direct }: MemberRow): boolean =>
  facts?.database?.kind === 'reachable' || direct !== undefined;
const isHealthy = (member: MemberRow): boolean => isUp(member) && member.status.health === 'healthy';
const isConfirmed = ({ members }: DatabaseRow): boolean =>
  members.every((member) => member.status.health !== 'healthy' || isUp(member));
const isPrimary = ({ status, facts, direct }: MemberRow): boolean =>
  status.state === 'PRIMARY' &&
  (facts?.database?.kind === 'reachable' ? facts.database : direct)?.writablePrimary === true;

/** Undefined before the first bootstrap or cutover, and while the database is meant to be down. The stored status may be stale. */
function acceptsWrites({ status, members }: DatabaseRow): boolean | undefined {
  const { health } = status;
  if (health === undefined || health.state === 'Inactive' || isBeforeCutover(status)) return undefined;
  return (
    isWritable(health) && members.every((member) => member.status.state !== 'PRIMARY' || isPrimary(member))
  );
}

export const DATABASE_FAMILIES: readonly Family<DatabaseRow>[] = [
  {
    name: 'belay_database_info',
    help: 'Phase and version in the stored status',
    value: () => 1,
    extraLabels: ({ status }) => ({ phase: status.phase ?? 'Pending', version: status.version ?? '' }),
  },
  {
    name: 'belay_database_ready',
    help: '1 if the Ready condition is True and the agents confirm it',
    value: (row) => condition(row, 'Ready') && isConfirmed(row),
  },
  {
    name: 'belay_database_writable',
    help: '1 if every replica set is known to acknowledge writes, and a sharded cluster has a router',
    value: acceptsWrites,
  },
  {
    name: 'belay_database_blocked',
    help: '1 if the Blocked condition is True',
    value: (row) => condition(row, 'Blocked'),
  },
  {
    name: 'belay_database_certificate_expiry_timestamp_seconds',
    help: 'Earliest expiry of the certificates that members present',
    value: ({ members }) =>
      seconds(
        Math.min(
          ...members.flatMap(({ status, facts }) =>
            status.tlsMode === 'disabled' ? [] : (facts?.certificate?.notAfter ?? []),
          ),
        ),
      ),
  },
];

export const PROBLEM_FAMILIES: readonly Family<CountRow>[] = [
  {
    name: 'belay_database_problems',
    help: 'Entries of status.problems by code',
    value: ({ count }) => count,
  },
];

/** For databases that have backups configured. */
export const RECOVERY_FAMILIES: readonly Family<DatabaseRow>[] = [
  {
    name: 'belay_backup_ready',
    help: '1 if the BackupReady condition is True',
    value: (row) => condition(row, 'BackupReady') && isConfirmed(row),
  },
  {
    name: 'belay_backup_last_success_timestamp_seconds',
    help: 'Time of the data in the newest restorable backup, or until which a proof has replayed its oplog',
    value: ({ status }) => timestamp(lastBackupTime(status)),
  },
  {
    name: 'belay_backup_recovery_window_seconds',
    help: 'The recovery window in the spec',
    value: ({ recoveryWindow }) => seconds(recoveryWindow),
  },
  {
    name: 'belay_backup_restorable_from_timestamp_seconds',
    help: 'Start of the oldest restorable range',
    value: ({ status: { backup } }) => backup?.restorable[0] && timestamp(backup.restorable[0].from),
  },
  {
    name: 'belay_backup_restorable_until_timestamp_seconds',
    help: 'Latest restorable point in time',
    value: ({ status: { backup } }) =>
      backup?.pitr === 'Disabled' ? undefined : timestamp(backup?.restorable.at(-1)?.to),
  },
  {
    name: 'belay_archive_saved_until_timestamp_seconds',
    help: 'The oplog archive has the writes before this time',
    value: ({ status }) => status.backup?.archive && timestamp(status.backup.archive.savedUntil),
  },
  {
    name: 'belay_archive_behind',
    help: '1 if the oplog archive does not follow the writes, or has no base snapshot',
    value: ({ status }) => status.backup?.archive && isArchiveBehind(status),
  },
  {
    name: 'belay_archive_oplog_running_out',
    help: '1 if entries that are not archived fill over half of an oplog',
    value: ({ status }) => status.backup?.archive && isOplogRunningOut(status),
  },
  {
    name: 'belay_archive_last_gap_timestamp_seconds',
    help: 'End of the newest restorable range that ended unexpectedly',
    value: ({ status }) => status.backup?.archive && timestamp(archiveGaps(status).at(-1)?.to),
  },
  {
    name: 'belay_oplog_clock_skew',
    help: '1 if recent times cannot be restored, because a clock was wrong',
    value: ({ status: { backup } }) =>
      backup && backup.pitr !== 'Disabled' ? backup.clockSkew !== undefined : undefined,
  },
  {
    name: 'belay_snapshot_added_bytes',
    help: 'Bytes that the newest restorable snapshot added to the storage',
    value: ({ status }) => status.backup?.lastSnapshot?.addedBytes,
  },
  {
    name: 'belay_snapshot_locked_seconds',
    help: 'Longest time for which that snapshot kept a member under fsyncLock',
    value: ({ status }) => seconds(status.backup?.lastSnapshot?.lockedMillis),
  },
  {
    name: 'belay_drill_last_success_timestamp_seconds',
    help: 'When a drill last proved a restore',
    value: ({ status }) => timestamp(status.drills?.lastProven?.at),
  },
  {
    name: 'belay_drill_recovery_seconds',
    help: 'Recovery time in the last successful drill',
    value: ({ status }) => seconds(status.drills?.lastProven?.recoveryMillis),
  },
  {
    name: 'belay_drill_failed',
    help: '1 if the last drill failed',
    value: ({ status }) => status.drills?.lastFailed !== undefined,
  },
];

interface PredictionRow extends Labelled {
  readonly prediction: Prediction;
  readonly now: Millis;
}

export const predictionRows = (database: DatabaseRow, now: Millis): readonly PredictionRow[] =>
  (database.status.backup?.predictions ?? []).map((prediction) => ({
    labels: `${database.labels},${labels({ storage: prediction.storage })}`,
    prediction,
    now,
  }));

export const PREDICTION_FAMILIES: readonly Family<PredictionRow>[] = [
  {
    name: 'belay_predicted_snapshot_seconds',
    help: 'Duration of the next snapshot to the storage',
    value: ({ prediction }) => seconds(prediction.snapshotMillis),
  },
  {
    name: 'belay_predicted_hold_seconds',
    help: 'The part of it in which a member is locked, or takes no checkpoints',
    value: ({ prediction }) => seconds(prediction.holdMillis),
  },
  {
    name: 'belay_predicted_restore_seconds',
    help: 'Duration of a restore from the storage to now',
    value: ({ prediction, now }) => seconds(restoreMillisAt(prediction, now)),
  },
  {
    name: 'belay_predicted_stored_bytes',
    help: "Size of the database's backups on the storage once the retention is reached",
    value: ({ prediction }) => prediction.monthly?.storedBytes,
  },
  {
    name: 'belay_predicted_monthly_upload_bytes',
    help: 'Uploads to the storage in 30 days',
    value: ({ prediction }) => prediction.monthly?.uploadedBytes,
  },
  {
    name: 'belay_predicted_monthly_download_bytes',
    help: 'Downloads from the storage in 30 days',
    value: ({ prediction }) => prediction.monthly?.downloadedBytes,
  },
];

function excessLag(row: MemberRow): number | undefined {
  const { lagMillis, secondaryDelaySecs = 0 } = row.status;
  return isUp(row) && lagMillis !== undefined
    ? Math.max(0, lagMillis / SECOND - secondaryDelaySecs)
    : undefined;
}

export const MEMBER_FAMILIES: readonly Family<MemberRow>[] = [
  {
    name: 'belay_member_up',
    help: '1 if the member responds to a connected agent',
    value: isUp,
    extraLabels: ({ status }) => ({ host: status.hostName ?? '' }),
  },
  {
    name: 'belay_member_healthy',
    help: '1 if the member is up, caught up and reachable by its peers',
    value: isHealthy,
  },
  {
    name: 'belay_member_primary',
    help: 'Present for a primary',
    value: (row) => isPrimary(row) || undefined,
  },
  {
    name: 'belay_member_maintenance',
    help: 'Present while a maintenance task locks the member',
    value: ({ status }) => status.maintenance && 1,
  },
  {
    name: 'belay_member_replication_lag_seconds',
    help: 'Replication lag beyond the configured delay',
    value: excessLag,
  },
  {
    name: 'belay_member_majority_write_seconds',
    help: 'Time that majority writes waited on a primary in the last 15 seconds, if there were any',
    value: ({ statistics }) => seconds(statistics?.majorityWriteMillis ?? undefined),
  },
  {
    name: 'belay_member_oplog_window_seconds',
    help: 'Time between the oldest and the newest oplog entry',
    value: ({ statistics }) => statistics?.oplogSeconds,
  },
  {
    name: 'belay_member_oplog_used_ratio',
    help: 'Used fraction of the configured oplog size',
    value: ({ statistics }) => statistics?.oplogUsedRatio,
  },
  {
    name: 'belay_member_disk_size_bytes',
    help: 'Size of the file system with the data',
    value: ({ facts }) => facts?.volume?.totalBytes,
  },
  {
    name: 'belay_member_disk_free_bytes',
    help: 'Free space on that file system',
    value: ({ facts }) => facts?.volume?.freeBytes,
  },
  {
    name: 'belay_member_data_size_bytes',
    help: 'Collections and indexes on disk, without the oplog',
    value: ({ statistics }) => statistics?.dataBytes,
  },
  {
    name: 'belay_member_connections',
    help: 'Open connections',
    value: ({ statistics }) => statistics?.connections,
  },
  {
    name: 'belay_member_operations_total',
    help: 'Sum of the opcounters',
    value: ({ statistics }) => statistics?.operations,
  },
];

export const SERVER_FAMILIES: readonly Family<MemberRow>[] = Object.entries(SERVER_METRICS).map(
  ([name, help]) => ({
    name: `belay_member_${name}`,
    help,
    value: ({ statistics }) => statistics?.server?.[name],
  }),
);

export const STORAGE_FAMILIES: readonly Family<Labelled & Partial<StorageUsage>>[] = [
  {
    name: 'belay_backup_storage_bytes',
    help: 'Size of the backups and their oplog',
    value: ({ bytes }) => bytes,
  },
  {
    name: 'belay_backup_storage_daily_growth_bytes',
    help: 'Mean daily change of that size, over up to a week',
    value: ({ dailyGrowthBytes }) => dailyGrowthBytes,
  },
];

export const BACKUP_FAMILIES: readonly Family<JobsRow>[] = [
  { name: 'belay_backups', help: 'Backups by state', value: ({ count }) => count },
  { name: 'belay_backup_size_bytes', help: 'Total size of the backups', value: ({ bytes }) => bytes },
];

export const RESTORE_FAMILIES: readonly Family<JobsRow>[] = [
  { name: 'belay_restores', help: 'Restores by state', value: ({ count }) => count },
];

export const HOST_FAMILIES: readonly Family<HostRow>[] = [
  {
    name: 'belay_host_up',
    help: '1 if the agent is connected',
    value: ({ report }) => report?.connected === true,
  },
  {
    name: 'belay_host_certificate_expiry_timestamp_seconds',
    help: 'Expiry of the certificate of the agent',
    value: ({ report }) => seconds(report?.facts.identity?.notAfter),
  },
];
