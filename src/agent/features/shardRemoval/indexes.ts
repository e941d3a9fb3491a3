/** Compares the indexes of sharded collections between shards, as a chunk migration does before it copies anything. */

import type { Document, MongoClient } from 'mongodb';
import { publicNamespace } from '../../../collections/collectionKind.ts';
import { splitNamespace } from '../../../collections/namespace.ts';
import { NAMESPACE_NOT_FOUND, timeLimit, unless } from '../../../driver/command.ts';
import { type IndexDifference, MAX_LISTED } from '../../../protocol/shardRemoval.ts';
import type { ClusterReader } from '../../core/database/clusterReader.ts';

/** The index specifications of each collection, by namespace. */
type Catalog = ReadonlyMap<string, readonly Document[]>;

/** Options that a migration does not compare. */
const IGNORED_OPTIONS = ['v', 'ns', 'background', 'dropDups', 'textIndexVersion', '2dsphereIndexVersion'];

/** Several collections are read with one command, because a shard can have tens of thousands. */
async function catalogOf(shard: MongoClient, namespaces: ReadonlySet<string>): Promise<Catalog> {
  const [first = ''] = namespaces;
  const [db, name] = splitNamespace(first);
  const scope = namespaces.size === 1 ? shard.db(db).collection(name) : shard.db('admin');
  const pipeline = [{ $listCatalog: {} }, { $project: { ns: 1, specs: '$md.indexes.spec' } }];
  const entries = await unless([NAMESPACE_NOT_FOUND], scope.aggregate(pipeline, timeLimit()).toArray());
  const wanted = ((entries ?? []) as Document[]).filter(({ ns }) => namespaces.has(ns));
  return new Map(wanted.map(({ ns, specs = [] }) => [ns, specs]));
}

/** Equal for two indexes with the same name, key and options. */
function signatureOf(spec: Document): string {
  const options = Object.entries(spec)
    .filter(([option, value]) => !IGNORED_OPTIONS.includes(option) && value !== false)
    .sort(([a], [b]) => a.localeCompare(b));
  return JSON.stringify(options);
}

async function isEmpty(shard: MongoClient, namespace: string): Promise<boolean> {
  const [db, name] = splitNamespace(namespace);
  const options = { projection: { _id: 1 }, ...timeLimit() };
  return (await shard.db(db).collection(name).findOne({}, options)) === null;
}

/** A migration creates the indexes that its recipient lacks only if the collection is empty there. */
async function* missingOn(
  recipient: MongoClient,
  donor: Catalog,
): AsyncGenerator<{ namespace: string; indexes: readonly string[] }> {
  for (const [namespace, specs] of await catalogOf(recipient, new Set(donor.keys()))) {
    const present = specs.map(signatureOf);
    const missing = (donor.get(namespace) ?? []).filter((spec) => !present.includes(signatureOf(spec)));
    if (missing.length > 0 && !(await isEmpty(recipient, namespace)))
      yield { namespace, indexes: missing.map(({ name }) => name) };
  }
}

/** The donor finds a chunk's documents with such an index. A clustered collection has it without listing it. */
function lacksShardKeyIndex({ key, timeseriesFields }: Document, specs: readonly Document[]): boolean {
  const fields = Object.entries(key);
  const isClustered = !specs.some(({ name }) => name === '_id_');
  const covers = (spec: Document): boolean => fields.every(([field, kind]) => spec['key'][field] === kind);
  return timeseriesFields === undefined && !isClustered && !specs.some(covers);
}

interface Comparison {
  readonly missingIndexes: readonly IndexDifference[];
  readonly withoutShardKeyIndex: readonly string[];
}

/** The arguments are documents of `config.collections` and `config.shards`. The collections have chunks on the donor. */
export async function compareIndexes(
  cluster: ClusterReader,
  collections: readonly Document[],
  donor: Document,
  recipients: readonly Document[],
): Promise<Comparison> {
  if (collections.length === 0) return { missingIndexes: [], withoutShardKeyIndex: [] };
  const catalog = await catalogOf(await cluster.primaryOf(donor), new Set(collections.map(({ _id }) => _id)));
  const missingIndexes: IndexDifference[] = [];
  for (const recipient of catalog.size === 0 ? [] : recipients)
    for await (const { namespace, indexes } of missingOn(await cluster.primaryOf(recipient), catalog)) {
      missingIndexes.push({ collection: publicNamespace(namespace), to: recipient['_id'], indexes });
      if (missingIndexes.length >= MAX_LISTED) break;
    }
  const withoutShardKeyIndex = collections
    .filter((collection) => lacksShardKeyIndex(collection, catalog.get(collection['_id']) ?? []))
    .map(({ _id }) => _id)
    .slice(0, MAX_LISTED);
  return { missingIndexes, withoutShardKeyIndex };
}
