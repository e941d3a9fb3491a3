/**
 * Takes changes back in one application database, in short transactions. Each one reads its documents, writes those that
 * `decideRevert` changes, and records the undo, the conflicts and its progress. So a racing write aborts the transaction,
 * and no change is applied twice, whichever member continues.
 */
import {
  Binary,
  type ClientSession,
  type Db,
  type Document,
  type MongoClient,
  MongoServerError,
  UUID,
} from 'mongodb';
import { pause } from '../../../../base/clock.ts';
import { type Bytes, KIB, MIB, type Millis } from '../../../../base/units.ts';
import { RESTORE_WRITE_TIMEOUT } from '../../../../collections/limits.ts';
import { encodeFields, RawDocument, type RawField } from '../../../../collections/rawDocument.ts';
import { keepEmptyTimestamps, rawArray } from '../../../../collections/write.ts';
import { LOCAL } from '../../../../driver/command.ts';
import { collectionOf } from '../../../../model/kinds/restoreNames.ts';
import type { RevertTotals } from '../../../../model/kinds/revert.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import { RecoveryFailure } from '../../../jobs/context.ts';
import { replacedPrefix } from '../collections/journal.ts';
import { MAJORITY, mayPass } from '../collections/live.ts';
import { bytesOf, type Change, partsOf } from './changeLog.ts';
import { requireRevertible } from './collections.ts';
import { BatchTooLarge, keyOf, READ_LIMIT, readDocuments } from './documents.ts';
import {
  type Conflict,
  type Decision,
  decideRevert,
  documentValue,
  editsBetween,
  isSame,
  refusedRevert,
  type Value,
} from './edits.ts';

/** An application's write to one of these documents waits until the transaction ends. */
const BATCH_DOCUMENTS = 100;
const BATCH_BYTES: Bytes = MIB;
const CONFLICT_PAUSE: Millis = 5;
const MAX_CONFLICT_BYTES: Bytes = 16 * MIB - 64 * KIB;
const HEAD = 'head';
const LATER_WRITE = 'a later write has changed it';

export const journalName = (job: string): string => `${replacedPrefix(job)}.revert`;
export const conflictsName = (job: string): string => `belay.conflicts.${job}`;
/** The rows of a journal that hold the changes of its undo. */
export const UNDO_ROWS: Document = { _id: { $gte: 0 } };

export const NO_TOTALS: RevertTotals = { updated: 0, reinserted: 0, removed: 0, unchanged: 0, conflicts: 0 };

interface Head {
  /** The number of changes that are finished. */
  readonly done: number;
  readonly rows: number;
  readonly totals: RevertTotals;
}

/** The consecutive changes of one document. */
interface Item extends Change {
  readonly changes: number;
  readonly bytes: Bytes;
  /** The server's message, once it has refused the reverted document. */
  refusal?: string;
}

interface Step extends Decision {
  readonly item: Item;
  readonly current: Value | undefined;
}

type Statement = 'insert' | 'update' | 'delete';
const LISTS = { insert: 'documents', update: 'updates', delete: 'deletes' } as const;
const COUNTED_AS = { insert: 'reinserted', update: 'updated', delete: 'removed' } as const;

function statementOf({ current, document }: Step): Statement | null {
  if (isSame(current, document)) return null;
  if (current === undefined) return 'insert';
  return document === undefined ? 'delete' : 'update';
}

const nest = (name: string, value: Value): Value => documentValue(encodeFields([{ ...value, name }]));
const fieldsOf = (document: Document): readonly RawField[] => [...RawDocument.from(document).rawFields()];
const ONE_DOCUMENT = fieldsOf({ limit: 1 });
const ARRAY = 4;

/** Unlike a replacement, the pipeline accepts any field name, and the oplog gets only the difference. */
function bytesOfStatement(statement: Statement, { item, document }: Step): Buffer {
  const q = { ...nest('_id', nest('$eq', item.id)), name: 'q' };
  if (document === undefined) return encodeFields([q, ...ONE_DOCUMENT]);
  if (statement === 'insert') return document.value;
  const pipeline = nest('0', nest('$replaceWith', nest('$literal', document)));
  return encodeFields([q, { ...pipeline, type: ARRAY, name: 'u' }]);
}

/** A value that would make the document too large is named in `omitted`. */
function conflictDocument({ namespace, id, refusal }: Item, conflict: Conflict): Buffer {
  const values = { before: conflict.wanted, current: conflict.current, mistake: conflict.expected };
  const fields: RawField[] = [];
  const omitted: string[] = [];
  let size = id.value.length;
  for (const [name, value] of Object.entries(values)) {
    if (value === undefined) continue;
    if (size + value.value.length > MAX_CONFLICT_BYTES) omitted.push(name);
    else {
      fields.push({ ...value, name });
      size += value.value.length;
    }
  }
  const about = {
    collection: collectionOf(namespace),
    ...(conflict.path.length > 0 && { field: conflict.path.join('.') }),
    reason: refusal ?? LATER_WRITE,
    ...(omitted.length > 0 && { omitted }),
  };
  return encodeFields([{ ...id, name: 'documentId' }, ...fieldsOf(about), ...fields]);
}

class RefusedWrite extends Error {
  readonly item: Item;

  constructor(item: Item, message: string) {
    super(message.slice(0, KIB));
    this.item = item;
  }
}

export interface Reverting {
  readonly client: MongoClient;
  readonly database: string;
  readonly job: string;
  readonly signal: AbortSignal;
  /** Runs after each transaction, with the number of finished changes. The next one waits for it. */
  readonly committed: (done: number, bytes: Bytes) => Promise<void>;
}

class Reverter {
  readonly #options: Reverting;
  readonly #db: Db;
  readonly #session: ClientSession;
  readonly #uuids = new Map<string, UUID>();
  #exactWrites: Document = {};
  #batchSize = BATCH_DOCUMENTS;
  head: Head = { done: 0, rows: 0, totals: NO_TOTALS };

  constructor(options: Reverting, session: ClientSession) {
    this.#options = options;
    this.#db = options.client.db(options.database);
    this.#session = session;
  }

  async open(): Promise<void> {
    const name = journalName(this.#options.job);
    const journal = this.#db.collection<Head & { _id: string }>(name, MAJORITY);
    const options = { upsert: true, returnDocument: 'after', projection: { _id: 0 } } as const;
    this.head = (await journal.findOneAndUpdate({ _id: HEAD }, { $setOnInsert: this.head }, options)) as Head;
    this.#exactWrites = await keepEmptyTimestamps(this.#db, name);
  }

  /** Finishes all items. After a conflict or a refusal, it continues with smaller transactions. */
  async finish(items: Item[]): Promise<void> {
    const { client, signal, committed } = this.#options;
    for (const { namespace } of items)
      if (!this.#uuids.has(namespace))
        this.#uuids.set(namespace, new UUID((await requireRevertible(client, namespace)).uuid));
    while (items.length > 0) {
      signal.throwIfAborted();
      const batch = items.slice(0, this.#batchSize);
      const bytes = await bounded(systemClock, this.#transact(batch), RESTORE_WRITE_TIMEOUT).catch(
        (error: unknown) => this.#recover(error, batch),
      );
      if (bytes === null) continue;
      items.splice(0, batch.length);
      this.#batchSize = Math.min(BATCH_DOCUMENTS, Math.ceil(this.#batchSize * 1.25));
      await committed(this.head.done, bytes);
    }
  }

  /** Throws unless the transaction has certainly not committed, and a smaller one may succeed. */
  async #recover(error: unknown, batch: readonly Item[]): Promise<null> {
    const isConflict = error instanceof MongoServerError && error.hasErrorLabel('TransientTransactionError');
    if (!(isConflict || error instanceof RefusedWrite || error instanceof BatchTooLarge)) throw error;
    if (error instanceof MongoServerError && !RACES.includes(error.code as number)) throw error;
    if (this.#session.inTransaction()) await this.#session.abortTransaction();
    if (error instanceof RefusedWrite) error.item.refusal = error.message;
    if (isConflict) await pause(systemClock, CONFLICT_PAUSE, this.#options.signal);
    this.#batchSize =
      error instanceof RefusedWrite ? batch.indexOf(error.item) + 1 : Math.ceil(batch.length / 2);
    return null;
  }

  /** Returns the size of its writes. */
  async #transact(batch: readonly Item[]): Promise<Bytes> {
    const { client, job } = this.#options;
    const session = this.#session;
    session.startTransaction({ ...LOCAL, ...MAJORITY });
    const documents = await readDocuments(client, batch, { session, limit: READ_LIMIT });
    const steps = batch.map((item): Step => {
      const current = documents.get(keyOf(item));
      const decide = item.refusal === undefined ? decideRevert : refusedRevert;
      return { item, current, ...decide(current, item.edits) };
    });
    const written = steps.filter((step) => statementOf(step) !== null);
    const parts = partsOf(
      written.map(({ item, current, document }) => ({ ...item, edits: editsBetween(current, document) })),
    );
    const conflicts = steps.flatMap((step) =>
      step.conflicts.map((each) => conflictDocument(step.item, each)),
    );
    const head = this.#headAfter(steps, parts.length);
    const journal = this.#db.collection<Document & { _id: string | number }>(journalName(job));
    const { matchedCount } = await journal.updateOne(
      { _id: HEAD, done: this.head.done },
      { $set: head },
      { session },
    );
    if (matchedCount === 0)
      throw new RecoveryFailure('transient', 'another attempt has continued the revert');
    const rows = parts.map((part, at) => ({ _id: this.head.rows + at, part: new Binary(part) }));
    if (rows.length > 0) await journal.insertMany(rows, { session });
    await this.#record(conflicts);
    // The application's documents are written last, so that they are held briefly.
    await this.#write(written);
    await session.commitTransaction();
    this.head = head;
    return 2 * [...parts, ...conflicts].reduce((sum, { length }) => sum + length, 0);
  }

  #headAfter(steps: readonly Step[], newRows: number): Head {
    const totals = { ...this.head.totals };
    let { done } = this.head;
    for (const step of steps) {
      const statement = statementOf(step);
      if (statement !== null) totals[COUNTED_AS[statement]]++;
      if (step.conflicts.length > 0) totals.conflicts++;
      else if (statement === null) totals.unchanged++;
      done += step.item.changes;
    }
    return { done, rows: this.head.rows + newRows, totals };
  }

  async #record(conflicts: readonly Buffer[]): Promise<void> {
    for (const run of runsOf(
      conflicts,
      () => '',
      ({ length }) => length,
    )) {
      const { writeErrors } = await this.#send('insert', conflictsName(this.#options.job), run);
      if (writeErrors)
        throw new MongoServerError({ ...writeErrors[0], errmsg: 'a conflict could not be recorded' });
    }
  }

  async #write(steps: readonly Step[]): Promise<void> {
    const kindOf = (step: Step): string => `${statementOf(step)} ${step.item.namespace}`;
    for (const run of runsOf(steps, kindOf, ({ document }) => document?.value.length ?? 0)) {
      const [statement, { namespace }] = [statementOf(run[0]) as Statement, run[0].item];
      const statements = run.map((step) => bytesOfStatement(statement, step));
      const identity = { collectionUUID: this.#uuids.get(namespace) };
      const { writeErrors } = await this.#send(statement, collectionOf(namespace), statements, identity);
      if (writeErrors === undefined) continue;
      const error = new MongoServerError(writeErrors[0]);
      throw mayPass(error)
        ? error
        : new RefusedWrite((run[writeErrors[0].index] as Step).item, error.message);
    }
  }

  #send(
    statement: Statement,
    collection: string,
    list: readonly Buffer[],
    fields: Document = {},
  ): Promise<Document> {
    const command = {
      [statement]: collection,
      ...rawArray(LISTS[statement], Buffer.concat(list)),
      ...(statement !== 'delete' && this.#exactWrites),
      ...fields,
    };
    return this.#db.command(command, { session: this.#session });
  }
}

/** LockTimeout, WriteConflict, SnapshotUnavailable and NoSuchTransaction. */
const RACES: readonly number[] = [24, 112, 246, 251];

/** Splits a list into runs of one kind that each fit a command. */
function runsOf<T>(
  list: readonly T[],
  kindOf: (one: T) => string,
  sizeOf: (one: T) => Bytes,
): readonly [T, ...T[]][] {
  const runs: [T, ...T[]][] = [];
  let size = 0;
  for (const one of list) {
    const run = runs.at(-1);
    size += sizeOf(one);
    if (run && kindOf(run[0]) === kindOf(one) && size <= READ_LIMIT) run.push(one);
    else {
      runs.push([one]);
      size = sizeOf(one);
    }
  }
  return runs;
}

/** Skips the changes that an earlier attempt has finished, so each attempt must get them in the same order. */
export async function takeBack(options: Reverting, changes: AsyncIterable<Change>): Promise<RevertTotals> {
  await using session = options.client.startSession();
  const reverter = new Reverter(options, session);
  await reverter.open();
  const items: Item[] = [];
  let [skipped, bytes] = [reverter.head.done, 0];
  for await (const change of changes) {
    if (skipped-- > 0) continue;
    const [last, size] = [items.at(-1), bytesOf(change)];
    const continues = last !== undefined && keyOf(last) === keyOf(change);
    if (continues && last.bytes < READ_LIMIT && last.changes < MAX_CHAIN) {
      const edits = [...last.edits, ...change.edits];
      items[items.length - 1] = { ...last, edits, changes: last.changes + 1, bytes: last.bytes + size };
    } else {
      if (continues || items.length >= BATCH_DOCUMENTS || bytes >= BATCH_BYTES) {
        await reverter.finish(items);
        bytes = 0;
      }
      items.push({ ...change, changes: 1, bytes: size });
    }
    bytes += size;
  }
  await reverter.finish(items);
  return reverter.head.totals;
}

/** The most writes to one document that are taken back together. */
const MAX_CHAIN = 1_000;
