/** Compares and converts the definitions of indexes. */

import {
  differingFields,
  hasFlag,
  INDEX_FLAGS,
  nestedFields,
  TTL,
  without,
  withPortableCollation,
} from './options.ts';
import { canonical, type Fields, type RawDocument } from './rawDocument.ts';

/** By name, without the index on `_id`. */
export type Indexes = ReadonlyMap<string, Fields>;

const ID_KEY = canonical(new Map([['_id', 1]]));
/** Old drivers sent these with an index, and old servers stored them. Later ones refuse them. */
const WRITE_OPTIONS = ['safe', 'w', 'j', 'fsync', 'wtimeout', 'dropDups'];
/** An index of version 1 can have any other field, which has no effect. */
const OLD_INDEX_OPTIONS =
  `v key name unique prepareUnique sparse hidden background ${TTL} partialFilterExpression collation
  storageEngine wildcardProjection weights default_language language_override textIndexVersion 2dsphereIndexVersion
  coarsestIndexedLevel finestIndexedLevel bits min max bucketSize`.split(/\s+/);

/** The options that have an effect only with this type of key. Old servers stored them with any index. */
const OPTIONS_BY_KEY_TYPE: Readonly<Record<string, readonly string[]>> = {
  text: ['weights', 'default_language', 'language_override', 'textIndexVersion'],
  '2dsphere': ['2dsphereIndexVersion', 'coarsestIndexedLevel', 'finestIndexedLevel'],
  '2d': ['bits', 'min', 'max'],
  geoHaystack: ['bucketSize'],
};

function optionsOfOtherKeyTypes(index: Fields): string[] {
  const types = [...nestedFields(index, 'key').values()];
  return Object.entries(OPTIONS_BY_KEY_TYPE).flatMap(([type, options]) =>
    types.includes(type) ? [] : options,
  );
}

export const indexesByName = (specs: readonly RawDocument[]): Map<string, Fields> =>
  new Map(
    specs
      .map((spec) => [spec.text('name'), spec.fields()] as const)
      .filter(([, spec]) => canonical(spec.get('key')) !== ID_KEY),
  );

/** MongoDB 9.0 lists the simple collation, which earlier releases omit, and which `createIndexes` refuses for version 1. */
export const withoutSimpleCollation = (spec: RawDocument): RawDocument =>
  spec.document('collation').text('locale') === 'simple' ? spec.without('collation') : spec;

/** Without the parts that belong to one collection or one build of MongoDB. */
export function portableIndex(listed: Fields): Fields {
  const isOld = Number(listed.get('v') ?? 1) < 2;
  const options = [...listed].filter(([name]) => !isOld || OLD_INDEX_OPTIONS.includes(name));
  const ignored = ['ns', 'originalSpec', ...WRITE_OPTIONS, ...optionsOfOtherKeyTypes(listed)];
  const index = withPortableCollation(without(new Map(options), ...ignored));
  for (const flag of INDEX_FLAGS) {
    if (hasFlag(index, flag)) index.set(flag, true);
    else index.delete(flag);
  }
  return index;
}

/** Whether two indexes are equal in all options other than the `allowed` ones. False if only one exists. */
export const isSameIndex = (
  a: Fields | undefined,
  b: Fields | undefined,
  allowed: readonly string[] = [],
): boolean => differingFields(a, b).every((option) => allowed.includes(option));

/** The names of the indexes that differ, or that only one side has. */
export const differingIndexes = (a: Indexes, b: Indexes, allowed?: readonly string[]): string[] =>
  [...new Set([...a.keys(), ...b.keys()])].filter((name) => !isSameIndex(a.get(name), b.get(name), allowed));

/** Whether an index begins with the shard key, and has every document in the order of the chunks. */
export function supportsShardKey(index: Fields, shardKey: Fields): boolean {
  const key = [...nestedFields(index, 'key')];
  const isRestricted =
    hasFlag(index, 'sparse') ||
    hasFlag(index, 'hidden') ||
    index.has('partialFilterExpression') ||
    index.has('collation');
  const hasPrefix = [...shardKey].every(
    ([field, order], at) => key[at]?.[0] === field && String(key[at]?.[1]) === String(order),
  );
  return hasPrefix && !isRestricted;
}

/** Converts the stored shard key of a time series collection, which names the fields of its buckets, for `shardCollection`. */
export function measurementKey(key: Fields, timeseries: Fields): Fields {
  const fieldOf = (field: string): string =>
    field.startsWith('control.')
      ? String(timeseries.get('timeField'))
      : String(timeseries.get('metaField')) + field.slice('meta'.length);
  return new Map([...key].map(([field, kind]) => [fieldOf(field), kind]));
}
