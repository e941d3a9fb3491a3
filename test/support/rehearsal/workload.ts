/** Queries whose behaviour changes between MongoDB versions or with an index, among seeded ones whose behaviour does not. */
import { BSON, type Db, Decimal128, type Document, Long } from 'mongodb';
import { makeRng, type Rng } from '../../../src/base/rng.ts';

export const CANARY = 'canary-5f1e9c';
const ORDERS = 1_000;
const STATUSES = ['new', 'paid', 'sent', CANARY];
const START = Date.UTC(2024, 0, 1);
const DAY = 86_400_000;

const many = (count: number, make: (n: number) => Document): Document[] =>
  Array.from({ length: count }, (_, n) => ({ _id: n, ...make(n) }));

export async function fill(db: Db): Promise<void> {
  const rng = makeRng(1);
  const data: Record<string, Document[]> = {
    orders: many(ORDERS, (n) => ({
      customer: rng.below(100),
      status: rng.pick(STATUSES),
      total: rng.next() * 500,
      quantity: Long.fromNumber(rng.below(20)),
      price: new Decimal128(`${rng.below(50)}.99`),
      at: new Date(START + rng.below(300) * DAY),
      tags: [`t${rng.below(8)}`, `t${rng.below(8)}`],
      code: `c${n}`,
    })),
    customers: many(100, (n) => ({ name: `${CANARY}-${n}`, region: `r${n % 7}` })),
    events: many(1, () => ({ at: new Date(START), list: [1], word: 'a-b' })),
    places: many(1, () => ({ at: { type: 'Point', coordinates: [1, 1] } })),
    parents: many(50, (n) => ({ key: n })),
    sparseParents: many(50, (n) => ({ key: n })),
    children: many(2_000, (n) => ({ key: n })),
    sparseChildren: many(2_000, (n) => ({ key: n })),
    items: many(1_000, (n) => ({
      group: n % 100,
      rank: 1_000 - n,
      shelf: n % 50,
      text: `word${n} ${CANARY}`,
    })),
  };
  for (const [name, documents] of Object.entries(data)) await db.command({ insert: name, documents });
  await db.collection('orders').createIndexes([{ key: { customer: 1 } }, { key: { status: 1, at: -1 } }]);
  await db.collection('orders').createIndex({ code: 1 }, { unique: true });
  await db.collection('places').createIndex({ at: '2dsphere' });
  await db.collection('sparseChildren').createIndex({ key: 1 }, { sparse: true });
  await db.collection('items').createIndexes([{ key: { group: 1 } }, { key: { text: 'text' } }]);
  await db.createCollection('paid', { viewOn: 'orders', pipeline: [{ $match: { status: 'paid' } }] });
  await db.createCollection('recent', { viewOn: 'customers', pipeline: [{ $set: { seen: '$$NOW' } }] });
  await db.createCollection('journal', { capped: true, size: 10_000 });
  await db.command({ insert: 'journal', documents: [{ _id: 1, n: 1 }] });
  await db.createCollection('readings', { timeseries: { timeField: 'at', metaField: 'sensor' } });
  const readings = many(200, (n) => ({ at: new Date(START + n * 1000), sensor: n % 5, value: n }));
  await db.command({ insert: 'readings', documents: readings });
  await insertUndefined(db);
}

/** The driver writes null for undefined, so the server's JavaScript makes the value. */
async function insertUndefined(db: Db): Promise<void> {
  const document = {
    $function: { body: 'function () { return { name: undefined }; }', args: [], lang: 'js' },
  };
  await db
    .collection('events')
    .aggregate([{ $replaceWith: document }, { $out: 'people' }])
    .toArray();
  const found = await db.collection('people').countDocuments({ name: { $type: BSON.BSONType.undefined } });
  if (found !== 1) throw new Error('the document with an undefined field was not stored');
}

const aggregate = (collection: string, ...pipeline: Document[]): Document => ({
  aggregate: collection,
  pipeline,
  cursor: {},
});
const update = (collection: string, statement: Document): Document => ({
  update: collection,
  updates: [statement],
});
const lookup = (from: string, localField: string, foreignField: string): Document => ({
  $lookup: { from, localField, foreignField, as: 'joined' },
});

export const AFFECTED: readonly Document[] = [
  { find: 'people', filter: { name: null } },
  update('people', { q: { name: null }, u: { $set: { note: CANARY } } }),
  aggregate('events', { $project: { day: { $dateToString: { date: '$at', timezone: 'Europe/Paris' } } } }),
  { find: 'events', filter: { word: { $regex: `[\\w-.]|${CANARY}` } } },
  { find: 'places', filter: { at: { $near: { $geometry: { type: 'point', coordinates: [1, 1] } } } } },
  aggregate('parents', lookup('children', 'key', 'key')),
  aggregate('sparseParents', lookup('sparseChildren', 'key', 'key')),
  aggregate('events', { $set: { text: { $convert: { input: '$list', to: 'string', onError: CANARY } } } }),
  { find: 'items', filter: { group: 7 } },
  { find: 'items', filter: { group: 8 }, hint: 'group_1' },
  { find: 'items', filter: { $text: { $search: 'word5' } } },
  { find: 'items', filter: { shelf: 3 } },
  { find: 'items', filter: { rank: { $gt: 5 } }, limit: 1 },
];

/** None of these can be compared in full. */
export const UNCOMPARABLE: readonly Document[] = [
  { find: 'customers', filter: { name: { $in: Array.from({ length: 5_000 }, (_, n) => `${CANARY}${n}`) } } },
  aggregate('customers', { $sample: { size: 3 } }),
  aggregate('customers', { $indexStats: {} }),
  aggregate('customers', { $project: { n: { $toInt: '$name' } } }),
  { find: 'recent', filter: {} },
  update('journal', { q: { _id: 1 }, u: { $set: { n: 2 } } }),
  aggregate('customers', {
    $graphLookup: {
      from: 'parents',
      startWith: '$_id',
      connectFromField: 'key',
      connectToField: 'key',
      as: 'all',
    },
  }),
];

function filterOf(rng: Rng): Document {
  const conditions: readonly (() => Document)[] = [
    () => ({ customer: rng.below(110) }),
    () => ({ customer: { $in: [rng.below(100), rng.below(100)] } }),
    () => ({ status: rng.pick(STATUSES) }),
    () => ({ total: { $gt: rng.below(500) } }),
    () => ({ quantity: Long.fromNumber(rng.below(20)) }),
    () => ({ at: { $gte: new Date(START + rng.below(300) * DAY) } }),
    () => ({ tags: `t${rng.below(8)}` }),
    () => ({ code: new RegExp(`^c${rng.below(99)}`) }),
    () => ({ $or: [{ customer: rng.below(100) }, { code: `c${rng.below(ORDERS)}` }] }),
  ];
  return { ...rng.pick(conditions)(), ...(rng.chance(0.6) && rng.pick(conditions)()) };
}

export function unaffected(count: number, seed: number): Document[] {
  const rng = makeRng(seed);
  const sort = (): Document => ({ [rng.pick(['status', 'total', 'at', 'quantity'])]: rng.pick([1, -1]) });
  const forms: readonly ((filter: Document) => Document)[] = [
    (filter) => ({ find: 'orders', filter }),
    (filter) => ({ find: 'orders', filter, sort: sort(), projection: { status: 1, price: 1 } }),
    (filter) => ({ find: 'orders', filter, sort: sort(), limit: 5, skip: rng.below(3) }),
    (filter) => ({ find: 'paid', filter }),
    () => ({ find: 'orders', filter: { _id: rng.below(ORDERS) }, limit: 1, singleBatch: true }),
    () => ({ find: 'readings', filter: { sensor: rng.below(5), value: { $gt: rng.below(200) } } }),
    (query) => ({ count: 'orders', query }),
    (query) => ({ distinct: 'orders', key: 'tags', query }),
    ($match) =>
      aggregate(
        'orders',
        { $match },
        { $group: { _id: '$status', mean: { $avg: '$total' }, all: { $addToSet: '$customer' } } },
      ),
    ($match) =>
      aggregate('orders', { $match }, { $unwind: '$tags' }, { $sortByCount: '$tags' }, { $limit: 3 }),
    ($match) =>
      aggregate('orders', { $match }, { $group: { _id: '$customer', n: { $sum: 1 } } }, { $limit: 2 }),
    ($match) =>
      aggregate(
        'orders',
        { $match },
        { $sort: sort() },
        { $limit: 4 },
        lookup('customers', 'customer', '_id'),
      ),
    ($match) =>
      aggregate(
        'orders',
        { $match },
        { $facet: { n: [{ $count: 'n' }], top: [{ $sort: sort() }, { $limit: 2 }] } },
      ),
    ($match) => aggregate('orders', { $match }, { $project: { age: { $subtract: ['$$NOW', '$at'] } } }),
    ($match) => aggregate('orders', { $match }, { $project: { total: 1 } }, { $merge: 'totals' }),
    (q) =>
      update('orders', {
        q,
        u: { $inc: { visits: 1 }, $currentDate: { seen: true } },
        multi: rng.chance(0.5),
      }),
    () =>
      update('carts', { q: { owner: `${CANARY}${rng.below(1000)}` }, u: { $inc: { n: 1 } }, upsert: true }),
    (query) => ({ findAndModify: 'orders', query, update: { $set: { note: CANARY } }, new: true }),
    () => ({ delete: 'orders', deletes: [{ q: { code: `c${rng.below(ORDERS)}` }, limit: 1 }] }),
  ];
  return Array.from({ length: count }, () => rng.pick(forms)(filterOf(rng)));
}
