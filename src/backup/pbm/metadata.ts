/** PBM's backup metadata and oplog chunks, as found in its collections and on a storage. */
import { Timestamp } from 'mongodb';
import { z } from 'zod';
import { Redactor } from '../../base/redact.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import type { BackupInfo } from '../../protocol/backupInfo.ts';
import type { CheckedRanges, OplogRange } from '../../protocol/oplogRanges.ts';

/** PBM's own limit for a heartbeat, in seconds of cluster time. */
const STALE_AFTER = 30;
export const isStale = (heartbeat: Timestamp | undefined, now: number): boolean =>
  now - (heartbeat?.t ?? 0) > STALE_AFTER;

const timestamp = z.union([
  z.instanceof(Timestamp),
  z.object({ T: z.uint32(), I: z.uint32() }).transform(({ T, I }) => new Timestamp({ t: T, i: I })),
]);

export const backupMetadata = z.object({
  name: z.string(),
  type: z.string(),
  status: z.string(),
  error: z.string().optional(),
  compression: z.string().default('none'),
  store: z.object({ name: z.string().optional(), profile: z.boolean().optional() }).optional(),
  size: z.number().default(0),
  start_ts: z.number(),
  last_transition_ts: z.number(),
  last_write_ts: timestamp,
  hb: timestamp.optional(),
  mongodb_version: z.string().default(''),
  fcv: z.string().default(''),
  /** Empty unless only these namespaces were backed up, which Belay never asks for. */
  nss: z.array(z.string()).nullish(),
  /** The balancer's mode before PBM stopped it. */
  balancer: z.string().optional(),
  replsets: z
    .array(z.object({ name: z.string(), iscs: z.boolean().nullish() }))
    .nullish()
    .transform((sets) => sets ?? []),
});
export type BackupMetadata = z.output<typeof backupMetadata>;

export function stateOf(status: string): BackupInfo['state'] {
  if (status === 'done') return 'succeeded';
  if (status === 'canceled') return 'cancelled';
  return status === 'error' || status === 'partlyDone' ? 'failed' : 'running';
}

/** `now` is the cluster time in seconds. */
export function backupOf(meta: BackupMetadata, now: number, redactor: Redactor): BackupInfo {
  const stuck = stateOf(meta.status) === 'running' && isStale(meta.hb, now);
  const error = stuck ? `pbm-agent stopped responding at stage ${meta.status}` : meta.error;
  return {
    name: meta.name,
    type: meta.type,
    state: stuck ? 'failed' : stateOf(meta.status),
    ...(error ? { error: redactor.message(error) } : {}),
    ...(meta.store?.profile && meta.store.name ? { profile: meta.store.name } : {}),
    sizeBytes: meta.size,
    startedAt: meta.start_ts * SECOND,
    finishedAt: meta.last_transition_ts * SECOND,
    restoreTo: meta.last_write_ts.t * SECOND,
    mongodbVersion: meta.mongodb_version,
    fcv: meta.fcv,
    replicaSets: meta.replsets.map(({ name, iscs }) => ({ name, configServer: iscs === true })),
  };
}

/** A backup as a storage has it: without a profile, and failed unless it has finished. */
export const storedBackup = (meta: BackupMetadata): BackupInfo =>
  backupOf({ ...meta, store: undefined }, Number.POSITIVE_INFINITY, new Redactor());

export interface Chunk {
  readonly rs: string;
  readonly start_ts: Timestamp;
  readonly end_ts: Timestamp;
}

/** Joins the chunks of a replica set that touch or overlap. */
export function mergeChunks(chunks: readonly Chunk[]): readonly Chunk[] {
  const merged: Chunk[] = [];
  for (const chunk of chunks.toSorted((a, b) => a.rs.localeCompare(b.rs) || a.start_ts.compare(b.start_ts))) {
    const last = merged.at(-1);
    if (last?.rs !== chunk.rs || last.end_ts.lessThan(chunk.start_ts)) merged.push(chunk);
    else if (last.end_ts.lessThan(chunk.end_ts))
      merged[merged.length - 1] = { ...last, end_ts: chunk.end_ts };
  }
  return merged;
}

/** The entry that adds a shard follows the time that the config servers record for it. */
const JOIN_MARGIN: Millis = 2 * SECOND;

/**
 * The ranges covered on every replica set of the base backup or, without one, on every replica set that has chunks. `joined`
 * has the times at which shards were added, before which they need no oplog.
 */
export function rangesOf(
  chunks: readonly Chunk[],
  base?: Pick<BackupInfo, 'replicaSets'>,
  joined: ReadonlyMap<string, Millis> = new Map(),
): readonly OplogRange[] {
  const bySet = Map.groupBy(mergeChunks(chunks), ({ rs }) => rs);
  const names = base?.replicaSets.map(({ name }) => name) ?? new Set([...bySet.keys(), ...joined.keys()]);
  const [first = [], ...others] = [...names].map((name) => {
    const saved = (bySet.get(name) ?? []).map((chunk) => ({
      start: chunk.start_ts.t * SECOND,
      end: chunk.end_ts.t * SECOND,
    }));
    const [at, from = Number.POSITIVE_INFINITY] = [joined.get(name), saved[0]?.start];
    return at === undefined || from <= at
      ? saved
      : [{ start: 0, end: Math.min(at + JOIN_MARGIN, from) }, ...saved];
  });
  return others.reduce(intersect, first);
}

export function removedShardRanges(
  chunks: readonly Chunk[],
  removed: readonly string[],
): Pick<CheckedRanges, 'removedShards'> {
  const entries = [...new Set(removed)].map((name) => [
    name,
    rangesOf(chunks.filter(({ rs }) => rs === name)),
  ]);
  return entries.length === 0 ? {} : { removedShards: Object.fromEntries(entries) };
}

const intersect = (left: OplogRange[], right: OplogRange[]): OplogRange[] =>
  left.flatMap((a) =>
    right
      .map((b) => ({ start: Math.max(a.start, b.start), end: Math.min(a.end, b.end) }))
      .filter(({ start, end }) => start <= end),
  );
