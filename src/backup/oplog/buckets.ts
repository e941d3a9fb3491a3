/**
 * An update of a time series bucket is a diff. If the bucket was deleted before the dump reached it, the replay inserts the
 * diff as a new bucket, which MongoDB rejects. Such updates can be left out, because a later entry supersedes them.
 */
import { isBuckets, operationOf } from './operation.ts';
import { canonical, type RawDocument } from './rawDocument.ts';

const bucketKey = (entry: RawDocument, field: string): string =>
  `${entry.uuid('ui')} ${canonical(entry.document(field).fields().get('_id'))}`;

export class SupersededBuckets {
  /** When a bucket was last deleted or replaced, or a collection dropped. */
  readonly #removedAt = new Map<string, bigint>();

  /** Takes the entries that were written during the backup. */
  add(entry: RawDocument, ts: bigint): void {
    const { op, command, collection } = operationOf(entry);
    if (command === 'applyOps') {
      const body = entry.document('o');
      if (!body.has('prepare') && !body.has('partialTxn'))
        for (const inner of body.documents(command)) this.add(inner, ts);
    }
    if (!isBuckets(collection)) return;
    if (op === 'd') this.#removedAt.set(bucketKey(entry, 'o'), ts);
    if (op === 'u' && entry.document('o').has('_id')) this.#removedAt.set(bucketKey(entry, 'o2'), ts);
    if (command === 'drop') this.#removedAt.set(entry.uuid('ui'), ts);
    if (command === 'renameCollection') this.#removedAt.set(entry.document('o').uuid('dropTarget'), ts);
  }

  has(update: RawDocument, ts: bigint): boolean {
    return [update.uuid('ui'), bucketKey(update, 'o2')].some(
      (key) => key !== '' && ts < (this.#removedAt.get(key) ?? 0n),
    );
  }
}
