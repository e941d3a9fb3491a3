/** Turns recovered data into a directory on which a member can start at once. Every member must reach the same result. */

import { BSON, Long, type MongoClient, Timestamp } from 'mongodb';
import { opTimeOf } from '../../../backup/archive/chains.ts';
import type { Cursor } from '../../../backup/oplog/cursor.ts';
import { CONCERNS_ID, clusterSettingsOf, readClusterDocuments } from '../../../backup/settings/cluster.ts';
import { type Bytes, GIB, MIB, SECOND } from '../../../base/units.ts';
import { OPLOG, oplogOf, STORAGE_STATS } from '../../../driver/oplog.ts';
import { OPLOG_SIZE } from '../../../model/mongodb/serverOptions.ts';
import { listAt } from '../../../model/schema/paths.ts';
import { type ConfigSettings, modesOf, writeConcernWarning } from '../../../protocol/databaseSettings.ts';
import {
  type RecoveryJob,
  type RecoveryReport,
  type ReplicaSetSeed,
  TRANSFORMED,
} from '../../../protocol/recovery.ts';
import { REPLAY_FAILED } from '../../../protocol/restoreCause.ts';
import { readSpace } from '../../core/host/space.ts';
import { type RecoveryContext, RecoveryFailure } from '../../jobs/context.ts';
import { dataPathOf, withMongod } from '../../jobs/scratchMongod.ts';
import { RESTORED } from '../backup/archive/history.ts';
import { dropBackupState } from '../backup/methods.ts';
import { compareSnapshot, removeRecordFile } from '../databaseSettings/record.ts';
import { joinCluster } from './clusterIdentity.ts';
import { correctCounts } from './counts.ts';
import { flushAll } from './flush.ts';
import { type Recovered, withRecoveredData } from './replay.ts';
import { applyTransform, transformedDigest } from './transform.ts';

/** Collections of `config` that refer to oplog entries that no longer exist. A primary creates them again. */
const STALE_CONFIG = ['transactions', 'image_collection'];

/** A file of this size is deleted faster than mongod starts. */
const SMALL_OPLOG: Bytes = 64 * MIB;

/** Without the option, mongod's own default. */
function oplogSize({ options, directory }: RecoveryContext): Bytes {
  const share = Math.floor((readSpace(directory)?.freeBytes ?? 0) / 20);
  return Number(options[OPLOG_SIZE]) * MIB || Math.min(Math.max(share, 990 * MIB), 50 * GIB);
}

export async function dropSourceState(client: MongoClient): Promise<void> {
  await dropBackupState(client);
  for (const name of STALE_CONFIG) await client.db('config').dropCollection(name);
  await client.db('config').collection('system.indexBuilds').deleteMany({});
  await client.db('local').dropDatabase();
}

/** Another restore blocks user writes while it takes its safety backup. Nothing would lift that block on this data. */
export async function removeWriteBlock(
  context: Pick<RecoveryContext, 'warn'>,
  client: MongoClient,
): Promise<void> {
  const config = client.db('config');
  await config
    .collection('sharding_configsvr_coordinators')
    .deleteMany({ '_id.coordinatorType': 'setUserWriteBlockMode' });
  const blocks = config.collection('user_writes_critical_sections');
  if ((await blocks.findOne()) === null) return;
  await blocks.drop();
  context.warn('user writes were blocked at that time, and are allowed now');
}

/**
 * Resets a default write concern that names an undefined mode, because the server then refuses every
 * write and every reconfiguration. Returns whether it did.
 */
async function resetUndefinedWriteConcern(
  context: RecoveryContext,
  client: MongoClient,
  { config }: ReplicaSetSeed,
): Promise<boolean> {
  const modes = Object.keys(modesOf(config['settings'] as ConfigSettings['settings']));
  const cluster = clusterSettingsOf(await readClusterDocuments(client));
  const warning = writeConcernWarning(cluster, { members: Number.POSITIVE_INFINITY, modes });
  if (warning === null) return false;
  await client
    .db('config')
    .collection<{ _id: string }>('settings')
    .updateOne({ _id: CONCERNS_ID }, { $set: { 'defaultWriteConcern.w': 'majority' } });
  context.warn(warning);
  return true;
}

/** Writes the new replica set's oplog, whose only entry says which entry the data ends with, or why no replay leads to this data. */
async function seedReplicaSet(
  context: RecoveryContext,
  client: MongoClient,
  { config, term, at }: ReplicaSetSeed,
  { last, altered }: { readonly last: Cursor; readonly altered: string | null },
): Promise<void> {
  const local = client.db('local');
  const seconds = Math.max(Math.floor(at / SECOND), Number(last.ts >> 32n) + 1);
  await local.createCollection(OPLOG, { capped: true, size: oplogSize(context) });
  const entry = {
    op: 'n',
    ns: '',
    o: { msg: RESTORED, ...(altered === null ? { last: opTimeOf(last) } : { altered }) },
    ts: new Timestamp({ t: seconds, i: 1 }),
    t: Long.fromNumber(term),
    v: Long.fromNumber(2),
    wall: new Date(seconds * SECOND),
  };
  await local.collection(OPLOG).insertOne(entry, { forceServerObjectId: true });
  await local
    .collection('system.replset')
    .insertOne({ protocolVersion: 1, ...BSON.EJSON.deserialize(config), term });
}

type DirectoryJob = Extract<RecoveryJob, { kind: 'directory' }>;

/** What would keep a later replay from passing this restore; null if nothing. */
async function unfinishedWork(
  client: MongoClient,
  { term }: ReplicaSetSeed,
  { last, unfinishedIndexes }: Recovered,
): Promise<string | null> {
  if (unfinishedIndexes.length > 0) return 'the restore has dropped an index that was being built';
  if (last.term >= term) return 'the restored oplog has a later election term than the database';
  const open = await client.db('config').collection('transactions').findOne({ state: 'inProgress' });
  return open && 'the restored oplog ends within a transaction';
}

/** Adapts the restored data to its new replica set. Returns why no replay of the oplog leads to the adapted data; null if one does. */
async function adaptData(
  context: RecoveryContext,
  job: DirectoryJob,
  client: MongoClient,
  recovered: Recovered,
): Promise<string | null> {
  const difference = job.skipChecks ? null : await compareSnapshot(client, dataPathOf(context));
  if (difference !== null)
    throw new RecoveryFailure(
      'source',
      `the restored data does not match the source: ${difference}`,
      REPLAY_FAILED,
    );
  await removeRecordFile(dataPathOf(context));
  const altered = (await resetUndefinedWriteConcern(context, client, job.seed))
    ? 'the restore has reset the default write concern'
    : await unfinishedWork(client, job.seed, recovered);
  await removeWriteBlock(context, client);
  await dropSourceState(client);
  if (job.seed.cluster) await joinCluster(client, job.seed.cluster, job.source.replicaSet);
  await correctCounts(context, client, recovered.counted, job.skipChecks === true);
  return altered;
}

async function hasSmallOplog(client: MongoClient): Promise<boolean> {
  const stats = await oplogOf(client).aggregate([STORAGE_STATS]).next();
  return stats?.['storageStats'].storageSize < SMALL_OPLOG;
}

/** The only member of a replica set needs no digest, because it is compared with no other. */
async function transformData(
  context: RecoveryContext,
  { transform, seed }: DirectoryJob,
  client: MongoClient,
): Promise<Pick<RecoveryReport, 'altered' | 'transformed'> & { readonly digest?: string }> {
  if (transform === undefined) return {};
  const result = { altered: TRANSFORMED, transformed: await applyTransform(context, client, transform) };
  const isAlone = listAt(seed.config, 'members').length === 1;
  return isAlone ? result : { ...result, digest: await transformedDigest(context, client, transform) };
}

export async function prepareDirectory(
  context: RecoveryContext,
  job: DirectoryJob,
): Promise<
  Pick<RecoveryReport, 'position' | 'oplogFile' | 'replay' | 'unfinishedIndexes' | 'altered' | 'transformed'>
> {
  const target = { ...job, confidential: job.transform !== undefined };
  const result = await withRecoveredData(context, target, async (client, recovered) => {
    const isLastStart = recovered.oplogFile.skippedBytes > 0 && (await hasSmallOplog(client));
    const altered = await adaptData(context, job, client, recovered);
    // mongod allows these writes only if it has started with a replica set's config, which the next start lacks.
    const adapted = { ...recovered, altered, ...(await transformData(context, job, client)) };
    if (isLastStart) await seedReplicaSet(context, client, job.seed, adapted);
    return { ...adapted, isLastStart };
  });
  const { last, oplogFile, replay, unfinishedIndexes, altered, transformed, digest, isLastStart } = result;
  // Only the next start deletes the file of the old oplog. A large one would delay the member's.
  if (!isLastStart)
    await withMongod(context, {}, (client) => seedReplicaSet(context, client, job.seed, result));
  await flushAll(context);
  const position = `${last.ts >> 32n}.${last.ts & 0xffff_ffffn}/${last.term}${digest ? `/${digest}` : ''}`;
  return {
    position,
    oplogFile,
    replay,
    ...(altered && { altered }),
    ...(transformed && { transformed }),
    ...(job.seed.cluster && unfinishedIndexes.length > 0 && { unfinishedIndexes }),
  };
}
