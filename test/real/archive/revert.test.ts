// @module-tag restore
// @module-tag console
/** `belay restore revert` and the console's "Take this back", from the search to the undo. */
import { once } from 'node:events';
import type { Collection, MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { nextSecond } from '../../support/bank.ts';
import { inspect, launchBrowser, openDatabase } from '../../support/browser.ts';
import type { Database } from '../../support/database.ts';
import { searchableDatabase } from '../../support/mistakes.ts';
import { ONE_MEMBER, range } from '../../support/restores.ts';
import { LONG, type Stack } from '../../support/stack.ts';

type Items = Collection<{ _id: number; price?: number | string; note?: string }>;

let stack: Stack;
let db: Database;

const inShop = <T>(name: string, work: (items: Items, client: MongoClient) => Promise<T>): Promise<T> =>
  db.withClient((client) => work(client.db('shop').collection(name), client), 'databaseAdmin');
const count = (name: string, filter: object = {}): Promise<number> =>
  inShop(name, (items) => items.countDocuments(filter));
const fill = (items: Items, size: number) =>
  items.insertMany(range(size).map((_id) => ({ _id, price: 'canary' })));

/** The printed command of the newest row, without `belay`. The search uploads the newest writes itself. */
async function printedRevert(): Promise<readonly string[]> {
  const printed = await stack.run('restore', 'find', 'shop');
  return /belay (restore revert .*)/.exec(printed)?.[1]?.split(' ') ?? expect.fail(printed);
}

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await searchableDatabase(stack, ONE_MEMBER);
  await db.apply(windowPolicy('disk', { archiveInterval: '1m', proof: { enabled: false } }));
  await stack.run('wait', 'mongodb', 'shop', '--for', 'condition=BackupReady');
});
afterAll(() => stack?.stop());

test('an updateMany is previewed, taken back across a kill, and undone', { timeout: LONG }, async () => {
  await inShop('prices', async (prices) => {
    await fill(prices, 5_000);
    await prices.updateMany({}, { $set: { price: 0 } });
    await prices.updateOne({ _id: 1 }, { $set: { price: 7 } });
    await prices.updateOne({ _id: 2 }, { $set: { note: 'later' } });
  });
  const command = await printedRevert();
  const plan = await stack.belay([...command, '--plan']);
  expect(plan, plan.err).toMatchObject({ code: 10 });
  for (const text of [
    /shop.prices +update +price +5000/,
    /shop.prices +0 +price +"canary" +0/,
    /application's own similar writes/,
  ])
    expect(plan.out).toMatch(text);
  expect([await count('prices', { price: 0 }), await stack.run('restore', 'list', '-o', 'name')]).toEqual([
    4_999,
    '',
  ]);

  await stack.run(...command, '--yes', '--name', 'back', '--no-wait');
  await inShop('prices', (prices) =>
    expect
      .poll(() => prices.findOne({ _id: 4_999 }), { timeout: LONG, interval: 20 })
      .toMatchObject({ price: 'canary' }),
  );
  const agent = stack.agents.get('local')!;
  agent.kill('SIGKILL');
  await once(agent, 'exit');
  stack.restartAgent('local');
  const result = await stack.run('wait', 'restores/back');
  expect(result).toMatch(
    /selected 5,?000 updates of shop.prices; gave 4,?999 documents earlier values back; .* the conflicts in 1 document;/,
  );
  expect([await count('prices', { price: 'canary' }), await count('prices', { note: 'later' })]).toEqual([
    4_999, 1,
  ]);
  expect(
    await inShop(/shop\.(belay\.conflicts\.\w+)/.exec(result)?.[1] ?? '', (all) => all.find().toArray()),
  ).toMatchObject([
    { collection: 'prices', documentId: 1, field: 'price', before: 'canary', mistake: 0, current: 7 },
  ]);
  expect(await stack.run('get', 'restores', '-o', 'json')).not.toContain('canary');
  expect(await stack.run(...command, '--yes')).toContain('restores/back Succeeded');

  await inShop('prices', (prices) => prices.updateOne({ _id: 3 }, { $set: { price: 8 } }));
  expect(await stack.run('restore', 'undo', 'back', '--yes', '--keep-for', '0s')).toContain(
    'conflicts in 1 document',
  );
  expect(await count('prices', { price: 0 })).toBe(4_998);
  const journals = () =>
    inShop('prices', (_, client) =>
      client
        .db('shop')
        .listCollections({ name: /^belay.replaced/ })
        .toArray(),
    );
  await expect.poll(journals, { timeout: LONG }).toEqual([]);
});

test('three single deletions are selected by their period', { timeout: LONG }, async () => {
  await inShop('users', (users) => fill(users, 5));
  await nextSecond();
  const time = new Date().toISOString();
  await inShop('users', async (users) => {
    for (const _id of range(3)) await users.deleteOne({ _id });
    await users.updateOne({ _id: 4 }, { $set: { note: 'wanted' } });
  });
  const selection = ['--time', time, '--until', '0s', '--collection', 'shop.users', '--writes', 'delete'];
  const result = await stack.run(
    'restore',
    'revert',
    'shop',
    ...selection,
    '--filter',
    '{"_id": {"$gt": 0}}',
    '--yes',
  );
  expect(result).toContain('inserted 2 documents again');
  expect([await count('users'), await count('users', { note: 'wanted' })]).toEqual([4, 1]);
  const unknown = await stack.belay([
    'restore',
    'revert',
    'shop',
    '--position',
    `${Math.floor(Date.parse(time) / 1000)}:999`,
  ]);
  expect(unknown).toMatchObject({ code: 2, err: expect.stringContaining('no drop or burst begins at') });
});

test.each([0, 1])(
  'a dropped collection returns, beside %i later documents',
  { timeout: LONG },
  async (later) => {
    const name = later === 0 ? 'carts' : 'baskets';
    await inShop(name, async (carts) => {
      await carts.createIndex({ price: 1 });
      await fill(carts, 20);
      await carts.drop();
      if (later > 0) await carts.insertOne({ _id: 100 });
    });
    await stack.run(...(await printedRevert()), '--yes');
    expect([await count(name), await inShop(name, (carts) => carts.indexExists('price_1'))]).toEqual([
      20 + later,
      true,
    ]);
  },
);

test('the console takes back a deleteMany that has just happened', { timeout: LONG }, async () => {
  const [browser, errors] = [await launchBrowser(), [] as string[]];
  onTestFinished(() => browser.close());
  const page = await openDatabase(browser, stack.server, 'shop', errors);
  await page.goto('/databases/default/shop/restore');
  await page.getByRole('radio', { name: 'Just before a mistake' }).check();
  await inShop('orders', async (orders) => {
    await fill(orders, 50);
    await orders.deleteMany({});
  });
  await page.getByRole('button', { name: 'Find drops and bursts' }).click();
  await page
    .getByRole('row', { name: /delete shop.orders/ })
    .getByRole('button', { name: 'Take this back' })
    .click();
  await page.getByRole('cell', { name: '{"_id":0,"price":"canary"}' }).waitFor({ timeout: stack.patience });
  expect(await inspect(page, 'take-back')).toEqual([]);
  await page.getByLabel('Type shop to confirm').fill('shop');
  await page.getByRole('button', { name: 'Apply plan' }).click();
  await page.getByText(/^Complete$/).waitFor({ timeout: stack.patience });
  expect([await count('orders'), errors]).toEqual([50, []]);
});
