/**
 * PBM reads no oplog entry over 16 MiB, although MongoDB writes them. A batch is split. A single write is deferred, with the
 * later writes that depend on it: Belay applies them after PBM's replay.
 */

import { operationOf } from '../../oplog/operation.ts';
import { RawDocument } from '../../rawDocument.ts';
import type { Collection } from './catalog.ts';
import { idOf, looseKey } from './documentId.ts';
import { MAX_PBM_ENTRY, MAX_PBM_WRITE } from './limits.ts';
import { Transactions } from './transactions.ts';

/** The type and index of an array's element. */
const ELEMENT_OVERHEAD = 10;
const PARTIAL = RawDocument.from({ applyOps: [], partialTxn: true });

/** Only the last part commits or prepares a transaction. Outside a transaction, PBM ignores `partialTxn`. */
export function splitEntry(entry: RawDocument): readonly RawDocument[] {
  if (entry.bytes.length <= MAX_PBM_ENTRY) return [entry];
  const { op, command } = operationOf(entry);
  if (command !== 'applyOps') return op === 'n' ? [] : [entry];
  const body = entry.document('o');
  const parts: RawDocument[] = [];
  let batch: RawDocument[] = [];
  let size = 0;
  for (const operation of body.documents('applyOps')) {
    if (size + operation.bytes.length > MAX_PBM_WRITE) {
      parts.push(entry.with('o', PARTIAL.with('applyOps', batch)));
      [batch, size] = [[], 0];
    }
    batch.push(operation);
    size += operation.bytes.length + ELEMENT_OVERHEAD;
  }
  return [...parts, entry.with('o', body.with('applyOps', batch))];
}

export interface DeferredWrite {
  /** Of its collection. */
  readonly uuid: string;
  readonly write: RawDocument;
}

export class DeferredWrites {
  /** By collection UUID, the documents whose writes are deferred. */
  readonly documents = new Map<string, Set<string>>();
  readonly transactions = new Transactions<DeferredWrite>();
  #current: DeferredWrite[] = [];

  /** Returns whether the write is deferred. */
  add(write: RawDocument, uuid: string, { options }: Collection): boolean {
    const [known, oversized] = [this.documents.get(uuid), write.bytes.length > MAX_PBM_WRITE];
    if (known === undefined && !oversized) return false;
    // All documents of a capped collection must stay in order.
    const key = options.has('capped') ? '' : looseKey(idOf(write), options.has('collation'));
    if (oversized) this.documents.set(uuid, (known ?? new Set<string>()).add(key));
    else if (!known?.has(key)) return false;
    this.#current.push({ uuid, write });
    return true;
  }

  /** Ends a top-level entry, and returns the deferred writes that take effect with it. */
  end(entry: RawDocument): readonly DeferredWrite[] {
    return this.transactions.add(entry, this.#current.splice(0));
  }
}
