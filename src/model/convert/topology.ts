/** Converts the members, components and shard overrides of a mongodb.com/v1 MongoDB. */
import { MAX_SHARDS, shardIndexes } from '../kinds/shards.ts';
import { isMap, type Loose, listAt, mapAt } from '../paths.ts';
import { AGENT, type Conversion, withoutUndefined } from './conversion.ts';
import { convertConfig, type TlsSetting } from './mongodbConfig.ts';
import { convertPodSpec } from './podSpec.ts';

export function convertMembers(spec: Loose, conversion: Conversion): void {
  if (spec['type'] === 'Standalone') {
    conversion.ignored('members', spec['members'], 'has no effect: a Standalone has one member');
    conversion.ignored('memberConfig', spec['memberConfig'], 'has no effect: a Standalone has one member');
    return;
  }
  if (spec['type'] !== 'ReplicaSet')
    conversion.ignored('members', spec['members'], 'applies only to type ReplicaSet');
  else if (spec['members'] !== 0) conversion.set('members', spec['members']);
  convertMemberConfig(spec['memberConfig'], 'memberConfig', conversion);
}

function convertMemberConfig(entries: unknown, path: string, conversion: Conversion): void {
  if (!Array.isArray(entries)) return;
  const config = entries.map((entry, index) => {
    if (!isMap(entry)) return {};
    const priority = numeric(entry['priority']);
    if (typeof entry['priority'] === 'string' && priority === undefined)
      conversion.problem(`${path}[${index}].priority`, 'must be a quoted number such as "1.5"');
    const { votes, tags, arbiterOnly, hidden, secondaryDelaySecs } = entry;
    return withoutUndefined({ votes, priority, tags, arbiterOnly, hidden, secondaryDelaySecs });
  });
  conversion.set(path, config);
}

function numeric(value: unknown): number | undefined {
  if (typeof value === 'number') return value;
  if (typeof value !== 'string' || !/^\d+(\.\d+)?$/.test(value.trim())) return undefined;
  return Number(value);
}

/** Returns the TLS setting of each component, or undefined if the database is not sharded. */
export function convertSharded(
  name: string,
  spec: Loose,
  conversion: Conversion,
): readonly TlsSetting[] | undefined {
  const parts = [
    ['shard', 'shardPodSpec'],
    ['configSrv', 'configSrvPodSpec'],
    ['mongos', 'mongosPodSpec'],
  ] as const;
  const counts = ['shardCount', 'mongodsPerShardCount', 'configServerCount', 'mongosCount'];
  if (spec['type'] !== 'ShardedCluster') {
    for (const key of [
      ...counts,
      ...parts.map(([, pods]) => pods),
      'shardSpecificPodSpec',
      'shardOverrides',
    ]) {
      conversion.ignored(key, spec[key], 'applies only to type ShardedCluster');
    }
    return undefined;
  }
  conversion.ignored(
    'statefulSet',
    spec['statefulSet'],
    'has no effect on a sharded cluster; set resources and volumes in spec.shardPodSpec, spec.configSrvPodSpec and spec.mongosPodSpec',
  );
  const tls: TlsSetting[] = [];
  for (const key of counts) if (spec[key] !== 0) conversion.set(key, spec[key]);
  for (const [part, pods] of parts) {
    tls.push(convertComponent(mapAt(spec, part), part, conversion));
    convertPodSpec(spec, pods, `${part}.`, conversion);
  }
  return [...tls, ...convertOverrides(name, spec, conversion).filter(({ mode }) => mode !== undefined)];
}

function convertComponent(section: Loose, path: string, conversion: Conversion): TlsSetting {
  if (path !== 'mongos') convertMemberConfig(section['memberConfig'], `${path}.memberConfig`, conversion);
  conversion.ignored(`${path}.agent`, section['agent'], AGENT);
  conversion.ignored(
    `${path}.clusterSpecList`,
    section['clusterSpecList'],
    'applies only to topology MultiCluster',
  );
  return convertConfig(section['additionalMongodConfig'], `${path}.additionalMongodConfig`, conversion);
}

function convertOverrides(name: string, spec: Loose, conversion: Conversion): readonly TlsSetting[] {
  const names = shardIndexes(spec).map((index) => `${name}-${index}`);
  // One entry over the limit is enough for validation to refuse the list.
  const overrides = listAt(spec, 'shardOverrides')
    .slice(0, MAX_SHARDS + 1)
    .map((entry) => mapAt(entry));
  const tls = overrides.map((override, i) => {
    const path = `shardOverrides[${i}]`;
    const indexes = listAt(override, 'shardNames').map((shard, j) => {
      const index = typeof shard === 'string' ? names.indexOf(shard) : -1;
      if (index < 0 && typeof shard === 'string')
        conversion.problem(
          `${path}.shardNames[${j}]`,
          `name ${shard} is incorrect, it must follow the following format: ${name}-{shard index} with shardIndex < ${names.length} (shardCount)`,
        );
      return index;
    });
    conversion.set(`${path}.shardIndexes`, indexes, `${path}.shardNames`);
    conversion.set(`${path}.members`, override['members']);
    convertPodSpec(spec, `${path}.podSpec`, `${path}.`, conversion);
    return convertComponent(override, path, conversion);
  });
  let next = overrides.length;
  for (const [index, podSpec] of listAt(spec, 'shardSpecificPodSpec').entries()) {
    const from = `shardSpecificPodSpec[${index}]`;
    if (Object.keys(mapAt(podSpec)).length === 0) continue;
    if (index >= names.length) conversion.ignored(from, podSpec, 'has no effect: there is no such shard');
    else if (overrides.some((override) => listAt(override, 'shardNames').includes(names[index])))
      conversion.problem(
        from,
        `move it into the podSpec of the spec.shardOverrides entry for ${names[index]}`,
      );
    else {
      const to = `shardOverrides[${next++}].`;
      conversion.set(`${to}shardIndexes`, [index], from);
      convertPodSpec(spec, from, to, conversion);
    }
  }
  return tls;
}
