// @module-tag snapshot
/** Staging gets production's data with masked addresses. Each test continues from the previous one. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Document, MongoClient, Timestamp } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Database } from '../../support/database.ts';
import { user } from '../../support/documents.ts';
import { ONE_MEMBER, range, restore, restoreDocument, untilRestore } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

const REAL = 'real.example';
const SPEC = { ...ONE_MEMBER, maintenance: { interruption: 'Allowed' }, ...windowPolicy() };
const MASK = `
- collection: shop.customers
  filter: &withEmail {email: {$type: string}}
  update: &maskEmail
    - $set: {email: {$concat: [user, {$toString: {$toHashedIndexKey: {$concat: [salt, $email]}}}, "@example.invalid"]}}
- {collection: shop.orders, filter: *withEmail, update: *maskEmail}
- {collection: shop.orders, filter: {paidAt: null, at: {$lt: {$date: "2020-01-01T00:00:00Z"}}}, delete: true}
- {collection: shop.visits, update: {$set: {who: nobody}}}
- {collection: shop.sessions, drop: true}
`;
const CUSTOMERS = 200;

let stack: Stack;
let shop: Database;
let staging: Database;

const address = (id: number): string => `person${id}@${REAL}`;
const asAdmin = <T>(db: Database, work: (client: MongoClient) => Promise<T>): Promise<T> =>
  db.withClient(work, 'databaseAdmin');
const find = (db: Database, collection: string): Promise<Document[]> =>
  db.withClient((client) => client.db('shop').collection(collection).find().sort('_id').toArray());

function belay(line: string, steps?: unknown): ReturnType<Stack['belay']> {
  const file = `${stack.dir}/transform.yaml`;
  writeFileSync(file, typeof steps === 'string' ? steps : JSON.stringify(steps ?? []));
  return stack.belay([...line.split(' '), ...(steps === undefined ? [] : ['--transform', file])]);
}
const refresh = (steps: unknown): ReturnType<typeof belay> =>
  belay('restore create staging --from shop --yes', steps);

/** The collections of any database, the oplog included, in which a member has a real address. */
async function leaks(db: Database): Promise<readonly string[]> {
  const found = new Set<string>();
  const login = await db.login('backup');
  for (const member of await db.members()) {
    const ask = (command: Document, name?: string) => db.commandOn(member, command, login, name);
    for (const { name } of (await ask({ listDatabases: 1 }))['databases'])
      for (const each of (await ask({ listCollections: 1 }, name))['cursor'].firstBatch) {
        const namespace = `${name}.${each.name}`;
        // These may not be read, so they must not be there.
        if (/system\.profile$/.test(namespace)) found.add(namespace);
        if (/^(admin|config|local)\./.test(namespace) && !/oplog\.rs|preimages|belay/.test(namespace))
          continue;
        const { cursor } = await ask({ find: each.name, batchSize: 1e6 }, name);
        if (JSON.stringify(cursor.firstBatch).includes(REAL)) found.add(namespace);
      }
  }
  return [...found].sort();
}

/**
 * Reads from each member during `work`. One client for each has staging's login and stays connected, and others try production's.
 * Returns what each login has seen.
 */
async function polled(work: () => Promise<unknown>): Promise<Record<string, ReadonlySet<string>>> {
  const [own, production] = [await staging.login('staging-app'), await shop.login('shop-app')];
  const seen = { own: new Set<string>(), production: new Set<string>() };
  const read = async (client: MongoClient, found: Set<string>): Promise<void> => {
    const documents = await client.db('shop').collection('customers').find().limit(5).toArray();
    if (documents.length === 0) found.add('nothing');
    for (const { email } of documents) found.add(email.split('@')[1]);
  };
  let isRunning = true;
  const repeat = async (pause: number, attempt: () => Promise<unknown>): Promise<void> => {
    for (; isRunning; await sleep(pause)) await attempt().catch(() => {});
  };
  const readers = (await staging.members()).map(async ({ host, port }) => {
    const clientOf = ({ connectionString }: typeof own): MongoClient =>
      new MongoClient(`${connectionString.split('@')[0]}@${host}:${port}/admin`, {
        tls: true,
        ca: own.caPem,
        directConnection: true,
      });
    await using client = await clientOf(own).connect();
    await Promise.all([
      repeat(50, () => read(client, seen.own)),
      repeat(1000, async () => {
        await using other = clientOf(production);
        await read(other, seen.production);
      }),
    ]);
  });
  try {
    await work();
    await stack.until(() => seen.own.has('example.invalid'), 'a read of the new data', 60_000);
  } finally {
    isRunning = false;
    await Promise.all(readers);
  }
  return seen;
}

beforeAll(async () => {
  stack = await startWithoutPbm();
  await stack.apply(user('shop', 'billing'));
  [shop, staging] = await Promise.all([
    Database.create(stack, 'shop', SPEC),
    Database.create(stack, 'staging', { ...SPEC, members: 3 }),
  ]);
  await asAdmin(shop, async (client) => {
    const db = client.db('shop');
    await db.command({ profile: 2 });
    await db.createCollection('customers', { changeStreamPreAndPostImages: { enabled: true } });
    await db.createCollection('visits', { timeseries: { timeField: 'at', metaField: 'who' } });
    const customers = db.collection<{ _id: number; email: string }>('customers');
    await customers.createIndex({ email: 1 }, { unique: true });
    await customers.insertMany(range(CUSTOMERS).map((_id) => ({ _id, email: address(_id) })));
    await customers.updateOne({ email: address(1) }, { $set: { tier: 'gold' } });
    const [at, email] = [new Date(0), address(1)];
    await db.collection('orders').insertMany([{ email, at, paidAt: at }, { email, at }, { at: new Date() }]);
    for (const name of ['sessions', 'belay.replaced.1.orders'])
      await db.collection(name).insertOne({ email });
    await db.collection('visits').insertOne({ at, who: email });
    await db.createCollection('gold', { viewOn: 'customers', pipeline: [{ $match: { tier: 'gold' } }] });
  });
  await nextBackup(shop);
  await stack.run('backup', 'create', 'shop');
});
afterAll(() => stack?.stop());

test('a reader of staging sees only masked addresses, and no password of production works', async () => {
  const before = Math.floor(Date.now() / 1000);
  await shop.withClient((client) =>
    client
      .db('shop')
      .collection('orders')
      .insertOne({ email: address(2) }),
  );
  const login = await staging.login('staging-app');
  const seen = await polled(async () => {
    const { out, err } = await refresh(MASK);
    const changes = `updated ${CUSTOMERS + 4} documents, deleted 1 document and dropped 1 collection`;
    expect(out, err).toContain(changes);
    expect(out).not.toContain('initial sync');
  });
  expect(seen).toEqual({ own: new Set(['nothing', 'example.invalid']), production: new Set() });
  await staging.ready();
  expect(await staging.login('staging-app')).toEqual(login);
  const { users } = await staging.withClient(
    (client) => client.db('admin').command({ usersInfo: 1 }),
    'userAdmin',
  );
  expect(users.map(({ user }: Document) => user)).not.toContain('billing');

  const [customers, orders] = [await find(staging, 'customers'), await find(staging, 'orders')];
  expect(orders.map(({ email }) => email)).toEqual([
    customers[1]?.['email'],
    undefined,
    customers[2]?.['email'],
  ]);
  expect(await leaks(shop)).toEqual(
    expect.arrayContaining(['config.system.preimages', 'local.oplog.rs', 'shop.system.profile']),
  );
  await staging.withClient(async (client) => {
    const db = client.db('shop');
    const readConcern = { level: 'snapshot', atClusterTime: new Timestamp({ t: before, i: 0 }) };
    const earlier = await db.command({ find: 'customers', readConcern }).catch(String);
    expect(JSON.stringify(earlier)).not.toContain(REAL);
    const stream = db.collection('customers').watch([], { fullDocumentBeforeChange: 'required' });
    await stream.tryNext();
    await db.collection('customers').updateOne({ tier: 'gold' }, { $set: { tier: 'lead' } });
    expect(await stream.next()).toMatchObject({ fullDocumentBeforeChange: customers[1] });
  });
  expect(await leaks(staging)).toEqual([]);
});

test('after a failed step, staging keeps its data', async () => {
  const before = await find(staging, 'customers');
  const { code, out } = await refresh([
    { collection: 'shop.customers', update: { $set: { email: 'same' } } },
  ]);
  expect([code, out]).toEqual([1, expect.stringMatching(/step 1 .* the same email.*no data was changed/)]);
  expect(await find(staging, 'customers')).toEqual(before);
});

test('members that compute different values end with the same data', async () => {
  const { out } = await refresh(`${MASK}- {collection: shop.orders, update: [{$set: {n: {$rand: {}}}}]}`);
  expect(out).toMatch(/Succeeded.*joins by initial sync.*its data differs/);
  await staging.ready();
  const login = await staging.login('databaseAdmin');
  const copies = (await staging.members()).map((member) =>
    staging.commandOn(member, { find: 'orders', sort: { _id: 1 } }, login, 'shop'),
  );
  expect(
    new Set((await Promise.all(copies)).map(({ cursor }) => JSON.stringify(cursor.firstBatch))).size,
  ).toBe(1);
});

test('neither an undo nor a restore of staging returns a real address', async () => {
  const restores = JSON.parse(await stack.run('restore', 'list', 'staging', '-o', 'json')).items;
  const undoneAt = Date.now();
  await stack.run('restore', 'undo', restores.at(-1).metadata.name, '--yes');
  await staging.ready();
  expect(await leaks(staging)).toEqual([]);
  await nextBackup(staging, undoneAt);
  await stack.run('restore', 'create', 'staging', '--yes');
  await staging.ready();
  expect(await find(staging, 'customers')).toHaveLength(CUSTOMERS);
  expect(await leaks(staging)).toEqual([]);
  await staging.delete();
});

test('a clone whose transform fails stays empty, and no remedy restores it without the transform', async () => {
  const failed = await belay('restore clone shop copy --members 1', [{ collection: 'shop.no', drop: true }]);
  expect([failed.code, failed.err]).toEqual([1, expect.stringContaining('the collection does not exist')]);
  expect(failed.err).not.toContain('restore create');
  const copy = new Database(stack, 'copy', {});
  expect(await leaks(copy)).toEqual([]);
  await stack.run('delete', 'mongodb', 'copy', '--yes');
  expect(await belay('restore clone shop copy --members 1', MASK)).toMatchObject({ code: 0 });
  expect(await asAdmin(copy, (client) => client.db('shop').collection('orders').countDocuments())).toBe(3);
  expect(await leaks(copy)).toEqual([]);
  await stack.run('delete', 'mongodb', 'copy', '--yes');
});

test('an erasure that a restore repeats also holds in the next restore, and is in no log', async () => {
  const transform = [{ collection: 'shop.customers', filter: { email: address(7) }, delete: true }];
  await stack.apply(restoreDocument(shop, 'erase', { transform }));
  const { message, finishedAt = '' } = await untilRestore(stack, 'erase');
  expect(message).toContain('deleted 1 document');
  await nextBackup(shop, Date.parse(finishedAt) - 1000);
  await shop.ready();
  await restore(shop, 'again', {});
  expect(await find(shop, 'customers')).toHaveLength(CUSTOMERS - 1);
  const logs = globSync(`${stack.dir}/{server,agent}-*.log`).map((path) => readFileSync(path, 'utf8'));
  const reports = [await stack.run('audit', '-o', 'json'), await stack.run('events', '-o', 'json')];
  expect(reports[0]).toContain('transform=1 step');
  expect([...logs, ...reports].filter((text) => text.includes(REAL))).toEqual([]);
});
