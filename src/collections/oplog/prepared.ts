/** A transaction of several shards is prepared on each of them, and a later oplog entry there commits or aborts it. */
import type { RawDocument } from '../rawDocument.ts';

interface Outcome {
  /** The timestamp of the transaction's previous entry, which is the one that prepared it. */
  readonly prepared: bigint;
  /** The commit timestamp. It is the same on all shards, and not before any of them prepared. Null for an abort. */
  readonly committed: bigint | null;
}

/** Null for any other entry. */
export function outcomeOf(entry: RawDocument): Outcome | null {
  if (entry.text('op') !== 'c') return null;
  const body = entry.document('o');
  const [command] = body.names;
  if (command !== 'commitTransaction' && command !== 'abortTransaction') return null;
  const committed = command === 'commitTransaction' ? body.uint64('commitTimestamp') : null;
  return { prepared: entry.document('prevOpTime').uint64('ts'), committed };
}

/** `open` has the timestamps at which the transactions without an outcome were prepared, oldest first. */
export function trackPrepared(open: Set<bigint>, entry: RawDocument): void {
  if (entry.text('op') !== 'c') return;
  if (entry.document('o').has('prepare')) open.add(entry.uint64('ts'));
  else if (open.size > 0) open.delete(outcomeOf(entry)?.prepared ?? 0n);
}

/** The entry belongs to a transaction that a later entry commits or aborts. */
export function isUncommitted(entry: RawDocument): boolean {
  if (entry.text('op') !== 'c') return false;
  const body = entry.document('o');
  return body.has('applyOps') && (body.has('partialTxn') || body.has('prepare'));
}

/** The entry commits a transaction that has earlier entries. A retryable write also links entries, but each stands alone. */
export function commitsEarlierEntries(entry: RawDocument): boolean {
  if (entry.text('op') !== 'c' || entry.document('prevOpTime').uint64('ts') === 0n) return false;
  const body = entry.document('o');
  return body.has('commitTransaction') || (body.has('count') && !entry.has('multiOpType'));
}
