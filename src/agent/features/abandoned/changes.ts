/** Sums up abandoned writes by collection. A collection is followed by its UUID, because its name can change and pass to another. */

import { type Bytes, MIB } from '../../../base/units.ts';
import { idOf } from '../../../collections/oplog/documentId.ts';
import { operationOf, operationsOf } from '../../../collections/oplog/operation.ts';
import { RawDocument } from '../../../collections/rawDocument.ts';
import { isBookkeeping } from '../integrity/rollbackFiles.ts';

/** The memory for the ids of the written documents, which are held to save each document once. */
const ID_BYTES: Bytes = 64 * MIB;
const BYTES_PER_ID: Bytes = 80;

/** The data cannot show all of its abandoned writes, so another attempt is useless. */
export class Unextractable extends Error {}

/** An application's write, without the contents of its document. */
export interface Write {
  /** `i`, `u` or `d`, or the name of a command. */
  readonly kind: string;
  readonly namespace: string;
  readonly uuid: string;
  /** The BSON of `{ _id }` in Latin-1. */
  readonly id: string | undefined;
  /** The server only moves data, as between shards, or repeats another shard's rename or drop. */
  readonly isMigration: boolean;
  /** For a rename: the new namespace, and the UUID of the collection that it has replaced, if any. */
  readonly to: string;
  readonly replaced: string;
}

/** The applications' writes in an entry. The servers' signing keys and the outcomes of transactions are none. */
export function writesIn(outer: RawDocument): readonly Write[] {
  return operationsOf(outer).flatMap((entry) => {
    const { op, command, db, collection } = operationOf(entry);
    const namespace = `${db}.${collection}`;
    if (op === 'n' || collection === '' || namespace === 'admin.system.keys' || isBookkeeping(namespace))
      return [];
    const id = ['i', 'u', 'd'].includes(op) ? idOf(entry) : undefined;
    const rename = command === 'renameCollection' ? entry.document('o') : undefined;
    return {
      kind: command || op,
      namespace,
      uuid: entry.uuid('ui'),
      id: id && RawDocument.of([id]).bytes.toString('latin1'),
      isMigration: entry.has('fromMigrate') || outer.has('fromMigrate'),
      to: rename?.text('to') ?? '',
      replaced: rename?.uuid('dropTarget') ?? '',
    };
  });
}

/** How a document differs from its state at the fork. */
type Difference = 'inserted' | 'changed' | 'deleted';

export interface WrittenCollection {
  readonly uuid: string;
  /** Null for a collection that was created after the fork. */
  readonly namespaceAtFork: string | null;
  namespace: string;
  isDropped: boolean;
  readonly documents: Map<string, Difference>;
}

export type CatalogChange = { readonly drop: string } | { readonly rename: string; readonly to: string };

/** Undefined if the collection has nothing to put back. A document that has moved away belongs to the other shard's writes. */
function differenceAfter(
  { documents, namespaceAtFork }: WrittenCollection,
  id: string,
  { kind, isMigration }: Write,
): Difference | undefined {
  const before = namespaceAtFork === null ? 'inserted' : documents.get(id);
  if (kind === 'd') return before === 'inserted' || isMigration ? undefined : 'deleted';
  if (before === undefined) return kind === 'i' && !isMigration ? 'inserted' : 'changed';
  return before === 'inserted' ? before : 'changed';
}

/** Whether a user should repeat a rename or drop. A shard also drops its copy of a collection that has moved away. */
const isRepeatable = ({ namespaceAtFork }: WrittenCollection, { isMigration }: Write): boolean =>
  namespaceAtFork !== null && !isMigration;

export class Changes {
  /** The renames and drops of the collections that the survivors have too, in their order. */
  readonly catalog: CatalogChange[] = [];
  readonly #collections = new Map<string, WrittenCollection>();
  readonly #withDocuments: boolean;
  #idBytes: Bytes = 0;

  constructor({ withDocuments }: { readonly withDocuments: boolean }) {
    this.#withDocuments = withDocuments;
  }

  get collections(): readonly WrittenCollection[] {
    return [...this.#collections.values()];
  }

  /** The names that the written collections had at the fork and in the end. */
  get namespaces(): readonly string[] {
    const names = this.collections.flatMap((each) => [
      each.namespaceAtFork ?? each.namespace,
      each.namespace,
    ]);
    return [...new Set(names)].sort();
  }

  add(write: Write): void {
    const { kind, uuid, namespace, id, isMigration, to, replaced } = write;
    const collection = this.#collection(uuid, namespace, kind === 'create' && !isMigration);
    if (id !== undefined && this.#withDocuments)
      this.#record(collection, id, differenceAfter(collection, id, write));
    if (kind === 'drop') this.#drop(collection, write);
    if (kind !== 'renameCollection') return;
    if (replaced !== '') this.#drop(this.#collection(replaced, to), write);
    if (isRepeatable(collection, write)) this.catalog.push({ rename: namespace, to });
    collection.namespace = to;
  }

  #collection(uuid: string, namespace: string, isNew = false): WrittenCollection {
    const key = uuid || namespace;
    const known = this.#collections.get(key);
    // A restore can create a dropped collection again with its UUID.
    if (known !== undefined && !known.isDropped) return known;
    const namespaceAtFork = isNew ? null : namespace;
    const collection = { uuid, namespaceAtFork, namespace, isDropped: false, documents: new Map() };
    this.#collections.set(key, collection);
    return collection;
  }

  #drop(collection: WrittenCollection, write: Write): void {
    if (isRepeatable(collection, write)) this.catalog.push({ drop: collection.namespace });
    collection.isDropped = true;
    for (const id of collection.documents.keys()) this.#record(collection, id, undefined);
  }

  #record({ documents }: WrittenCollection, id: string, difference: Difference | undefined): void {
    const { size } = documents;
    if (difference === undefined) documents.delete(id);
    else documents.set(id, difference);
    this.#idBytes += (documents.size - size) * (id.length + BYTES_PER_ID);
    if (this.#idBytes > ID_BYTES)
      throw new Unextractable('too many documents were written since the forced reconfiguration');
  }
}
