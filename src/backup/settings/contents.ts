/**
 * Digests of one replica set's catalog, users, roles and sharding metadata. A restore compares them with the restored
 * data, except for the items that the oplog has changed since they were read.
 */

import { createHash } from 'node:crypto';
import { BSON, type Document, type MongoClient, type Timestamp } from 'mongodb';
import { HOUR } from '../../base/units.ts';
import { publicName } from '../../collections/collectionKind.ts';
import { applicationCatalog, liveIndexes } from '../../collections/liveCatalog.ts';
import { isDumped, splitNamespace } from '../../collections/namespace.ts';
import { readEntries } from '../../collections/oplog/live.ts';
import { operationOf } from '../../collections/oplog/operation.ts';
import { canonical, type Fields, type RawDocument } from '../../collections/rawDocument.ts';
import { oplogEdge } from '../../driver/oplog.ts';
import { BACKUP_ROLE } from '../../model/kinds/roleRules.ts';
import { SYSTEM_USERNAMES } from '../../model/kinds/user.ts';
import { normalised } from './cluster.ts';
import { memberRead } from './options.ts';

/** By key: a scope, a tab and a name. The scope is the database of a collection, or the namespace of a document. */
export type Digests = Readonly<Record<string, string>>;

/** The namespaces whose documents are compared, with the fields that a restore changes. */
const DOCUMENTS: Readonly<Record<string, readonly string[]>> = {
  'admin.system.users': [],
  'admin.system.roles': [],
  'config.tags': [],
  'config.collections': [],
  // A clone's shards have other names.
  'config.databases': ['primary'],
  'config.settings': [],
  'config.clusterParameters': [],
};

/** Belay sets its own users and the role of its backup user, and the config servers create the sessions collection. */
const MANAGED = new RegExp(
  String.raw`^admin\.system\.\w+\tadmin\.((belay-)?(${[...SYSTEM_USERNAMES, BACKUP_ROLE].join('|')})|belay-recovery-.*)$|^config\.collections\tconfig\.`,
);

const DEFAULT_OPTIONS: Document = { validationLevel: 'strict', validationAction: 'error' };
/** Options of older servers that have no effect, and that a logical restore omits. */
const OBSOLETE_OPTIONS = ['autoIndexId', 'flags'];

/** Index options that do not affect what an index contains or enforces. */
const UNRECORDED_INDEX_OPTIONS = ['v', 'ns', 'background', 'originalSpec'];

/** Backups store digests of this text, so it must never change. */
const indexText = (index: Fields): string =>
  [...index]
    .filter(([field, value]) => value !== false && !UNRECORDED_INDEX_OPTIONS.includes(field))
    .map(canonical)
    .sort()
    .join();

const digest = (text: string): string => createHash('sha256').update(text).digest('base64url').slice(0, 12);
const documentKey = (namespace: string, id: unknown): string =>
  `${namespace}\t${typeof id === 'string' ? id : normalised(id)}`;

export const splitKey = (key: string): readonly [scope: string, name: string] => {
  const tab = key.indexOf('\t');
  return [key.slice(0, tab), key.slice(tab + 1)];
};

export const isCollectionKey = (key: string): boolean => !(splitKey(key)[0] in DOCUMENTS);

export interface Contents {
  readonly digests: Digests;
  /** The users as `db.user`, including the system users. */
  readonly users: readonly string[];
  /** The roles as `db.role`. */
  readonly roles: readonly string[];
  readonly ttlCollections: readonly string[];
}

const expires = (options: Document, indexes: readonly Fields[]): boolean =>
  typeof options['expireAfterSeconds'] === 'number' ||
  indexes.some((index) => index.has('expireAfterSeconds'));

/** Whether any collection of an application has a TTL. Also works on a router. */
export async function hasTtls(client: MongoClient): Promise<boolean> {
  for await (const { db, name, type, options = {} } of applicationCatalog(client)) {
    if (type === 'view' || name !== publicName(name)) continue;
    if (expires(options, [...(await liveIndexes(client.db(db), { name })).values()])) return true;
  }
  return false;
}

/** Works on a primary, a secondary and a standalone. */
export async function readContents(client: MongoClient): Promise<Contents> {
  const digests: Record<string, string> = {};
  const users: string[] = [];
  const roles: string[] = [];
  const ttlCollections: string[] = [];
  for await (const { db, name, type, options = {} } of applicationCatalog(client)) {
    if (!isDumped(name) || name !== publicName(name) || options['temp']) continue;
    const indexes = type === 'view' ? [] : [...(await liveIndexes(client.db(db), { name })).values()];
    const set = Object.entries(options).filter(
      ([option, value]) => DEFAULT_OPTIONS[option] !== value && !OBSOLETE_OPTIONS.includes(option),
    );
    const definition = [type, Object.fromEntries(set), indexes.map(indexText).sort()];
    digests[`${db}\t${name}`] = digest(normalised(definition));
    if (expires(options, indexes)) ttlCollections.push(`${db}.${name}`);
  }
  for (const [namespace, ignored] of Object.entries(DOCUMENTS)) {
    const [db, collection] = splitNamespace(namespace);
    for await (const document of client.db(db).collection(collection).find({}, memberRead())) {
      const fields = Object.entries(document).filter(([field]) => !ignored.includes(field));
      const key = documentKey(namespace, document._id);
      if (!MANAGED.test(key)) digests[key] = digest(normalised(Object.fromEntries(fields)));
      if (collection === 'system.users') users.push(String(document._id));
      if (collection === 'system.roles') roles.push(String(document._id));
    }
  }
  return { digests, users, roles, ttlCollections };
}

/** The keys of the items that an oplog entry changes. A scope alone stands for all its items. */
export function changedBy(entry: RawDocument): readonly string[] {
  const { op, command, db, collection } = operationOf(entry);
  const namespace = `${db}.${collection}`;
  if (op === 'n') return [];
  if (command === 'applyOps') return entry.document('o').documents(command).flatMap(changedBy);
  if (command === '') {
    if (collection !== 'system.views' && !(namespace in DOCUMENTS)) return [];
    const { _id } = BSON.deserialize(entry.document(op === 'u' ? 'o2' : 'o').bytes);
    return [namespace in DOCUMENTS ? documentKey(namespace, _id) : String(_id).replace('.', '\t')];
  }
  if (command === 'dropDatabase') return [db];
  const to = entry.document('o').text('to');
  return [namespace, ...(to === '' ? [] : [to])].flatMap((each) => {
    const [database, name] = splitNamespace(each);
    if (each in DOCUMENTS || name === 'system.views')
      return command === 'drop' || command === 'renameCollection'
        ? each in DOCUMENTS
          ? each
          : database
        : [];
    return `${database}\t${publicName(name)}`;
  });
}

/** What the server's own oplog has changed after `since`. Null if the oplog does not reach back that far. */
export async function changedSince(
  client: MongoClient,
  since: Timestamp,
): Promise<ReadonlySet<string> | null> {
  const relevant = { $or: [{ op: 'c' }, { ns: { $in: [...Object.keys(DOCUMENTS), /\.system\.views$/] } }] };
  const filter = {
    ts: { $gt: since },
    $and: [
      relevant,
      { $or: [{ 'o.applyOps': { $exists: false } }, { 'o.applyOps': { $elemMatch: relevant } }] },
    ],
  };
  const changed = new Set<string>();
  // Few entries match, so one batch can scan the whole oplog.
  for await (const entry of readEntries(client, filter, { timeout: HOUR }))
    for (const key of changedBy(entry)) changed.add(key);
  return (await oplogEdge(client, 'oldest', memberRead()))?.ts.lessThanOrEqual(since) ? changed : null;
}

function describe(key: string): string {
  const [scope, name] = splitKey(key);
  if (isCollectionKey(key)) return `collection ${scope}.${name}`;
  // The id of a zone range has values of the shard key.
  return scope === 'config.tags' ? 'a zone range' : `${name} in ${scope}`;
}

interface Comparison {
  readonly changed: ReadonlySet<string>;
  /** Whether the restore includes an item. */
  readonly includes: (key: string) => boolean;
  /** Another release series may list other default options, so only the presence of a collection is compared. */
  readonly sameSeries: boolean;
}

export function contentDifferences(
  expected: Digests,
  actual: Digests,
  { changed, includes, sameSeries }: Comparison,
): readonly string[] {
  return Object.keys({ ...expected, ...actual })
    .filter((key) => expected[key] !== actual[key] && includes(key))
    .filter((key) => !changed.has(key) && !changed.has(splitKey(key)[0]))
    .flatMap((key) => {
      if (actual[key] === undefined) return `${describe(key)} is missing`;
      if (expected[key] === undefined) return `the source did not have ${describe(key)}`;
      if (!isCollectionKey(key)) return `${describe(key)} differs from the source's`;
      return sameSeries ? `the options or indexes of ${describe(key)} differ from the source's` : [];
    });
}
