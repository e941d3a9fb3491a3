/** The feed of a sharded cluster, or of a replica set whose oplog the user may not read. Each read opens its own stream. */
import type { Document, MongoClient } from 'mongodb';
import { hasCode } from '../../base/error.ts';
import { DAY, HOUR, MINUTE, type Millis } from '../../base/units.ts';
import { splitNamespace } from '../../collections/namespace.ts';
import { timeOf, timestampAt } from '../../collections/oplog/timestamp.ts';
import { isRouterReply } from '../../driver/command.ts';
import { hello, run } from '../commands.ts';
import { MigrationFailure } from '../failure.ts';
import {
  addEvent,
  advanceIdleShards,
  type ChangeEvent,
  clusterTimeOf,
  contactShards,
  type EventSource,
  eventsBetween,
} from './changeEvents.ts';
import { Changes } from './changes.ts';
import { afterLastWrite, nullIfRefused } from './commands.ts';
import { sourceReplaced, timestampOf } from './position.ts';
import type { ChangeBatch, Feed, FeedPosition, FeedSource } from './types.ts';

/** A read ends after this many events even if they name few documents, so that the position is saved regularly. */
const MAX_EVENTS = 100_000;
/** A stream does not tell where the oplogs begin, so these distances before a position are tried. */
const WINDOW_PROBES: readonly Millis[] = [DAY, 6 * HOUR, HOUR, 20 * MINUTE, 5 * MINUTE, MINUTE];

const WIRE_VERSION_6_0 = 17;
const WIRE_VERSION_7_0 = 21;

/** Whether a server's streams report the writes to time series and to `system.js`. */
export const showsSystemCollections = (greeting: Document): boolean =>
  greeting['maxWireVersion'] >= WIRE_VERSION_7_0;

/** The id of the cluster or the replica set; empty if the user may not see it. */
async function deploymentId({ client, isRouter }: EventSource): Promise<string> {
  if (isRouter) {
    const reply = await run(client, { find: 'version' }, 'config').catch(nullIfRefused);
    return String(reply?.['cursor'].firstBatch[0]?.clusterId ?? '');
  }
  const reply = await run(client, { replSetGetConfig: 1 }).catch(nullIfRefused);
  return String(reply?.['config'].settings?.replicaSetId ?? '');
}

/** Empty for a replica set, or if the user may not list them. */
async function shardNames({ client, isRouter }: EventSource): Promise<string[]> {
  const reply = isRouter ? await run(client, { listShards: 1 }).catch(nullIfRefused) : null;
  return (reply?.['shards'] ?? []).map(({ _id }: Document) => String(_id));
}

/** Returns the current shards. A stream silently omits the events of a shard that has been removed. */
async function requireShards(source: EventSource, { shards = [] }: FeedPosition): Promise<string[]> {
  const current = await shardNames(source);
  const removed = shards.find((name) => !current.includes(name));
  if (removed === undefined) return current;
  throw new MigrationFailure(
    'SourceHistoryLost',
    `the shard ${removed} was removed from the source, so its last changes could be missed`,
  );
}

/** A router knows of the writes through other routers only after it has heard from every shard. */
async function currentTime({ client, isRouter }: EventSource, level: 'majority' | 'latest'): Promise<bigint> {
  if (isRouter) {
    await contactShards(client);
    return (await clusterTimeOf(client)).toBigInt();
  }
  const committed = level === 'majority' && (await hello(client))['lastWrite']?.majorityOpTime?.ts.toBigInt();
  return (
    committed ||
    afterLastWrite(client, (ts, options) => contactShards(client, options).then(() => ts.toBigInt()))
  );
}

/** Null if there is none, and 'lost' if the oplog no longer has that time. */
async function firstEventAt(source: EventSource, ts: bigint): Promise<ChangeEvent | null | 'lost'> {
  try {
    for await (const event of eventsBetween(source, ts, ts, 1)) return event;
    return null;
  } catch (error) {
    if (hasCode(error, 'SourceHistoryLost')) return 'lost';
    throw error;
  }
}

/** A stream starts at any time without complaint, also on a new deployment or on one that was restored to an earlier time. */
async function checkHistory(source: EventSource, from: FeedPosition): Promise<void> {
  const id = await deploymentId(source);
  if (id !== '' && from.history !== '' && id !== from.history) throw sourceReplaced(timestampOf(from));
  if (from.lastEvent === undefined) return;
  if ((await firstEventAt(source, BigInt(from.lastEvent))) === null)
    throw sourceReplaced(BigInt(from.lastEvent));
}

async function read(source: EventSource, from: FeedPosition, changes: Changes): Promise<ChangeBatch> {
  await checkHistory(source, from);
  const lastWrite = (await hello(source.client))['lastWrite']?.opTime.ts.toBigInt();
  const [start, end] = [timestampOf(from), await currentTime(source, 'majority')];
  if (end <= start) return changes.batch(from, end, lastWrite);
  let [lastEvent, count, reached] = [start, 0, end];
  for await (const event of eventsBetween(source, start, end)) {
    const ts = event.clusterTime.toBigInt();
    if (ts === start) continue;
    // The events of a transaction share their timestamp, and a position cannot divide them.
    if (ts > lastEvent && (changes.isFull || count >= MAX_EVENTS)) {
      reached = lastEvent;
      break;
    }
    addEvent(changes, event);
    [lastEvent, count] = [ts, count + 1];
  }
  const shards = await requireShards(source, from);
  return changes.batch(
    { ...from, shards, time: String(reached), ...(count > 0 && { lastEvent: String(lastEvent) }) },
    end,
    lastWrite,
  );
}

/** A lower bound. An oplog that has never been truncated accepts every start. */
async function windowLeft(source: EventSource, position: FeedPosition): Promise<Millis> {
  const time = timeOf(timestampOf(position));
  for (const distance of WINDOW_PROBES)
    if ((await firstEventAt(source, timestampAt(time - distance))) !== 'lost') return distance;
  return 0;
}

/** `greeting` is the server's reply to `hello`. */
const eventSource = (client: MongoClient, greeting: Document): EventSource => ({
  client,
  isRouter: isRouterReply(greeting),
  isExpanded: greeting['maxWireVersion'] >= WIRE_VERSION_6_0,
});

/** Opens a stream with the feed's own options, because a service can refuse some of them. */
export async function probeChangeStream(client: MongoClient, greeting: Document): Promise<void> {
  const source = eventSource(client, greeting);
  await firstEventAt(source, await currentTime(source, 'majority'));
}

export function changeStreamFeed(feedSource: FeedSource, greeting: Document, coversEvictions: boolean): Feed {
  const source = eventSource(feedSource.client, greeting);
  const position = async (level: 'majority' | 'latest'): Promise<FeedPosition> => ({
    kind: 'changeStream',
    history: await deploymentId(source),
    shards: await shardNames(source),
    time: String(await currentTime(source, level)),
  });
  return {
    ...feedSource,
    kind: 'changeStream',
    covers: (namespace) =>
      showsSystemCollections(greeting) || !splitNamespace(namespace)[1].startsWith('system.'),
    coversEvictions,
    coversCatalog: showsSystemCollections(greeting),
    awaitMajority: async () => {
      await currentTime(source, 'latest');
      if (source.isRouter) await advanceIdleShards(source.client);
    },
    position: () => position('majority'),
    latestPosition: () => position('latest'),
    read: (from, maxIds) => read(source, from, new Changes(feedSource.includes, maxIds)),
    windowLeft: (from) => windowLeft(source, from),
  };
}
