/** Creates a collection on the target, and copies its documents in slices that each end with a checkpoint. */

import type { Document } from 'mongodb';
import type { Millis } from '../../base/units.ts';
import { optionsForCopiedBuckets } from '../../collections/collectionKind.ts';
import { rawDocuments, sizeOf } from '../../collections/cursor.ts';
import type { Definition } from '../../collections/definition.ts';
import { formatId, type Id, idOf, isRangeBound } from '../../collections/ids.ts';
import { BATCH_DOCUMENTS } from '../../collections/limits.ts';
import { splitNamespace } from '../../collections/namespace.ts';
import { DUPLICATE_KEY } from '../../driver/command.ts';
import { beforeCutover, creationCommands, isCapped } from '../catalog/changes.ts';
import type { Collection, Scan } from '../collection.ts';
import { type Context, find, findRange, openCursor, saveState } from '../context.ts';
import { MigrationFailure } from '../failure.ts';
import { TargetRefusal } from '../target/command.ts';

/** While one insert waits for a majority, the next one runs. */
const INSERTS_IN_FLIGHT = 2;

export const duplicateId = (namespace: string, id: Id): MigrationFailure =>
  new MigrationFailure('DuplicateId', `${namespace} has several documents with the _id ${formatId(id)}`);

async function create(context: Context, definition: Definition): Promise<void> {
  const { namespace, kind } = definition;
  await context.writer.drop(namespace);
  for (const command of creationCommands(definition)) await context.writer.define(namespace, command);
  if (kind !== 'timeseries') return;
  const [db, name] = splitNamespace(namespace);
  const [listed] = await rawDocuments(context.target.client.db(db), { listCollections: 1, filter: { name } });
  const options = listed && optionsForCopiedBuckets(definition.options, listed.document('options').fields());
  if (options) await create(context, { ...definition, options });
}

async function insert(
  { writer }: Context,
  collection: Collection,
  documents: readonly Buffer[],
): Promise<void> {
  const [refused] = await writer.insert(collection.described.wanted, documents);
  if (refused === undefined) return;
  const id = idOf(refused.document);
  // No other index is unique yet. Two shards of the source can hold the same `_id`.
  if (refused.error.code === DUPLICATE_KEY) throw duplicateId(collection.namespace, id);
  throw new TargetRefusal(`the document ${formatId(id)} of ${collection.namespace}`, refused.error);
}

/** The rounds have not followed the documents after the checkpoint, so those may be outdated. */
async function removeTail(context: Context, { described, state }: Collection): Promise<void> {
  const tail = findRange(
    context,
    'target',
    described.wanted,
    { from: state.next },
    { projection: { _id: 1 } },
  );
  for await (const batch of tail) await context.writer.delete(described.wanted, batch.map(idOf));
}

/** Each slice opens a new cursor, which sees the changes that the last round left to the copy. */
async function copyRange(context: Context, collection: Collection, deadline: Millis): Promise<void> {
  const { throttle, signal } = context;
  const { source } = collection.described;
  const inserts: Promise<void>[] = [];
  let copied = 0;
  let next: Id | undefined;
  try {
    for await (const batch of findRange(context, 'source', source, { from: collection.state.next })) {
      const mayContinue = await throttle.pace(sizeOf(batch), deadline, signal);
      const canStop = (copied > 0 || batch.length > 1) && isRangeBound(idOf(batch.at(-1)!));
      if (!mayContinue && canStop) next = idOf(batch.pop()!);
      if (inserts.length === INSERTS_IN_FLIGHT) await inserts.shift();
      const inserting = insert(context, collection, batch);
      inserting.catch(() => {});
      inserts.push(inserting);
      copied += sizeOf(batch);
      if (next !== undefined) break;
    }
  } finally {
    await Promise.allSettled(inserts);
  }
  await Promise.all(inserts);
  const bytes = collection.state.bytes + copied;
  if (next === undefined)
    await saveState(context, collection, { stage: 'copied', next, size: bytes, bytes: 0 });
  else await saveState(context, collection, { stage: 'copying', next, bytes });
}

async function startScan(context: Context, collection: Collection): Promise<Scan> {
  const { source, wanted } = collection.described;
  const inOrder = (direction: number): Document => ({
    hint: { $natural: direction },
    batchSize: BATCH_DOCUMENTS,
  });
  let skipThrough: Id | undefined;
  for await (const [last] of find(context, 'target', wanted, { ...inOrder(-1), limit: 1 }))
    skipThrough = idOf(last!);
  await saveState(context, collection, { stage: 'copying', bytes: 0 });
  return { cursor: await openCursor(context, 'source', source, inOrder(1)), skipThrough };
}

/** A document that was deleted and inserted again during the copy moves to the end. */
async function append(context: Context, collection: Collection, documents: readonly Buffer[]): Promise<void> {
  const { wanted } = collection.described;
  if ((await context.writer.insert(wanted, documents)).length === 0) return;
  await context.writer.delete(wanted, documents.map(idOf));
  await insert(context, collection, documents);
}

/**
 * A capped collection must keep its order, in which a cursor cannot start at a document. So its cursor stays open between the
 * slices. It does not read ahead, and therefore sees the changes that a round has left to the copy.
 */
async function copyCapped(context: Context, collection: Collection, deadline: Millis): Promise<void> {
  const scan = collection.scan ?? (await startScan(context, collection));
  collection.scan = undefined;
  while (!scan.cursor.isExhausted()) {
    const batch = await scan.cursor.next();
    let first = 0;
    while (scan.skipThrough !== undefined && first < batch.length)
      if (idOf(batch[first++]!).equals(scan.skipThrough)) scan.skipThrough = undefined;
    await append(context, collection, batch.slice(first));
    collection.state = { ...collection.state, bytes: collection.state.bytes + sizeOf(batch) };
    context.advance();
    const mayContinue = await context.throttle.pace(sizeOf(batch), deadline, context.signal);
    if (batch.length === 0) break;
    if (mayContinue || scan.cursor.isExhausted()) continue;
    collection.scan = scan;
    return;
  }
  await scan.cursor.close();
  const wasEvicted = scan.skipThrough !== undefined;
  await saveState(context, collection, {
    stage: wasEvicted ? 'new' : 'copied',
    size: collection.state.bytes,
    bytes: 0,
  });
}

export async function copySlice(context: Context, collection: Collection, deadline: Millis): Promise<void> {
  const { wanted } = collection.described;
  if (collection.state.stage === 'new') await create(context, beforeCutover(wanted));
  else if (collection.mayHaveTail && !isCapped(wanted)) await removeTail(context, collection);
  collection.mayHaveTail = true;
  if (wanted.kind === 'view') await saveState(context, collection, { stage: 'verified' });
  else if (isCapped(wanted)) await copyCapped(context, collection, deadline);
  else await copyRange(context, collection, deadline);
  collection.mayHaveTail = false;
  context.advance();
}
