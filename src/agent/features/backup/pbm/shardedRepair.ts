/** After PBM has restored a sharded cluster: removes the documents and the metadata that no shard owns. */

import type { Binary, Document, MongoClient } from 'mongodb';
import { type ChunkRange, chunkRanges, rangeQuery, shardKeyIndex } from '../../../../collections/chunks.ts';
import { rawDocuments } from '../../../../collections/cursor.ts';
import { splitNamespace } from '../../../../collections/namespace.ts';
import type { Fields } from '../../../../collections/rawDocument.ts';
import { LOCAL, MAJORITY, WHOLE_DEFINITIONS } from '../../../../driver/command.ts';
import type { PbmAccess } from './context.ts';

const SESSIONS = 'config.system.sessions';
const BATCH = 1_000;

async function deleteRange(
  shard: MongoClient,
  namespace: string,
  index: Fields,
  range: ChunkRange,
): Promise<void> {
  const [db, name] = splitNamespace(namespace);
  const find = {
    find: name,
    ...rangeQuery(index, range),
    projection: { _id: 1 },
    limit: BATCH,
    batchSize: BATCH,
  };
  for (;;) {
    const ids = (await rawDocuments(shard.db(db), find)).map((document) => document.fields().get('_id'));
    if (ids.length === 0) return;
    const filter: Document = { _id: { $in: ids } };
    const { deletedCount } = await shard.db(db).collection(name).deleteMany(filter, MAJORITY);
    if (deletedCount === 0) throw new Error(`cannot delete the orphaned documents of ${namespace}`);
  }
}

/** A donor keeps a migrated chunk for 15 minutes. PBM restores those documents, but not the task that deletes them. */
async function deleteOrphans(
  config: MongoClient,
  shard: MongoClient,
  name: string,
  includes: (namespace: string) => boolean,
): Promise<void> {
  for (const entry of await rawDocuments(config.db('config'), { find: 'collections', ...LOCAL })) {
    const collection = entry.fields();
    const namespace = String(collection.get('_id'));
    if (namespace === SESSIONS || !includes(namespace)) continue;
    const [db, stored] = splitNamespace(namespace);
    const index = await shardKeyIndex(
      shard.db(db),
      { name: stored, access: {} },
      collection.get('key') as Fields,
    );
    if (index === undefined) continue;
    for (const range of await chunkRanges(config, collection.get('uuid'), (owner) => owner !== name))
      await deleteRange(shard, namespace, index, range);
  }
}

const sessionsUuid = async (client: MongoClient): Promise<string | undefined> => {
  const [found] = await client
    .db('config')
    .listCollections({ name: 'system.sessions' }, WHOLE_DEFINITIONS)
    .toArray();
  return found?.info?.uuid?.toString('hex');
};

/** Older PBM releases restore the source's entry for the sessions collection, which no shard has. The config servers create it again. */
async function resetSessions(
  { withPrimary }: PbmAccess,
  config: MongoClient,
  shards: readonly string[],
): Promise<void> {
  const collections = config.db('config').collection<{ _id: string; uuid?: Binary }>('collections');
  const entry = await collections.findOne({ _id: SESSIONS }, LOCAL);
  if (entry === null) return;
  const uuids = await Promise.all(shards.map((shard) => withPrimary(shard, sessionsUuid)));
  const recorded = entry.uuid?.toString('hex') ?? '';
  if (uuids.includes(recorded) && uuids.every((uuid) => (uuid ?? recorded) === recorded)) return;
  // The entry goes last, so that a repetition finds it, and the config servers do not create the collection meanwhile.
  for (const shard of shards)
    await withPrimary(shard, (client) => client.db('config').dropCollection('system.sessions', MAJORITY));
  const chunks = config.db('config').collection('chunks');
  await chunks.deleteMany({ uuid: entry.uuid ?? null }, MAJORITY);
  await collections.deleteOne({ _id: SESSIONS }, MAJORITY);
  const flush = (client: MongoClient): Promise<unknown> =>
    client.db('admin').command({ flushRouterConfig: SESSIONS });
  await Promise.all([flush(config), ...shards.map((shard) => withPrimary(shard, flush))]);
}

/** Idempotent. `includes` is absent for a full restore. */
export function repairShards(
  access: PbmAccess,
  configServers: string,
  shards: readonly string[],
  includes?: (namespace: string) => boolean,
): Promise<void> {
  return access.withPrimary(configServers, async (config) => {
    if (includes === undefined) await resetSessions(access, config, shards);
    for (const name of shards)
      await access.withPrimary(name, (shard) => deleteOrphans(config, shard, name, includes ?? (() => true)));
  });
}
