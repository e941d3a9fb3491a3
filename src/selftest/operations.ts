/** The commands and options of the MongoDB manual that change data or the catalog. */
import { createHash } from 'node:crypto';
import {
  Binary,
  BSONRegExp,
  type ClientSession,
  Code,
  type Db,
  Decimal128,
  type Document,
  Double,
  Long,
  MaxKey,
  MinKey,
  MongoServerError,
  ObjectId,
  Timestamp,
} from 'mongodb';

/** A collection or view, chosen at random. */
export interface Target {
  readonly db: Db;
  readonly name: string;
  /** Another collection of the same database. */
  readonly other: string;
  readonly otherDatabase: string;
  /** An unused name. */
  readonly fresh: string;
  /** A new document that satisfies every validator and unique index. */
  readonly document: (fields?: Document) => Document;
  /** Runs commands in order, and throws on a write error too. */
  readonly run: (...commands: Document[]) => Promise<void>;
  readonly admin: (command: Document) => Promise<Document>;
}

export type Operation = (target: Target) => Promise<unknown>;
export type Operations = Readonly<Record<string, Operation>>;

/** Long enough for nothing to expire between a record and its restore. */
const TTL = 1_000_000_000;
const validator = { $jsonSchema: { properties: { n: { bsonType: 'number' } } } };
const collation = { locale: 'fr', strength: 2 };
const clusteredIndex = { key: { _id: 1 }, unique: true, name: 'cluster' };
const timeseries = { timeField: 'at', metaField: 'group' };
const storageEngine = { wiredTiger: { configString: 'block_compressor=zlib' } };

export const COLLECTIONS: Readonly<Record<string, Document>> = {
  plain: {},
  'odd.name é': {},
  capped: { capped: true, size: 8_192 },
  cappedMax: { capped: true, size: 1_048_576, max: 25 },
  strict: { validator },
  moderate: { validator: { n: { $type: 'number' } }, validationLevel: 'moderate' },
  warning: { validator, validationAction: 'warn' },
  collated: { collation },
  clustered: { clusteredIndex },
  clusteredTtl: { clusteredIndex, expireAfterSeconds: TTL },
  series: { timeseries },
  seriesTtl: { timeseries: { ...timeseries, granularity: 'minutes' }, expireAfterSeconds: TTL },
  seriesSpan: { timeseries: { timeField: 'at', bucketMaxSpanSeconds: 60, bucketRoundingSeconds: 60 } },
  images: { changeStreamPreAndPostImages: { enabled: true } },
  engine: { storageEngine, indexOptionDefaults: { storageEngine } },
  view: { viewOn: 'plain', pipeline: [{ $match: { group: 1 } }] },
  collatedView: { viewOn: 'collated', pipeline: [], collation },
};

const INDEXES: Readonly<Record<string, Document>> = {
  compound: { key: { group: 1, n: -1 } },
  multikey: { key: { tags: 1 } },
  unique: { key: { serial: 1 }, unique: true },
  sparse: { key: { extra: 1 }, sparse: true },
  partial: { key: { n: 1 }, partialFilterExpression: { n: { $gt: 5 } } },
  ttl: { key: { at: 1 }, expireAfterSeconds: TTL },
  seriesTtl: { key: { at: -1 }, expireAfterSeconds: TTL, partialFilterExpression: { group: 1 } },
  hidden: { key: { group: -1 }, hidden: true },
  hashed: { key: { serial: 'hashed' } },
  hashedId: { key: { _id: 'hashed' } },
  text: {
    key: { words: 'text' },
    weights: { words: 3 },
    default_language: 'french',
    language_override: 'idiom',
    textIndexVersion: 2,
  },
  sphere: { key: { place: '2dsphere' }, '2dsphereIndexVersion': 3 },
  flat: { key: { place: '2d' }, bits: 20, min: -500, max: 500 },
  wildcard: { key: { '$**': 1 }, wildcardProjection: { nested: 1 } },
  compoundWildcard: { key: { group: 1, 'nested.$**': 1 } },
  collated: { key: { words: 1 }, collation: { locale: 'de', numericOrdering: true } },
  simple: { key: { words: -1 }, collation: { locale: 'simple' } },
  engine: { key: { 'nested.a': 1 }, storageEngine, background: true },
};

const UPDATES: Readonly<Record<string, Document>> = {
  fields: {
    $set: { 'nested.b': 1 },
    $unset: { extra: 1 },
    $rename: { words: 'text' },
    $currentDate: { seen: { $type: 'timestamp' } },
  },
  numbers: {
    $inc: { count: 1 },
    $mul: { product: 2 },
    $min: { low: 1 },
    $max: { high: 9 },
    $bit: { bits: { xor: 5 } },
  },
  push: { $push: { tags: { $each: [7, 8], $position: 1, $sort: -1, $slice: 4 } }, $addToSet: { set: 1 } },
  pop: { $pop: { tags: -1 } },
  pull: { $pull: { tags: { $gt: 2 } }, $pullAll: { set: [1] } },
  positional: { $inc: { 'tags.$[]': 1 } },
  metaField: { $set: { group: 2 } },
  pipeline: [{ $set: { tags: { $slice: ['$tags', 1] } } }, { $unset: 'nested.a' }],
};

const COLLMODS: Readonly<Record<string, Document>> = {
  validator: { validator },
  noValidator: { validator: {} },
  validationLevel: { validationLevel: 'moderate' },
  validationOff: { validationLevel: 'off' },
  validationAction: { validationAction: 'warn' },
  view: { viewOn: 'strict', pipeline: [{ $project: { n: 1 } }] },
  expiry: { expireAfterSeconds: TTL + 1 },
  noExpiry: { expireAfterSeconds: 'off' },
  granularity: { timeseries: { granularity: 'hours' } },
  bucketSpan: { timeseries: { bucketMaxSpanSeconds: 7_200, bucketRoundingSeconds: 7_200 } },
  images: { changeStreamPreAndPostImages: { enabled: true } },
};

/** Each is applied to a new index on `serial`. */
const INDEX_CHANGES: Readonly<Record<string, readonly Document[]>> = {
  hide: [{ hidden: true }],
  unhide: [{ hidden: true }, { hidden: false }],
  prepareUnique: [{ prepareUnique: true }],
  unique: [{ prepareUnique: true }, { unique: true }],
  forceNonUnique: [{ prepareUnique: true }, { unique: true }, { forceNonUnique: true }],
};

const EVERY_TYPE = {
  numbers: [1, new Double(1), Long.MAX_VALUE, new Decimal128('1.10'), Number.NaN, -0],
  others: [null, true, new MinKey(), new MaxKey(), new Code('1'), new BSONRegExp('a', 'ix'), new Date(-1)],
  binary: [new Binary(Buffer.of(0, 255), 128), new ObjectId('0'.repeat(24)), new Timestamp({ t: 1, i: 2 })],
  order: new Map<string, unknown>([
    ['b', 1],
    ['2', 1],
    ['1', '\0'],
  ]),
  names: { 'a.b': 1, $price: 2 },
};

const family = <T>(
  prefix: string,
  cases: Readonly<Record<string, T>>,
  operation: (target: Target, value: T, label: string) => Promise<unknown>,
): Operations =>
  Object.fromEntries(
    Object.entries(cases).map(([label, value]) => [
      `${prefix} ${label}`,
      (target: Target) => operation(target, value, label),
    ]),
  );

export const namespace = (t: Target, name = t.name): string => `${t.db.databaseName}.${name}`;
export const insert = (t: Target, count: number, fields?: Document): Document => ({
  insert: t.name,
  documents: Array.from({ length: count }, () => t.document(fields)),
});
const update = (t: Target, statement: Document): Document => ({
  update: t.name,
  updates: [{ q: {}, ...statement }],
});
export const index = (t: Target, spec: Document): Document => ({
  createIndexes: t.name,
  indexes: [{ name: t.fresh, ...spec }],
});
const aggregate = (t: Target, stage: Document): Document => ({
  aggregate: t.name,
  pipeline: [{ $limit: 20 }, stage],
  cursor: {},
});
const bypassing = (t: Target, command: Document): Promise<void> =>
  t.run(
    { collMod: t.name, validator, validationLevel: 'strict', validationAction: 'error' },
    { ...command, bypassDocumentValidation: true },
  );
export const transaction = (
  t: Target,
  work: (session: ClientSession) => Promise<unknown>,
): Promise<unknown> => t.db.client.withSession((session) => session.withTransaction(work));

const optionsOf = async (t: Target): Promise<Document> =>
  (await t.db.listCollections({ name: t.name }, { nameOnly: false }).next())?.options ?? {};

/**
 * Runs a command that caps a collection. Such commands accept a clustered collection, but MongoDB
 * supports the result only with test commands enabled.
 */
async function capping(t: Target, command: Document): Promise<void> {
  if ((await optionsOf(t))['clusteredIndex'])
    throw new MongoServerError({ message: `${t.name} is clustered` });
  await t.run({ ...command, size: 65_536 });
}

/** Bytes that stay this large in an oplog segment or a snapshot, and are the same for the same seed. */
const incompressible = (seed: string, length: number): Buffer =>
  createHash('shake256', { outputLength: length }).update(seed).digest();

const WRITES: Operations = {
  insert: (t) => t.run(insert(t, 1)),
  'insert unordered': (t) => t.run({ ...insert(t, 40), ordered: false }),
  'insert retryable': (t) => t.db.collection(t.name).insertMany([t.document(), t.document()]),
  'insert every type': (t) => t.run(insert(t, 1, EVERY_TYPE)),
  'insert large': (t) => t.run(insert(t, 1, { filler: incompressible(t.fresh, 3 * 2 ** 20) })),
  'insert implicit collection': (t) => t.run(insert({ ...t, name: t.fresh }, 2)),
  'insert many capped': (t) =>
    t.run({ create: t.fresh, capped: true, size: 1_048_576 }, insert({ ...t, name: t.fresh }, 600)),
  'insert function': (t) =>
    t.run({ insert: 'system.js', documents: [{ _id: t.fresh, value: new Code('function () {}') }] }),
  'insert invalid': (t) => bypassing(t, insert(t, 1, { n: 'PRIVATE' })),
  ...family('update', UPDATES, (t, u) => t.run(update(t, { q: { group: 1 }, u, multi: true }))),
  'update arrayFilters': (t) =>
    t.run(update(t, { u: { $set: { 'tags.$[low]': 0 } }, arrayFilters: [{ low: { $lt: 3 } }], collation })),
  'update replacement': (t) => t.run(update(t, { u: t.document({ _id: undefined }) })),
  'update upsert': (t) =>
    t.run(
      update(t, { q: { _id: t.fresh }, u: { $setOnInsert: t.document({ _id: t.fresh }) }, upsert: true }),
    ),
  'update invalid': (t) => bypassing(t, update(t, { u: { $set: { n: 'PRIVATE' } } })),
  findAndModify: (t) =>
    t.db
      .collection(t.name)
      .findOneAndUpdate({}, { $inc: { count: 1 } }, { sort: { n: -1 }, returnDocument: 'after' }),
  'findAndModify remove': (t) => t.db.collection(t.name).findOneAndDelete({}),
  'delete one': (t) => t.run({ delete: t.name, deletes: [{ q: {}, limit: 1 }] }),
  'delete many': (t) => t.run({ delete: t.name, deletes: [{ q: { group: 0 }, limit: 0 }] }),
  bulkWrite: (t) =>
    t.db.client.bulkWrite([
      { namespace: namespace(t), name: 'insertOne', document: t.document() },
      { namespace: namespace(t, t.other), name: 'deleteOne', filter: {} },
    ]),
  transaction: (t) =>
    transaction(t, async (session) => {
      await t.db
        .collection(t.name)
        .insertOne(t.document({ n: 'PRIVATE' }), { session, bypassDocumentValidation: true });
      await t.db.collection(t.other).updateMany({}, { $inc: { count: 1 } }, { session });
    }),
  'transaction aborted': (t) =>
    transaction(t, async (session) => {
      await t.db.collection(t.name).deleteMany({}, { session });
      await session.abortTransaction();
    }),
  'transaction with create': (t) =>
    transaction(t, async (session) => {
      const created = await t.db.createCollection(t.fresh, { session, validator });
      await created.createIndex({ serial: 1 }, { unique: true }, { session });
      await created.insertOne(t.document({ n: 'PRIVATE' }), { session, bypassDocumentValidation: true });
    }),
  'transaction over 16 MB': (t) =>
    transaction(t, async (session) => {
      const collection = t.db.collection(t.name);
      await collection.insertMany(insert(t, 18, { bulk: 'x'.repeat(1_000_000) })['documents'], { session });
      await collection.updateMany({}, { $unset: { bulk: 1 } }, { session });
    }),
  $merge: (t) => t.run(aggregate(t, { $merge: { into: t.other, whenMatched: 'replace' } })),
  '$merge new': (t) => t.run(aggregate(t, { $merge: { into: { db: t.otherDatabase, coll: t.fresh } } })),
  $out: (t) => t.run(aggregate(t, { $out: t.other })),
  '$out other database': (t) => t.run(aggregate(t, { $out: { db: t.otherDatabase, coll: t.fresh } })),
  '$out time series': (t) =>
    t.run(aggregate(t, { $out: { db: t.db.databaseName, coll: 'output', timeseries } })),
  ...family('mapReduce', { replace: 0, merge: 0, reduce: 0 }, (t, _, mode) =>
    t.run({
      mapReduce: t.name,
      map: 'function () { emit(this.group, 1) }',
      reduce: 'function (k, v) { return Array.sum(v) }',
      out: { [mode]: 'totals' },
    }),
  ),
  applyOps: (t) => t.admin({ applyOps: [{ op: 'i', ns: namespace(t, 'plain'), o: t.document() }] }),
};

const CATALOG: Operations = {
  ...family('createIndexes', INDEXES, (t, spec, name) => t.run(index(t, { ...spec, name }))),
  'createIndexes implicit collection': (t) =>
    t.run(index({ ...t, name: t.fresh }, { key: { _id: 'hashed' } })),
  'createIndexes aborted': (t) =>
    t.run(index(t, { key: { absent: 1 }, unique: true })).then(
      () => t.run({ dropIndexes: t.name, index: t.fresh }),
      () => {},
    ),
  'dropIndexes all': (t) => t.run({ dropIndexes: t.name, index: '*' }),
  ...family('dropIndexes by', { name: 0, key: 0 }, async (t, _, field) => {
    const last: Document | undefined = (await t.db.collection(t.name).indexes()).at(-1);
    await t.run({ dropIndexes: t.name, index: last?.[field] });
  }),
  ...family('collMod', COLLMODS, (t, fields) => t.run({ collMod: t.name, ...fields })),
  ...family('collMod', { cappedSize: 16_384, cappedMax: 15 }, async (t, value, field) => {
    // MongoDB 8.0.23 crashes if the target is a view.
    if (!(await optionsOf(t))['capped']) throw new MongoServerError({ message: `${t.name} is not capped` });
    // A smaller limit takes effect with the next insert.
    await t.run({ collMod: t.name, [field]: value }, insert(t, 1));
  }),
  ...family('collMod index', INDEX_CHANGES, (t, changes) =>
    t.run(
      index(t, { key: { serial: 1, [t.fresh]: 1 } }),
      ...changes.map((change) => ({ collMod: t.name, index: { name: t.fresh, ...change } })),
    ),
  ),
  'collMod index to TTL': (t) =>
    t.run(index(t, { key: { [t.fresh]: 1 } }), {
      collMod: t.name,
      index: { keyPattern: { [t.fresh]: 1 }, expireAfterSeconds: TTL },
    }),
  'collMod index TTL and validator': (t) =>
    t.run(index(t, { key: { [t.fresh]: 1 }, expireAfterSeconds: TTL }), {
      collMod: t.name,
      validator,
      index: { name: t.fresh, expireAfterSeconds: TTL + 1 },
    }),
  renameCollection: (t) => t.admin({ renameCollection: namespace(t), to: namespace(t, t.fresh) }),
  'renameCollection dropTarget': (t) =>
    t.admin({ renameCollection: namespace(t), to: namespace(t, t.other), dropTarget: true }),
  'renameCollection other database': (t) =>
    t.admin({ renameCollection: namespace(t), to: `${t.otherDatabase}.${t.fresh}` }),
  convertToCapped: (t) => capping(t, { convertToCapped: t.name }),
  cloneCollectionAsCapped: (t) => capping(t, { cloneCollectionAsCapped: t.name, toCollection: t.fresh }),
  compact: (t) => t.run({ compact: t.name, force: true }),
  drop: (t) => t.run({ drop: t.name }),
  'drop time series': (t) => t.run({ drop: 'seriesTtl' }),
  dropDatabase: async (t) => {
    const scratch = t.db.client.db('scratch');
    await scratch.dropDatabase();
    await scratch.collection(t.fresh).createIndex({ n: 1 });
    await scratch.createCollection('series', { timeseries });
    await scratch.collection('series').insertOne(t.document());
  },
};

const privileges = (t: Target, ...actions: string[]): Document[] => [
  { resource: { db: t.db.databaseName, collection: '' }, actions },
];

const ACCOUNTS: Operations = {
  users: (t) =>
    t.run(
      { createUser: t.fresh, pwd: 'first', roles: ['read'] },
      { updateUser: t.fresh, pwd: 'second', customData: { a: 1 } },
      { grantRolesToUser: t.fresh, roles: ['dbAdmin'] },
      { revokeRolesFromUser: t.fresh, roles: ['read'] },
    ),
  roles: (t) =>
    t.run(
      { createRole: t.fresh, privileges: [], roles: [] },
      { updateRole: t.fresh, roles: ['read'] },
      { grantPrivilegesToRole: t.fresh, privileges: privileges(t, 'find', 'insert') },
      { revokePrivilegesFromRole: t.fresh, privileges: privileges(t, 'insert') },
      { grantRolesToRole: t.fresh, roles: ['dbAdmin'] },
      { revokeRolesFromRole: t.fresh, roles: ['read'] },
    ),
  'dropUser and dropRole': (t) =>
    t.run(
      { createRole: t.fresh, privileges: [], roles: [] },
      { createUser: t.fresh, pwd: 'first', roles: [t.fresh] },
      { dropRole: t.fresh },
      { dropUser: t.fresh },
    ),
  'drop all accounts': (t) => t.run({ dropAllUsersFromDatabase: 1 }, { dropAllRolesFromDatabase: 1 }),
};

export const OPERATIONS: Operations = { ...WRITES, ...CATALOG, ...ACCOUNTS };
