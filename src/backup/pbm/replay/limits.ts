/** The oplog entries that PBM cannot replay. */
import { type Bytes, MIB } from '../../../base/units.ts';
import {
  firstReason,
  INDEX_COMMANDS,
  isApplicationDatabase,
  isBuckets,
  isDumped,
  type Operation,
  operationOf,
  ownClusterBreak,
} from '../../oplog/operation.ts';
import type { RawDocument } from '../../rawDocument.ts';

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

/** A shard of MongoDB 8.3 writes these when it gains or loses a database. */
const SHARD_COMMANDS: ReadonlySet<string> = new Set(['createDatabaseMetadata', 'dropDatabaseMetadata']);

/** The largest oplog entry that PBM reads. */
export const MAX_PBM_ENTRY: Bytes = 16 * MIB;
/** Leaves room for the fields of a transaction around a write. */
export const MAX_PBM_WRITE: Bytes = MAX_PBM_ENTRY - 2_048;

/** MongoDB 9.0 keeps a time series collection without `system.buckets.*`, by which the corrections recognise one. */
export const viewlessSeriesReason = (db: string, name: string, options: RawDocument): string | null =>
  options.has('timeseries') && !isBuckets(name)
    ? `${db}.${name} is a time series collection in the format of MongoDB 9.0, which Belay restores only from a whole snapshot`
    : null;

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
  if (replayer === 'mongod' && (db === 'config' || SHARD_COMMANDS.has(command))) return null;
  const deferrable = op !== 'c' && isApplicationDatabase(db) && isDumped(collection);
  if (replayer === 'pbm' && entry.bytes.length > MAX_PBM_WRITE && !deferrable)
    return `an operation on ${db}.${collection} is too large for PBM`;
  if (replayer === 'pbm' && changesSafeContent(op, entry))
    return `${db}.${collection} had a write with Queryable Encryption, which PBM cannot replay; use snapshots with a recoveryWindow`;
  if (replayer === 'pbm' && command === 'create')
    return viewlessSeriesReason(db, collection, entry.document('o'));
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
