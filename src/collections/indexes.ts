/** Compares and converts the definitions of indexes. */
import { canonical, type Fields, type RawDocument } from './rawDocument.ts';

const ID_KEY = canonical(new Map([['_id', 1]]));

export const indexesByName = (specs: readonly RawDocument[]): Map<string, Fields> =>
  new Map(
    specs
      .map((spec) => [spec.text('name'), spec.fields()] as const)
      .filter(([, spec]) => canonical(spec.get('key')) !== ID_KEY),
  );

/** MongoDB 9.0 lists the simple collation, which earlier releases omit, and which `createIndexes` refuses for version 1. */
export const withoutSimpleCollation = (spec: RawDocument): RawDocument =>
  spec.document('collation').text('locale') === 'simple' ? spec.without('collation') : spec;

/** These do not affect what an index contains or enforces. */
const IGNORED = ['v', 'ns', 'background', 'originalSpec'];

/** Equal for indexes that differ only in the `ignored` options. */
export const indexDefinition = (spec: Fields | undefined, ignored: readonly string[] = []): string =>
  [...(spec ?? [])]
    .filter(([field, value]) => value !== false && !IGNORED.includes(field) && !ignored.includes(field))
    .map(canonical)
    .sort()
    .join();

/** Converts the stored shard key of a time series collection, which names the fields of its buckets, for `shardCollection`. */
export function measurementKey(key: Fields, timeseries: Fields): Fields {
  const fieldOf = (field: string): string =>
    field.startsWith('control.')
      ? String(timeseries.get('timeField'))
      : String(timeseries.get('metaField')) + field.slice('meta'.length);
  return new Map([...key].map(([field, kind]) => [fieldOf(field), kind]));
}
