/** Compares a sample of the replayed oplog with the restored data of one replica set. */

import type { MongoClient } from 'mongodb';
import { formatMoment } from '../../base/units.ts';
import { publicName, type Stored, storedAs } from '../../collections/collectionKind.ts';
import { rawDocuments } from '../../collections/cursor.ts';
import { idFrom, isQueryable } from '../../collections/ids.ts';
import { timeOf } from '../../collections/oplog/timestamp.ts';
import { RawDocument } from '../../collections/rawDocument.ts';
import { timeLimit, WHOLE_DEFINITIONS } from '../../driver/command.ts';
import { inBatches } from '../storage/files.ts';
import { type OplogSample, type SampledDocument, sameValue } from './sample.ts';

export interface CollectionName {
  readonly db: string;
  readonly name: string;
}

const DIFFERENCES = {
  missing: 'is missing',
  notDeleted: 'was deleted in the source, but exists',
  changed: 'has other values than in the source',
} as const;

interface Checked extends CollectionName, Stored {
  /** MongoDB removes documents from the collection by itself. */
  readonly deletesItself: boolean;
}

async function differenceOf(
  client: MongoClient,
  { db, name, access, deletesItself }: Checked,
  { id, fields }: SampledDocument,
): Promise<keyof typeof DIFFERENCES | null> {
  if (!isQueryable(idFrom(id))) return null;
  const filter = { _id: { $eq: RawDocument.decode(id) } };
  const [found] = await rawDocuments(client.db(db), { find: name, ...access, filter, limit: 1 });
  if (found === undefined) return fields === null || deletesItself ? null : 'missing';
  // A collation or another numeric type made the filter match a successor of the document.
  if (!sameValue(found.rawField('_id')!, id)) return null;
  if (fields === null) return 'notDeleted';
  return fields.matches(found) ? null : 'changed';
}

/** Null if no collection of this name stores documents. The oplog of a time series collection is about its buckets. */
async function inspect(client: MongoClient, { db, name }: CollectionName): Promise<Checked | null> {
  const [info] = await client
    .db(db)
    .listCollections({ name }, { ...WHOLE_DEFINITIONS, ...timeLimit() })
    .toArray();
  if (!info?.info?.uuid) return null;
  const indexes = await client.db(db).collection(name).listIndexes(timeLimit()).toArray();
  const deletesItself =
    Boolean(info.options?.['capped']) ||
    [info.options, ...indexes].some((options) => options?.expireAfterSeconds !== undefined);
  return { db, ...storedAs(info), deletesItself };
}

/** Whether this shard has deleted orphaned documents since it started. */
async function hasDeletedRanges(client: MongoClient): Promise<boolean> {
  const { shardingStatistics: counts } = await client.db('admin').command({ serverStatus: 1 }, timeLimit());
  return Number(counts?.countDocsDeletedByRangeDeleter ?? counts?.countDocsDeletedOnDonor) > 0;
}

/**
 * Describes the differences, without values, which may be private; null if there are none. `names` has the restored
 * collections by their UUID in the source. Clients must not have written since the replay.
 */
export async function checkSample(
  client: MongoClient,
  sample: OplogSample,
  names: ReadonlyMap<string, CollectionName>,
): Promise<string | null> {
  const found: { readonly ts: bigint; readonly namespace: string; readonly difference: string }[] = [];
  for (const [uuid, documents] of Map.groupBy(sample.documents, (document) => document.uuid)) {
    const name = names.get(uuid);
    const collection = name && (await inspect(client, name));
    if (!collection) continue;
    const namespace = `${collection.db}.${publicName(collection.name)}`;
    const compare = async (document: SampledDocument): Promise<void> => {
      const difference = await differenceOf(client, collection, document);
      if (difference === null) return;
      if (difference === 'missing' && sample.migrated.has(uuid) && (await hasDeletedRanges(client))) return;
      found.push({ ts: document.ts, namespace, difference: DIFFERENCES[difference] });
    };
    await inBatches(documents, compare);
  }
  const [first] = found.sort((a, b) => Number(a.ts - b.ts));
  if (first === undefined) return null;
  const namespaces = new Set(found.map(({ namespace }) => namespace));
  const others = namespaces.size > 1 ? `, and ${namespaces.size} collections differ in all` : '';
  return `a document of ${first.namespace} that was last written at ${formatMoment(timeOf(first.ts))} ${first.difference}${others}`;
}
