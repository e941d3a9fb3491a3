/** Turns a snapshot into a data directory from which a new member can catch up. Its checkpoint stays as it is. */
import { type Document, Long, type MongoClient, Timestamp } from 'mongodb';
import { type Bytes, formatMoment, type Millis, SECOND } from '../../../base/units.ts';
import { LOCAL } from '../../../driver/command.ts';
import { oplogEdge, oplogOf, STORAGE_STATS } from '../../../driver/oplog.ts';
import type { OplogFileUse } from '../../../model/kinds/oplogFile.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import type { RecoveryJob, RecoverySource } from '../../../protocol/recovery.ts';
import { type RecoveryContext, RecoveryFailure } from '../../jobs/context.ts';
import { dataPathOf, withMongod } from '../../jobs/scratchMongod.ts';
import { withSpace } from '../../jobs/space.ts';
import { removeRecordFile } from '../databaseSettings/record.ts';
import { flushAll } from '../snapshotRestore/flush.ts';
import { type History, readLastWrite, rebuildOplog } from '../snapshotRestore/oplogHistory.ts';
import { blameMissingFiles, requireAllViews, skippingOplogFile } from '../snapshotRestore/skipOplogFile.ts';
import { inspect, missingBytes, restoreFiles } from '../snapshotRestore/snapshotFiles.ts';
import { Primary } from './primary.ts';

type SeedJob = Extract<RecoveryJob, { kind: 'seed' }>;
type OpTime = NonNullable<Awaited<ReturnType<typeof oplogEdge>>>;

const OPLOG_CHECK_INTERVAL: Millis = 15 * SECOND;
/** An initial sync does not copy the oplog, but takes about three times as long for the rest. */
const MAX_OPLOG_SHARE = 0.7;

const unusable = (message: string): RecoveryFailure => new RecoveryFailure('source', message);

/** An equal timestamp and term mean an equal history up to that entry. */
async function checkOplog(primary: MongoClient, { ts, t }: OpTime): Promise<void> {
  const options = { projection: { ts: 1 }, readConcern: { level: 'majority' } } as const;
  if ((await oplogOf(primary).findOne({ ts, t: Long.fromNumber(t) }, options)) !== null) return;
  const oldest = await oplogEdge(primary, 'oldest', LOCAL);
  throw unusable(
    oldest?.ts.greaterThan(ts)
      ? `the primary's oplog no longer reaches back to the snapshot, only to ${formatMoment(oldest.ts.t * SECOND)}`
      : 'the snapshot has writes that the replica set does not have',
  );
}

async function oplogSizes(
  primary: MongoClient,
): Promise<{ readonly storageSize: Bytes; readonly maxSize: Bytes }> {
  const stats = await oplogOf(primary).aggregate([STORAGE_STATS], LOCAL).next();
  return stats?.['storageStats'];
}

/** Ends a download that has outlasted the oplog. */
async function whileInOplog(
  context: RecoveryContext,
  check: () => Promise<void>,
  work: (context: RecoveryContext) => Promise<void>,
): Promise<void> {
  const overtaken = new AbortController();
  const timer = setInterval(
    () => check().catch((error) => error instanceof RecoveryFailure && overtaken.abort(error)),
    OPLOG_CHECK_INTERVAL,
  );
  await work({ ...context, signal: AbortSignal.any([context.signal, overtaken.signal]) }).finally(() => {
    clearInterval(timer);
    overtaken.signal.throwIfAborted();
  });
}

interface Identity {
  /** With its BSON types. */
  readonly config: Document | null;
  /** Empty unless the server belongs to a shard. */
  readonly configServers: readonly string[];
}

async function identityOf(client: MongoClient): Promise<Identity> {
  const config = await client
    .db('local')
    .collection('system.replset')
    .findOne({}, { ...LOCAL, promoteValues: false });
  const shard = await client
    .db('admin')
    .collection<{ _id: string; configsvrConnectionString: string }>('system.version')
    .findOne({ _id: 'shardIdentity' }, LOCAL);
  const isShard = shard !== null && config?.['configsvr'] !== true;
  return { config, configServers: isShard ? shard.configsvrConnectionString.split(/[/,]/).slice(1) : [] };
}

/**
 * Checks the files against the primary, and gives them its configuration. Their own may list this member's address as a
 * voter, and the member would then vote, or elect itself, without the writes since the snapshot.
 */
export async function adoptFiles(files: MongoClient, primary: MongoClient, self: string): Promise<void> {
  const [old, current, last] = await Promise.all([
    identityOf(files),
    identityOf(primary),
    oplogEdge(files, 'newest'),
  ]);
  if (last === null || old.config === null) throw unusable('the snapshot lacks the local database');
  if (!current.config?.['settings'].replicaSetId.equals(old.config['settings']?.replicaSetId))
    throw unusable('the snapshot is of another replica set with the same name');
  await checkOplog(primary, last);
  if (
    current.configServers.length > 0 &&
    !old.configServers.some((host) => current.configServers.includes(host))
  )
    throw unusable('all config servers were replaced after the snapshot');
  if (current.config['members'].some(({ host }: Document) => host === self))
    throw new RecoveryFailure('member', 'the member is already in the replica set');
  await files.db('local').collection('system.replset').replaceOne({}, current.config);
}

/**
 * Opens files that lack the oplog's file, and creates an oplog with the entries from their checkpoint on. It is as short as after
 * an initial sync. Its last entry is majority-committed, so no rollback needs an earlier one.
 */
export async function openWithNewOplog(
  context: RecoveryContext,
  source: RecoverySource,
  history: History,
  size: Bytes,
  work: (files: MongoClient) => Promise<void>,
): Promise<void> {
  await withMongod(context, { restore: true, appendsOplog: true }, async (files) => {
    await requireAllViews(context);
    await rebuildOplog(context, source, history, files, { size });
    await files
      .db('local')
      .collection('replset.oplogTruncateAfterPoint')
      .updateOne({}, { $set: { oplogTruncateAfterPoint: new Timestamp(history.lastWrite.ts) } });
    await work(files);
  }).catch((error: unknown) => Promise.reject(blameMissingFiles(error)));
}

export async function prepareSeed(
  context: RecoveryContext,
  { name, self, peers, onlyIfFaster, ...job }: SeedJob,
  config: () => MemberGoalConfig | null,
): Promise<OplogFileUse> {
  const source = { ...job.source, name };
  const primary = new Primary(config, peers);
  const contents = await inspect(context, source);
  const lastWrite = await readLastWrite(context, source);
  if (lastWrite === null) throw unusable("the snapshot's metadata is missing or damaged");
  const check = (client: MongoClient): Promise<void> =>
    checkOplog(client, { ts: new Timestamp(lastWrite.ts), t: Number(lastWrite.term) });
  const adopt = (files: MongoClient): Promise<void> =>
    primary.read(context, (client) => adoptFiles(files, client, self));
  const oplog = await primary.read(context, (client) => check(client).then(() => oplogSizes(client)));
  return skippingOplogFile(context, source, contents, async (selection, oplogFile) => {
    if (selection === null && onlyIfFaster && oplog.storageSize > MAX_OPLOG_SHARE * contents.size)
      throw unusable('the oplog is much larger than the data, so an initial sync is faster');
    const filesBytes = await missingBytes(context, contents);
    await withSpace(context.directory, { filesBytes, replayBytes: 0 }, () =>
      whileInOplog(
        context,
        () => primary.readOnce(check),
        (watched) => restoreFiles(watched, source, contents, selection?.files),
      ),
    );
    context.progress('finish', 0, 0, 'checking the files');
    await removeRecordFile(dataPathOf(context));
    if (selection === null) await withMongod(context, {}, adopt);
    else await openWithNewOplog(context, source, selection.history, oplog.maxSize, adopt);
    await flushAll(context);
    return oplogFile;
  });
}
