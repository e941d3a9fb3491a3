/**
 * The dump can have a later version of a document than the one that an update of the backup's oplog was made for. MongoDB
 * rejects the replay if the document is a time series bucket that has been deleted, or if its old and new values together
 * exceed 16 MiB. So the updates of buckets and large documents lose the parts that a later write of that oplog supersedes.
 */
import { type Bytes, MIB } from '../../base/units.ts';
import { exactKey, idOf } from '../oplog/documentId.ts';
import { isBuckets, operationOf } from '../oplog/operation.ts';
import { forEachCommitted } from '../oplog/transactions.ts';
import { RawDocument, type RawField } from '../rawDocument.ts';

const LARGE_WRITE: Bytes = MIB / 4;
const NULL = { type: 10, value: Buffer.alloc(0) };

const documentKey = (write: RawDocument): string => `${write.uuid('ui')} ${exactKey(idOf(write))}`;
const child = (path: string, name: string): string => `${path}\0${name}`;

/** A diff has the sections d (deleted), u (updated), i (inserted), and sNAME for the diff of a field. `a` marks an array's. */
export class SupersededUpdates {
  /** When a collection, document or field was last removed. A replacement removes the document. */
  readonly #removedAt = new Map<string, bigint>();
  /** When a field last got a new value. */
  readonly #setAt = new Map<string, bigint>();
  readonly #large = new Set<string>();

  /** Takes the entries that were written during the backup. */
  async read(entries: () => AsyncIterable<RawDocument>): Promise<void> {
    await forEachCommitted(entries(), (operation, ts) => this.#add(operation, ts));
    // A document may have been written before it became large.
    if (this.#large.size > 0) await forEachCommitted(entries(), (operation, ts) => this.#add(operation, ts));
  }

  #add(entry: RawDocument, ts: bigint): void {
    const { op, command, collection } = operationOf(entry);
    if (op === 'n' || !entry.has('ui')) return;
    if (command === 'drop') this.#removedAt.set(entry.uuid('ui'), ts);
    if (command === 'renameCollection' && entry.document('o').uuid('dropTarget'))
      this.#removedAt.set(entry.document('o').uuid('dropTarget'), ts);
    if (op === 'c') return;
    if (entry.bytes.length >= LARGE_WRITE) this.#large.add(documentKey(entry));
    if (op === 'i' || !this.#follows(entry, collection)) return;
    if (entry.document('o').has('_id')) this.#removedAt.set(documentKey(entry), ts);
    else if (!isBuckets(collection))
      this.#addDiff(entry.document('o').document('diff'), documentKey(entry), ts);
  }

  #follows(write: RawDocument, collection: string): boolean {
    return isBuckets(collection) || (this.#large.size > 0 && this.#large.has(documentKey(write)));
  }

  #addDiff(diff: RawDocument, path: string, ts: bigint): void {
    if (diff.has('a')) return;
    for (const { name, value } of diff.rawFields()) {
      const section = new RawDocument(value);
      if (name.startsWith('s')) this.#addDiff(section, child(path, name.slice(1)), ts);
      else if (['d', 'u', 'i'].includes(name))
        for (const field of section.names)
          (name === 'd' ? this.#removedAt : this.#setAt).set(child(path, field), ts);
    }
  }

  /** The rest of an update that was made during the backup; null if there is none. */
  rest(update: RawDocument, collection: string, ts: bigint): RawDocument | null {
    if (!this.#follows(update, collection)) return update;
    const [key, body] = [documentKey(update), update.document('o')];
    if ([update.uuid('ui'), key].some((path) => ts < (this.#removedAt.get(path) ?? 0n))) return null;
    if (body.has('_id') || isBuckets(collection)) return update;
    const diff = this.#restOfDiff(body.document('diff'), key, ts);
    if (diff.bytes.equals(body.document('diff').bytes)) return update;
    return diff.names.length === 0 ? null : update.with('o', body.with('diff', diff));
  }

  #restOfDiff(diff: RawDocument, path: string, ts: bigint): RawDocument {
    if (diff.has('a')) return diff;
    const isRemoved = (name: string): boolean => ts < (this.#removedAt.get(child(path, name)) ?? 0n);
    const isSet = (name: string): boolean => ts < (this.#setAt.get(child(path, name)) ?? 0n);
    // A null keeps the field's place in the document.
    const restOfValue = (field: RawField): readonly RawField[] =>
      isRemoved(field.name) ? [] : [isSet(field.name) ? { ...field, ...NULL } : field];
    return RawDocument.of(
      [...diff.rawFields()].flatMap((section) => {
        if (!/^[uis]/.test(section.name)) return section;
        const [name, fields] = [section.name.slice(1), new RawDocument(section.value)];
        const nested = section.name.startsWith('s');
        if (nested && (isRemoved(name) || isSet(name))) return [];
        const rest = nested
          ? this.#restOfDiff(fields, child(path, name), ts)
          : RawDocument.of([...fields.rawFields()].flatMap(restOfValue));
        return rest.names.length === 0 ? [] : { ...section, value: rest.bytes };
      }),
    );
  }
}
