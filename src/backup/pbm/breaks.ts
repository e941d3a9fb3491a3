/** Finds the periods of the saved oplog that no restore can cross. The record is kept beside the oplog, so each chunk is read once. */

import { z } from 'zod';
import { MINUTE, SECOND } from '../../base/units.ts';
import { trackPrepared } from '../../collections/oplog/prepared.ts';
import { timeOf } from '../../collections/oplog/timestamp.ts';
import {
  type EndCause,
  endFields,
  knownEnd,
  otherEnd,
  type RangeEndCode,
} from '../../model/kinds/rangeEnd.ts';
import { translateReleased } from '../../model/released/texts.ts';
import type { BackupInfo } from '../../protocol/backupInfo.ts';
import type { CheckedRanges, OplogRange } from '../../protocol/oplogRanges.ts';
import { clusterChangeOf, reopensData, startsRestore } from '../oplog/breaks.ts';
import { Discontinuity, entriesAfter } from '../oplog/cursor.ts';
import { splitAtBreaks } from '../oplog/ranges.ts';
import { DamagedFile, MissingFile } from '../storage/documents.ts';
import { readParsed, type StorageFiles } from '../storage/files.ts';
import { type OplogFile, parseOplogFiles } from './layout.ts';
import { physicalReason, unsupportedReason } from './replay/limits.ts';

export const OPLOG_CHECK_FILE = 'belay-oplog.json';

const timestamp = z.string().regex(/^\d+$/);
const breakFields = {
  from: z.number(),
  to: z.number(),
  reason: z.string(),
  code: z.custom<RangeEndCode>(),
};
const withCode = (stored: unknown): unknown => translateReleased('oplogBreak', stored);
const schema = z.object({
  /** By replica set: the end of the last chunk that was read, its last entry, and the transactions that await their outcome. */
  checked: z.record(
    z.string(),
    z.object({ end: timestamp, ts: timestamp, term: timestamp, prepared: z.array(timestamp).optional() }),
  ),
  /** A range ends at `from`. The next can begin with a backup that is consistent at `to` or later. */
  breaks: z.array(
    z.preprocess(
      withCode,
      z.object({
        ...breakFields,
        /** The key of a chunk that was not there. */
        missing: z.string().optional(),
        /** The replica set whose oplog was not saved. It may be a shard that was absent. */
        gapIn: z.string().optional(),
        /** The restore of a snapshot can cross it. */
        pbmOnly: z.boolean().optional(),
      }),
    ),
  ),
  /** The first point after each physical backup that only its restore cannot cross. */
  physicalBreaks: z.array(z.preprocess(withCode, z.object(breakFields))).optional(),
  /** The keys and stored sizes of the latest chunks. */
  sizes: z.array(z.tuple([z.string(), z.number()])),
});
export type OplogCheck = z.output<typeof schema>;
type Break = OplogCheck['breaks'][number];

export const UNCHECKED: OplogCheck = { checked: {}, breaks: [], sizes: [] };
const CHUNKS_LOST = otherEnd('the oplog has a gap, because saved chunks are missing from the storage');
/** The record is rewritten after every chunk, so it must stay small. */
const SIZES_KEPT = 2_000;

export async function readOplogCheck(files: StorageFiles, directory = ''): Promise<OplogCheck> {
  const parse = (data: Buffer): OplogCheck => schema.parse(JSON.parse(String(data)));
  const check = await readParsed(files, directory + OPLOG_CHECK_FILE, parse);
  return withReturnedChunks(files, check ?? UNCHECKED, directory);
}

/** Removes the breaks of missing chunks that are back, up to the first that is not. */
export async function withReturnedChunks(
  files: StorageFiles,
  check: OplogCheck,
  directory = '',
): Promise<OplogCheck> {
  const returned = new Set<Break>();
  for (const one of check.breaks) {
    if (one.missing === undefined) continue;
    if ((await files.size(directory + one.missing).catch(() => 0)) === 0) break;
    returned.add(one);
  }
  return { ...check, breaks: check.breaks.filter((one) => !returned.has(one)) };
}

/** Whether the oplog at `time` may continue a physical backup. */
const continuesPhysical = (backups: readonly BackupInfo[], breaks: readonly Break[], time: number): boolean =>
  backups.some(({ type, state, restoreTo }) => {
    // The time of a running backup is not known yet.
    const since = state === 'running' ? time : restoreTo;
    return type === 'physical' && since <= time && !breaks.some(({ from }) => since <= from && from <= time);
  });

/** The chunks of a replica set must be passed in order. */
export async function checkChunk(
  files: StorageFiles,
  check: OplogCheck,
  chunk: OplogFile,
  backups: readonly BackupInfo[] = [],
): Promise<OplogCheck> {
  const [start, end] = [chunk.start_ts.toBigInt(), chunk.end_ts.toBigInt()];
  const known = check.checked[chunk.rs];
  const previous = known ? BigInt(known.end) : start;
  const cursor = { ts: BigInt(known?.ts ?? 0), term: BigInt(known?.term ?? 0) };
  const whole = { from: timeOf(previous), to: timeOf(end) };
  const found: Break[] = [];
  const open = new Set(known?.prepared?.map(BigInt));
  // The outcomes of the open transactions are lost too.
  const lose = (lost: Break): void => {
    found.push({ ...lost, from: Math.min(lost.from, ...[...open].map(timeOf)) });
    open.clear();
  };
  if (previous < start)
    lose({ from: timeOf(previous), to: timeOf(start), ...knownEnd('NotSaved'), gapIn: chunk.rs });
  let { sizes } = check;
  const physicalBreaks = [...(check.physicalBreaks ?? [])];
  /** By `pbmOnly`. */
  const unsupported = new Map<boolean, Break>();
  let beforeElection = { time: whole.from, term: cursor.term };
  try {
    for await (const entry of entriesAfter(files, chunk, cursor)) {
      if (startsRestore(entry)) lose({ ...whole, ...knownEnd('Restored') });
      if (beforeElection.term === 0n || beforeElection.term === cursor.term)
        beforeElection = { time: timeOf(cursor.ts), term: cursor.term };
      // The kept data continues its own oplog without a gap, but not the backups that were taken while it was set aside.
      if (reopensData(entry))
        lose({ from: beforeElection.time, to: timeOf(cursor.ts), ...knownEnd('Restored') });
      trackPrepared(open, entry);
      const [from, forPhysical] = [timeOf(cursor.ts), physicalReason(entry)];
      if (forPhysical !== null && continuesPhysical(backups, physicalBreaks, from))
        physicalBreaks.push({ from, to: from + SECOND, ...otherEnd(forPhysical) });
      const reason = unsupportedReason(entry);
      if (reason === null) continue;
      const forMongod = unsupportedReason(entry, 'mongod');
      const pbmOnly = forMongod === null;
      const first = unsupported.get(pbmOnly) ?? {
        from,
        code: clusterChangeOf(entry)?.code ?? 'Other',
        reason: forMongod ?? reason,
      };
      unsupported.set(pbmOnly, { ...first, to: from + SECOND, ...(pbmOnly && { pbmOnly }) });
    }
    const size = await files.size(chunk.key);
    sizes = [...sizes.slice(1 - SIZES_KEPT), [chunk.key, size]];
  } catch (error) {
    if (!(error instanceof Discontinuity || error instanceof DamagedFile)) throw error;
    // A new file may not be visible on this host yet.
    if (!(error instanceof MissingFile)) lose({ ...whole, ...otherEnd(error.message) });
    else if (Date.now() - whole.to < 5 * MINUTE) throw error;
    else lose({ ...whole, ...CHUNKS_LOST, missing: chunk.key });
    cursor.ts = 0n;
  }
  return {
    checked: {
      ...check.checked,
      [chunk.rs]: {
        // The chunk may lie within the one before.
        end: String(end > previous ? end : previous),
        ts: String(cursor.ts),
        term: String(cursor.term),
        ...(open.size > 0 && { prepared: [...open].map(String) }),
      },
    },
    sizes,
    breaks: [...check.breaks, ...found, ...unsupported.values()],
    ...(physicalBreaks.length > 0 && { physicalBreaks }),
  };
}

/** Adds a break for each chunk whose size has changed since it was read. */
export function withChangedChunks(
  check: OplogCheck,
  sizeOf: (key: string) => number | undefined,
): OplogCheck {
  const changed = check.sizes.flatMap(([key, size]) => ((sizeOf(key) ?? size) === size ? [] : key));
  const breaks = parseOplogFiles(changed).map(({ key, start_ts, end_ts }) => ({
    from: start_ts.t * SECOND,
    to: end_ts.t * SECOND,
    ...otherEnd(new DamagedFile(key).message),
  }));
  return { ...check, breaks: [...check.breaks, ...breaks] };
}

/** The part of the record that concerns a backup of these replica sets. */
export const checkOfSets = (check: OplogCheck, has: (replicaSet: string) => boolean): OplogCheck => ({
  ...check,
  checked: Object.fromEntries(Object.entries(check.checked).filter(([set]) => has(set))),
  breaks: check.breaks.filter(({ gapIn }) => gapIn === undefined || has(gapIn)),
});

/** The oplog of a removed shard can end inside a transaction, which must limit only the backups that have the shard. */
export function checkedClusterRanges(
  { ranges, removedShards }: CheckedRanges,
  check: OplogCheck,
): CheckedRanges {
  if (removedShards === undefined) return checkedRanges(ranges, check);
  const gaps = { ...check, breaks: check.breaks.filter(({ gapIn }) => gapIn !== undefined) };
  const own = Object.entries(removedShards).map(([shard, saved]) => {
    const ownGaps = checkOfSets(gaps, (set) => set === shard);
    return [shard, splitRanges(saved, ownGaps)];
  });
  const current = checkOfSets(check, (set) => !(set in removedShards));
  return { ...checkedRanges(ranges, current), removedShards: Object.fromEntries(own) };
}

/** Removes the breaks from the ranges, and the time since a transaction was prepared whose outcome is not saved. Every range that can no longer grow gets a reason. */
export function splitRanges(
  ranges: readonly OplogRange[],
  { breaks, checked }: OplogCheck,
): readonly OplogRange[] {
  // A gap that was not there when the chunks were read has come about since.
  const gapAfter = (time: number): EndCause =>
    Object.values(checked).some(({ end }) => timeOf(BigInt(end)) > time) ? CHUNKS_LOST : knownEnd('NotSaved');
  const undecided = (start: number): readonly number[] =>
    Object.values(checked).flatMap(({ end, prepared = [] }) =>
      timeOf(BigInt(end)) < start ? [] : prepared.map((ts) => timeOf(BigInt(ts))),
    );
  return ranges.flatMap(({ start, end: saved }, index) => {
    const end = Math.min(saved, ...undecided(start));
    const isLast = index === ranges.length - 1;
    return splitAtBreaks({ start, end, ...(!isLast && endFields(gapAfter(saved))) }, breaks);
  });
}

/** The ranges of logical backups and, where they differ, those of the other types. */
export function checkedRanges(ranges: readonly OplogRange[], check: OplogCheck): CheckedRanges {
  const breaks = check.breaks.filter(({ pbmOnly }) => !pbmOnly);
  return {
    ranges: splitRanges(ranges, check),
    ...(check.physicalBreaks && {
      physicalRanges: splitRanges(ranges, { ...check, breaks: [...check.breaks, ...check.physicalBreaks] }),
    }),
    ...(breaks.length < check.breaks.length && { snapshotRanges: splitRanges(ranges, { ...check, breaks }) }),
  };
}
