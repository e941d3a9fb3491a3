/** Finds the destructive writes among the oplog entries of all replica sets of a database. */
import {
  DDL_COORDINATORS,
  isApplicationDatabase,
  isBuckets,
  type Operation,
  operationOf,
  operationsOf,
  publicNamespace,
  splitNamespace,
} from '../oplog/operation.ts';
import { RawDocument } from '../rawDocument.ts';
import { secondOf, WriteRate } from './bursts.ts';
import { Drops, renameKind } from './drops.ts';
import { type Finding, type Findings, finding } from './findings.ts';

export class Detector {
  readonly #findings: Findings;
  readonly #sharded: boolean;
  readonly #drops: Drops;
  readonly #rates = new Map<string, WriteRate>();
  /** The writes of the current second, with the keys of `#rates`. */
  readonly #writes = new Map<string, Finding>();
  #second = 0;

  constructor(findings: Findings, sharded: boolean) {
    this.#findings = findings;
    this.#sharded = sharded;
    this.#drops = new Drops(findings);
  }

  /** Includes those that later entries may add to. */
  get found(): readonly Finding[] {
    return [
      ...this.#findings.list,
      ...this.#drops.unfinished,
      ...[...this.#rates].flatMap(([key, { burst }]) => (burst && !this.#writes.has(key) ? burst : [])),
      ...[...this.#writes].flatMap(([key, writes]) =>
        (this.#rates.get(key) ?? new WriteRate()).preview(writes),
      ),
    ];
  }

  /** Takes the entries in the order of their timestamps. */
  add(entry: RawDocument, ts: bigint): void {
    if (secondOf(ts) > this.#second) this.#beginSecond(secondOf(ts));
    for (const inner of operationsOf(entry)) {
      const operation = operationOf(inner);
      const { op, db, collection } = operation;
      if (db === 'config' && collection === DDL_COORDINATORS) this.#drops.coordinate(inner, ts);
      if (op === 'n' || !isApplicationDatabase(db)) continue;
      const fromMigrate = entry.has('fromMigrate') || inner.has('fromMigrate');
      const drop = this.#dropOf(operation, ts);
      if (drop !== null) this.#drops.add(db, drop, fromMigrate);
      else if (!fromMigrate) this.#addWrite(operation, entry, ts);
    }
  }

  #finding(kind: Finding['kind'], namespace: string, ts: bigint): Finding {
    const copyable = !(this.#sharded && isBuckets(splitNamespace(namespace)[1]));
    return { ...finding(kind, publicNamespace(namespace), ts), copyable };
  }

  #dropOf({ entry, op, command, db, collection }: Operation, ts: bigint): Finding | null {
    if (op === 'd' && collection === 'system.views')
      return finding('drop', entry.document('o').text('_id'), ts);
    if (command === 'dropDatabase') return finding(command, db, ts);
    if (command !== 'drop' && command !== 'renameCollection') return null;
    const [body, records] = [entry.document('o'), entry.document('o2').rawField('numRecords')];
    const count = records === undefined ? 0 : Number(RawDocument.decode(records));
    if (command === 'drop') return { ...this.#finding(command, `${db}.${collection}`, ts), count };
    return body.uuid('dropTarget') === ''
      ? null
      : { ...this.#finding(renameKind(body.text(command)), body.text('to'), ts), count };
  }

  #addWrite({ op, db, collection }: Operation, outer: RawDocument, ts: bigint): void {
    this.#drops.endRun(db);
    // An insert into a time series collection updates a bucket.
    const counts = collection.startsWith('system.')
      ? op === 'd' && isBuckets(collection)
      : op === 'd' || op === 'u';
    if (!counts) return;
    // deleteMany and updateMany are not retryable, which separates them from an application's single writes and transactions.
    const origin = outer.has('txnNumber') ? outer.text('op') : '';
    const key = `${op}${origin} ${db}.${collection}`;
    const writes =
      this.#writes.get(key) ?? this.#finding(op === 'd' ? 'delete' : 'update', `${db}.${collection}`, ts);
    if (writes.count++ === 0) this.#writes.set(key, writes);
  }

  #beginSecond(second: number): void {
    for (const [key, writes] of this.#writes) {
      const rate = this.#rates.get(key) ?? new WriteRate();
      this.#rates.set(key, rate);
      const ended = rate.add(writes);
      if (ended) this.#findings.add(ended);
    }
    this.#writes.clear();
    for (const [key, rate] of this.#rates) {
      if (!rate.isIdleAt(second)) continue;
      if (rate.burst) this.#findings.add(rate.burst);
      this.#rates.delete(key);
    }
    this.#drops.endBefore(second);
    this.#second = second;
  }
}
