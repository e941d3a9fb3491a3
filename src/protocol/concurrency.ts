/**
 * What each kind of long-running work does while another kind is under way on the same database. Decision 75 has the design.
 *
 * A row belongs to the work that decides, and a column names what it meets. For example, the row `Rehearsal` has
 * `Backup: 'waits'` and `CollectionRestore: 'stops'`: a rehearsal does not begin during either, and one that runs ends when a
 * collection restore begins. A row has a cell for every family, and a cell for a single kind overrides that of its family.
 */

import type { OperationType } from '../model/index.ts';

export type Relation =
  /** It ignores the other work. */
  | 'runs'
  /** It does not begin until the other has ended. */
  | 'waits'
  /** It waits for a limited time, and then begins anyway. */
  | 'defers'
  /** Like `waits`. If it is running already, it is cancelled. */
  | 'stops'
  /** Like `defers`. If it is running already and holds up the other, it is cancelled. */
  | 'yields'
  | 'refused';

export type OperationFamily =
  /** Changes every member, or a setting of the whole cluster. */
  | 'ClusterOperation'
  /** Mends one member, or moves away from it. */
  | 'MemberOperation'
  /** Loads a running member's disk, and holds locks in its server. */
  | 'Compaction'
  /** Changes Belay's records, or works beside the members. */
  | 'OtherOperation';

/** Kinds of work that other work treats alike, unless a cell says otherwise. */
export type Family =
  | OperationFamily
  | 'QueuedRestore'
  | 'Restore'
  | 'CollectionRestore'
  | 'Rehearsal'
  | 'Proof'
  | 'Download'
  | 'Backup'
  | 'Adoption'
  | 'Migration'
  | 'ShardRemoval'
  | 'Rollout'
  | 'Scaling';

/** Admission refuses the other types, which have objects of their own. */
export type QueuedType = Exclude<OperationType, 'Backup' | 'DeleteBackup' | 'Restore'>;

/** The types of Operation, and the cases of a type that meet other work differently. */
export type OperationKind =
  | QueuedType
  /** A Restart of frozen members. */
  | 'Kill'
  /** A Replace, Move or Resync of a damaged member. Once it runs, it counts as its type. */
  | 'Repair'
  /** A Replace in pods. */
  | 'ReplaceVolume'
  /** A MoveData of a member that does not start on its new disk. Once it runs, it counts as its type. */
  | 'MoveDataAgain'
  /** A ResumeExpiry of restored collections. */
  | 'SetTtls'
  /** An AcceptDataLoss for the data of single members. Once it runs, it counts as its type. */
  | 'AcceptMemberLoss';

const OPERATION_FAMILIES = {
  Restart: 'ClusterOperation',
  RotateTLS: 'ClusterOperation',
  RotateUsers: 'ClusterOperation',
  RotateKeyfile: 'ClusterOperation',
  RaiseFCV: 'ClusterOperation',
  StartBalancer: 'ClusterOperation',
  StopBalancer: 'ClusterOperation',
  /** A Restart of one member. */
  RestartMember: 'MemberOperation',
  Kill: 'MemberOperation',
  Resync: 'MemberOperation',
  Replace: 'MemberOperation',
  Move: 'MemberOperation',
  ReplaceVolume: 'MemberOperation',
  Switchover: 'MemberOperation',
  Compact: 'Compaction',
  MoveData: 'OtherOperation',
  ForceReconfig: 'OtherOperation',
  Suspend: 'OtherOperation',
  Resume: 'OtherOperation',
  OverrideWindows: 'OtherOperation',
  ResumeExpiry: 'OtherOperation',
  SetTtls: 'OtherOperation',
  AcceptDataLoss: 'OtherOperation',
  RetryPatch: 'OtherOperation',
  SkipPatch: 'OtherOperation',
  RevertPatch: 'OtherOperation',
  FinishAdoption: 'OtherOperation',
  AbortAdoption: 'OtherOperation',
  ResumeAdoption: 'OtherOperation',
  Cutover: 'OtherOperation',
  RestartMigration: 'OtherOperation',
} as const satisfies Record<QueuedType, OperationFamily> & Record<string, OperationFamily>;

/** Everything that other work can meet. `workUnderWay` in the planner finds each of them. */
export const FAMILIES = {
  ...OPERATION_FAMILIES,
  QueuedRestore: 'QueuedRestore',
  /** Nothing shows that `spec.dataSource` was restored, so the user may yet ask for a restore. */
  UnprovenClone: 'QueuedRestore',
  /** The members download and prepare the data while the database serves. */
  PreparingRestore: 'Restore',
  ExclusiveRestore: 'Restore',
  /** The database serves again, and the restore waits for its last members or checks. */
  EndingRestore: 'Restore',
  /** A restore has ended and left incomplete data, or the members are returning to the previous data. */
  FailedRestore: 'Restore',
  EmptyClone: 'Restore',
  CollectionRestore: 'CollectionRestore',
  Rehearsal: 'Rehearsal',
  Proof: 'Proof',
  /** An agent reads a snapshot for anything but a proof, such as seeding a member. */
  Download: 'Download',
  /** A snapshot, or a backup by PBM. */
  Backup: 'Backup',
  /** Another job on the storage, such as deleting a backup. */
  BackupJob: 'Backup',
  Takeover: 'Adoption',
  BackupsOnlyAdoption: 'Adoption',
  StandaloneAdoption: 'Adoption',
  Migration: 'Migration',
  ShardRemoval: 'ShardRemoval',
  /** A collection or database is moving off a shard that is being removed. */
  ShardMove: 'ShardRemoval',
  /** A member restarts for a new configuration, version or patch. */
  Rollout: 'Rollout',
  /** Members are being created, filled, resized or removed. */
  Scaling: 'Scaling',
  /** A new member takes the place of another, on request or automatically. */
  Replacement: 'Scaling',
} as const satisfies Record<string, Family>;

export type ActivityKind = keyof typeof FAMILIES;

export const isOperation = (kind: ActivityKind): boolean => Object.hasOwn(OPERATION_FAMILIES, kind);

/**
 * `Allowed` has only the relations that the row's work carries out, so that every cell takes effect. Work with a queue of its own
 * has no cell for its `Own` family.
 */
type Row<Allowed extends Relation, Own extends Family = never> = Readonly<
  Record<Exclude<Family, Own>, 'runs' | Allowed> &
    Partial<Record<Exclude<ActivityKind, Family>, 'runs' | Allowed>>
>;

/** Only a restore, or a later request of another operation, can stop an operation. */
type Stopper = 'ExclusiveRestore' | QueuedType;
type OperationRow = Omit<Row<'waits' | 'refused'>, Stopper> &
  Readonly<Partial<Record<Stopper, 'runs' | 'waits' | 'refused' | 'stops'>>>;

const operations = <R extends Relation>(relation: R): Record<OperationFamily, R> => ({
  ClusterOperation: relation,
  MemberOperation: relation,
  Compaction: relation,
  OtherOperation: relation,
});

/** Most operations run one at a time, on a settled database that Belay manages. */
const QUEUED = {
  ...operations('waits'),
  QueuedRestore: 'runs',
  Restore: 'runs',
  // The operation's progress would describe the replaced data.
  ExclusiveRestore: 'stops',
  CollectionRestore: 'runs',
  Rehearsal: 'runs',
  Proof: 'runs',
  Download: 'runs',
  // Each step says whether it waits for a backup.
  Backup: 'runs',
  Adoption: 'refused',
  Takeover: 'runs',
  Migration: 'runs',
  ShardRemoval: 'runs',
  Rollout: 'waits',
  Scaling: 'waits',
} as const satisfies OperationRow;

/** The operation has its own conditions on the members, or may be what a rollout waits for. */
const UNSETTLED = { ...QUEUED, Rollout: 'runs', Scaling: 'runs' } as const;
/** A running operation may be waiting for this one. */
const AT_ONCE = { ...UNSETTLED, ...operations('runs') } as const;

/** It would shut out the external members, or stop the members that they depend on. */
const AFTER_ADOPTION = { Takeover: 'refused' } as const;
/** It changes only Belay's own member and user, or the collections that Belay has restored. */
const ON_BACKUP_MEMBER = { BackupsOnlyAdoption: 'runs' } as const;
/** It leaves the data in the files to which a standalone server can return. */
const KEEPS_FILES = { StandaloneAdoption: 'runs' } as const;
const IN_ANY_ADOPTION = { ...ON_BACKUP_MEMBER, ...KEEPS_FILES } as const;

const OPERATIONS: Readonly<Record<OperationKind, OperationRow>> = {
  Restart: { ...QUEUED, ...IN_ANY_ADOPTION },
  // The restore may be waiting for the frozen member.
  Kill: { ...AT_ONCE, ...IN_ANY_ADOPTION, ExclusiveRestore: 'runs' },
  RotateTLS: { ...QUEUED, ...KEEPS_FILES },
  RotateUsers: { ...QUEUED, ...KEEPS_FILES },
  RotateKeyfile: { ...QUEUED, ...AFTER_ADOPTION },
  RaiseFCV: { ...QUEUED, ...AFTER_ADOPTION },
  Compact: { ...QUEUED, ...AFTER_ADOPTION },
  StartBalancer: QUEUED,
  StopBalancer: QUEUED,
  MoveData: { ...QUEUED, ...ON_BACKUP_MEMBER },
  MoveDataAgain: { ...UNSETTLED, ...ON_BACKUP_MEMBER },
  Resync: { ...UNSETTLED, ...ON_BACKUP_MEMBER },
  Replace: { ...UNSETTLED, ...ON_BACKUP_MEMBER },
  ReplaceVolume: { ...UNSETTLED, ...ON_BACKUP_MEMBER },
  Move: { ...UNSETTLED, ...ON_BACKUP_MEMBER },
  Repair: { ...AT_ONCE, ...ON_BACKUP_MEMBER },
  Switchover: UNSETTLED,
  ForceReconfig: { ...AT_ONCE, ForceReconfig: 'waits' },
  // Either may itself be waiting, so the opposite request must not queue behind it.
  Suspend: { ...UNSETTLED, ...AFTER_ADOPTION, Resume: 'stops' },
  Resume: { ...UNSETTLED, Suspend: 'stops' },
  OverrideWindows: { ...AT_ONCE, ...IN_ANY_ADOPTION, ExclusiveRestore: 'runs' },
  ResumeExpiry: { ...UNSETTLED, ...IN_ANY_ADOPTION, Migration: 'refused' },
  SetTtls: { ...UNSETTLED, ...IN_ANY_ADOPTION, Restore: 'waits', FailedRestore: 'runs', Migration: 'waits' },
  // It changes the directory that a job on the storage is using.
  AcceptDataLoss: { ...UNSETTLED, Backup: 'waits' },
  AcceptMemberLoss: AT_ONCE,
  RetryPatch: AT_ONCE,
  SkipPatch: AT_ONCE,
  RevertPatch: AT_ONCE,
  FinishAdoption: { ...AT_ONCE, ...KEEPS_FILES },
  AbortAdoption: { ...AT_ONCE, ...IN_ANY_ADOPTION },
  ResumeAdoption: { ...AT_ONCE, ...IN_ANY_ADOPTION },
  Cutover: AT_ONCE,
  RestartMigration: AT_ONCE,
};

/** An operation that this version cannot run queues like a Restart, and fails when its turn comes. */
export const queuedType = (type: OperationType): QueuedType =>
  Object.hasOwn(OPERATIONS, type) ? (type as QueuedType) : 'Restart';

/** Changes to the members, which wait only while a restore controls them. */
const MEMBER_CHANGE = {
  ...operations('runs'),
  QueuedRestore: 'runs',
  Restore: 'runs',
  ExclusiveRestore: 'waits',
  CollectionRestore: 'runs',
  Rehearsal: 'runs',
  Proof: 'runs',
  Download: 'runs',
  Backup: 'runs',
  Adoption: 'runs',
  Migration: 'runs',
  ShardRemoval: 'runs',
  Rollout: 'runs',
  Scaling: 'runs',
} as const satisfies Row<'waits'>;

/** A restore needs the shards for which it was accepted. */
const SHARD_DRAIN = {
  ...operations('runs'),
  QueuedRestore: 'waits',
  Restore: 'waits',
  EmptyClone: 'runs',
  CollectionRestore: 'runs',
  Rehearsal: 'runs',
  Proof: 'runs',
  Download: 'runs',
  Backup: 'runs',
  Adoption: 'runs',
  Migration: 'runs',
  Rollout: 'runs',
  Scaling: 'runs',
} as const satisfies Row<'waits', 'ShardRemoval'>;

const RESTORE = {
  // An operation or a rollout may be stuck on the damage that the restore repairs.
  ...operations('defers'),
  Rollout: 'defers',
  Restore: 'runs',
  ExclusiveRestore: 'waits',
  EndingRestore: 'waits',
  CollectionRestore: 'runs',
  Rehearsal: 'runs',
  Proof: 'runs',
  Download: 'runs',
  Backup: 'waits',
  Adoption: 'refused',
  Migration: 'refused',
  ShardRemoval: 'runs',
  Scaling: 'runs',
} as const satisfies Row<'waits' | 'defers' | 'refused', 'QueuedRestore'>;

/** Only the agent knows in time whether its server runs `compact`, and all writes would wait for that command's end. */
export const SNAPSHOT_LOCK = {
  ...operations('runs'),
  Compaction: 'refused',
  QueuedRestore: 'runs',
  Restore: 'runs',
  CollectionRestore: 'runs',
  Rehearsal: 'runs',
  Proof: 'runs',
  Download: 'runs',
  Adoption: 'runs',
  Migration: 'runs',
  ShardRemoval: 'runs',
  Rollout: 'runs',
  Scaling: 'runs',
} as const satisfies Record<Exclude<Family, 'Backup'>, 'runs' | 'refused'>;

/** The rows of the work that is no Operation, with the relations that each carries out. */
interface OtherWork {
  readonly Scaling: Row<'waits'>;
  readonly AutomaticRepair: Row<'waits'>;
  readonly SlowDiskStepDown: Row<'waits'>;
  readonly Patch: Row<'waits'>;
  /** The job of a Compact operation on one member. */
  readonly CompactionJob: Row<'waits' | 'stops'>;
  readonly ShardDrain: Row<'waits', 'ShardRemoval'>;
  readonly ShardMove: Row<'waits', 'ShardRemoval'>;
  /** The last step, which takes the empty shard out of the cluster. */
  readonly ShardCommit: Row<'waits', 'ShardRemoval'>;
  readonly Backup: Row<'waits' | 'defers' | 'stops' | 'yields', 'Backup'>;
  readonly SnapshotLock: typeof SNAPSHOT_LOCK;
  readonly Restore: Row<'waits' | 'defers' | 'refused', 'QueuedRestore'>;
  /** A restore by PBM into the running members. */
  readonly InPlaceRestore: OtherWork['Restore'];
  readonly CollectionRestore: Row<'waits' | 'stops', 'CollectionRestore'>;
  readonly Rehearsal: Row<'waits' | 'stops' | 'refused', 'Rehearsal'>;
  readonly Proof: Row<'waits' | 'stops', 'Proof'>;
  readonly Seeding: Row<'refused', 'Download'>;
}

export type Work = OperationKind | keyof OtherWork;

const TABLE: OtherWork & typeof OPERATIONS = {
  ...OPERATIONS,
  Scaling: {
    ...MEMBER_CHANGE,
    ClusterOperation: 'waits',
    RestartMember: 'waits',
    Replace: 'waits',
    Move: 'waits',
    Replacement: 'waits',
  },
  AutomaticRepair: MEMBER_CHANGE,
  // A compaction may be the cause of the slowness.
  SlowDiskStepDown: {
    ...MEMBER_CHANGE,
    Compaction: 'waits',
    Switchover: 'waits',
    BackupsOnlyAdoption: 'waits',
  },
  Patch: {
    ...operations('waits'),
    QueuedRestore: 'waits',
    UnprovenClone: 'runs',
    Restore: 'waits',
    CollectionRestore: 'runs',
    Rehearsal: 'runs',
    Proof: 'runs',
    Download: 'runs',
    Backup: 'runs',
    Adoption: 'waits',
    Migration: 'waits',
    ShardRemoval: 'waits',
    Rollout: 'waits',
    Scaling: 'waits',
  },
  CompactionJob: { ...MEMBER_CHANGE, Backup: 'stops', Rollout: 'waits', Scaling: 'waits' },
  ShardDrain: SHARD_DRAIN,
  // A restart can abort the move.
  ShardMove: { ...SHARD_DRAIN, Rollout: 'waits' },
  // An operation may be working on the shard's members.
  ShardCommit: { ...SHARD_DRAIN, ...operations('waits'), Rollout: 'waits' },
  Backup: {
    // The limit keeps stuck work from ending the backups. A repair cannot wait for hours of upload.
    ...operations('defers'),
    MemberOperation: 'yields',
    ForceReconfig: 'waits',
    Rollout: 'defers',
    ShardRemoval: 'defers',
    ShardMove: 'waits',
    // A backup of incomplete data would displace the good ones.
    QueuedRestore: 'runs',
    Restore: 'waits',
    PreparingRestore: 'runs',
    ExclusiveRestore: 'stops',
    Migration: 'waits',
    CollectionRestore: 'runs',
    Rehearsal: 'runs',
    Proof: 'runs',
    Download: 'runs',
    Adoption: 'runs',
    Scaling: 'runs',
  },
  SnapshotLock: SNAPSHOT_LOCK,
  Restore: RESTORE,
  // It cancels no operation, and would bring back the old passwords in the middle of a rotation.
  InPlaceRestore: { ...RESTORE, RotateUsers: 'waits' },
  CollectionRestore: {
    ...operations('runs'),
    QueuedRestore: 'runs',
    Restore: 'waits',
    ExclusiveRestore: 'stops',
    FailedRestore: 'runs',
    Rehearsal: 'runs',
    Proof: 'runs',
    Download: 'runs',
    Backup: 'runs',
    Adoption: 'runs',
    Migration: 'waits',
    ShardRemoval: 'runs',
    Rollout: 'runs',
    Scaling: 'runs',
  },
  Rehearsal: {
    ...operations('runs'),
    QueuedRestore: 'runs',
    // A restore may need the rehearsal's disk space and memory.
    Restore: 'stops',
    FailedRestore: 'runs',
    CollectionRestore: 'stops',
    Proof: 'runs',
    Download: 'runs',
    // A backup would store the samples with the data files.
    Backup: 'waits',
    BackupJob: 'runs',
    Adoption: 'refused',
    BackupsOnlyAdoption: 'runs',
    Migration: 'waits',
    ShardRemoval: 'runs',
    Rollout: 'runs',
    Scaling: 'runs',
  },
  // A proof can be repeated later, so it makes way for all other work that reads a snapshot.
  Proof: {
    ...operations('runs'),
    QueuedRestore: 'runs',
    Restore: 'stops',
    CollectionRestore: 'stops',
    Rehearsal: 'stops',
    Download: 'stops',
    // The backup needs the memory.
    Backup: 'waits',
    Adoption: 'runs',
    Migration: 'stops',
    ShardRemoval: 'runs',
    Rollout: 'runs',
    Scaling: 'runs',
  },
  // The member then runs an initial sync.
  Seeding: {
    ...operations('runs'),
    QueuedRestore: 'runs',
    Restore: 'runs',
    ExclusiveRestore: 'refused',
    EndingRestore: 'refused',
    CollectionRestore: 'runs',
    Rehearsal: 'runs',
    Proof: 'runs',
    Backup: 'runs',
    Adoption: 'runs',
    Migration: 'runs',
    ShardRemoval: 'runs',
    Rollout: 'runs',
    Scaling: 'runs',
  },
};

export const WORKS = Object.keys(TABLE) as readonly Work[];

/** For each effect, the first of the other work that has it. */
export interface Meeting<Other> {
  readonly refusedBy: Other | undefined;
  readonly waitsFor: Other | undefined;
  /** Waits for a limited time. */
  readonly defersTo: Other | undefined;
  readonly stoppedBy: Other | undefined;
}

/** What the other work that is under way means for this work. */
export function meet<Other extends { readonly kind: ActivityKind }>(
  work: Work,
  others: readonly Other[],
): Meeting<Other> {
  const row: Partial<Record<ActivityKind | Family, Relation>> = TABLE[work];
  const first = (...relations: Relation[]): Other | undefined =>
    others.find(({ kind }) => relations.includes(row[kind] ?? row[FAMILIES[kind]] ?? 'runs'));
  return {
    refusedBy: first('refused'),
    waitsFor: first('waits', 'stops'),
    defersTo: first('defers', 'yields'),
    stoppedBy: first('stops', 'yields'),
  };
}
