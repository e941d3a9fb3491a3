/**
 * Restores one collection of a sharded cluster under another name. The config servers' files say which shards owned its
 * documents at the target time. These are recovered one after the other, and their documents are written through a router.
 */

import { rm } from 'node:fs/promises';
import { type MongoClient, UUID } from 'mongodb';
import { splitNamespace } from '../../../backup/oplog/operation.ts';
import type { Fields } from '../../../backup/rawDocument.ts';
import { formatCount } from '../../../base/units.ts';
import type { RecoverySource } from '../../../protocol/recovery.ts';
import {
  type ChunkRange,
  chunkRanges,
  fieldsOf,
  rangeQuery,
  shardKeyIndex,
} from '../../core/database/chunks.ts';
import { type RecoveryContext, RecoveryFailure, withLayoutOf } from '../../jobs/context.ts';
import { dataPathOf } from '../../jobs/scratchMongod.ts';
import {
  type Copy,
  type CopyTarget,
  copyDocuments,
  copyFailure,
  createCopy,
  createIndexes,
  dropTemporary,
  indexesOf,
  isCopied,
  type Job,
  onLive,
  readSource,
  renameCopy,
  restoreCollection,
  timeSeriesRefusal,
  whileListed,
  withoutExpiry,
  write,
} from './collectionCopy.ts';
import { withNamespaces } from './namespaces.ts';

interface Routing {
  /** The entry in `config.collections`; absent if the collection is not sharded. */
  readonly sharded?: Fields;
  readonly owners: readonly { readonly source: RecoverySource; readonly ranges: readonly ChunkRange[] }[];
}

async function readRouting(client: MongoClient, job: Job): Promise<Routing> {
  const [db, name] = splitNamespace(job.from);
  const entryOf = async (collection: string, _id: string): Promise<Fields | undefined> => {
    const bytes = await client
      .db('config')
      .collection<{ _id: string }>(collection)
      .findOne({ _id }, { raw: true });
    return bytes === null ? undefined : fieldsOf(bytes);
  };
  if (await entryOf('collections', `${db}.system.buckets.${name}`)) throw timeSeriesRefusal(job);
  const entry = await entryOf('collections', job.from);
  if (entry?.has('timeseriesFields')) throw timeSeriesRefusal(job);
  const primary = (await entryOf('databases', db))?.get('primary');
  const owners = [];
  for (const source of job.cluster?.shards ?? []) {
    const isOwn = (shard: unknown): boolean => shard === source.replicaSet;
    const ranges = entry ? await chunkRanges(client, entry.get('uuid'), isOwn) : [];
    if (entry ? ranges.length > 0 : isOwn(primary)) owners.push({ source, ranges });
  }
  if (owners.length === 0) throw new RecoveryFailure('source', `database ${db} did not exist at that time`);
  return { owners, ...(entry && entry.get('unsplittable') !== true && { sharded: entry }) };
}

/** Replaces the files of the previous replica set. */
async function contextFor(context: RecoveryContext, source: RecoverySource): Promise<RecoveryContext> {
  await rm(dataPathOf(context), { recursive: true, force: true });
  return { ...context, options: withLayoutOf(context.options, source) };
}

/** Returns the result in words. */
export async function restoreClusterCollection(
  context: RecoveryContext,
  job: Job,
  target: CopyTarget,
): Promise<string> {
  const onRouter = <T>(work: (live: MongoClient) => Promise<T>): Promise<T> =>
    onLive(target.config(), job.cluster?.router, context.signal, work).catch((error: unknown) =>
      Promise.reject(copyFailure(error, job)),
    );
  const copied = await onRouter((live) => isCopied(live, job.to, target.record()));
  const { sharded, owners } = await withNamespaces(context, job, [], ({ client }) =>
    readRouting(client, job),
  );
  if (sharded === undefined) {
    const { source } = owners[0]!;
    return restoreCollection(await contextFor(context, source), { ...job, source }, target);
  }
  if (copied) return `restored ${job.from} as ${job.to}, with the same shard key`;
  const [fromDb, fromName] = splitNamespace(job.from);
  const [toDb, name] = splitNamespace(target.record().temporary);
  let copy: Copy | undefined;
  let count = 0;
  for (const owner of owners) {
    const { source, ranges } = owner;
    await withNamespaces(
      await contextFor(context, source),
      { ...job, source },
      [job.from],
      async (recovered) => {
        const scratch = recovered.client;
        const listed = await readSource(recovered, job);
        const keyIndex = await shardKeyIndex(scratch, job.from, sharded.get('key') as Fields);
        if (keyIndex === undefined || !new UUID(listed.uuid).equals(sharded.get('uuid') as UUID))
          throw new RecoveryFailure(
            'source',
            `at that time, ${source.replicaSet} had no shard key index of ${job.from}, or the collection was being replaced; choose another time, or clone the snapshot`,
          );
        const from = { db: scratch.db(fromDb), name: fromName };
        const indexes = await indexesOf(context, from.db, fromName, listed);
        const isKeyIndex = (index: Fields): boolean => index.get('name') === keyIndex.get('name');
        await onRouter(async (live) => {
          const db = live.db(toDb);
          if (copy === undefined) {
            await dropTemporary(live, target.record());
            const options = Object.fromEntries(withoutExpiry(listed.options, job.from, context));
            copy = await createCopy(db, name, options);
            await createIndexes(context, copy, indexes.filter(isKeyIndex));
            await write(live.db('admin'), {
              shardCollection: `${toDb}.${name}`,
              key: sharded.get('key'),
              unique: sharded.get('unique') === true,
              collation: { locale: 'simple' },
            });
          }
          const to = { ...copy, db };
          // A shard also has the documents that a migration has left behind, or is still copying.
          const owned = ranges.map((range) => rangeQuery(keyIndex, range));
          count += await copyDocuments(context, from, to, owned);
          if (owner !== owners.at(-1)) return;
          const otherIndexes = indexes.filter((index) => !isKeyIndex(index));
          await createIndexes(context, to, otherIndexes);
          const counting = db.collection(name).countDocuments({}, { readConcern: { level: 'majority' } });
          const found = await whileListed(context, to, counting);
          if (found !== count)
            throw new RecoveryFailure('transient', `the copy has ${found} of ${count} documents`);
          await renameCopy(context, job, target, to);
        });
      },
    );
  }
  return `restored ${formatCount(count, 'document')} of ${job.from} as ${job.to}, with the same shard key`;
}
