/**
 * The oplog entries that PBM cannot replay. It reads none over 16 MiB, although MongoDB writes them. A batch is split. A single
 * write is deferred, with the later writes that depend on it: Belay applies them after PBM's replay.
 */
import { type Bytes, MIB } from '../../../base/units.ts';
import { hasConstraint, isBuckets } from '../../../collections/collectionKind.ts';
import { isApplicationDatabase, isDumped } from '../../../collections/namespace.ts';
import { idOf, looseKey } from '../../../collections/oplog/documentId.ts';
import {
  INDEX_COMMANDS,
  INTERNAL_COMMANDS,
  type Operation,
  operationOf,
} from '../../../collections/oplog/operation.ts';
import { RawDocument } from '../../../collections/rawDocument.ts';
import { firstReason, ownClusterBreak } from '../../oplog/breaks.ts';
import type { Collection } from './catalog.ts';
import { Transactions } from './transactions.ts';

const COMMANDS: ReadonlySet<string> = new Set([
  ...INDEX_COMMANDS,
  'create',
  'drop',
  'dropDatabase',
  'renameCollection',
  'collMod',
  'dbCheck',
  'commitTransaction',
  'abortTransaction',
]);

/** The largest oplog entry that PBM reads. */
export const MAX_PBM_ENTRY: Bytes = 16 * MIB;
/** Leaves room for the fields of a transaction around a write. */
const MAX_PBM_WRITE: Bytes = MAX_PBM_ENTRY - 2_048;

/**
 * Why the corrections cannot handle a stored collection with these options; null if they can. They recognise a time series
 * collection by `system.buckets.*`, and suspend each validator during the replay.
 */
export function unsupportedOptionsReason(db: string, name: string, options: RawDocument): string | null {
  const fix = 'which Belay restores only from a snapshot; use snapshots with a recoveryWindow';
  if (options.has('timeseries') && !isBuckets(name))
    return `${db}.${name} is a time series collection in the format of MongoDB 9.0, ${fix}`;
  return hasConstraint(options) ? `${db}.${name} has the validation level constraint, ${fix}` : null;
}

/** Why a restore across this entry would fail or differ from the source; null if it is safe. Unknown entries are unsafe. */
export const unsupportedReason = (entry: RawDocument, replayer: 'pbm' | 'mongod' = 'pbm'): string | null =>
  firstReason(entry, (operation) => ownClusterBreak(operation)?.reason ?? replayerLimit(operation, replayer));

/** Queryable Encryption keeps its search tags in this field. The server refuses to change it for a client such as PBM. */
const SAFE_CONTENT = '__safeContent__';

function changesSafeContent(op: string, entry: RawDocument): boolean {
  if ((op !== 'i' && op !== 'u') || !entry.bytes.includes(SAFE_CONTENT)) return false;
  const body = entry.document('o');
  if (op === 'i' || body.has('_id')) return body.has(SAFE_CONTENT);
  // An update lists its inserted, updated and deleted fields, and has a section for each array that it edits.
  const diff = body.document('diff');
  return (
    diff.has(`s${SAFE_CONTENT}`) ||
    ['i', 'u', 'd'].some((section) => diff.document(section).has(SAFE_CONTENT))
  );
}

function replayerLimit(
  { entry, op, command, db, collection }: Operation,
  replayer: 'pbm' | 'mongod',
): string | null {
  if (replayer === 'mongod' && (db === 'config' || INTERNAL_COMMANDS.has(command))) return null;
  const deferrable = op !== 'c' && isApplicationDatabase(db) && isDumped(collection);
  if (replayer === 'pbm' && entry.bytes.length > MAX_PBM_WRITE && !deferrable)
    return `an operation on ${db}.${collection} is too large for PBM`;
  if (replayer === 'pbm' && changesSafeContent(op, entry))
    return `${db}.${collection} had a write with Queryable Encryption, which PBM cannot replay; use snapshots with a recoveryWindow`;
  const setsOptions = command === 'create' || (command === 'collMod' && hasConstraint(entry.document('o')));
  if (replayer === 'pbm' && setsOptions) return unsupportedOptionsReason(db, collection, entry.document('o'));
  if (db === 'config')
    return collection === 'collections' && entry.document('o').has('timeseriesFields')
      ? `time series collection ${entry.document('o').text('_id').replace('.system.buckets', '')} was sharded, which PBM cannot restore`
      : null;
  if (op === 'i' || op === 'u' || op === 'd' || COMMANDS.has(command)) return null;
  return `PBM cannot replay the operation ${command || op} on database ${db}`;
}

/** The further limits after a physical backup, whose oplog Belay does not correct. */
export function physicalReason(entry: RawDocument): string | null {
  if (entry.bytes.length > MAX_PBM_ENTRY)
    return 'an oplog entry exceeds 16 MiB, which PBM cannot replay onto a physical backup';
  const { command, db, collection } = operationOf(entry);
  const changesIndex =
    INDEX_COMMANDS.has(command) || (command === 'collMod' && entry.document('o').has('index'));
  return changesIndex && isApplicationDatabase(db)
    ? `an index of ${db}.${collection} changed, which PBM replays only onto a logical backup`
    : null;
}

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

/** The collections of `admin` into which PBM loads a backup's users and roles. */
export const STAGED_ACCOUNTS = { 'system.users': 'pbmRUsers', 'system.roles': 'pbmRRoles' } as const;

export const isAccounts = (name: string): name is keyof typeof STAGED_ACCOUNTS =>
  Object.hasOwn(STAGED_ACCOUNTS, name);

export interface DeferredWrite {
  /** The UUID of the written collection, or its name in `STAGED_ACCOUNTS`. */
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

  /** Defers a write to a user or a role. */
  addAccount(write: RawDocument, collection: keyof typeof STAGED_ACCOUNTS): void {
    this.documents.set(collection, new Set());
    this.#current.push({ uuid: collection, write });
  }

  /** Ends a top-level entry, and returns the deferred writes that take effect with it. */
  end(entry: RawDocument): readonly DeferredWrite[] {
    return this.transactions.add(entry, this.#current.splice(0));
  }
}
