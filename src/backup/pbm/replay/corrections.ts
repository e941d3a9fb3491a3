/**
 * Edits the oplog so that PBM replays it correctly. The resulting documents are the same. Index commands are removed, and options that
 * would reject or delete replayed writes are suspended; pbm/repair.ts sets both from the catalog afterwards.
 */

import { type Document, Timestamp, UUID } from 'mongodb';
import { isBuckets, publicName } from '../../../collections/collectionKind.ts';
import { isApplicationDatabase, isDumped, splitNamespace } from '../../../collections/namespace.ts';
import { idOf, looseKey } from '../../../collections/oplog/documentId.ts';
import { INDEX_COMMANDS, type Operation, operationOf } from '../../../collections/oplog/operation.ts';
import { RawDocument } from '../../../collections/rawDocument.ts';
import type { Catalog, Collection } from './catalog.ts';
import { DeferredWrites, isAccounts, splitEntry } from './limits.ts';
import { SettingsChanges, writesBalancerSettings } from './settingsChanges.ts';
import { SupersededUpdates } from './superseded.ts';

const MAX_CAPPED_SIZE = 2 ** 50;

/** The top-level entry that an operation belongs to. */
interface Origin {
  readonly ts: bigint;
  readonly duringBackup: boolean;
  /** Part of a transaction that commits in a later entry, or never. */
  readonly uncommitted: boolean;
}

const commandEntry = ({ ts }: Origin, db: string, o: Document, uuid = ''): RawDocument =>
  RawDocument.from({
    ts: new Timestamp(ts),
    v: 2,
    op: 'c',
    ns: `${db}.$cmd`,
    ...(uuid && { ui: new UUID(uuid) }),
    o,
  });

/** The collMod fields to set before writes are replayed. The oplog already has the source's TTL and capped deletes. */
function suspension({ name, options }: Collection, duringBackup: boolean): Document {
  const validates = options.has('validator') && !isBuckets(name) && !options.has('encryptedFields');
  // Writes that the dump already has would push newer documents out.
  const overflows = duringBackup && options.has('size');
  return {
    ...(validates && options.get('validationLevel') !== 'off' && { validationLevel: 'off' }),
    ...((options.get('expireAfterSeconds') ?? 'off') !== 'off' && { expireAfterSeconds: 'off' }),
    ...(overflows && { cappedSize: MAX_CAPPED_SIZE, ...(options.has('max') && { cappedMax: 0 }) }),
  };
}

/**
 * A replayed document overwrites its later version from the dump. In a capped collection it would get that version's place,
 * and MongoDB 7.0 refuses if their `_id` values are equal only by the collation. So that version is deleted first.
 */
function overwriting(write: RawDocument, { options }: Collection): readonly RawDocument[] {
  const op = write.text('op');
  const capped = options.has('capped');
  const whole = capped
    ? op === 'i'
    : options.has('collation') && op !== 'd' && write.document('o').has('_id');
  const id = whole && idOf(write);
  // A collation matters only to an _id with a string.
  if (!id || (!capped && looseKey(id, true) === looseKey(id, false))) return [write];
  const shared = [...write.rawFields()].filter((field) => ['ts', 'v', 'ns', 'ui', 'o'].includes(field.name));
  const as = (op: string): RawDocument =>
    RawDocument.of([...RawDocument.from({ op }).rawFields(), ...shared]);
  return [as('d').with('o', RawDocument.of([id])), as('i')];
}

export class Corrections {
  readonly catalog: Catalog;
  readonly superseded = new SupersededUpdates();
  readonly deferred = new DeferredWrites();
  readonly settings = new SettingsChanges();
  /** Whether any entry has been edited. */
  needed = false;
  /** By collection UUID, the collMod fields that have to be set back. */
  readonly suspended = new Map<string, Document>();
  /** The namespaces that catalog commands named. PBM builds no indexes for them. */
  readonly changed = new Set<string>();
  /** The old and the new name of every rename. */
  readonly renamed = new Set<string>();
  /** By UUID, the namespaces whose documents the backup may lack. */
  readonly incomplete = new Map<string, string>();
  /** The time series collections that the oplog changes. */
  readonly series = new Set<string>();
  /** The UUIDs of the collections that the oplog inserts into. */
  readonly filled = new Set<string>();
  readonly #readyForWrites = new Set<string>();
  /** Names that dumped collections gave up during the backup, with their UUIDs. */
  readonly #vacated = new Map<string, string>();

  readonly #sharded: boolean;
  readonly #stagesAccounts: boolean;

  constructor(catalog: Catalog, sharded: boolean, stagesAccounts = false) {
    this.#stagesAccounts = stagesAccounts;
    this.#sharded = sharded;
    this.catalog = catalog;
  }

  /** Returns the entries that PBM should replay in place of this one. */
  correct(entry: RawDocument, duringBackup: boolean): readonly RawDocument[] {
    const entries = this.#correct(entry, {
      ts: entry.uint64('ts'),
      duringBackup,
      uncommitted: false,
    }).flatMap(splitEntry);
    // PBM can replay those, unless `config.settings` is withheld from it.
    this.needed ||= (entries.length !== 1 || entries[0] !== entry) && !writesBalancerSettings(entry);
    return entries;
  }

  /** The last entries. They leave the collections with deferred writes without indexes and limits. */
  finish(ts: bigint): readonly RawDocument[] {
    const origin = { ts, duringBackup: true, uncommitted: false };
    this.#readyForWrites.clear();
    return [...this.deferred.documents.keys()].flatMap((uuid) => {
      const collection = this.catalog.collections.get(uuid);
      if (collection === undefined) return [];
      const forget = commandEntry(origin, collection.db, {
        dropIndexes: publicName(collection.name),
        index: '*',
      });
      return collection.tentative ? [forget] : [forget, ...this.#suspend(uuid, collection, origin)];
    });
  }

  #correct(entry: RawDocument, origin: Origin): readonly RawDocument[] {
    const operation = operationOf(entry);
    const { op, command, db, collection: name } = operation;
    if (command === 'applyOps') return [this.#batch(entry, origin)];
    if (command === 'dbCheck' || this.settings.add(operation, origin.duringBackup)) return [];
    // PBM leaves out the routing entry of the sessions collection, but replays its updates as upserts.
    if (
      db === 'config' &&
      name === 'collections' &&
      entry.document('o2').text('_id') === 'config.system.sessions' &&
      entry.document('o').has('diff')
    )
      return [];
    if (db === 'admin' && isAccounts(name)) {
      // PBM removes these UUIDs itself, except inside a transaction such as that of dropRole.
      if (!this.#stagesAccounts || op === 'c' || op === 'n') return [entry.without('ui')];
      this.deferred.addAccount(entry, name);
      return [];
    }
    if (op === 'n' || command === 'dropDatabase' || !isApplicationDatabase(db)) return [entry];
    // Views and time series collections get new UUIDs in a restore. PBM creates system.views when it needs it.
    if (name === 'system.views') return command === 'create' ? [] : [entry.without('ui')];
    if (!isDumped(name)) return [entry];
    const uuid = entry.uuid('ui') || this.#uuidOf(db, name);
    const collection = this.catalog.collections.get(uuid);
    // Normally a collection that was dropped just before PBM listed the collections.
    const unlisted = collection === undefined && command !== 'create' && uuid !== '';
    if (unlisted) this.incomplete.set(uuid, `${db}.${name}`);
    if (command !== '') this.#followNames(operation, origin, uuid);
    // Buckets are replayed by name. If they were listed under a later name, the dump has this change.
    const outdated = isBuckets(name) && command !== 'create' && (collection?.name ?? name) !== name;
    if (unlisted || outdated) return [];
    const rest = origin.duringBackup && op === 'u' ? this.superseded.rest(entry, name, origin.ts) : entry;
    if (rest === null) return [];
    if (isBuckets(name)) this.series.add(`${db}.${publicName(name)}`);
    if (op === 'i') this.filled.add(uuid);
    const portable = isBuckets(name) ? rest.without('ui') : rest;
    if (command === '') return collection ? this.#write(portable, uuid, collection, origin) : [portable];
    const introduction =
      this.#sharded && command === 'renameCollection' ? this.#introduceName(entry, collection, origin) : [];
    this.catalog.update(operation, origin.uncommitted);
    this.#readyForWrites.delete(uuid);
    return [
      ...introduction,
      ...this.#forgetIndexes(operation, origin),
      ...correctCommand({ ...operation, entry: portable }, origin),
    ];
  }

  #write(write: RawDocument, uuid: string, collection: Collection, origin: Origin): readonly RawDocument[] {
    const writes = origin.duringBackup ? overwriting(write, collection) : [write];
    return [
      ...this.#suspend(uuid, collection, origin),
      ...writes.filter((one) => !this.deferred.add(one, uuid, collection)),
    ];
  }

  /** A shard rejects replayed updates with StaleConfig unless it has created a collection of that name since it started. */
  #introduceName(
    rename: RawDocument,
    source: Collection | undefined,
    origin: Origin,
  ): readonly RawDocument[] {
    const [db, name] = splitNamespace(rename.document('o').text('to'));
    if (this.#uuidOf(db, name) !== '') return [];
    const options = isBuckets(name) && {
      clusteredIndex: true,
      timeseries: source?.options.get('timeseries'),
    };
    return [
      commandEntry(origin, db, { create: name, ...options }),
      commandEntry(origin, db, { drop: name }),
      commandEntry(origin, 'admin', { applyOps: [] }),
    ];
  }

  /** The entries of a client's applyOps need not have a UUID. */
  #uuidOf(db: string, name: string): string {
    return (
      [...this.catalog.collections.entries()].find(([, one]) => one.db === db && one.name === name)?.[0] ?? ''
    );
  }

  #batch(entry: RawDocument, origin: Origin): RawDocument {
    const body = entry.document('o');
    const uncommitted = origin.uncommitted || body.has('prepare') || body.has('partialTxn');
    const before = body.documents('applyOps');
    const after = before.flatMap((inner) => this.#correct(inner, { ...origin, uncommitted }));
    // The transaction's own suspensions take effect only when it commits.
    if (uncommitted) this.#readyForWrites.clear();
    const same = after.length === before.length && after.every((inner, i) => inner === before[i]);
    return same ? entry : entry.with('o', body.with('applyOps', after));
  }

  #suspend(uuid: string, collection: Collection, origin: Origin): readonly RawDocument[] {
    if (this.#readyForWrites.has(uuid)) return [];
    this.#readyForWrites.add(uuid);
    const { db, name } = collection;
    const fields = suspension(collection, origin.duringBackup);
    if (Object.keys(fields).length === 0) return [];
    this.suspended.set(uuid, { ...this.suspended.get(uuid), ...fields });
    return [commandEntry(origin, db, { collMod: name, ...fields }, isBuckets(name) ? '' : uuid)];
  }

  /** PBM lists the collections first and then reads each by name. After a rename it reads nothing, or another collection. */
  #followNames({ entry, command, db, collection }: Operation, { duringBackup }: Origin, uuid: string): void {
    const body = entry.document('o');
    const [from, to] = [`${db}.${collection}`, body.text('to')];
    this.incomplete.delete(command === 'drop' ? uuid : body.uuid('dropTarget'));
    if (command === 'renameCollection') this.renamed.add(from).add(to);
    if (!duringBackup) return;
    const taken = command === 'create' ? from : to;
    const former = this.#vacated.get(taken) ?? '';
    if (this.catalog.collections.has(former) && former !== uuid) this.incomplete.set(former, taken);
    const dump = this.catalog.collections.get(uuid)?.dump;
    if (command !== 'renameCollection' || dump?.namespace !== from) return;
    this.#vacated.set(from, uuid);
    if (dump.bytes === 0) this.incomplete.set(uuid, from);
  }

  /** PBM does not run dropIndexes; it only removes the indexes from those that it builds at the end. */
  #forgetIndexes({ entry, db, collection }: Operation, origin: Origin): readonly RawDocument[] {
    return [`${db}.${publicName(collection)}`, entry.document('o').text('to')]
      .filter((namespace) => namespace !== '' && !this.changed.has(namespace))
      .map((namespace) => {
        this.changed.add(namespace);
        const [database, name] = splitNamespace(namespace);
        return commandEntry(origin, database, { dropIndexes: name, index: '*' });
      });
  }
}

function correctCommand({ entry, command, collection }: Operation, origin: Origin): readonly RawDocument[] {
  if (INDEX_COMMANDS.has(command)) return [];
  // After creating buckets, PBM ignores UUIDs until it sees another namespace.
  if (command === 'create' && isBuckets(collection))
    return [entry, commandEntry(origin, 'admin', { applyOps: [] })];
  // MongoDB would keep a target with another UUID under a temporary name, on which 7.0 crashes.
  if (command === 'renameCollection' && isBuckets(collection)) {
    const [db, drop] = splitNamespace(entry.document('o').text('to'));
    return [commandEntry(origin, db, { drop }), entry.with('o', entry.document('o').without('dropTarget'))];
  }
  if (command !== 'collMod') return [entry];
  const body = entry.document('o').without('index');
  return body.names.length === 1 ? [] : [entry.with('o', body).without('o2')];
}
