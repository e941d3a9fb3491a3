/** Extracts the writes that the survivors lack from the data of a member that was left out: their oplog entries, and the documents. */

import { join } from 'node:path';
import { type Db, type MongoClient, Timestamp } from 'mongodb';
import { opTimeOf } from '../../../backup/archive/chains.ts';
import { positionOf } from '../../../backup/archive/frames.ts';
import { type Bytes, KIB } from '../../../base/units.ts';
import { listedCollectionOf, type Stored, storedAs } from '../../../collections/collectionKind.ts';
import { rawBatches, rawDocuments } from '../../../collections/cursor.ts';
import { splitNamespace } from '../../../collections/namespace.ts';
import { readEntries, transactionUntil } from '../../../collections/oplog/live.ts';
import { RawDocument } from '../../../collections/rawDocument.ts';
import { isShared } from '../../../protocol/fork.ts';
import type { OpTime } from '../../../protocol/oplogRanges.ts';
import { Changes, Unextractable, type WrittenCollection } from './changes.ts';
import { DELETED_FILE, DOCUMENTS_FILE, type Summary, saveEntries, saveFile } from './writes.ts';

const QUERY_BYTES: Bytes = 16 * KIB;
const MAX_FILE_NAME = 255;

async function lastSharedEntry(
  server: MongoClient,
  ends: readonly OpTime[],
  advance: () => void,
): Promise<bigint> {
  const newestFirst = { sort: { $natural: -1 }, projection: { ts: 1, t: 1 } };
  for await (const entry of readEntries(server, {}, newestFirst)) {
    const position = positionOf(entry);
    const shared = isShared(opTimeOf(position), ends);
    if (shared === true) return position.ts;
    if (shared === undefined) break;
    advance();
  }
  throw new Unextractable('its oplog does not reach back to the forced reconfiguration');
}

async function wholeTransaction(server: MongoClient, ts: bigint): Promise<readonly RawDocument[]> {
  const entries = (await Array.fromAsync(transactionUntil(server, ts))).reverse();
  if (entries[0]?.document('prevOpTime').uint64('ts') !== 0n)
    throw new Unextractable('its oplog does not reach back to the start of a transaction');
  return entries;
}

function* queriesFor(ids: readonly Buffer[]): Generator<readonly unknown[]> {
  let [values, bytes] = [[] as unknown[], 0];
  for (const id of ids) {
    values.push(new RawDocument(id).fields().get('_id'));
    bytes += id.length;
    if (bytes < QUERY_BYTES) continue;
    yield values;
    [values, bytes] = [[], 0];
  }
  if (values.length > 0) yield values;
}

/** Throws unless the collection has each of these documents, because the caller would otherwise delete their only copy. */
async function* documentsOf(
  db: Db,
  { name, access }: Stored,
  ids: readonly Buffer[],
  advance: () => void,
): AsyncGenerator<Buffer> {
  let found = 0;
  for (const values of queriesFor(ids))
    for await (const batch of rawBatches(db, { find: name, filter: { _id: { $in: values } }, ...access })) {
      found += batch.length;
      yield* batch;
      advance();
    }
  if (found !== ids.length)
    throw new Unextractable(`${db.databaseName}.${name} has ${found} of its ${ids.length} written documents`);
}

/** A name that is too long for a directory ends with the collection's UUID instead. */
function folderOf({ namespace, uuid }: WrittenCollection): string {
  const name = encodeURIComponent(namespace);
  return name.length <= MAX_FILE_NAME ? name : `${name.slice(0, MAX_FILE_NAME - uuid.length - 1)}-${uuid}`;
}

async function saveCollections(
  db: Db,
  collections: readonly WrittenCollection[],
  directory: string,
  advance: () => void,
): Promise<void> {
  const listing = (await rawDocuments(db, { listCollections: 1 })).map(listedCollectionOf);
  const byUuid = new Map(listing.map((listed) => [listed.info?.uuid, listed]));
  for (const collection of collections) {
    const { uuid, namespace, documents } = collection;
    const listed = uuid === '' ? undefined : byUuid.get(uuid);
    if (listed === undefined) throw new Unextractable(`its data lacks the written collection ${namespace}`);
    const idsOf = (deleted: boolean): readonly Buffer[] =>
      [...documents].flatMap(([id, state]) =>
        (state === 'deleted') === deleted ? Buffer.from(id, 'latin1') : [],
      );
    const folder = join(directory, folderOf(collection));
    await saveFile(join(folder, DOCUMENTS_FILE), documentsOf(db, storedAs(listed), idsOf(false), advance));
    await saveFile(join(folder, DELETED_FILE), idsOf(true));
  }
}

/** Saves the writes that the survivors lack. `server` must have applied its whole oplog. Null if the survivors have all of its writes. */
export async function extractWrites(
  server: MongoClient,
  ends: readonly OpTime[],
  directory: string,
  advance: () => void,
): Promise<Summary | null> {
  const ts = { $gt: new Timestamp(await lastSharedEntry(server, ends, advance)) };
  async function* entries(): AsyncGenerator<RawDocument> {
    for await (const entry of readEntries(server, { ts })) {
      yield entry;
      advance();
    }
  }
  const changes = new Changes({ withDocuments: true });
  const oplog = { entries: entries(), sharedPart: (last: bigint) => wholeTransaction(server, last) };
  const summary = await saveEntries(directory, oplog, changes);
  const written = changes.collections.filter(({ documents }) => documents.size > 0);
  for (const [db, collections] of Map.groupBy(written, ({ namespace }) => splitNamespace(namespace)[0]))
    await saveCollections(server.db(db), collections, directory, advance);
  return summary;
}
