/**
 * PBM scans a collection without a snapshot, so its dump has a document twice if that was deleted and inserted again during
 * the scan, and its loader stops at the second copy. Such documents are removed from the dump. That loses nothing: only
 * documents that the backup's own oplog deletes are removed, and that oplog has all later writes.
 */
import { posix } from 'node:path';
import { crc32 } from 'node:zlib';
import { Long } from 'mongodb';
import { type Bytes, formatBytes, MIB } from '../../base/units.ts';
import { exactKey, idOf, looseKey } from '../oplog/documentId.ts';
import { isApplicationDatabase, isBuckets, operationOf } from '../oplog/operation.ts';
import { forEachCommitted } from '../oplog/transactions.ts';
import { RawDocument, type RawField } from '../rawDocument.ts';
import { isSelected, NotRestorable, ownEntries, type RestoreTarget } from '../replay/inspect.ts';
import { compressed } from '../storage/compress.ts';
import { Crc64 } from '../storage/crc64.ts';
import { DamagedFile, documentsOf } from '../storage/documents.ts';
import { readDumpIndex, writeDumpIndex } from '../storage/dumpIndex.ts';
import type { StorageFiles } from '../storage/files.ts';
import { readSpecifications } from '../storage/layout.ts';
import { withRewrittenFiles } from '../storage/manifest.ts';
import { SUFFIXES } from './verify.ts';

/** Bounds the memory for the `_id` values to remove. */
const MAX_REMOVED: Bytes = 64 * MIB;
const SET_ENTRY: Bytes = 64;
const PROGRESS_STEP: Bytes = 64 * MIB;

/** A set of hashes in 16 MiB. A false positive costs only time. */
class BloomFilter {
  readonly #bits = new Uint8Array(1 << 24);

  static #positions(hash: number): readonly number[] {
    return [hash >>> 5, Math.imul(hash, 0x9e3779b1) >>> 5];
  }

  add(hash: number): void {
    for (const bit of BloomFilter.#positions(hash)) this.#bits[bit >> 3]! |= 1 << (bit & 7);
  }

  has(hash: number): boolean {
    return BloomFilter.#positions(hash).every((bit) => this.#bits[bit >> 3]! & (1 << (bit & 7)));
  }
}

interface Source extends RestoreTarget {
  readonly files: StorageFiles;
  readonly set: string;
  readonly progress: (message: string) => void;
}

/** One collection's file. */
interface Dump {
  readonly namespace: string;
  readonly key: string;
  readonly suffix: string;
  readonly spec: RawDocument;
  readonly hash: (id: RawField | undefined) => number;
}

async function dumpsOf(source: Source): Promise<ReadonlyMap<string, Dump>> {
  const { files, meta, set } = source;
  const suffix = SUFFIXES[meta.compression] ?? '';
  const dumps = new Map<string, Dump>();
  for (const spec of (await readSpecifications(files, meta.name, set)) ?? []) {
    const [db, name] = [spec.text('db'), spec.text('name')];
    if (!isApplicationDatabase(db) || !isSelected(source, db, name)) continue;
    // Buckets are scanned in the order of _id.
    if (isBuckets(name) || spec.uint64('size') === 0n) continue;
    const [namespace, collated] = [`${db}.${name}`, spec.document('options').has('collation')];
    const key = posix.join(meta.name, set, namespace + suffix);
    const hash: Dump['hash'] = (id) => crc32(namespace + looseKey(id, collated));
    dumps.set(namespace, { namespace, key, suffix, spec, hash });
  }
  return dumps;
}

async function* read({ files, progress }: Source, dump: Dump, verb: string): AsyncGenerator<RawDocument> {
  const total = formatBytes(Number(dump.spec.uint64('size')));
  let [done, reportAt] = [0, 0];
  for await (const bytes of documentsOf(files, dump.key, dump.suffix)) {
    if (done >= reportAt) {
      progress(`${verb} duplicates in ${dump.namespace}: ${formatBytes(done)} of ${total}`);
      reportAt += PROGRESS_STEP;
    }
    done += bytes.length;
    yield new RawDocument(bytes);
  }
}

/** The exact keys to remove from each dump. Only the dumps of collections that reused an `_id` are read. */
async function findDuplicates(source: Source): Promise<ReadonlyMap<Dump, ReadonlySet<string>>> {
  const { files, meta, set } = source;
  const dumps = await dumpsOf(source);
  const [deleted, reused] = [new BloomFilter(), new BloomFilter()];
  const suspects = new Set<Dump>();
  const dropped = new Set<string>();
  await forEachCommitted(ownEntries(files, meta, set), (entry) => {
    const { op, command } = operationOf(entry);
    if (command === 'drop') dropped.add(entry.uuid('ui'));
    if (command === 'renameCollection') dropped.add(entry.document('o').uuid('dropTarget'));
    const dump = dumps.get(entry.text('ns'));
    if (dump === undefined || (op !== 'd' && op !== 'i')) return;
    const hash = dump.hash(idOf(entry));
    if (op === 'd') deleted.add(hash);
    else if (deleted.has(hash)) {
      reused.add(hash);
      suspects.add(dump);
    }
  });

  const [seen, repeated] = [new BloomFilter(), new BloomFilter()];
  const duplicates = new Map<Dump, Set<string>>();
  for (const dump of suspects)
    for await (const document of read(source, dump, 'looking for')) {
      const hash = dump.hash(document.rawField('_id'));
      if (!reused.has(hash)) continue;
      if (seen.has(hash)) {
        repeated.add(hash);
        duplicates.set(dump, new Set());
      } else seen.add(hash);
    }
  if (duplicates.size === 0) return duplicates;

  let memory = 0;
  await forEachCommitted(ownEntries(files, meta, set), (entry) => {
    const dump = dumps.get(entry.text('ns'));
    const keys = dump && duplicates.get(dump);
    if (!dump || !keys || entry.text('op') !== 'd' || !repeated.has(dump.hash(idOf(entry)))) return;
    const [uuid, key] = [dump.spec.text('uuid'), exactKey(idOf(entry))];
    // PBM reads by name, so the dump of a dropped collection can have the documents of its successor.
    if (keys.has(key) || ((entry.uuid('ui') || uuid) !== uuid && !dropped.has(uuid))) return;
    keys.add(key);
    memory += key.length + SET_ENTRY;
    if (memory > MAX_REMOVED)
      throw new NotRestorable(
        `too many documents of ${dump.namespace} were deleted and inserted again while the backup was taken; take another, or use type: snapshot`,
      );
  });
  return duplicates;
}

/** The index is changed just before the file. After an interruption between the two, meta.pbm still has the file's checksum. */
async function rewrite(source: Source, dump: Dump, removed: ReadonlySet<string>): Promise<void> {
  const { files, meta, set } = source;
  const { key, index } = await readDumpIndex(files, meta.name, set);
  const entry = index.namespaces.find(({ db, collection }) => `${db}.${collection}` === dump.namespace);
  async function* kept(): AsyncGenerator<RawDocument> {
    const [before, after] = [new Crc64(), new Crc64()];
    let size = 0;
    for await (const document of read(source, dump, 'removing')) {
      before.update(document.bytes);
      if (removed.has(exactKey(document.rawField('_id')))) continue;
      after.update(document.bytes);
      size += document.bytes.length;
      yield document;
    }
    const checksums = [BigInt.asIntN(64, dump.spec.uint64('crc')), entry?.crc].map(String);
    if (entry === undefined || !checksums.includes(String(before.value))) throw new DamagedFile(dump.key);
    Object.assign(entry, { crc: Long.fromBigInt(after.value), size: Long.fromNumber(size) });
    await writeDumpIndex(files, key, index);
  }
  await withRewrittenFiles(files, meta.name, [key, dump.key], async () =>
    files.write(dump.key, compressed(kept(), dump.suffix), await files.size(dump.key)),
  );
}

/** Idempotent. Throws NotRestorable or DamagedFile. */
export async function removeDuplicates(source: Source): Promise<void> {
  for (const [dump, keys] of await findDuplicates(source)) await rewrite(source, dump, keys);
}
