/** Records the application data of a database, and compares two records. It shares no code with backups and restores. */
import { createHash } from 'node:crypto';
import {
  BSON,
  type ClientSession,
  type Collection,
  type Document,
  type FindOptions,
  type MongoClient,
} from 'mongodb';

/** One text for each property, such as `shop.orders documents`. */
export type RecordedState = Readonly<Record<string, string>>;

const text = (value: unknown): string => BSON.EJSON.stringify(value);
const digest = (data: Uint8Array | string): string =>
  createHash('sha256').update(data).digest('hex').slice(0, 12);
const DEFAULTS: Document = {
  validationLevel: 'strict',
  validationAction: 'error',
  hidden: false,
  unique: false,
};

/** The order of options has no meaning, and neither has an option with its default value. */
export const optionsText = (options: Document): string =>
  text(
    Object.entries(options)
      .filter(([name, value]) => DEFAULTS[name] !== value)
      .map(([name, value]) => [name, name === 'collation' ? optionsText(value) : value])
      .sort(),
  );

/** A hash of each document's bytes. */
export const documentHashes = (collection: Collection, options: FindOptions = {}): Promise<string[]> =>
  collection
    .find({}, { ...options, raw: true })
    .map((bytes) => digest(bytes as unknown as Uint8Array))
    .toArray();

async function documentsText(
  collection: Collection,
  ordered: boolean,
  omitted?: ReadonlySet<string>,
  session?: ClientSession,
): Promise<string> {
  const hashes = (await documentHashes(collection, session && { session })).filter(
    (hash) => !omitted?.has(hash),
  );
  return `${hashes.length} ${digest((ordered ? hashes : hashes.sort()).join())}`;
}

/** Documents are compared byte for byte, and those of capped collections in order. `omitted` has hashes by namespace. */
export async function recordData(
  client: MongoClient,
  omitted?: ReadonlyMap<string, ReadonlySet<string>>,
  unreadable: readonly string[] = [],
  session?: ClientSession,
): Promise<RecordedState> {
  const state: Record<string, string> = {};
  const { databases } = await client.db().admin().listDatabases({ nameOnly: true });
  for (const { name: database } of databases.filter(
    ({ name }) => !['admin', 'config', 'local'].includes(name),
  )) {
    const db = client.db(database);
    for (const { name, type, options = {} } of await db
      .listCollections({}, { nameOnly: false, bsonRegExp: true })
      .toArray()) {
      if (name.startsWith('system.') && name !== 'system.js') continue;
      const namespace = `${database}.${name}`;
      state[`${namespace} options`] = `${type} ${optionsText(options)}`;
      if (type === 'view' || unreadable.includes(namespace)) continue;
      state[`${namespace} documents`] = await documentsText(
        db.collection(name),
        options['capped'] === true,
        omitted?.get(namespace),
        session,
      );
      for (const index of await db.collection(name).indexes())
        state[`${namespace} index ${index.name}`] = optionsText(index);
    }
  }
  return state;
}

/** The application's data, users, roles and shard keys. The documents are read in `session`. */
export async function recordState(client: MongoClient, session?: ClientSession): Promise<RecordedState> {
  const state: Record<string, string> = { ...(await recordData(client, undefined, [], session)) };
  const admin = client.db('admin');
  for (const kind of ['users', 'roles'])
    for await (const account of admin.collection(`system.${kind}`).find({ db: { $ne: 'admin' } }))
      state[`${kind} ${account._id}`] = digest(optionsText(account));
  for await (const { _id, key, unique } of client.db('config').collection('collections').find())
    if (!String(_id).startsWith('config.')) state[`${_id} shard key`] = text([key, unique]);
  return state;
}

/**
 * The documents of the namespaces that begin with one of `prefixes`, and the names of their collections and indexes. Another release
 * series lists other options, and the copy of a collection has no TTL.
 */
export const contentsOf = (state: RecordedState, prefixes: readonly string[]): RecordedState =>
  Object.fromEntries(
    Object.entries(state)
      .filter(([key]) => prefixes.some((prefix) => key.startsWith(prefix)))
      .map(([key, value]) => [key, key.endsWith(' documents') ? value : 'present']),
  );

export const differences = (expected: RecordedState, actual: RecordedState): string[] =>
  Object.keys({ ...expected, ...actual })
    .filter((key) => expected[key] !== actual[key])
    .sort()
    .map((key) => `${key}: expected ${expected[key] ?? 'none'}, found ${actual[key] ?? 'none'}`);
