/** Chooses the best feed that a source and its user allow. */
import type { Document, MongoClient } from 'mongodb';
import { codeOf, isRouterReply } from '../../driver/command.ts';
import { OPLOG } from '../../driver/oplog.ts';
import { hello, run } from '../commands.ts';
import { MigrationFailure } from '../failure.ts';
import { contactShards } from './changeEvents.ts';
import { changeStreamFeed, showsSystemCollections } from './changeStream.ts';
import { nullIfRefused } from './commands.ts';
import { counterFeed } from './counters.ts';
import { oplogFeed } from './oplog.ts';
import type { Feed, FeedChoice, FeedKind, FeedSource } from './types.ts';

const MAJORITY_READS_NOT_ENABLED = 148;
const WIRE_VERSION_5_0 = 13;

async function canReadOplog(client: MongoClient): Promise<boolean> {
  const find = { find: OPLOG, projection: { ts: 1 }, limit: 1, singleBatch: true };
  const reply = await run(client, { ...find, readConcern: { level: 'majority' } }, 'local').catch(
    nullIfRefused,
  );
  return reply?.['cursor'].firstBatch.length === 1;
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
  try {
    if (!isRouter && (await canReadOplog(client)))
      return { kind: 'oplog', reason: null, coversSystemCollections: true };
  } catch (error) {
    if (codeOf(error) === MAJORITY_READS_NOT_ENABLED) return none('NoMajorityReads');
    throw error;
  }
  if ((await contactShards(client).catch(nullIfRefused)) !== null)
    return {
      kind: 'changeStream',
      reason: isRouter ? 'Router' : 'OplogNotReadable',
      coversSystemCollections: showsSystemCollections(greeting),
    };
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
