/**
 * PBM scans a collection without a snapshot, so its dump has a document twice if that was deleted and inserted again during
 * the scan, and its loader stops at the second copy. Such documents are removed from the dump. That loses nothing: only
 * documents that the backup's own oplog deletes are removed, and that oplog has all later writes.
 */
import { crc32 } from 'node:zlib';
import { type Bytes, MIB } from '../../../base/units.ts';
import { exactKey, idOf, looseKey } from '../../../collections/oplog/documentId.ts';
import { operationOf } from '../../../collections/oplog/operation.ts';
import { RawDocument, type RawField } from '../../../collections/rawDocument.ts';
import { BACKUP_UNUSABLE } from '../../../protocol/restoreCause.ts';
import { NotRestorable, storedEntries } from '../replay/inspect.ts';
import { forEachCommitted } from '../replay/transactions.ts';
import { rewriteDump, withRecovery } from './dumpRewrite.ts';
import { type Dump, type DumpSource, dumpsOf, scanDump } from './dumps.ts';

/** Bounds the memory for the `_id` values to remove. */
const MAX_REMOVED: Bytes = 64 * MIB;
const SET_ENTRY: Bytes = 64;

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

const hashOf = ({ namespace, collated }: Dump, id: RawField | undefined): number =>
  crc32(namespace + looseKey(id, collated));
const idIn = (document: Buffer): RawField | undefined => new RawDocument(document).rawField('_id');

/** The exact keys to remove from each dump. Only the dumps of collections that reused an `_id` are read. */
async function findDuplicates(
  source: DumpSource,
  all: readonly Dump[],
): Promise<ReadonlyMap<Dump, ReadonlySet<string>>> {
  const { files, meta, set } = source;
  const dumps = new Map(all.map((dump) => [dump.namespace, dump]));
  const [deleted, reused] = [new BloomFilter(), new BloomFilter()];
  const suspects = new Set<Dump>();
  const dropped = new Set<string>();
  await forEachCommitted(storedEntries(files, { meta }, set), (entry) => {
    const { op, command } = operationOf(entry);
    if (command === 'drop') dropped.add(entry.uuid('ui'));
    if (command === 'renameCollection') dropped.add(entry.document('o').uuid('dropTarget'));
    const dump = dumps.get(entry.text('ns'));
    if (dump === undefined || (op !== 'd' && op !== 'i')) return;
    const hash = hashOf(dump, idOf(entry));
    if (op === 'd') deleted.add(hash);
    else if (deleted.has(hash)) {
      reused.add(hash);
      suspects.add(dump);
    }
  });

  const [seen, repeated] = [new BloomFilter(), new BloomFilter()];
  const duplicates = new Map<Dump, Set<string>>();
  for (const dump of suspects)
    await scanDump(source, dump, 'looking for duplicates in', (document) => {
      const hash = hashOf(dump, idIn(document));
      if (!reused.has(hash)) return;
      if (seen.has(hash)) {
        repeated.add(hash);
        duplicates.set(dump, new Set());
      } else seen.add(hash);
    });
  if (duplicates.size === 0) return duplicates;

  let memory = 0;
  await forEachCommitted(storedEntries(files, { meta }, set), (entry) => {
    const dump = dumps.get(entry.text('ns'));
    const keys = dump && duplicates.get(dump);
    if (!dump || !keys || entry.text('op') !== 'd' || !repeated.has(hashOf(dump, idOf(entry)))) return;
    const [uuid, key] = [dump.uuid, exactKey(idOf(entry))];
    // PBM reads by name, so the dump of a dropped collection can have the documents of its successor.
    if (keys.has(key) || ((entry.uuid('ui') || uuid) !== uuid && !dropped.has(uuid))) return;
    keys.add(key);
    memory += key.length + SET_ENTRY;
    if (memory > MAX_REMOVED)
      throw new NotRestorable(
        `too many documents of ${dump.namespace} were deleted and inserted again while the backup was taken; take another, or use type: snapshot`,
        BACKUP_UNUSABLE,
      );
  });
  return duplicates;
}

/** Idempotent. Throws NotRestorable or DamagedFile. */
export async function removeDuplicates(source: DumpSource): Promise<void> {
  const dumps = await dumpsOf(source);
  await withRecovery(source, dumps, async () => {
    for (const [dump, keys] of await findDuplicates(source, dumps))
      if (keys.size > 0) await rewriteDump(source, dump, (document) => !keys.has(exactKey(idIn(document))));
  });
}
