/** Reads the oplog that a restore will replay, to find what it must produce, or why it cannot be exact. */

import { attempt } from '../../../base/attempt.ts';
import { formatMoment, type Millis, SECOND } from '../../../base/units.ts';
import { publicName } from '../../../collections/collectionKind.ts';
import { splitNamespace } from '../../../collections/namespace.ts';
import { timeOf, timestampAt } from '../../../collections/oplog/timestamp.ts';
import { RawDocument } from '../../../collections/rawDocument.ts';
import { RANGE_ENDS } from '../../../model/kinds/rangeEnd.ts';
import type { RestoreCause } from '../../../model/kinds/restoreCause.ts';
import { BACKUP_UNUSABLE, oplogDamaged, UNRELATED } from '../../../protocol/restoreCause.ts';
import { startsRestore } from '../../oplog/breaks.ts';
import { Discontinuity, entriesAfter } from '../../oplog/cursor.ts';
import type { OplogSample } from '../../replay/sample.ts';
import { DamagedFile, MissingFile } from '../../storage/documents.ts';
import type { StorageFiles } from '../../storage/files.ts';
import { readOplogCheck } from '../breaks.ts';
import { chunkSizes, type OplogFile, oplogFiles, parseOplogFiles, readSpecifications } from '../layout.ts';
import { omittedOptions, readManifest } from '../manifest.ts';
import type { BackupMetadata } from '../metadata.ts';
import { Catalog } from './catalog.ts';
import { Corrections } from './corrections.ts';
import { type DeferredWrite, physicalReason, unsupportedOptionsReason, unsupportedReason } from './limits.ts';

export interface RestoreTarget {
  readonly meta: BackupMetadata;
  readonly time?: Millis | undefined;
  readonly namespaces?: readonly string[] | undefined;
  /** The writes to users and roles are deferred, because they are put in place only after PBM's replay. */
  readonly stagesAccounts?: boolean;
}

/** The result would not equal the source. */
export class NotRestorable extends Error {
  /** Absent if it depends on when the error is raised: before the restore, or in the check of its result. */
  readonly restoreCause: RestoreCause | undefined;

  constructor(message: string, cause?: RestoreCause) {
    super(message);
    this.restoreCause = cause;
  }
}

export const isRefusal = (error: unknown): error is Error =>
  error instanceof NotRestorable || error instanceof DamagedFile;

/** What an error before or during the restore of a PBM backup says about the stored files. */
export function causeOfRefusal(error: unknown): RestoreCause {
  if (error instanceof NotRestorable) return error.restoreCause ?? UNRELATED;
  // The listing reports a backup without its metadata as Missing.
  if (!(error instanceof DamagedFile) || error.key.endsWith('.pbm.json')) return UNRELATED;
  const [chunk] = error.key.startsWith('pbmPitr/') ? parseOplogFiles([error.key]) : [];
  if (chunk === undefined) return BACKUP_UNUSABLE;
  return error instanceof MissingFile
    ? { code: 'OplogMissing' }
    : oplogDamaged(chunk.start_ts.t * SECOND, chunk.end_ts.t * SECOND);
}

export const isSelected = ({ namespaces = [] }: RestoreTarget, db: string, collection: string): boolean =>
  namespaces.length === 0 ||
  namespaces.includes(`${db}.*`) ||
  namespaces.includes(`${db}.${publicName(collection)}`);

/** The timestamp up to which entries are replayed. */
export const endOf = ({ meta, time }: RestoreTarget): bigint =>
  time === undefined ? meta.last_write_ts.toBigInt() : timestampAt(time);

const endsAt = (ts: bigint, reason: string): NotRestorable =>
  new NotRestorable(`its restorable range ends at ${formatMoment(timeOf(ts))}: ${reason}`);

export const ownOplogFiles = (files: StorageFiles, backup: string, set: string): Promise<OplogFile[]> =>
  oplogFiles(files, `${backup}/${set}/oplog/`);

/** The backup's own oplog files, then the chunks that continue them. `ambiguous`: other chunks cover the same time. */
async function filesToReplay(
  files: StorageFiles,
  target: RestoreTarget,
  set: string,
): Promise<{ readonly chain: readonly OplogFile[]; readonly ambiguous: boolean }> {
  const { meta, time } = target;
  const chain = await ownOplogFiles(files, meta.name, set);
  const broken = chain.some((file, i) => chain[i - 1]?.end_ts.lessThan(file.start_ts));
  if (meta.type === 'logical' && (broken || chain.length === 0))
    throw new DamagedFile(`${meta.name}/${set}/oplog`);
  if (time === undefined) return { chain, ambiguous: false };
  const sizes = await chunkSizes(files, set, meta.last_write_ts, time);
  const recorded = new Map((await readOplogCheck(files)).sizes);
  const chunks = parseOplogFiles(sizes.keys());
  let position = chain.at(-1)?.end_ts ?? meta.last_write_ts;
  let candidates: OplogFile[] = [];
  let ambiguous = false;
  for (let next = 0; position.toBigInt() < endOf(target);) {
    while (chunks[next]?.start_ts.lessThanOrEqual(position)) candidates.push(chunks[next++]!);
    candidates = candidates.filter(({ end_ts }) => position.lessThan(end_ts));
    const chunk = candidates.at(-1);
    if (chunk === undefined) throw endsAt(position.toBigInt(), `later oplog of ${set} is missing`);
    if (recorded.has(chunk.key) && recorded.get(chunk.key) !== sizes.get(chunk.key))
      throw new DamagedFile(chunk.key);
    ambiguous ||= candidates.length > 1 || chunks[next]?.start_ts.lessThan(chunk.end_ts) === true;
    chain.push(chunk);
    position = chunk.end_ts;
  }
  return { chain, ambiguous };
}

async function* entriesToReplay(
  files: StorageFiles,
  target: RestoreTarget,
  chain: readonly OplogFile[],
): AsyncGenerator<RawDocument> {
  const end = endOf(target);
  const cursor = { ts: 0n, term: 0n };
  for (const file of chain) {
    try {
      for await (const entry of entriesAfter(files, file, cursor)) {
        if (cursor.ts > target.meta.last_write_ts.toBigInt() && startsRestore(entry))
          throw endsAt(file.start_ts.toBigInt(), RANGE_ENDS.Restored);
        if (cursor.ts > end) continue;
        const reason =
          unsupportedReason(entry) ?? (target.meta.type === 'logical' ? null : physicalReason(entry));
        if (reason === null) yield entry;
        else if (cursor.ts > target.meta.last_write_ts.toBigInt()) throw endsAt(cursor.ts, reason);
        else if (target.meta.type === 'logical') throw new NotRestorable(`while it was taken, ${reason}`);
      }
    } catch (error) {
      if (error instanceof DamagedFile && cursor.ts > end) return;
      throw error instanceof Discontinuity ? endsAt(cursor.ts, error.message) : error;
    }
  }
}

/** The uncorrected entries of a restore. Without a time, those that were written during the backup. */
export async function* storedEntries(
  files: StorageFiles,
  target: RestoreTarget,
  set: string,
): AsyncGenerator<RawDocument> {
  yield* entriesToReplay(files, target, (await filesToReplay(files, target, set)).chain);
}

interface Observers {
  readonly sample?: Pick<OplogSample, 'add'>;
  /** Receives, in order, the writes that PBM does not replay. */
  readonly deferred?: (write: DeferredWrite) => Promise<void>;
}

/** Belay sends a deferred write through the driver, which changes a few values, such as dates in the far future. */
const survivesDriver = ({ write }: DeferredWrite): boolean =>
  attempt(() => RawDocument.from(write.fields()).bytes.equals(write.bytes), false);

/**
 * Returns null for a backup without a catalog: a physical one, or one that an old PBM took. Throws NotRestorable or
 * DamagedFile.
 */
export async function inspectRestore(
  files: StorageFiles,
  target: RestoreTarget,
  set: string,
  observers?: Observers,
): Promise<Corrections | null> {
  const entries = correctedEntries(files, target, set, observers);
  for (;;) {
    const { done, value } = await entries.next();
    if (done) return value;
  }
}

/** The entries that PBM should replay on one replica set. Returns the result of `inspectRestore`. */
export async function* correctedEntries(
  files: StorageFiles,
  target: RestoreTarget,
  set: string,
  { sample, deferred }: Observers = {},
): AsyncGenerator<RawDocument, Corrections | null> {
  const { meta } = target;
  const specifications = await readSpecifications(files, meta.name, set);
  const manifest = await readManifest(files, meta.name);
  refuseSkipped(target, manifest?.skipped);
  refuseUnsupportedOptions(target, specifications ?? []);
  const omitted = omittedOptions(manifest, set);
  const corrections =
    specifications &&
    new Corrections(new Catalog(specifications, omitted), meta.replsets.length > 1, target.stagesAccounts);
  const { chain, ambiguous } = await filesToReplay(files, target, set);
  const backupEnd = meta.last_write_ts.toBigInt();
  const own = chain.filter(({ key }) => key.startsWith(`${meta.name}/`));
  await corrections?.superseded.read(() => entriesToReplay(files, { meta }, own), manifest?.largeDocuments);
  for await (const entry of entriesToReplay(files, target, chain)) {
    sample?.add(entry);
    for (const corrected of corrections?.correct(entry, entry.uint64('ts') <= backupEnd) ?? [])
      yield corrected;
    for (const write of corrections?.deferred.end(entry) ?? []) {
      if (!survivesDriver(write))
        throw endsAt(entry.uint64('ts'), `a document of ${write.write.text('ns')} is too large for PBM`);
      await deferred?.(write);
    }
  }
  if (corrections === null) return null;
  yield* corrections.finish(endOf(target));
  corrections.needed ||= ambiguous;
  checkCollections(target, corrections);
  return corrections;
}

export function refuseSkipped(target: RestoreTarget, skipped: readonly string[] = []): void {
  const namespace = skipped.find((name) => isSelected(target, ...splitNamespace(name)));
  if (namespace !== undefined)
    throw new NotRestorable(
      `PBM skipped ${namespace}, whose document count was wrongly 0; run validate on it on every member, and take another backup`,
    );
}

export function refuseUnsupportedOptions(
  target: RestoreTarget,
  specifications: readonly RawDocument[],
): void {
  for (const spec of specifications) {
    const [db, name] = [spec.text('db'), spec.text('name')];
    // The view of an earlier release has no UUID.
    const reason = spec.has('uuid') && unsupportedOptionsReason(db, name, spec.document('options'));
    if (reason && isSelected(target, db, name)) throw new NotRestorable(reason);
  }
}

function checkCollections(target: RestoreTarget, { incomplete, renamed, series }: Corrections): void {
  const lost = [...incomplete.values()].find((namespace) => isSelected(target, ...splitNamespace(namespace)));
  if (lost !== undefined)
    throw new NotRestorable(
      `${lost} was renamed while the backup was taken, so its documents may be missing; other collections can be restored by name`,
    );
  const named = target.namespaces?.find((namespace) => renamed.has(namespace) || series.has(namespace));
  if (named !== undefined)
    throw new NotRestorable(
      `${named} ${series.has(named) ? 'is a time series collection that changed' : 'was renamed or replaced'} after the backup began, which PBM does not replay for a single collection; restore ${splitNamespace(named)[0]}.* as a whole, or clone the database and copy it`,
    );
}
