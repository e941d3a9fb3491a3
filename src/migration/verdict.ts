/** Decides whether the mismatches of a verification come from the application's writes, or are differences. */

import { formatId, isQueryable, keyOf } from '../collections/ids.ts';
import { expires } from './catalog/changes.ts';
import { type Context, saveState } from './context.ts';
import { compareDocuments } from './documents/refetch.ts';
import type { VerifiedSlice } from './documents/verify.ts';
import { differenceFailure } from './failure.ts';
import type { Rounds } from './rounds.ts';

/** A mismatch is compared again between the rounds, and a write may just have preceded that comparison. */
const ROUNDS_BEFORE_FAILURE = 3;

/** The source deletes expired documents without naming them if it has no feed for the collection. */
async function removeExpired({ feed }: Context, rounds: Rounds, slice: VerifiedSlice): Promise<void> {
  const { collection, mismatches } = slice;
  if ((collection.isFollowed && feed.kind !== 'none') || !expires(collection.described.source)) return;
  const expired = [...mismatches.values()].filter(({ kind }) => kind === 'extra');
  await rounds.apply(
    collection,
    expired.map(({ id }) => ({ id, inserted: false })),
  );
  for (const { id } of expired) mismatches.delete(keyOf(id));
}

/** Removes the mismatches whose documents are equal now, or are deferred and will be read back when they are written. */
async function removeResolved(context: Context, { collection, mismatches }: VerifiedSlice): Promise<void> {
  for (const id of collection.state.deferred ?? []) mismatches.delete(keyOf(id));
  const ids = [...mismatches.values()]
    .filter(({ id, kind }) => kind !== 'order' && isQueryable(id))
    .map(({ id }) => id);
  const remaining = await compareDocuments(context, collection, ids);
  for (const id of ids) mismatches.delete(keyOf(id));
  for (const mismatch of remaining) mismatches.set(keyOf(mismatch.id), mismatch);
}

/** Catches up, and saves the progress of the slices. A mismatch is excused if a round names its `_id`, because the round reads it back. */
export async function judge(
  context: Context,
  rounds: Rounds,
  slices: readonly VerifiedSlice[],
): Promise<void> {
  const open = new Map(slices.map((slice) => [slice.collection, slice]));
  for (let round = 1; round <= ROUNDS_BEFORE_FAILURE; round++) {
    await rounds.catchUp((collection, changes) => {
      const mismatches = open.get(collection)?.mismatches;
      if (mismatches?.size) for (const { id } of changes) mismatches.delete(keyOf(id));
    });
    const saves: Promise<void>[] = [];
    for (const [collection, slice] of open) {
      if (slice.mismatches.size > 0 && !collection.isObsolete) {
        await removeExpired(context, rounds, slice);
        await removeResolved(context, slice);
      }
    }
    for (const [collection, { mismatches, progress }] of open) {
      if (mismatches.size > 0 && !collection.isObsolete) continue;
      open.delete(collection);
      saves.push(saveState(context, collection, progress).then(context.advance));
    }
    await Promise.all(saves);
    if (open.size === 0) return;
  }
  throw differenceFailure(
    [...open].flatMap(([{ namespace }, { mismatches }]) =>
      [...mismatches.values()].map(({ id, kind }) => ({ namespace, kind, subject: formatId(id) })),
    ),
  );
}
