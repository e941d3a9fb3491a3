/** Decides whether the copies fit on the disks of the members that get them: before the first write, and while they grow. */
import type { MongoClient } from 'mongodb';
import { type Bytes, formatBytes } from '../../../../base/units.ts';
import { databaseOf } from '../../../../model/kinds/restoreNames.ts';
import {
  COPY_RESERVE,
  type CopySize,
  disksOf,
  JOURNAL_FILE,
  type MemberSpace,
  totalSize,
} from '../../../../protocol/copySpace.ts';
import { sizeOfCollection } from '../../../core/database/replicaSetSpace.ts';
import type { Chunks, Part } from './routing.ts';

export type Measured = Omit<Part, 'chunks'> & { readonly chunks?: Pick<Chunks, 'key'> | undefined };

/** A replica set that gets copies. */
interface Destination {
  /** Some of its members. Empty for the replica set of the job's own member. */
  readonly seeds: readonly string[];
  readonly size: CopySize;
}

export interface Measuring {
  readonly scratch: MongoClient;
  readonly live: MongoClient;
  readonly isCluster: boolean;
  /** The new name is the old one, and may be in use. */
  readonly replaces: boolean;
  /** Counts as progress of the job. */
  readonly advance: () => void;
}

/** By the name of each shard. An unsharded replica set has the empty name. */
export async function readSeeds(
  live: MongoClient,
  isCluster: boolean,
): Promise<ReadonlyMap<string, readonly string[]>> {
  if (!isCluster) return new Map([['', []]]);
  const shards = await live.db('config').collection<{ _id: string; host: string }>('shards').find().toArray();
  return new Map(shards.map(({ _id, host }) => [_id, host.slice(host.indexOf('/') + 1).split(',')]));
}

/**
 * The share of a copy that each shard gets at first. A hashed shard key spreads it, and anything else goes to the database's primary
 * shard. A share of 0 means that the shard may get data, from the balancer or because the database does not exist yet.
 */
function sharesOf(
  { chunks }: Measured,
  primary: string | undefined,
  shards: readonly string[],
): [string, number][] {
  if (chunks && [...chunks.key.values()][0] === 'hashed')
    return shards.map((shard) => [shard, 1 / shards.length]);
  if (chunks || primary === undefined) return shards.map((shard) => [shard, Number(shard === primary)]);
  return [[primary, 1]];
}

/**
 * How often the documents are written. Buckets that cannot be renamed are copied again. A swap also moves the replaced ones,
 * which are assumed to be as large.
 */
function writesOf({ original }: Measured, { isCluster, replaces }: Measuring): number {
  if (original.type !== 'timeseries') return 1;
  if (replaces) return 3;
  return isCluster ? 2 : 1;
}

/** Measures the recovered collections. The result has the keys of `readSeeds`. */
export async function destinationsOf(
  measuring: Measuring,
  parts: readonly Measured[],
): Promise<ReadonlyMap<string, Destination>> {
  const { scratch, live, isCluster, advance } = measuring;
  const seeds = await readSeeds(live, isCluster);
  const databases = live.db('config').collection<{ _id: string; primary: string }>('databases');
  const destinations = new Map<string, Destination>();
  for (const [database, inDatabase] of Map.groupBy(parts, ({ to }) => databaseOf(to))) {
    const primary = isCluster ? (await databases.findOne({ _id: database }))?.primary : '';
    for (const part of inDatabase) {
      const { from, original } = part;
      const size = sizeOfCollection(
        await scratch.db(databaseOf(from)).command({ collStats: original.stored.name }),
      );
      for (const [shard, share] of sharesOf(part, primary, [...seeds.keys()])) {
        const earlier = destinations.get(shard)?.size ?? totalSize([]);
        const added = totalSize([size], writesOf(part, measuring) * share);
        destinations.set(shard, { seeds: seeds.get(shard) ?? [], size: totalSize([earlier, added]) });
      }
      advance();
    }
  }
  return destinations;
}

/** What a member may still write for the `written` bytes: their dirty pages in the collection and the oplog, and a journal file. */
const pendingBytes = ({ dirtyBytes }: MemberSpace, written: Bytes): Bytes =>
  Math.min(dirtyBytes, 2 * written) + Math.min(JOURNAL_FILE, written);

/** Describes a disk that would have less than `reserve` if the copy ended now; null if there is none. */
export function crampedDisk(
  members: readonly MemberSpace[],
  written: Bytes,
  reserve: Bytes = COPY_RESERVE,
): string | null {
  const cramped = disksOf(members.map((member) => ({ member }))).find(({ users, freeBytes }) => {
    const pending = users.reduce((sum, { member }) => sum + pendingBytes(member, written), 0);
    return freeBytes - pending < reserve;
  });
  return cramped === undefined ? null : `${cramped.name} has only ${formatBytes(cramped.freeBytes)} free`;
}
