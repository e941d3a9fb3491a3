/** Reads the saved oplog between a snapshot and the target time, and refuses any range that is not one complete history. */

import { MissingKey, WrongKey } from '../../../backup/archive/keys.ts';
import { savedFiles } from '../../../backup/methods.ts';
import { isAnotherHistory, reopensData, startsRestore } from '../../../backup/oplog/breaks.ts';
import { type Cursor, Discontinuity, type SavedFile, type SavedOplog } from '../../../backup/oplog/cursor.ts';
import { DamagedFile, MissingFile } from '../../../backup/storage/documents.ts';
import type { StorageFiles } from '../../../backup/storage/files.ts';
import { openStorage } from '../../../backup/storage/open.ts';
import { pauseAfter } from '../../../backup/storage/retries.ts';
import { pause } from '../../../base/clock.ts';
import { formatPoint, type RestorePoint } from '../../../base/oplogPosition.ts';
import { formatMoment, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { timeOf, timestampAt } from '../../../collections/oplog/timestamp.ts';
import type { RawDocument } from '../../../collections/rawDocument.ts';
import { RANGE_ENDS } from '../../../model/kinds/rangeEnd.ts';
import type { RestoreCause } from '../../../model/kinds/restoreCause.ts';
import type { RecoverySource } from '../../../protocol/recovery.ts';
import { oplogDamaged, UNRELATED } from '../../../protocol/restoreCause.ts';
import { storageLocation } from '../../../protocol/storage.ts';
import { systemClock } from '../../../system/clock.ts';
import { faultOf, type RecoveryContext, RecoveryFailure, restoreCauseOf } from '../../jobs/context.ts';
import { STALL_LIMIT } from '../../jobs/limits.ts';

interface Range extends SavedOplog, RestorePoint {
  readonly last: Cursor;
  /** While this is true, the entries after the point are read too, as far as they are saved. */
  readonly needsMore?: () => boolean;
  /** The entries replace the oplog's file of a snapshot. They begin right after `last`, and errors end the read sooner. */
  readonly isHistory?: boolean;
}

export const cannotRestore = (point: RestorePoint, reason: string, cause = UNRELATED): RecoveryFailure =>
  new RecoveryFailure('source', `cannot restore to ${formatPoint(point)}: ${reason}`, cause);

const OPLOG_MISSING: RestoreCause = { code: 'OplogMissing' };

/** After this time, the oplog's file is the faster way to the same entries. */
const HISTORY_PATIENCE: Millis = MINUTE;
/** A running member writes a missing key file again at its next upload, which by default is within a minute. */
const KEY_PATIENCE: Millis = 90 * SECOND;

type Reader = Pick<RecoveryContext, 'signal' | 'progress' | 'retrying' | 'beforeDownload'>;

/** Refused keys end the job, because only its next attempt gets new ones. */
function mayPass(error: unknown): boolean {
  const { code, $metadata } = error as { code?: string; $metadata?: { httpStatusCode?: number } };
  const refused =
    error instanceof WrongKey || code === 'EACCES' || [401, 403].includes($metadata?.httpStatusCode ?? 0);
  return !refused && !(error instanceof DamagedFile) && faultOf(error) === 'transient';
}

/** Counts the storage's errors since the last successful read. */
class Retries {
  readonly #reader: Reader;
  readonly #patience: Millis;
  #failures = 0;
  #failingSince: Millis = 0;

  constructor(reader: Reader, patience: Millis) {
    this.#reader = reader;
    this.#patience = patience;
  }

  succeeded(): void {
    if (this.#failures > 0) this.#reader.retrying(null);
    this.#failures = 0;
  }

  /** Throws the error, or returns when the read should be repeated. */
  async failed(error: unknown): Promise<void> {
    const { signal, retrying } = this.#reader;
    const patience = error instanceof MissingKey ? KEY_PATIENCE : this.#patience;
    if (this.#failures++ === 0) this.#failingSince = performance.now();
    if (signal.aborted || !mayPass(error) || performance.now() - this.#failingSince > patience) throw error;
    retrying((error as Error).message);
    await pause(systemClock, pauseAfter(this.#failures));
  }
}

/** Yields the entries after `last` and before the point, and advances `last`. Without a term, `last` is only a lower bound. */
export async function* savedEntries(
  files: StorageFiles,
  range: Range,
  reader: Reader,
): AsyncGenerator<RawDocument> {
  const { last, time, increment, needsMore, isHistory, ...oplog } = range;
  const limit = timestampAt(time, increment);
  const after = (reason: string, cause?: RestoreCause): RecoveryFailure =>
    cannotRestore(range, `after ${formatMoment(timeOf(last.ts))}, ${reason}`, cause);
  if (last.ts >= limit && !needsMore?.())
    throw cannotRestore(range, `the snapshot has writes until ${formatMoment(timeOf(last.ts))}`);
  const until = needsMore === undefined ? time + SECOND : Number.POSITIVE_INFINITY;
  const retries = new Retries(reader, isHistory ? HISTORY_PATIENCE : STALL_LIMIT);
  const damaged: SavedFile[] = [];
  /** Throws if the entries after `last` are only in a damaged file. */
  const refuseDamage = (): void => {
    const file = damaged.find(({ end }) => end > last.ts);
    if (file) throw after(new DamagedFile(file.key).message, oplogDamaged(timeOf(last.ts), timeOf(file.end)));
  };
  const list = async (): Promise<readonly SavedFile[]> => {
    const intact = { ...oplog, damaged: damaged.map(({ key }) => key) };
    const listed = await savedFiles(files, intact, last, until).catch((error: unknown) =>
      retries.failed(error).then(list),
    );
    retries.succeeded();
    return listed;
  };
  let chunks = (await list()).toReversed();
  const isBefore = ({ start }: SavedFile): boolean => start < limit;
  const total = chunks.filter(isBefore).reduce((sum, { size }) => sum + size, 0);
  const cursor = last.term === 0n ? { ts: 0n, term: 0n } : { ...last };
  const lowerBound = last.term === 0n && !isHistory ? last.ts | 0xffff_ffffn : last.ts;
  // A chunk of PBM also has the entry at which it starts.
  let covered = isHistory ? lowerBound + 1n : lowerBound;
  // restic would have verified these entries, and a chunk of PBM may have its only checksum at its end.
  const readsWholeFiles = isHistory && !oplog.continuous;
  let done = 0;
  for (let chunk = chunks.pop(); chunk !== undefined; chunk = chunks.pop()) {
    if (!isBefore(chunk) && !needsMore?.()) break;
    const { key, start, end, size, entries } = chunk;
    if (start > covered) refuseDamage();
    if (start > covered)
      throw after(oplog.continuous ? RANGE_ENDS.SegmentLost : 'the saved oplog has a gap', OPLOG_MISSING);
    reader.beforeDownload?.(size, 'savedOplog');
    reader.progress('oplog', Math.min(done, total), total);
    try {
      for await (const entry of entries(cursor)) {
        retries.succeeded();
        if (cursor.ts >= limit && readsWholeFiles) continue;
        if (cursor.ts >= limit && !needsMore?.()) return;
        if (cursor.ts <= lowerBound) continue;
        const replaced = last.term !== 0n && isAnotherHistory(last.term, cursor.term);
        if (replaced || startsRestore(entry) || reopensData(entry)) throw after(RANGE_ENDS.Restored);
        last.ts = cursor.ts;
        last.term = cursor.term;
        yield entry;
      }
    } catch (error) {
      if (oplog.continuous && error instanceof MissingFile) {
        // The segment may have been merged into another since it was listed.
        chunks = (await list()).toReversed();
        if (!chunks.some((other) => other.key === key)) continue;
      }
      if (error instanceof MissingFile) throw after(error.message, OPLOG_MISSING);
      if (error instanceof DamagedFile) {
        if (readsWholeFiles) throw error;
        damaged.push(chunk);
        if (last.ts > covered) covered = last.ts;
        if (!oplog.continuous) break;
        // The parts of a merged segment are deleted only after it has been read back, so they may still exist.
        chunks = (await list()).toReversed();
        continue;
      }
      if (error instanceof Discontinuity) {
        refuseDamage();
        throw after(error.message);
      }
      await retries.failed(error).catch(() => {
        throw error instanceof MissingKey ? after(error.message, OPLOG_MISSING) : error;
      });
      chunks.push(chunk);
      continue;
    }
    retries.succeeded();
    done += size;
    if (end > covered) covered = end;
  }
  // No entry can lie between the last saved one and the next increment.
  const endsEarly = covered + (increment ? 1n : 0n) < limit;
  if (endsEarly || needsMore?.()) refuseDamage();
  if (endsEarly) throw after('no oplog is saved', OPLOG_MISSING);
}

async function* entriesOn(
  reader: Reader,
  { storage, ...source }: RecoverySource,
  range: Omit<Range, keyof SavedOplog>,
): AsyncGenerator<RawDocument> {
  const files = await openStorage(storage, reader.signal);
  try {
    yield* savedEntries(files, { ...source, ...range }, reader);
  } finally {
    files.close?.();
  }
}

/** Whether another storage may have the entries that could not be read. It cannot help if they belong to another history. */
const concernsOneStorage = (error: unknown): boolean =>
  faultOf(error) === 'transient' || ['OplogDamaged', 'OplogMissing'].includes(restoreCauseOf(error).code);

/**
 * `savedEntries` from the source's storage. Where an archive fails, the next one continues, until none gets any further. The error
 * is then the first one, because it will be held against the source's storage.
 */
export async function* saved(
  reader: Reader & Pick<RecoveryContext, 'warn'>,
  source: RecoverySource,
  range: Omit<Range, keyof SavedOplog>,
): AsyncGenerator<RawDocument> {
  const archives = [source, ...(source.otherArchives ?? []).map((other) => ({ ...source, ...other }))];
  const failedAt = new Map<RecoverySource, bigint>();
  let firstError: unknown;
  for (let archive = source; ;) {
    try {
      return yield* entriesOn(reader, archive, range);
    } catch (error) {
      firstError ??= error;
      const { ts } = range.last;
      failedAt.set(archive, ts);
      const next = archives.find((each) => failedAt.get(each) !== ts);
      if (next === undefined || reader.signal.aborted || !concernsOneStorage(error)) throw firstError;
      reader.retrying(null);
      reader.warn(
        `the oplog after ${formatMoment(timeOf(ts))} could not be read at ${storageLocation(archive.storage)}, so the restore turned to ${storageLocation(next.storage)}`,
      );
      archive = next;
    }
  }
}
