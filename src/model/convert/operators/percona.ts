/** Converts a PerconaServerMongoDB into its BackupStorages, a MongoDB and its users. */
import { equalValues } from '../../../base/equal.ts';
import { MAX_SHARDS } from '../../kinds/shards.ts';
import type { Loose } from '../../schema/paths.ts';
import { certificatePrefix, type Draft, maintenanceOf, userOf, versionOf } from './common.ts';
import { type Field, render } from './field.ts';
import { backupOf } from './perconaBackup.ts';
import { type Group, replsetOf, routersOf } from './perconaReplset.ts';

interface Topology {
  readonly groups: readonly Group[];
  readonly fields: Loose;
}

export function convertPercona(name: string, spec: Field): readonly Draft[] {
  if (spec.at('unmanaged').isTrue())
    spec
      .at('unmanaged')
      .refuse('Belay cannot run part of another site’s replica set; convert the main site instead');
  const replsets = spec.at('replsets').items();
  const sharded = spec.at('sharding.enabled').isTrue();
  if (replsets[0] === undefined || replsets.length > (sharded ? MAX_SHARDS : 1)) {
    spec
      .at('replsets')
      .refuse(`must have one entry, or up to ${MAX_SHARDS} with spec.sharding.enabled: true`);
    return [];
  }
  if (!sharded) spec.at('sharding').ignore('it is disabled');
  const { groups, fields } = sharded
    ? shardedCluster(name, replsets, spec.at('sharding'))
    : replicaSet(name, replsets[0]);
  spec
    .at('secrets.users')
    .warn('system users such as databaseAdmin get new passwords; declare application users in spec.users');
  const users = spec.at('users').items();
  const external = users.map((user) => user.at('db')).find(({ value }) => value === '$external');
  const modes = ['SCRAM-SHA-256', 'SCRAM-SHA-1'];
  const { policy, storages } = backupOf(name, spec.at('backup'));
  const database = {
    ...fields,
    version: imageVersion(spec.at('image')),
    security: {
      tls: tlsOf(name, spec),
      authentication: { modes: external?.derive([...modes, 'X509']) ?? modes },
      roles: spec.at('roles'),
    },
    maintenance: maintenanceOf(groups),
    backup: policy,
    suspend: spec.at('pause'),
  };
  return [
    ...storages,
    { kind: 'MongoDB', name, source: spec, spec: database },
    ...users.map((user) => userOf(name, user)),
  ];
}

function imageVersion(image: Field): Field {
  const tag = image.text()?.split('@')[0]?.split('/').at(-1)?.split(':')[1] ?? '';
  const series = (/mongod(\d+\.\d+)/.exec(tag) ?? /^(\d+\.\d+)/.exec(tag))?.[1];
  if (series === undefined)
    image.refuse('must have a tag with the MongoDB version, such as percona/percona-server-mongodb:8.0');
  return versionOf(image, series ?? '');
}

function replicaSet(name: string, replset: Field): Topology {
  const group = replsetOf(name, replset);
  if (!replset.at('name').accept(name))
    replset.at('name').warn(`the replica set is named ${name}; update replicaSet in connection strings`);
  const horizons = group.pods.map((pod) => replset.at('splitHorizons').key(pod));
  const expose = replset.at('expose');
  const exposed = expose.at('enabled').isTrue();
  if (!exposed) expose.ignore('it is disabled');
  const fields = {
    type: 'ReplicaSet',
    members: group.size,
    ...group.component,
    port: group.port,
    connectivity: { replicaSetHorizons: horizons.some(({ isSet }) => isSet) ? horizons : [] },
    exposure: exposed ? exposureOf(expose) : undefined,
  };
  return { groups: [group], fields };
}

function shardedCluster(name: string, replsets: readonly Field[], sharding: Field): Topology {
  const shards = replsets.map((replset, index) => {
    replset.at('name').warn(`the shard is named ${name}-s${index}, after its position in the list`);
    return replsetOf(name, replset);
  });
  const [config, routers] = [
    replsetOf(name, sharding.at('configsvrReplSet')),
    routersOf(sharding.at('mongos')),
  ];
  const groups = [...shards, config, routers];
  for (const { port } of groups) port?.ignore('Belay chooses the ports of a sharded cluster');
  sharding.at('balancer.enabled').accept(true);
  const overrides = shards.map(({ size, component }) => ({ members: size, ...component }));
  const first = render(overrides[0]);
  const fields = {
    type: 'ShardedCluster',
    shardCount: shards.length,
    mongodsPerShardCount: shards[0]?.size,
    configServerCount: config.size,
    mongosCount: routers.size,
    ...(overrides.every((override) => equalValues(render(override), first))
      ? { shard: shards[0]?.component }
      : { shardOverrides: overrides.map((override, index) => ({ shardIndexes: [index], ...override })) }),
    configSrv: config.component,
    mongos: routers.component,
    exposure: exposureOf(sharding.at('mongos.expose')),
  };
  return { groups, fields };
}

/** A database is never exposed without an allowlist. */
function exposureOf(expose: Field): Loose | undefined {
  const cidrs = expose.at('loadBalancerSourceRanges');
  const type = expose.at(expose.at('type').isSet ? 'type' : 'exposeType');
  if (type.accept('LoadBalancer') && cidrs.items().length > 0) return { cidrs };
  expose.ignore(
    'the database stays private, because only a LoadBalancer with loadBalancerSourceRanges becomes spec.exposure',
  );
  return undefined;
}

function tlsOf(name: string, spec: Field): Loose {
  const field = spec.at('tls.mode');
  const mode = field.derive(field.value ?? 'preferTLS');
  if (mode.value === 'disabled') return { mode };
  spec.at('tls.allowInvalidCertificates').accept(false);
  const certsSecretPrefix = certificatePrefix(name, spec.at('secrets.ssl'));
  if (spec.at('tls.certManagementPolicy').accept('userProvidedOnly') && certsSecretPrefix === undefined)
    spec
      .at('secrets.ssl')
      .refuse(`must name a Secret PREFIX-${name}-cert, because certManagementPolicy is userProvidedOnly`);
  return { mode, certsSecretPrefix };
}
