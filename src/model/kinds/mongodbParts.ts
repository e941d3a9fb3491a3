import { z } from 'zod';
import { KIB } from '../../base/units.ts';
import { ADVISORY_ID } from '../mongodb/buildCatalog.ts';
import {
  checkedText,
  cidrText,
  cronText,
  type DeepReadonly,
  durationText,
  durationWithin,
  labelText,
  nameText,
  positionText,
  someText,
  timestampText,
  timeZoneText,
  wholeNumber,
} from '../schema/fields.ts';
import { parseBytes } from '../schema/quantity.ts';
import { isTimeOfDay, WEEKDAYS } from '../schema/schedule.ts';
import { drillPolicySchema } from './drill.ts';
import { maxParallelShardsSchema } from './parallelShards.ts';
import { proofPolicySchema } from './proof.ts';
import { allowLessProtectionField } from './protection.ts';
import { MAX_COPIES } from './recoveryWindow.ts';
import { transformField } from './transform.ts';

/** Refuses too low an upload rate, at which a storage would take the parallel requests for idle ones. */
function uploadRateProblem(text: string): string | undefined {
  const rate = parseBytes(text);
  if (!rate.ok) return rate.error;
  return rate.value < 128 * KIB ? 'must be at least 128Ki; omit it for no limit' : undefined;
}

/** Kinds of backup that can be scheduled. */
export const BACKUP_TYPES = ['logical', 'physical', 'snapshot'] as const;
export const BACKUP_TYPE_TEXT =
  'snapshot: an encrypted, incremental copy of the data files. logical and physical (Percona Server only) use PBM, and are not encrypted.';
/** How backups may be packed. */
export const COMPRESSIONS = ['none', 'gzip', 'snappy', 'lz4', 's2', 'pgzip', 'zstd'] as const;

/** Reaching the database from outside. */
export const exposureSchema = z.strictObject({
  enabled: z
    .boolean()
    .default(true)
    .describe('Set to false to disable external access and keep its settings.'),
  cidrs: z
    .array(cidrText())
    .default([])
    .describe('CIDR ranges that may connect, such as "203.0.113.0/24"; at least one is required.'),
});

/** Which hosts may carry members (A15). */
export const placementSchema = z.strictObject({
  hosts: z
    .array(nameText('db1'))
    .optional()
    .describe('Names of the Hosts that members can be scheduled on. Defaults to all hosts.'),
  hostSelector: z
    .strictObject({
      matchLabels: z.record(z.string(), z.string()).default({}).describe('Labels that a host must match.'),
    })
    .optional()
    .describe('Select hosts by their labels.'),
  spread: z
    .enum(['preferred', 'required', 'none'])
    .default('preferred')
    .describe(
      'preferred spreads the members of a replica set over hosts and failure domains. required allows one member per host and, with spreadLabel, fewer than half of the votes per domain; none has no effect and warns.',
    ),
  spreadLabel: z
    .string()
    .optional()
    .describe(
      'Key in the Hosts’ failureDomains or labels, such as rack or zone; members spread over its values first.',
    ),
});

const windowSchema = z.strictObject({
  days: z
    .array(z.enum(WEEKDAYS))
    .optional()
    .describe('Days of the week on which the window opens: Mon … Sun.'),
  start: z
    .string()
    .refine(isTimeOfDay, { error: 'must be a time of day such as "02:00"' })
    .optional()
    .describe('Start time of the window, such as "02:00". Used with days.'),
  cron: cronText().optional().describe('Start of the window as a cron expression. Replaces days and start.'),
  timeZone: timeZoneText().default('UTC').describe('Time zone of start and cron, such as "Europe/Prague".'),
  duration: durationText().describe('Duration of the window, such as "2h".'),
});
export type MaintenanceWindow = DeepReadonly<z.output<typeof windowSchema>>;

const unavailableLimit = z.strictObject({
  nodes: wholeNumber(0, 100_000)
    .default(0)
    .describe('Maximum number of unavailable processes; 0 for no limit.'),
  percent: wholeNumber(0, 100)
    .default(0)
    .describe('Maximum percentage of unavailable processes; 0 for no limit.'),
});

/** When and how the database may be disturbed. */
export const maintenanceSchema = z.strictObject({
  limits: z
    .strictObject({
      database: unavailableLimit
        .optional()
        .describe('Limit for all members and routers together. Default: none.'),
      routers: unavailableLimit.optional().describe('Limit for the routers. Default: 13 percent.'),
    })
    .optional()
    .describe(
      'Limits on unavailable processes during maintenance. One host is always allowed while all others are available.',
    ),
  windows: z
    .array(windowSchema)
    .default([])
    .describe(
      'Windows for planned restarts and changes. If empty, they can run at any time. Repairs ignore the windows.',
    ),
  maxParallelShards: maxParallelShardsSchema.optional(),
  autoReplaceAfter: durationWithin('10s', '30d')
    .optional()
    .describe(
      'Replace a member that neither Belay nor its primary has reached for this long, from 10s to 30d. Needs a spare host, and pauses while many hosts are unreachable. Only on platform hosts.',
    ),
  evictAfter: durationWithin('10s', '30d')
    .optional()
    .describe(
      'Let Kubernetes evict a pod whose node has been unreachable for this long, from 10s to 30d, so that a storage such as Longhorn can move it. By default, the pod stays. A change restarts the pods. Only on platform kubernetes.',
    ),
  acknowledgedAdvisories: z
    .array(
      z
        .string()
        .regex(ADVISORY_ID, 'must be the id of an advisory, such as CVE-2025-14847, or a withdrawn version'),
    )
    .max(500)
    .optional()
    .describe(
      'Advisories, and withdrawn versions, whose risk you accept. They raise no alert and do not fail the production check.',
    ),
  interruption: z
    .enum(['Never', 'Allowed'])
    .default('Never')
    .describe(
      'Allowed permits maintenance that temporarily leaves the database without a majority. Required to restart a single-member database. With backup.snapshotMethod Locked, it also lets a snapshot stall writes for long.',
    ),
  patches: z
    .enum(['Manual', 'Automatic'])
    .optional()
    .describe(
      'Automatic applies patch releases of the same series and source within the windows, and makes spec.version a minimum. Not on Zerops or in static pods. Defaults to Manual.',
    ),
  shardRemoval: z
    .enum(['Never', 'Allowed'])
    .optional()
    .describe('Allowed lets a lower shardCount drain and remove the last shards. Defaults to Never.'),
});

const scheduleSchema = z.strictObject({
  name: labelText('nightly').describe('Name of the schedule, used in backup names.'),
  cron: cronText().describe('Schedule as a cron expression, in UTC.'),
  type: z.enum(BACKUP_TYPES).default('snapshot').describe(BACKUP_TYPE_TEXT),
  keep: wholeNumber(1, 10_000)
    .default(7)
    .describe('Number of completed backups to retain for this schedule.'),
  storage: nameText('minio')
    .optional()
    .describe('BackupStorage for this schedule. Defaults to the main storage.'),
});

const windowLength = durationWithin('10s', '3650d');

const copySchema = z.strictObject({
  storage: nameText('offsite').describe('Name of a BackupStorage with a password.'),
  recoveryWindow: windowLength.optional().describe('Defaults to the recovery window of the main storage.'),
  readBackPeriod: proofPolicySchema.shape.readBackPeriod.describe(
    'Replaces proof.readBackPeriod on this storage, for example where downloads are charged.',
  ),
});

/** Scheduled backups and point-in-time recovery (A11). */
export const backupSchema = z.strictObject({
  enabled: z
    .boolean()
    .default(true)
    .describe('Set to false to stop all backups and oplog slicing. Existing backups stay.'),
  storage: nameText('minio').describe('Name of the main BackupStorage of this namespace.'),
  recoveryWindow: windowLength
    .optional()
    .describe(
      'Any moment of this period can be restored. Belay takes snapshots when they pay and archives the oplog, both encrypted, so the storage needs a password. Defaults to "14d", unless a schedule is logical or physical, or schedules is [].',
    ),
  copies: z
    .array(copySchema)
    .max(MAX_COPIES)
    .optional()
    .describe(
      'More storages that each keep a complete recovery window, with their own snapshots and oplog archive. Requires recoveryWindow.',
    ),
  maxRestoreTime: durationWithin('10s', '30d')
    .optional()
    .describe(
      'The longest time that a restore from the main storage should take. Belay takes snapshots as often as its prediction needs for that, also besides the schedules, or warns that it cannot be met. Requires recoveryWindow.',
    ),
  confirmRetention: z
    .string()
    .optional()
    .describe(
      'Confirms a change that deletes backups or restorable times. The refusal of such a change gives the value, such as "7d". It confirms no other retention.',
    ),
  archiveInterval: durationWithin('1s', '10m')
    .optional()
    .describe('With recoveryWindow, how often the oplog is uploaded. Defaults to 10s.'),
  schedules: z
    .array(scheduleSchema)
    .optional()
    .describe('Backup schedules and retention. Without a recoveryWindow, [] means backups on demand only.'),
  compression: z.enum(COMPRESSIONS).default('s2').describe('Compression method for backups.'),
  pitr: z
    .strictObject({
      enabled: z.boolean().default(false).describe('Back up the oplog for point-in-time recovery.'),
      oplogSpan: durationText().default('10m').describe('Time span of each oplog slice.'),
    })
    .prefault({})
    .describe(
      'Point-in-time recovery with PBM, which is not encrypted. It needs a logical or physical schedule; a recoveryWindow takes its place.',
    ),
  proof: proofPolicySchema
    .optional()
    .describe(
      'After each snapshot, Belay restores a small part of it on a temporary mongod. This is on by default.',
    ),
  drill: drillPolicySchema
    .optional()
    .describe('Scheduled restore drills, and the defaults of belay backup drill.'),
  snapshotMethod: z
    .enum(['Locked', 'Online'])
    .optional()
    .describe(
      'How a snapshot copies a volume without reflinks. Locked keeps the member under fsyncLock while the changed files are read. Online locks it briefly and pauses its checkpoints, so a crash during the copy takes longer to recover from. If omitted, Online where writes need the member, and otherwise Locked.',
    ),
  maxWriteStall: durationWithin('1s', '1m')
    .optional()
    .describe(
      'The longest time for which a snapshot may stall writes, from 1s to 1m, when they need the member that it locks: with one or two members, or while another is down. The snapshot fails rather than exceed it. Defaults to 5s, except with snapshotMethod Locked.',
    ),
  maxUploadRate: checkedText('20Mi', uploadRateProblem)
    .optional()
    .describe(
      'Bytes a second that a snapshot of one replica set may upload, such as "20Mi"; at least "128Ki". It applies from the next snapshot on, and not to the oplog archive. If omitted, there is no limit.',
    ),
  snapshotMemberTags: z
    .record(z.string(), z.string())
    .optional()
    .describe(
      'Only members with all of these replica set tags take snapshots. In a sharded cluster, a replica set without such a member uses any of its members.',
    ),
  replacePbmConfig: z
    .boolean()
    .optional()
    .describe(
      'Let Belay replace the configuration of a PBM installation that an adopted replica set already has. Without it, Belay takes only snapshots of such a set.',
    ),
});
export type BackupPolicy = DeepReadonly<z.output<typeof backupSchema>>;

export const pauseExpiryField = z
  .boolean()
  .optional()
  .describe(
    'Keep the TTL monitor off, so that TTL indexes delete no restored documents until a ResumeExpiry operation.',
  );

export const clonePauseField = pauseExpiryField.describe(
  `${pauseExpiryField.description} This is the default for a clone of a backup or a time, but not of the latest data.`,
);

export const fallbackField = z
  .boolean()
  .optional()
  .describe(
    "Set to false to read only the backup's own storage. By default, a restore turns to another storage that has the same data if the first one fails.",
  );

export const oplogPositionField = positionText()
  .optional()
  .describe(
    'Instead of pointInTime: restore the writes before this oplog timestamp, "SECONDS:INCREMENT". Snapshots only.',
  );

export const onePoint = z.refine<{ readonly pointInTime?: unknown; readonly oplogPosition?: unknown }>(
  ({ pointInTime, oplogPosition }) => pointInTime === undefined || oplogPosition === undefined,
  { path: ['oplogPosition'], error: 'cannot be combined with pointInTime; remove one of them' },
);

/** The backup a new cluster is filled from. */
export const dataSourceSchema = z
  .strictObject({
    backup: nameText('orders-nightly-1').describe('Name of the Backup.'),
    namespace: labelText('default')
      .optional()
      .describe('Namespace of the referenced object. Defaults to the namespace of this object.'),
    pointInTime: timestampText().optional().describe('Point in time to restore to. Requires oplog backups.'),
    oplogPosition: oplogPositionField,
    pauseExpiry: clonePauseField,
    fallback: fallbackField,
    allowLessProtection: allowLessProtectionField,
    transform: transformField,
  })
  .check(onePoint);
export type DataSource = DeepReadonly<z.output<typeof dataSourceSchema>>;

/** Data access over MCP. */
export const dataAccessSchema = z.strictObject({
  enabled: z
    .boolean()
    .default(true)
    .describe('Set to false to close the MCP endpoints and drop their users.'),
  databases: z
    .array(someText())
    .default([])
    .describe(
      'Application databases that can be accessed; all if empty. System databases are always excluded.',
    ),
  readWrite: z.boolean().default(false).describe('Add a read-write endpoint, which needs the role operator.'),
  readRole: z
    .enum(['operator', 'viewer'])
    .optional()
    .describe('Role that a token needs to read data; operator if omitted.'),
});
export type DataAccess = DeepReadonly<z.output<typeof dataAccessSchema>>;
