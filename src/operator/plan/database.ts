/** A valid MongoDB resource as groups of identical pods, one group per StatefulSet. */
import { DEFAULT_PORT, type MongoDBSpec, nestConfig } from '../../model/index.ts';
import { type Loose, listAt, mapAt, textAt, withoutNulls } from '../../model/paths.ts';
import type { KubernetesFields, PodSpec } from './fields.ts';
import { merge } from './merge.ts';
import { type KubeObject, range, type StringMap } from './objects.ts';

export interface Group {
  /** Name of the StatefulSet and of the replica set. */
  readonly name: string;
  readonly role: 'standalone' | 'replicaSet' | 'config' | 'shard' | 'mongos';
  readonly size: number;
  readonly service: string;
  /** The hostname of a process is POD.DOMAIN. */
  readonly domain: string;
  readonly options: Loose;
  readonly memberConfig: readonly unknown[];
  /** In ascending precedence. */
  readonly podSpecs: readonly (PodSpec | undefined)[];
  readonly statefulSet: Loose;
}

export interface Database {
  readonly resource: KubeObject;
  readonly name: string;
  readonly spec: KubernetesFields & Loose;
  /** The spec converted to belay.dev/v1. */
  readonly model: MongoDBSpec;
  readonly port: number;
  readonly groups: readonly Group[];
}

export const hostnameOf = (group: Group, ordinal: number): string =>
  `${group.name}-${ordinal}.${group.domain}`;

export const horizonsOf = ({ model }: Database, ordinal: number): StringMap | undefined =>
  model.type === 'ReplicaSet' ? model.connectivity?.replicaSetHorizons?.[ordinal] : undefined;

export const servesClients = ({ role }: Group): boolean => role !== 'config' && role !== 'shard';

/** The headless Service that applications connect to. */
export function clientService({ metadata, spec }: KubeObject): string {
  const override =
    spec?.['type'] === 'ShardedCluster' ? undefined : textAt(spec, 'statefulSet', 'spec', 'serviceName');
  return override ?? textAt(spec, 'service') ?? `${metadata.name}-svc`;
}

export const serviceDomain = (
  { metadata, spec }: KubeObject,
  service: string,
  clusterDomain: string,
): string => `${service}.${metadata.namespace}.svc.${textAt(spec, 'clusterDomain') ?? clusterDomain}`;

export function describeDatabase(resource: KubeObject, model: MongoDBSpec, clusterDomain: string): Database {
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
    memberConfig: listAt(spec, 'memberConfig'),
    podSpecs: [spec.podSpec],
    statefulSet: mapAt(spec, 'statefulSet'),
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
  const shards = range(model.shardCount).map((index): Group => {
    const override = spec.shardOverrides?.find(({ shardNames }) => shardNames.includes(`${name}-${index}`));
    return {
      ...behind(`${name}-sh`),
      name: `${name}-${index}`,
      role: 'shard',
      size: override?.members ?? model.mongodsPerShardCount,
      options: merge(model.shard.additionalMongodConfig, nestConfig(override?.additionalMongodConfig ?? {})),
      memberConfig: override?.memberConfig ?? model.shard.memberConfig ?? base.memberConfig,
      podSpecs: [spec.podSpec, spec.shardPodSpec, spec.shardSpecificPodSpec?.[index], override?.podSpec],
      statefulSet: merge(base.statefulSet, override?.statefulSet),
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
