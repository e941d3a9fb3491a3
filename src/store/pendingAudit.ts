/**
 * Commits a request's audit record in the transaction of the request's first write. The record travels in the async
 * context, because requests write through many services: objects, secrets, tokens, CAs and maintenance tasks.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { AuditRecord } from '../engine/audit.ts';
import type { Batch } from '../engine/store.ts';

/** Runs a write and adds the record to its transaction. `seq` is null if the write changed nothing. */
type AuditedWrite<T> = (
  record: AuditRecord | null,
) => Promise<{ readonly value: T; readonly seq: number | null }>;

const context = new AsyncLocalStorage<PendingAudit>();

export class PendingAudit {
  committed: { readonly seq: number; readonly record: AuditRecord } | null = null;
  readonly #polled: boolean;
  /** Null once the request has ended. Timers that it started keep its context. */
  #describe: (() => AuditRecord) | null;
  #turn: Promise<unknown> = Promise.resolve();

  /** A `polled` request only renews its place in a queue, unless its batch has an event. */
  constructor(describe: () => AuditRecord, polled: boolean) {
    this.#describe = describe;
    this.#polled = polled;
  }

  /** The record that a write in this context must carry, if any. A fenced batch is the engine's. */
  static current(batch?: Batch): PendingAudit | null {
    const pending = context.getStore();
    if (pending === undefined || pending.#describe === null || pending.committed !== null) return null;
    return batch?.fence !== undefined || (pending.#polled && !batch?.events?.length) ? null : pending;
  }

  async during<T>(request: () => T | Promise<T>): Promise<T> {
    try {
      return await context.run(this, request);
    } finally {
      this.#describe = null;
    }
  }

  /** Concurrent writes of one request take turns, so that exactly one of them carries the record. */
  attach<T>(write: AuditedWrite<T>): Promise<T> {
    const record = this.#describe?.() ?? null;
    const turn = this.#turn.then(async () => {
      const { value, seq } = await write(this.committed === null ? record : null);
      if (seq !== null && record !== null) this.committed = { seq, record };
      return value;
    });
    this.#turn = turn.catch(() => undefined);
    return turn;
  }
}
