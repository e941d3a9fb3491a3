/** Chooses the best feed that a source and its user allow. */
import type { Document, MongoClient } from 'mongodb';
import { codeOf, isRouterReply } from '../../driver/command.ts';
import { OPLOG } from '../../driver/oplog.ts';
import { hello, run } from '../commands.ts';
import { MigrationFailure } from '../failure.ts';
import { changeStreamFeed, probeChangeStream, showsSystemCollections } from './changeStream.ts';
import { nullIfRefused } from './commands.ts';
import { counterFeed } from './counters.ts';
import { oplogFeed, probeOplog } from './oplog.ts';
import type { Feed, FeedChoice, FeedKind, FeedSource } from './types.ts';

const MAJORITY_READS_NOT_ENABLED = 148;
const WIRE_VERSION_5_0 = 13;

/** Null if the feed can read the oplog. */
async function oplogObstacle(client: MongoClient): Promise<FeedChoice['reason']> {
  const find = { find: OPLOG, projection: { ts: 1 }, sort: { $natural: -1 }, limit: 1, singleBatch: true };
  const reply = await run(client, { ...find, readConcern: { level: 'majority' } }, 'local').catch(
    nullIfRefused,
  );
  const [entry] = reply?.['cursor'].firstBatch ?? [];
  if (entry === undefined) return 'OplogNotReadable';
  return (await probeOplog(client, entry.ts).catch(nullIfRefused)) === null ? 'OplogRestricted' : null;
}

/** Throws `SourceRefused` for a router that refuses a change stream, because nothing else tells whether it is written. */
export async function chooseFeed(client: MongoClient): Promise<FeedChoice> {
  const greeting = await hello(client);
  const isRouter = isRouterReply(greeting);
  const none = (reason: FeedChoice['reason']): FeedChoice => ({
    kind: 'none',
    reason,
    coversSystemCollections: true,
  });
  if (!isRouter && greeting['setName'] === undefined) return none('Standalone');
  const reason = isRouter
    ? 'Router'
    : await oplogObstacle(client).catch((error: unknown) =>
        codeOf(error) === MAJORITY_READS_NOT_ENABLED ? ('NoMajorityReads' as const) : Promise.reject(error),
      );
  if (reason === null) return { kind: 'oplog', reason, coversSystemCollections: true };
  if (reason === 'NoMajorityReads') return none(reason);
  if ((await probeChangeStream(client, greeting).catch(nullIfRefused)) !== null)
    return { kind: 'changeStream', reason, coversSystemCollections: showsSystemCollections(greeting) };
  if (isRouter)
    throw new MigrationFailure('SourceRefused', 'the source refuses a change stream on all databases');
  return none('ChangeStreamRefused');
}

/** Whether the oplog has the evictions of capped collections, as it does from FCV 5.0. A router does not report its FCV. */
async function logsEvictions(client: MongoClient, greeting: Document): Promise<boolean> {
  const { maxWireVersion } = greeting;
  if (maxWireVersion !== WIRE_VERSION_5_0 || isRouterReply(greeting))
    return maxWireVersion > WIRE_VERSION_5_0;
  const reply = await run(client, { getParameter: 1, featureCompatibilityVersion: 1 }).catch(nullIfRefused);
  return reply?.['featureCompatibilityVersion']?.version === '5.0';
}

/** To resume, pass the kind of the saved position. */
export async function openFeed(source: FeedSource, kind?: FeedKind): Promise<Feed> {
  const { client } = source;
  const chosen = kind ?? (await chooseFeed(client)).kind;
  if (chosen === 'none') return counterFeed(source);
  const greeting = await hello(client);
  const coversEvictions = await logsEvictions(client, greeting);
  return chosen === 'oplog'
    ? oplogFeed(source, coversEvictions)
    : changeStreamFeed(source, greeting, coversEvictions);
}
