/** Gives the copied collections their options and indexes. It works beside the rounds, because an index build can take hours. */
import { BSON, type Document, type MongoClient } from 'mongodb';
import { pause } from '../base/clock.ts';
import { formatList, SECOND } from '../base/units.ts';
import { rawDocuments } from '../collections/cursor.ts';
import { definitionDifferences } from '../collections/definition.ts';
import { splitNamespace } from '../collections/namespace.ts';
import { DUPLICATE_KEY } from '../driver/command.ts';
import { systemClock } from '../system/clock.ts';
import { beforeCutover, changeCommands, cutoverCommands } from './catalog/changes.ts';
import { type CatalogEntry, readEntry } from './catalog/read.ts';
import type { Collection } from './collection.ts';
import { type Context, saveState } from './context.ts';
import { differenceFailure, MigrationFailure } from './failure.ts';
import { COLLECTION_LANES } from './limits.ts';
import { refusalCodeOf, TargetRefusal } from './target/command.ts';

const CANNOT_CONVERT_TO_UNIQUE = 359;
const UNIQUE_RETRIES = 4;

/** A text that changes while the target builds an index, or scans one to make it unique. */
export async function indexProgress(target: MongoClient): Promise<string> {
  const isScan = { 'command.index.unique': true, waitingForLock: false };
  const pipeline = [
    { $currentOp: { allUsers: true } },
    { $match: { $or: [{ msg: /^Index Build/ }, isScan] } },
    { $project: { progress: { $ifNull: ['$msg', { $toString: '$secs_running' }] } } },
  ];
  const operations = await rawDocuments(target.db('admin'), { aggregate: 1, pipeline, cursor: {} });
  return operations
    .map((operation) => operation.text('progress'))
    .sort()
    .join();
}

/** An index that a failed build has left on some shards can refuse the documents of the others. */
function withPartialIndexes(error: unknown, { partialIndexes = [] }: CatalogEntry): unknown {
  if (!(error instanceof TargetRefusal) || partialIndexes.length === 0) return error;
  const cause = `only some shards of the source have the index ${formatList(partialIndexes)}`;
  return new MigrationFailure('TargetRefused', `${error.message}; ${cause}`);
}

export class Definer {
  readonly #context: Context;
  readonly #fail: (error: unknown) => void;
  readonly #waiting = new Set<Collection>();
  readonly #running = new Map<Collection, Promise<void>>();
  /** How often in a row a collection's unique index has met duplicate keys. */
  readonly #conflicts = new WeakMap<Collection, number>();

  constructor(context: Context, fail: (error: unknown) => void) {
    this.#context = context;
    this.#fail = fail;
  }

  /** Does nothing unless the collection is copied, and its definition is outdated. */
  add(collection: Collection): void {
    if (!collection.isCopied || collection.isDefined || this.#running.has(collection)) return;
    this.#waiting.add(collection);
    this.#startWaiting();
  }

  isBusyWith(collection: Collection): boolean {
    return this.#running.has(collection) || this.#waiting.has(collection);
  }

  /** Waits for the work on one collection. */
  async finished(collection: Collection): Promise<void> {
    await this.#running.get(collection);
  }

  async idle(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running.values());
  }

  #startWaiting(): void {
    for (const collection of this.#waiting) {
      if (this.#running.size >= COLLECTION_LANES || this.#context.signal.aborted) return;
      this.#waiting.delete(collection);
      if (collection.isObsolete) continue;
      const work = this.#define(collection)
        .catch((error: unknown) => (collection.isObsolete ? undefined : this.#fail(error)))
        .finally(() => {
          this.#running.delete(collection);
          this.#startWaiting();
        });
      this.#running.set(collection, work);
    }
  }

  async #run({ namespace, isObsolete }: Collection, command: Document): Promise<void> {
    if (isObsolete) throw new Error(`${namespace} was replaced`);
    await this.#context.writer.define(namespace, command);
  }

  /** Waits for the index builds of an earlier attempt, and aborts those that are no longer wanted. */
  async #afterEarlierBuilds(collection: Collection): Promise<CatalogEntry> {
    const { namespace } = collection;
    for (;;) {
      this.#context.signal.throwIfAborted();
      const found = await readEntry(this.#context.target, namespace);
      if (found === undefined) throw differenceFailure([{ namespace, kind: 'missing' }]);
      if (found.unfinishedIndexes.length === 0) return found;
      const index = found.unfinishedIndexes;
      if (index.some((name) => collection.described.wanted.indexes.has(name)))
        await pause(systemClock, SECOND, this.#context.signal);
      else await this.#run(collection, { dropIndexes: splitNamespace(namespace)[1], index });
    }
  }

  async #define(collection: Collection): Promise<void> {
    const context = this.#context;
    const { namespace, described } = collection;
    const wanted = beforeCutover(described.wanted);
    if (collection.state.definition !== undefined)
      await saveState(context, collection, { definition: undefined });
    const before = await this.#afterEarlierBuilds(collection);
    const commands = changeCommands(before, wanted);
    try {
      for (const command of commands) await this.#run(collection, command);
    } catch (error) {
      const code = refusalCodeOf(error);
      const conflicts = (this.#conflicts.get(collection) ?? 0) + 1;
      const isConflict = code === CANNOT_CONVERT_TO_UNIQUE || code === DUPLICATE_KEY;
      if (!isConflict || conflicts > UNIQUE_RETRIES) throw withPartialIndexes(error, described.source);
      // The next round removes the duplicates, unless the source has them too. The caller then adds the collection again.
      this.#conflicts.set(collection, conflicts);
      return;
    }
    this.#conflicts.delete(collection);
    const after = commands.length === 0 ? before : await readEntry(context.target, namespace);
    const differences = definitionDifferences(wanted, after);
    if (differences.length > 0) throw differenceFailure(differences, 'TargetRefused');
    const remaining = cutoverCommands(described.wanted).map((command) =>
      Buffer.from(BSON.serialize(command)),
    );
    await saveState(context, collection, { definition: described.digest, cutoverCommands: remaining });
    context.advance();
  }
}
