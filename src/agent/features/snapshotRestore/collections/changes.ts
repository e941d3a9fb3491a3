/** Reads what has happened to the collections of a swap, from a change stream. */
import type { MongoClient, UUID } from 'mongodb';
import { hasCode } from '../../../../base/error.ts';
import { BATCH_DOCUMENTS, RESTORE_BATCH_BYTES } from '../../../../collections/limits.ts';
import { RawDocument } from '../../../../collections/rawDocument.ts';
import { isRouterReply } from '../../../../driver/command.ts';
import { type ChangeEvent, eventsBetween } from '../../../../migration/feed/changeEvents.ts';
import { ENLARGE_OPLOG } from '../../../../protocol/copySpace.ts';
import { RecoveryFailure } from '../../../jobs/context.ts';
import { permanentFailure, write } from './live.ts';

const WRITES = ['insert', 'update', 'replace', 'delete'];

export interface Change {
  readonly namespace: string;
  /** Of the collection, in hex. */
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
  ns,
  operationType,
  collectionUUID,
  raw,
}: ChangeEvent & { collectionUUID?: UUID }): Change {
  const isWrite = WRITES.includes(operationType);
  if (isWrite && collectionUUID === undefined)
    throw permanentFailure("this MongoDB release does not name a collection's UUID in a change stream");
  return {
    namespace: `${ns?.db}.${ns?.coll}`,
    uuid: collectionUUID?.toHexString(false) ?? '',
    type: operationType,
    write: isWrite ? new RawDocument(Buffer.from(raw[0]!)) : null,
  };
}

export interface Watched {
  readonly databases: readonly string[];
  /** Only the writes to collections with these names are read. */
  readonly names: readonly string[];
}

/** The changes from `first` to `last`, both included, in batches. */
export async function* changesBetween(
  client: MongoClient,
  { databases, names }: Watched,
  first: bigint,
  last: bigint,
): AsyncGenerator<readonly Change[]> {
  const update = {
    $cond: [{ $eq: ['$operationType', 'update'] }, { diff: '$rawUpdateDescription.diff' }, '$$REMOVE'],
  };
  const raw = [{ key: '$documentKey', document: '$fullDocument', update }];
  const $or = [{ 'ns.coll': { $in: names } }, { operationType: { $nin: WRITES } }];
  const pipeline = [
    { $match: { 'ns.db': { $in: databases }, $or } },
    { $project: { clusterTime: 1, operationType: 1, ns: 1, collectionUUID: 1, raw } },
  ];
  // The documented description of an update is ambiguous for dotted field names, and lacks the order of the fields.
  const query = { pipeline, options: { showRawUpdateDescription: true } };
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
    if (hasCode(error, 'SourceHistoryLost'))
      throw permanentFailure(`the oplog was overwritten before the swap had read it; ${ENLARGE_OPLOG}`);
    if (hasCode(error, 'SourceUnreachable'))
      throw new RecoveryFailure('transient', 'the latest writes have not reached a majority');
    throw error;
  }
  if (batch.length > 0) yield batch;
}
