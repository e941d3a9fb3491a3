/** Turns a snapshot into a data directory from which a new member can catch up. Its oplog and checkpoint stay as they are. */
import { type Document, Long, type MongoClient, Timestamp } from 'mongodb';
import { readSnapshotMetadata } from '../../../backup/snapshots/metadata.ts';
import { withStorage } from '../../../backup/stored/run.ts';
import { type Bytes, formatMoment, type Millis, SECOND } from '../../../base/units.ts';
import { oplogEdge, oplogOf, STORAGE_STATS } from '../../../driver/oplog.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import type { RecoveryJob } from '../../../protocol/recovery.ts';
import { type RecoveryContext, RecoveryFailure } from '../../jobs/context.ts';
import { dataPathOf, withMongod } from '../../jobs/scratchMongod.ts';
import { withSpace } from '../../jobs/space.ts';
import { removeRecordFile } from '../databaseSettings/record.ts';
import { flushAll } from '../snapshotRestore/flush.ts';
import { inspect, restoreFiles } from '../snapshotRestore/snapshotFiles.ts';
import { Primary } from './primary.ts';

type SeedJob = Extract<RecoveryJob, { kind: 'seed' }>;
type OpTime = NonNullable<Awaited<ReturnType<typeof oplogEdge>>>;

const OPLOG_CHECK_INTERVAL: Millis = 15 * SECOND;
/** An initial sync does not copy the oplog, but takes about three times as long for the rest. */
const MAX_OPLOG_SHARE = 0.7;
const LOCAL = { readConcern: { level: 'local' } } as const;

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

async function checkGain(primary: MongoClient, filesBytes: Bytes): Promise<void> {
  const stats = await oplogOf(primary).aggregate([STORAGE_STATS], LOCAL).next();
  if (stats?.['storageStats'].storageSize > MAX_OPLOG_SHARE * filesBytes)
    throw unusable('the oplog is much larger than the data, so an initial sync is faster');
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

export async function prepareSeed(
  context: RecoveryContext,
  { source, name, self, peers, onlyIfFaster }: SeedJob,
  config: () => MemberGoalConfig | null,
): Promise<void> {
  const primary = new Primary(config, peers);
  const contents = await inspect(context, source);
  const metadata = await withStorage(source.storage, context.signal, (files) =>
    readSnapshotMetadata(files, name),
  );
  const part = metadata?.cluster?.parts.find(({ id }) => id === source.snapshot) ?? metadata;
  if (part === null) throw unusable("the snapshot's metadata is missing or damaged");
  const { seconds, increment, term } = part.lastWrite;
  const check = (client: MongoClient): Promise<void> =>
    checkOplog(client, { ts: new Timestamp({ t: seconds, i: increment }), t: term });
  await primary.read(context, async (client) => {
    await check(client);
    if (onlyIfFaster) await checkGain(client, contents.size);
  });
  await withSpace(context.directory, { filesBytes: contents.size, replayBytes: 0 }, () =>
    whileInOplog(
      context,
      () => primary.readOnce(check),
      (watched) => restoreFiles(watched, source, contents),
    ),
  );
  context.progress('finish', 0, 0, 'checking the files');
  await removeRecordFile(dataPathOf(context));
  await withMongod(context, {}, (files) =>
    primary.read(context, (client) => adoptFiles(files, client, self)),
  );
  await flushAll(context);
}
