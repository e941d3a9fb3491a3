/** One destructive write of each kind, for the tests of `belay restore find`. */
import type { DestructiveWrites, WriteRow } from '../../src/api/oplogSearch.ts';
import { windowPolicy } from './archive.ts';
import { nextSecond } from './bank.ts';
import { Database, type Fields } from './database.ts';
import { MONGODB } from './mongodb.ts';
import { range } from './restores.ts';
import { nextBackup } from './snapshotRestores.ts';
import type { Stack } from './stack.ts';

type Found = WriteRow & Readonly<Record<'commands' | 'replaceCommands', readonly string[]>>;

export const MISTAKES: readonly Partial<Found>[] = [
  { kind: 'delete', namespace: 'shop.orders', count: 201 },
  { kind: 'update', namespace: 'shop.prices', count: 200 },
  { kind: 'drop', namespace: 'shop.carts', count: 201 },
  { kind: '$out', namespace: 'shop.totals', count: 200 },
  { kind: 'rename', namespace: 'shop.stock', count: 200 },
  { kind: 'drop', namespace: 'shop.visits', count: 0 },
  { kind: 'dropDatabase', namespace: 'old', count: 400 },
];

export async function searchableDatabase(stack: Stack, topology: Fields): Promise<Database> {
  const db = await Database.create(stack, 'shop', {
    ...topology,
    version: MONGODB,
    maintenance: { interruption: 'Allowed' },
    ...windowPolicy(),
  });
  await nextBackup(db);
  return db;
}

/** The delete and the drop each come right after an insert, which a restore to their second would lose. */
export const makeMistakes = (db: Database, afterFilling?: () => Promise<void>): Promise<void> =>
  db.withClient(async (client) => {
    const of = (name: string, database = 'shop') =>
      client.db(database).collection<{ _id: number; note?: string }>(name);
    const inShop = ['orders', 'prices', 'carts', 'totals', 'stock'].map((name) => of(name));
    for (const collection of [...inShop, of('a', 'old'), of('b', 'old')])
      await collection.insertMany(range(200).map((_id) => ({ _id })));
    await client.db('shop').createCollection('visits', { timeseries: { timeField: 'at' } });
    await afterFilling?.();
    await nextSecond();
    await of('orders').insertOne({ _id: 200 });
    await of('orders').deleteMany({});
    await of('prices').updateMany({}, { $set: { note: 'canary' } });
    await of('carts').insertOne({ _id: 200 });
    await of('carts').drop();
    await of('prices')
      .aggregate([{ $limit: 1 }, { $out: 'totals' }])
      .toArray();
    await of('totals').rename('harmless');
    await of('harmless').rename('stock', { dropTarget: true });
    await of('visits').drop();
    await client.db('old').dropDatabase();
  }, 'databaseAdmin');

/** Gives each tenant this many invoices, and then cancels all of them, one tenant after the other. */
export const damageTenants = (db: Database, sizes: readonly number[]): Promise<void> =>
  db.withClient(async (client) => {
    const tenants = sizes.map((_, index) => client.db(`t${index}`).collection('invoices'));
    for (const [index, invoices] of tenants.entries())
      await invoices.insertMany(range(sizes[index]!).map(() => ({ state: 'open' })));
    for (const invoices of tenants) await invoices.updateMany({}, { $set: { state: 'cancelled' } });
  }, 'databaseAdmin');

/** For each of the first tenants, the number of invoices that are not cancelled. */
export const openInvoices = (db: Database, tenants: number): Promise<readonly number[]> =>
  db.withClient(async (client) => {
    const counts: number[] = [];
    for (const index of range(tenants))
      counts.push(await client.db(`t${index}`).collection('invoices').countDocuments({ state: 'open' }));
    return counts;
  }, 'databaseAdmin');

export const findWrites = async (db: Database, ...flags: string[]): Promise<readonly Found[]> =>
  (await searchOplog(db, ...flags)).items;

/** Searches once the saved oplog has the writes made so far. */
export async function searchOplog(
  { stack, name }: Database,
  ...flags: string[]
): Promise<Readonly<Record<'items' | 'runs', readonly Found[]>>> {
  const now = Date.now();
  const reachesNow = (): Promise<boolean> =>
    stack.server.api
      .request<DestructiveWrites>('GET', `/api/v1/namespaces/default/mongodb/${name}/destructive-writes`)
      .then(
        ({ until }) => Date.parse(until) > now,
        (error) => (/has no snapshot/.test(error) ? false : Promise.reject(error)),
      );
  await stack.until(reachesNow, 'the saved oplog');
  return JSON.parse(await stack.run('restore', 'find', name, '-o', 'json', ...flags));
}

export async function runCommand(db: Database, printed = ''): Promise<void> {
  await db.stack.run(...printed.replaceAll("'", '').split(' ').slice(1), '--yes');
  await db.ready();
}

/** The sorted ids of each collection, other than the time series one. */
export const contents = (db: Database): Promise<Record<string, unknown[]>> =>
  db.withClient(async (client) => {
    const found: Record<string, unknown[]> = {};
    for (const name of ['shop', 'old'])
      for (const each of await client.db(name).collections())
        if (!/^(system\.|visits)/.test(each.collectionName))
          found[each.namespace] = (await each.find().sort('_id').toArray()).map(({ _id }) => _id);
    return found;
  }, 'databaseAdmin');
