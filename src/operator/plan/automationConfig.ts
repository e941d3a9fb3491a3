/** The automation config of a database. Sections and fields that the operator does not own are kept. */

import { z } from 'zod';
import { fieldNames, recordFrom } from '../../base/records.ts';
import { FORWARDED_FIELDS } from '../../model/convert/belayFields.ts';
import { hasTlsSetting } from '../../model/convert/security.ts';
import { memberSettings, seriesOf } from '../../model/index.ts';
import { MAX_SHARDS } from '../../model/kinds/shards.ts';
import { type Loose, listAt, textAt } from '../../model/schema/paths.ts';
import { type Certificates, hashOf } from './certificates.ts';
import { type Database, type Group, horizonsOf, hostnameOf, setNameOf } from './database.ts';
import { reportedHealthSchema } from './health.ts';
import { usesX509Members } from './internalCluster.ts';
import { merge } from './merge.ts';
import { memberInOpsManager, opsManagerAuth, optionsInOpsManager } from './mergeOpsManager.ts';
import { idOf, range } from './objects.ts';
import type { AutomationConfig, ReplicaSetConfig, Resource } from './shapes.ts';
import { TLS_DIRECTORY } from './statefulSet.ts';
import { unlessEmpty } from './status.ts';
import { retainedUsers } from './users.ts';

/** The parts of automationStatus that the operator reads. */
export const goalSchema = z.object({
  goalVersion: z.number(),
  processes: z.array(
    z.object({
      hostname: z.string(),
      lastGoalVersionAchieved: z.number(),
      plan: z.array(z.string()).nullish(),
    }),
  ),
  belay: z
    .looseObject({
      databaseReady: z.boolean(),
      blocked: z.boolean().nullish(),
      reason: z.string().nullish(),
      message: z.string().nullish(),
      warnings: z.array(z.string()).default([]),
      version: z.string().nullish(),
      featureCompatibilityVersion: z.string().nullish(),
      binaries: z
        .object({ running: z.array(z.string()), target: z.string().optional(), unreported: z.boolean() })
        .optional(),
      agents: z
        .object({ version: z.string(), outdated: z.array(z.string()), canDownload: z.boolean() })
        .optional(),
      backup: z.unknown().optional(),
      adoption: z.looseObject({ stage: z.string() }).optional(),
      phase: z.string().nullish(),
      health: reportedHealthSchema.nullish(),
      blocks: z.unknown().optional(),
      problems: z.unknown().optional(),
      conditions: z.unknown().optional(),
      memberStates: z.unknown().optional(),
      remedies: z.unknown().optional(),
      placement: z.unknown().optional(),
      risks: z.unknown().optional(),
      upgradeRisks: z.unknown().optional(),
      caPem: z.string().optional(),
      otherObjects: z.array(z.unknown()).optional(),
      users: z
        .array(
          z.object({ user: z.string(), db: z.string(), ready: z.boolean(), message: z.string().nullish() }),
        )
        .default([]),
    })
    .optional(),
});
export type Goal = z.output<typeof goalSchema>;

export const hostnamesOf = (config: AutomationConfig): readonly string[] =>
  (config.processes ?? []).map((process) => process.hostname ?? '');

/** Hostnames of the processes that have not reached the goal state. An unlisted process has not. */
export const lagging = (config: AutomationConfig, { goalVersion, processes }: Goal): readonly string[] =>
  hostnamesOf(config).filter(
    (hostname) =>
      !processes.some(
        (p) => p.hostname === hostname && p.lastGoalVersionAchieved === goalVersion && !p.plan?.length,
      ),
  );

export const isReached = (config: AutomationConfig, goal: Goal): boolean =>
  goal.belay?.databaseReady ?? lagging(config, goal).length === 0;

/** The deployment that occupies the project, unless it is the given resource. */
export function otherDeployment(config: AutomationConfig, resource: Resource): string | undefined {
  const set = config.replicaSets?.[0]?._id;
  const name =
    config.sharding?.[0]?.name ?? (set && (config.belay?.name ?? set)) ?? config.processes?.[0]?.name;
  if (name === undefined) return undefined;
  const hostname = config.processes?.[0]?.hostname ?? '';
  const namespace = /^[^.]+\.[^.]+\.([^.]+)\.svc\./.exec(hostname)?.[1];
  if (namespace !== undefined)
    return `${namespace}/${name}` === idOf(resource) ? undefined : `${namespace}/${name}`;
  const external = resource.spec?.externalAccess?.externalDomain;
  return name === resource.metadata.name && external !== undefined && hostname.endsWith(`.${external}`)
    ? undefined
    : name;
}

export const roleId = (role: Loose): string => `${role['role']}@${role['db']}`;

/** What the automation config needs besides the resource. */
export interface ConfigInputs {
  readonly isBelay: boolean;
  readonly certificates: Certificates | undefined;
  readonly roles: readonly Loose[];
  readonly backup: unknown;
  /** The key of the replica set that `spec.adoption` takes over. */
  readonly keyFile?: string | undefined;
  /** The content of the Secret that `spec.migration` names. */
  readonly migrationSource?: Loose | undefined;
  /** The control plane must not substitute another build for the version. */
  readonly exactVersion?: boolean;
  /** With `spec.sites`, the zone of each pod by its name. */
  readonly zones?: ReadonlyMap<string, string> | undefined;
  /** Random values for the agent password and keyfile of an Ops Manager project that has none. */
  readonly generated: { readonly password: string; readonly key: string };
}

const MECHANISMS = { 'SCRAM-SHA-256': 'SCRAM-SHA-256', 'SCRAM-SHA-1': 'MONGODB-CR', X509: 'MONGODB-X509' };

const find = <T>(list: readonly T[] | undefined, key: keyof T, value: string): Partial<T> =>
  list?.find((item) => item[key] === value) ?? {};

const fileOf = (pem: string | undefined): string | undefined => pem && `${TLS_DIRECTORY}/${hashOf(pem)}`;

export function automationConfigOf(
  database: Database,
  inputs: ConfigInputs,
  current: AutomationConfig,
): Loose {
  const { groups, spec, model, resource } = database;
  const managedRoles = [...(resource.status?.configuredRoles ?? []), ...inputs.roles.map(roleId)];
  const { authentication } = spec.security ?? {};
  const clientCertificateMode = authentication?.requireClientTLSAuthentication ? 'REQUIRE' : 'OPTIONAL';
  const keepsMode = !inputs.isBelay && authentication === undefined && inputs.certificates !== undefined;
  const mechanisms = model.security.authentication.modes.map((mode) => MECHANISMS[mode]);
  const belay = {
    ...recordFrom(fieldNames(FORWARDED_FIELDS), (field) => spec[field]),
    persistent: model.persistent,
    // The restore then waits until the claims have grown.
    ...(spec['dataSource'] !== undefined &&
      model.storage.maxSize !== undefined && { storage: { maxSize: model.storage.maxSize } }),
    backup: inputs.backup,
  };
  return {
    ...current,
    processes: groups.flatMap((group) =>
      range(group.size).map((ordinal) => processOf(database, group, ordinal, inputs, current)),
    ),
    replicaSets: groups
      .filter(({ role }) => role !== 'mongos' && role !== 'standalone')
      .map((group) =>
        replicaSetOf(database, group, inputs, find(current.replicaSets, '_id', setNameOf(database, group))),
      ),
    sharding: model.type === 'ShardedCluster' ? [shardingOf(database, current, inputs.isBelay)] : [],
    tls: {
      ...current.tls,
      CAFilePath: fileOf(inputs.certificates?.ca),
      clientCertificateMode: (keepsMode && current.tls?.clientCertificateMode) || clientCertificateMode,
    },
    auth: inputs.isBelay
      ? { ...current.auth, disabled: false, deploymentAuthMechanisms: mechanisms }
      : opsManagerAuth(database, mechanisms, inputs.generated, current.auth ?? {}),
    roles: [
      ...(current.roles ?? []).filter((role) => !managedRoles.includes(roleId(role))),
      ...inputs.roles.map((role) => ({ privileges: [], roles: [], authenticationRestrictions: [], ...role })),
    ],
    belay: inputs.isBelay
      ? {
          spec: belay,
          zones: inputs.zones && Object.fromEntries(inputs.zones),
          keyFile: inputs.keyFile,
          migrationSource: inputs.migrationSource,
          ...(inputs.exactVersion && { exactVersion: true }),
          ...(database.spec.externalAccess !== undefined && { exposed: true }),
          ...(spec.replicaSetName !== undefined && { name: database.name }),
        }
      : undefined,
  };
}

function processOf(
  database: Database,
  group: Group,
  ordinal: number,
  inputs: ConfigInputs,
  current: AutomationConfig,
): Loose {
  const { role } = group;
  const name = role === 'standalone' ? group.name : `${group.name}-${ordinal}`;
  const { version, featureCompatibilityVersion: fcv } = database.spec;
  const processes = current.processes ?? [];
  const existing = find(processes, 'name', name);
  // A new member gets the options that were set in Ops Manager for the others.
  const sibling = existing.args2_6 === undefined ? find(processes, 'name', `${group.name}-0`) : existing;
  // An upgrade keeps the feature compatibility version. Belay does that when the field is absent.
  const keptFcv = inputs.isBelay
    ? undefined
    : (processes[0]?.featureCompatibilityVersion ?? seriesOf(version));
  const tls = {
    // Without a mode, Belay chooses it, and issues the certificates.
    mode: inputs.isBelay && !hasTlsSetting(database.spec) ? null : database.model.security.tls.mode,
    certificateKeyFile: fileOf(inputs.certificates?.byGroup[group.name]) ?? null,
  };
  return {
    ...existing,
    name,
    hostname: hostnameOf(group, ordinal),
    processType: role === 'mongos' ? 'mongos' : 'mongod',
    cluster: role === 'mongos' ? database.name : undefined,
    version,
    featureCompatibilityVersion: fcv === 'AlwaysMatchVersion' ? seriesOf(version) : (fcv ?? keptFcv),
    authSchemaVersion: 5,
    args2_6: merge(
      inputs.isBelay ? group.options : optionsInOpsManager(database, group, sibling.args2_6 ?? {}),
      { net: { port: database.port, tls } },
      usesX509Members(database) && {
        security: { clusterAuthMode: 'x509' },
        net: { tls: { clusterFile: fileOf(inputs.certificates?.clusterByGroup?.[group.name]) ?? null } },
      },
      !inputs.isBelay && {
        systemLog: { destination: 'file', path: '/var/log/mongodb-mms-automation/mongodb.log' },
      },
      !inputs.isBelay && role !== 'mongos' && { storage: { dbPath: '/data' } },
      role !== 'mongos' &&
        role !== 'standalone' && { replication: { replSetName: setNameOf(database, group) } },
      role === 'config' && { sharding: { clusterRole: 'configsvr' } },
    ),
  };
}

function replicaSetOf(
  database: Database,
  group: Group,
  { isBelay }: ConfigInputs,
  current: ReplicaSetConfig,
): Loose {
  const existing = current.members ?? [];
  let nextId = Math.max(-1, ...existing.map((member) => member._id ?? -1)) + 1;
  const members = range(group.size).map((ordinal) => {
    const host = `${group.name}-${ordinal}`;
    const member = find(existing, 'host', host);
    const config = isBelay
      ? group.memberConfig[ordinal]
      : memberInOpsManager(database, group, ordinal, member);
    return {
      ...member,
      _id: member._id ?? nextId++,
      host,
      ...memberSettings(config),
      horizons: horizonsOf(database, ordinal),
    };
  });
  return { protocolVersion: '1', ...current, _id: setNameOf(database, group), members };
}

const shardingOf = ({ name, groups }: Database, { sharding }: AutomationConfig, isBelay: boolean): Loose => ({
  ...sharding?.[0],
  name,
  configServerReplica: `${name}-config`,
  shards: groups
    .filter(({ role, draining }) => role === 'shard' && !draining)
    .map((shard) => ({
      ...find(sharding?.[0]?.shards, '_id', shard.name),
      _id: shard.name,
      rs: shard.name,
    })),
  ...(isBelay && { draining: unlessEmpty(groups.flatMap((group) => (group.draining ? group.name : []))) }),
});

/** The shards that need their pods: those of which the control plane has members or files, or else those of the config. */
export function existingShards(name: string, config: AutomationConfig, { belay }: Goal): number {
  const sets = Array.isArray(belay?.memberStates)
    ? [
        ...belay.memberStates.map((member) => textAt(member, 'replicaSet')),
        ...listAt(belay, 'shardRemoval', 'shards'),
      ]
    : (config.replicaSets ?? []).map(({ _id }) => _id);
  return range(MAX_SHARDS).findLastIndex((index) => sets.includes(`${name}-${index}`)) + 1;
}

/** Frees the project. With Belay, its users stay as long as its data; see `withDeclaredUsers`. */
export const withoutDeployment = (
  current: AutomationConfig,
  isBelay: boolean,
  deleteData: boolean,
): Loose => ({
  ...current,
  processes: [],
  replicaSets: [],
  sharding: [],
  roles: [],
  auth: { ...current.auth, usersWanted: isBelay && !deleteData ? retainedUsers(current) : [] },
  // Only the operator sees the claims, and it keeps them while they have unarchived writes.
  belay: isBelay && deleteData ? { deleteData, spec: { acceptLoss: ['writes/claims-deleted'] } } : undefined,
});
