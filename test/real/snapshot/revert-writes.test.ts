// @module-tag restore
// @builds 7.0 8.0
/** The agent's revert on plain servers. `BELAY_SEED` and `BELAY_SEEDS` choose other cases. */
import {
  BSON,
  type ClientSession,
  type Collection,
  type Document,
  Double,
  Long,
  type MongoClient,
  MongoServerError,
} from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { makeRng, type Rng } from '../../../src/base/rng.ts';
import { SEED } from '../../support/comparison/restores.ts';
import { Source } from '../../support/migration/source.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { range } from '../../support/restores.ts';
import { exactContents, Mistake, type Servers } from '../../support/reverts.ts';

type Items = Collection<{ _id: number; n?: number } & Document>;

const sources: Source[] = [];
let servers: Servers;
let live: MongoClient;

beforeAll(async () => {
  for (const topology of ['replicaSet', 'standalone'] as const)
    sources.push(await Source.start({ version: MONGODB, topology }));
  servers = { live: await sources[0]!.connect(), scratch: await sources[1]!.connect() };
  ({ live } = servers);
});
afterAll(() => Promise.all(sources.map((each) => each.stop())));

const itemsOf = (db: string): Items => live.db(db).collection('items');
const contents = (db: string): Promise<string[]> => exactContents(live, db, 'items');

const DOCUMENTS = 150;
const FIELDS: readonly (readonly string[])[] = [
  ['price'],
  ['tags'],
  ['code'],
  ['note'],
  ['a', 'x'],
  ['a', 'y', 'z'],
  ['dot.ted'],
];
const EXACT = { promoteValues: false } as const;

const drawDocument = (rng: Rng, _id: number): Document => ({
  _id,
  price: rng.pick([rng.below(3), new Double(rng.below(3)), Long.fromNumber(rng.below(3))]),
  code: `code ${_id}`,
  ...(rng.chance(0.8) && { tags: range(rng.below(4)).map((n) => ({ n })) }),
  ...(rng.chance(0.8) && { a: { x: _id, ...(rng.chance(0.7) && { y: { z: [_id] } }) } }),
  ...(rng.chance(0.5) && { 'dot.ted': _id }),
});

const setDotted = (value: unknown): Document[] => [
  { $replaceWith: { $setField: { field: 'dot.ted', input: '$$ROOT', value } } },
];

const UPDATES: readonly (Document | Document[])[] = [
  { $set: { price: 0, note: 'wrong' } },
  [{ $set: { price: { $convert: { input: '$price', to: 'double', onError: -1 } } } }],
  { $push: { tags: { $each: [{ n: 9 }], $position: 0 } } },
  { $pull: { tags: { n: 1 } } },
  { $set: { 'a.y.z': 'wrong', 'a.x': null } },
  { $unset: { a: '', code: '' } },
  { $rename: { price: 'note' } },
  setDotted('wrong'),
  [{ $replaceWith: { _id: '$_id', note: 'replaced', price: '$price' } }],
];

function makeStatement(rng: Rng, items: Items, step: number): Promise<unknown> {
  const [filter, update] = [
    { _id: { $mod: [2 + rng.below(2), rng.below(2)] as [number, number] } },
    rng.pick(UPDATES),
  ];
  const added = range(20).map((n) => drawDocument(rng, 1_000 * (step + 1) + n));
  const kind = rng.pick(['update', 'update', 'update', 'update', 'delete', 'insert']);
  const run = (options: { session?: ClientSession }): Promise<unknown> => {
    if (kind === 'update') return items.updateMany(filter, update, options);
    return kind === 'delete' ? items.deleteMany(filter, options) : items.insertMany(added as never, options);
  };
  // Inserts outside a transaction would be retryable, like the application's writes.
  if (kind !== 'insert' && rng.chance(0.6)) return run({});
  return live.withSession((session) => session.withTransaction(() => run({ session })));
}

const valueIn = (document: Document | null | undefined, path: readonly string[]): string => {
  const value = path.reduce((parent, name) => parent?.[name], document);
  return value === undefined ? 'absent' : BSON.EJSON.stringify(value, { relaxed: false });
};

/** An application whose values are unique. It records what each document would be without the mistake. */
class Application {
  /** By `_id` and field. */
  readonly expected = new Map<string, string>();
  /** The fields whose last write came after the mistake. */
  readonly final = new Set<string>();
  /** The fields in which a write has overwritten a value of the mistake. */
  readonly met = new Set<string>();
  readonly touched = new Set<number>();
  readonly deleted = new Set<number>();
  isAfterMistake = false;
  #count = 0;

  async write(rng: Rng, items: Items): Promise<void> {
    const _id = rng.chance(0.9) ? rng.below(DOCUMENTS) : 1_000 + rng.below(20);
    const [path, value] = [rng.pick(FIELDS), `later ${this.#count++}`];
    const wrote = (field: readonly string[], after: Document | null): void => {
      this.expected.set(`${_id} ${field.join('.')}`, valueIn(after, field));
      if (this.isAfterMistake) this.final.add(`${_id} ${field.join('.')}`);
      this.touched.add(_id);
    };
    const kind = this.isAfterMistake ? rng.below(10) : -1;
    if (kind === 0) {
      // A document that is created and deleted again is as a wrong delete left it, which a revert cannot tell.
      if (this.deleted.has(_id)) return;
      if ((await items.deleteOne({ _id })).deletedCount === 0) return;
      this.deleted.add(_id);
      for (const field of FIELDS) wrote(field, null);
    } else if (kind === 1) {
      const replacement = { note: value };
      await items.replaceOne({ _id }, replacement, { upsert: true });
      this.deleted.add(_id);
      wrote(['note'], replacement);
      // A field that the replacement lacks may have been removed by the mistake too.
      for (const field of FIELDS.filter(([name]) => name !== 'note'))
        this.expected.set(`${_id} ${field.join('.')}`, 'any');
    } else {
      // It may take the unique key that the mistake has freed.
      const written =
        path[0] === 'code' && this.isAfterMistake
          ? `code ${(_id + 1) % DOCUMENTS}`
          : path[0] === 'tags'
            ? [value]
            : value;
      const update = path[0] === 'dot.ted' ? setDotted(written) : { $set: { [path.join('.')]: written } };
      const old = await items.findOneAndUpdate({ _id }, update, EXACT).catch((error: unknown) => {
        if (error instanceof MongoServerError && Number(error.code) === 11_000) return null;
        throw error;
      });
      if (old === null) return;
      const key = `${_id} ${path.join('.')}`;
      const clean = this.expected.get(key) ?? 'absent';
      if (clean !== 'any' && valueIn(old, path) !== clean) this.met.add(key);
      wrote(path, path.reduceRight<unknown>((inner, name) => ({ [name]: inner }), written) as Document);
    }
  }
}

const SEEDS = range(Number(process.env['BELAY_SEEDS'] ?? 4)).map((n) => SEED * 1_000 + n);

test.each(SEEDS)(
  "each field ends as before the mistake, or with a later write's value and a conflict (seed %i)",
  async (seed) => {
    const [rng, db] = [makeRng(seed), `seed${seed}`];
    const items = itemsOf(db);
    await items.createIndex({ code: 1 }, { unique: true, sparse: true });
    await items.insertMany(range(DOCUMENTS).map((_id) => drawDocument(rng, _id)) as never);
    const application = new Application();
    for (const document of await items.find({}, EXACT).toArray())
      for (const path of FIELDS)
        application.expected.set(`${document._id} ${path.join('.')}`, valueIn(document, path));
    const own = rng.fork('application');
    const writeSome = async (count: number): Promise<void> => {
      for (const _ of range(count)) await application.write(own, items);
    };

    const mistake = await new Mistake(servers, db).make(async () => {
      for (const step of range(1 + rng.below(3))) {
        await makeStatement(rng, items, step);
        await writeSome(15);
      }
    });
    application.isAfterMistake = true;
    const hasValidator = rng.chance(0.3);
    if (hasValidator) {
      await items.updateMany({ 'a.x': 7 }, { $set: { 'a.x': 'valid' } }).then(({ modifiedCount }) => {
        if (modifiedCount > 0) application.expected.set('7 a.x', 'any');
        application.touched.add(7);
      });
      await live.db(db).command({ collMod: 'items', validator: { 'a.x': { $ne: 7 } } });
    }
    await writeSome(40);

    let isReverting = true;
    const writing = (async () => {
      for (let count = 0; isReverting && count < 150; count++) await writeSome(1);
    })();
    const selection = { sources: ['plain', 'transaction'] } as const;
    await mistake
      .revert(selection, { transactions: 1 })
      .catch((error) => expect(error.message).toBe('killed'));
    const { revert } = await mistake.revert(selection).finally(() => {
      isReverting = false;
    });
    await writing;

    const conflicts = Map.groupBy(await mistake.conflicts(), ({ documentId }) => Number(documentId));
    expect(revert.documents?.conflicts).toBe(conflicts.size);
    const documents = new Map(
      (await items.find({}, EXACT).toArray()).map((each) => [Number(each._id), each]),
    );
    const wrong: string[] = [];
    for (const _id of new Set([...range(DOCUMENTS), ...documents.keys()])) {
      const listed = conflicts.get(_id) ?? [];
      for (const { reason } of listed)
        if (!application.touched.has(_id) && !/E11000|validation/.test(reason))
          wrong.push(`${_id}: needless conflict`);
      if (_id >= DOCUMENTS && !application.touched.has(_id)) wrong.push(`${_id} was not deleted`);
      for (const path of FIELDS) {
        const [name, key] = [path.join('.'), `${_id} ${path.join('.')}`];
        const [actual, expected = 'absent'] = [
          valueIn(documents.get(_id), path),
          application.expected.get(key),
        ];
        const isListed = listed.some(
          ({ field }) => field === undefined || `${name}.`.startsWith(`${field}.`),
        );
        const mayDiffer = expected === 'any' || (isListed && !application.final.has(key));
        if (actual !== expected && !mayDiffer) wrong.push(`${key} is ${actual}, not ${expected}`);
        if (application.met.has(key) && !isListed && !application.deleted.has(_id))
          wrong.push(`${key} has no conflict`);
      }
    }
    expect(wrong).toEqual([]);
  },
);

test('a revert is exact to the byte, and so are its undo and the undo of that', async () => {
  const items = itemsOf('exact');
  await live.db('exact').createCollection('items', {
    collation: { locale: 'en', strength: 1 },
    changeStreamPreAndPostImages: { enabled: true },
  });
  const ids = ['a', 1, { b: 1, a: [2] }, new BSON.ObjectId(), new BSON.UUID(), null, new Date(0)];
  await items.insertMany(
    ids.map((_id) => ({
      _id: _id as never,
      text: 'x',
      n: 1,
      $odd: { 2: 'b', $ref: 'a' },
      pair: { a: 1, b: 2 },
      last: /x/i,
    })),
  );
  const before = await contents('exact');
  const mistake = await new Mistake(servers, 'exact').make(async () => {
    await items.updateMany({}, { $set: { text: 'X', n: new Double(1) as never, pair: { b: 2, a: 1 } } });
    await items.updateMany({}, { $unset: { text: '' } });
    await items.deleteOne({ _id: 1 });
    await items.insertOne({ _id: new Double(1) as never });
  });
  const after = await contents('exact');
  expect((await mistake.revert()).revert.documents).toEqual({
    updated: 6,
    reinserted: 1,
    removed: 1,
    unchanged: 0,
    conflicts: 0,
  });
  expect(await contents('exact')).toEqual(before);
  await mistake.end('undo');
  expect(await contents('exact')).toEqual(after);
  await mistake.end('undo', `${mistake.requestId}-undo`);
  expect(await contents('exact')).toEqual(before);
  await mistake.end('drop');
  await expect(mistake.end('undo')).rejects.toThrow('was dropped from exact');
});

test('shifted unique keys, NaN, changed indexes and a clustered collection are taken back, and nothing else of a transaction', async () => {
  const db = live.db('shifted');
  await db.createCollection('items', { clusteredIndex: { key: { _id: 1 }, unique: true } });
  const items = itemsOf('shifted');
  for (const field of ['n', 'code']) await items.createIndex({ [field]: 1 }, { unique: true });
  await items.insertMany(range(250).map((_id) => ({ _id, n: _id, code: _id, ratio: 3.14 })));
  const before = await contents('shifted');
  const mistake = await new Mistake(servers, 'shifted').make(async () => {
    await items.dropIndex('code_1');
    await items.createIndex({ ratio: 1 });
    await live.withSession((session) =>
      session.withTransaction(async () => {
        await items.updateMany({}, { $inc: { n: -1 }, $set: { code: 0, ratio: Number.NaN } }, { session });
        await db.collection('audit').insertOne({}, { session });
      }),
    );
    await items.insertMany(range(1_200).map((n) => ({ _id: 1_000 + n, n: 1_000 + n })));
  });
  await mistake.revert({}, { namespaces: ['shifted.items'] });
  expect([await contents('shifted'), await db.collection('audit').countDocuments()]).toEqual([before, 1]);
});

test('a repeated job applies nothing twice, although the application has written the wrong value again', async () => {
  const items = itemsOf('twice');
  await items.insertMany(range(250).map((_id) => ({ _id, n: 0 })));
  const mistake = await new Mistake(servers, 'twice').make(() => items.updateMany({}, { $inc: { n: 1 } }));
  await expect(mistake.revert({}, { transactions: 1 })).rejects.toThrow('killed');
  expect((await items.updateMany({ n: 0 }, { $inc: { n: 1 } })).modifiedCount).toBe(100);
  for (const _ of range(2)) expect((await mistake.revert()).revert.documents?.updated).toBe(250);
  expect(await items.countDocuments({ n: 1 })).toBe(100);
});

test('documents of 15 MB and a transaction of several entries are taken back, and a conflict keeps the old value', async () => {
  const items = itemsOf('large');
  const text = (letter: string): string => letter.repeat(15_000_000);
  for (const _id of range(3)) await items.insertOne({ _id, text: text('a') });
  const mistake = await new Mistake(servers, 'large').make(() =>
    live.withSession((session) =>
      session.withTransaction(() => items.updateMany({}, { $set: { text: text('b') } }, { session })),
    ),
  );
  await items.updateOne({ _id: 2 }, { $set: { text: text('c') } });
  await mistake.revert({ sources: ['transaction'] });
  const letters = () =>
    items
      .find({}, { projection: { _id: 0, text: { $substrBytes: ['$text', 0, 1] } } })
      .map(({ text }) => text)
      .toArray();
  expect(await letters()).toEqual(['a', 'a', 'c']);
  const [{ before, omitted } = {}] = await mistake.conflicts();
  expect([before === text('a'), omitted]).toEqual([true, ['current', 'mistake']]);
  await mistake.end('undo');
  expect(await letters()).toEqual(['b', 'b', 'c']);
});

test('a preview counts the fields and documents that are selected, and changes nothing', async () => {
  const items = itemsOf('preview');
  await items.insertMany(range(30).map((_id) => ({ _id, price: 5, a: { x: 1, y: 1 } })));
  const mistake = await new Mistake(servers, 'preview').make(async () => {
    await items.updateMany({}, { $set: { price: 0, 'a.x': 2, 'a.y': 2 } });
    await items.deleteMany({ _id: { $lt: 4 } });
  });
  const after = await contents('preview');
  const selection = { fields: ['price', 'a.x'], filter: '{"price": 0, "_id": {"$gte": 20}}' };
  expect((await mistake.revert({ ...selection, preview: true })).revert).toEqual({
    selected: {
      inserts: 0,
      updates: 10,
      deletes: 0,
      collections: [
        {
          namespace: 'preview.items',
          inserts: 0,
          updates: 10,
          deletes: 0,
          fields: [
            { name: 'price', updates: 10 },
            { name: 'a.x', updates: 10 },
          ],
        },
      ],
    },
  });
  expect(mistake.examples[0]).toEqual({
    namespace: 'preview.items',
    id: '20',
    field: 'price',
    before: '5',
    after: '0',
  });
  expect([await contents('preview'), (await live.db('preview').collections()).length]).toEqual([after, 1]);
  await mistake.revert(selection);
  expect(await items.countDocuments({ price: 5, a: { x: 1, y: 2 } })).toBe(10);
  await expect(mistake.revert({}, { namespaces: ['preview.itms'] })).rejects.toThrow('preview had items');
});

test('the documents and indexes of a dropped collection join those that the application has written since', async () => {
  const items = itemsOf('dropped');
  await items.createIndex({ code: 1 }, { unique: true });
  await items.insertMany(range(5).map((_id) => ({ _id, code: _id })));
  await live.db('dropped').collection('other').insertOne({});
  await live.db('dropped').createCollection('log', { capped: true, size: 4096 });
  const mistake = await new Mistake(servers, 'dropped').make(() => live.db('dropped').dropDatabase());
  await items.insertMany([
    { _id: 0, code: 'new' },
    { _id: 9, code: 1 },
  ]);
  const { revert } = await mistake.revert({ dropped: true });
  expect(revert.documents).toMatchObject({ reinserted: 4, conflicts: 2 });
  expect((await items.find().sort('_id').toArray()).map(({ code }) => code)).toEqual(['new', 2, 3, 4, 1]);
  expect(mistake.warnings).toEqual([expect.stringContaining('dropped.log is left out')]);
});

test('collections that were dropped one after the other return with their last writes', async () => {
  const db = live.db('run');
  await db.collection('second').createIndex({ n: 1 }, { unique: true });
  for (const name of ['first', 'second']) await db.collection(name).insertOne({ n: 1 });
  const mistake = await new Mistake(servers, 'run').make(async () => {
    await db.dropCollection('first');
    for (const name of ['second', 'third']) await db.collection(name).insertOne({ n: 2 });
    for (const name of ['second', 'third']) await db.dropCollection(name);
  });
  expect((await mistake.revert({ dropped: true })).revert.documents).toMatchObject({
    reinserted: 4,
    conflicts: 0,
  });
  expect(await db.collection('second').indexExists('n_1')).toBe(true);
});

test('writes that cannot be taken back are refused before anything changes', async () => {
  const db = live.db('refused');
  await db.createCollection('series', { timeseries: { timeField: 'at' } });
  await itemsOf('refused').insertOne({ _id: 1, n: 1 });
  const mistake = await new Mistake(servers, 'refused').make(async () => {
    await itemsOf('refused').updateMany({}, { $set: { n: 2 } });
    await db.collection('series').insertOne({ at: new Date() });
    await db.collection('created').insertOne({});
    await db.collection('created').drop();
    await db.collection('created').insertOne({});
  });
  await expect(mistake.revert()).rejects.toThrow('refused.series is a time series collection');
  await expect(mistake.revert({}, { namespaces: ['refused.items', 'refused.created'] })).rejects.toThrow(
    'refused.created was dropped or renamed',
  );
  expect(await itemsOf('refused').findOne()).toEqual({ _id: 1, n: 2 });
});
