/**
 * Replaces the oplog's file of a snapshot with entries of the saved oplog. Recovery needs only those from the checkpoint to the
 * snapshot's last write, and the earlier ones of the transactions that were open at the checkpoint.
 */
import type { MongoClient, Timestamp } from 'mongodb';
import { savedFiles } from '../../../backup/methods.ts';
import type { Cursor } from '../../../backup/oplog/cursor.ts';
import { readSnapshotMetadata } from '../../../backup/snapshots/metadata.ts';
import { withStorage } from '../../../backup/stored/run.ts';
import { type Bytes, formatMoment, SECOND } from '../../../base/units.ts';
import { insertRaw } from '../../../collections/oplog/insert.ts';
import { timeOf, timestampAt } from '../../../collections/oplog/timestamp.ts';
import type { RawDocument } from '../../../collections/rawDocument.ts';
import { OPLOG } from '../../../driver/oplog.ts';
import type { RecoverySource } from '../../../protocol/recovery.ts';
import type { RecoveryContext } from '../../jobs/context.ts';
import { dataPathOf } from '../../jobs/scratchMongod.ts';
import { recordTimestampIn } from '../databaseSettings/record.ts';
import { saved } from './savedOplog.ts';
import { NeedsMoreFiles } from './snapshotFiles.ts';

/** The compressions in which damage is noticed, as restic would notice it in the oplog's file. */
const CHECKSUMMED: readonly string[] = ['.zst', '.s2', '.snappy', '.gz'];

/** The part of a snapshot's oplog that its tables lack. */
export interface History {
  readonly checkpoint: bigint;
  readonly lastWrite: Readonly<Cursor>;
}

const notSaved = (ts: bigint, entry: string): NeedsMoreFiles =>
  new NeedsMoreFiles(`the saved oplog lacks ${entry}, at ${formatMoment(timeOf(ts))}`, 'oplogFile');

/** The oplog's file has the same entries, so no error of the saved oplog fails the job. */
function unreadable({ signal }: RecoveryContext, error: unknown): NeedsMoreFiles {
  signal.throwIfAborted();
  if (error instanceof NeedsMoreFiles) return error;
  return new NeedsMoreFiles(`the saved oplog cannot be used: ${(error as Error).message}`, 'oplogFile');
}

/** The last oplog entry in the files; null if the snapshot's metadata is missing or damaged. */
export async function readLastWrite(
  { signal }: RecoveryContext,
  { storage, snapshot, name }: RecoverySource,
): Promise<Cursor | null> {
  if (name === undefined) return null;
  const metadata = await withStorage(storage, signal, (files) => readSnapshotMetadata(files, name));
  const part = (metadata?.cluster?.parts ?? [metadata]).find((each) => each?.id.startsWith(snapshot));
  if (!part) return null;
  const { seconds, increment, term } = part.lastWrite;
  return { ts: timestampAt(seconds * SECOND, increment), term: BigInt(term) };
}

/** Throws unless the names of the saved files reach from `from` to the last write. It saves a download that would be in vain. */
async function requireSaved(
  context: RecoveryContext,
  source: RecoverySource,
  from: bigint,
  lastWrite: Cursor,
): Promise<void> {
  const listed = await withStorage(source.storage, context.signal, (files) =>
    savedFiles(files, source, { ts: from - 1n, term: 0n }, timeOf(lastWrite.ts) + SECOND),
  );
  if (listed.some(({ suffix, start }) => start < lastWrite.ts && !CHECKSUMMED.includes(suffix)))
    throw new NeedsMoreFiles('the compression of the saved oplog has no checksums', 'oplogFile');
  const covered = listed.reduce(
    (until, { start, end }) => (start <= until && end > until ? end : until),
    from,
  );
  if (listed[0] === undefined || listed[0].start > from || covered < lastWrite.ts)
    throw notSaved(from, from === lastWrite.ts ? "the snapshot's last write" : "the snapshot's checkpoint");
}

/**
 * Throws `NeedsMoreFiles` if the saved oplog is known to lack the history. `checkpointOf` is called only if it has the last
 * write, so a database that saves no oplog pays nothing for it.
 */
export async function findHistory(
  context: RecoveryContext,
  source: RecoverySource,
  checkpointOf: () => Promise<bigint>,
): Promise<History> {
  const failed = (error: unknown): Promise<never> => Promise.reject(unreadable(context, error));
  const lastWrite = await readLastWrite(context, source).catch(failed);
  if (lastWrite === null) throw new NeedsMoreFiles("the snapshot's last write is not known", 'oplogFile');
  await requireSaved(context, source, lastWrite.ts, lastWrite).catch(failed);
  const checkpoint = await checkpointOf();
  if (checkpoint > lastWrite.ts)
    throw new NeedsMoreFiles("the snapshot's checkpoint is after its last write");
  if (checkpoint < lastWrite.ts) await requireSaved(context, source, checkpoint, lastWrite).catch(failed);
  return { checkpoint, lastWrite };
}

/**
 * Yields the saved entries from `from` to the last write, both inclusive. mongod accepts any entry at the checkpoint, and any gap
 * after it. So this requires an unbroken chain that contains the checkpoint, and that ends with the timestamp and the term of the
 * last write, which means the same history.
 */
export async function* historyEntries(
  context: RecoveryContext,
  source: RecoverySource,
  { checkpoint, lastWrite }: History,
  from = checkpoint,
): AsyncGenerator<RawDocument> {
  const last = { ts: from - 1n, term: 0n };
  const end = { time: timeOf(lastWrite.ts), increment: Number(lastWrite.ts & 0xffff_ffffn) + 1 };
  const awaited = new Set([from, checkpoint]);
  try {
    for await (const entry of saved(context, source, { ...end, last, isHistory: true })) {
      const [next = last.ts] = awaited;
      if (last.ts > next) throw notSaved(next, 'an entry that the recovery begins with');
      awaited.delete(last.ts);
      yield entry;
    }
  } catch (error) {
    throw unreadable(context, error);
  }
  if (last.ts !== lastWrite.ts || last.term !== lastWrite.term)
    throw notSaved(lastWrite.ts, "the snapshot's last write");
}

/** The first entries of the transactions that are open in the tables. */
async function transactionStarts(client: MongoClient): Promise<readonly bigint[]> {
  const open = await client
    .db('config')
    .collection<{ startOpTime?: { ts: Timestamp }; lastWriteOpTime: { ts: Timestamp } }>('transactions')
    .find({ state: { $in: ['prepared', 'inProgress'] } })
    .toArray();
  return open.map(({ startOpTime, lastWriteOpTime }) => (startOpTime ?? lastWriteOpTime).ts.toBigInt());
}

interface NewOplog {
  readonly size: Bytes;
  /** Selects among the entries after the checkpoint. */
  readonly keep?: ((entry: RawDocument) => boolean) | undefined;
}

/** Creates the oplog on a standalone mongod that was started with `--restore` and without the oplog's file. */
export async function rebuildOplog(
  context: RecoveryContext,
  source: RecoverySource,
  history: History,
  client: MongoClient,
  { size, keep = () => true }: NewOplog,
): Promise<void> {
  const { checkpoint } = history;
  // The comparison with the snapshot's settings record reads the oplog from the time of that record.
  const recorded = (await recordTimestampIn(dataPathOf(context))) ?? checkpoint;
  const [from] = [checkpoint, recorded, ...(await transactionStarts(client))].sort((a, b) => Number(a - b));
  async function* kept(): AsyncGenerator<Buffer> {
    for await (const entry of historyEntries(context, source, history, from))
      if (entry.uint64('ts') <= checkpoint || keep(entry)) yield entry.bytes;
  }
  const local = client.db('local');
  await local.command({ create: OPLOG, capped: true, size });
  await insertRaw(local, { insert: OPLOG }, kept());
}
