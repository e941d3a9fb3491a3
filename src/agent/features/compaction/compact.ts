/** Runs `compact` on the collections of one member, the largest first. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Document, type MongoClient, Timestamp } from 'mongodb';
import { type Bytes, formatDuration, MIB, type Millis, SECOND } from '../../../base/units.ts';
import { timeOf, timestampAt } from '../../../collections/oplog/timestamp.ts';
import { codeOf, ignoreRefusal, NAMESPACE_NOT_FOUND } from '../../../driver/command.ts';
import { oplogOf } from '../../../driver/oplog.ts';
import { type CompactionReport, NAMED_COLLECTIONS } from '../../../protocol/compaction.ts';
import type { CommandOf } from '../../../protocol/goalConfig.ts';
import {
  catalogFilter,
  readStoredCollections,
  readUnusedSpace,
  type StoredCollection,
  sizeOf,
} from '../monitor/diskUsage.ts';

/** Marks the job's commands, so that they can be found and killed. */
const COMMENT = 'belay compact';
/** WiredTiger does not compact for less. */
const LEAST_GAIN: Bytes = MIB;
/** Only a write advances the snapshot history window, and an idle primary writes a no-op within this time. */
const IDLE_DELAY: Millis = 25 * SECOND;
const RETRY_DELAY: Millis = 10 * SECOND;
/** `Interrupted` when WiredTiger gives up under cache pressure, and `OperationFailed` while another compaction runs. */
const BUSY: readonly unknown[] = [11_601, 96];
const ATTEMPTS = 3;
/** The first wire version whose `compact` takes `freeSpaceTargetMB`, without which it skips files with under 20 MB free. */
const WIRE_VERSION_8_0 = 25;

export interface Job {
  readonly command: CommandOf<'compact'>;
  readonly client: MongoClient;
  readonly dataPath: string;
  readonly signal: AbortSignal;
  /** Until the job's end. The server enforces it too, in case the agent dies. */
  readonly remaining: () => Millis;
  readonly report: () => CompactionReport;
  readonly update: (change: Partial<CompactionReport>) => void;
}

/** The running `compact` commands of any job, also of an earlier agent. */
export const runningCommands = (client: MongoClient): Promise<Document[]> =>
  client
    .db('admin')
    .aggregate([{ $currentOp: { allUsers: true } }, { $match: { 'command.comment': COMMENT } }])
    .toArray();

/**
 * Kills the running `compact` commands, and returns whether there were any. Before 8.0, a killed
 * `compact` still finishes its collection.
 */
export async function killCompaction(client: MongoClient): Promise<boolean> {
  const running = await runningCommands(client);
  for (const { opid } of running) await client.db('admin').command({ killOp: 1, op: opid });
  return running.length > 0;
}

export async function compactMember(job: Job): Promise<void> {
  const { client, command, dataPath, signal } = job;
  await killCompaction(client);
  const collections = await readStoredCollections(client, dataPath, catalogFilter(command.collections));
  const names = new Set(collections.flatMap(({ db, namespace }) => [namespace, `${db}.*`]));
  job.update({ found: command.collections.filter((name) => names.has(name)) });
  const large = collections.filter(({ bytes }) => bytes > LEAST_GAIN);
  if (large.length > 0) await outlastSnapshotHistory(job);
  for (const [i, collection] of large.entries()) {
    signal.throwIfAborted();
    job.update({ message: `compacting ${collection.namespace} (${i + 1} of ${large.length})` });
    const before = await sizeOf(dataPath, collection.files);
    try {
      await compactCollection(job, collection);
    } finally {
      noteFreed(job, collection.namespace, Math.max(0, before - (await sizeOf(dataPath, collection.files))));
    }
  }
}

function noteFreed({ report, update }: Job, namespace: string, bytes: Bytes): void {
  const { freedBytes, largest } = report();
  const ranked = [...largest, { namespace, bytes }].sort((a, b) => b.bytes - a.bytes);
  if (bytes > 0) update({ freedBytes: freedBytes + bytes, largest: ranked.slice(0, NAMED_COLLECTIONS) });
}

/**
 * Waits until the documents that were deleted before the operation have left the snapshot history. An earlier `compact` would
 * keep them, and would use up the free blocks without which a later one does nothing.
 */
async function outlastSnapshotHistory(job: Job): Promise<void> {
  const { client, command, signal } = job;
  const admin = client.db('admin');
  const parameters = await admin.command({ getParameter: 1, minSnapshotHistoryWindowInSeconds: 1 });
  const window = Number(parameters['minSnapshotHistoryWindowInSeconds']) * SECOND + SECOND;
  // The window follows the commit point, which a wrong clock can hold back.
  const deadline = performance.now() + window + IDLE_DELAY - command.ageMillis;
  const windowStart = async (): Promise<Millis> =>
    timeOf((await admin.command({ hello: 1 }))['lastWrite'].majorityOpTime.ts.toBigInt()) - window;
  const deletedAt = performance.now() < deadline ? await lastDeletion(job, await windowStart()) : 0;
  while (performance.now() < deadline && (await windowStart()) < deletedAt) {
    job.update({
      message: `waiting up to ${formatDuration(window - SECOND)} for deleted documents to leave the snapshot history`,
    });
    await sleep(SECOND, undefined, { signal });
  }
  // Only a checkpoint shows the blocks that recent deletions have freed.
  await admin.command({ fsync: 1 });
}

/** Zero if no document was deleted since that time. */
async function lastDeletion({ client, remaining }: Job, since: Millis): Promise<Millis> {
  const filter = {
    ts: { $gte: new Timestamp(timestampAt(since)) },
    $or: [{ op: 'd' }, { 'o.applyOps.op': 'd' }],
  };
  const options = {
    sort: { $natural: -1 },
    projection: { ts: 1 },
    maxTimeMS: remaining(),
    comment: COMMENT,
  } as const;
  const entry = await oplogOf(client).findOne(filter, options);
  return entry === null ? 0 : timeOf(entry['ts'].toBigInt());
}

/** Repeats while that is worthwhile, because one pass can leave half of the free space. */
async function compactCollection(job: Job, collection: StoredCollection): Promise<void> {
  const { client, signal } = job;
  const { maxWireVersion } = await client.db('admin').command({ hello: 1 });
  const target = maxWireVersion >= WIRE_VERSION_8_0 && { freeSpaceTargetMB: LEAST_GAIN / MIB };
  const db = client.db(collection.db);
  const limits = (): object => ({ maxTimeMS: job.remaining(), comment: COMMENT });
  // With a filter, `notablescan` would refuse the scan.
  const scan = { count: collection.name, hint: { $natural: 1 } };
  let unused = await readUnusedSpace(client, collection);
  for (let attempt = 1; attempt <= ATTEMPTS && unused.reusableBytes >= LEAST_GAIN; attempt++) {
    try {
      // compact drops deleted documents only from the pages in the cache, and copies the other blocks as they are.
      if (attempt === 1 && unused.deletedBytes >= LEAST_GAIN)
        await db.command({ ...scan, ...limits() }).catch(ignoreRefusal);
      signal.throwIfAborted();
      await db.command({ compact: collection.name, force: !job.command.asSecondary, ...target, ...limits() });
    } catch (failure) {
      if (codeOf(failure) === NAMESPACE_NOT_FOUND) return;
      if (attempt === ATTEMPTS || !BUSY.includes(codeOf(failure))) throw failure;
      await sleep(RETRY_DELAY, undefined, { signal });
    }
    unused = await readUnusedSpace(client, collection);
  }
  job.update({ unusedBytes: job.report().unusedBytes + unused.reusableBytes });
}
