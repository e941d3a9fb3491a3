/** Finds out why a migration aborts. The changelog seldom says, so this compares the indexes and reads the servers' logs. */

import type { Document, MongoClient } from 'mongodb';
import { attempt } from '../../../base/attempt.ts';
import { timeLimit } from '../../../driver/command.ts';
import type { FailingMigration } from '../../../protocol/stuckWork.ts';
import { type ClusterReader, readConfig } from '../../core/database/clusterReader.ts';
import { MESSAGE_LENGTH } from '../../core/limits.ts';
import { compareIndexes } from '../shardRemoval/indexes.ts';
import type { Aborted } from './abortedMigrations.ts';

/** The ids of the log messages "Migration failed" of the balancer, and "Batch application failed" of a recipient. */
const MIGRATION_FAILED = 21872;
const INSERT_FAILED = 6718407;
/** All that a recipient tells the balancer after an insert has failed. */
const INSERT_INTERRUPTED = 'Location6718402';
const DUPLICATE_KEY = /E11000|DuplicateKey/;

export type Diagnosis = Pick<FailingMigration, 'cause' | 'indexes' | 'error'>;

/** `collection` is a document of `config.collections`. Undefined if nothing names a cause. */
export async function diagnose(
  cluster: ClusterReader,
  collection: Document,
  { from, to, error: recorded }: Aborted,
): Promise<Diagnosis | undefined> {
  const [donor] = await readConfig(cluster.router, 'shards', { _id: from });
  const [recipient] = await readConfig(cluster.router, 'shards', { _id: to });
  if (donor === undefined || recipient === undefined) return undefined;

  // A shard may be down, which the balancer's error then says.
  const indexes = await compareIndexes(cluster, [collection], donor, [recipient]).catch(() => undefined);
  const [missing] = indexes?.missingIndexes ?? [];
  if (indexes?.withoutShardKeyIndex.length) return { cause: 'shardKeyIndex' };
  if (missing !== undefined) return { cause: 'missingIndexes', indexes: missing.indexes };

  const error = (await balancerError(cluster.router, collection, from)) ?? recorded;
  if (error?.includes(INSERT_INTERRUPTED)) {
    const failures = await logLines(await cluster.primaryOf(recipient), INSERT_FAILED);
    if (DUPLICATE_KEY.test(failures.at(-1) ?? '')) return { cause: 'duplicateKey' };
  }
  return error === undefined ? undefined : causeOfError(error);
}

/** From the last thousand lines, which the server keeps in memory. A long line is cut. */
async function logLines(server: MongoClient, id: number): Promise<readonly string[]> {
  const { log } = await server.db('admin').command({ getLog: 'global' }, timeLimit());
  return (log as string[]).filter((line) => line.includes(`"id":${id},`));
}

async function balancerError(
  configServer: MongoClient,
  { _id, uuid }: Document,
  from: string,
): Promise<string | undefined> {
  const failures = (await logLines(configServer, MIGRATION_FAILED)).flatMap(
    (line): Document | [] => attempt(() => JSON.parse(line).attr, undefined) ?? [],
  );
  // The balancer names a collection by its UUID or by its namespace, depending on the release.
  const isOwn = (migration: string): boolean =>
    [uuid, _id].some((name) => migration.startsWith(`${name}:`)) && migration.includes(`from ${from},`);
  const error = failures.findLast(({ migrateInfo }) => isOwn(String(migrateInfo)))?.['error'];
  return typeof error === 'object' ? `${error.codeName}: ${error.errmsg}` : error;
}

export function causeOfError(message: string): Diagnosis {
  // The values of keys and documents follow the first brace.
  const error = message.replace(/\{.*/s, '{…}').slice(0, MESSAGE_LENGTH);
  if (DUPLICATE_KEY.test(message)) return { cause: 'duplicateKey', error };
  return { cause: /orphaned|range deletion/i.test(message) ? 'orphans' : 'unknown', error };
}
