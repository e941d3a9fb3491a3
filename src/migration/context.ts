/** What the parts of one attempt share. After an error, the next attempt starts from the checkpoint with a new context. */
import type { Document, MongoClient } from 'mongodb';
import { splitNamespace } from '../backup/oplog/operation.ts';
import type { Bytes } from '../base/units.ts';
import type { Definition } from './catalog/definition.ts';
import { type DatabaseSelection, storedNamespace } from './catalog/read.ts';
import type { Collection } from './collection.ts';
import { rawBatches } from './cursor.ts';
import { readConcernAt } from './feed/feed.ts';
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
export function find(
  context: Context,
  side: Side,
  definition: Definition,
  query: Document,
  batchBytes?: Bytes,
): AsyncGenerator<Buffer[]> {
  context.signal.throwIfAborted();
  const [db, name] = splitNamespace(storedNamespace(definition));
  const readConcern = side === 'source' ? readConcernAt(context.position) : { level: 'local' };
  return rawBatches(context[side].client.db(db), { find: name, ...query, readConcern }, batchBytes);
}
