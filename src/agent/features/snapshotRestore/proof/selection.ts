/** Chooses the collections that a proof restores, and reads them back. */

import type { MongoClient } from 'mongodb';
import { hash } from '../../../../base/rng.ts';
import { type Bytes, formatCount, KIB, MIB } from '../../../../base/units.ts';
import { publicNamespace } from '../../../../collections/collectionKind.ts';
import { isApplicationDatabase, splitNamespace } from '../../../../collections/namespace.ts';
import { WHOLE_DEFINITIONS } from '../../../../driver/command.ts';
import { BACKUP_UNUSABLE } from '../../../../protocol/restoreCause.ts';
import { RecoveryFailure } from '../../../jobs/context.ts';
import type { Survey } from '../partial/survey.ts';
import { type Contents, sizeOf } from '../snapshotFiles.ts';

/** With its indexes and its replayed entries. The cost of a proof must not grow with the database. */
const LARGEST_COLLECTION: Bytes = 64 * MIB;

/** The file of a table that has never had a record. */
const EMPTY_TABLE: Bytes = 4 * KIB;

/** Every restore includes this collection, so it stands in when all others are too large. */
const SERVER_COLLECTION = 'admin.system.version';

function isApplicationCollection(namespace: string): boolean {
  const [db, collection] = splitNamespace(namespace);
  return isApplicationDatabase(db) && !collection.startsWith('system.');
}

/**
 * Returns a small collection, if possible one with documents, and one that the replay writes to. The choice follows from the
 * `seed`, so it varies over time, and a repeated proof meets the same fault.
 * `available` is the download that the collections may take.
 */
export function chooseCollections(
  { catalog, changes }: Pick<Survey, 'catalog' | 'changes'>,
  contents: Contents,
  seed: string,
  available: Bytes,
): readonly string[] {
  const filesByUuid = new Map(catalog.map(({ uuid, files }) => [uuid, files]));
  const sharedEntries = changes.sizeOf([]);
  const candidates = [...changes.names]
    .map(([uuid, name]) => {
      const replayedBytes = changes.sizeOf([uuid]) - sharedEntries;
      const files = filesByUuid.get(uuid) ?? [];
      const size = sizeOf(contents, files) + replayedBytes;
      const isEmpty = size <= files.length * EMPTY_TABLE;
      const namespace = publicNamespace(name);
      return {
        namespace,
        size,
        isEmpty,
        isWritten: replayedBytes > 0,
        rank: hash(`${namespace}/${seed}`),
      };
    })
    .filter(({ namespace }) => isApplicationCollection(namespace))
    .filter(({ size }) => size <= Math.min(LARGEST_COLLECTION, available / 2))
    .sort((a, b) => Number(a.isEmpty) - Number(b.isEmpty) || a.rank - b.rank);
  const chosen = [candidates[0], candidates.find(({ isWritten }) => isWritten)];
  return [...new Set(chosen.flatMap((each) => each?.namespace ?? []))];
}

/** Reads every document, and requires as many entries in the index on `_id`. */
async function readCollection(client: MongoClient, namespace: string): Promise<number> {
  const [db, name] = splitNamespace(namespace);
  const collection = client.db(db).collection(name);
  const totals = { _id: null, count: { $sum: 1 }, bytes: { $sum: { $bsonSize: '$$ROOT' } } };
  const { count = 0 } = (await collection.aggregate([{ $group: totals }]).next()) ?? {};
  const [listed] = await client.db(db).listCollections({ name }, WHOLE_DEFINITIONS).toArray();
  const indexed = listed?.idIndex ? await collection.countDocuments({}, { hint: '_id_' }) : count;
  if (indexed === count) return count;
  const message = `${namespace} has ${formatCount(count, 'document')}, but its index on _id has ${indexed}`;
  throw new RecoveryFailure('source', message, BACKUP_UNUSABLE);
}

/** Returns the result in words. */
export async function readBack(client: MongoClient, namespaces: readonly string[]): Promise<string> {
  const results: string[] = [];
  for (const namespace of namespaces.length > 0 ? namespaces : [SERVER_COLLECTION])
    results.push(`${namespace} (${formatCount(await readCollection(client, namespace), 'document')})`);
  return `read ${results.join(' and ')}`;
}
