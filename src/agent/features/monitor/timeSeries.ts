/**
 * A time series stores its measurements in buckets, which its indexes refer to. A bucket has the `metaField` as `meta`, and
 * the range of every other field in `control.min` and `control.max`.
 */
import type { MongoClient } from 'mongodb';
import { kindOf } from '../../../collections/collectionKind.ts';
import { splitNamespace } from '../../../collections/namespace.ts';
import { type Loose, mapAt } from '../../../model/schema/paths.ts';
import type { AccessPattern, IndexKey, IndexUsage, SlowShapes } from '../../../protocol/queryStatistics.ts';
import { allOf, type IndexOption, indexOptions } from './accessPatterns.ts';
import { type Condition, conditionsOf, type DataTraits, prefixesOf } from './conditions.ts';
import type { QueryParts } from './queryParts.ts';

const MAX_MEASUREMENT_FIELDS = 3;

export interface TimeSeries {
  readonly timeField: string;
  readonly metaField?: string;
}

/** Marks the shapes on time series collections. The log does not mark the writes and later batches of a viewless one. */
export async function markTimeSeries(
  client: MongoClient,
  shapes: SlowShapes['shapes'],
): Promise<SlowShapes['shapes']> {
  const indexable = shapes.flatMap(({ query }) =>
    query.patterns.length === 0 ? [] : [splitNamespace(query.namespace)],
  );
  const timeSeries = new Set<string>();
  for (const [db, collections] of Map.groupBy(indexable, ([db]) => db)) {
    const filter = { name: { $in: collections.map(([, name]) => name) } };
    for await (const listed of client.db(db).listCollections(filter, { nameOnly: true }))
      if (kindOf(listed) === 'timeseries') timeSeries.add(`${db}.${listed.name}`);
  }
  return shapes.map((shape) =>
    timeSeries.has(shape.query.namespace) ? { ...shape, query: { ...shape.query, timeSeries: true } } : shape,
  );
}

/** An index of the buckets, with the key that it was created with. */
export function publicIndex(index: IndexUsage, { timeField, metaField = '' }: TimeSeries): IndexUsage {
  const fields = index.key.map(([field, kind]): IndexKey[number] => [
    field.replace(/^(meta\b|control\.m(in|ax)\.|data\.)/, (part) => (part === 'meta' ? metaField : '')),
    kind === '2dsphere_bucket' ? '2dsphere' : kind,
  ]);
  const key = [...new Map(fields)];
  const findsBuckets = key.length === 2 && key[0]?.[0] === metaField && key[1]?.[0] === timeField;
  return { ...index, key, timeSeries: { key: index.key, findsBuckets } };
}

/** Gives a sampled bucket the field names of the query. */
export const bucketProjection = ({ metaField }: TimeSeries): Loose => ({
  $project: { _min: '$control.min', _max: '$control.max', ...(metaField && { [metaField]: '$meta' }) },
});

const fieldOf = ({ filter }: Condition): string => Object.keys(filter)[0] ?? '';

/** Matches the sampled buckets whose range can satisfy the condition. Empty if it says nothing about the range. */
function rangeOf(condition: Condition): Loose {
  const field = fieldOf(condition);
  const { $eq, $gt, $gte, $lt, $lte } = mapAt(condition.bounds, field);
  const [lower, upper] = [$eq ?? $gt ?? $gte, $eq ?? $lt ?? $lte];
  return {
    ...(upper != null && { [`_min.${field}`]: { $lte: upper } }),
    ...(lower != null && { [`_max.${field}`]: { $gte: lower } }),
  };
}

/** An index on the metadata and the time, or on one measured field. The buckets are in the order of time already. */
export function bucketOptions(
  parts: QueryParts,
  data: DataTraits,
  { timeField, metaField = '' }: TimeSeries,
): readonly IndexOption[] {
  const conditions = conditionsOf(parts.filter, data);
  const meta = conditions.filter((each) => prefixesOf(fieldOf(each))[0] === metaField);
  const ranged = conditions.filter((each) => !meta.includes(each) && Object.keys(rangeOf(each)).length > 0);
  const rangesOn = (field: string): readonly Loose[] =>
    ranged.filter((each) => fieldOf(each) === field).map(rangeOf);
  const option = (pattern: AccessPattern, bounds: readonly Loose[]): IndexOption => ({
    scans: [{ pattern, bounds: allOf(bounds), exact: false, overshoot: null }],
    isOr: false,
  });
  const time = rangesOn(timeField);
  const onMeta = indexOptions(
    { operation: 'find', filter: allOf(meta.map(({ filter }) => filter)) },
    [],
    data,
  )
    .flatMap(({ scans }) => scans)
    .map(({ pattern, bounds }) =>
      time.length > 0 && pattern.range.length === 0
        ? option({ ...pattern, range: [timeField] }, [bounds, ...time])
        : option(pattern, [bounds]),
    );
  const measured = [...new Set(ranged.map(fieldOf))].filter(
    (field) => field !== timeField && !field.includes('.'),
  );
  const onMeasurements = measured.slice(0, MAX_MEASUREMENT_FIELDS).map((field) => {
    // An ascending index begins with the minimum, so it needs an upper limit.
    const direction = rangesOn(field).some((range) => `_min.${field}` in range) ? 1 : -1;
    return option({ equality: [], sort: [[field, direction]], range: [] }, rangesOn(field));
  });
  return [...onMeta, ...onMeasurements];
}
