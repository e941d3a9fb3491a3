/** The settings of a database: what defines it beside its documents. A backup records them, and a restore sets them again. */

import { z } from 'zod';
import { collationUseSchema } from '../mongodb/collation.ts';
import type { DeepReadonly } from '../schema/fields.ts';

/** The most users, and the most TTL collections, that the settings list by name. */
export const LISTED_NAMES = 100;

/** Stands for the value of an option that may be a secret. */
export const VALUE_NOT_RECORDED = '(not recorded)';

const member = z.object({
  votes: z.number().describe('Number of votes.'),
  priority: z.number().describe('Election priority.'),
  hidden: z.boolean().describe('Whether the member is hidden.'),
  secondaryDelaySecs: z.number().describe('Replication delay, in seconds.'),
  tags: z.record(z.string(), z.string()).describe('Replica set tags.'),
});

const replicaSet = z.object({
  name: z.string().describe('Name of the replica set.'),
  settings: z
    .record(z.string(), z.unknown())
    .describe('The settings document of the replica set configuration, without replicaSetId.'),
  writeConcernMajorityJournalDefault: z.boolean().describe('Whether majority writes wait for the journal.'),
  members: z.array(member).describe('The data-bearing members.'),
  options: z
    .record(z.string(), z.union([z.string(), z.number(), z.boolean()]))
    .describe(
      'The mongod options and server parameters that were set, except those of logging and profiling.',
    ),
});

export const clusterSettingsSchema = z
  .record(z.string(), z.string())
  .describe(
    'Replicated settings in Extended JSON: defaultReadConcern, defaultWriteConcern, clusterParameter.NAME, querySettings.HASH, zones.SHARD and sharding.ID for the documents of config.settings.',
  );

export const databaseSettingsSchema = z.object({
  replicaSets: z.array(replicaSet).describe('Settings of each replica set.'),
  cluster: clusterSettingsSchema,
  balancer: z.boolean().optional().describe('Whether the balancer of a sharded cluster was on.'),
  authenticationMechanisms: z
    .array(z.string())
    .describe('Mechanisms beside SCRAM-SHA-256 with which its users could log in.'),
  systemUserPrefix: z.string().describe("Prefix of the names of Belay's system users."),
  users: z.array(z.string()).describe(`Up to ${LISTED_NAMES} other users, as "db.user".`),
  userCount: z.int().describe('Number of those users.'),
  systemNamedRoles: z
    .array(z.string())
    .optional()
    .describe('With a prefix: the other roles that have the name of a system role without it, as "db.role".'),
  ttlCollections: z.array(z.string()).describe(`Up to ${LISTED_NAMES} collections whose documents expire.`),
  ttlCollectionCount: z.int().describe('Number of those collections.'),
  collation: collationUseSchema
    .optional()
    .describe('The collations, which only a build with the same ICU can open.'),
});

export type DatabaseSettings = DeepReadonly<z.output<typeof databaseSettingsSchema>>;
export type ReplicaSetSettings = DatabaseSettings['replicaSets'][number];
export type ClusterSettings = DatabaseSettings['cluster'];
