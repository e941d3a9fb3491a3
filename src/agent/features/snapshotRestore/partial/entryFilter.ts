/** Chooses the oplog entries that some collections need. The others would take space, and build collections that are not wanted. */

import { isServerData } from '../../../../backup/replay/neededData.ts';
import { operationOf, operationsOf } from '../../../../collections/oplog/operation.ts';
import { RawDocument } from '../../../../collections/rawDocument.ts';

/** From MongoDB 8.0, this `multiOpType` marks a batch of retryable writes. It names the previous batch, but is applied alone. */
const APPLIED_SEPARATELY = 1;

/** Whether the entry is one of several of a transaction. mongod reads them all when it applies the last one. */
export function isPartOfTransaction(entry: RawDocument): boolean {
  if (entry.text('op') !== 'c') return false;
  const body = entry.document('o');
  if (['prepare', 'partialTxn', 'commitTransaction', 'abortTransaction'].some((name) => body.has(name)))
    return true;
  const batchType = entry.rawField('multiOpType');
  if (batchType !== undefined && Number(RawDocument.decode(batchType)) === APPLIED_SEPARATELY) return false;
  return body.has('applyOps') && entry.document('prevOpTime').uint64('ts') > 0n;
}

/**
 * Returns a filter that must see the entries in order. It keeps or omits each entry as a whole. A kept transaction may create
 * another collection. That one is then replayed too, because it could otherwise keep a name that a selected one takes later.
 */
export function entryFilter(selected: Iterable<string>): (entry: RawDocument) => boolean {
  const followed = new Set(selected);
  const isNeeded = (operation: RawDocument): boolean => {
    const { op, command, db, collection } = operationOf(operation);
    if (op === 'n') return false;
    if (followed.has(operation.uuid('ui')) || command === 'dropDatabase') return true;
    if (command === 'renameCollection' && followed.has(operation.document('o').uuid('dropTarget')))
      return true;
    return isServerData(`${db}.${collection}`);
  };
  return (entry) => {
    const operations = operationsOf(entry);
    if (!isPartOfTransaction(entry) && !operations.some(isNeeded)) return false;
    for (const operation of operations)
      if (operationOf(operation).command === 'create') followed.add(operation.uuid('ui'));
    return true;
  };
}
