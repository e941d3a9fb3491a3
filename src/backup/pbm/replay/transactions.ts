/** Holds back the operations of a transaction until its commit, as PBM's replay does. */

import { operationsOf } from '../../../collections/oplog/operation.ts';
import type { RawDocument } from '../../../collections/rawDocument.ts';

/** PBM tells the other shards of this many commits. */
const COMMITS_KEPT = 100;

export class Transactions<T> {
  /** The operations of the transactions without an outcome. */
  readonly open = new Map<string, readonly T[]>();
  /** The last prepared transactions that committed. */
  lastCommits: readonly string[] = [];

  /** Takes a top-level entry with some of its operations, and returns those that take effect now. */
  add(entry: RawDocument, operations: readonly T[]): readonly T[] {
    if (entry.text('op') !== 'c' || !entry.has('txnNumber') || entry.has('multiOpType')) return operations;
    const id = `${entry.document('lsid').bytes.toString('hex')} ${entry.uint64('txnNumber')}`;
    const body = entry.document('o');
    const all = [...(this.open.get(id) ?? []), ...operations];
    if (body.has('prepare') || body.has('partialTxn')) {
      this.open.set(id, all);
      return [];
    }
    this.open.delete(id);
    if (body.has('commitTransaction')) this.lastCommits = [...this.lastCommits.slice(1 - COMMITS_KEPT), id];
    return body.has('abortTransaction') ? [] : all;
  }
}

/** Calls `visit` for each operation that took effect, with the timestamp of the entry that contains it. */
export async function forEachCommitted(
  entries: AsyncIterable<RawDocument>,
  visit: (operation: RawDocument, ts: bigint) => void,
): Promise<void> {
  const transactions = new Transactions<readonly [RawDocument, bigint]>();
  for await (const entry of entries) {
    const operations = operationsOf(entry).map((operation) => [operation, entry.uint64('ts')] as const);
    for (const [operation, ts] of transactions.add(entry, operations)) visit(operation, ts);
  }
}
