/** The alert types, and how each is reported. */

export type AlertSeverity = 'critical' | 'warning';

interface AlertInfo {
  readonly severity: AlertSeverity;
  /** The alerts of one database and category form one incident. */
  readonly category: string;
  /** An alert makes those of a lower rank in its category redundant. */
  readonly rank: number;
  /** The effect, as an incident states it. */
  readonly impact: string;
  /** The message when it resolves. */
  readonly resolution: string;
}

type Row = readonly [AlertSeverity, category: string, rank: number, impact: string, resolution: string];

// biome-ignore format: one row for each type
const ALERTS = {
  Degraded: ['warning', 'Availability', 1, 'redundancy reduced', 'every member is healthy again'],
  NotWritable: ['critical', 'Availability', 2, 'writes stopped', 'the database accepts writes again'],
  ReplicationLag: ['warning', 'Availability', 1, 'secondary behind', 'no member lags by more than the threshold'],
  SlowWrites: ['warning', 'Availability', 1, 'writes slow', 'majority writes are no longer slow'],
  RepeatedCrashes: ['warning', 'Availability', 1, 'member keeps crashing', 'no member has crashed repeatedly since its last restart or within an hour'],
  Blocked: ['warning', 'Availability', 0, 'changes blocked', 'reconciliation is no longer blocked'],
  WorkStuck: ['warning', 'WorkStuck', 0, 'index build or balancing stuck', 'no index build or chunk migration is stuck'],
  BackupFailing: ['warning', 'Backup', 1, 'backup failed', 'backups are no longer failing'],
  BackupOverdue: ['warning', 'Backup', 0, 'backup overdue', 'no backup is overdue'],
  BackupsDamaged: ['warning', 'BackupsDamaged', 0, 'stored backups damaged', 'no stored backup is known to be damaged'],
  ReadBackFailing: ['warning', 'ReadBackFailing', 0, 'stored backups not checked', 'the stored backups are read back again'],
  ArchiveOplogRunningOut: ['critical', 'Archive', 1, 'restorable range at risk', 'the oplog is no longer about to overwrite entries that are not archived'],
  ArchiveBehind: ['warning', 'Archive', 0, 'recent writes not restorable', 'the oplog archive is no longer behind'],
  RestorableRangeEnded: ['warning', 'RestorableRangeEnded', 0, 'gap in the restorable range', 'new writes can be restored again'],
  LocksExpiring: ['warning', 'LocksExpiring', 0, 'backups losing their locks', 'the locks of the backups were extended'],
  ClockSkew: ['warning', 'ClockSkew', 0, 'recent times not restorable', 'the timestamps in the oplog agree with the clock again'],
  ProofOverdue: ['warning', 'ProofOverdue', 0, 'snapshots not proven', 'no proof is overdue'],
  RetentionFailing: ['warning', 'RetentionFailing', 0, 'backup storage growing', 'deletions on the backup storages are no longer failing'],
  DrillFailed: ['warning', 'Drill', 1, 'restore not proven', 'restore drills are no longer failing'],
  DrillOverdue: ['warning', 'Drill', 0, 'restore not proven', 'no restore drill is overdue'],
  DiskSpaceLow: ['warning', 'DiskSpaceLow', 1, 'disk space low', 'disk space is no longer low'],
  DiskFilling: ['warning', 'DiskSpaceLow', 0, 'disk full within a week', 'the free disk space lasts more than a week'],
  DiskSlow: ['warning', 'Availability', 1, 'disk slow', 'no disk is slow any longer'],
  ResourceLimit: ['warning', 'ResourceLimit', 0, 'member near or at a limit', 'no member is near a limit'],
  CertificateExpiring: ['warning', 'CertificateExpiring', 0, 'certificate expiring', 'no certificate is near its expiry'],
  CriticalAdvisory: ['warning', 'CriticalAdvisory', 0, 'build with a known fault', 'the build has no critical advisory that is not acknowledged'],
  UnsafeSetting: ['warning', 'UnsafeSetting', 0, 'unsafe setting from an earlier release', 'no unsafe setting of an earlier release is left'],
  NewAdministrator: ['warning', 'NewAdministrator', 0, 'undeclared administrator', 'the user was declared, locked out or dropped, or has been reported for seven days'],
  DataAtRisk: ['critical', 'DataAtRisk', 0, 'data at risk', 'no deletion in Kubernetes is pending'],
  DataMissing: ['critical', 'DataMissing', 0, 'data missing', 'the earlier data was restored, or its loss was accepted'],
  OriginalRunning: ['critical', 'OriginalRunning', 0, 'the original is running too', 'the original shows no sign of running'],
  Rollback: ['warning', 'Rollback', 0, 'writes rolled back', 'the rollback was reported for an hour, or its files were removed'],
  OplogWindowShort: ['warning', 'OplogWindowShort', 0, 'oplog window short', 'no oplog window is below the threshold'],
  MigrationAtRisk: ['warning', 'Migration', 0, 'migration at risk', 'the migration is no longer at risk'],
  LateWrites: ['critical', 'Migration', 1, 'writes go to the old database', 'spec.migration was removed'],
  PatchFailed: ['warning', 'Patch', 0, 'patch not applied', 'the failed patch was retried, skipped or replaced by a later release'],
  Test: ['warning', 'Test', 0, '', ''],
} as const satisfies Readonly<Record<string, Row>>;

export type AlertType = keyof typeof ALERTS;
export const ALERT_TYPES = Object.keys(ALERTS) as readonly AlertType[];

/** Looks up an alert type. A type that a newer release has stored counts as a warning in a category of its own. */
export function alertInfo(type: string): AlertInfo {
  const row: Row = ALERTS[type as AlertType] ?? ['warning', type, 0, '', ''];
  const [severity, category, rank, impact, resolution] = row;
  return { severity, category, rank, impact, resolution };
}

/** An advisory describes a build and can last for months, whereas an incident is a period in which something went wrong. */
export const opensIncident = (type: AlertType): boolean => type !== 'CriticalAdvisory';
