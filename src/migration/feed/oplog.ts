/** The feed of a replica set whose oplog the user may read. A position is an entry, and its history is that entry's term. */
import { type Document, type MongoClient, Timestamp } from 'mongodb';
import { BelayError } from '../../base/error.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import { inTime, rawBatches, rawDocuments } from '../../collections/cursor.ts';
import { commitsEarlierEntries, isUncommitted } from '../../collections/oplog/prepared.ts';
import { timeOf } from '../../collections/oplog/timestamp.ts';
import { RawDocument } from '../../collections/rawDocument.ts';
import { despiteTruncation, OPLOG, oplogOf, STORAGE_STATS } from '../../driver/oplog.ts';
import { hello } from '../commands.ts';
import { Changes } from './changes.ts';
import { afterLastWrite, nullIfRefused } from './commands.ts';
import { addEntry } from './oplogEntries.ts';
import { historyLost, sourceReplaced, timestampOf } from './position.ts';
import type { ChangeBatch, Feed, FeedPosition, FeedSource } from './types.ts';

/** Entries with password hashes and signing keys stay on the source. */
const SECRETS = ['admin.system.users', 'admin.system.keys', 'config.external_validation_keys'];
/** A read ends after this many entries even if they name few documents, so that the position is saved regularly. */
const MAX_ENTRIES = 200_000;

/** The first entry of a replica set has no term. */
const positionOf = (entry: RawDocument): FeedPosition => ({
  kind: 'oplog',
  time: String(entry.uint64('ts')),
  history: String(entry.uint64('t')),
});

async function findEntry(client: MongoClient, find: Document): Promise<RawDocument | undefined> {
  const command = { find: OPLOG, limit: 1, singleBatch: true, readConcern: { level: 'local' }, ...find };
  return (await despiteTruncation(() => rawDocuments(client.db('local'), command)))[0];
}

async function findPosition(client: MongoClient, find: Document): Promise<FeedPosition> {
  const entry = await findEntry(client, { projection: { ts: 1, t: 1 }, ...find });
  if (entry === undefined)
    throw new BelayError('SourceUnreachable', "the source's oplog has no committed entry");
  return positionOf(entry);
}

const lastUntil = (ts: Timestamp): Document => ({ filter: { ts: { $lte: ts } }, sort: { $natural: -1 } });
const oldestTimestamp = async (client: MongoClient): Promise<bigint> =>
  timestampOf(await findPosition(client, { sort: { $natural: 1 } }));

async function majorityPosition(client: MongoClient, greeting: Document): Promise<FeedPosition> {
  const { lastWrite } = greeting;
  const ts: Timestamp | undefined = lastWrite?.majorityOpTime?.ts;
  // A primary has no commit point until a majority has its first write.
  return ts?.toBigInt() ? findPosition(client, lastUntil(ts)) : latestPosition(client);
}

const latestPosition = (client: MongoClient): Promise<FeedPosition> =>
  afterLastWrite(client, (ts, options) => findPosition(client, { ...lastUntil(ts), ...options }));

/** The server does not report that the beginning of a range is gone, so this is checked after the range was read. */
async function checkContinuity(client: MongoClient, from: FeedPosition, end: bigint): Promise<void> {
  const ts = timestampOf(from);
  const entry = await findEntry(client, { ...entryAt(ts), projection: { ts: 1, t: 1 } });
  if (entry !== undefined && positionOf(entry).history === from.history) return;
  // A deposed primary also lacks the entry, until the driver finds the new one.
  if (entry === undefined && end < ts)
    throw new BelayError(
      'SourceUnreachable',
      "the source's primary lacks writes that it had reported earlier",
    );
  const oldest = await findEntry(client, { sort: { $natural: 1 }, projection: { ts: 1, 'o.msg': 1 } });
  const isNewSet = oldest?.document('o').text('msg') === 'initiating set';
  throw !isNewSet && (oldest?.uint64('ts') ?? 0n) > ts ? historyLost(ts) : sourceReplaced(ts);
}

const entryAt = (ts: bigint): Document => ({
  filter: { ts: { $gte: new Timestamp(ts), $lte: new Timestamp(ts) } },
});

/** Adds the entries before the one that commits a transaction. They may precede the position at which the read began. */
async function addEarlierEntries(client: MongoClient, changes: Changes, commit: RawDocument): Promise<void> {
  const previousOf = (entry: RawDocument): bigint => entry.document('prevOpTime').uint64('ts');
  const fetch = async (ts: bigint, options: Document = {}): Promise<RawDocument> => {
    const entry = await findEntry(client, { ...entryAt(ts), ...options });
    if (entry === undefined) throw historyLost(ts);
    return entry;
  };
  // Each entry can have 16 MiB, so only the links are read on the way back.
  const oldestFirst: bigint[] = [];
  for (
    let ts = previousOf(commit);
    ts > 0n;
    ts = previousOf(await fetch(ts, { projection: { prevOpTime: 1 } }))
  )
    oldestFirst.unshift(ts);
  for (const ts of oldestFirst) addEntry(changes, await fetch(ts));
}

const entriesBetween = (start: bigint, end: bigint): Document => ({
  find: OPLOG,
  filter: { ts: { $gt: new Timestamp(start), $lte: new Timestamp(end) }, ns: { $nin: SECRETS } },
  // The read concern keeps a member that has just lost or won an election from answering with another history.
  readConcern: { level: 'majority', afterClusterTime: new Timestamp(end) },
});

/** Sends the feed's own query, because a service can offer the oplog and still refuse some filters. */
export async function probeOplog(client: MongoClient, ts: Timestamp): Promise<void> {
  await rawDocuments(client.db('local'), entriesBetween(ts.toBigInt(), ts.toBigInt()));
}

/** Returns the last entry that it has added, or null if it has added all up to `end`. */
async function addRange(
  client: MongoClient,
  changes: Changes,
  start: bigint,
  end: bigint,
): Promise<FeedPosition | null> {
  let count = 0;
  for await (const batch of rawBatches(client.db('local'), entriesBetween(start, end)))
    for (const bytes of batch) {
      const entry = new RawDocument(bytes);
      if (isUncommitted(entry)) continue;
      if (commitsEarlierEntries(entry)) await addEarlierEntries(client, changes, entry);
      addEntry(changes, entry);
      if (changes.isFull || ++count >= MAX_ENTRIES) return positionOf(entry);
    }
  return null;
}

async function read(source: FeedSource, from: FeedPosition, maxIds?: number): Promise<ChangeBatch> {
  const { client } = source;
  const changes = new Changes(source.includes, maxIds);
  const greeting = await hello(client);
  const last = await majorityPosition(client, greeting);
  const [start, end] = [timestampOf(from), timestampOf(last)];
  const reached = end > start ? ((await addRange(client, changes, start, end)) ?? last) : from;
  await checkContinuity(client, from, end);
  return changes.batch(reached, end, greeting['lastWrite']?.opTime.ts.toBigInt());
}

/** Assumes that the source keeps writing at the average rate of its oplog. */
async function windowLeft(client: MongoClient, position: FeedPosition): Promise<Millis | null> {
  const oldest = timeOf(await oldestTimestamp(client));
  const newest = timeOf(timestampOf(await findPosition(client, { sort: { $natural: -1 } })));
  const stats = await inTime(oplogOf(client).aggregate([STORAGE_STATS]).toArray()).catch(nullIfRefused);
  if (stats === null) return null;
  const { size = 1, maxSize = 1 } = stats[0]?.['storageStats'] ?? {};
  const window = Math.max(SECOND, newest - oldest) * Math.max(1, Number(maxSize) / Number(size));
  return Math.max(0, Math.round(window - (newest - timeOf(timestampOf(position)))));
}

export const oplogFeed = (source: FeedSource, coversEvictions: boolean): Feed => ({
  ...source,
  kind: 'oplog',
  covers: () => true,
  coversEvictions,
  coversCatalog: true,
  awaitMajority: () => latestPosition(source.client),
  position: async () => majorityPosition(source.client, await hello(source.client)),
  latestPosition: () => latestPosition(source.client),
  read: (from, maxIds) => read(source, from, maxIds),
  windowLeft: (position) => windowLeft(source.client, position),
});
