/**
 * The dump can have a later version of a document than the one that an update of the backup's oplog was made for. MongoDB
 * rejects the replay if the document is a time series bucket that has been deleted, or if its old and new values together
 * exceed 16 MiB. So the updates of buckets and large documents lose the parts that a later write of that oplog supersedes.
 */
import { type Bytes, MIB } from '../../../base/units.ts';
import { isBuckets } from '../../../collections/collectionKind.ts';
import { documentKey, idOf } from '../../../collections/oplog/documentId.ts';
import { operationOf } from '../../../collections/oplog/operation.ts';
import { RawDocument, type RawField } from '../../../collections/rawDocument.ts';
import { forEachCommitted } from './transactions.ts';

const LARGE_WRITE: Bytes = MIB / 4;
const DOCUMENT = 3;
const FALSE = { type: 8, value: Buffer.alloc(1) };
const NULL = { type: 10, value: Buffer.alloc(0) };

const keyOf = (write: RawDocument): string => documentKey(write.uuid('ui'), idOf(write));
const child = (path: string, name: string): string => `${path}\0${name}`;

/**
 * A document's diff has the sections d (deleted), u (updated) and i (inserted), then sNAME for the diff of a field. An array's has
 * the mark `a`, a new length `l`, and uINDEX or sINDEX for its elements.
 */
interface Change extends RawField {
  readonly kind: string;
}

const changesOf = (diff: RawDocument): readonly Change[] =>
  [...diff.rawFields()].flatMap((section) => {
    const [kind, name] = [section.name.slice(0, 1), section.name.slice(1)];
    return kind === 's' || diff.has('a')
      ? { ...section, kind, name }
      : [...new RawDocument(section.value).rawFields()].map((field) => ({ ...field, kind }));
  });

const prefixed = (change: Change): RawField => ({ ...change, name: change.kind + change.name });

function documentDiff(changes: readonly Change[]): RawDocument {
  const byKind = Map.groupBy(changes, ({ kind }) => kind);
  const sections = ['d', 'u', 'i'].flatMap((name) => {
    const fields = byKind.get(name);
    return fields ? { name, type: DOCUMENT, value: RawDocument.of(fields).bytes } : [];
  });
  return RawDocument.of([...sections, ...(byKind.get('s') ?? []).map(prefixed)]);
}

export class SupersededUpdates {
  /** When a collection, document or field was last removed. A replacement removes the document. */
  readonly #removedAt = new Map<string, bigint>();
  /** When a field last got a new value. */
  readonly #setAt = new Map<string, bigint>();
  readonly #large = new Set<string>();

  /** Takes the entries that were written during the backup, and the keys of the dump's large documents. */
  async read(entries: () => AsyncIterable<RawDocument>, large: readonly string[] = []): Promise<void> {
    for (const key of large) this.#large.add(key);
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
    if (entry.bytes.length >= LARGE_WRITE) this.#large.add(keyOf(entry));
    if (op === 'i' || !this.#follows(entry, collection)) return;
    if (entry.document('o').has('_id')) this.#removedAt.set(keyOf(entry), ts);
    else if (!isBuckets(collection)) this.#addDiff(entry.document('o').document('diff'), keyOf(entry), ts);
  }

  #follows(write: RawDocument, collection: string): boolean {
    return isBuckets(collection) || (this.#large.size > 0 && this.#large.has(keyOf(write)));
  }

  #addDiff(diff: RawDocument, path: string, ts: bigint): void {
    for (const { kind, name, value } of changesOf(diff))
      if (kind === 's') this.#addDiff(new RawDocument(value), child(path, name), ts);
      else if (kind === 'd') this.#removedAt.set(child(path, name), ts);
      else if (kind === 'u' || kind === 'i') this.#setAt.set(child(path, name), ts);
  }

  /** The rest of an update that was made during the backup; null if there is none. */
  rest(update: RawDocument, collection: string, ts: bigint): RawDocument | null {
    if (!this.#follows(update, collection)) return update;
    const [key, body] = [keyOf(update), update.document('o')];
    if ([update.uuid('ui'), key].some((path) => ts < (this.#removedAt.get(path) ?? 0n))) return null;
    if (body.has('_id') || isBuckets(collection)) return update;
    const diff = this.#restOfDiff(body.document('diff'), key, ts);
    if (diff.bytes.equals(body.document('diff').bytes)) return update;
    return update.with('o', body.with('diff', diff));
  }

  /** A superseded change may have made room for other fields, so its field is removed early, or is null until its last change. */
  #restOfDiff(diff: RawDocument, path: string, ts: bigint): RawDocument {
    const changes = changesOf(diff).map((change): Change => {
      const field = child(path, change.name);
      if (change.kind === 'd') return change;
      if (ts < (this.#removedAt.get(field) ?? 0n)) return { ...change, ...FALSE, kind: 'd' };
      if (ts < (this.#setAt.get(field) ?? 0n))
        return { ...change, ...NULL, kind: change.kind === 'i' ? 'i' : 'u' };
      if (change.kind !== 's') return change;
      return { ...change, value: this.#restOfDiff(new RawDocument(change.value), field, ts).bytes };
    });
    return diff.has('a') ? RawDocument.of(changes.map(prefixed)) : documentDiff(changes);
  }
}
