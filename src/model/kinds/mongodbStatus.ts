import { z } from 'zod';
import { commonStatus } from '../schema/envelope.ts';
import { type DeepReadonly, timestampText } from '../schema/fields.ts';
import { adoptionStatusSchema } from './adoption.ts';
import { drillSummarySchema } from './drill.ts';
import { blockSchema, healthSchema, lockSchema } from './health.ts';
import { migrationStatusSchema } from './migration.ts';
import { oplogFileSchema } from './oplogFile.ts';
import { patchStatusSchema } from './patches.ts';
import { nextSnapshotSchema, predictionSchema } from './prediction.ts';
import { proofSummarySchema } from './proof.ts';
import { rangeEndCodeSchema } from './rangeEnd.ts';
import { readBackSummarySchema } from './readBack.ts';
import { remedySchema, statusProblemSchema } from './statusProblem.ts';

/** Where a member stands in its life. */
export const MEMBER_STAGES = [
  'planned',
  'imported',
  'deployed',
  'healthy',
  'syncing',
  'active',
  'reloading',
  'restarting',
  'upgrading',
  'removing',
  'suspended',
] as const;
export type MemberStage = (typeof MEMBER_STAGES)[number];

/** Whether a member can be counted on. Unknown never counts as healthy. */
export const MEMBER_HEALTH = ['healthy', 'unhealthy', 'unknown'] as const;
export type MemberHealth = (typeof MEMBER_HEALTH)[number];

/** What one process of the cluster does. */
export const memberStatusSchema = z.strictObject({
  name: z.string().describe('Name of the member, such as orders-0.'),
  index: z.int().optional().describe('Index of the member. Indexes are never reused.'),
  role: z
    .enum(['replica', 'shard', 'config', 'router'])
    .optional()
    .describe('Role of the process in the cluster.'),
  replicaSet: z.string().optional().describe('Replica set that the member belongs to.'),
  external: z.boolean().optional().describe('Belay only watches the member.'),
  arbiter: z.boolean().optional().describe('The watched member is an arbiter.'),
  serviceId: z
    .string()
    .optional()
    .describe(
      "Service ID. The member's log and configuration are in services/ID in the agent's data directory.",
    ),
  hostName: z.string().optional().describe('Host that the member runs on.'),
  site: z.string().optional().describe('Site of the member, if the spec has sites.'),
  host: z.string().optional().describe('Hostname that the member advertises.'),
  port: z.int().optional().describe('Port that the member listens on.'),
  state: z
    .string()
    .optional()
    .describe('Replica set member state: PRIMARY, SECONDARY, STARTUP2, RECOVERING, DOWN …'),
  health: z.enum(MEMBER_HEALTH).optional().describe('healthy, unhealthy or unknown.'),
  version: z.string().optional().describe('Running version, as reported by the process.'),
  startedAt: timestampText().optional().describe('Start time of the process. Absent if it is not running.'),
  newestRun: z
    .string()
    .optional()
    .describe("Latest release series, such as 8.0, that has opened the member's data files."),
  configVersion: z
    .int()
    .optional()
    .describe('Version of the configuration that the member has acknowledged.'),
  votes: z.int().optional().describe('Votes in the current replica set configuration.'),
  voteSent: z
    .boolean()
    .optional()
    .describe('The member is being made a voting member, and the change is not confirmed yet.'),
  importSent: z
    .boolean()
    .optional()
    .describe('The member is being provisioned, and its host has not confirmed it yet.'),
  priority: z.number().optional().describe('Priority in the current replica set configuration.'),
  hidden: z
    .boolean()
    .optional()
    .describe('Whether the member is hidden in the current replica set configuration.'),
  secondaryDelaySecs: z
    .int()
    .optional()
    .describe('Current replication delay, in seconds. Absent if the member is not delayed.'),
  tags: z
    .record(z.string(), z.string())
    .optional()
    .describe('Tags in the current replica set configuration.'),
  newlyAdded: z.boolean().optional().describe('MongoDB ignores the vote until initial sync has finished.'),
  frozen: z.boolean().optional().describe('The member is not electable after rs.freeze() or rs.stepDown().'),
  fsyncLocked: z.boolean().optional().describe('The member is under fsyncLock.'),
  syncBlocked: z.boolean().optional().describe('The member replicates through one that is under fsyncLock.'),
  tlsMode: z.string().optional().describe('TLS mode in effect.'),
  clusterAuthMode: z
    .string()
    .optional()
    .describe('sendKeyFile, sendX509 or x509, as the process reports it. Absent for keyFile, or if unknown.'),
  neededVolumeBytes: z
    .number()
    .optional()
    .describe('Size to which the volume must grow for the snapshot of spec.dataSource, in bytes.'),
  nearlyFullBytes: z
    .number()
    .optional()
    .describe("Size of the volume's file system, in bytes. Present while it is more than 80 % full."),
  volumeBytes: z
    .number()
    .optional()
    .describe('Size of the volume, or its target size during expansion, in bytes.'),
  lagMillis: z.number().optional().describe('Replication lag, in milliseconds.'),
  stage: z.enum(MEMBER_STAGES).optional().describe('Lifecycle stage of the member.'),
  replaces: z.string().optional().describe('Member that this member replaces.'),
  message: z.string().optional().describe('Current activity of the member, or the reason it is waiting.'),
  failure: z
    .string()
    .optional()
    .describe('Why the process last failed. Absent once the member answers again.'),
  maintenance: lockSchema
    .optional()
    .describe('Maintenance lock on the member. Downtime is expected while it is locked.'),
  progressPercent: z.number().optional().describe('Progress of an initial sync or of seeding, 0 to 100.'),
  initialSync: z
    .object({
      method: z.enum(['Snapshot', 'Logical']).describe("A snapshot, or MongoDB's initial sync."),
      reason: z.string().describe('Why this method is used.'),
      backup: z.string().optional().describe('The snapshot. With Logical, the one that was given up.'),
      oplogFile: oplogFileSchema.optional().describe("Whether seeding skipped the oplog's file."),
    })
    .optional()
    .describe('How the member gets or got its data, as chosen by spec.initialSync.'),
  killedAt: timestampText()
    .optional()
    .describe('When the agent last killed this member because it did not shut down in time.'),
  outOfMemoryAt: timestampText()
    .optional()
    .describe("When the kernel killed this member for lack of memory, if that was the member's last crash."),
  lastSeen: timestampText().optional().describe('When the agent last reported this member.'),
});
export type MemberStatus = DeepReadonly<z.output<typeof memberStatusSchema>>;

/** What one replica set of the cluster does. */
export const replicaSetStatusSchema = z.strictObject({
  name: z.string().describe('Name of the replica set.'),
  role: z.enum(['replica', 'shard', 'config']).optional().describe('Role of the replica set in the cluster.'),
  stage: z.enum(['planned', 'users', 'ready']).optional().describe('Bootstrap stage of the replica set.'),
  term: z.int().optional().describe('Election term.'),
  configVersion: z.int().optional().describe('Version of the replica set configuration.'),
  primary: z.string().optional().describe('Name of the primary.'),
  voters: z.int().optional().describe('Voting members.'),
  healthyVoters: z.int().optional().describe('Voting members known to be healthy.'),
  majority: z.int().optional().describe('Votes needed to elect a primary and to acknowledge writes.'),
  featureCompatibilityVersion: z.string().optional().describe('Current feature compatibility version.'),
  defaultWriteConcern: z
    .union([z.int(), z.string()])
    .optional()
    .describe('The w value set with setDefaultRWConcern. Absent if it is majority or was never set.'),
  writeConcernTags: z
    .record(z.string(), z.number())
    .optional()
    .describe('For a custom default write concern, the number of different values required of each tag.'),
  unmanagedMembers: z
    .array(
      z.strictObject({
        host: z.string().describe('Host and port in the replica set configuration.'),
        healthy: z.boolean().describe('Heartbeats show the member as reachable and caught up.'),
        votes: z.int().describe('Votes of the member.'),
        priority: z.number().describe('Election priority.'),
        arbiter: z.boolean().describe('Whether the member is an arbiter.'),
        delayed: z.boolean().describe('Whether the member has a replication delay.'),
        newlyAdded: z.boolean().describe('MongoDB ignores the vote until initial sync has finished.'),
        tags: z.record(z.string(), z.string()).describe('Replica set tags.'),
      }),
    )
    .optional()
    .describe('Members of the replica set configuration that Belay does not manage.'),
  registered: z.boolean().optional().describe('Whether the replica set has been added as a shard.'),
});
export type ReplicaSetStatus = DeepReadonly<z.output<typeof replicaSetStatusSchema>>;

const backupSummary = z.strictObject({
  running: z.string().optional().describe('Backup that is running.'),
  member: z.string().optional().describe('Member whose files the running snapshot copies.'),
  members: z
    .array(z.string())
    .optional()
    .describe('All such members, while the shards of a cluster are copied.'),
  lastSuccessful: z
    .strictObject({
      name: z.string().describe('Name of the Backup.'),
      restoreTo: timestampText().describe('Point in time at which the backup is consistent.'),
      provenUntil: timestampText()
        .optional()
        .describe('A proof has replayed the oplog after it until this time, in place of a new snapshot.'),
    })
    .optional()
    .describe('The newest backup that can be restored.'),
  lastSnapshot: z
    .strictObject({
      addedBytes: z.number().describe('Bytes that it added to the storage.'),
      lockedMillis: z
        .number()
        .describe('Longest time for which it kept a member under fsyncLock, in milliseconds.'),
    })
    .optional()
    .describe('The newest snapshot that can be restored.'),
  proof: proofSummarySchema.optional().describe('Whether Belay has restored from the newest snapshot.'),
  maxWriteStall: z
    .string()
    .optional()
    .describe(
      'How long a snapshot may stall writes that need its member. Absent if the spec sets no such limit.',
    ),
  damagedAfter: z
    .array(timestampText())
    .optional()
    .describe('Times of snapshots that begin no range, because the archive is damaged directly after them.'),
  restorable: z
    .array(
      z.strictObject({
        from: timestampText().describe(
          'Start of the range. The earliest restorable time is one second later.',
        ),
        to: timestampText().describe('Latest point in time.'),
        endReason: z.string().optional().describe('Why later oplog does not extend the range.'),
        endCode: rangeEndCodeSchema.optional(),
        cloneOnly: z
          .boolean()
          .optional()
          .describe(
            'Only a clone can restore it, because the feature compatibility version, the number of shards or the ICU version of the build has changed since.',
          ),
      }),
    )
    .describe('Time ranges for point-in-time recovery, oldest first.'),
  latestPosition: z
    .string()
    .optional()
    .describe('The oplogPosition that restores every archived write. Absent if the newest range has ended.'),
  clockSkew: z
    .strictObject({
      from: timestampText().describe('Last exact time before the period.'),
      to: timestampText().describe('First exact time after the period.'),
    })
    .optional()
    .describe('A current or recent period that cannot be restored by time, because a clock was wrong.'),
  pitr: z
    .enum(['Disabled', 'WaitingForBase', 'Starting', 'Running'])
    .describe('Whether the oplog is being saved.'),
  archive: z
    .strictObject({
      savedUntil: timestampText().optional().describe('The archive has the writes before this time.'),
      members: z.array(z.string()).describe('Members that upload the oplog, one for each replica set.'),
      previousStorage: z
        .string()
        .optional()
        .describe('The BackupStorage that also gets the oplog, until the new one has a base snapshot.'),
    })
    .optional()
    .describe('The oplog archive of a recoveryWindow.'),
  schedules: z
    .array(
      z.strictObject({
        name: z.string().describe('Name of the schedule.'),
        next: timestampText().optional().describe('Time of the next run.'),
        skipped: z.int().describe('Runs skipped because the previous backup had not finished.'),
        since: timestampText()
          .optional()
          .describe('Time since which runs of this cron expression are expected.'),
        lastSuccessful: timestampText()
          .optional()
          .describe(
            'Time of the data in its last usable backup, or in an unscheduled one of the same type and storage.',
          ),
        provenUntil: timestampText()
          .optional()
          .describe('Of an automatic schedule: how far a snapshot or a proof in its place has reached.'),
      }),
    )
    .describe('The active schedules.'),
});

const backupSummarySchema = backupSummary.extend({
  predictions: z
    .array(predictionSchema)
    .optional()
    .describe("From this database's own measurements, for each storage that has a snapshot."),
  nextSnapshots: z
    .array(nextSnapshotSchema)
    .optional()
    .describe('For each storage whose snapshots Belay times itself.'),
  readBack: z
    .array(readBackSummarySchema)
    .optional()
    .describe('How far the stored files have been read back, for each storage.'),
  destinations: z
    .array(
      z.strictObject({
        storage: z.string().describe('Name of the BackupStorage.'),
        recoveryWindow: z.string().describe('Length of its recovery window.'),
        savedUntil: timestampText().optional().describe('Its archive has the writes before this time.'),
        ...backupSummary.pick({ pitr: true, restorable: true, lastSuccessful: true, proof: true }).shape,
        protectedUntil: timestampText()
          .optional()
          .describe('With extendLocks, its files are locked until this time.'),
        problem: z.string().optional().describe('Why it does not get the latest writes.'),
      }),
    )
    .optional()
    .describe(
      'With spec.backup.copies: what the main storage and each copy can restore alone. The other fields cover all of them together.',
    ),
});

/** Status of a MongoDB. */
export const mongodbStatusSchema = z.strictObject({
  ...commonStatus,
  health: healthSchema
    .optional()
    .describe('Whether the database serves applications, whatever change is in progress.'),
  problems: z
    .array(statusProblemSchema)
    .optional()
    .describe(
      'Everything that is wrong, with at most 20 entries for each code. Health, blocks, conditions and warnings show parts of it.',
    ),
  blocks: z
    .array(blockSchema)
    .optional()
    .describe('Why reconciliation is blocked, grouped by cause. Absent if it is not.'),
  now: z
    .string()
    .optional()
    .describe('Summary of the current activity, or why it is blocked. Absent when idle.'),
  version: z.string().optional().describe('Version that all members run. Absent while versions differ.'),
  newerVersion: z
    .string()
    .optional()
    .describe(
      'Newest patch release after spec.version that the host of every member has, or finds in its installation sources.',
    ),
  endOfSupport: z
    .string()
    .optional()
    .describe("Last day of MongoDB's support for the release series, as YYYY-MM-DD."),
  advisories: z
    .strictObject({
      count: z.int().describe('Number of advisories that affect it.'),
      critical: z
        .array(z.string())
        .describe(
          'The newest 50 that need no login or can lose data, without the acknowledged ones. A withdrawn build adds its version.',
        ),
      others: z.array(z.string()).describe('The newest 10 of the others.'),
      fixedIn: z
        .string()
        .optional()
        .describe('First Community release of the series without the critical ones.'),
      fixedBuild: z
        .string()
        .optional()
        .describe(
          'Newest build of the same source without a critical advisory that the host of every member offers.',
        ),
    })
    .optional()
    .describe('The advisories that affect the build of the members. Absent if the catalog has none.'),
  patch: patchStatusSchema.optional(),
  featureCompatibilityVersion: z.string().optional().describe('Current feature compatibility version.'),
  readyMembers: z.int().optional().describe('Number of healthy, active members.'),
  totalMembers: z.int().optional().describe('Desired number of members.'),
  primary: z.string().optional().describe('Name of the primary of a replica set.'),
  members: z.array(memberStatusSchema).default([]).describe('Status of each mongod and mongos process.'),
  replicaSets: z.array(replicaSetStatusSchema).default([]).describe('Status of each replica set.'),
  parallelRollout: z
    .strictObject({
      maxShards: z.int().describe('spec.maintenance.maxParallelShards as a number of shards.'),
      canary: z.string().describe('Shard that finishes before the others begin.'),
      currentShards: z.array(z.string()).describe('Shards whose turn it is.'),
      remainingShards: z.int().describe('Number of shards that have not finished.'),
      waitingFor: z.array(z.string()).describe('Unhealthy members that hold up further restarts.'),
    })
    .optional()
    .describe('Present while a change is rolled out to several shards at a time.'),
  shardRemoval: z
    .strictObject({
      shards: z.array(z.string()).describe('Shards that are being removed.'),
      message: z.string().describe('The next step of the removal, or what it waits for.'),
      remaining: z
        .strictObject({
          chunks: z.number().describe('Chunks of sharded collections.'),
          chunkBytes: z.number().optional().describe('Uncompressed size of those chunks.'),
          collections: z.number().describe('Unsharded collections.'),
          databases: z.number().describe('Databases whose primary shard is being removed.'),
        })
        .optional()
        .describe('Data that is still on those shards.'),
      lastMigrationAt: z.string().optional().describe('When a chunk last left them.'),
    })
    .optional()
    .describe('Progress of the removal of shards.'),
  awaitsDataSource: z
    .boolean()
    .optional()
    .describe(
      'The database has never served, and no restore is under way, so spec.dataSource can be changed.',
    ),
  emptyStart: z
    .strictObject({
      at: timestampText().describe('Time of the first search.'),
      searched: z.array(z.string()).describe('The places that had no earlier data.'),
    })
    .optional()
    .describe('Present if the database began without data, and Belay found no earlier backups of it.'),
  completedChanges: z
    .array(
      z.strictObject({
        generation: z.int().describe('Generation of the spec.'),
        at: timestampText().describe('When its change ended.'),
        result: z
          .enum(['Applied', 'Paused'])
          .describe('Applied, or Paused if spec.paused kept Belay from acting on it.'),
      }),
    )
    .optional()
    .describe('The last ten changes of the spec that ended before another replaced them, oldest first.'),
  expiryPaused: z
    .boolean()
    .optional()
    .describe('A restore has turned the TTL monitor off, until a ResumeExpiry operation.'),
  balancer: z.enum(['on', 'off']).optional().describe('Current state of the balancer.'),
  balancerBefore: z
    .enum(['on', 'off'])
    .optional()
    .describe(
      'Balancer state to restore after a rolling change. Present only while Belay keeps the balancer stopped.',
    ),
  endpoints: z
    .array(
      z.strictObject({
        kind: z.enum(['private', 'public']).describe('Whether the endpoint is internal or external.'),
        member: z.string().optional().describe('Member that serves the endpoint.'),
        host: z.string().describe('Hostname or IP address.'),
        port: z.int().describe('Port.'),
      }),
    )
    .default([])
    .describe('Endpoints for client connections.'),
  connectionString: z.string().optional().describe('Connection string without credentials.'),
  publicConnectionString: z.string().optional().describe('Connection string for external clients.'),
  operation: z.string().optional().describe('Name of the running operation.'),
  operations: z
    .array(
      z.strictObject({
        uid: z.string().describe('UID of the Operation.'),
        name: z.string().describe('Name of the Operation.'),
        type: z.string().describe('Type of the operation, such as Restart or Replace.'),
        state: z.enum(['Running', 'Succeeded', 'Failed', 'Cancelled']).describe('State of the operation.'),
        message: z.string().optional().describe('Result of the operation.'),
        requestedBy: z.string().optional().describe('User who made the request.'),
      }),
    )
    .optional()
    .describe('Running and recently finished operations. Absent if there are none.'),
  windowOverride: z
    .strictObject({
      until: timestampText().describe('When the override expires.'),
      operation: z.string().describe('Operation that requested the override.'),
      reason: z.string().optional().describe('Reason for the override.'),
      requestedBy: z.string().optional().describe('User who made the request.'),
    })
    .optional()
    .describe('Active override that allows changes outside the maintenance windows.'),
  waits: z
    .array(
      z.strictObject({
        reason: z.string().describe('Reason for the wait, as in the Progressing condition.'),
        member: z.string().optional().describe('Member that Belay is waiting for.'),
        since: timestampText().describe('When the wait began or last made progress.'),
      }),
    )
    .optional()
    .describe('Waits with a time limit. Past the limit, the Blocked condition has the reason Stalled.'),
  remedies: z
    .array(remedySchema)
    .optional()
    .describe(
      'What to do about blocks, faults, conditions and warnings. Remedies that lose no data come first. Absent if nothing is needed.',
    ),
  backup: backupSummarySchema
    .optional()
    .describe('Backups and point-in-time recovery; absent without spec.backup.'),
  undeclaredUsers: z
    .array(z.string())
    .optional()
    .describe(
      'Up to 20 users that exist in MongoDB without a MongoDBUser, like db.username. Administrators come first.',
    ),
  dataAccess: z
    .strictObject({
      server: z.string().describe('Program that serves the MCP endpoints.'),
      users: z
        .array(
          z.strictObject({
            username: z.string().describe('Name of the user in admin.'),
            roles: z
              .array(
                z.strictObject({
                  role: z.string().describe('Name of the role.'),
                  db: z.string().describe('Database of the role.'),
                }),
              )
              .describe('Roles that the database last confirmed.'),
          }),
        )
        .describe('Users of the MCP server.'),
    })
    .optional()
    .describe('Effective grants of spec.dataAccess.'),
  adoption: adoptionStatusSchema.optional().describe('Progress of spec.adoption.'),
  migration: migrationStatusSchema.optional().describe('Progress of spec.migration.'),
  drills: drillSummarySchema.optional().describe('When a restore was last proven, and the next drill.'),
  planned: z.array(z.string()).optional().describe('Descriptions of the next planned steps.'),
});
export type MongoDBStatus = DeepReadonly<z.output<typeof mongodbStatusSchema>>;
