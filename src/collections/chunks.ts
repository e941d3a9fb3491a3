/** Finds the documents of a sharded collection's chunks on a shard, without a router. */

import { type Document, MaxKey, MinKey, type MongoClient } from 'mongodb';
import { RAW_BATCHES } from '../driver/command.ts';
import type { Stored } from './collectionKind.ts';
import { withoutSimpleCollation } from './indexes.ts';
import { rawBatch } from './liveCatalog.ts';
import { splitNamespace } from './namespace.ts';
import { type Fields, RawDocument } from './rawDocument.ts';

/** Shard key values keep their types and the order of their fields. */
export const fieldsOf = (raw: unknown): Fields => new RawDocument(Buffer.from(raw as Uint8Array)).fields();

export interface ChunkRange {
  readonly min: Fields;
  readonly max: Fields;
}

/** The ranges of a collection whose shard is selected. Adjacent chunks are joined. */
export async function chunkRanges(
  config: MongoClient,
  uuid: unknown,
  isSelected: (shard: unknown) => boolean,
): Promise<readonly ChunkRange[]> {
  const ranges: ChunkRange[] = [];
  let adjacent = false;
  const chunks = config.db('config').collection('chunks');
  for await (const raw of chunks.find(
    { uuid },
    { ...RAW_BATCHES, readConcern: { level: 'local' }, sort: { min: 1 } },
  )) {
    const chunk = fieldsOf(raw);
    const selected = isSelected(chunk.get('shard'));
    const min = (adjacent && selected ? ranges.pop()?.min : chunk.get('min')) as Fields;
    if (selected) ranges.push({ min, max: chunk.get('max') as Fields });
    adjacent = selected;
  }
  return ranges;
}

/** An index that begins with the shard key, and has every document in the order of the chunks. */
export async function shardKeyIndex(
  shard: MongoClient,
  namespace: string,
  key: Fields,
  access: Stored['access'] = {},
): Promise<Fields | undefined> {
  const [db, name] = splitNamespace(namespace);
  if (!(await shard.db(db).listCollections({ name }, { nameOnly: true }).hasNext())) return undefined;
  const specs = await rawBatch(shard.db(db), { listIndexes: name, ...access });
  const indexes = specs.map((spec) => withoutSimpleCollation(spec).fields());
  return indexes.find((index) => {
    const fields = [...(index.get('key') as Fields)];
    const restricted = ['partialFilterExpression', 'sparse', 'collation', 'hidden'].some((option) =>
      index.get(option),
    );
    return (
      !restricted &&
      [...key].every(
        ([field, kind], i) => fields[i]?.[0] === field && String(fields[i]?.[1]) === String(kind),
      )
    );
  });
}

/** The options of a `find` that returns the range's documents. */
export function rangeQuery(index: Fields, { min, max }: ChunkRange): Document {
  const bound = (values: Fields): Fields =>
    new Map(
      [...(index.get('key') as Fields)].map(([field, order]) => [
        field,
        values.has(field) ? values.get(field) : Number(order) < 0 ? new MaxKey() : new MinKey(),
      ]),
    );
  // The last chunk includes its upper bound.
  const isLast = [...max.values()].every((value) => value instanceof MaxKey);
  return {
    hint: index.get('name'),
    min: bound(min),
    ...(!isLast && { max: bound(max) }),
    collation: { locale: 'simple' },
  };
}
