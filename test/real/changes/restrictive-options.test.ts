// @builds 6.0 7.0 8.0
/** The reads and writes with which Belay copies collections, on a server whose options restrict queries. */
import { type Db, type Document, ObjectId } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { rawDocuments } from '../../../src/collections/cursor.ts';
import type { Definition } from '../../../src/collections/definition.ts';
import { beforeId, idOf, rangeQuery } from '../../../src/collections/ids.ts';
import { compareSeries } from '../../../src/model/mongodb/series.ts';
import { APP, ExternalSet } from '../../support/external/replicaSet.ts';
import { MONGODB } from '../../support/mongodb.ts';

const PARAMETERS = [
  'notablescan=true',
  'allowDiskUseByDefault=false',
  'internalQueryMaxBlockingSortMemoryUsageBytes=100000',
];
const COUNT = 20_000;
const COLLECTIONS: Record<string, Document> = {
  plain: {},
  capped: { capped: true, size: 1e8 },
  clustered: { clusteredIndex: { key: { _id: 1 }, unique: true } },
};
const ids = Array.from({ length: COUNT }, () => new ObjectId());
let set: ExternalSet;
let db: Db;

beforeAll(async () => {
  const args = ['--noscripting', ...PARAMETERS.flatMap((parameter) => ['--setParameter', parameter])];
  set = await ExternalSet.start({ members: [{}], args });
  db = (await set.connect(APP)).db('shop');
  for (const [name, options] of Object.entries(COLLECTIONS))
    await (await db.createCollection(name, options)).insertMany(ids.map((_id, n) => ({ _id, n })));
});
afterAll(async () => {
  await db?.client.close();
  await set?.stop();
});

test.each(Object.keys(COLLECTIONS))('a %s collection is read, counted and changed by _id', async (name) => {
  const find = (query: Document) => rawDocuments(db, { find: name, ...query });
  const [from, until] = (await find({ limit: 11 }))
    .filter((_, at) => at % 10 === 0)
    .map(({ bytes }) => idOf(bytes));
  const results: Record<string, unknown> = {};
  const queries: Record<string, () => Promise<number>> = {
    range: async () =>
      (await find(rangeQuery({ kind: 'collection' } as Definition, { from, until }, false))).length,
    one: async () => (await find({ filter: { _id: { $eq: ids[1] }, ...beforeId(until!) } })).length,
    several: async () => (await find({ filter: { _id: { $in: ids.slice(0, 3) } } })).length,
    sorted: async () => (await find({ sort: { n: -1 } })).length,
    scan: async () => (await db.command({ count: name, hint: { $natural: 1 } }))['n'],
    update: async () => (await db.collection(name).replaceOne({ _id: ids[1]! }, { n: 1 })).matchedCount,
    delete: async () => (await db.collection(name).deleteMany({ _id: { $in: ids.slice(-2) } })).deletedCount,
  };
  for (const [query, run] of Object.entries(queries)) results[query] = await run().catch(String);
  expect(results).toEqual({
    range: 10,
    one: 1,
    several: 3,
    sorted: COUNT,
    scan: COUNT,
    update: 1,
    delete: 2,
  });
});

test.runIf(compareSeries(MONGODB, '8.0') >= 0)('a default time limit ends no copy', async () => {
  await set.command({ setClusterParameter: { defaultMaxTimeMS: { readOperations: 1 } } });
  const sorted = { sort: { n: -1 }, allowDiskUse: true } as const;
  await expect(db.collection('plain').find({}, sorted).toArray()).rejects.toThrow(/time limit/);
  expect(await rawDocuments(db, { find: 'plain', ...sorted })).toHaveLength(COUNT - 2);
});
