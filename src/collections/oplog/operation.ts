/** The parts of an oplog entry that describe what it changes. */
import { splitNamespace } from '../namespace.ts';
import type { RawDocument } from '../rawDocument.ts';

export interface Operation {
  readonly entry: RawDocument;
  readonly op: string;
  /** Empty for a write to a document. */
  readonly command: string;
  readonly db: string;
  /** For a rename, the old name. */
  readonly collection: string;
}

export function operationOf(entry: RawDocument): Operation {
  const op = entry.text('op');
  const [db, collection] = splitNamespace(entry.text('ns'));
  if (op !== 'c') return { entry, op, command: '', db, collection };
  const body = entry.document('o');
  const [command = '?'] = body.names;
  const target = body.text(command);
  return {
    entry,
    op,
    command,
    db,
    collection: command === 'renameCollection' ? splitNamespace(target)[1] : target,
  };
}

/** The operations inside a batch or a transaction, or else the entry itself. */
export const operationsOf = (entry: RawDocument): readonly RawDocument[] =>
  entry.text('op') === 'c' && operationOf(entry).command === 'applyOps'
    ? entry.document('o').documents('applyOps').flatMap(operationsOf)
    : [entry];

export const INDEX_COMMANDS: ReadonlySet<string> = new Set([
  'createIndexes',
  'startIndexBuild',
  'commitIndexBuild',
  'abortIndexBuild',
  'dropIndexes',
]);

/** Commands that change no document, name, option or index that a client sees. Each reader of the oplog decides on any other command. */
export const INTERNAL_COMMANDS: ReadonlySet<string> = new Set([
  'dbCheck',
  'dropIdent',
  'initReplicatedFastCount',
  'setMultikeyMetadata',
  // From MongoDB 8.3 and 9.0, these update a shard's copy of the routing table.
  'createDatabaseMetadata',
  'dropDatabaseMetadata',
  'invalidateAllCollectionMetadata',
  'invalidateAllDatabaseMetadata',
  'invalidateCollectionMetadata',
  'setAllowChunkOperations',
  'updateCollectionMetadata',
]);

/** A change of the FCV to or from 9.0 converts each time series collection with this command. The UUID and the buckets stay. */
export const CONVERT_TIME_SERIES = 'upgradeDowngradeViewlessTimeseries';

/** How a client has sent a write. `isBatch` says that the entry is an `applyOps`. */
export function sourceOf(hasTxnNumber: boolean, isBatch: boolean): 'plain' | 'retryable' | 'transaction' {
  if (!hasTxnNumber) return 'plain';
  return isBatch ? 'transaction' : 'retryable';
}
