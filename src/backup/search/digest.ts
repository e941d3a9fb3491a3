/** Reduces oplog entries to the few events that the detector needs. A digest is small, and does not depend on earlier entries. */
import type { Millis } from '../../base/units.ts';
import { isBuckets, publicNamespace } from '../../collections/collectionKind.ts';
import { isApplicationDatabase, splitNamespace } from '../../collections/namespace.ts';
import {
  CONVERT_TIME_SERIES,
  INDEX_COMMANDS,
  INTERNAL_COMMANDS,
  type Operation,
  operationOf,
  sourceOf,
} from '../../collections/oplog/operation.ts';
import type { Outline } from '../../collections/oplog/outline.ts';
import { RawDocument } from '../../collections/rawDocument.ts';
import { skewedWallOf } from '../archive/clockSkew.ts';
import { DDL_COORDINATORS } from '../oplog/breaks.ts';
import { type CoordinatorWrite, coordinatorWriteOf, isRestoreCopy, renameKind } from './drops.ts';
import { type Finding, finding } from './findings.ts';

/** The deletes or updates of one collection in one second. Writes with the same `key` have one usual rate. */
interface Writes {
  readonly kind: 'writes';
  readonly key: string;
  readonly isRetryable: boolean;
  readonly found: Finding;
}

interface Drop {
  readonly kind: 'drop';
  readonly db: string;
  /** The UUID of the dropped collection, in hex. */
  readonly uuid: string;
  readonly found: Finding;
  readonly fromMigrate: boolean;
}

/** Commands that destroy no documents, or that `Digest` follows. */
const KNOWN_COMMANDS: ReadonlySet<string> = new Set([
  ...INDEX_COMMANDS,
  ...INTERNAL_COMMANDS,
  CONVERT_TIME_SERIES,
  ...['create', 'collMod', 'drop', 'dropDatabase', 'renameCollection'],
]);

export type OplogEvent =
  | { readonly kind: 'second'; readonly second: number }
  /** The timestamps stood still, and the primary's clock read `wall`. */
  | { readonly kind: 'wall'; readonly ts: bigint; readonly wall: Millis }
  | { readonly kind: 'coordinator'; readonly ts: bigint; readonly write: CoordinatorWrite }
  | Drop
  /** A write shows that this collection is a viewless time series. The entry of its drop does not. */
  | { readonly kind: 'timeSeries'; readonly uuid: string }
  /** A command of a later release, which may have destroyed data. */
  | { readonly kind: 'unknown'; readonly ts: bigint; readonly db: string; readonly command: string }
  /** The database's first write other than a drop, and the first after each drop. */
  | { readonly kind: 'inUse'; readonly db: string }
  | Writes;

/** A namespace that the current second has written to. */
interface Target {
  readonly db: string;
  readonly collection: string;
  readonly isApplication: boolean;
  readonly isSystem: boolean;
  hasBuckets: boolean;
  /** By `slotOf`. */
  readonly writes: Finding[];
}

/**
 * Numbers the kinds of deletes and updates. deleteMany and updateMany are not retryable, which separates them from an
 * application's single writes and from its transactions.
 */
function slotOf(op: string, entry: Outline): number {
  const first = op === 'd' ? 0 : 3;
  if (!entry.hasTxnNumber) return first;
  return first + (entry.op === 'c' ? 2 : 1);
}

export class Digest {
  readonly #targets = new Map<string, Target>();
  readonly #databasesInUse = new Set<string>();
  #events: OplogEvent[] = [];
  #second = 0;
  #wall: Millis | undefined;
  #entry!: Outline;

  /** Takes the entries in the order of their timestamps. */
  add(entry: Outline): void {
    if (entry.second > this.#second) {
      this.#second = entry.second;
      this.#targets.clear();
      this.#events.push({ kind: 'second', second: entry.second });
    }
    this.#entry = entry;
    entry.someOperation(this.#visit);
    const wall = skewedWallOf(entry);
    if (wall === undefined || wall === this.#wall) return;
    this.#wall = wall;
    this.#events.push({ kind: 'wall', ts: entry.ts, wall });
  }

  /** Returns the events since the last call. */
  take(): readonly OplogEvent[] {
    const events = this.#events;
    this.#events = [];
    this.#targets.clear();
    return events;
  }

  readonly #visit = (operation: Outline): false => {
    this.#addOperation(operation, this.#entry);
    return false;
  };

  #addOperation(operation: Outline, entry: Outline): void {
    const { op } = operation;
    if (op === 'n') return;
    const target = this.#targetOf(operation.namespace);
    const { db, collection } = target;
    if (!target.isApplication) {
      if (db === 'config' && collection === DDL_COORDINATORS)
        this.#events.push({
          kind: 'coordinator',
          ts: entry.ts,
          write: coordinatorWriteOf(operation.document),
        });
      return;
    }
    const fromMigrate = entry.fromMigrate || operation.fromMigrate;
    const mayDrop = op === 'c' || (op === 'd' && collection === 'system.views');
    if (operation.isTimeseries && op !== 'c' && !target.hasBuckets) {
      target.hasBuckets = true;
      this.#events.push({ kind: 'timeSeries', uuid: operation.document.uuid('ui') });
    }
    const isDrop = mayDrop && this.#addDrop(operationOf(operation.document), entry.ts, fromMigrate);
    if (!isDrop && !fromMigrate) this.#addWrite(op, target, entry);
  }

  /** Returns whether the operation drops anything. */
  #addDrop(operation: Operation, ts: bigint, fromMigrate: boolean): boolean {
    const { entry, op, command, db } = operation;
    if (op === 'c' && !KNOWN_COMMANDS.has(command)) this.#events.push({ kind: 'unknown', ts, db, command });
    const found = this.#dropOf(operation, ts);
    if (found === null) return false;
    const uuid = command === 'renameCollection' ? entry.document('o').uuid('dropTarget') : entry.uuid('ui');
    this.#databasesInUse.delete(db);
    this.#events.push({ kind: 'drop', db, uuid, found, fromMigrate });
    return true;
  }

  #targetOf(namespace: string): Target {
    let target = this.#targets.get(namespace);
    if (target === undefined) {
      const [db, collection] = splitNamespace(namespace);
      const [isApplication, isSystem] = [
        isApplicationDatabase(db),
        collection.startsWith('system.') || isRestoreCopy(namespace),
      ];
      target = { db, collection, isApplication, isSystem, hasBuckets: isBuckets(collection), writes: [] };
      this.#targets.set(namespace, target);
    }
    return target;
  }

  #finding(kind: Finding['kind'], namespace: string, ts: bigint): Finding {
    const name = publicNamespace(namespace);
    return { ...finding(kind, name, ts), copyable: true, ...(name !== namespace && { buckets: true }) };
  }

  #dropOf({ entry, op, command, db, collection }: Operation, ts: bigint): Finding | null {
    if (op === 'd') return finding('drop', entry.document('o').text('_id'), ts);
    if (command === 'dropDatabase') return finding(command, db, ts);
    if (command !== 'drop' && command !== 'renameCollection') return null;
    const [body, records] = [entry.document('o'), entry.document('o2').rawField('numRecords')];
    const count = records === undefined ? 0 : Number(RawDocument.decode(records));
    if (command === 'drop') return { ...this.#finding(command, `${db}.${collection}`, ts), count };
    return body.uuid('dropTarget') === '' || isRestoreCopy(body.text(command))
      ? null
      : { ...this.#finding(renameKind(body.text(command)), body.text('to'), ts), count };
  }

  #addWrite(op: string, { db, collection, isSystem, hasBuckets, writes }: Target, entry: Outline): void {
    if (!this.#databasesInUse.has(db)) {
      this.#databasesInUse.add(db);
      this.#events.push({ kind: 'inUse', db });
    }
    // An insert into a time series collection updates a bucket.
    const counts = hasBuckets ? op === 'd' : !isSystem && (op === 'd' || op === 'u');
    if (!counts) return;
    const slot = slotOf(op, entry);
    let found = writes[slot];
    if (found === undefined) {
      found = this.#finding(op === 'd' ? 'delete' : 'update', `${db}.${collection}`, entry.ts);
      if (hasBuckets) found.buckets = true;
      found.source = sourceOf(entry.hasTxnNumber, entry.op === 'c');
      writes[slot] = found;
      const key = `${slot} ${db}.${collection}`;
      this.#events.push({ kind: 'writes', key, isRetryable: entry.hasTxnNumber, found });
    }
    found.count++;
    found.lastSecond = entry.second;
    found.lastIncrement = entry.increment;
  }
}
