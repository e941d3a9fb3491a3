/** Makes a view read the restored collections. */
import type { Fields } from '../../../../collections/rawDocument.ts';

type Rename = (collection: string) => string;

/** Returns a copy of a document in which the given fields are converted. Other values are returned as they are. */
function convert(value: unknown, converters: Readonly<Record<string, (field: unknown) => unknown>>): unknown {
  if (!(value instanceof Map)) return value;
  return new Map(
    [...value].map(([name, field]) => [
      name,
      Object.hasOwn(converters, name) ? converters[name]!(field) : field,
    ]),
  );
}

/**
 * Applies `rename` to each collection that a view's options name. Only stages are searched, so that a literal value or a
 * field called `from` stays as it is. A stage that names another database is left alone.
 */
export function redirectView(options: Fields, rename: Rename): Fields {
  const name = (value: unknown): unknown => (typeof value === 'string' ? rename(value) : value);
  const pipeline = (stages: unknown): unknown =>
    Array.isArray(stages) ? stages.map((stage) => convert(stage, stageConverters)) : stages;
  const pipelines = (value: unknown): unknown =>
    value instanceof Map ? new Map([...value].map(([key, stages]) => [key, pipeline(stages)])) : value;
  const fusion = (stage: unknown): unknown =>
    convert(stage, { input: (input) => convert(input, { pipelines }) });
  const stageConverters = {
    $lookup: (stage: unknown): unknown => convert(stage, { from: name, pipeline }),
    $graphLookup: (stage: unknown): unknown => convert(stage, { from: name }),
    $unionWith: (stage: unknown): unknown => convert(name(stage), { coll: name, pipeline }),
    $facet: pipelines,
    $rankFusion: fusion,
    $scoreFusion: fusion,
  };
  return convert(options, { viewOn: name, pipeline }) as Fields;
}
