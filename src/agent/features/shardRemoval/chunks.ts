/** The chunks on the shards that leave, and why the balancer may not move them. MongoDB's own reply names no cause. */

import type { Document, MongoClient } from 'mongodb';
import { rawDocuments } from '../../../collections/cursor.ts';
import type { Fields } from '../../../collections/rawDocument.ts';
import { timeLimit } from '../../../driver/command.ts';
import { type DrainFacts, MAX_LISTED } from '../../../protocol/shardRemoval.ts';
import { type ClusterReader, readConfig } from '../../core/database/clusterReader.ts';

/** The documents of `config.collections` with chunks on the shard, with the added fields `chunks` and `jumbo`. */
export async function collectionsOn(router: MongoClient, shard: string): Promise<Document[]> {
  const pipeline = [
    { $match: { shard } },
    { $group: { _id: '$uuid', chunks: { $sum: 1 }, jumbo: { $max: '$jumbo' } } },
  ];
  const groups = await router.db('config').collection('chunks').aggregate(pipeline, timeLimit()).toArray();
  const counts = new Map(groups.map(({ _id, ...count }) => [String(_id), count]));
  const found = await readConfig(router, 'collections', { uuid: { $in: groups.map(({ _id }) => _id) } });
  return found.map((collection) => ({ ...collection, ...counts.get(String(collection['uuid'])) }));
}

export async function strandedZones(
  router: MongoClient,
  leaving: readonly Document[],
  staying: readonly Document[],
): Promise<readonly string[]> {
  const zonesOf = (shards: readonly Document[]): string[] => shards.flatMap(({ tags = [] }) => tags);
  const tag = { $in: zonesOf(leaving), $nin: zonesOf(staying) };
  return (await router.db('config').collection('tags').distinct('tag', { tag }, timeLimit())).slice(
    0,
    MAX_LISTED,
  );
}

/** The balancer splits a large chunk as it moves it, so the number of chunks does not show progress. */
export async function chunkBytes(
  router: MongoClient,
  shards: readonly string[],
): Promise<Pick<DrainFacts, 'chunkBytes'>> {
  const pipeline = [
    { $shardedDataDistribution: {} },
    { $unwind: '$shards' },
    { $match: { 'shards.shardName': { $in: shards } } },
    { $group: { _id: null, bytes: { $sum: '$shards.ownedSizeBytes' } } },
  ];
  const [total] = await router.db('admin').aggregate(pipeline, timeLimit()).toArray();
  return { chunkBytes: Number(total?.['bytes'] ?? 0) };
}

/** The log has no index, so only its end is read. */
const LOG_ENTRIES = 1_000;

export async function lastMigration(
  router: MongoClient,
  shards: readonly string[],
): Promise<Pick<DrainFacts, 'lastMigrationAt'>> {
  const projection = { what: 1, time: 1, 'details.from': 1 };
  const log = await readConfig(
    router,
    'changelog',
    {},
    { sort: { $natural: -1 }, limit: LOG_ENTRIES, projection },
  );
  const last = log.find(({ what, details }) => what === 'moveChunk.commit' && shards.includes(details?.from));
  return last === undefined ? {} : { lastMigrationAt: Number(last['time']) };
}

export async function blockingOrphans(
  cluster: ClusterReader,
  shards: readonly string[],
  staying: readonly Document[],
): Promise<Pick<DrainFacts, 'orphans'>> {
  for (const shard of staying) {
    const primary = await cluster.primaryOf(shard);
    const filter = { pending: { $exists: false }, whenToClean: 'delayed' };
    const find = { find: 'rangeDeletions', filter, limit: MAX_LISTED, readConcern: { level: 'majority' } };
    for (const document of await rawDocuments(primary.db('config'), find)) {
      const task = document.fields();
      const range = task.get('range') as Fields;
      const overlap = {
        uuid: task.get('collectionUuid'),
        shard: { $in: shards },
        min: { $lt: range.get('max') },
        max: { $gt: range.get('min') },
      };
      if ((await readConfig(cluster.router, 'chunks', overlap, { limit: 1 })).length === 0) continue;
      const reply = await primary
        .db('admin')
        .command({ getParameter: 1, orphanCleanupDelaySecs: 1 }, timeLimit());
      const delaySeconds = Number(reply['orphanCleanupDelaySecs']);
      return { orphans: { shard: shard['_id'], collection: String(task.get('nss')), delaySeconds } };
    }
  }
  return {};
}
