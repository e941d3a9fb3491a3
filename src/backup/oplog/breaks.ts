/** The oplog entries that no restore can cross. */
import { splitNamespace } from '../../collections/namespace.ts';
import { type Operation, operationOf, operationsOf } from '../../collections/oplog/operation.ts';
import type { RawDocument } from '../../collections/rawDocument.ts';
import { type EndCause, knownEnd, otherEnd } from '../../model/kinds/rangeEnd.ts';
import { EPOCH_STEP } from '../../protocol/dataDirectory.ts';

/** The collection of `config` from which DDL commands resume. */
export const DDL_COORDINATORS = 'system.sharding_ddl_coordinators';
/** MongoDB 8.3 resumes these commands too. A copy would then connect to a shard of its source. */
export const SHARD_LIST_CHANGES: ReadonlyMap<string, string> = new Map([
  ['addShard', 'a shard was being added'],
  ['removeShardCommit', 'a shard was being removed'],
]);

/** The first result of `reasonOf` among the operations of an entry. */
export const firstReason = <T>(entry: RawDocument, reasonOf: (operation: Operation) => T | null): T | null =>
  operationsOf(entry)
    .map(operationOf)
    .filter(({ op }) => op !== 'n')
    .map(reasonOf)
    .find(Boolean) ?? null;

interface ClusterChange extends EndCause {
  readonly kind: 'shards' | 'resharding' | 'fcv';
}

/** `clusterChangeOf`, `startsRestore` and `reopensData` find only commands, and writes with one of these in their namespace. */
export const BREAK_HINTS = {
  replicaSet: /^admin\.(system\.version|pbm)/,
  sharded: /^admin\.(system\.version|pbm)|^config\.s|resharding/,
} as const;

export function ownClusterBreak({ entry, op, db, collection }: Operation): ClusterChange | null {
  const resharded = (name: string): ClusterChange => ({
    kind: 'resharding',
    ...otherEnd(`a collection of ${name} was resharded or moved, which no restore can replay`),
  });
  if (db === 'config' && collection === 'shards' && (op === 'i' || op === 'd'))
    return { kind: 'shards', ...knownEnd(op === 'i' ? 'ShardAdded' : 'ShardRemoved') };
  if (db === 'config' && collection === DDL_COORDINATORS && op === 'i') {
    const reason = SHARD_LIST_CHANGES.get(entry.document('o').document('_id').text('operationType'));
    return reason === undefined ? null : { kind: 'shards', ...otherEnd(reason) };
  }
  if (db === 'config' && collection === 'reshardingOperations' && op === 'i')
    return resharded(splitNamespace(entry.document('o').text('ns'))[0]);
  if (db !== 'config' && /^system\.(buckets\.)?resharding\./.test(collection)) return resharded(db);
  return db === 'admin' &&
    collection === 'system.version' &&
    entry.document('o2').text('_id') === 'featureCompatibilityVersion'
    ? { kind: 'fcv', ...knownEnd('FcvChanged') }
    : null;
}

export const clusterChangeOf = (entry: RawDocument): ClusterChange | null =>
  firstReason(entry, ownClusterBreak);

/** Why not even mongod's own recovery can take a sharded cluster across this entry; null if it can. */
export const clusterBreakOf = (entry: RawDocument): string | null => clusterChangeOf(entry)?.reason ?? null;

/** PBM ends an oplog chunk before a restore, so the chunk with this entry also has the loss of the previous data. */
export const startsRestore = (entry: RawDocument): boolean =>
  entry.text('ns') === 'admin.pbmRestores' && entry.text('op') === 'i';

/** Belay deletes PBM's configuration when a database returns to the data that a restore kept. */
export const reopensData = (entry: RawDocument): boolean =>
  entry.text('ns') === 'admin.pbmConfig' && entry.text('op') === 'd';

/** Every restore raises the term to its epoch. */
export const isAnotherHistory = (from: bigint, to: bigint): boolean =>
  to < from || to - from >= EPOCH_STEP / 2;
