/** Brings restored files to the target time. The saved entries are appended to their oplog, and startup recovery applies them. */

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { Long, type MongoClient, Timestamp, UUID } from 'mongodb';
import { savedSpace } from '../../../backup/methods.ts';
import { type Cursor, entriesAfter } from '../../../backup/oplog/cursor.ts';
import { replaySpace } from '../../../backup/oplog/space.ts';
import { OplogSample } from '../../../backup/replay/sample.ts';
import { type CollectionName, checkSample } from '../../../backup/replay/sampleCheck.ts';
import { directoryFiles } from '../../../backup/storage/files.ts';
import { withStorage } from '../../../backup/stored/run.ts';
import type { RestorePoint } from '../../../base/oplogPosition.ts';
import { type Bytes, formatMoment, MIB, SECOND } from '../../../base/units.ts';
import { liveCollections } from '../../../collections/liveCatalog.ts';
import { splitNamespace } from '../../../collections/namespace.ts';
import { insertRaw } from '../../../collections/oplog/insert.ts';
import { transactionUntil } from '../../../collections/oplog/live.ts';
import { outcomeOf } from '../../../collections/oplog/prepared.ts';
import { timestampAt } from '../../../collections/oplog/timestamp.ts';
import { RawDocument } from '../../../collections/rawDocument.ts';
import { OPLOG, oplogEdge } from '../../../driver/oplog.ts';
import type { OplogFileUse } from '../../../model/kinds/oplogFile.ts';
import type { Replay } from '../../../model/kinds/replay.ts';
import type { IndexName, RecoverySource } from '../../../protocol/recovery.ts';
import { BACKUP_UNUSABLE, REPLAY_FAILED } from '../../../protocol/restoreCause.ts';
import { PART_OPLOG } from '../../../protocol/snapshot.ts';
import { readTail } from '../../../system/files.ts';
import { measuring, type RecoveryContext, RecoveryFailure } from '../../jobs/context.ts';
import { truncatesOplog } from '../../jobs/scratchConfig.ts';
import { logPathOf, withMongod } from '../../jobs/scratchMongod.ts';
import { withSpace } from '../../jobs/space.ts';
import { clusterEntries } from './clusterOplog.ts';
import { joinedEntries, type Leg, legsOf, type ResolvedSource } from './continuation.ts';
import { type History, historyEntries, rebuildOplog } from './oplogHistory.ts';
import { saved } from './savedOplog.ts';
import { blameMissingFiles, requireAllViews, skippingOplogFile } from './skipOplogFile.ts';
import {
  type Contents,
  checkFiles,
  inspect,
  missingBytes,
  NeedsMoreFiles,
  restoreFiles,
  restoreOplog,
} from './snapshotFiles.ts';

/** The last entry creates this collection in `admin`, which proves that recovery has applied them all. */
const MARKER = 'belay.replayed';
/** The largest size that mongod accepts, so that it truncates no entry. */
const UNLIMITED_MB = 1024 ** 3;
const PRE_IMAGES = 'system.preimages';

/**
 * Recovery runs on a replica set member that is not in its own configuration, whose only host is a socket that does not
 * exist. `recoverFromOplogAsStandalone` would give a replayed index without a collation the collation of its collection.
 */
const RECOVERY_CONFIG = {
  _id: 'recovery',
  version: 1,
  protocolVersion: 1,
  members: [{ _id: 0, host: './absent.sock' }],
};

const RECOVERY = {
  replicaSet: RECOVERY_CONFIG._id,
  parameters: {
    takeUnstableCheckpointOnShutdown: true,
    // Keeps no history of the replayed writes in the cache.
    startupRecoveryForRestore: true,
    // Logs each batch.
    logComponentVerbosity: JSON.stringify({ storage: { recovery: 2 } }),
  },
};
const APPLYING = /operations in batch".*?"firstOpTime":\D*(\d+)/g;
const LOG_TAIL: Bytes = 64 * 1024;

export interface Target extends Partial<RestorePoint> {
  readonly source: ResolvedSource;
  readonly skipChecks?: boolean;
  /** Replaces the saved oplog. It yields the entries after `last`, and advances `last`. */
  readonly entries?: (last: Cursor) => AsyncGenerator<RawDocument>;
  /** The disk space for replaying `entries`. */
  readonly replayBytes?: Bytes;
  /** Why the oplog's file is read even if the saved oplog could replace it. */
  readonly allFilesReason?: string;
  /** See `Mode.confidential`. */
  readonly confidential?: boolean;
}

/** Some of a snapshot's files. */
export interface Selection {
  readonly files: readonly string[];
  /** Present if the files lack the oplog's. */
  readonly history?: History | undefined;
  /** The files lack collections other than the oplog. */
  readonly lacksCollections?: boolean;
  /** Selects among the entries that are added to the oplog after the checkpoint. It is called in their order. */
  readonly keep?: (entry: RawDocument) => boolean;
  /** Runs after the first start with `--restore`, while its log exists. */
  readonly opened?: (client: MongoClient) => Promise<void>;
}

export interface Recovered {
  /** The last entry of the source that the data contains. */
  readonly last: Cursor;
  /** The UUIDs, in hex, of the collections in which the saved entries insert or delete documents. */
  readonly counted: ReadonlySet<string>;
  readonly unfinishedIndexes: readonly IndexName[];
  readonly replay: Replay;
}

const legsTo = ({ source, time, increment }: Target): readonly Leg[] =>
  legsOf(source, time === undefined ? undefined : { time, increment });

/** The estimated disk space for replaying the saved oplog. */
export async function spaceToReplay(context: RecoveryContext, target: Target): Promise<Bytes> {
  let space = 0;
  for (const { source, until } of target.skipChecks ? [] : legsTo(target))
    if (until !== undefined)
      space += await withStorage(source.storage, context.signal, (files) =>
        savedSpace(files, source, source.restoreTo, until.time, until.increment),
      );
  return space;
}

/** A check, whose cursor has no term, has no room for it and has read it with the files. */
async function* ownOplog(
  context: RecoveryContext,
  source: RecoverySource,
  cursor: Cursor,
): AsyncGenerator<RawDocument> {
  if (cursor.term === 0n) return;
  const path = join(context.directory, PART_OPLOG);
  const oplog = await restoreOplog(context, source, path);
  const files = { ...directoryFiles(context.directory, context.signal), stream: async () => oplog };
  const file = { key: PART_OPLOG, suffix: '.zst', start_ts: new Timestamp(cursor.ts) };
  yield* entriesAfter(files, file, cursor);
  await rm(path);
}

/** The entries after `last`, until the target. It advances `last`. */
export function entriesUntilTarget(
  context: RecoveryContext,
  target: Target,
  last: Cursor,
): AsyncIterable<RawDocument> {
  return joinedEntries(legsTo(target), last, ({ source, after, until }) => {
    const point = until ?? { time: source.restoreTo };
    if (source.oplog === undefined)
      return until === undefined ? [] : saved(context, source, { last, ...point });
    return clusterEntries({
      replicaSet: source.replicaSet,
      last,
      ...point,
      skipChecks: target.skipChecks === true,
      own: (cursor) => (after === undefined ? ownOplog(context, source, cursor) : []),
      saved: (cursor, needsMore) => saved(context, source, { last: cursor, ...point, needsMore }),
    });
  });
}

/** Yields the saved entries from the checkpoint, inclusive, to the target. */
export async function* entriesFromCheckpoint(
  context: RecoveryContext,
  target: Target,
  history: History,
): AsyncGenerator<RawDocument> {
  yield* historyEntries(context, target.source, history);
  yield* entriesUntilTarget(context, target, { ...history.lastWrite });
}

/** Creates the collections that a replay needs and the files lack. Returns the last entry of the snapshot's oplog. */
async function completeFiles(
  context: RecoveryContext,
  source: RecoverySource,
  selection: Selection | null,
  client: MongoClient,
): Promise<Cursor> {
  const { history, lacksCollections, keep, opened } = selection ?? {};
  await opened?.(client);
  const config = client.db('config');
  // Without this collection, mongod aborts at the first write to a collection with pre-images.
  if (lacksCollections && !(await config.listCollections({ name: PRE_IMAGES }, { nameOnly: true }).hasNext()))
    await config.command({ create: PRE_IMAGES, clusteredIndex: true });
  if (history !== undefined) {
    await rebuildOplog(context, source, history, client, { size: UNLIMITED_MB * MIB, keep });
    return { ...history.lastWrite };
  }
  const top = await oplogEdge(client, 'newest');
  if (top === null) throw new RecoveryFailure('source', 'the snapshot has no oplog', BACKUP_UNUSABLE);
  if (truncatesOplog(context))
    await client.db('admin').command({ replSetResizeOplog: 1, size: UNLIMITED_MB });
  return { ts: top.ts.toBigInt(), term: BigInt(top.t) };
}

const markerAfter = ({ ts, term }: Cursor): RawDocument =>
  RawDocument.from({
    op: 'c',
    ns: 'admin.$cmd',
    ui: new UUID(),
    o: { create: MARKER, idIndex: { v: 2, key: { _id: 1 }, name: '_id_' } },
    ts: new Timestamp(ts + 1n),
    t: Long.fromBigInt(term),
    v: Long.fromNumber(2),
    wall: new Date(),
  });

async function appendOplog(
  context: RecoveryContext,
  target: Target,
  selection: Selection | null,
  client: MongoClient,
  sample: OplogSample,
): Promise<Omit<Recovered, 'unfinishedIndexes'>> {
  const local = client.db('local');
  const last = await completeFiles(context, target.source, selection, client);
  const counted = new Set<string>();
  const inFiles = last.ts;
  const size = { entries: 0, oplogBytes: 0 };
  const noteWrites = (entry: RawDocument): void => {
    const nested = entry.text('op') === 'c' ? entry.document('o').documents('applyOps') : [];
    for (const each of [entry, ...nested])
      if (['i', 'd'].includes(each.text('op'))) counted.add(each.uuid('ui'));
  };
  async function* appended(): AsyncGenerator<Buffer> {
    for await (const entry of target.entries?.(last) ?? entriesUntilTarget(context, target, last)) {
      if (selection?.keep?.(entry) === false) continue;
      noteWrites(entry);
      const { prepared = 0n } = outcomeOf(entry) ?? {};
      if (prepared > 0n && prepared <= inFiles)
        for await (const earlier of transactionUntil(client, prepared)) noteWrites(earlier);
      sample.add(entry);
      size.entries++;
      size.oplogBytes += entry.bytes.length;
      yield entry.bytes;
    }
    yield markerAfter(last).bytes;
  }
  const startedAt = performance.now();
  await insertRaw(local, { insert: OPLOG }, appended());
  await local
    .collection('replset.oplogTruncateAfterPoint')
    .updateOne({}, { $set: { oplogTruncateAfterPoint: new Timestamp(last.ts + 1n) } });
  await local.collection('system.replset').deleteMany({});
  await local.collection<typeof RECOVERY_CONFIG>('system.replset').insertOne(RECOVERY_CONFIG);
  return { last, counted, replay: { ...size, millis: performance.now() - startedAt } };
}

/** At the target time these indexes did not exist yet, and no member would finish them. */
async function dropUnfinishedIndexes(
  context: RecoveryContext,
  client: MongoClient,
): Promise<readonly IndexName[]> {
  const unfinished = await client
    .db('admin')
    .aggregate([
      { $listCatalog: {} },
      { $unwind: '$md.indexes' },
      { $match: { 'md.indexes.ready': false } },
      { $project: { ns: 1, index: '$md.indexes.spec.name' } },
    ])
    .toArray();
  for (const { ns, index } of unfinished) {
    const [db, collection] = splitNamespace(ns);
    await client.db(db).command({ dropIndexes: collection, index });
    context.warn(`index ${index} of ${ns} was still being built, and is not restored`);
  }
  return unfinished.map(({ ns, index }) => ({ namespace: ns, index }));
}

async function checkDocuments(client: MongoClient, sample: OplogSample): Promise<void> {
  const names = new Map<string, CollectionName>();
  for await (const collection of liveCollections(client)) names.set(collection.uuid, collection);
  const difference = await checkSample(client, sample, names);
  if (difference !== null)
    throw new RecoveryFailure(
      'source',
      `the restored data does not match the saved oplog: ${difference}`,
      REPLAY_FAILED,
    );
}

/** mongod accepts no connection while it recovers, so its log tells how far it is. */
function showReplay(context: RecoveryContext, last: Cursor): number {
  const reached = Number([...readTail(logPathOf(context), LOG_TAIL).matchAll(APPLYING)].at(-1)?.[1] ?? 0);
  const [at, end] = [reached, Number(last.ts >> 32n)].map((seconds) => formatMoment(seconds * SECOND));
  if (reached > 0) context.progress('replay', 0, 0, `replaying the oplog, at ${at} of ${end}`);
  return reached;
}

async function recover(
  context: RecoveryContext,
  target: Target,
  contents: Contents,
  selection: Selection | null,
  sample: OplogSample,
): ReturnType<typeof appendOplog> {
  const replayBytes =
    target.replayBytes ?? replaySpace(contents.oplogSize, '.zst') + (await spaceToReplay(context, target));
  // A restore of all collections claims the space for all files, because it may fall back to them.
  const filesBytes = await missingBytes(
    context,
    contents,
    selection?.lacksCollections ? selection.files : undefined,
  );
  return withSpace(context.directory, { filesBytes, replayBytes }, async () => {
    context.beforeDownload?.(contents.oplogSize);
    await restoreFiles(context, target.source, contents, selection?.files);
    context.progress('oplog', 0, 0, 'opening the restored files');
    const recovered = await withMongod(
      context,
      { appendsOplog: true, restore: selection !== null },
      (client) => appendOplog(context, target, selection, client, sample),
    );
    context.progress('replay');
    // The replay also runs without a target time: the files hold the last checkpoint, and only their oplog has the later writes.
    const reached = async (): Promise<number> => showReplay(context, recovered.last);
    const mode = { ...RECOVERY, restore: selection?.lacksCollections === true };
    const startedAt = performance.now();
    await measuring(context, reached, withMongod(context, mode, reached));
    const millis = Math.round(recovered.replay.millis + performance.now() - startedAt);
    return { ...recovered, replay: { ...recovered.replay, millis } };
  });
}

/** Returns the indexes that it has dropped. */
async function finishReplay(
  context: RecoveryContext,
  { skipChecks }: Target,
  client: MongoClient,
  sample: OplogSample,
): Promise<readonly IndexName[]> {
  if (!(await client.db('admin').listCollections({ name: MARKER }).hasNext()))
    throw new RecoveryFailure('source', "mongod did not replay the snapshot's oplog");
  await client.db('admin').dropCollection(MARKER);
  if ((await client.db('config').collection('transactions').findOne({ state: 'prepared' })) !== null)
    throw new RecoveryFailure('source', 'a transaction is still prepared after the oplog was replayed');
  const unfinishedIndexes = await dropUnfinishedIndexes(context, client);
  if (!skipChecks) await checkDocuments(client, sample);
  return unfinishedIndexes;
}

/**
 * Runs `work` on a standalone mongod that has the selected files, or all for null, at the target time. With a selection, a failure
 * of mongod or of a check before `work` becomes `NeedsMoreFiles`, as does a check in `work` that throws `REPLAY_FAILED`.
 */
export async function withRecoveredFiles<T>(
  context: RecoveryContext,
  target: Target,
  contents: Contents,
  selection: Selection | null,
  work: (client: MongoClient, recovered: Recovered) => Promise<T>,
): Promise<T> {
  const sample = new OplogSample();
  let stage = 'recovery' as 'recovery' | 'checks' | 'work';
  try {
    const recovered = await recover(context, target, contents, selection, sample);
    context.progress('finish');
    return await withMongod(context, { confidential: target.confidential === true }, async (client) => {
      stage = 'checks';
      const unfinishedIndexes = await finishReplay(context, target, client, sample);
      stage = 'work';
      return work(client, { ...recovered, unfinishedIndexes });
    });
  } catch (error) {
    if (selection === null) throw error;
    const isMismatch =
      error instanceof RecoveryFailure &&
      error.fault === 'source' &&
      (stage === 'checks' || error.restoreCause.code === REPLAY_FAILED.code);
    if (isMismatch) throw NeedsMoreFiles.after(error);
    throw stage === 'work' ? error : blameMissingFiles(error);
  }
}

/** Runs `work` on a standalone mongod that has all data of the target time. */
export async function withRecoveredData<T>(
  context: RecoveryContext,
  target: Target,
  work: (client: MongoClient, recovered: Recovered & { readonly oplogFile: OplogFileUse }) => Promise<T>,
): Promise<T> {
  const contents = await inspect(context, target.source, target.skipChecks);
  const restore = (selection: Selection | null, oplogFile: OplogFileUse): Promise<T> =>
    withRecoveredFiles(
      context,
      target,
      contents,
      selection && { ...selection, opened: () => requireAllViews(context) },
      (client, recovered) => work(client, { ...recovered, oplogFile }),
    );
  if (target.allFilesReason) return restore(null, { skippedBytes: 0, reason: target.allFilesReason });
  return skippingOplogFile(context, target.source, contents, restore);
}

/** Reads the saved oplog until the target, and returns the size of its entries. The snapshot's last entry is only known to the second. */
export async function readSavedOplog(context: RecoveryContext, target: Target): Promise<Bytes> {
  let size = 0;
  context.measures.add(() => size);
  const start = { ts: timestampAt(target.source.restoreTo), term: 0n };
  for await (const { bytes } of entriesUntilTarget(context, target, start)) {
    context.signal.throwIfAborted();
    size += bytes.length;
  }
  return size;
}

/**
 * Reads all that a restore would, and returns the disk space for the replay. The current data is deleted on that estimate,
 * so it is no less than the uncompressed entries.
 */
export async function checkSource(context: RecoveryContext, target: Target): Promise<Bytes> {
  await inspect(context, target.source);
  await checkFiles(context, target.source);
  if (target.time === undefined && target.source.continued === undefined) return 0;
  return Math.max(await readSavedOplog(context, target), await spaceToReplay(context, target));
}

/** Starts and stops mongod in the two ways that a replay does, on whatever the directory holds. */
export async function startInEachMode(context: RecoveryContext): Promise<void> {
  for (const mode of [{ appendsOplog: true }, RECOVERY]) await withMongod(context, mode, async () => {});
}
