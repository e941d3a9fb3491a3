/** Finds the documents of a sharded collection's chunks on a shard, without a router. */

import { type Db, type Document, MaxKey, MinKey, type MongoClient } from 'mongodb';
import { LOCAL } from '../driver/command.ts';
import type { Stored } from './collectionKind.ts';
import { eachDocument } from './cursor.ts';
import { supportsShardKey } from './indexes.ts';
import { listIndexes } from './liveCatalog.ts';
import type { Fields } from './rawDocument.ts';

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
  const find = { find: 'chunks', filter: { uuid }, sort: { min: 1 }, ...LOCAL };
  for await (const document of eachDocument(config.db('config'), find)) {
    const chunk = document.fields();
    const selected = isSelected(chunk.get('shard'));
    const min = (adjacent && selected ? ranges.pop()?.min : chunk.get('min')) as Fields;
    if (selected) ranges.push({ min, max: chunk.get('max') as Fields });
    adjacent = selected;
  }
  return ranges;
}

export async function shardKeyIndex(db: Db, collection: Stored, key: Fields): Promise<Fields | undefined> {
  const indexes = (await listIndexes(db, collection)).map((spec) => spec.fields());
  return indexes.find((index) => supportsShardKey(index, key));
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
