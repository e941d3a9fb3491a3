/** Restores a continuation: the files of an earlier snapshot, and the oplog of each history since. */

import { samePosition } from '../../../backup/archive/layout.ts';
import type { Cursor } from '../../../backup/oplog/cursor.ts';
import { readSnapshotMetadata, snapshotFile } from '../../../backup/snapshots/metadata.ts';
import { besideDirectory, withStorageProgress } from '../../../backup/storage/open.ts';
import { formatPosition, type RestorePoint, timestampOf } from '../../../base/oplogPosition.ts';
import { operationOf, operationsOf } from '../../../collections/oplog/operation.ts';
import type { RawDocument } from '../../../collections/rawDocument.ts';
import {
  endOfSpan,
  isContinuationName,
  type OplogSpan,
  pointOfEntry,
} from '../../../protocol/continuation.ts';
import type { OpTime } from '../../../protocol/oplogRanges.ts';
import type { RecoveryJob, RecoverySource } from '../../../protocol/recovery.ts';
import { BACKUP_UNUSABLE } from '../../../protocol/restoreCause.ts';
import { partOfSet, type SnapshotMetadata } from '../../../protocol/snapshot.ts';
import { RecoveryFailure } from '../../jobs/context.ts';

/** The fields of `RecoverySource` describe the snapshot that has the files. */
export interface ResolvedSource extends RecoverySource {
  readonly continued?: {
    /** The source as the job has named it. */
    readonly source: RecoverySource;
    readonly spans: readonly OplogSpan[];
    /** The entry after which the continuation's own archive begins. */
    readonly first: OpTime;
  };
}

/** A part of the replay that comes from one archive. */
export interface Leg {
  readonly source: RecoverySource;
  /** The entry after which the leg begins. Absent for the first leg, which follows the files. */
  readonly after?: Cursor;
  /** Where the leg ends. Absent if no saved oplog is read. */
  readonly until?: RestorePoint | undefined;
  /** The entry with which the leg must end. */
  readonly last?: Cursor;
}

const cursorAt = (at: OpTime): Cursor => ({ ts: timestampOf(pointOfEntry(at)), term: BigInt(at.term) });

const inDirectory = (source: RecoverySource, name: string | undefined): RecoverySource => ({
  ...source,
  storage: besideDirectory(source.storage, name),
  otherArchives: (source.otherArchives ?? []).map((other) => ({
    ...other,
    storage: besideDirectory(other.storage, name),
  })),
});

/** Resolves a continuation to the snapshot that has its files. Returns any other source as it is. */
export async function resolveSource(source: RecoverySource, signal: AbortSignal): Promise<ResolvedSource> {
  if (!isContinuationName(source.name)) return source;
  const unusable = (name = ''): RecoveryFailure =>
    new RecoveryFailure('source', `${snapshotFile(name)} is missing or damaged`, BACKUP_UNUSABLE);
  const read = async ({
    storage,
    name = '',
  }: RecoverySource): Promise<SnapshotMetadata & { readonly oplogId?: string }> => {
    const metadata = await withStorageProgress(storage, signal, (files) => readSnapshotMetadata(files, name));
    const part = metadata && partOfSet(metadata, source.replicaSet);
    if (!part || metadata.isAltered) throw unusable(name);
    return { ...metadata, ...part };
  };
  const { continues, lastWrite: first } = await read(source);
  const spans = continues?.spans[source.replicaSet];
  if (continues === undefined || spans === undefined) throw unusable(source.name);
  const base = {
    ...inDirectory(source, continues.directory),
    name: continues.snapshot,
    restoreTo: continues.snapshotTime,
  };
  const { id, oplogId } = await read(base);
  return { ...base, snapshot: id, ...(oplogId && { oplog: oplogId }), continued: { source, spans, first } };
}

/** Resolves the sources of the jobs that replay the oplog with `legsOf`. Other jobs find no files under a continuation's id. */
export async function withResolvedSources(job: RecoveryJob, signal: AbortSignal): Promise<RecoveryJob> {
  const resolve = (source: RecoverySource): Promise<ResolvedSource> => resolveSource(source, signal);
  if (job.kind === 'directory' || job.kind === 'check' || job.kind === 'proof' || job.kind === 'revert')
    return { ...job, source: await resolve(job.source) };
  if (job.kind !== 'collection' && job.kind !== 'collections') return job;
  const cluster = job.cluster && {
    ...job.cluster,
    shards: await Promise.all(job.cluster.shards.map(resolve)),
  };
  return { ...job, source: await resolve(job.source), ...(cluster && { cluster }) };
}

export function legsOf(
  { continued, ...base }: ResolvedSource,
  until: RestorePoint | undefined,
): readonly Leg[] {
  if (continued === undefined) return [{ source: base, until }];
  const { source, spans, first } = continued;
  const earlier = spans.map((span, index): Leg => {
    const end = { until: endOfSpan(span), last: cursorAt(span.last) };
    if (index === 0) return { source: base, ...end };
    const archive = { ...inDirectory(source, span.directory), replicaSet: span.archive };
    return {
      source: { ...archive, restoreTo: pointOfEntry(span.after).time },
      after: cursorAt(span.after),
      ...end,
    };
  });
  return [...earlier, { source, after: cursorAt(first), until }];
}

/**
 * Each restore drops these collections outside the oplog, and a primary may create them again. A replay that spans the restore
 * still has the old ones, and drops them in the end.
 */
const DROPPED =
  /^config\.(transactions|image_collection|user_writes_critical_sections|cache\..*)$|^admin\.pbm/;

function concernsDropped(entry: RawDocument): boolean {
  if (!/^(admin|config)\./.test(entry.text('ns'))) return false;
  const operations = operationsOf(entry).map(operationOf);
  return (
    operations.length > 0 && operations.every(({ db, collection }) => DROPPED.test(`${db}.${collection}`))
  );
}

/** Yields the entries of each leg, which `read` gets from `last` on. Without a term, `last` is only known to the second. */
export async function* joinedEntries(
  legs: readonly Leg[],
  last: Cursor,
  read: (leg: Leg) => AsyncIterable<RawDocument> | readonly RawDocument[],
): AsyncGenerator<RawDocument> {
  for (const leg of legs) {
    Object.assign(last, leg.after);
    for await (const entry of read(leg)) if (leg.after === undefined || !concernsDropped(entry)) yield entry;
    if (leg.last !== undefined && last.term !== 0n && !samePosition(last, leg.last))
      throw new RecoveryFailure(
        'source',
        `the saved oplog does not lead to position ${formatPosition(leg.last.ts)}, from which an earlier restore continued`,
        BACKUP_UNUSABLE,
      );
  }
}
