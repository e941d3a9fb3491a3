/** The codes of `status.problems`, and the condition, warning, event and alert that each one causes. */
import { HOUR, MINUTE, type Millis, SECOND } from '../../base/units.ts';
import type { AlertType } from './alertTypes.ts';

/**
 * The part of the status that also shows a problem: `health`, `warnings` or a condition. `List` is none of them.
 * A problem with the source `Alert` is not in the status, because it depends on the time or on a destination's thresholds.
 */
export type ProblemSource =
  | 'Health'
  | 'Warning'
  | 'List'
  | 'Alert'
  | 'Blocked'
  | 'ManagedSystemUsers'
  | 'TLSCertificate'
  | 'DiskSpace'
  | 'BackupReady'
  | 'Exposed'
  | 'DataMissing';

export interface ProblemInfo {
  readonly meaning: string;
  /** `info` is planned or ends by itself. `none` is a feature that is not in use, which only its condition shows. */
  readonly severity: 'critical' | 'warning' | 'info' | 'none';
  readonly category:
    | 'Availability'
    | 'Changes'
    | 'Backup'
    | 'Disk'
    | 'Security'
    | 'Placement'
    | 'Configuration';
  readonly source: ProblemSource;
  /** The name in its source, which several codes can share. It defaults to the code. */
  readonly reason: string;
  /** Its start causes a Warning event, with `reason` or with the reason given here. */
  readonly event?: true | string;
  readonly alert?: AlertType;
  /** How long it lasts before the alert fires. */
  readonly delay?: Millis;
  /** A member under a maintenance lock can cause it, so it raises no alert then. */
  readonly needsMembers?: true;
  /** Precedes the message in `status.warnings`. */
  readonly prefix?: string;
}

type Traits = Omit<ProblemInfo, 'meaning' | 'reason'>;

/** A code's meaning, and the traits in which it differs from its group. */
type Row = string | readonly [meaning: string, traits: Partial<ProblemInfo>];

function group<Code extends string>(shared: Traits, rows: Record<Code, Row>): Record<Code, ProblemInfo> {
  const entries = Object.entries<Row>(rows).map(([code, row]) => {
    const [meaning, traits] = typeof row === 'string' ? [row, {}] : row;
    return [code, { ...shared, reason: code, meaning, ...traits }];
  });
  return Object.fromEntries(entries);
}

const OUTAGE = { severity: 'critical', alert: 'NotWritable' } as const;
/** The agent may restart the process before any delay has passed. */
const CRASH = { delay: 0 } as const;

// biome-ignore format: one row for each code
const HEALTH = group({ source: 'Health', category: 'Availability', severity: 'warning', alert: 'Degraded', delay: MINUTE }, {
  MajorityLost: ['Too few voters are up to elect a primary.', OUTAGE],
  NoPrimary: ['Enough voters are up, but they have not elected a primary.', OUTAGE],
  WriteConcernUnsatisfiable: ['Writes with the majority or default write concern are not acknowledged.', OUTAGE],
  WritesStalled: ['A majority write has waited for over 17 seconds, although enough members are up.', OUTAGE],
  NoRouter: ['No router runs.', OUTAGE],
  ClientsRefused: ['The primary or every router refuses new clients. Connected ones may still work.', { ...OUTAGE, delay: 10 * SECOND }],
  NotObserved: ['No member or router reports, or Belay is cut off from the majority.', OUTAGE],
  WritesSlow: ['For two minutes, majority writes have taken ten times as long as usual, and at least half a second.', { alert: 'SlowWrites', delay: 0 }],
  Restoring: ['A restore is replacing the data.', { severity: 'info' }],
  DataIncomplete: ['A failed restore has left the data incomplete.', { reason: 'RestoreFailed', severity: 'critical' }],
  VolumeMissing: ['A member is down because its volume is gone.', { reason: 'VolumeLost' }],
  OutOfMemory: ['A process was killed for lack of memory.', CRASH],
  MemoryExhausted: ['A member has used up its memory, and is slow or hangs although the kernel has not killed it.', { delay: 10 * SECOND }],
  DataDamaged: ['A process found damaged files.', CRASH],
  OutOfDisk: ['A process stopped on a full disk.', { ...CRASH, reason: 'DiskFull' }],
  DiskHanging: ["A member's disk does not complete writes.", { delay: 0 }],
  DataWithheld: 'Belay has stopped a member, because a later history of its data is known.',
  ProcessExited: ['A process is down.', CRASH],
  RefusingClients: 'A process runs, but refuses new clients.',
  HostUnreachable: 'Neither an agent nor its member can be reached.',
  Unresponsive: 'A process runs, but does not answer.',
  Partitioned: 'A member cannot reach its peers.',
  ConfigServersUnreachable: 'A router cannot reach the config servers.',
  MemberNameLost: "A member's name no longer leads to it, as after its host was renamed or got a new address.",
  NotReplicating: 'A member is neither a primary nor a working secondary.',
  Lagging: 'A secondary has not caught up.',
  AgentNotConnected: 'An agent does not report, but other members still reach its member.',
  AgentStarved: 'An agent gets too little CPU time to observe its member.',
  InitialSync: 'A member is copying the data.',
  Starting: 'A member is starting.',
  Restarting: ['Belay is restarting a member.', { severity: 'info' }],
  Snapshot: ['A snapshot has locked a member.', { severity: 'info' }],
  Maintenance: ['A member is down under a maintenance lock.', { severity: 'info' }],
});

/** The owner of a replica set that Belay only backs up has changed something that Belay does not change back. */
const BY_OWNER = { category: 'Backup', alert: 'BackupFailing', delay: 30 * SECOND } as const;

// biome-ignore format: one row for each code
const BLOCKS = group({ source: 'Blocked', category: 'Changes', severity: 'warning', event: true, alert: 'Blocked', delay: MINUTE }, {
  AdoptionAborted: 'The replica set has its original members again.',
  BackupCleanup: 'A deletion cannot remove the backups, or archive the last writes.',
  BackupMemberChanged: ['The owner of a replica set has changed the vote, priority, visibility or delay of the backup member.', BY_OWNER],
  BackupMemberOutdated: ['The owner has upgraded a replica set to a release series that the backup member does not run.', BY_OWNER],
  BackupMemberRejected: ["The owner's members do not accept the key or certificate of the backup member.", BY_OWNER],
  BackupMemberRemoved: ['The owner of a replica set has removed the backup member.', BY_OWNER],
  BackupUserChanged: ["The owner of a replica set has dropped or changed Belay's user.", BY_OWNER],
  CannotAbort: 'Too few original members respond to abort the adoption.',
  CannotAdopt: 'The spec or key does not match the adopted replica set or server.',
  CannotRemoveShard: 'Data cannot leave a shard.',
  ConfigurationConflict: 'Another tool changed the members during an adoption.',
  CredentialRepairRequired: 'The password of userAdmin was changed outside Belay.',
  DataSourceUnavailable: 'The members do not run, because a storage has or may have later data than their volumes.',
  DiskFull: 'A full disk holds up a member or a step.',
  ExposureUnavailable: 'A public route or horizon cannot be set up.',
  FcvTooOld: 'An upgrade needs a higher feature compatibility version.',
  ForeignData: "A volume holds another replica set's data, or all volumes are empty.",
  HostLost: 'A host was declared lost, and there is no primary.',
  IncompatibleCollation: 'The new build cannot open some collections or indexes.',
  InvalidCertificate: 'A member needs a supplied certificate that is missing or unusable.',
  KeepsFailing: 'A step has failed or timed out at least three times over a minute, and is still retried.',
  LegacyRestoreUnproven: 'There is no record that spec.dataSource was restored.',
  MemberDamaged: 'A member has found damage in its data files, and still runs on them.',
  MembersUnreachable: "An adoption's old and new members cannot connect.",
  MemberUnresponsive: 'A process has not answered for a long time.',
  MigrationDiffers: 'The verification of a migration found a difference.',
  MigrationFailed: 'A migration cannot continue until its cause is removed.',
  MigrationGap: 'The source of a migration has discarded changes that were not copied.',
  NoExecutables: 'No host has the version.',
  NoHosts: 'No host qualifies for a member.',
  SiteUnknown: "The spec has sites, but a member's host names none, or has changed to one that the spec lacks.",
  OplogTooSmall: 'The oplog cannot hold the window that an adoption requires.',
  OwnershipConflict: 'A service or volume has a foreign or missing owner marker.',
  OwnershipUnreadable: "A service's owner cannot be read.",
  Paused: 'spec.paused holds up a change.',
  PortTaken: "A member's port is in use.",
  ProcessFailing: 'A process found damaged files, or failed three starts.',
  QuorumLost: 'Fewer than a majority of the voting members remain.',
  Refused: 'MongoDB or an agent rejected a step permanently.',
  RestoreFailed: 'A restore changed data and could not roll back.',
  RestoreOutcomeUnknown: 'It is unknown whether a restore finished.',
  ShutdownTimedOut: 'A rollout killed a member.',
  SnapshotRejected: "The server rejects an option of a member's configuration.",
  SplitIdentity: 'A member has a different replica set id.',
  StandaloneRunning: 'An adoption waits until you stop the standalone server.',
  Stalled: 'A wait makes no progress.',
  StatusOutdated: "The control plane cannot update the status, because its store or the database's reconciles fail.",
  StoreRolledBack: "The control plane's store went back in time.",
  Superseded: 'A member has a history that its replica set has left, or another control plane has taken over.',
  TooStale: 'A secondary has fallen off the oplog.',
  UnreplicatedWrites: 'Scaling down would delete a volume that may hold the only copy of a write.',
  VersionStep: 'The version skips or downgrades a release series.',
  VolumeLost: 'A volume is missing or empty. It is never recreated under the same name.',
  WatchFailed: 'No watched member can be read.',
  WouldInterrupt: 'A restart would stop writes.',
  X509Unavailable: 'The members cannot use X.509.',
});

const FAULT = { severity: 'warning', event: true, alert: 'BackupFailing', delay: 5 * MINUTE } as const;
const MEMBER_FAULT = { ...FAULT, needsMembers: true } as const;
const FAILED_BACKUP = { ...FAULT, delay: 0 } as const;
const PENDING = { alert: 'BackupFailing', delay: 30 * MINUTE } as const;
const STARTING = { ...PENDING, reason: 'Starting', needsMembers: true } as const;
const ARCHIVE_BEHIND = { ...FAULT, reason: 'ArchiveBehind', alert: 'ArchiveBehind' } as const;

/** BackupReady shows the first of these that holds. */
// biome-ignore format: one row for each code
const BACKUP_READY = group({ source: 'BackupReady', category: 'Backup', severity: 'info' }, {
  ArchiveOplogRunningOut: ['Unarchived entries fill over half of an oplog.', { severity: 'critical', event: true, alert: 'ArchiveOplogRunningOut', delay: 0 }],
  StorageNotMounted: ["No host sees the main storage's marker file.", FAULT],
  BackupsNotConfigured: ['Backups are not enabled.', { reason: 'NotConfigured', severity: 'none' }],
  BackupsEnded: ['No backups are taken, because the database is being deleted.', { reason: 'Deleting' }],
  BackupsPaused: ['No backups are taken, because the database is paused.', { ...PENDING, reason: 'Paused' }],
  BackupsSuspended: ['No backups are taken, because the database is suspended.', { reason: 'Suspended' }],
  BackupsAwaitRestore: ['No backups are taken during a restore.', { reason: 'Restoring' }],
  BackupsAwaitCutover: ['No backups are taken before the cutover of a migration.', { reason: 'Migrating' }],
  BackupsAwaitPrimary: ['No backups are taken without a primary.', { reason: 'NoPrimary' }],
  BackupMemberBehind: ['The member of a backups-only adoption does not replicate, so new writes are not backed up.', { ...MEMBER_FAULT, delay: MINUTE }],
  PbmConfigExists: ['An adopted replica set has its own PBM configuration.', FAULT],
  AgentFailed: ["The primary's pbm-agent has failed.", MEMBER_FAULT],
  BackupsStarting: ['The database or its agents are not ready for backups yet.', STARTING],
  AgentUnsupported: ['A host runs the simulator, which has no backups.', MEMBER_FAULT],
  PbmAgentsForeign: ['pbm-agents that Belay does not run are connected.', FAULT],
  StorageMarkerMissing: ["Some hosts do not see a storage's marker file.", { ...FAULT, reason: 'StorageNotMounted' }],
  StorageNotFound: ['A BackupStorage does not exist.', FAULT],
  SecretMissing: ['A Secret of a storage does not exist or lacks the key.', FAULT],
  StorageAccessDenied: ['A storage refuses the credentials.', FAULT],
  StorageUnavailable: ['A storage cannot be reached or written.', FAULT],
  PasswordUnsuitable: ["restic and age would read a storage's password differently.", FAULT],
  SnapshotsUnsupported: ['restic fails on a bucket that Belay can use.', FAULT],
  StorageCheckFailed: ["A storage's check failed with another error, whose code is details.reason.", FAULT],
  ConfigurationFailed: ['PBM cannot be configured for a storage.', FAULT],
  StorageUnchecked: ['A storage is being checked.', STARTING],
  PbmConfiguring: ['PBM is being configured.', STARTING],
  SnapshotRefused: ['The storage has no password, or a snapshot would stall writes.', FAULT],
  PbmTooOld: ['PBM cannot restore these backups.', FAULT],
  BaseBackupFailed: ['Several base backups in a row have failed.', FAULT],
  ArchiveUploadFailing: ['Uploads to the oplog archive fail.', { ...ARCHIVE_BEHIND, delay: MINUTE }],
  CommitPointStalled: ['The oplog archive does not advance, because too few members acknowledge writes.', { ...ARCHIVE_BEHIND, delay: 30 * SECOND }],
  ArchiveUploadLate: ['The oplog archive has not advanced for six intervals and a minute.', { ...ARCHIVE_BEHIND, delay: 30 * SECOND }],
  DestinationBehind: ['The oplog archive on one of several storages does not advance.', { ...FAULT, delay: MINUTE }],
  ArchiveStarting: ['The oplog archive is starting.', STARTING],
  BaseSnapshotWaiting: ['The snapshot that would begin a restorable range cannot start.', { ...MEMBER_FAULT, reason: 'SnapshotWaiting' }],
  PbmStopping: ['PBM is being stopped in favor of the oplog archive.', STARTING],
  SnapshotUploadFailing: ['The running snapshot cannot use its storage.', { ...FAULT, reason: 'StorageUnavailable' }],
  LastBackupFailed: ['The newest backup failed.', FAILED_BACKUP],
  LastBackupMissing: ['The files of the newest backup are gone.', FAILED_BACKUP],
  LastBackupDamaged: ['The files of the newest backup are damaged.', FAILED_BACKUP],
  LastBackupInconsistent: ['The newest backup is inconsistent.', FAILED_BACKUP],
  LastBackupDrillFailed: ['A drill could not restore the newest backup.', FAILED_BACKUP],
  LastBackupRestoreFailed: ['A restore of the newest backup failed.', FAILED_BACKUP],
  LastBackupCloneOnly: ["The members' build cannot open the collations of the newest backup.", FAULT],
  WaitingForBase: ['A base backup is pending.', PENDING],
  PitrRangeEnded: ['Later writes cannot be restored until the next backup.', { ...MEMBER_FAULT, ...PENDING }],
  ProofFailed: ['Belay could not restore from the newest snapshot that it has tested.', FAILED_BACKUP],
  PitrStarting: ['PBM is starting to save the oplog.', STARTING],
  PitrStopped: ['PBM is not saving the oplog.', MEMBER_FAULT],
  SnapshotWaiting: ['No member could be locked for a snapshot for five minutes.', MEMBER_FAULT],
  ScheduledBackupUnusable: ['The last run of a schedule is unusable, for the cause in details.reason.', FAILED_BACKUP],
  NothingBackedUp: ['Backups are taken only on demand, and there is none.', { severity: 'none' }],
});

/** Why the latest writes of a recovery window cannot be restored. BackupReady has the underlying cause. */
// biome-ignore format: one row for each code
const UNPROTECTED = group({ source: 'List', category: 'Backup', severity: 'warning', alert: 'ArchiveBehind', delay: 2 * MINUTE }, {
  ArchiveWithoutBase: 'The oplog archive continues no snapshot.',
  ArchiveStorageFailing: 'The storage of the oplog archive fails its check.',
  ArchiveIncomplete: 'Not every replica set is uploading its oplog.',
  LastUploadFailed: ['The last writes before a suspension or deletion are not archived.', { delay: 0 }],
});

const CERTIFICATE = { source: 'TLSCertificate', alert: 'CertificateExpiring', delay: HOUR } as const;

// biome-ignore format: one row for each code
const OTHER_FAULTS = group({ source: 'List', category: 'Security', severity: 'warning' }, {
  AgentSilent: ["A member's agent is not connected while the database needs it.", { category: 'Availability', reason: 'AgentNotConnected' }],
  NewAdministrator: ['A user with administrative roles and without a MongoDBUser has appeared in the last seven days.', { event: true, alert: 'NewAdministrator', delay: 0 }],
  BackupMemberAhead: ['Only the member of a backups-only adoption is left, and its oplog ends after the archive.', { category: 'Backup' }],
  RestoreOverdue: ['One step of a restore has kept the database down for two minutes.', { ...OUTAGE, category: 'Availability', delay: 30 * SECOND }],
  HistoryGrowing: ['A disk fills with oplog and old versions of documents, because the commit point has stalled.', { category: 'Disk', severity: 'critical', event: true, alert: 'DiskFilling', delay: 0 }],
  ReplicationLinkSlow: ['A secondary stays behind, because the oplog arrives too slowly from its sync source.', { category: 'Availability' }],
  OplogApplySlow: ['A secondary stays behind, because it applies the oplog too slowly.', { category: 'Availability' }],
  NameResolutionFailing: ["A member's host cannot resolve the name of a member that it does not reach.", { category: 'Availability' }],
  FlowControlEngaged: ['Flow control slows the writes on a primary, so that the majority can catch up.', { category: 'Availability', severity: 'info' }],
  NoSpaceLeft: ["A member's disk is full.", { category: 'Disk', severity: 'critical', reason: 'DiskFull' }],
  DiskSpaceLow: ['A volume or disk has little free space.', { source: 'DiskSpace', category: 'Disk', reason: 'Low', event: 'DiskSpaceLow', alert: 'DiskSpaceLow', delay: MINUTE }],
  CertificateExpired: ['A certificate has expired.', { ...CERTIFICATE, reason: 'Expired', severity: 'critical', delay: MINUTE }],
  CertificateExpiring: ['A certificate or its CA is due for renewal.', { ...CERTIFICATE, reason: 'ExpiresSoon' }],
  CertificateInvalid: ['A supplied certificate is unusable.', { ...CERTIFICATE, reason: 'InvalidCertificate' }],
  CertificateMissing: ['The Secret of a supplied certificate does not exist.', { ...CERTIFICATE, reason: 'SecretMissing' }],
  SharedCa: ["The database uses the control plane's CA.", { source: 'TLSCertificate', reason: 'Valid', alert: 'UnsafeSetting', delay: MINUTE }],
  SystemUserLockedOut: ['Belay cannot log in to repair the system users.', { source: 'ManagedSystemUsers', reason: 'CredentialRepairRequired' }],
  SystemUsersFailing: ['The creation or repair of the system users is retried.', { source: 'ManagedSystemUsers', reason: 'RepairRetrying' }],
  ListensPublicly: ['A member without a public route still listens on a public address.', { source: 'Exposed' }],
  ListensOnAllAddresses: ["Members listen on more than their hosts' declared addresses.", { source: 'Warning', alert: 'UnsafeSetting', delay: 10 * MINUTE }],
  AddressNotOnHost: ["A member's address is on no interface of its host, and the member may be unreachable.", { category: 'Availability', severity: 'info' }],
  RouteUnavailable: ['A public route cannot be opened.', { source: 'Exposed', reason: 'ExposureUnavailable' }],
  ExposureDeferred: ['A change of spec.exposure waits for a maintenance window.', { source: 'Exposed', reason: 'MaintenanceWindow', severity: 'info' }],
});

// biome-ignore format: one row for each code
const DATA_MISSING = group({ source: 'DataMissing', category: 'Backup', severity: 'critical', event: true, alert: 'DataMissing', delay: 0 }, {
  StartedEmpty: 'The database started empty, and its storage has shown earlier data since.',
  StartedOutdated: 'The members started from outdated data, and the storage has writes that they lack.',
  StartedFromOtherData: 'The database started from spec.dataSource, although its earlier data is backed up.',
});

const WARNING = { source: 'Warning', severity: 'warning' } as const;

// biome-ignore format: one row for each code
const WARNINGS = {
  ...group({ ...WARNING, category: 'Backup' }, {
    NoBackup: 'The database has no usable backup.',
    SnapshotQueued: ['A snapshot cannot start.', { reason: 'SnapshotWaiting' }],
    SnapshotsDamaged: ['Snapshots need stored files that are missing or damaged.', { alert: 'BackupsDamaged', delay: HOUR }],
    BackupFilesDamaged: ['A segment of the oplog archive, a key file or the metadata of a snapshot reads wrong.', { alert: 'BackupsDamaged', delay: HOUR }],
    ReadBackFailing: ['The stored files cannot all be read back, or not within their period.', { alert: 'ReadBackFailing', delay: HOUR }],
    SnapshotsSuspect: 'Snapshots come from a member with damaged files, and no drill has validated them.',
    SnapshotLockedLong: ['The last snapshot locked a member that clients use for over five seconds.', { source: 'List', severity: 'info' }],
    SnapshotNotOnline: ['The last snapshot took two passes, although snapshotMethod is Online.', { source: 'List', severity: 'info' }],
    SnapshotSpaceLow: "The next snapshot's spool, or the growth of the files, does not fit on the member's volume.",
    OplogShortForSnapshot: ['The next snapshot is predicted to need over half of the time that an oplog covers.', { alert: 'OplogWindowShort', delay: HOUR }],
    DrillLimitShort: "A restore is predicted to take more than half of the scheduled drills' time limit.",
    RestoreTimeNotMet: ['A restore is predicted to take longer than spec.backup.maxRestoreTime.', { alert: 'BackupOverdue', delay: HOUR }],
    SnapshotStallsWrites: 'The next snapshot will stall writes.',
    ClockSkew: ['Recent writes cannot be restored by their time, because a clock was wrong.', { alert: 'ClockSkew', delay: 0 }],
    LocksExpiring: ['The locks of a storage with extendLocks are missing, or less than half of their period is left.', { alert: 'LocksExpiring', delay: HOUR }],
    LocksNotExtended: ['The extension of the locks on a storage fails.', { alert: 'LocksExpiring', delay: 6 * HOUR }],
    StorageNotListed: ["The database's backups on a storage cannot be listed, so lost files go unnoticed and retention waits.", { alert: 'BackupFailing', delay: HOUR }],
    StorageFailsOnHost: ["A storage's check fails on the host of a member, which may then be unable to back up or restore.", { alert: 'BackupFailing', delay: 30 * MINUTE }],
    ArchiveNotMerged: ["The small files of the oplog archive cannot be merged, so restores and listings get slower.", { alert: 'RetentionFailing', delay: 6 * HOUR }],
    ReplacedDataKept: 'Many backups of replaced data do not expire.',
    ProofUnfinished: ['The proofs on a storage end without a result, or a snapshot has had none for an hour.', { alert: 'ProofOverdue', delay: HOUR }],
    RetentionFailing: ['The deletion of backups or of old oplog on a storage keeps failing.', { alert: 'RetentionFailing', delay: 6 * HOUR }],
    OplogKeptForProof: 'Retention keeps all oplog since the last proven snapshot, because later proofs fail.',
    EarlierDataUnknown: 'The search for backups of earlier data failed.',
    StorageNotFenced: 'A storage lacks the record of a forced reconfiguration, so it stops no member that was left out.',
    StorageNotCompared: 'The comparison of the members with the storage failed, so they may lack writes that it has.',
    RecordOutdated: 'The database record on a storage, from which a lost database gets its spec and users, could not be updated.',
    StorageNotApproved: 'A storage gets no secrets, because no admin has set or approved its location and password.',
    StorageNotReviewed: ['A storage from before 0.7.0 gets secrets, and no admin has reviewed it.', { source: 'List', category: 'Security', alert: 'UnsafeSetting', delay: MINUTE }],
    SecretsNotRecorded: ['A storage gets no secrets, because its recordSecrets is false.', { source: 'List', severity: 'info' }],
    StorageShared: ['Another namespace has a storage with the same location and password.', { category: 'Security' }],
    OriginalRunning: ['The database from which this one was recovered is running.', { severity: 'critical', event: true, alert: 'OriginalRunning', delay: 0 }],
    StorageSearchFailed: "The search for backups that are newer than the control plane's restored state failed.",
    DataSourceIgnored: 'spec.dataSource was not restored, because the volumes have data.',
    BackupsOffByOldDefault: ['spec.backup is from before 0.8.0, and takes no backups.', { alert: 'UnsafeSetting', delay: 0 }],
    UnencryptedByOldDefault: ['spec.backup is from before 0.8.0, and writes unencrypted backups or oplog slices.', { alert: 'UnsafeSetting', delay: 0 }],
    BackupsUnencrypted: 'Some backups are not encrypted, although their storage has a password.',
    StorageKeysExposed: ["PBM has stored a storage's S3 keys in the database, and they have not changed since.", { category: 'Security', alert: 'UnsafeSetting', delay: 0 }],
    UnencryptedClonesAllowed: ['A storage lets a database without encryption at rest restore the logical backups of one that has it.', { category: 'Security', alert: 'UnsafeSetting', delay: 0 }],
    PbmUnconfined: 'A host cannot confine pbm-agent to the directories of its database.',
    PbmReleaseFlawed: 'The PBM release in use has a known defect.',
    LogicalBackupsWillFail: 'After the FCV is raised to 9.0, logical backups with time series collections cannot be restored.',
    KeptData: 'The members keep the data from before an unrecorded restore.',
    RestartApplications: 'Applications that were connected before a recovery must restart.',
    ExpiryPaused: 'TTL indexes delete no documents since a restore.',
  }),
  ...group({ ...WARNING, category: 'Availability' }, {
    InitialSyncFailed: 'An attempt at an initial sync has failed, and the member copies all data again.',
  }),
  ...group({ ...WARNING, category: 'Availability', alert: 'Rollback', delay: 0 }, {
    RepeatedCrashes: ['A member has crashed three times or more, with less than an hour between two crashes.', { alert: 'RepeatedCrashes', event: true }],
    RolledBack: 'A member has rolled back writes. Its host keeps the removed documents.',
    AbandonedWrites: 'A forced reconfiguration has given up writes. A host keeps them in files.',
    UnreplicatedData: 'A host keeps the old data of a resynced or removed member, which may hold the only copy of some writes.',
  }),
  ...group({ ...WARNING, category: 'Disk' }, {
    DataAtRisk: ['A deletion in Kubernetes loses data when a pod ends.', { severity: 'critical', prefix: 'data is at risk: ', alert: 'DataAtRisk', delay: 10 * SECOND }],
    DiskSlow: ["A member's disk takes over half a second to flush a write.", { event: true, alert: 'DiskSlow', delay: MINUTE }],
    DiskFilling: ['At its growth, a volume will be full within a week.', { alert: 'DiskFilling', delay: MINUTE }],
    DiskUsage: ['What takes the space on a volume that is nearly full.', { severity: 'info' }],
    VolumeOvercommitted: "A volume requests more than its disk's capacity.",
  }),
  ...group({ ...WARNING, category: 'Availability', alert: 'ResourceLimit' }, {
    LimitReached: ['A member has reached a limit of its host or server, or crashed at one within the last hour.', { delay: 0, event: true }],
    LimitNear: ['A member is near a limit of its host or server.', { delay: MINUTE }],
  }),
  ...group({ ...WARNING, category: 'Placement' }, {
    Placement: ['The loss of one Kubernetes node would stop writes, the control plane is on an unreachable node, or the API server cannot call the webhooks that place and evict pods.', { prefix: 'placement: ' }],
    SharedHost: 'Members of a replica set share a host.',
    SharedFailureDomain: 'The loss of one failure domain would stop writes.',
    FailureDomainUnknown: 'Members may share a failure domain.',
    PlacementMismatch: "A member's host no longer matches spec.placement.",
    CleanupPending: 'The host of a removed member is not connected.',
    ForeignVolume: ['The volume of a removed member has another owner.', { reason: 'OwnershipConflict' }],
  }),
  ...group({ ...WARNING, category: 'Security' }, {
    UserNotReady: 'A MongoDBUser, or a user of spec.dataAccess, is not up to date.',
    X509Impostor: ["A client's certificate would pass as a member's.", { reason: 'X509Unavailable' }],
    X509WithoutUnit: "The members' certificates have no OU of their own.",
    CriticalAdvisory: ['The MongoDB build has a fault that needs no login or can lose data, or it was withdrawn.', { alert: 'CriticalAdvisory', delay: MINUTE }],
    EndOfSupport: "MongoDB's support for the release series has ended.",
  }),
  ...group({ ...WARNING, category: 'Configuration' }, {
    SpecWarning: 'A field of the spec has no effect, or a risky one.',
    AgentsOutdated: ['The pods or Zerops runtimes cannot get the current agent.', { alert: 'UnsafeSetting', delay: HOUR }],
    OtherBuild: ['The pods run a build that an earlier release chose instead of spec.version.', { alert: 'UnsafeSetting', delay: HOUR }],
    NotEnforced: 'A field of the spec is not in effect on the running members.',
    ResourcesNotLimited: ['A host cannot limit the CPU and memory of its members.', { reason: 'NotEnforced', severity: 'info' }],
    MemoryTooSmall: ['The memory limit of a pod or container is too small for its member, its agent and their backups.', { alert: 'UnsafeSetting', delay: HOUR, event: true }],
    MemorySize: 'spec.resources.memory does not suit the hosts.',
    UnmanagedMember: 'A replica set has a member that Belay does not manage.',
    SettingsChanged: 'Replica set settings were changed outside Belay.',
    WriteConcernTooStrict: 'The default write concern stalls writes while a member is down, or always.',
    FsyncLocked: 'A member is under an fsyncLock that Belay did not take.',
    MixedCollationVersions: "The members' builds have different ICU versions.",
    AgentTooOld: ["A member's agent is refused, because it is older than the previous release.", { category: 'Availability', event: true }],
    ClockWrong: ["The clocks of a member's host and of the control plane differ by a minute or more, or show an impossible time.", { category: 'Availability' }],
    DuplicateHost: ["A second machine has the identity of a member's host.", { category: 'Availability', event: true }],
    DebugBuild: 'Members run a debug build.',
    DataOutsideVolume: "Links or mount points lead from a member's data directory to other disks, which a restore or resync does not use.",
    WatchedSpecDiffers: 'A watched replica set differs from its spec.',
  }),
  ...group({ ...WARNING, category: 'Changes' }, {
    ShardRemoval: ['A shard is being drained, with effects on backups or on the spec.', { severity: 'info' }],
    PatchFailed: ['An automatic patch has failed, and is not tried again.', { event: true, alert: 'PatchFailed', delay: 0 }],
    PatchHeld: ['An automatic patch lacks a backup, a binary or the permission to interrupt, or its release has failed on another database.', { event: true }],
    IndexBuildWaiting: ['An index build waits for the vote of a member that is not working on it.', { alert: 'WorkStuck', delay: 2 * MINUTE }],
    MigrationsFailing: ["A collection's chunk migrations keep aborting.", { event: true, alert: 'WorkStuck', delay: 2 * MINUTE }],
    MigrationStalled: ['A migration has lost its source, its target or its agent, and is trying again.', { alert: 'MigrationAtRisk', delay: 5 * MINUTE }],
    SourceOplogRunningOut: ['The source of a migration may soon discard changes that were not copied.', { event: true, alert: 'MigrationAtRisk', delay: 0 }],
    LateWrites: ['The source of a migration was written after the cutover.', { severity: 'critical', event: true, alert: 'LateWrites', delay: 0 }],
    LateWritesUnknown: 'The source of a migration cannot be checked for writes after the cutover.',
    OplogHistory: 'After the adoption, change streams cannot resume from an earlier time.',
    DirectClients: 'Clients connect directly to members that an adoption removes.',
    AdoptionFinding: 'An adoption changes something for the users of the replica set, as named in details.reason.',
    SettingsDiffer: 'The new members of an adoption differ from the old primary.',
    FinishInterrupts: 'The adoption cannot be finished with this spec.',
    AwaitingFinish: ['The adoption is not finished, and can still be aborted.', { severity: 'info' }],
  }),
};

// biome-ignore format: one row for each code
const ALERT_ONLY = group({ source: 'Alert', category: 'Backup', severity: 'warning', delay: MINUTE }, {
  ReplicationLag: ['A secondary lags by more than the threshold.', { category: 'Availability', alert: 'ReplicationLag' }],
  OplogWindowShort: ['A full oplog covers less than the threshold.', { category: 'Availability', alert: 'OplogWindowShort' }],
  BackupOverdue: ['A scheduled backup is late.', { alert: 'BackupOverdue' }],
  RestorableRangeEnded: ['A recovery window has an unexpected gap.', { alert: 'RestorableRangeEnded', delay: 0 }],
  DrillFailed: ['The last restore drill failed.', { alert: 'DrillFailed', delay: 0 }],
  DrillOverdue: ['A scheduled restore drill has no result.', { alert: 'DrillOverdue' }],
  StateBackupFailing: ['The scheduled backups of the control plane fail.', { reason: 'StateBackup', alert: 'BackupFailing', delay: 15 * MINUTE }],
  DiskBelowThreshold: ['A volume has less free space than the threshold.', { category: 'Disk', reason: 'BelowThreshold', alert: 'DiskSpaceLow' }],
  OwnCertificateExpiring: ["An agent's certificate or the control-plane CA expires soon, or has expired.", { category: 'Security', alert: 'CertificateExpiring' }],
});

export const PROBLEMS = {
  ...HEALTH,
  ...BLOCKS,
  ...BACKUP_READY,
  ...UNPROTECTED,
  ...OTHER_FAULTS,
  ...DATA_MISSING,
  ...WARNINGS,
  ...ALERT_ONLY,
};

export type ProblemCode = keyof typeof PROBLEMS;
export type HealthCode = keyof typeof HEALTH;
export type BlockCode = keyof typeof BLOCKS;

export const PROBLEM_CODES = Object.keys(PROBLEMS) as readonly ProblemCode[];

/** Undefined for a code of a newer release. */
export const problemInfo = (code: string): ProblemInfo | undefined => PROBLEMS[code as ProblemCode];

/** The first code that has this reason in this part of the status. */
export const codeFor = (source: ProblemSource, reason: string): ProblemCode | undefined =>
  PROBLEM_CODES.find((code) => PROBLEMS[code].source === source && PROBLEMS[code].reason === reason);

/** A problem as `status.warnings` shows it. */
export const warningText = ({ code, message }: { readonly code: string; readonly message: string }): string =>
  `${problemInfo(code)?.prefix ?? ''}${message}`;
