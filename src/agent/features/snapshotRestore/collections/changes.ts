/** Reads what has happened to the collections of a swap, from a change stream. */
import { type Document, type MongoClient, MongoServerError, type UUID } from 'mongodb';
import { hasCode } from '../../../../base/error.ts';
import { BATCH_DOCUMENTS, RESTORE_BATCH_BYTES } from '../../../../collections/limits.ts';
import { RawDocument } from '../../../../collections/rawDocument.ts';
import { isRouterReply } from '../../../../driver/command.ts';
import { type ChangeEvent, eventsBetween } from '../../../../migration/feed/changeEvents.ts';
import { ENLARGE_OPLOG } from '../../../../protocol/copySpace.ts';
import { RecoveryFailure } from '../../../jobs/context.ts';
import { permanentFailure, write } from './live.ts';
import { UnknownDiff } from './updateDiff.ts';

const WRITES = ['insert', 'update', 'replace', 'delete'];
/** An undocumented option of change streams. It is the only source of the order of an updated document's fields. */
const RAW_UPDATES = 'showRawUpdateDescription';
/** MongoDB filters the oplog itself by up to this many names. */
const FEW_NAMES = 16;

export interface Change {
  readonly timestamp: bigint;
  readonly namespace: string;
  /** The collection's UUID, in hex. */
  readonly uuid: string;
  readonly type: string;
  /** For a write: `key` has the `_id`, and either `document` or `update` may follow. */
  readonly write: RawDocument | null;
}

export const isRouter = async (client: MongoClient): Promise<boolean> =>
  isRouterReply(await client.db('admin').command({ hello: 1 }));

/** A timestamp after all writes so far, on every shard. */
export async function markOplog(client: MongoClient): Promise<bigint> {
  const reply = await write(client.db('admin'), {
    appendOplogNote: 1,
    data: { msg: 'Belay swaps collections' },
  });
  return reply['operationTime'].toBigInt();
}

function changeOf({
  clusterTime,
  ns,
  operationType,
  collectionUUID,
  raw,
}: ChangeEvent & { collectionUUID?: UUID }): Change {
  const isWrite = WRITES.includes(operationType);
  if (isWrite && collectionUUID === undefined)
    throw permanentFailure("this MongoDB release does not name a collection's UUID in a change stream");
  return {
    timestamp: clusterTime.toBigInt(),
    namespace: `${ns?.db}.${ns?.coll}`,
    uuid: collectionUUID?.toHexString(false) ?? '',
    type: operationType,
    write: isWrite ? new RawDocument(Buffer.from(raw[0]!)) : null,
  };
}

export interface Watched {
  readonly databases: readonly string[];
  /** The collections whose writes are needed. */
  readonly names: readonly string[];
  /** Asks for each update's `diff` instead of its `updateDescription`. */
  readonly usesDiffs: boolean;
}

/**
 * The pipeline of the change stream. A filter on `ns` saves the server from turning other entries into events,
 * but it compares each entry with every name. So many names are looked up afterwards, in a computed field.
 */
function pipelineOf({ databases, names, usesDiffs }: Watched): Document[] {
  const description = usesDiffs ? { diff: '$rawUpdateDescription.diff' } : '$updateDescription';
  const update = { $cond: [{ $eq: ['$operationType', 'update'] }, description, '$$REMOVE'] };
  const raw = [{ key: '$documentKey', document: '$fullDocument', update }];
  const isWatched = (field: string): Document => ({
    $match: { $or: [{ [field]: { $in: names } }, { operationType: { $nin: WRITES } }] },
  });
  return [
    ...(databases.length <= FEW_NAMES ? [{ $match: { 'ns.db': { $in: databases } } }] : []),
    ...(names.length <= FEW_NAMES ? [isWatched('ns.coll')] : []),
    {
      $project: {
        clusterTime: 1,
        operationType: 1,
        ns: 1,
        collectionUUID: 1,
        raw,
        name: { $toString: '$ns.coll' },
      },
    },
    isWatched('name'),
  ];
}

async function* readBatches(
  client: MongoClient,
  watched: Watched,
  first: bigint,
  last: bigint,
): AsyncGenerator<readonly Change[]> {
  const query = { pipeline: pipelineOf(watched), options: watched.usesDiffs ? { [RAW_UPDATES]: true } : {} };
  const source = { client, isRouter: await isRouter(client), isExpanded: true, query };
  let [batch, bytes] = [[] as Change[], 0];
  try {
    for await (const event of eventsBetween(source, first, last)) {
      bytes += event.raw[0]?.length ?? 0;
      if (batch.push(changeOf(event)) < BATCH_DOCUMENTS && bytes < RESTORE_BATCH_BYTES) continue;
      yield batch;
      [batch, bytes] = [[], 0];
    }
  } catch (error) {
    if (error instanceof MongoServerError && error.message.includes(RAW_UPDATES)) throw new UnknownDiff();
    if (hasCode(error, 'SourceHistoryLost'))
      throw permanentFailure(`the oplog was overwritten before the swap had read it; ${ENLARGE_OPLOG}`);
    if (hasCode(error, 'SourceUnreachable'))
      throw new RecoveryFailure('transient', 'the latest writes have not reached a majority');
    throw error;
  }
  if (batch.length > 0) yield batch;
}

/** The changes from `first` to `last`, both included. The next batch is read while the caller applies one. */
export async function* changesBetween(
  ...range: Parameters<typeof readBatches>
): AsyncGenerator<readonly Change[]> {
  const batches = readBatches(...range);
  try {
    for (let batch = await batches.next(); !batch.done;) {
      const next = batches.next();
      next.catch(() => {});
      yield batch.value;
      batch = await next;
    }
  } finally {
    void batches.return(undefined).catch(() => {});
  }
}
