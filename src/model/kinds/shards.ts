/** Resolves the settings that a replica set of a sharded cluster inherits. Tolerates invalid documents. */
import { type Loose, listAt, mapAt, numberAt, textAt, valueAt } from '../schema/paths.ts';

/** Belay's limit on the shards of a cluster. */
export const MAX_SHARDS = 100;

interface Field<Value> {
  readonly path: string;
  readonly value: Value;
}

/** The sections of a spec that apply to one replica set, most specific first. */
export type Sections = readonly Field<Loose>[];

export const overrideSections = (spec: Loose): Sections =>
  listAt(spec, 'shardOverrides')
    .slice(0, MAX_SHARDS)
    .map((entry, i) => ({ path: `spec.shardOverrides[${i}]`, value: mapAt(entry) }));

const overrideOf = (spec: Loose, index: number): Field<Loose> | undefined =>
  overrideSections(spec).find(({ value }) => listAt(value, 'shardIndexes').includes(index));

export const componentSections = (spec: Loose, component: 'shard' | 'configSrv'): Sections => [
  { path: `spec.${component}`, value: mapAt(spec, component) },
  { path: 'spec', value: spec },
];

export function shardSections(spec: Loose, index: number): Sections {
  const override = overrideOf(spec, index);
  return [...(override === undefined ? [] : [override]), ...componentSections(spec, 'shard')];
}

/** The field from the first section that sets it. */
export const inherited = (sections: Sections, ...keys: string[]): Field<unknown> | undefined =>
  sections
    .map(({ path, value }) => ({ path: [path, ...keys].join('.'), value: valueAt(value, keys) }))
    .find(({ value }) => value !== undefined);

export function shardSize(spec: Loose, index: number): Field<number | undefined> {
  const override = overrideOf(spec, index);
  return override?.value['members'] === undefined
    ? { path: 'spec.mongodsPerShardCount', value: numberAt(spec, 'mongodsPerShardCount') }
    : { path: `${override.path}.members`, value: numberAt(override.value, 'members') };
}

/** At least one, so that shard settings are validated even if shardCount is invalid. A draining shard may have an override. */
export function shardIndexes(spec: Loose): readonly number[] {
  const count = Math.max(1, numberAt(spec, 'shardCount') ?? 1);
  return Array.from({ length: MAX_SHARDS }, (_, i) => i).filter(
    (index) => index < count || (allowsShardRemoval(spec) && overrideOf(spec, index)),
  );
}

export const allowsShardRemoval = (spec: Loose): boolean =>
  textAt(spec, 'maintenance', 'shardRemoval') === 'Allowed';

export const REMOVAL_NOT_ALLOWED =
  'removing shards is not supported without spec.maintenance.shardRemoval: Allowed';

const shardName = (document: Loose, index: number): string =>
  textAt(listAt(document, 'spec', 'kubernetes', 'groups')[index + 1], 'replicaSet') ??
  `${textAt(document, 'metadata', 'name')}-s${index}`;

interface Partition {
  readonly shards: readonly { readonly index: number; readonly stored: Loose }[];
  readonly rest: Loose;
}

/** Splits a stored object's status.members into each shard that has or gets an override, and the rest. */
export function splitByOverride(stored: Loose, next: Loose): Partition {
  const [old, status] = [mapAt(stored, 'spec'), mapAt(stored, 'status')];
  const indexes = shardIndexes(old).filter((index) => overrideOf(old, index) ?? overrideOf(next, index));
  const names = indexes.map((index) => shardName(stored, index));
  const only = (wanted: (replicaSet: string) => boolean): Loose => {
    if (!Array.isArray(status['members'])) return stored;
    const members = status['members'].filter((member) => wanted(textAt(member, 'replicaSet') ?? ''));
    return { ...stored, status: { ...status, members } };
  };
  return {
    shards: indexes.map((index, i) => ({ index, stored: only((name) => name === names[i]) })),
    rest: only((name) => !names.includes(name)),
  };
}
