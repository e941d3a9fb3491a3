/**
 * Replaces the feed on a server that has none. It tells which collections were written, but not which documents. A position
 * has each collection's UUID and the number of write locks that clients took on it.
 */
import type { Document, MongoClient } from 'mongodb';
import { inLanes } from '../../base/lanes.ts';
import { publicNamespace } from '../../collections/collectionKind.ts';
import { rawDocuments } from '../../collections/cursor.ts';
import { isDumped } from '../../collections/namespace.ts';
import { codeOf } from '../../driver/command.ts';
import { hello, run } from '../commands.ts';
import { MigrationFailure } from '../failure.ts';
import { CATALOG_LANES } from '../limits.ts';
import { Changes } from './changes.ts';
import { migratedDatabases } from './commands.ts';
import type { ChangeBatch, Feed, FeedPosition, FeedSource } from './types.ts';

const BSON_OBJECT_TOO_LARGE = 10_334;

/** The counters by namespace. The server sends those of all databases in one document, which holds about 40,000. */
export async function readCounters(client: MongoClient): Promise<Document> {
  try {
    return (await run(client, { top: 1 }))['totals'];
  } catch (error) {
    if (codeOf(error) !== BSON_OBJECT_TOO_LARGE) throw error;
    throw new MigrationFailure(
      'TooManyCollections',
      'the source has no change feed, and too many collections to report which of them are written',
    );
  }
}

async function currentPosition(source: FeedSource): Promise<FeedPosition> {
  const { client } = source;
  const totals = await readCounters(client);
  const locksOf = (namespace: string): number => Number(totals[namespace]?.writeLock.count ?? 0);
  const counters: Record<string, string> = {};
  await inLanes(await migratedDatabases(source), CATALOG_LANES, async (db) => {
    for (const listed of await rawDocuments(client.db(db), { listCollections: 1 })) {
      const [name, uuid] = [listed.text('name'), listed.document('info').uuid('uuid')];
      const namespace = `${db}.${name}`;
      // The writes to a time series are counted under its public name.
      const locks = [...new Set([namespace, publicNamespace(namespace)])].map(locksOf);
      if (uuid !== '' && isDumped(name)) counters[namespace] = [uuid, ...locks].join(' ');
    }
  });
  const status = await run(client, { serverStatus: 1 });
  // The counters start again with each process. A transaction's writes are counted before they become visible.
  const history = `${(await hello(client))['topologyVersion'].processId} ${status['transactions']?.totalCommitted ?? 0}`;
  return { kind: 'none', history, counters };
}

/** After a restart, every collection counts as written: nothing tells what happened before the shutdown. */
function changesBetween(from: FeedPosition, to: FeedPosition, changes: Changes): ChangeBatch {
  const [before, after] = [from.counters ?? {}, to.counters ?? {}];
  for (const namespace of Object.keys({ ...before, ...after }))
    if (from.history !== to.history || before[namespace] !== after[namespace]) changes.replace(namespace);
  return changes.batch(to, 0n);
}

export const counterFeed = (source: FeedSource): Feed => ({
  ...source,
  kind: 'none',
  covers: () => true,
  coversEvictions: true,
  coversCatalog: false,
  awaitMajority: async () => {},
  position: () => currentPosition(source),
  latestPosition: () => currentPosition(source),
  read: async (from) => changesBetween(from, await currentPosition(source), new Changes(source.includes)),
  windowLeft: async () => null,
});
