/** Finds the shards that owned the documents of the selected collections at the target time, in the config servers' data. */
import type { MongoClient, UUID } from 'mongodb';
import { type ChunkRange, chunkRanges } from '../../../../collections/chunks.ts';
import { publicNamespace } from '../../../../collections/collectionKind.ts';
import { eachDocument } from '../../../../collections/cursor.ts';
import type { Fields } from '../../../../collections/rawDocument.ts';
import { databaseOf, isWholeDatabase } from '../../../../model/kinds/restoreNames.ts';
import type { RecoverySource } from '../../../../protocol/recovery.ts';
import { permanentFailure } from './live.ts';
import { isSelected, type Original } from './selection.ts';

/** The documents of a sharded collection that one shard owns. */
export interface Chunks {
  readonly uuid: UUID;
  /** For a time series collection, the key of its buckets. */
  readonly key: Fields;
  readonly unique: boolean;
  readonly ranges: readonly ChunkRange[];
  /** The number of shards that have chunks of the collection. */
  readonly shards: number;
}

/** The documents of a collection that one replica set has. */
export interface Part {
  readonly from: string;
  readonly to: string;
  readonly original: Original;
  /** Absent if the replica set has all documents. */
  readonly chunks?: Chunks;
}

/** The collections and chunks that are copied from one replica set. */
export interface Share {
  readonly source: RecoverySource;
  /** The names and patterns whose database has its catalog here. */
  readonly selected: readonly string[];
  /** The collections in `config.collections`, with what this shard has: some chunks, all documents, or none. */
  readonly tracked: ReadonlyMap<string, Chunks | 'all' | 'none'>;
}

async function trackedEntries(config: MongoClient, from: readonly string[]): Promise<Map<string, Fields>> {
  const entries = new Map<string, Fields>();
  for (const db of new Set(from.map(databaseOf))) {
    // The slash is the character after the dot.
    const find = { find: 'collections', filter: { _id: { $gt: `${db}.`, $lt: `${db}/` } } };
    for await (const entry of eachDocument(config.db('config'), find)) {
      const namespace = publicNamespace(entry.text('_id'));
      if (isSelected(from, namespace)) entries.set(namespace, entry.fields());
    }
  }
  return entries;
}

async function primaryShard(
  config: MongoClient,
  db: string,
  shards: readonly RecoverySource[],
): Promise<string> {
  const databases = config.db('config').collection<{ _id: string; primary: string }>('databases');
  const entry = await databases.findOne({ _id: db });
  if (entry === null) throw permanentFailure(`database ${db} did not exist at that time`);
  if (!shards.some(({ replicaSet }) => replicaSet === entry.primary)) throw missingShard(db);
  return entry.primary;
}

const missingShard = (name: string): Error =>
  permanentFailure(`at that time, ${name} was on a shard that the snapshot lacks; choose a later snapshot`);

/** Omits the shards that have nothing to copy. Primary shards come first, so that a wrong name fails the job early. */
export async function readShares(
  config: MongoClient,
  from: readonly string[],
  shards: readonly RecoverySource[],
): Promise<readonly Share[]> {
  const entries = await trackedEntries(config, from);
  const shares = shards.map((source) => ({
    source,
    selected: [] as string[],
    tracked: new Map<string, Chunks | 'all' | 'none'>(),
  }));
  for (const name of from.filter((each) => isWholeDatabase(each) || !entries.has(each))) {
    const primary = await primaryShard(config, databaseOf(name), shards);
    shares.find(({ source }) => source.replicaSet === primary)?.selected.push(name);
  }
  for (const [namespace, entry] of entries) {
    const uuid = entry.get('uuid') as UUID;
    const owners: unknown[] = await config.db('config').collection('chunks').distinct('shard', { uuid });
    const known = shards.filter(({ replicaSet }) => owners.includes(replicaSet));
    if (known.length === 0 || known.length < owners.length) throw missingShard(namespace);
    const sharding = { uuid, key: entry.get('key') as Fields, unique: entry.get('unique') === true };
    for (const { source, tracked } of shares) {
      if (!known.includes(source)) tracked.set(namespace, 'none');
      else if (entry.get('unsplittable') === true) tracked.set(namespace, 'all');
      else {
        const ranges = await chunkRanges(config, uuid, (shard) => shard === source.replicaSet);
        tracked.set(namespace, { ...sharding, ranges, shards: known.length });
      }
    }
  }
  return shares
    .filter((share) => namespacesOf(share).length > 0)
    .sort((a, b) => b.selected.length - a.selected.length);
}

export const ownedBy = ({ tracked }: Share): readonly string[] =>
  [...tracked].flatMap(([namespace, part]) => (part === 'none' ? [] : namespace));

/** The namespaces that must be recovered for a share. */
export const namespacesOf = (share: Share): readonly string[] => [
  ...share.selected,
  ...ownedBy(share).filter((namespace) => !isSelected(share.selected, namespace)),
];
