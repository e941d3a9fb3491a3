/** Brings changed documents up to date: fetches them from the source, writes them to the target, and reads them back. */
import type { Document } from 'mongodb';
import { inLanes } from '../../base/lanes.ts';
import { Comparison, type Mismatch } from '../../collections/compare.ts';
import { sizeOf } from '../../collections/cursor.ts';
import { beforeId, formatId, type Id, idOf, idValue, isQueryable, keyOf } from '../../collections/ids.ts';
import { BATCH_BYTES } from '../../collections/limits.ts';
import { isCapped, isClustered } from '../catalog/changes.ts';
import type { Collection } from '../collection.ts';
import { type Context, find, type Side } from '../context.ts';
import { messageOf } from '../errors.ts';
import { CATALOG_LANES, DEFERRED_BYTES, FETCH_BYTES, FETCH_IDS } from '../limits.ts';
import { duplicateId } from './copy.ts';

/** While one group waits for a server, the others keep both sides busy. */
const GROUPS_IN_FLIGHT = 4;

export interface Change {
  readonly id: Id;
  readonly inserted: boolean;
}

/** Stops early once the documents exceed `limit`. */
async function fetch(
  context: Context,
  side: Side,
  { described, state }: Collection,
  ids: readonly Id[],
  limit = Number.POSITIVE_INFINITY,
): Promise<Buffer[]> {
  // The documents that the copy has not reached count as missing.
  const copiedPart = side === 'source' && state.stage === 'copying' && state.next && beforeId(state.next);
  const values = ids.map(idValue);
  // For `$in`, a clustered collection is scanned from the smallest value to the largest.
  const conditions: Document[] = isClustered(described.source)
    ? values.map(($eq) => ({ $eq }))
    : [{ $in: values }];
  const found: Buffer[] = [];
  let size = 0;
  await inLanes(conditions, CATALOG_LANES, async (_id) => {
    if (size > limit) return;
    const query = { filter: { _id, ...copiedPart }, batchSize: ids.length + 1 };
    for await (const batch of find(context, side, described.source, query)) {
      found.push(...batch);
      size += sizeOf(batch);
      if (size > limit) return;
    }
  });
  return found;
}

function* groupsOf(collection: Collection, ids: readonly Id[]): Generator<readonly Id[]> {
  for (let end = 0; end < ids.length;) {
    const start = end;
    for (let size = 0; end < ids.length && end - start < collection.idsPerFetch && size < BATCH_BYTES; end++)
      size += ids[end]!.length;
    yield ids.slice(start, end);
  }
}

/** Calls `handle` with groups of the `_id`s and the source's documents for them, each group of a bounded size. */
async function withSourceDocuments(
  context: Context,
  collection: Collection,
  ids: readonly Id[],
  handle: (group: readonly Id[], documents: readonly Buffer[]) => Promise<void>,
): Promise<void> {
  const hasLargeDocuments = collection.idsPerFetch < FETCH_IDS / GROUPS_IN_FLIGHT;
  const lanes = hasLargeDocuments || isCapped(collection.described.source) ? 1 : GROUPS_IN_FLIGHT;
  const fetchGroup = async (group: readonly Id[]): Promise<void> => {
    const limit = group.length > 1 ? FETCH_BYTES : Number.POSITIVE_INFINITY;
    const documents = await fetch(context, 'source', collection, group, limit);
    const size = sizeOf(documents);
    if (size > limit) {
      const fitting = Math.floor((documents.length * BATCH_BYTES) / size);
      collection.idsPerFetch = Math.max(1, Math.min(fitting, Math.floor(group.length / 2)));
      documents.length = 0;
      return inLanes(groupsOf(collection, group), 1, fetchGroup);
    }
    if (size < BATCH_BYTES && group.length >= collection.idsPerFetch)
      collection.idsPerFetch = Math.min(FETCH_IDS, 2 * collection.idsPerFetch);
    await handle(group, documents);
  };
  await inLanes(groupsOf(collection, ids), lanes, fetchGroup);
}

const compareWithTarget = async (
  context: Context,
  collection: Collection,
  group: readonly Id[],
  documents: readonly Buffer[],
): Promise<readonly Mismatch[]> =>
  new Comparison(documents).add(await fetch(context, 'target', collection, group)).end();

/** Compares these documents of both sides, without writing. */
export async function compareDocuments(
  context: Context,
  collection: Collection,
  ids: readonly Id[],
): Promise<readonly Mismatch[]> {
  const mismatches: Mismatch[] = [];
  await withSourceDocuments(context, collection, ids, async (group, documents) => {
    mismatches.push(...(await compareWithTarget(context, collection, group, documents)));
  });
  return mismatches;
}

/** Returns the `_id`s whose documents differ afterwards. */
async function rewrite(
  context: Context,
  collection: Collection,
  ids: readonly Id[],
  write: 'upsert' | 'insert',
): Promise<readonly Id[]> {
  const { writer, tracker } = context;
  const { wanted } = collection.described;
  const failed: Id[] = [];
  if (write === 'insert') await writer.delete(wanted, ids);
  await withSourceDocuments(context, collection, ids, async (group, documents) => {
    const byKey = new Map<string, Buffer>();
    for (const document of documents) {
      const id = idOf(document);
      // Two queries of a clustered collection can find one document, if their values are equal in different forms.
      if (byKey.get(keyOf(id))?.equals(document) === false) throw duplicateId(collection.namespace, id);
      byKey.set(keyOf(id), document);
    }
    // The missing ones go first: deleting the `_id` 1 would also delete a new document with the `_id` 1.0.
    const missing = group.filter((id) => !byKey.has(keyOf(id)));
    if (write === 'upsert') await writer.delete(wanted, missing);
    const inOrder = isCapped(wanted)
      ? group.flatMap((id) => byKey.get(keyOf(id)) ?? [])
      : [...byKey.values()];
    const [refused] = await writer[write](wanted, inOrder);
    const mismatches = await compareWithTarget(context, collection, group, documents);
    failed.push(...mismatches.map(({ id }) => id));
    if (refused !== undefined && collection.isStuck)
      tracker.retrying = `the target refuses the document ${formatId(idOf(refused.document))} of ${collection.namespace}: ${messageOf(refused.error)}`;
  });
  return failed;
}

/** Deletes the oldest documents of a capped collection that the source has evicted, which not every feed reports. */
async function removeEvicted(context: Context, collection: Collection): Promise<void> {
  const { wanted } = collection.described;
  for (let limit = 1; ; limit = Math.min(FETCH_IDS, 8 * limit)) {
    const oldest: Id[] = [];
    const query = { hint: { $natural: 1 }, projection: { _id: 1 }, limit, batchSize: limit };
    for await (const batch of find(context, 'target', wanted, query)) oldest.push(...batch.map(idOf));
    const mismatches = await compareDocuments(context, collection, oldest.filter(isQueryable));
    const evicted = mismatches.filter(({ kind }) => kind === 'extra').map(({ id }) => id);
    await context.writer.delete(wanted, evicted);
    if (evicted.length < limit) return;
  }
}

/** While a capped collection is copied, only the documents that the target has are changed. The copy appends the others in their order. */
async function updateCopiedPart(
  context: Context,
  collection: Collection,
  changes: readonly Change[],
): Promise<readonly Id[] | null> {
  for (const group of groupsOf(
    collection,
    changes.map(({ id }) => id),
  )) {
    const copied = (await fetch(context, 'target', collection, group)).map(idOf);
    if ((await rewrite(context, collection, copied, 'upsert')).length > 0) return null;
  }
  return [];
}

/** Returns the `_id`s that must wait for the next round; null if only a new copy can make the collection equal. */
export async function applyChanges(
  context: Context,
  collection: Collection,
  changes: readonly Change[],
): Promise<readonly Id[] | null> {
  const { wanted } = collection.described;
  const capped = isCapped(wanted);
  if (changes.some(({ id }) => !isQueryable(id))) return null;
  if (capped && !collection.isCopied) return updateCopiedPart(context, collection, changes);
  // An insert moves a document to the end of a capped collection. An upsert in a sharded one would need the shard key.
  const needsInsert = ({ inserted }: Change): boolean => (capped ? inserted : wanted.shardKey !== undefined);
  const inPlace = changes.filter((change) => !needsInsert(change)).map(({ id }) => id);
  const inserts = changes.filter(needsInsert).map(({ id }) => id);

  const notReplaced = await rewrite(context, collection, inPlace, 'upsert');
  if (capped && notReplaced.length > 0) return null;
  // Deleting all of them first frees the unique keys that they have exchanged.
  const failed = await rewrite(context, collection, [...notReplaced, ...inserts], 'insert');
  if (capped && inserts.length > 0) await removeEvicted(context, collection);
  return (capped && failed.length > 0) || sizeOf(failed) > DEFERRED_BYTES ? null : failed;
}
