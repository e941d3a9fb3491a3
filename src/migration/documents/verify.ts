/** Compares a collection's documents while the application writes. The mismatches are judged after the next round. */
import type { Bytes, Millis } from '../../base/units.ts';
import { Comparison, firstOutOfOrder, type Mismatch } from '../../collections/compare.ts';
import { sizeOf } from '../../collections/cursor.ts';
import { type Id, type IdRange, idOf, isRangeBound, keyOf } from '../../collections/ids.ts';
import { BATCH_DOCUMENTS } from '../../collections/limits.ts';
import { isCapped } from '../catalog/changes.ts';
import type { Collection } from '../collection.ts';
import { type Context, find, findRange, type Side } from '../context.ts';
import { MISMATCHES } from '../limits.ts';
import type { CollectionState } from '../target/checkpoint.ts';

export interface VerifiedSlice {
  readonly collection: Collection;
  /** By the key of the `_id`. */
  readonly mismatches: Map<string, Mismatch>;
  /** To be saved once every mismatch is excused. */
  readonly progress: Partial<CollectionState>;
}

/** Compares the source's documents of a range with the target's. Too many mismatches end the comparison early. */
async function compareRange(
  context: Context,
  { described }: Collection,
  range: IdRange,
  documents: readonly Buffer[],
): Promise<{ readonly mismatches: readonly Mismatch[]; readonly isComplete: boolean }> {
  const comparison = new Comparison(documents);
  const inOneBatch = { batchSize: documents.length + 1 };
  for await (const batch of findRange(context, 'target', described.wanted, range, inOneBatch))
    if (comparison.add(batch).mismatches.length > MISMATCHES)
      return { mismatches: comparison.mismatches, isComplete: false };
  return { mismatches: comparison.end(), isComplete: true };
}

async function compareOrder(context: Context, { described }: Collection): Promise<readonly Mismatch[]> {
  async function* idsOn(side: Side): AsyncGenerator<Id> {
    const query = { hint: { $natural: 1 }, projection: { _id: 1 }, batchSize: BATCH_DOCUMENTS };
    for await (const batch of find(context, side, described.source, query)) {
      context.advance();
      yield* batch.map(idOf);
    }
  }
  const target = idsOn('target');
  const id = await firstOutOfOrder(idsOn('source'), target).finally(() => target.return(undefined));
  return id === undefined ? [] : [{ id, kind: 'order' }];
}

/** The source's batches give the bounds of the target's ranges, so that no `_id`s need to be ordered here. */
export async function verifySlice(
  context: Context,
  collection: Collection,
  deadline: Millis,
): Promise<VerifiedSlice> {
  const { throttle, signal } = context;
  const { source } = collection.described;
  const mismatches = new Map<string, Mismatch>();
  const add = (found: readonly Mismatch[]): void => {
    for (const mismatch of found) mismatches.set(keyOf(mismatch.id), mismatch);
  };
  let next = collection.state.next;
  let bytes: Bytes = collection.state.bytes;
  const unfinished = (): VerifiedSlice => ({ collection, mismatches, progress: { next, bytes } });

  /** The documents from `next` on that were read, but not compared yet. */
  let held: Buffer[] = [];
  for await (const batch of findRange(context, 'source', source, { from: next })) {
    held = held.concat(batch);
    const until = idOf(batch.at(-1)!);
    if (!isRangeBound(until) || until.equals(idOf(held[0]!))) continue;
    const documents = held.slice(0, -1);
    const compared = await compareRange(context, collection, { from: next, until }, documents);
    add(compared.mismatches);
    if (!compared.isComplete) return unfinished();
    [held, next, bytes] = [held.slice(-1), until, bytes + sizeOf(documents)];
    const mayContinue = await throttle.pace(sizeOf(documents), deadline, signal);
    if (!mayContinue || mismatches.size > MISMATCHES) return unfinished();
  }
  const rest = await compareRange(context, collection, { from: next }, held);
  add(rest.mismatches);
  if (!rest.isComplete) return unfinished();
  if (isCapped(source))
    add((await compareOrder(context, collection)).filter(({ id }) => !mismatches.has(keyOf(id))));
  const progress = { stage: 'verified', next: undefined, size: bytes + sizeOf(held), bytes: 0 } as const;
  return { collection, mismatches, progress };
}
