/** Converts the members, components and shard overrides of a mongodb.com/v1 MongoDB. */
import { allowsShardRemoval, MAX_SHARDS, shardIndexes } from '../kinds/shards.ts';
import { type Conversion, withoutUndefined } from './conversion.ts';
import { convertConfig, type TlsSetting } from './mongodbConfig.ts';
import type { Spec } from './read.ts';

export const shardNamesOf = (name: string, spec: Spec): readonly string[] =>
  shardIndexes(allowsShardRemoval(spec) ? { shardCount: MAX_SHARDS } : spec).map(
    (index) => `${name}-${index}`,
  );

/** One entry over the limit is enough for validation to refuse the list. */
export const overridesOf = ({ shardOverrides = [] }: Spec): NonNullable<Spec['shardOverrides']> =>
  shardOverrides.slice(0, MAX_SHARDS + 1);

export function convertMembers(spec: Spec, conversion: Conversion): void {
  conversion.set('members', spec.members || undefined);
  convertMemberConfig(spec.memberConfig, 'memberConfig', conversion);
}

function convertMemberConfig(entries: Spec['memberConfig'], path: string, conversion: Conversion): void {
  const config = entries?.map(({ votes, priority: given, tags, hidden, secondaryDelaySecs }, index) => {
    const malformed = typeof given === 'string' && !/^\d+(\.\d+)?$/.test(given.trim());
    if (malformed) conversion.problem(`${path}[${index}].priority`, 'must be a quoted number such as "1.5"');
    const priority = malformed || given === undefined ? undefined : Number(given);
    return withoutUndefined({ votes, priority, tags, hidden, secondaryDelaySecs });
  });
  conversion.set(path, config);
}

/** Returns the TLS setting of each component, or undefined if the database is not sharded. */
export function convertSharded(
  name: string,
  spec: Spec,
  conversion: Conversion,
): readonly TlsSetting[] | undefined {
  if (spec.type !== 'ShardedCluster') return undefined;
  for (const key of ['shardCount', 'mongodsPerShardCount', 'configServerCount', 'mongosCount'] as const)
    conversion.set(key, spec[key] || undefined);
  return [
    convertComponent(spec.shard, 'shard', conversion),
    convertComponent(spec.configSrv, 'configSrv', conversion),
    convertConfig(spec.mongos?.additionalMongodConfig, 'mongos.additionalMongodConfig', conversion),
    ...convertOverrides(name, spec, conversion).filter(({ mode }) => mode !== undefined),
  ];
}

function convertComponent(section: Spec['shard'], path: string, conversion: Conversion): TlsSetting {
  convertMemberConfig(section?.memberConfig, `${path}.memberConfig`, conversion);
  return convertConfig(section?.additionalMongodConfig, `${path}.additionalMongodConfig`, conversion);
}

function convertOverrides(name: string, spec: Spec, conversion: Conversion): readonly TlsSetting[] {
  const names = shardNamesOf(name, spec);
  return overridesOf(spec).map((override, i) => {
    const path = `shardOverrides[${i}]`;
    const indexes = (override.shardNames ?? []).map((shard, j) => {
      if (!names.includes(shard))
        conversion.problem(
          `${path}.shardNames[${j}]`,
          `name ${shard} is incorrect, it must follow the following format: ${name}-{shard index} with shardIndex < ${names.length} (shardCount)`,
        );
      return names.indexOf(shard);
    });
    conversion.set(`${path}.shardIndexes`, indexes, `${path}.shardNames`);
    conversion.set(`${path}.members`, override.members);
    return convertComponent(override, path, conversion);
  });
}
