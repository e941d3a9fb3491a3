/**
 * Gives recovered data the names and addresses of the cluster that it joins. Until then it must not start with a sharding
 * role, because it would resume its work on the source's servers. Nothing is created, so all members get the same result.
 */

import type { Document, MongoClient } from 'mongodb';
import { DDL_COORDINATORS, SHARD_LIST_CHANGES } from '../../../backup/oplog/breaks.ts';
import { eachDocument, rawDocuments } from '../../../collections/cursor.ts';
import type { Fields } from '../../../collections/rawDocument.ts';
import type { ClusterSeed } from '../../../protocol/recovery.ts';
import { RecoveryFailure } from '../../jobs/context.ts';

/** The source's routers, and commits that the replay has decided. */
const EMPTIED = ['mongos', 'transaction_coordinators'];
/** Logs, the application's values, and the list of shards, which is replaced. */
const NOT_RENAMED =
  /^(shards|changelog|actionlog|tags|settings|clusterParameters|system\.(sessions|preimages)|sampledQueries.*|analyzeShardKey.*)$/;
/** Shard key values, and definitions that an application has written. */
const OPAQUE_FIELD = /^(min|max|range|key|keyPattern|shardKey|validator|pipeline|partialFilterExpression)$/;
const SHARD_FIELD = /shard|^(primary|from|to|process)$/i;
const BATCH = 1_000;

type Names = ReadonlyMap<string, string>;
type Coordinator = { readonly _id: { readonly operationType: string } };

/** The value of a field with the shards' new names, or the same value if it has none. */
export function withShardNames(value: unknown, names: Names, field = ''): unknown {
  if (typeof value === 'string') return (SHARD_FIELD.test(field) && names.get(value)) || value;
  if (OPAQUE_FIELD.test(field) || !(value instanceof Map || Array.isArray(value))) return value;
  const before = [...value.entries()];
  const after = before.map(
    ([name, item]) => [name, withShardNames(item, names, typeof name === 'string' ? name : field)] as const,
  );
  if (after.every(([, item], i) => item === before[i]?.[1])) return value;
  return value instanceof Map ? new Map(after) : after.map(([, item]) => item);
}

async function write(client: MongoClient, command: Document): Promise<void> {
  const { writeErrors } = await client.db('config').command({ ...command, bypassDocumentValidation: true });
  if (writeErrors) throw new RecoveryFailure('source', `cannot rename the shards: ${writeErrors[0].errmsg}`);
}

/** Covers the routing table, and the records from which migrations, range deletions and DDL commands resume. */
async function renameShards(client: MongoClient, collection: string, names: Names): Promise<void> {
  const updates: Document[] = [];
  for await (const raw of eachDocument(client.db('config'), { find: collection })) {
    const document = raw.fields();
    const renamed = [...(withShardNames(document, names) as Fields)];
    const $set = new Map(renamed.filter(([field, value]) => value !== document.get(field)));
    if ($set.size > 0) updates.push({ q: { _id: document.get('_id') }, u: { $set } });
    if (updates.length === BATCH) await write(client, { update: collection, updates: updates.splice(0) });
  }
  if (updates.length > 0) await write(client, { update: collection, updates });
}

async function replaceShardList(client: MongoClient, { shards }: ClusterSeed): Promise<void> {
  for await (const { _id } of client.db('config').collection<Coordinator>(DDL_COORDINATORS).find()) {
    const change = SHARD_LIST_CHANGES.get(_id.operationType);
    if (change !== undefined)
      throw new RecoveryFailure('source', `at that time ${change}; choose another time or backup`);
  }
  const listed = (await rawDocuments(client.db('config'), { find: 'shards' })).map((shard) => shard.fields());
  const documents = listed.flatMap((document) => {
    const shard = shards.find(({ from }) => from === document.get('_id'));
    // A shard updates its address only from a later version of its config, and the source's may have been forced higher.
    // Whether a shard drains follows from the spec of the cluster that gets the data.
    const kept = [...document].filter(([field]) => field !== 'replSetConfigVersion' && field !== 'draining');
    return shard === undefined ? [] : [new Map([...kept, ['_id', shard.name], ['host', shard.address]])];
  });
  if (documents.length !== listed.length || documents.length !== shards.length)
    throw new RecoveryFailure(
      'source',
      `at that time the cluster had the shards ${listed.map((document) => document.get('_id')).join(', ')}, and the snapshot has ${shards.map(({ from }) => from).join(', ')}`,
    );
  await client.db('config').collection('shards').deleteMany({});
  await write(client, { insert: 'shards', documents });
}

/** `source` is the name of this replica set in the snapshot. */
export async function joinCluster(client: MongoClient, cluster: ClusterSeed, source: string): Promise<void> {
  const shard = cluster.shards.find(({ from }) => from === source);
  const versions = client.db('admin').collection<{ _id: string }>('system.version');
  const identity = {
    configsvrConnectionString: cluster.configServers,
    ...(shard && { shardName: shard.name }),
  };
  // Config servers have one from MongoDB 7.0 on.
  const { matchedCount } = await versions.updateOne(
    { _id: 'shardIdentity', ...(shard && { shardName: source }) },
    { $set: identity },
  );
  if (shard === undefined) await replaceShardList(client, cluster);
  else if (matchedCount === 0)
    throw new RecoveryFailure('source', `the files are not those of shard ${source}`);
  await versions.deleteOne({ _id: 'minOpTimeRecovery' });
  const config = client.db('config');
  const names = new Map(cluster.shards.flatMap(({ from, name }) => (from === name ? [] : [[from, name]])));
  for (const { name } of await config.listCollections({ type: 'collection' }, { nameOnly: true }).toArray()) {
    if (name.startsWith('cache.')) await config.dropCollection(name);
    else if (EMPTIED.includes(name)) await config.collection(name).deleteMany({});
    else if (names.size > 0 && !NOT_RENAMED.test(name)) await renameShards(client, name, names);
  }
}
