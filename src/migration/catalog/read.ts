/** Reads the collections and views of a source or a target, with the privileges of `readAnyDatabase` and `clusterMonitor`. */
import type { Db, Document, MongoClient } from 'mongodb';
import {
  isApplicationDatabase,
  isBuckets,
  publicName,
  publicNamespace,
  splitNamespace,
} from '../../backup/oplog/operation.ts';
import type { Fields, RawDocument } from '../../backup/rawDocument.ts';
import type { Bytes } from '../../base/units.ts';
import { codeOf } from '../../driver/command.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import { rawDocuments } from '../cursor.ts';
import { inLanes } from '../lanes.ts';
import { CATALOG_LANES, COMMAND_TIMEOUT } from '../limits.ts';
import { type Definition, nestedFields, portableIndex, portableOptions, TTL } from './definition.ts';

const NAMESPACE_NOT_FOUND = 26;
/** A collection that was replaced by a view since it was listed. */
const NOT_SUPPORTED_ON_VIEW = 166;
const LONGEST_TTL = 2 ** 31 - 1;

export interface DatabaseSelection {
  /** All databases if absent or empty. */
  readonly include?: readonly string[] | undefined;
  readonly exclude?: readonly string[] | undefined;
}

export const isSelected = ({ include = [], exclude = [] }: DatabaseSelection, db: string): boolean =>
  isApplicationDatabase(db) && (include.length === 0 || include.includes(db)) && !exclude.includes(db);

export interface CatalogEntry extends Definition {
  /** Of the collection that stores the documents, in hex; empty for a view. */
  readonly uuid: string;
  /** The version of the collation of the collection or of one of its indexes. */
  readonly collationVersion: string | undefined;
  readonly unfinishedIndexes: readonly string[];
}

export interface UnsupportedCollection {
  readonly namespace: string;
  /** Completes the sentence "NAMESPACE …". */
  readonly reason: string;
}

export interface Catalog {
  /** By namespace. */
  readonly entries: ReadonlyMap<string, CatalogEntry>;
  /** A migration refuses to run while there are any. */
  readonly unsupported: readonly UnsupportedCollection[];
  /** The server's own collections, such as `system.profile`, which are not copied. */
  readonly internal: readonly string[];
}

/** The collection that stores the documents. */
export function storedNamespace({ namespace, kind }: Pick<Definition, 'namespace' | 'kind'>): string {
  return kind === 'timeseries' ? namespace.replace('.', '.system.buckets.') : namespace;
}

const command = (db: Db, request: Document): Promise<Document> =>
  bounded(systemClock, db.command(request), COMMAND_TIMEOUT);

export const isRouter = async (client: MongoClient): Promise<boolean> =>
  (await command(client.db('admin'), { isMaster: 1 }))['msg'] === 'isdbgrid';

export async function selectedDatabases(
  client: MongoClient,
  selection: DatabaseSelection,
): Promise<string[]> {
  const { databases } = await command(client.db('admin'), { listDatabases: 1, nameOnly: true });
  return (databases as Document[]).map(({ name }) => String(name)).filter((db) => isSelected(selection, db));
}

/** The uncompressed size of the documents; 0 if the collection no longer exists. */
export async function dataSizeOf(client: MongoClient, entry: Definition): Promise<Bytes> {
  if (entry.kind === 'view') return 0;
  const [db, name] = splitNamespace(storedNamespace(entry));
  const pipeline = [{ $collStats: { storageStats: {} } }, { $project: { size: '$storageStats.size' } }];
  const shards = await rawDocuments(client.db(db), { aggregate: name, pipeline, cursor: {} }).catch(
    unlessGone,
  );
  return shards.reduce((sum, shard) => sum + Number(shard.fields().get('size') ?? 0), 0);
}

function unlessGone(error: unknown): RawDocument[] {
  if (codeOf(error) === NAMESPACE_NOT_FOUND || codeOf(error) === NOT_SUPPORTED_ON_VIEW) return [];
  throw error;
}

/** Temporary collections of `$out` and resharding get their final name by a rename, which the feed reports. */
const isTemporary = (listed: RawDocument): boolean =>
  listed.document('options').has('temp') ||
  /^system\.(buckets\.)?resharding\.|^(system\.buckets\.)?tmp\.agg_out\./.test(listed.text('name'));

/** Why a listed collection cannot be copied; null if it can. `all` has its database's collections by name. */
function obstacleOf(listed: RawDocument, all: ReadonlyMap<string, RawDocument>): string | null {
  const [name, type, options] = [listed.text('name'), listed.text('type'), listed.document('options')];
  if (isBuckets(name))
    return all.get(publicName(name))?.text('type') === 'timeseries'
      ? null
      : 'has buckets without a time series collection';
  if (name.startsWith('system.') && name !== 'system.js') return 'is an unknown system collection';
  if (type === 'view') return null;
  if (type === 'timeseries')
    return all.has(`system.buckets.${name}`) ? null : 'is a time series collection without separate buckets';
  if (type !== 'collection') return `has the unknown type "${type}"`;
  if (options.has('encryptedFields')) return 'uses Queryable Encryption';
  return options.fields().get('autoIndexId') === false ? 'has no _id index' : null;
}

function hasInvalidTtl({ indexes }: Definition): boolean {
  const ttls = [...indexes.values()].map((index) => Number(index.get(TTL) ?? 0));
  return ttls.some((seconds) => !Number.isInteger(seconds) || seconds < 0 || seconds > LONGEST_TTL);
}

/** `config.collections` names a time series collection's key by the fields of its buckets. */
function measurementKey(key: Fields, timeseries: Fields): Fields {
  const fieldOf = (path: string): string =>
    path.startsWith('control.min.')
      ? String(timeseries.get('timeField'))
      : String(timeseries.get('metaField')) + path.slice('meta'.length);
  return new Map([...key].map(([path, order]) => [fieldOf(path), order]));
}

/** By public namespace. */
async function readShardKeys(client: MongoClient, ids: Document): Promise<ReadonlyMap<string, Fields>> {
  const filter = { _id: ids, dropped: { $ne: true }, unsplittable: { $ne: true } };
  const sharded = await rawDocuments(client.db('config'), { find: 'collections', filter });
  return new Map(
    sharded.map((entry) => [publicNamespace(entry.text('_id')), entry.document('key').fields()]),
  );
}

async function readEntry(db: Db, listed: RawDocument, uuid: string, key?: Fields): Promise<CatalogEntry> {
  const [name, kind] = [listed.text('name'), listed.text('type') as Definition['kind']];
  const listIndexes = { listIndexes: name, includeBuildUUIDs: true };
  const all = kind === 'view' ? [] : await rawDocuments(db, listIndexes).catch(unlessGone);
  const specs = all
    .filter((index) => !index.has('buildUUID'))
    .map((index) => (index.has('spec') ? index.document('spec') : index))
    .filter((spec) => spec.text('name') !== '_id_' && !spec.has('clustered'));
  const options = portableOptions(listed.document('options').fields());
  const versions = [listed.document('options'), ...specs].map((each) =>
    each.document('collation').text('version'),
  );
  return {
    namespace: `${db.databaseName}.${name}`,
    kind,
    options,
    indexes: new Map(specs.map((spec) => [spec.text('name'), portableIndex(spec.fields())])),
    shardKey: key && kind === 'timeseries' ? measurementKey(key, nestedFields(options, 'timeseries')) : key,
    uuid,
    collationVersion: versions.find(Boolean),
    unfinishedIndexes: all
      .filter((index) => index.has('buildUUID'))
      .map((index) => index.document('spec').text('name')),
  };
}

/** A whole database, or some of its names. */
export interface CatalogPart {
  readonly db: string;
  readonly names?: readonly string[] | undefined;
}

export async function readCatalogParts(
  client: MongoClient,
  parts: readonly CatalogPart[],
  options: { readonly shardKeys: boolean; readonly advance?: () => void },
): Promise<Catalog> {
  const entries = new Map<string, CatalogEntry>();
  const unsupported: UnsupportedCollection[] = [];
  const internal: string[] = [];
  const storedNames = (name: string): string[] => [name, `system.buckets.${name}`];
  const ids = parts.every(({ names }) => names !== undefined)
    ? {
        $in: parts.flatMap(({ db, names = [] }) => names.flatMap(storedNames).map((name) => `${db}.${name}`)),
      }
    : { $exists: true };
  const shardKeys = options.shardKeys ? await readShardKeys(client, ids) : new Map<string, Fields>();

  const readPart = async ({ db, names }: CatalogPart): Promise<void> => {
    const filter = names === undefined ? {} : { name: { $in: names.flatMap(storedNames) } };
    const listing = await rawDocuments(client.db(db), { listCollections: 1, filter });
    const all = new Map(listing.map((listed) => [listed.text('name'), listed]));
    await inLanes(all, CATALOG_LANES, async ([name, listed]) => {
      const namespace = `${db}.${name}`;
      if (name === 'system.views' || isTemporary(listed)) return;
      if (name === 'system.profile') return void internal.push(namespace);
      const reason = obstacleOf(listed, all);
      if (reason !== null) return void unsupported.push({ namespace, reason });
      if (isBuckets(name)) return;
      const uuid = (all.get(`system.buckets.${name}`) ?? listed).document('info').uuid('uuid');
      const entry = await readEntry(client.db(db), listed, uuid, shardKeys.get(namespace));
      if (hasInvalidTtl(entry))
        unsupported.push({ namespace, reason: `has an index whose ${TTL} is not a valid number of seconds` });
      else entries.set(namespace, entry);
      options.advance?.();
    });
  };
  await inLanes(parts, CATALOG_LANES / 2, readPart);
  return { entries, unsupported, internal };
}

export async function readCatalog(client: MongoClient, selection: DatabaseSelection): Promise<Catalog> {
  const parts = (await selectedDatabases(client, selection)).map((db) => ({ db }));
  return readCatalogParts(client, parts, { shardKeys: await isRouter(client) });
}
