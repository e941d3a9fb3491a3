/** Slow queries and long operations for the tests of `belay queries` and `belay current-ops`. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { Db, Document, MongoClient } from 'mongodb';
import { expect } from 'vitest';
import type {
  CurrentOpReport,
  MemberOp,
  SlowQueryReport,
  UnusedIndexReport,
} from '../../src/protocol/queries.ts';
import { mongosh } from './clients.ts';
import type { Database } from './database.ts';

/** A scan of the orders takes longer than this on any machine. */
export const PROFILING = { operationProfiling: { slowOpThresholdMs: 2 } };
const ORDERS = 40_000;
const FAST_QUERIES = 300;
const LITERALS = /CANARY|7654321|2031-/;
const INTERRUPTED = 11601;
const BASE = 7_654_321_000;
const START = Date.parse('2031-01-01');

const order = (n: number): Document => ({
  _id: n,
  email: `CANARY-${n}`,
  status: `CANARY-${n % 7}`,
  placed: new Date(START + n * 1000),
  total: BASE + n,
  region: `CANARY-${n % 500}`,
  score: (n * 7919) % ORDERS,
  sku: `CANARY-${n}-x`,
  'ship "to"': { city: `CANARY-${n % 900}` },
  items: [{ part: `CANARY-${n % 800}`, quantity: n % 5 }],
  phone: BASE + n,
  card: BASE + n,
  name: `canary-${n}`,
  batch: BASE + (n % 1000),
});

/** By the shape that Belay reports. `n` varies the values. */
const slowCommands = (n: number): Readonly<Record<string, Document>> => ({
  'find {email: ?}': { find: 'orders', filter: { email: `CANARY-${n}` }, comment: 'CANARY' },
  'find {status: ?, total: {$gte: ?}} sort {placed: -1}': {
    find: 'orders',
    filter: { total: { $gte: BASE + n }, status: 'CANARY-3' },
    sort: { placed: -1 },
    limit: 10,
  },
  'find {} sort {score: -1}': { find: 'orders', filter: {}, sort: { score: -1 }, limit: n },
  'find {sku: {$regex: ?}}': { find: 'orders', filter: { sku: new RegExp(`^CANARY-${n}00-`) } },
  'find {$or: [{card: ?}, {phone: ?}]}': {
    find: 'orders',
    filter: { $or: [{ phone: BASE + n }, { card: BASE }] },
  },
  'find {name: ?} collation {locale: en, strength: 2': {
    find: 'orders',
    filter: { name: `CANARY-${n}` },
    collation: { locale: 'en', strength: 2 },
  },
  'count {items: {$elemMatch: {part: ?, quantity: {$gte: ?}}}}': {
    count: 'orders',
    query: { items: { $elemMatch: { part: `CANARY-${n}`, quantity: { $gte: 1 } } } },
  },
  'aggregate [$match {region: {$in: ?}}, ': {
    aggregate: 'orders',
    pipeline: [
      {
        $match: { region: { $in: ['CANARY-0', ...Array.from({ length: n }, (_, i) => `CANARY-${i + 1}`)] } },
      },
      { $group: { _id: 'CANARY', sum: { $sum: '$total' } } },
    ],
    cursor: {},
  },
  'update {"ship \\"to\\".city": ?}': {
    update: 'orders',
    updates: [{ q: { 'ship "to".city': `CANARY-${n}` }, u: { $set: { note: 'CANARY' } }, multi: true }],
  },
  'delete {batch: ?, placed: {$lt: ?}}': {
    delete: 'orders',
    deletes: [{ q: { batch: BASE + n, placed: { $lt: new Date(START) } }, limit: 0 }],
  },
});

export const queriesOf = async (
  db: Database,
): Promise<SlowQueryReport & { unusedIndexes: UnusedIndexReport }> =>
  JSON.parse(await db.stack.run('queries', db.name, '--limit', '200', '-o', 'json'));

export const routeOf = ({ name }: Database, route: string): string =>
  `/api/v1/namespaces/default/mongodb/${name}/${route}`;

/** Waits until all members have answered. */
export async function completeReport<T extends { missing: readonly unknown[] }>(
  db: Database,
  route: string,
): Promise<T> {
  let report: T | undefined;
  await db.stack.until(
    async () => {
      report = await db.stack.server.api.get<T>(routeOf(db, route));
      return report.missing.length === 0;
    },
    () => `complete ${route}; last: ${JSON.stringify(report?.missing)}`,
  );
  return report as T;
}

/** Runs each of ten slow shapes three times, among fast queries. */
export async function runWorkload(shop: Db): Promise<void> {
  const orders = shop.collection<{ _id: number }>('orders');
  await shop.collection('orders').insertMany(
    Array.from({ length: ORDERS }, (_, n) => order(n)),
    { ordered: false },
  );
  for (const n of [1, 2, 3])
    for (const command of Object.values(slowCommands(n))) {
      await shop.command(command);
      for (let fast = 0; fast < FAST_QUERIES / 30; fast++) await orders.findOne({ _id: fast });
    }
}

/** Checks the report of `runWorkload`, and that the printed commands cut the documents examined at least tenfold. */
export async function expectUsefulAdvice(db: Database, shop: Db, shards: number): Promise<void> {
  const examined = async (command: Document): Promise<number> => {
    const { comment: _, ...explain } = command;
    const plan = JSON.stringify(await shop.command({ explain, verbosity: 'executionStats' }));
    return Math.max(...[...plan.matchAll(/"totalDocsExamined":(\d+)/g)].map(([, count]) => Number(count)));
  };
  await completeReport(db, 'slow-queries');
  const { queries } = await queriesOf(db);
  const commands = Object.entries(slowCommands(2));
  const before: number[] = [];
  for (const [shape, command] of commands) {
    const found = queries.filter((query) => `${query.operation} ${query.shape}`.startsWith(shape));
    expect(found, `${shape} in ${JSON.stringify(queries)}`).toMatchObject([
      {
        namespace: 'shop.orders',
        plan: 'COLLSCAN',
        suggestions: { 0: expect.any(String) },
      },
    ]);
    // A later batch of a cursor may be slow too.
    if (!('aggregate' in command)) expect(found[0]?.count, shape).toBe(3 * shards);
    expect(found[0]?.examinedPerResult).toBeGreaterThan(100);
    before.push(await examined(command));
  }
  // A busy machine makes some of the fast queries slow.
  const fast = queries.find(({ shape }) => shape === '{_id: ?}');
  expect(fast?.count ?? 0).toBeLessThan(FAST_QUERIES);
  expect(fast?.suggestions ?? []).toEqual([]);
  expect(queries.filter(({ namespace }) => !namespace.startsWith('shop.'))).toEqual([]);

  const printed = await db.stack.run('queries', db.name, '--limit', '200');
  const script = printed.split('\n').filter((line) => line.includes('.createIndex('));
  expect(script).toHaveLength(11);
  await mongosh(db, script.join('\n'));
  for (const [at, [shape, command]] of commands.entries()) {
    expect(before[at], shape).toBeGreaterThan(ORDERS / shards / 2);
    expect(10 * (await examined(command)), shape).toBeLessThanOrEqual(before[at] ?? 0);
  }
  expect((await queriesOf(db)).queries.flatMap(({ suggestions }) => suggestions)).toEqual([]);
}

/** The agents' saved totals contain everything that they send. */
export async function expectNoLiterals(db: Database): Promise<void> {
  const read = (name: RegExp): string =>
    readdirSync(db.stack.dir, { recursive: true, withFileTypes: true })
      .map((file) => (file.isFile() ? path.join(file.parentPath, file.name) : ''))
      .filter((file) => name.test(path.relative(db.stack.dir, file || db.stack.dir)))
      .map((file) => readFileSync(file, 'latin1'))
      .join();
  expect(LITERALS.test(read(/mongod\.log$/))).toBe(true);
  await db.stack.until(() => read(/slow-queries\.json$/).includes('"email"'), 'saved totals');
  expect(read(/slow-queries\.json$/)).not.toMatch(LITERALS);
  expect(/CANARY/.test(read(/^server/))).toBe(false);
  expect(JSON.stringify(await queriesOf(db))).not.toMatch(LITERALS);
}

/** Starts a query that runs until it is killed. `ended` gives its error's name. */
export async function startEndlessQuery(
  client: MongoClient,
  write = false,
): Promise<{ ended: Promise<string> }> {
  const jobs = client.db('shop').collection('jobs');
  await jobs.insertMany(Array.from({ length: 5_000 }, () => ({ owner: 'CANARY' })));
  const filter = { owner: 'CANARY', $where: 'sleep(100); return false' };
  const endless = write ? jobs.updateMany(filter, { $set: { done: true } }) : jobs.find(filter).toArray();
  return {
    ended: endless.then(
      () => 'finished',
      ({ code }) => (code === INTERRUPTED ? 'Interrupted' : `error ${code}`),
    ),
  };
}

export async function untilCurrentOp(db: Database, matches: (op: MemberOp) => boolean): Promise<MemberOp> {
  let operations: readonly MemberOp[] = [];
  await db.stack.until(
    async () => {
      ({ operations } = await db.stack.server.api.get<CurrentOpReport>(routeOf(db, 'current-ops'), {
        all: 'true',
      }));
      return operations.some(matches);
    },
    () => `an operation; last: ${JSON.stringify(operations)}`,
  );
  return operations.find(matches) as MemberOp;
}
