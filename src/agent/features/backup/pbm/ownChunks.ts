/** The oplog chunks that Belay writes for PBM: the first of a range, and the last before a restore. */

import { type MongoClient, Timestamp } from 'mongodb';
import { reopensData, startsRestore } from '../../../../backup/oplog/breaks.ts';
import { compressed } from '../../../../backup/storage/documents.ts';
import { inLanes } from '../../../../base/lanes.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { entriesUntil, readEntries } from '../../../../collections/oplog/live.ts';
import type { RawDocument } from '../../../../collections/rawDocument.ts';
import { timeLimit } from '../../../../driver/command.ts';
import type { BackupJob } from '../../../../protocol/backups.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import { type JobContext, retryBriefly } from './context.ts';

type OplogOnly = NonNullable<Extract<BackupJob, { kind: 'configure' }>['oplogOnly']>;

/** The replica set, or the config servers and the shards. */
export const replicaSetsOf = async ({ cluster, replicaSet }: JobContext): Promise<readonly string[]> => [
  replicaSet,
  ...(await cluster.shards()),
];

/** A shard's primary is known once its pbm-agent has sent a heartbeat. */
const onPrimary = <T>(
  context: JobContext,
  rs: string,
  work: (client: MongoClient) => Promise<T>,
): Promise<T> =>
  rs === context.replicaSet
    ? work(context.cluster.primary())
    : retryBriefly(context, () => context.access.withPrimary(rs, work));

/** The end of a sharded cluster's backup need not be an entry on every replica set. */
async function reaches(context: JobContext, rs: string, ts: Timestamp | undefined): Promise<boolean> {
  if (ts === undefined) return false;
  const last = (await onPrimary(context, rs, (client) => entriesUntil(client, ts, 2))).at(-1);
  const sharded = context.member.config()?.role === 'configServer';
  return sharded ? last !== undefined : last?.uint64('ts') === ts.toBigInt();
}

const continues = async (context: JobContext, rs: string): Promise<boolean> =>
  reaches(context, rs, (await context.collections.lastChunk(rs))?.end_ts);

export async function continuesSavedOplog(context: JobContext): Promise<boolean> {
  for (const rs of await replicaSetsOf(context)) if (!(await continues(context, rs))) return false;
  return true;
}

const stamp = ({ t, i }: Timestamp): string =>
  `${new Date(t * SECOND).toISOString().replace(/\D/g, '').slice(0, 14)}-${i}`;

/** Without the suffix of a compression. */
export const chunkKey = (rs: string, start: Timestamp, end: Timestamp): string =>
  `pbmPitr/${rs}/${stamp(start).slice(0, 8)}/${stamp(start)}.${stamp(end)}.oplog`;

/**
 * With `oplogOnly`, PBM continues from its last chunk, and never starts if that entry has left the oplog. A chunk of two
 * entries fixes where it starts. Slicing must be stopped.
 */
export async function startOplogRange(context: JobContext, { restart, base }: OplogOnly): Promise<void> {
  const known = base === undefined ? undefined : await context.collections.lastWriteOf(base);
  for (const rs of await replicaSetsOf(context))
    if (restart || !(await continues(context, rs)))
      await writeFirstChunk(context, rs, (await reaches(context, rs, known)) ? known : undefined);
}

/** Without `until`, it ends with the last majority-committed entry. */
async function writeFirstChunk(context: JobContext, rs: string, until: Timestamp | undefined): Promise<void> {
  const { collections, access } = context;
  const entries = await onPrimary(context, rs, async (client) => {
    const { lastWrite } = await client.db('admin').command({ hello: 1 }, timeLimit(10 * SECOND));
    return entriesUntil(client, until ?? lastWrite.majorityOpTime.ts, 2);
  });
  const [start_ts, end_ts = start_ts] = entries.map((entry) => new Timestamp(entry.uint64('ts')));
  if (start_ts === undefined || end_ts === undefined) throw new Error('the oplog is empty');
  const fname = chunkKey(rs, start_ts, end_ts);
  const data = Buffer.concat(entries.map(({ bytes }) => bytes));
  await access.withStorage((files) => files.write(fname, data));
  await collections.addChunk({ rs, fname, compression: 'none', start_ts, end_ts, size: data.length });
}

const SAVE_TIMEOUT: Millis = 5 * MINUTE;

/** The saved oplog cannot be continued from this point. */
class NoContinuation extends Error {}

/** Begins with the last entry at or before `start`, which proves that none is missing. */
async function* entriesBetween(
  client: MongoClient,
  start: Timestamp,
  end: Timestamp,
): AsyncGenerator<RawDocument> {
  const [first] = await entriesUntil(client, start, 1);
  if (first === undefined) throw new NoContinuation();
  const ts = { $gte: new Timestamp(first.uint64('ts')), $lte: end };
  let connected = false;
  for await (const entry of readEntries(client, { ts }, { maxTimeMS: SAVE_TIMEOUT })) {
    connected ||= entry.uint64('ts') <= start.toBigInt();
    if (!connected) break;
    if (startsRestore(entry) || reopensData(entry)) throw new NoContinuation();
    yield entry;
  }
  if (!connected) throw new NoContinuation();
}

/** `overlaps`: PBM may still add a chunk that continues the same one. */
async function saveFrom(context: JobContext, rs: string, start: Timestamp, overlaps: boolean): Promise<void> {
  const { access, collections } = context;
  await access.withPrimary(rs, async (client) => {
    const hello = await client.db('admin').command({ hello: 1 });
    const end: Timestamp = hello['lastWrite'].majorityOpTime.ts;
    if (end.lessThanOrEqual(start)) return;
    // PBM cannot list two chunks with the same bounds. Its own begins exactly at `start`.
    const start_ts = overlaps ? new Timestamp(start.toBigInt() - 1n) : start;
    const fname = `${chunkKey(rs, start_ts, end)}.zst`;
    const size = await access.withStorage(async (files) => {
      await files.write(fname, compressed(entriesBetween(client, start, end)));
      return files.size(fname);
    });
    await collections.addChunk({ rs, fname, compression: 'zstd', start_ts, end_ts: end, size });
  });
}

async function saveReplicaSet(
  context: JobContext,
  rs: string,
  base: Timestamp | undefined,
  overlaps: boolean,
): Promise<void> {
  const saved = (await context.collections.lastChunk(rs))?.end_ts;
  for (const start of [saved, saved && base?.lessThanOrEqual(saved) ? undefined : base]) {
    try {
      if (start !== undefined) return await saveFrom(context, rs, start, overlaps);
    } catch (error) {
      if (!(error instanceof NoContinuation)) throw error;
    }
  }
  throw new Error(`the oplog of ${rs} does not continue a backup or the saved oplog`);
}

/**
 * Saves the oplog after PBM's last chunk. PBM does that when slicing stops, but takes up to 15 seconds to notice, and does not
 * if slicing was interrupted or had not resumed.
 *
 * Slicing must be disabled. PBM would replay overlapping chunks twice onto its own backups, so with one of those this waits for
 * `stopped`. The restore of a snapshot reads each entry once.
 */
export async function saveRestOfOplog(context: JobContext, stopped: () => Promise<unknown>): Promise<void> {
  const { collections } = context;
  const base = (await collections.backups()).find(
    ({ state, profile }) => state === 'succeeded' && profile === undefined,
  );
  const overlaps = base === undefined;
  if (!overlaps) await stopped();
  context.progress('saving the rest of the oplog');
  const baseEnd = base && (await collections.lastWriteOf(base.name));
  const sets = new Set(await replicaSetsOf(context));
  const saving = inLanes(sets, sets.size, (rs) => saveReplicaSet(context, rs, baseEnd, overlaps));
  await bounded(systemClock, saving, SAVE_TIMEOUT);
}
