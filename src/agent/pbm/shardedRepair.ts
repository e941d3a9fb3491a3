/** After PBM has restored a sharded cluster: removes the documents and the metadata that no shard owns. */
import { type Document, MaxKey, MinKey, type MongoClient } from 'mongodb';
import { splitNamespace } from '../../backup/oplog/operation.ts';
import { type Fields, RawDocument } from '../../backup/oplog/rawDocument.ts';
import type { PbmAccess } from './access.ts';

const SESSIONS = 'config.system.sessions';
const MAJORITY = { writeConcern: { w: 'majority' } } as const;
const LOCAL = { readConcern: { level: 'local' } } as const;
const BATCH = 1_000;

/** Shard key values keep their types and the order of their fields. */
const fieldsOf = (raw: unknown): Fields => new RawDocument(Buffer.from(raw as Uint8Array)).fields();

interface Range {
  readonly min: Fields;
  readonly max: Fields;
}

/** The ranges of a collection that other shards own. Adjacent chunks are joined. */
async function foreignRanges(config: MongoClient, uuid: unknown, shard: string): Promise<readonly Range[]> {
  const ranges: Range[] = [];
  let adjacent = false;
  const chunks = config.db('config').collection('chunks');
  for await (const raw of chunks.find({ uuid }, { ...LOCAL, raw: true, sort: { min: 1 } })) {
    const chunk = fieldsOf(raw);
    const foreign = chunk.get('shard') !== shard;
    const min = (adjacent && foreign ? ranges.pop()?.min : chunk.get('min')) as Fields;
    if (foreign) ranges.push({ min, max: chunk.get('max') as Fields });
    adjacent = foreign;
  }
  return ranges;
}

/** An index that begins with the shard key, and has every document in the order of the chunks. */
async function shardKeyIndex(
  shard: MongoClient,
  namespace: string,
  key: Fields,
): Promise<Fields | undefined> {
  const [db, name] = splitNamespace(namespace);
  if (!(await shard.db(db).listCollections({ name }, { nameOnly: true }).hasNext())) return undefined;
  const reply = await shard.db(db).command({ listIndexes: name }, { fieldsAsRaw: { firstBatch: true } });
  return (reply['cursor'].firstBatch as readonly unknown[]).map(fieldsOf).find((index) => {
    const fields = [...(index.get('key') as Fields)];
    const restricted = ['partialFilterExpression', 'sparse', 'collation', 'hidden'].some((option) =>
      index.get(option),
    );
    return (
      !restricted &&
      [...key].every(
        ([field, kind], i) => fields[i]?.[0] === field && String(fields[i]?.[1]) === String(kind),
      )
    );
  });
}

async function deleteRange(
  shard: MongoClient,
  namespace: string,
  index: Fields,
  { min, max }: Range,
): Promise<void> {
  const [db, name] = splitNamespace(namespace);
  const bound = (values: Fields): Fields =>
    new Map(
      [...(index.get('key') as Fields)].map(([field, order]) => [
        field,
        values.has(field) ? values.get(field) : Number(order) < 0 ? new MaxKey() : new MinKey(),
      ]),
    );
  // The last chunk includes its upper bound.
  const isLast = [...max.values()].every((value) => value instanceof MaxKey);
  const find = {
    find: name,
    hint: index.get('name'),
    min: bound(min),
    ...(!isLast && { max: bound(max) }),
    collation: { locale: 'simple' },
    projection: { _id: 1 },
    limit: BATCH,
    batchSize: BATCH,
    singleBatch: true,
  };
  for (;;) {
    const reply = await shard.db(db).command(find, { fieldsAsRaw: { firstBatch: true } });
    const ids = (reply['cursor'].firstBatch as readonly unknown[]).map((raw) => fieldsOf(raw).get('_id'));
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
  const collections = await config
    .db('config')
    .collection('collections')
    .find({}, { ...LOCAL, raw: true })
    .toArray();
  for (const collection of collections.map(fieldsOf)) {
    const namespace = String(collection.get('_id'));
    if (namespace === SESSIONS || !includes(namespace)) continue;
    const index = await shardKeyIndex(shard, namespace, collection.get('key') as Fields);
    if (index === undefined) continue;
    for (const range of await foreignRanges(config, collection.get('uuid'), name))
      await deleteRange(shard, namespace, index, range);
  }
}

const sessionsUuid = async (client: MongoClient): Promise<string | undefined> => {
  const [found] = await client
    .db('config')
    .listCollections({ name: 'system.sessions' }, { nameOnly: false })
    .toArray();
  return found?.info?.uuid?.toString('hex');
};

/** Older PBM releases restore the source's entry for the sessions collection, which no shard has. The config servers create it again. */
async function resetSessions(
  { withPrimary }: PbmAccess,
  config: MongoClient,
  shards: readonly string[],
): Promise<void> {
  const collections = config.db('config').collection<{ _id: string; uuid: Document }>('collections');
  const entry = await collections.findOne({ _id: SESSIONS }, LOCAL);
  if (entry === null) return;
  const uuids = await Promise.all(shards.map((shard) => withPrimary(shard, sessionsUuid)));
  const recorded = entry.uuid['toString']('hex');
  if (uuids.includes(recorded) && uuids.every((uuid) => (uuid ?? recorded) === recorded)) return;
  // The entry goes last, so that a repetition finds it, and the config servers do not create the collection meanwhile.
  for (const shard of shards)
    await withPrimary(shard, (client) => client.db('config').dropCollection('system.sessions', MAJORITY));
  await config.db('config').collection('chunks').deleteMany({ uuid: entry.uuid }, MAJORITY);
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
