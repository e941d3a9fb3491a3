/** The fields of an automation config that Belay reads, and the defaults of the stored document. */

import { z } from 'zod';
import { fieldNames, recordFrom } from '../../../base/records.ts';
import { FORWARDED_FIELDS } from '../../../model/convert/belayFields.ts';
import { WATCH_KEYS } from '../../../model/kinds/watch.ts';
import { scramSchema } from '../../../model/mongodb/scram.ts';
import { someText, wholeNumber } from '../../../model/schema/fields.ts';
import { isMap, type Loose, listAt, mapAt } from '../../../model/schema/paths.ts';

const MAX_ITEMS = 1_000;

const map = z.record(z.string(), z.unknown());
const list = <T extends z.ZodType>(item: T) =>
  z
    .array(item)
    .max(MAX_ITEMS, { error: `must have at most ${MAX_ITEMS} entries` })
    .default([]);
const flag = z.boolean().default(false);
const value = z.unknown().optional();

const processSchema = z.object({
  name: someText(),
  hostname: someText(),
  processType: z.enum(['mongod', 'mongos']),
  version: someText(),
  featureCompatibilityVersion: z
    .string()
    .refine((text) => /^\d+\.\d+$/.test(text), { error: 'must be a release series such as "8.0"' })
    .optional(),
  cluster: z.string().optional(),
  disabled: flag,
  manualMode: flag,
  lastRestart: value,
  lastResync: value,
  lastCompact: value,
  args2_6: map.default({}),
});

const memberSchema = z.object({
  _id: wholeNumber(0, 2 ** 31 - 1),
  host: someText(),
  votes: wholeNumber(0, 1).default(1),
  priority: z.number().default(1),
  hidden: flag,
  arbiterOnly: flag,
  buildIndexes: z.boolean().default(true),
  secondaryDelaySecs: z.number().optional(),
  slaveDelay: z.number().optional(),
  tags: map.default({}),
  horizons: map.default({}),
});

const userSchema = z.object({
  user: someText(),
  db: someText(),
  roles: list(z.object({ role: someText(), db: someText() })),
  mechanisms: list(z.enum(['SCRAM-SHA-256', 'SCRAM-SHA-1'])),
  authenticationRestrictions: list(map),
  customData: map.optional(),
  initPwd: z.string().optional(),
  scramSha256Creds: scramSchema('SCRAM-SHA-256').optional(),
  scramSha1Creds: scramSchema('SCRAM-SHA-1').optional(),
});

const tlsSchema = z
  .object({
    CAFilePath: z.string().optional(),
    clientCertificateMode: z.enum(['OPTIONAL', 'REQUIRE', '']).optional(),
  })
  .default({});

/** Admission validates the values. */
const componentSchema = z.strictObject({ resources: value, storage: value }).optional();

/** Fields of a belay.dev/v1 MongoDB that an automation config cannot express. */
const extensionSchema = z.strictObject({
  deleteData: flag,
  restored: flag,
  exactVersion: flag,
  /** Clients outside the cluster can reach the pods. */
  exposed: flag,
  /** The name of a database whose replica set has another one. */
  name: someText().optional(),
  /** With `spec.sites`, the zone of each process by its name. */
  zones: z.record(z.string(), z.string()).optional(),
  /** The key of the replica set that `spec.adoption` takes over. */
  keyFile: someText().optional(),
  /** The content of the Secret that `spec.migration` names. */
  migrationSource: z
    .strictObject({
      [WATCH_KEYS.uri]: someText(),
      [WATCH_KEYS.caPem]: someText().optional(),
      [WATCH_KEYS.clientPem]: someText().optional(),
    })
    .optional(),
  spec: z
    .strictObject({
      ...recordFrom(fieldNames(FORWARDED_FIELDS), () => value),
      maintenance: map.optional(),
      dataAccess: map.optional(),
      adoption: map.optional(),
      migration: map.optional(),
      persistent: value,
      backup: value,
      // Only other clients send the remaining fields. The operator applies them to its pods.
      resources: value,
      storage: value,
      shard: componentSchema,
      configSrv: componentSchema,
      mongos: componentSchema,
    })
    .default({}),
});

export const configSchema = z.object({
  processes: list(processSchema),
  replicaSets: list(z.object({ _id: someText(), members: list(memberSchema) })),
  sharding: list(
    z.object({
      name: someText(),
      configServerReplica: someText(),
      shards: list(z.object({ _id: someText(), rs: someText() })),
      draining: list(z.string()),
    }),
  ),
  auth: z
    .object({
      disabled: flag,
      deploymentAuthMechanisms: list(z.string()),
      autoAuthMechanisms: list(z.string()),
      usersWanted: list(userSchema),
    })
    .prefault({}),
  roles: list(
    z.object({ role: value, db: value, privileges: value, roles: value, authenticationRestrictions: value }),
  ),
  tls: tlsSchema,
  ssl: tlsSchema,
  monitoringVersions: list(map),
  backupVersions: list(map),
  belay: extensionSchema.prefault({}),
});

export type Config = z.output<typeof configSchema>;
export type ConfigProcess = z.output<typeof processSchema>;
export type ConfigMember = z.output<typeof memberSchema>;
export type ConfigUser = z.output<typeof userSchema>;

/** Clients assume that these sections exist. */
const SECTIONS: Loose = {
  processes: [],
  replicaSets: [],
  sharding: [],
  monitoringVersions: [],
  backupVersions: [],
  mongoDbVersions: [],
  roles: [],
  mongosqlds: [],
  mongots: [],
  indexConfigs: [],
  balancer: {},
  ldap: {},
  kerberos: { serviceName: 'mongodb' },
  options: { downloadBase: '/var/lib/mongodb-mms-automation' },
  tls: { clientCertificateMode: 'OPTIONAL' },
  auth: {
    disabled: true,
    authoritativeSet: false,
    autoAuthMechanism: 'MONGODB-CR',
    autoAuthMechanisms: [],
    autoAuthRestrictions: [],
    usersWanted: [],
    usersDeleted: [],
  },
};
const MEMBER: Loose = { arbiterOnly: false, hidden: false, buildIndexes: true, priority: 1, votes: 1 };

const fill = (given: Loose, defaults: Loose): Loose => ({
  ...given,
  ...Object.fromEntries(Object.entries(defaults).filter(([name]) => given[name] == null)),
});

/** Keeps unknown fields, and omits `version`, which the server assigns. The input must match `configSchema`. */
export function withDefaults({ version: _, ...given }: Loose): Loose {
  const document = fill(given, SECTIONS);
  const mechanisms = listAt(document, 'auth', 'autoAuthMechanisms');
  const preferred =
    ['SCRAM-SHA-256', 'MONGODB-CR'].find((name) => mechanisms.includes(name)) ?? mechanisms[0];
  return {
    ...document,
    auth: { ...mapAt(document, 'auth'), ...(preferred !== undefined && { autoAuthMechanism: preferred }) },
    replicaSets: mapsAt(document, 'replicaSets').map((set) => ({
      ...set,
      members: mapsAt(set, 'members').map((member) => fill(member, MEMBER)),
    })),
  };
}

export const mapsAt = (document: unknown, ...keys: string[]): readonly Loose[] =>
  listAt(document, ...keys).filter(isMap);
