import { z } from 'zod';
import { DEFAULT_SERIES } from '../mongodb/series.ts';
import { envelope } from '../schema/envelope.ts';
import { bytesText, cpuText, type DeepReadonly, quotedText, wholeNumber } from '../schema/fields.ts';
import { acceptLossField } from './acceptLoss.ts';
import { adoptionSchema, replicaSetNameSchema } from './adoption.ts';
import { dataSourceFieldSchema } from './dataSource.ts';
import { connectivitySchema } from './horizons.ts';
import { kubernetesSchema } from './kubernetes.ts';
import { migrationSchema } from './migration.ts';
import {
  backupSchema,
  dataAccessSchema,
  exposureSchema,
  maintenanceSchema,
  placementSchema,
} from './mongodbParts.ts';
import { mongodbStatusSchema } from './mongodbStatus.ts';
import { securitySchema } from './security.ts';
import { MAX_SHARDS } from './shards.ts';
import { replicaSetSettingsSchema, sitesSchema } from './sites.ts';
import { timingSchema } from './timing.ts';
import { watchSchema } from './watchSchema.ts';

export const DEFAULT_VOLUME_SIZE = '10Gi';

/** Default port of a member. */
export const DEFAULT_PORT = 27017;
/** Most members of a set, voting or not; a limit of the server. */
export const MAX_MEMBERS = 50;
/** Most routers of a cluster; a limit of this product. */
export const MAX_ROUTERS = 100;
/** Numbers of voting members that make a sound majority. */
export const VOTING_COUNTS: readonly number[] = [1, 3, 5, 7];

/** Values of `spec.type`. */
export const MONGODB_TYPES = ['Standalone', 'ReplicaSet', 'ShardedCluster'] as const;
export type MongoDBType = (typeof MONGODB_TYPES)[number];

/** Platforms that can carry a cluster. */
export const PLATFORMS = ['hosts', 'zerops', 'kubernetes'] as const;

const mongodConfig = (what: string) =>
  z
    .record(z.string(), z.unknown())
    .default({})
    .describe(
      `Configuration file options for ${what}, nested or with dotted keys. Options that Belay manages are rejected.`,
    );

const resourcesSchema = z.strictObject({
  cpu: cpuText().optional().describe('CPU per member, such as "2" or "500m".'),
  memory: bytesText()
    .optional()
    .describe(
      'Memory per member, such as "4Gi"; at least 768Mi for mongod. On hosts, it sets the WiredTiger cache size to max(0.25, 0.5·(GB − 0.5)) GB.',
    ),
});

const storageSchema = z.strictObject({
  size: bytesText()
    .default(DEFAULT_VOLUME_SIZE)
    .describe("Size of each member's data volume. Can be increased but not decreased."),
  class: z.string().optional().describe('Storage class, if the platform supports storage classes.'),
});

/** Settings of one member; its place in the list is the index of the member. Zero and absent differ. */
const memberConfigSchema = z.strictObject({
  votes: wholeNumber(0, 1)
    .optional()
    .describe('Number of votes: 1 (default) or 0. A replica set can have at most seven voting members.'),
  priority: z
    .number({ error: (issue) => (issue.input === undefined ? undefined : 'must be a number from 0 to 1000') })
    .min(0, { error: 'must be a number from 0 to 1000' })
    .max(1000, { error: 'must be a number from 0 to 1000' })
    .optional()
    .describe(
      'Election priority, from 0 to 1000. Defaults to 1, or to 0 for non-voting, hidden and delayed members.',
    ),
  hidden: z.boolean().optional().describe('Hide the member from clients. Requires priority 0.'),
  tags: z
    .record(z.string(), z.string({ error: 'must be a string; MongoDB accepts only strings as tag values' }))
    .optional()
    .describe('Tags for read preferences and write concerns.'),
  secondaryDelaySecs: wholeNumber(0, 31_536_000)
    .optional()
    .describe('Replication delay of a delayed member, in seconds. Requires priority 0.'),
});

const componentSchema = z.strictObject({
  additionalMongodConfig: mongodConfig('these processes'),
  resources: resourcesSchema.prefault({}).describe('CPU and memory per process.'),
});

const shardedMemberConfig = z.array(memberConfigSchema).optional();

const dataComponentSchema = componentSchema.extend({
  memberConfig: shardedMemberConfig.describe('Settings by member index. Replaces the inherited list.'),
  storage: storageSchema
    .extend({
      size: bytesText()
        .optional()
        .describe(
          'Size of the data volume. Defaults to spec.storage.size. Can be increased but not decreased.',
        ),
    })
    .prefault({})
    .describe('Data volume of each member.'),
});

const common = {
  version: quotedText(DEFAULT_SERIES)
    .default(DEFAULT_SERIES)
    .describe(
      'A release series ("8.0"), a Percona Server release (8.0.32-14) or a MongoDB Community release (8.0.23). A series resolves once to the best build that the hosts have or can install. Without a version, an existing database keeps its build.',
    ),
  featureCompatibilityVersion: quotedText('7.0')
    .optional()
    .describe(
      'Initial feature compatibility version: the release series of spec.version, such as "8.0", or the equivalent AlwaysMatchVersion. Applies only at cluster creation. Upgrades never raise it; use belay raise-fcv NAME.',
    ),
  additionalMongodConfig: mongodConfig('mongod'),
  persistent: z.boolean().default(true).describe('Store data on a persistent volume.'),
  port: wholeNumber(1, 65_535)
    .optional()
    .describe(
      'Port of the first member on a host; additional members on that host use the following ports. Defaults to the first free ports from 27017.',
    ),
  security: securitySchema.prefault({}).describe('TLS, authentication and roles.'),
  platform: z.enum(PLATFORMS).default('hosts').describe('Platform that runs the members.'),
  kubernetes: kubernetesSchema.optional().describe('Processes in pods. Set only by the Ops Manager API.'),
  resources: resourcesSchema.prefault({}).describe('CPU and memory per member.'),
  storage: storageSchema
    .extend({
      maxSize: bytesText()
        .optional()
        .describe(
          'On Kubernetes and Zerops, Belay expands volumes that are 80 % full by half, up to this size.',
        ),
    })
    .prefault({})
    .describe('Data volume of each member.'),
  listenOn: z
    .enum(['HostAddress', 'AllAddresses'])
    .optional()
    .describe(
      "Where members on hosts listen besides loopback, unless their agent has --bind-ip. A new database uses the host's address. If omitted, a database keeps its setting. A change restarts the members. With either value, members on localhost take their host's address once it has another one.",
    ),
  exposure: exposureSchema
    .optional()
    .describe('External access to the database. If omitted, the database is private.'),
  placement: placementSchema
    .prefault({})
    .describe('Hosts that members can be scheduled on, and how members are spread across them.'),
  maintenance: maintenanceSchema.prefault({}).describe('Maintenance windows and downtime policy.'),
  timing: timingSchema
    .optional()
    .describe('Timeouts, limits and intervals. Changing them restarts no member.'),
  backup: backupSchema.optional().describe('Scheduled backups and point-in-time recovery.'),
  initialSync: z
    .enum(['Auto', 'Snapshot', 'Logical'])
    .optional()
    .describe(
      "How a new or resynced member gets its data. Snapshot: from the newest usable snapshot. Auto: the same, if that has at least 1 GiB. Logical: by MongoDB's initial sync, which is also the fallback. Defaults to Auto with spec.backup.recoveryWindow, and otherwise to Logical.",
    ),
  dataSource: dataSourceFieldSchema
    .optional()
    .describe('Data to initialize a new cluster from. Immutable, unless it is optional.'),
  migration: migrationSchema
    .optional()
    .describe(
      'MongoDB deployment to copy into a new database. Remove it after the cutover, to stop looking for late writes.',
    ),
  dataAccess: dataAccessSchema.optional().describe('Data access for assistants through mongodb-mcp-server.'),
  deletionProtection: z
    .boolean()
    .optional()
    .describe('Refuse the deletion of the database while this is true.'),
  acceptLoss: acceptLossField,
  suspend: z.boolean().default(false).describe('Stop all members and keep their volumes and credentials.'),
  paused: z
    .boolean()
    .default(false)
    .describe('Pause reconciliation. Belay makes no changes to the cluster while this is true.'),
} as const;

/** Fields of replica sets and sharded clusters. */
const siteFields = {
  sites: sitesSchema.optional(),
  replicaSetSettings: replicaSetSettingsSchema.optional(),
} as const;

const replicaSetFields = {
  members: wholeNumber(
    1,
    MAX_MEMBERS,
    undefined,
    '; to stop all members and keep their data, set spec.suspend: true',
  ).describe('Number of members, of which 1, 3, 5 or 7 must be voting members; in equal sites also 4 or 6.'),
  memberConfig: z
    .array(memberConfigSchema)
    .default([])
    .describe('Settings by member index; members without an entry have one vote and priority 1.'),
  watch: watchSchema
    .optional()
    .describe('Only observe an external replica set. Belay runs no member and writes nothing to it.'),
  connectivity: connectivitySchema
    .optional()
    .describe('Addresses that the replica set advertises to external clients.'),
  replicaSetName: replicaSetNameSchema
    .optional()
    .describe('Name of the replica set. Defaults to metadata.name. Immutable.'),
  adoption: adoptionSchema
    .optional()
    .describe('Running replica set to adopt instead of creating one. Can be removed once finished.'),
} as const;

const memberCount = (what: string) =>
  wholeNumber(
    1,
    MAX_MEMBERS,
    `must be 1, 3, 5 or 7, or up to ${MAX_MEMBERS} with non-voting members`,
  ).describe(`Number of ${what}, of which 1, 3, 5 or 7 must be voting members.`);

const shardOverrideSchema = z.strictObject({
  shardIndexes: z
    .array(wholeNumber(0, MAX_SHARDS - 1))
    .min(1, { error: 'must contain at least one shard index' })
    .describe('Shards that these settings apply to, counted from 0.'),
  members: memberCount('members of these shards').optional(),
  ...dataComponentSchema.shape,
});

const shardedFields = {
  shardCount: wholeNumber(1, MAX_SHARDS).describe(
    'Number of shards. Lowering it removes the last shards, and needs maintenance.shardRemoval.',
  ),
  mongodsPerShardCount: memberCount('members per shard'),
  configServerCount: memberCount('config servers'),
  mongosCount: wholeNumber(1, MAX_ROUTERS).describe('Number of mongos routers.'),
  shard: dataComponentSchema.prefault({}).describe('Settings of the shard members.'),
  shardOverrides: z
    .array(shardOverrideSchema)
    .max(MAX_SHARDS, { error: 'must have at most one entry per shard' })
    .optional()
    .describe('Settings of individual shards. Omitted settings and options are inherited from spec.shard.'),
  configSrv: dataComponentSchema.prefault({}).describe('Settings of the config servers.'),
  mongos: componentSchema.prefault({}).describe('Settings of the routers.'),
} as const;

const typeText = 'Deployment type: Standalone, ReplicaSet or ShardedCluster. Immutable.';

/** A single server, run as a one-member set. */
export const standaloneSpecSchema = z.strictObject({
  type: z.literal('Standalone').describe(typeText),
  ...common,
});
/** One replica set. */
export const replicaSetSpecSchema = z.strictObject({
  type: z.literal('ReplicaSet').describe(typeText),
  ...replicaSetFields,
  ...siteFields,
  ...common,
});
/** Shards, config servers and routers. */
export const shardedClusterSpecSchema = z.strictObject({
  type: z.literal('ShardedCluster').describe(typeText),
  ...shardedFields,
  memberConfig: shardedMemberConfig.describe(
    'Settings by member index for every shard and the config servers.',
  ),
  ...siteFields,
  ...common,
});

/** All fields of all types: for documents whose type is missing or wrong, so that the rest is still checked. */
export const anyMongodbSpecSchema = z.strictObject({
  type: z.enum(MONGODB_TYPES).describe(typeText),
  members: replicaSetFields.members.optional(),
  memberConfig: replicaSetFields.memberConfig,
  watch: replicaSetFields.watch,
  connectivity: replicaSetFields.connectivity,
  replicaSetName: replicaSetFields.replicaSetName,
  adoption: replicaSetFields.adoption,
  shardCount: shardedFields.shardCount.optional(),
  mongodsPerShardCount: shardedFields.mongodsPerShardCount.optional(),
  configServerCount: shardedFields.configServerCount.optional(),
  mongosCount: shardedFields.mongosCount.optional(),
  shard: shardedFields.shard,
  shardOverrides: shardedFields.shardOverrides,
  configSrv: shardedFields.configSrv,
  mongos: shardedFields.mongos,
  ...siteFields,
  ...common,
});

/** Spec of a MongoDB, told apart by `type`. */
export const mongodbSpecSchema = z.discriminatedUnion('type', [
  replicaSetSpecSchema,
  standaloneSpecSchema,
  shardedClusterSpecSchema,
]);

/** Fields that belong to some types only, for messages about fields in the wrong place. */
export const FIELDS_BY_TYPE: Readonly<Record<string, MongoDBType>> = {
  ...Object.fromEntries(
    Object.keys({ ...replicaSetFields, ...siteFields }).map((key) => [key, 'ReplicaSet' as const]),
  ),
  ...Object.fromEntries(Object.keys(shardedFields).map((key) => [key, 'ShardedCluster' as const])),
};

/** A database: standalone, replica set or sharded cluster. */
export const mongodbSchema = envelope('MongoDB', mongodbSpecSchema, mongodbStatusSchema);

export type MongoDB = DeepReadonly<z.output<typeof mongodbSchema>>;
export type MongoDBSpec = MongoDB['spec'];
export type ReplicaSetSpec = DeepReadonly<z.output<typeof replicaSetSpecSchema>>;
export type ShardedClusterSpec = DeepReadonly<z.output<typeof shardedClusterSpecSchema>>;
export type MemberConfig = DeepReadonly<z.output<typeof memberConfigSchema>>;
export type Storage = DeepReadonly<z.output<typeof storageSchema>>;

/** Settings of one member with the defaults that depend on each other filled in. */
export interface MemberSettings {
  readonly votes: 0 | 1;
  readonly priority: number;
  readonly hidden: boolean;
  readonly tags: Readonly<Record<string, string>>;
  readonly secondaryDelaySecs: number;
}

/**
 * The effective settings of a member. A priority that was not given is 1, or 0 for a member that does not vote, is
 * hidden or delayed, as the server demands; given values are never changed.
 */
export function memberSettings(config: MemberConfig | undefined): MemberSettings {
  const votes = config?.votes === 0 ? 0 : 1;
  const hidden = config?.hidden ?? false;
  const secondaryDelaySecs = config?.secondaryDelaySecs ?? 0;
  const electable = votes === 1 && !hidden && secondaryDelaySecs === 0;
  return {
    votes,
    hidden,
    secondaryDelaySecs,
    priority: config?.priority ?? (electable ? 1 : 0),
    tags: config?.tags ?? {},
  };
}
