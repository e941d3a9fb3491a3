/**
 * Completes the snapshot of a sharded cluster. Its parts were copied at different moments, so each gets the oplog that
 * brings it to one later time. That oplog goes into the repository, so it is encrypted and needs no point-in-time recovery.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { type MongoClient, Timestamp } from 'mongodb';
import { clusterBreakOf } from '../../../../backup/oplog/breaks.ts';
import { endSecond } from '../../../../backup/oplog/clusterTime.ts';
import { type Restic, runRestic } from '../../../../backup/snapshots/cli.ts';
import { writingDurably } from '../../../../backup/snapshots/guard.ts';
import { readSnapshotMetadata, writeSnapshotMetadata } from '../../../../backup/snapshots/metadata.ts';
import { forget, repeatIfLocked } from '../../../../backup/snapshots/repository.ts';
import { compressed } from '../../../../backup/storage/documents.ts';
import type { StorageFiles } from '../../../../backup/storage/files.ts';
import { withStorage } from '../../../../backup/stored/run.ts';
import { formatDuration, HOUR, KIB, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { readEntries } from '../../../../collections/oplog/live.ts';
import type { RawDocument } from '../../../../collections/rawDocument.ts';
import { LOCAL, timeLimit } from '../../../../driver/command.ts';
import { compareSeries } from '../../../../model/mongodb/series.ts';
import {
  type ClusterSnapshotJob,
  measuresOf,
  PART_OPLOG,
  type SnapshotMetadata,
  type SnapshotPart,
} from '../../../../protocol/snapshot.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import { childActivity, type Progress, whileProgressing } from '../../../../system/progress.ts';
import { retry } from '../../../../system/retry.ts';
import { readRecord, systemUserPrefixOf, unlessRefused } from '../../databaseSettings/record.ts';
import type { Cluster } from '../cluster.ts';
import type { JobResult } from '../queue/queue.ts';
import { type SnapshotContext, unlessCancelled } from './context.ts';
import { FIRST_PASS } from './copier.ts';
import { withStorageError } from './passes.ts';

const POLL: Millis = 250;
/** Outlasts an election. */
const RETRY_LIMIT: Millis = 2 * MINUTE;
const RETRY: Millis = 3 * SECOND;
/** For a clock that is behind, and for the outcome of a transaction. */
const SETTLE_LIMIT: Millis = 5 * MINUTE;
const STALL_LIMIT: Millis = HOUR;

/** Another attempt would not help. */
class Inconsistent extends Error {}

interface ClusterContext extends SnapshotContext {
  readonly cluster: Cluster;
}

interface Completion extends ClusterContext, Progress {
  readonly job: ClusterSnapshotJob;
  readonly restic: Restic;
  readonly onSpawn: (pid: number) => void;
}

export const completeSnapshot = (context: ClusterContext, job: ClusterSnapshotJob): Promise<JobResult> =>
  unlessCancelled(context, async (signal) => {
    const { member } = context;
    const restic = { ...job.repository, build: await member.restic(), workDirectory: member.workDirectory };
    const { measure, onSpawn } = childActivity();
    const metadata = await whileProgressing(
      { what: 'saving the oplog', limit: STALL_LIMIT, measure, signal, grace: MINUTE },
      (progress) => complete({ ...context, ...progress, job, restic, onSpawn }),
    );
    // Deleting the Backup removes whatever remains.
    const limited = AbortSignal.any([signal, AbortSignal.timeout(MINUTE)]);
    await forget(restic, [job.name, FIRST_PASS], limited).catch(() => {});
    return metadata;
  });

const retried = <T>({ signal }: Completion, work: () => Promise<T>): Promise<T> =>
  retry(
    { limit: RETRY_LIMIT, pause: RETRY, isTemporary: (error) => !(error instanceof Inconsistent), signal },
    work,
  );

const withFiles = <T>(context: Completion, work: (files: StorageFiles) => Promise<T>): Promise<T> =>
  retried(context, () =>
    withStorage(context.job.repository.storage, context.signal, (files) =>
      bounded(systemClock, work(files), MINUTE),
    ),
  );

async function complete(context: Completion): Promise<SnapshotMetadata> {
  const { name, source, startedAt, balancer } = context.job;
  // The previous agent may have stopped after writing it.
  const written = await withFiles(context, (files) => readSnapshotMetadata(files, name));
  if (written !== null) return written;
  // A change that this check misses is in the oplog, which ends later.
  await retried(context, () => checkCluster(context));
  const seconds = Math.max(...context.job.parts.map(({ lastWrite }) => lastWrite.seconds)) + 1;
  const capturedAt = Date.now();
  const run = { signal: context.signal, onWait: context.progress };
  const parts = [];
  for (const part of context.job.parts) {
    const { id, addedBytes } = await retried(context, () =>
      repeatIfLocked(context.restic, run, () => saveOplog(context, part, seconds)),
    );
    parts.push({ ...part, oplogId: id, addedBytes: part.addedBytes + addedBytes });
  }
  context.progress('reading the settings');
  const replicaSets = parts.map(({ replicaSet }) => replicaSet);
  const systemUserPrefix = systemUserPrefixOf(context.member.config());
  const withMember = context.cluster.withPrimary.bind(context.cluster);
  const record = await retried(context, () =>
    readRecord({ replicaSets, withMember, systemUserPrefix }).catch(unlessRefused),
  );
  const { id, path, lastWrite, fcv, replicaSet, member } = parts[0]!;
  const versions = parts.map((part) => part.mongodbVersion).sort(compareSeries);
  const metadata: SnapshotMetadata = {
    name,
    id,
    path,
    lastWrite,
    mongodbVersion: versions.at(-1)!,
    fcv,
    replicaSet,
    member,
    source,
    ...(record && { settings: { ...record.settings, balancer } }),
    restoredBytes: parts.reduce((sum, part) => sum + part.restoredBytes, 0),
    addedBytes: parts.reduce((sum, part) => sum + part.addedBytes, 0),
    lockedMillis: Math.max(...parts.map((part) => part.lockedMillis)),
    ...measuresOf(parts),
    startedAt,
    capturedAt,
    finishedAt: Date.now(),
    cluster: { restoreTo: seconds * SECOND, parts },
  };
  await withFiles(context, (files) => writeSnapshotMetadata(files, metadata));
  return metadata;
}

async function checkCluster({ job: { parts }, cluster }: Completion): Promise<void> {
  const copied = parts.flatMap(({ replicaSet, shardIndex }) => (shardIndex === undefined ? [] : replicaSet));
  const shards = await cluster.shards();
  const removed = copied.find((name) => !shards.includes(name));
  if (removed !== undefined)
    throw new Inconsistent(
      `${removed} is no longer a shard of the cluster; lower spec.shardCount if it was the last one, or add it again with addShard`,
    );
  if (shards.toSorted().join() !== copied.toSorted().join())
    throw new Inconsistent(
      `the cluster has the shards ${shards.join(', ')}, and the snapshot has ${copied.join(', ')}`,
    );
  if (parts.some(({ fcv }) => fcv !== parts[0]?.fcv))
    throw new Inconsistent('the replica sets had different feature compatibility versions');
  if (await cluster.isResharding())
    throw new Inconsistent(
      'a collection is being resharded or moved; take a snapshot when that has finished',
    );
}

/** A majority-committed entry after which no write before `limit` can follow, nor the outcome of a transaction prepared by then. */
async function settle(
  { signal }: Completion,
  client: MongoClient,
  rs: string,
  limit: Timestamp,
): Promise<Timestamp> {
  const note = async (): Promise<Timestamp> => {
    const writeConcern = { w: 'majority', wtimeout: 20 * SECOND };
    const command = { appendOplogNote: 1, data: { msg: 'Belay completes a snapshot' }, writeConcern };
    return (await client.db('admin').command(command, timeLimit()))['operationTime'];
  };
  const deadline = performance.now() + SETTLE_LIMIT;
  const pause = (reason: string): Promise<void> =>
    performance.now() < deadline
      ? sleep(POLL, undefined, { signal })
      : Promise.reject(new Inconsistent(`${reason} after ${formatDuration(SETTLE_LIMIT)}`));
  await endSecond(client, (limit.t - 1) * SECOND);
  while ((await note()).lessThan(limit)) await pause(`the clock of ${rs} is still behind the snapshot`);
  const transactions = client.db('config').collection('transactions');
  const open = { state: 'prepared', 'lastWriteOpTime.ts': { $lt: limit } };
  while ((await transactions.findOne(open, { ...LOCAL, ...timeLimit() })) !== null)
    await pause(`a prepared transaction on ${rs} has no outcome`);
  return note();
}

async function* entriesOf(
  client: MongoClient,
  { replicaSet, lastWrite }: SnapshotPart,
  end: Timestamp,
  advance: () => void,
): AsyncGenerator<RawDocument> {
  const start = new Timestamp({ t: lastWrite.seconds, i: lastWrite.increment });
  let last: bigint | undefined;
  for await (const entry of readEntries(client, { ts: { $gte: start, $lte: end } })) {
    const connected = entry.uint64('ts') === start.toBigInt() && entry.uint64('t') === BigInt(lastWrite.term);
    if (last === undefined && !connected)
      throw new Inconsistent(
        `the oplog of ${replicaSet} no longer has the last write in its files; enlarge the oplog, or take the snapshot while there are fewer writes`,
      );
    const reason = last === undefined ? null : clusterBreakOf(entry);
    if (reason !== null) throw new Inconsistent(`while the snapshot was taken, ${reason}`);
    last = entry.uint64('ts');
    advance();
    yield entry;
  }
  if (last !== end.toBigInt()) throw new Error(`the oplog of ${replicaSet} could not be read to its end`);
}

function saveOplog(
  context: Completion,
  part: SnapshotPart,
  seconds: number,
): Promise<{ readonly id: string; readonly addedBytes: number }> {
  const { cluster, restic, signal, job } = context;
  const rs = part.replicaSet;
  const activity = `saving the oplog of ${rs}`;
  context.progress(activity);
  return cluster.withPrimary(rs, async (client) => {
    const end = await settle(context, client, rs, new Timestamp({ t: seconds, i: 0 }));
    const args = ['backup', '--stdin', `--stdin-filename=${PART_OPLOG}`, `--tag=${job.name}`, `--host=${rs}`];
    const limit = job.maxUploadRate ? [`--limit-upload=${Math.ceil(job.maxUploadRate / KIB)}`] : [];
    const messages = await writingDurably(restic, (served) =>
      runRestic(served, [...args, ...limit], {
        signal,
        onSpawn: context.onSpawn,
        input: compressed(entriesOf(client, part, end, context.advance)),
        onRetry: (error) => context.progress(withStorageError(activity, error)),
      }),
    );
    const { snapshot_id: id, data_added_packed: added } = messages.at(-1) ?? {};
    if (typeof id !== 'string') throw new Error('restic did not report a snapshot');
    return { id, addedBytes: Number(added) };
  });
}
