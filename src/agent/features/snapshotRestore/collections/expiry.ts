/** Leaves the TTLs out of a copy under a new name, because they would delete the restored documents within a minute, and records them. */
import type { MongoClient } from 'mongodb';
import { publicName } from '../../../../collections/collectionKind.ts';
import { rawDocuments } from '../../../../collections/cursor.ts';
import { nestedFields, TTL, textOf, without } from '../../../../collections/options.ts';
import type { Fields } from '../../../../collections/rawDocument.ts';
import { collectionOf, databaseOf } from '../../../../model/kinds/restoreNames.ts';
import type { OmittedTtl } from '../../../../model/kinds/restoreOmissions.ts';
import type { Definition, Step } from './journal.ts';
import { type Row, rowsIn, saveList } from './omissionRecord.ts';

/** MongoDB uses this value in place of NaN, which old releases accepted. */
const LONGEST_TTL = 2 ** 31 - 1;

/** A TTL that a copy lacks. */
export interface Ttl {
  readonly entry: OmittedTtl;
  /** The name of the copy's source. */
  readonly from: string;
  /** The temporary name of the copy. */
  readonly copy: string;
  /** The UUID of the copy. It stays the same when the copy is renamed within its database. */
  readonly uuid: string;
  /** Identifies the index that has the TTL. */
  readonly scope?: string;
  /** The position of the TTL among the fields of the index's request; -1 if the request has none. */
  readonly position?: number;
}

export interface TtlRow extends Row<OmittedTtl>, Ttl {
  /** The UUID of the collection that had the source's name during the restore; empty if none had. */
  readonly sourceUuid: string;
}

/** The options that decide which documents a TTL index deletes. */
export const scopeOf = (index: Fields): string =>
  textOf(new Map([...index].filter(([name]) => ['key', 'partialFilterExpression'].includes(name))));

/** A time series collection lists this request instead of the index that acts, so the two must agree. */
const REQUEST = 'originalSpec';

function withoutTtl(index: Fields): Fields {
  const changed = new Map(without(index, TTL));
  return index.has(REQUEST) ? changed.set(REQUEST, without(nestedFields(index, REQUEST), TTL)) : changed;
}

/** An application's `createIndex` conflicts with a request whose fields have another order. */
export function withTtl(index: Fields, { entry, position = -1 }: Ttl): Fields {
  const changed = new Map(index).set(TTL, entry.expireAfterSeconds);
  if (!index.has(REQUEST)) return changed;
  const request = [...nestedFields(index, REQUEST)];
  request.splice(position < 0 ? request.length : position, 0, [TTL, entry.expireAfterSeconds]);
  return changed.set(REQUEST, new Map(request));
}

function secondsIn(fields: Fields): number {
  const seconds = Number(fields.get(TTL));
  return Number.isFinite(seconds) ? seconds : LONGEST_TTL;
}

export const hasTtl = ({ options, indexes }: Definition): boolean =>
  [options, ...indexes].some((fields) => fields.has(TTL));

export const withoutExpiry = (definition: Definition): Definition => ({
  ...definition,
  options: without(definition.options, TTL),
  indexes: definition.indexes.map(withoutTtl),
});

/** The TTLs in the definition of the collection `from`, which the step copies. */
export function ttlsOf(
  from: string,
  { options, indexes }: Definition,
  { to, copy, uuid }: Step,
): readonly Ttl[] {
  const ofCollection = options.has(TTL)
    ? [{ entry: { namespace: to, expireAfterSeconds: secondsIn(options) } }]
    : [];
  const ofIndexes = indexes
    .filter((index) => index.has(TTL))
    .map((index) => ({
      entry: { namespace: to, index: String(index.get('name')), expireAfterSeconds: secondsIn(index) },
      scope: scopeOf(index),
      position: [...nestedFields(index, REQUEST).keys()].indexOf(TTL),
    }));
  return [...ofCollection, ...ofIndexes].map((ttl) => ({ ...ttl, from, copy, uuid }));
}

/** Lists each database once. For a time series collection, the UUID is that of its buckets. */
export class Catalog {
  readonly #client: MongoClient;
  readonly #listings = new Map<string, Promise<Listing>>();

  constructor(client: MongoClient) {
    this.#client = client;
  }

  async #list(database: string): Promise<Listing> {
    const entries = await rawDocuments(this.#client.db(database), { listCollections: 1 });
    const pairs = entries
      .map((entry) => [publicName(entry.text('name')), entry.document('info').uuid('uuid')] as const)
      .filter(([, uuid]) => uuid !== '');
    return { uuids: new Map(pairs), names: new Map(pairs.map(([name, uuid]) => [uuid, name])) };
  }

  #listing(database: string): Promise<Listing> {
    const listing = this.#listings.get(database) ?? this.#list(database);
    this.#listings.set(database, listing);
    return listing;
  }

  /** Empty if the collection does not exist. */
  async uuidOf(namespace: string): Promise<string> {
    return (await this.#listing(databaseOf(namespace))).uuids.get(collectionOf(namespace)) ?? '';
  }

  async namespaceOf(database: string, uuid: string): Promise<string | null> {
    const name = (await this.#listing(database)).names.get(uuid);
    return name === undefined ? null : `${database}.${name}`;
  }
}

interface Listing {
  readonly uuids: ReadonlyMap<string, string>;
  readonly names: ReadonlyMap<string, string>;
}

export async function saveTtls(client: MongoClient, restore: string, ttls: readonly Ttl[]): Promise<void> {
  const catalog = new Catalog(client);
  const rows: (Ttl & Pick<TtlRow, 'sourceUuid'>)[] = [];
  for (const ttl of ttls) rows.push({ ...ttl, sourceUuid: await catalog.uuidOf(ttl.from) });
  await saveList(client, restore, 'ttls', rows);
}

/** Points the recorded TTLs of a step at the time series collection that is filled from its copy. */
export async function moveTtls(client: MongoClient, { to, copy }: Step, uuid: string): Promise<void> {
  await rowsIn<TtlRow>(client).updateMany({ copy, 'entry.namespace': to }, { $set: { uuid } });
}

/** Points the recorded TTLs of a replaced collection at the copy that an undo has returned. */
export async function passTtlsOn(client: MongoClient, { original, uuid }: Step): Promise<void> {
  if (original) await rowsIn<TtlRow>(client).updateMany({ uuid: original }, { $set: { uuid } });
}
