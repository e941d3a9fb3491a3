/**
 * Finds out what the selected writes changed. A temporary mongod has the data from just before them, and replays the oplog
 * in batches. The documents of the selected writes are read before and after each batch, so no update operator is interpreted.
 */
import { hash } from 'node:crypto';
import { Binary, type Collection, type Document, type MongoClient, MongoServerError } from 'mongodb';
import { type Bytes, MIB } from '../../../../base/units.ts';
import { publicNamespace } from '../../../../collections/collectionKind.ts';
import { splitNamespace } from '../../../../collections/namespace.ts';
import type { RawDocument } from '../../../../collections/rawDocument.ts';
import { databaseOf } from '../../../../model/kinds/restoreNames.ts';
import { definitionOf } from '../collections/commands.ts';
import type { Definition } from '../collections/journal.ts';
import { isRefusal, permanentFailure } from '../collections/live.ts';
import { type Change, partsOf, readChanges } from './changeLog.ts';
import { requireRevertible } from './collections.ts';
import { BatchTooLarge, keyOf, READ_LIMIT, readDocuments } from './documents.ts';
import { editsBetween, touchesField } from './edits.ts';
import type { Event, Write } from './writes.ts';

const BATCH_WRITES = 1_000;
const BATCH_BYTES: Bytes = 2 * MIB;
const LOG = 'belay.changes';

/** The ids keep the rows of each document together, and order the documents by their first selected write. */
interface Row {
  readonly _id: { readonly db: string; readonly first: number; readonly row: number };
  /** Only in a document's first row. */
  readonly key?: string;
  readonly part: Binary;
}

interface CaptureOptions {
  readonly scratch: MongoClient;
  readonly fields: readonly string[] | undefined;
  readonly filter: Document | undefined;
  /** Gets each change, oldest first. */
  readonly found: (change: Change) => void;
  readonly keepsChanges: boolean;
}

/** Leaves out the collection's UUID and the session, which the temporary mongod does not need. */
const replayed = (operation: RawDocument): Document => ({
  op: operation.text('op'),
  ns: operation.text('ns'),
  o: operation.document('o').fields(),
  ...(operation.text('op') === 'u' && { o2: operation.document('o2').fields() }),
});

export class Capture {
  readonly #options: CaptureOptions;
  readonly #log: Collection<Row>;
  /** By namespace, the position from which its writes can no longer be replayed. */
  readonly #gone = new Map<string, string>();
  /** By namespace, why its writes cannot be taken back, or null. */
  readonly #obstacles = new Map<string, Error | null>();
  readonly #definitions = new Map<string, Definition>();
  readonly #changed = new Set<string>();
  #batch: Write[] = [];
  #batchBytes: Bytes = 0;
  /** By document, whether its write in the batch is selected. */
  readonly #inBatch = new Map<string, boolean>();
  #batchWrites = BATCH_WRITES;
  #rows = 0;

  constructor(options: CaptureOptions) {
    this.#options = options;
    this.#log = options.scratch.db('local').collection<Row>(LOG);
  }

  async add(event: Event): Promise<void> {
    if (event.type === 'write') return this.#addWrite(event);
    await this.flush();
    const { namespace } = event;
    if (this.#goneAt(namespace) !== undefined) return;
    if (event.type === 'create') await this.#replay([event.operation]);
    else this.#gone.set(namespace, event.position);
  }

  #goneAt(namespace: string): string | undefined {
    return this.#gone.get(namespace) ?? this.#gone.get(`${databaseOf(namespace)}.*`);
  }

  async #addWrite(write: Write): Promise<void> {
    const obstacle = await this.#obstacleOf(write.namespace);
    if (obstacle !== null && write.isSelected) throw obstacle;
    if (obstacle !== null) return;
    const key = keyOf(write);
    const earlier = this.#inBatch.get(key);
    const size = write.operation.bytes.length;
    const isFull = this.#batch.length >= this.#batchWrites || this.#batchBytes + size > BATCH_BYTES;
    // A selected write must be the only one to its document in a batch.
    if (isFull || (earlier !== undefined && (earlier || write.isSelected))) await this.flush();
    this.#batch.push(write);
    this.#batchBytes += size;
    this.#inBatch.set(key, write.isSelected);
  }

  async #obstacleOf(namespace: string): Promise<Error | null> {
    const position = this.#goneAt(namespace);
    if (position !== undefined)
      return permanentFailure(
        `${publicNamespace(namespace)} was dropped or renamed among the selected writes; end the selection at the position ${position}`,
      );
    if (!this.#obstacles.has(namespace)) this.#obstacles.set(namespace, await this.#prepare(namespace));
    return this.#obstacles.get(namespace) ?? null;
  }

  /** Drops the indexes, because changes to them are not replayed, so a unique one could refuse a write. */
  async #prepare(namespace: string): Promise<Error | null> {
    const { scratch } = this.#options;
    const obstacle = await requireRevertible(scratch, namespace).then(
      () => null,
      (error: unknown) => (isRefusal(error) ? error : Promise.reject(error)),
    );
    if (obstacle !== null) return obstacle;
    const [db, dropIndexes] = splitNamespace(namespace);
    this.#definitions.set(namespace, await this.definitionOf(namespace));
    await scratch.db(db).command({ dropIndexes, index: '*' });
    return null;
  }

  /** The collection's options, and the indexes that it had before the replay. */
  async definitionOf(namespace: string): Promise<Definition> {
    const { scratch } = this.#options;
    const { stored, options } = await requireRevertible(scratch, namespace);
    const db = scratch.db(databaseOf(namespace));
    return this.#definitions.get(namespace) ?? definitionOf({ db, ...stored }, options, undefined);
  }

  async flush(): Promise<void> {
    const batch = this.#batch;
    [this.#batch, this.#batchBytes] = [[], 0];
    this.#inBatch.clear();
    while (batch.length > 0) {
      const count = Math.min(batch.length, this.#batchWrites);
      try {
        await this.#capture(batch.slice(0, count));
        batch.splice(0, count);
        this.#batchWrites = Math.min(BATCH_WRITES, Math.ceil(this.#batchWrites * 1.05));
      } catch (error) {
        if (!(error instanceof BatchTooLarge)) throw error;
        this.#batchWrites = Math.ceil(count / 2);
      }
    }
  }

  async #capture(batch: readonly Write[]): Promise<void> {
    const { scratch, fields, filter, found, keepsChanges } = this.#options;
    const selected = batch.filter(({ isSelected }) => isSelected);
    const matches = async (): Promise<readonly string[]> =>
      filter ? [...(await readDocuments(scratch, selected, { matching: filter })).keys()] : [];
    const before = await readDocuments(scratch, selected, { limit: READ_LIMIT });
    const matchedBefore = await matches();
    await this.#replay(batch.map(({ operation }) => operation));
    const after = await readDocuments(scratch, selected);
    const matched = new Set([...matchedBefore, ...(await matches())]);
    const changes = selected.flatMap(({ namespace, id, operation }): Change | [] => {
      const key = keyOf({ namespace, id });
      const op = operation.text('op');
      if (before.has(key) === (op === 'i') || after.has(key) === (op === 'd'))
        throw permanentFailure(
          `the oplog of ${namespace} does not match its recovered documents; restore the collection under another name`,
        );
      const edits = editsBetween(before.get(key), after.get(key)).filter(
        (edit) => fields === undefined || (op === 'u' && fields.some((field) => touchesField(edit, field))),
      );
      return edits.length > 0 && (!filter || matched.has(key)) ? { namespace, id, edits } : [];
    });
    for (const change of changes) found(change);
    if (keepsChanges && changes.length > 0) await this.#keep(changes);
  }

  /** The server's message can quote a document, so only its code is reported. */
  async #replay(operations: readonly RawDocument[]): Promise<void> {
    const command = { applyOps: operations.map(replayed), bypassDocumentValidation: true };
    await this.#options.scratch
      .db('admin')
      .command(command)
      .catch((error: unknown) => {
        if (!(error instanceof MongoServerError)) throw error;
        throw permanentFailure(
          `mongod refused to replay the oplog (${error.codeName}); restore the collections under another name`,
        );
      });
  }

  async #keep(changes: readonly Change[]): Promise<void> {
    if (this.#rows === 0) await this.#log.createIndex({ key: 1 }, { sparse: true });
    const keys = changes.map((change) => hash('sha256', keyOf(change), 'base64'));
    const known = await this.#log.find({ key: { $in: keys } }, { projection: { key: 1 } }).toArray();
    const firstRows = new Map(known.map(({ key, _id }) => [key, _id.first]));
    const rows = changes.flatMap((change, at) => {
      const [db, key] = [databaseOf(change.namespace), keys[at] as string];
      const first = firstRows.get(key) ?? this.#rows;
      this.#changed.add(change.namespace);
      return partsOf([change]).map((part): Row => {
        const row = this.#rows++;
        return { _id: { db, first, row }, ...(row === first && { key }), part: new Binary(part) };
      });
    });
    await this.#log.insertMany(rows);
  }

  /** The collections that have changes. */
  get namespaces(): readonly string[] {
    return [...this.#changed];
  }

  /** Newest first, which takes unique keys back through states that the collection has had. Each attempt gets the same order. */
  changesIn(db: string): AsyncIterable<Change> {
    const range = { $gte: { db, first: 0 }, $lt: { db, first: Number.POSITIVE_INFINITY } };
    return readChanges(this.#options.scratch.db('local'), LOG, { _id: range });
  }
}
