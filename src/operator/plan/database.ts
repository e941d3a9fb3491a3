/** A valid MongoDB resource as groups of identical pods, one group per StatefulSet. */
import type { MongodbComSpec, PodSpec } from '../../model/convert/mongodbComSchema.ts';
import { DEFAULT_PORT, type MemberConfig, type MongoDBSpec } from '../../model/index.ts';
import { type Loose, textAt, withoutNulls } from '../../model/schema/paths.ts';
import { merge } from './merge.ts';
import { range, type StringMap } from './objects.ts';
import type { Resource } from './shapes.ts';

export interface Group {
  /** Name of the StatefulSet. */
  readonly name: string;
  readonly role: 'standalone' | 'replicaSet' | 'config' | 'shard' | 'mongos';
  readonly size: number;
  /** A shard that has left the spec and still has members. */
  readonly draining?: true;
  readonly service: string;
  /** The hostname of a process is POD.DOMAIN. */
  readonly domain: string;
  readonly options: Loose;
  readonly memberConfig: readonly MemberConfig[];
  /** In ascending precedence. */
  readonly podSpecs: readonly (PodSpec | undefined)[];
  readonly statefulSet: Loose;
}

export interface Database {
  readonly resource: Resource;
  readonly name: string;
  /** For the fields that only Kubernetes has. */
  readonly spec: MongodbComSpec;
  /** The spec converted to belay.dev/v1, for everything else. */
  readonly model: MongoDBSpec;
  readonly port: number;
  readonly groups: readonly Group[];
}

export const hostnameOf = (group: Group, ordinal: number): string =>
  `${group.name}-${ordinal}.${group.domain}`;

export const setNameOf = ({ model }: Database, group: Group): string =>
  (model.type === 'ReplicaSet' ? model.replicaSetName : undefined) ?? group.name;

export const horizonsOf = ({ model }: Database, ordinal: number): StringMap | undefined =>
  model.type === 'ReplicaSet' ? model.connectivity?.replicaSetHorizons?.[ordinal] : undefined;

export const servesClients = ({ role }: Group): boolean => role !== 'config' && role !== 'shard';

/** The headless Service that applications connect to. */
export function clientService({ metadata, spec }: Resource): string {
  const override =
    spec?.['type'] === 'ShardedCluster' ? undefined : textAt(spec, 'statefulSet', 'spec', 'serviceName');
  return override ?? spec?.service ?? `${metadata.name}-svc`;
}

export const serviceDomain = ({ metadata, spec }: Resource, service: string, clusterDomain: string): string =>
  `${service}.${metadata.namespace}.svc.${spec?.clusterDomain ?? clusterDomain}`;

/** `existingShards` exceeds `shardCount` while shards are being removed. */
export function describeDatabase(
  resource: Resource,
  model: MongoDBSpec,
  clusterDomain: string,
  existingShards = 0,
): Database {
  const { name } = resource.metadata;
  const spec = withoutNulls(resource.spec) as Database['spec'];
  const behind = (service: string) => ({ service, domain: serviceDomain(resource, service, clusterDomain) });
  const clients = behind(clientService(resource));
  const base: Group = {
    name,
    role: 'standalone',
    size: 1,
    service: clients.service,
    domain: spec.externalAccess?.externalDomain ?? clients.domain,
    options: model.additionalMongodConfig,
    memberConfig: model.type === 'Standalone' ? [] : (model.memberConfig ?? []),
    podSpecs: [spec.podSpec],
    statefulSet: spec.statefulSet ?? {},
  };
  const database = { resource, name, spec, model, port: model.port ?? DEFAULT_PORT };
  if (model.type === 'Standalone') return { ...database, groups: [base] };
  if (model.type === 'ReplicaSet')
    return { ...database, groups: [{ ...base, role: 'replicaSet', size: model.members }] };

  const config: Group = {
    ...base,
    ...behind(`${name}-cs`),
    name: `${name}-config`,
    role: 'config',
    size: model.configServerCount,
    options: model.configSrv.additionalMongodConfig,
    memberConfig: model.configSrv.memberConfig ?? base.memberConfig,
    podSpecs: [spec.podSpec, spec.configSrvPodSpec],
  };
  const shards = range(Math.max(model.shardCount, existingShards)).map((index): Group => {
    const position =
      model.shardOverrides?.findIndex(({ shardIndexes }) => shardIndexes.includes(index)) ?? -1;
    const [override, pods] = [model.shardOverrides?.[position], spec.shardOverrides?.[position]];
    return {
      ...behind(`${name}-sh`),
      name: `${name}-${index}`,
      role: 'shard',
      ...(index >= model.shardCount && { draining: true }),
      size: override?.members ?? model.mongodsPerShardCount,
      options: merge(model.shard.additionalMongodConfig, override?.additionalMongodConfig),
      memberConfig: override?.memberConfig ?? model.shard.memberConfig ?? base.memberConfig,
      podSpecs: [spec.podSpec, spec.shardPodSpec, spec.shardSpecificPodSpec?.[index], pods?.podSpec],
      statefulSet: merge(base.statefulSet, pods?.statefulSet),
    };
  });
  const mongos: Group = {
    ...base,
    name: `${name}-mongos`,
    role: 'mongos',
    size: model.mongosCount,
    options: model.mongos.additionalMongodConfig,
    podSpecs: [spec.podSpec, spec.mongosPodSpec],
  };
  return { ...database, groups: [config, ...shards, mongos] };
}
