/** Turns oplog entries into the committed operations on some collections, and says which of them a revert selects. */
import { formatPosition } from '../../../../base/oplogPosition.ts';
import { publicNamespace } from '../../../../collections/collectionKind.ts';
import { idOf } from '../../../../collections/oplog/documentId.ts';
import { operationOf, operationsOf, sourceOf } from '../../../../collections/oplog/operation.ts';
import { commitsEarlierEntries, isUncommitted } from '../../../../collections/oplog/prepared.ts';
import type { RawDocument } from '../../../../collections/rawDocument.ts';
import type { Revert, WriteKind } from '../../../../model/kinds/revert.ts';
import { permanentFailure } from '../collections/live.ts';
import { isSelected } from '../collections/selection.ts';
import type { DocumentName } from './documents.ts';
import type { Value } from './edits.ts';

const KINDS: Readonly<Record<string, WriteKind>> = { i: 'insert', u: 'update', d: 'delete' };

export interface Write extends DocumentName {
  readonly type: 'write';
  readonly operation: RawDocument;
  readonly isSelected: boolean;
}

export type Event =
  | Write
  | { readonly type: 'create'; readonly namespace: string; readonly operation: RawDocument }
  /** From this position on, the name or `db.*` belongs to no collection, or to another one. */
  | { readonly type: 'gone'; readonly namespace: string; readonly position: string };

/** Takes the entries of a replica set in their order. There, a transaction is logged only while it commits. */
export class WriteReader {
  readonly #namespaces: readonly string[];
  readonly #revert: Revert;
  /** The transactions whose last entry is still to come: the timestamp of the latest entry, and whether any had an event. */
  readonly #open = new Map<bigint, boolean>();

  constructor(namespaces: readonly string[], revert: Revert) {
    this.#namespaces = namespaces;
    this.#revert = revert;
  }

  get isInTransaction(): boolean {
    return this.#open.size > 0;
  }

  /** `isInPeriod` is false for an entry that is only read to complete a transaction. */
  eventsOf(entry: RawDocument, isInPeriod: boolean): readonly Event[] {
    const ts = entry.uint64('ts');
    const previous = entry.text('op') === 'c' ? entry.document('prevOpTime').uint64('ts') : 0n;
    const hadEvents = this.#open.get(previous) === true;
    const continues = this.#open.delete(previous);
    if (!isInPeriod && !continues) return [];
    const hasEarlierEntries = commitsEarlierEntries(entry) || (isUncommitted(entry) && previous > 0n);
    if (hasEarlierEntries && !continues)
      throw permanentFailure(
        `the selection begins inside a transaction; choose the position ${formatPosition(previous)} or an earlier one`,
      );
    // A new primary aborts a large transaction of which it has only the first entries.
    if (hadEvents && entry.document('o').has('abortTransaction'))
      throw permanentFailure(
        `an election aborted a large transaction at the position ${formatPosition(ts)}; select the writes before and after it separately`,
      );
    const events = [...this.#events(entry, ts)];
    if (isUncommitted(entry)) this.#open.set(ts, hadEvents || events.length > 0);
    return events;
  }

  *#events(entry: RawDocument, ts: bigint): Generator<Event> {
    const { writes, sources, dropped } = this.#revert;
    const isRetryableBatch = entry.has('multiOpType');
    const source = sourceOf(entry.has('txnNumber'), entry.text('op') === 'c' && !isRetryableBatch);
    for (const operation of operationsOf(entry)) {
      const kind = KINDS[operation.text('op')];
      const namespace = operation.text('ns');
      if (kind === undefined) yield* this.#commandEvents(operation, ts);
      else if (this.#includes(namespace))
        yield {
          type: 'write',
          namespace,
          id: idOf(operation) as Value,
          operation,
          isSelected: !dropped && (writes?.includes(kind) ?? true) && (sources?.includes(source) ?? true),
        };
    }
  }

  #includes(namespace: string): boolean {
    return isSelected(this.#namespaces, publicNamespace(namespace));
  }

  *#commandEvents(operation: RawDocument, ts: bigint): Generator<Event> {
    const { command, db, collection } = operationOf(operation);
    const own = `${db}.${collection}`;
    if (command === 'create' && this.#includes(own)) yield { type: 'create', namespace: own, operation };
    if (command === 'dropDatabase')
      yield { type: 'gone', namespace: `${db}.*`, position: formatPosition(ts) };
    const renamed = command === 'renameCollection' ? [own, operation.document('o').text('to')] : [];
    for (const namespace of command === 'drop' ? [own] : renamed)
      if (this.#includes(namespace)) yield { type: 'gone', namespace, position: formatPosition(ts) };
  }
}
