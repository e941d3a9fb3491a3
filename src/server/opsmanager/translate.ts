/** Translates an automation config into a MongoDB document. Pure; admission validates the result. */

import { equalValues } from '../../base/equal.ts';
import type { Problem } from '../../base/error.ts';
import { type Secret, secret } from '../../base/secret.ts';
import { checkSourceString } from '../../migration/source/connectionString.ts';
import { API_VERSION, memberSettings } from '../../model/index.ts';
import { defaultTlsMode, memberX509Obstacle } from '../../model/kinds/security.ts';
import { allowsShardRemoval, REMOVAL_NOT_ALLOWED } from '../../model/kinds/shards.ts';
import { hasRedundancy } from '../../model/mongodb/redundancy.ts';
import { type Loose, mapAt, textAt } from '../../model/schema/paths.ts';
import { type Config, configSchema } from '../features/projects/config.ts';
import { invalidConfig, parse } from '../features/projects/errors.ts';
import type { ProcessAddress } from '../features/projects/projects.ts';
import {
  type Deployment,
  databaseName,
  type Process,
  type ProcessGroup,
  readDeployment,
} from './deployment.ts';
import { adoptedKeySecret, metadataFor, migrationSourceSecret, type Owner } from './objects.ts';
import { ignoredSettings, refusedSettings } from './unsupported.ts';
import { type TranslatedUser, translateUsers } from './users.ts';

/** Maps field paths of a generated document to the automation config. The longest prefix applies. */
export type Origins = Readonly<Record<string, string>>;

export interface Translation {
  /** The name of the MongoDB object. */
  readonly name: string;
  /** The name in the automation config. */
  readonly deployment: string;
  readonly document: Loose;
  readonly exactVersion: boolean;
  /** No process has `net.tls.mode`; see `documentFor`. */
  readonly lacksTlsMode: boolean;
  /** The pods have Services for clients outside the cluster. */
  readonly isExposed: boolean;
  /** The content of the Secrets that `spec.adoption` and `spec.migration` name, by the Secret's name. */
  readonly secrets: Readonly<Record<string, Readonly<Record<string, Secret<string>>>>>;
  readonly origins: Origins;
  readonly users: readonly TranslatedUser[];
  readonly processes: readonly ProcessAddress[];
  readonly featureCompatibilityVersion: string | null;
  readonly warnings: readonly Problem[];
}

interface Context {
  readonly config: Config;
  readonly problems: Problem[];
  readonly warnings: Problem[];
  readonly origins: Record<string, string>;
}

/** Null for a config without processes. Throws an ApiError that lists the problems. */
export function translate(input: Loose, owner: Owner): Translation | null {
  const config = parse(configSchema, input, invalidConfig);
  const problems = refusedSettings(input);
  const deployment = readDeployment(config, problems);
  if (deployment !== null && config.belay.deleteData)
    problems.push({ path: 'belay.deleteData', message: 'is allowed only in a config without processes' });
  if (problems.length > 0) throw invalidConfig(problems);
  if (deployment === null) return null;
  const { namePath, groups } = deployment;
  const name = databaseName(deployment);
  const origins = { ...ORIGINS, 'metadata.name': namePath };
  const context: Context = { config, problems, origins, warnings: ignoredSettings(input) };
  const processes = groups.flatMap((group) => group.processes);
  const spec = {
    ...specOf(context, deployment, owner),
    adoption: adoptionOf(config, owner),
    migration: migrationOf(context, owner),
  };
  const users = translateUsers(config.auth.usersWanted, owner, name, problems);
  const withFcv = processes.filter((p) => p.featureCompatibilityVersion !== undefined);
  const fcv = common(context, withFcv, 'featureCompatibilityVersion', (p) => p.featureCompatibilityVersion);
  if (problems.length > 0) throw invalidConfig(problems);
  return {
    name,
    deployment: deployment.name,
    document: {
      apiVersion: API_VERSION,
      kind: 'MongoDB',
      metadata: metadataFor(owner, name),
      spec: plain(spec),
    },
    exactVersion: config.belay.exactVersion === true,
    isExposed: config.belay.exposed === true,
    lacksTlsMode: processes.every(({ args }) => args['net.tls.mode'] === undefined),
    secrets: {
      [adoptedKeySecret(owner)]: secretValues({ keyfile: config.belay.keyFile }),
      [migrationSourceSecret(owner)]: secretValues(config.belay.migrationSource),
    },
    origins,
    users,
    processes: processes.map((p) => ({ name: p.name, hostname: p.hostname, port: p.port })),
    featureCompatibilityVersion: fcv ?? null,
    warnings: context.warnings,
  };
}

/** The document to apply over `stored`. */
export function documentFor({ document, lacksTlsMode, isExposed }: Translation, stored: unknown): Loose {
  if (!lacksTlsMode) return document;
  const spec = mapAt(document, 'spec');
  const security = { ...mapAt(spec, 'security'), tls: { mode: defaultTlsMode(spec, stored, isExposed) } };
  return { ...document, spec: { ...spec, security } };
}

/** A project can refer only to the key in its own config, not to other Secrets of its namespace. */
function adoptionOf({ belay: { spec } }: Config, owner: Owner): Loose | undefined {
  return spec.adoption?.['keyFileSecretRef'] === undefined
    ? spec.adoption
    : { ...spec.adoption, keyFileSecretRef: { name: adoptedKeySecret(owner) } };
}

/** Refers to the Secret in which the control plane stores the published source. */
function migrationOf({ config: { belay }, problems }: Context, owner: Owner): Loose | undefined {
  if (belay.spec.migration === undefined) return undefined;
  const uri = belay.migrationSource?.connectionString;
  const checked = uri === undefined ? undefined : checkSourceString(secret(uri));
  const message = checked?.ok === false ? checked.error : 'is required with belay.spec.migration';
  if (!checked?.ok) problems.push({ path: 'belay.migrationSource.connectionString', message });
  return { ...belay.spec.migration, secretRef: { name: migrationSourceSecret(owner) } };
}

const secretValues = (
  texts: Readonly<Record<string, string | undefined>> = {},
): Translation['secrets'][string] =>
  Object.fromEntries(Object.entries(texts).flatMap(([key, text]) => (text ? [[key, secret(text)]] : [])));

/** Removes undefined fields. */
const plain = (value: Loose): Loose => JSON.parse(JSON.stringify(value));

const ORIGINS: Origins = {
  spec: 'belay.spec',
  'spec.type': 'processes',
  'spec.version': 'processes[0].version',
  'spec.shardCount': 'sharding[0].shards',
  'spec.mongosCount': 'processes',
  'spec.kubernetes.groups': 'processes',
  'spec.kubernetes.caFile': 'tls.CAFilePath',
  'spec.security.roles': 'roles',
  'spec.security.tls': 'processes[0].args2_6.net.tls',
  'spec.security.authentication.modes': 'auth.deploymentAuthMechanisms',
  'spec.security.authentication.requireClientTLSAuthentication': 'tls.clientCertificateMode',
  'spec.security.authentication.internalCluster': 'processes[0].args2_6.security.clusterAuthMode',
};

export function atOrigin(origins: Origins, { path, message }: Problem): Problem {
  const [prefix] = Object.keys(origins)
    .filter((known) => path.startsWith(known) && /^($|[.[])/.test(path.slice(known.length)))
    .sort((a, b) => b.length - a.length);
  return { path: prefix === undefined ? path : origins[prefix] + path.slice(prefix.length), message };
}

/** The value of a setting that must be equal in all items. Errors omit the values, which may be secrets. */
function common<Item extends { readonly path: string }, Value>(
  { problems }: Context,
  [first, ...rest]: readonly Item[],
  field: string,
  read: (item: Item) => Value,
): Value | undefined {
  if (first === undefined) return undefined;
  const value = read(first);
  const other = rest.find((item) => !equalValues(read(item), value));
  if (other !== undefined)
    problems.push({ path: `${other.path}.${field}`, message: `must match ${first.path}.${field}` });
  return value;
}

function specOf(context: Context, { type, groups }: Deployment, owner: Owner): Loose {
  const { belay, tls, ssl, roles } = context.config;
  const processes = groups.flatMap((group) => group.processes);
  const mode = common(context, processes, 'args2_6.net.tls.mode', tlsMode);
  const caFile = common(context, processes, 'args2_6.net.tls.CAFile', (p) => p.args['net.tls.CAFile']);
  const usesTls = mode !== 'disabled';
  const required = [tls, ssl].some((section) => section.clientCertificateMode === 'REQUIRE');
  const mutual = required && { requireClientTLSAuthentication: true };
  const x509 = usesX509(context, processes, {
    ...belay.spec,
    security: { tls: { mode }, authentication: mutual },
  });
  return {
    ...belay.spec,
    type,
    platform: 'kubernetes',
    version: common(context, processes, 'version', (p) => p.version),
    ...(common(context, processes, 'disabled', (p) => p.disabled) && { suspend: true }),
    ...(common(context, processes, 'manualMode', (p) => p.manualMode) && { paused: true }),
    ...(type === 'ShardedCluster' ? shardedFields(context, groups) : unshardedFields(context, groups[0]!)),
    maintenance: {
      ...(groups.some(lacksRedundancy) && { interruption: 'Allowed' }),
      ...belay.spec.maintenance,
    },
    security: {
      tls: { mode },
      authentication: {
        modes: authModes(context),
        ...mutual,
        ...(x509 && { internalCluster: 'X509' }),
      },
      roles,
    },
    kubernetes: {
      project: owner.id,
      ...(usesTls && { caFile: caFile || tls.CAFilePath || ssl.CAFilePath || undefined }),
      groups: groups.map((group, i) =>
        groupOf(context, group, `spec.kubernetes.groups[${i}]`, { usesTls, x509 }),
      ),
    },
  };
}

/** One process decides for all, so that adding one without the option does not return the others to a keyfile. */
function usesX509({ warnings }: Context, processes: readonly Process[], spec: Loose): boolean {
  const asks = ({ args }: Process): boolean => args['security.clusterAuthMode'] === 'x509';
  const warn = ({ path }: Process, message: string): void =>
    void warnings.push({ path: `${path}.args2_6.security.clusterAuthMode`, message });
  const [first, other] = [processes.find(asks), processes.find((process) => !asks(process))];
  if (first === undefined) return false;
  const obstacle = memberX509Obstacle(spec);
  if (obstacle !== null) warn(first, `has no effect: ${obstacle}`);
  else if (other !== undefined) warn(other, `is x509, as in ${first.path}: all processes use the same mode`);
  return obstacle === null;
}

function tlsMode({ args }: Process): unknown {
  return textAt(args, 'net.tls.mode')?.replace(/SSL$/, 'TLS') ?? args['net.tls.mode'] ?? 'disabled';
}

/** Whether a group of processes could never be updated without an interruption. */
function lacksRedundancy({ members, processes }: ProcessGroup): boolean {
  return members.length === 0 ? processes.length === 1 : !hasRedundancy(members);
}

function groupOf(
  { origins, config }: Context,
  group: ProcessGroup,
  at: string,
  { usesTls, x509 }: { readonly usesTls: boolean; readonly x509: boolean },
): Loose {
  origins[at] = group.path;
  origins[`${at}.replicaSet`] = `${group.path}._id`;
  const processes = group.processes.map(({ path, name, hostname, port, args }, i) => {
    origins[`${at}.processes[${i}]`] = path;
    origins[`${at}.processes[${i}].port`] = `${path}.args2_6.net.port`;
    origins[`${at}.processes[${i}].certificateKeyFile`] = `${path}.args2_6.net.tls.certificateKeyFile`;
    origins[`${at}.processes[${i}].clusterFile`] = `${path}.args2_6.net.tls.clusterFile`;
    return {
      hostname,
      port,
      site: config.belay.zones?.[name],
      ...(usesTls && { certificateKeyFile: args['net.tls.certificateKeyFile'] }),
      ...(x509 && { clusterFile: args['net.tls.clusterFile'] || undefined }),
    };
  });
  return { replicaSet: group.replicaSet, processes };
}

const MECHANISMS: ReadonlyMap<string, string> = new Map([
  ['SCRAM-SHA-256', 'SCRAM-SHA-256'],
  ['SCRAM-SHA-1', 'SCRAM-SHA-1'],
  ['MONGODB-CR', 'SCRAM-SHA-1'],
  ['MONGODB-X509', 'X509'],
]);

function authModes({ config, problems }: Context): readonly string[] | undefined {
  const message = `is not supported; use ${[...MECHANISMS.keys()].join(', ')}`;
  const modes = config.auth.deploymentAuthMechanisms.flatMap((name, i) => {
    if (!MECHANISMS.has(name)) problems.push({ path: `auth.deploymentAuthMechanisms[${i}]`, message });
    return MECHANISMS.get(name) ?? [];
  });
  return modes.length === 0 ? undefined : [...new Set(modes)].sort();
}

/** Options that become other fields, or that the agent sets itself. */
const CONSUMED_OPTIONS: ReadonlySet<string> = new Set([
  'net.port',
  'net.tls.mode',
  'net.tls.certificateKeyFile',
  'net.tls.CAFile',
  'net.tls.clusterFile',
  'processManagement.fork',
  'processManagement.pidFilePath',
  'processManagement.timeZoneInfo',
  'replication.replSetName',
  'security.clusterAuthMode',
  'sharding.clusterRole',
  'storage.dbPath',
  'systemLog.destination',
  'systemLog.logAppend',
  'systemLog.logRotate',
  'systemLog.path',
]);
/** Managed options are accepted with the value that Belay uses. */
const FIXED_OPTIONS: Loose = {
  'net.bindIp': '0.0.0.0',
  'net.bindIpAll': true,
  'security.authorization': 'enabled',
  'storage.engine': 'wiredTiger',
};

const isOwnOption = ([key, value]: readonly [string, unknown]): boolean =>
  !CONSUMED_OPTIONS.has(key) && FIXED_OPTIONS[key] !== value && !equalValues(value, {});

function optionsOf(context: Context, { processes }: ProcessGroup, at: string): Loose {
  context.origins[`${at}.additionalMongodConfig`] = `${processes[0]?.path}.args2_6`;
  const keys = new Set(
    processes.flatMap(({ args }) =>
      Object.entries(args)
        .filter(isOwnOption)
        .map(([key]) => key),
    ),
  );
  const options = [...keys].map((key) => [
    key,
    common(context, processes, `args2_6.${key}`, (p) => p.args[key]),
  ]);
  return { additionalMongodConfig: Object.fromEntries(options) };
}

/** Clients scale through even member counts, which admission refuses, so the last voter of lowest priority loses its vote. */
function memberConfig(
  { config, problems, warnings }: Context,
  { members, path }: ProcessGroup,
): readonly Loose[] {
  if (config.belay.spec.sites !== undefined) return [];
  const voters = members.filter(({ votes }) => votes === 1);
  const spare =
    voters.length % 2 === 0 ? voters.toSorted((a, b) => b.priority - a.priority).at(-1) : undefined;
  return members.map((member, i) => {
    const at = `${path}.members[${i}]`;
    if (!member.buildIndexes) problems.push({ path: `${at}.buildIndexes`, message: 'must be true' });
    if (member === spare)
      warnings.push({
        path: at,
        message: `${member.host} does not vote, because the number of voters must be odd`,
      });
    const { votes, priority, hidden, tags } =
      member === spare ? { ...member, votes: 0, priority: 0 } : member;
    return {
      votes,
      priority,
      hidden,
      tags,
      secondaryDelaySecs: member.secondaryDelaySecs ?? member.slaveDelay ?? 0,
    };
  });
}

function unshardedFields(context: Context, group: ProcessGroup): Loose {
  const options = optionsOf(context, group, 'spec');
  if (group.members.length === 0) return options;
  context.origins['spec.members'] = `${group.path}.members`;
  context.origins['spec.memberConfig'] = `${group.path}.members`;
  const at = 'spec.connectivity.replicaSetHorizons';
  context.origins[at] = `${group.path}.members`;
  for (const i of group.members.keys())
    context.origins[`${at}[${i}]`] = `${group.path}.members[${i}].horizons`;
  return {
    ...options,
    members: group.members.length,
    memberConfig: memberConfig(context, group),
    ...(hasHorizons(group) && { connectivity: { replicaSetHorizons: group.members.map((m) => m.horizons) } }),
  };
}

const hasHorizons = ({ members }: ProcessGroup): boolean => members.some((m) => !equalValues(m.horizons, {}));

function shardedFields(context: Context, groups: readonly ProcessGroup[]): Loose {
  const [configServers, shards, routers] = [groups[0]!, groups.slice(1, -1), groups.at(-1)!];
  const { spec } = context.config.belay;
  const draining = context.config.sharding[0]?.draining.length ?? 0;
  if (draining > 0 && !allowsShardRemoval(spec))
    context.problems.push({ path: 'sharding[0].draining', message: REMOVAL_NOT_ALLOWED });
  context.origins['spec.configServerCount'] = `${configServers.path}.members`;
  context.origins['spec.mongodsPerShardCount'] = `${shards[0]?.path}.members`;
  for (const { path } of groups.filter(hasHorizons))
    context.problems.push({ path: `${path}.members`, message: 'a sharded cluster cannot have horizons' });
  const overrides = shards.map((shard, i) => {
    const at = `spec.shardOverrides[${i}]`;
    context.origins[`${at}.members`] = `${shard.path}.members`;
    return { members: shard.members.length, ...componentFields(context, shard, at) };
  });
  const { members, ...first } = overrides[0] ?? {};
  const identical = overrides.every((override) => equalValues(override, overrides[0]));
  for (const field of ['memberConfig', 'additionalMongodConfig'])
    context.origins[`spec.shard.${field}`] =
      context.origins[`spec.shardOverrides[0].${field}`] ?? 'replicaSets';
  return {
    shardCount: shards.length - draining,
    mongodsPerShardCount: members,
    configServerCount: configServers.members.length,
    mongosCount: routers.processes.length,
    shard: { ...spec.shard, ...(identical && first) },
    shardOverrides: identical ? undefined : overrides.map((fields, i) => ({ shardIndexes: [i], ...fields })),
    configSrv: { ...spec.configSrv, ...componentFields(context, configServers, 'spec.configSrv') },
    mongos: { ...spec.mongos, ...optionsOf(context, routers, 'spec.mongos') },
  };
}

function componentFields(context: Context, group: ProcessGroup, at: string): Loose {
  context.origins[`${at}.memberConfig`] = `${group.path}.members`;
  const settings = memberConfig(context, group);
  const isDefault = settings.every((member) => equalValues(member, memberSettings(undefined)));
  return { ...optionsOf(context, group, at), ...(!isDefault && { memberConfig: settings }) };
}
