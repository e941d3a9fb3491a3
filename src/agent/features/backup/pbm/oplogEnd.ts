/**
 * Saves the oplog after PBM's last chunk. PBM does that when slicing stops, but takes up to 15 seconds to notice, and does not
 * if slicing was interrupted or had not resumed.
 */
import { type MongoClient, Timestamp } from 'mongodb';
import { entriesUntil, readEntries } from '../../../../backup/oplog/live.ts';
import { reopensData, startsRestore } from '../../../../backup/oplog/operation.ts';
import type { RawDocument } from '../../../../backup/rawDocument.ts';
import { compressed } from '../../../../backup/storage/documents.ts';
import { MINUTE, type Millis } from '../../../../base/units.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import type { JobContext } from './context.ts';
import { chunkKey, replicaSetsOf } from './oplogStart.ts';

const SAVE_TIMEOUT: Millis = 5 * MINUTE;

/** The saved oplog cannot be continued from this point. */
class NoContinuation extends Error {}

/** Begins with the last entry at or before `start`, which proves that none is missing. */
async function* entriesBetween(
  client: MongoClient,
  start: Timestamp,
  end: Timestamp,
): AsyncGenerator<RawDocument> {
  const [first] = await entriesUntil(client, start, { limit: 1 });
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
  const sets = await replicaSetsOf(context);
  const saving = Promise.allSettled(
    [...new Set(sets)].map((rs) => saveReplicaSet(context, rs, baseEnd, overlaps)),
  );
  for (const result of await bounded(systemClock, saving, SAVE_TIMEOUT))
    if (result.status === 'rejected') throw result.reason;
}
