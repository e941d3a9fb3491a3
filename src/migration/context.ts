/** The state that the parts of one attempt share. After an error, the next attempt starts from the checkpoint with a new context. */

import { type Document, MaxKey, type MongoClient } from 'mongodb';
import { batchesOf, type RawCursor, rawCursor } from '../collections/cursor.ts';
import type { Definition } from '../collections/definition.ts';
import { type IdRange, idOf, isMaxKey, rangeQuery } from '../collections/ids.ts';
import { splitNamespace } from '../collections/namespace.ts';
import { storedIn } from './buckets.ts';
import type { DatabaseSelection } from './catalog/databases.ts';
import type { Collection } from './collection.ts';
import { readConcernAt } from './feed/position.ts';
import type { Feed, FeedPosition } from './feed/types.ts';
import type { Tracker } from './progress.ts';
import type { Checkpoint, CollectionState } from './target/checkpoint.ts';
import type { TargetWriter } from './target/writer.ts';
import type { Throttle } from './throttle.ts';

export interface Deployment {
  readonly client: MongoClient;
  readonly isRouter: boolean;
}

export interface Context {
  readonly source: Deployment;
  readonly target: Deployment;
  readonly databases: DatabaseSelection;
  /** The user has said that the cutover need not wait for the writes to this collection. */
  readonly isIgnored: (namespace: string) => boolean;
  readonly feed: Feed;
  /** Every read of the source sees the changes up to it. */
  position: FeedPosition;
  readonly writer: TargetWriter;
  readonly checkpoint: Checkpoint;
  /** By namespace. */
  readonly collections: Map<string, Collection>;
  readonly throttle: Throttle;
  readonly tracker: Tracker;
  readonly signal: AbortSignal;
  /** Restarts the limit on the time without progress. */
  readonly advance: () => void;
}

export function saveState(
  context: Context,
  collection: Collection,
  change: Partial<CollectionState>,
): Promise<void> {
  if (collection.isObsolete) return Promise.resolve();
  collection.state = { ...collection.state, ...change };
  return context.checkpoint.saveCollection(collection.namespace, collection.state);
}

export type Side = 'source' | 'target';

/** Reads the stored documents. The target's primary has every acknowledged write, because each waited for a majority. */
export async function openCursor(
  context: Context,
  side: Side,
  definition: Definition,
  query: Document,
): Promise<RawCursor> {
  context.signal.throwIfAborted();
  const { client } = context[side];
  const { name, access } = await storedIn(client, definition);
  const readConcern = side === 'source' ? readConcernAt(context.position) : { level: 'local' };
  return rawCursor(
    client.db(splitNamespace(definition.namespace)[0]),
    { find: name, ...access, ...query, readConcern },
    { batchBytes: context.throttle.batchBytes },
  );
}

export async function* find(...args: Parameters<typeof openCursor>): AsyncGenerator<Buffer[]> {
  yield* batchesOf(await openCursor(...args));
}

/** Reads a range of the stored documents, in the order of their `_id`s. */
export async function* findRange(
  context: Context,
  side: Side,
  definition: Definition,
  range: IdRange,
  options: Document = {},
): AsyncGenerator<Buffer[]> {
  const query = { ...rangeQuery(definition, range, context[side].isRouter), ...options };
  let hasMaxKey = false;
  for await (const batch of find(context, side, definition, query)) {
    hasMaxKey = isMaxKey(idOf(batch.at(-1)!));
    yield batch;
  }
  // A scan with `min` and without `max` can end before MaxKey.
  if ('min' in query && !('max' in query) && !hasMaxKey)
    yield* find(context, side, definition, { filter: { _id: { $eq: new MaxKey() } }, ...options });
}
