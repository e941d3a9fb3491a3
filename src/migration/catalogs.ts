/** Keeps the list of collections in step with the source's catalog, and compares the target's catalog with it. */

import { inLanes } from '../base/lanes.ts';
import { formatList } from '../base/units.ts';
import { BUCKETS } from '../collections/collectionKind.ts';
import { type Difference, definitionDifferences } from '../collections/definition.ts';
import { splitNamespace } from '../collections/namespace.ts';
import { ignoreRefusal } from '../driver/command.ts';
import { beforeCutover, isCapped } from './catalog/changes.ts';
import { isSelected, selectedDatabases } from './catalog/databases.ts';
import { type Catalog, type CatalogPart, dataSizeOf, partsOf, readCatalogParts } from './catalog/read.ts';
import { Collection, type Described, describe } from './collection.ts';
import type { Context, Side } from './context.ts';
import type { Definer } from './definer.ts';
import { differenceFailure, MigrationFailure } from './failure.ts';
import { CATALOG_LANES } from './limits.ts';
import type { CollectionState } from './target/checkpoint.ts';

/** By namespace. */
type Descriptions = ReadonlyMap<string, Described>;

export class Catalogs {
  readonly #context: Context;
  readonly #definer: Definer;

  constructor(context: Context, definer: Definer) {
    this.#context = context;
    this.#definer = definer;
  }

  /** Without parts, it reads all selected databases. */
  async #read(side: Side, parts?: readonly CatalogPart[]): Promise<Catalog> {
    const { client, isRouter } = this.#context[side];
    const wanted = parts ?? partsOf([], await selectedDatabases(client, this.#context.databases));
    return readCatalogParts(client, wanted, { shardKeys: isRouter, signal: this.#context.signal });
  }

  async #readSource(parts?: readonly CatalogPart[]): Promise<Descriptions> {
    const { entries, unsupported } = await this.#read('source', parts);
    const reasons = unsupported.map(({ namespace, reason }) => `${namespace} ${reason}`).sort();
    if (reasons.length > 0)
      throw new MigrationFailure(
        'UnsupportedCollection',
        `the source cannot be copied: ${formatList(reasons)}`,
      );
    return new Map(
      [...entries].map(([name, entry]) => [name, describe(entry, this.#context.target.isRouter)]),
    );
  }

  /** A migration drops only the collections that it has created. */
  async #requireAbsent(parts?: readonly CatalogPart[]): Promise<void> {
    const { entries, unsupported } = await this.#read('target', parts);
    const existing = [...entries.keys(), ...unsupported.map(({ namespace }) => namespace)].sort();
    if (existing.length > 0)
      throw new MigrationFailure('TargetNotEmpty', `the target already has ${formatList(existing)}`);
  }

  #track(described: Described, state: CollectionState): void {
    const { collections, feed } = this.#context;
    const { source } = described;
    // Only the feeds of releases with separate buckets omit collections.
    const stored =
      source.kind === 'timeseries' ? source.namespace.replace('.', `.${BUCKETS}`) : source.namespace;
    const isCovered = feed.covers(stored) && (feed.coversEvictions || !isCapped(source));
    const isFollowed = source.kind === 'view' || isCovered;
    collections.set(state.namespace, new Collection(described, state, isFollowed));
  }

  /** Drops the target's collection. The state is saved first, so that a resumed run does not rely on the old copy. */
  async #discard(state: CollectionState): Promise<void> {
    const { collections, checkpoint, writer } = this.#context;
    const { namespace } = state;
    const collection = collections.get(namespace);
    if (collection) collection.isObsolete = true;
    await collection?.scan?.cursor.close();
    await checkpoint.saveCollection(namespace, {
      namespace,
      identity: '',
      stage: 'new',
      bytes: 0,
      size: 0,
      isRecopy: true,
    });
    if (collection && this.#definer.isBusyWith(collection)) {
      // The drop aborts an index build. A build that arrives after it creates the collection again.
      await writer.drop(namespace);
      await this.#definer.finished(collection);
    }
    await writer.drop(namespace);
  }

  async #begin(described: Described, isRecopy: boolean): Promise<void> {
    const { namespace } = described.source;
    // The size only serves the display of progress.
    const size = (await dataSizeOf(this.#context.source.client, described.source).catch(ignoreRefusal)) ?? 0;
    const state = {
      namespace,
      identity: described.identity,
      stage: 'new',
      bytes: 0,
      size,
      isRecopy,
    } as const;
    await this.#context.checkpoint.saveCollection(namespace, state);
    this.#track(described, state);
  }

  /** Starts the collection's copy from the beginning. */
  async recopy({ state, described }: Collection): Promise<void> {
    await this.#discard(state);
    await this.#begin(described, true);
  }

  /**
   * A catalog shows changes that no majority has yet. So the collections that would lose documents or indexes are read again once a
   * majority has those changes, which also reveals a change that was rolled back.
   */
  async #committed(known: readonly CollectionState[], source: Descriptions): Promise<Descriptions> {
    const changed = known
      .filter(({ namespace, identity, definition }) => {
        const described = source.get(namespace);
        return (
          described?.identity !== identity || (definition !== undefined && described.digest !== definition)
        );
      })
      .map(({ namespace }) => namespace);
    if (changed.length === 0) return source;
    await this.#context.feed.awaitMajority();
    const selected = changed.filter((name) => isSelected(this.#context.databases, splitNamespace(name)[0]));
    const committed = new Map(source);
    for (const namespace of changed) committed.delete(namespace);
    for (const [namespace, described] of await this.#readSource(partsOf(selected)))
      committed.set(namespace, described);
    return committed;
  }

  /** An empty database still prevents another one whose name differs only in case. */
  async #dropEmptyDatabases(dropped: readonly string[]): Promise<void> {
    const { collections, target, writer } = this.#context;
    const databaseOf = (namespace: string): string => splitNamespace(namespace)[0];
    const inUse = new Set(
      [...collections.values()]
        .filter(({ isObsolete }) => !isObsolete)
        .map(({ namespace }) => databaseOf(namespace)),
    );
    for (const db of new Set(dropped.map(databaseOf).filter((name) => !inUse.has(name)))) {
      const { entries, unsupported } = await readCatalogParts(target.client, [{ db }], { shardKeys: false });
      if (entries.size + unsupported.length === 0) await writer.dropDatabase(db);
    }
  }

  /** `known` has the states of the collections in the part of the catalog that was read. */
  async #reconcile(
    known: readonly CollectionState[],
    latest: Descriptions,
    isReplaced: (namespace: string) => boolean,
  ): Promise<void> {
    const { collections, checkpoint } = this.#context;
    const source = await this.#committed(known, latest);
    const knownNames = new Set(known.map(({ namespace }) => namespace));
    const added = [...source].filter(([namespace]) => !knownNames.has(namespace));
    if (added.length > 0) await this.#requireAbsent(partsOf(added.map(([namespace]) => namespace)));
    // The new name of a renamed collection is recorded first, so that a forced cutover can report it as incomplete.
    await inLanes(added, 4 * CATALOG_LANES, ([, described]) => this.#begin(described, false));
    const dropped: string[] = [];
    await inLanes(known, CATALOG_LANES, async (state) => {
      const { namespace } = state;
      const [described, collection] = [source.get(namespace), collections.get(namespace)];
      if (described?.identity === state.identity && !isReplaced(namespace)) {
        if (collection) collection.described = described;
        else this.#track(described, state);
        return;
      }
      await this.#discard(state);
      if (described) await this.#begin(described, true);
      else dropped.push(namespace);
    });
    if (dropped.length > 0) await this.#dropEmptyDatabases(dropped);
    await Promise.all(dropped.map((namespace) => checkpoint.saveCollection(namespace, undefined)));
    for (const namespace of dropped) collections.delete(namespace);
  }

  /** Loads the checkpoint's collections, and brings them in step with the source. */
  async open(): Promise<void> {
    const saved = await this.#context.checkpoint.loadCollections();
    if (saved.length === 0) await this.#requireAbsent();
    await this.#reconcile(saved, await this.#readSource(), () => false);
  }

  /** Reads the source's catalog again for these names and databases. */
  async refresh(
    namespaces: ReadonlySet<string>,
    databases: ReadonlySet<string>,
    isReplaced: (namespace: string) => boolean,
  ): Promise<void> {
    if (namespaces.size === 0 && databases.size === 0) return;
    const source = await this.#readSource(partsOf(namespaces, databases));
    const known = [...this.#context.collections.values()]
      .filter(({ namespace }) => namespaces.has(namespace) || databases.has(splitNamespace(namespace)[0]))
      .map(({ state }) => state);
    await this.#reconcile(known, source, isReplaced);
  }

  /** Reads both catalogs in full. It fails if the target no longer has a definition that it was given. */
  async compare(): Promise<void> {
    const { collections } = this.#context;
    const source = await this.#readSource();
    await this.#reconcile(
      [...collections.values()].map(({ state }) => state),
      source,
      () => false,
    );
    const defined = [...collections.values()].filter(({ isDefined }) => isDefined);
    const { entries, unsupported } = await this.#read('target');
    const extra = [...entries.keys(), ...unsupported.map(({ namespace }) => namespace)]
      .filter((namespace) => !collections.has(namespace))
      .map((namespace): Difference => ({ namespace, kind: 'extra' }));
    const differences = defined.flatMap(({ namespace, described }) =>
      definitionDifferences(beforeCutover(described.wanted), entries.get(namespace)),
    );
    if (differences.length + extra.length > 0) throw differenceFailure([...differences, ...extra]);
  }
}
