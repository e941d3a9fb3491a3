// @module-tag restore
// @module-tag console
/** `belay restore find` and the console's marks on a replica set, and the restores that they offer. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { formatPosition } from '../../../src/base/oplogPosition.ts';
import { startWithoutPbm } from '../../support/archive.ts';
import { inspect, launchBrowser, openDatabase } from '../../support/browser.ts';
import type { Database } from '../../support/database.ts';
import {
  contents,
  damageTenants,
  findWrites,
  MISTAKES,
  makeMistakes,
  openInvoices,
  runCommand,
  searchableDatabase,
  searchOplog,
} from '../../support/mistakes.ts';
import { insert, ONE_MEMBER, range } from '../../support/restores.ts';
import { LONG, type Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let found: Awaited<ReturnType<typeof findWrites>>;

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await searchableDatabase(stack, ONE_MEMBER);
  await makeMistakes(db);
  found = await findWrites(db);
});
afterAll(() => stack?.stop());

test('each mistake is one row, without values', async () => {
  expect(found).toMatchObject(MISTAKES);
  const printed = await stack.run('restore', 'find', 'shop');
  for (const command of found.flatMap(({ commands }) => commands)) expect(printed).toContain(command);
  expect(printed + JSON.stringify(found)).not.toContain('canary');
  expect(await findWrites(db, '--collection', 'old.a')).toMatchObject([
    { kind: 'dropDatabase', commands: [expect.stringContaining('--collection old.a'), expect.any(String)] },
  ]);
  await expect(findWrites(db, '--until', '1d')).rejects.toThrow('no oplog is saved for that period');
});

test('--writes counts every write, and lists the changes to users, roles and indexes', async () => {
  await db.withClient(async (client) => {
    const admin = client.db('admin');
    await admin.command({ createRole: 'spy', privileges: [], roles: ['readAnyDatabase'] });
    await admin.command({ createUser: 'eve', pwd: 'canary-1', roles: ['spy'] });
    await admin.command({ updateUser: 'eve', pwd: 'canary-2' });
    await admin.command({ grantRolesToUser: 'eve', roles: ['root'] });
    await admin.command({ dropUser: 'eve' });
  }, 'userAdmin');
  await db.withClient(async (client) => {
    const prices = client.db('shop').collection('prices');
    await prices.createIndex({ note: 1 }, { partialFilterExpression: { note: 'canary' } });
    await prices.dropIndex('note_1');
  }, 'databaseAdmin');
  await searchOplog(db);
  const printed = await stack.run('restore', 'find', 'shop', '--writes');
  for (const row of [
    /^shop.orders +201 +0 +201 /m,
    /^shop.prices +200 +200 +0 /m,
    /collection dropped +shop.carts /,
    /database dropped +old /,
    /role created +admin.spy +\S+ +readAnyDatabase@admin/,
    /user created +admin.eve +\S+ +spy@admin/,
    /user changed +admin.eve +\S+ +password/,
    /user changed +admin.eve +\S+ +roles/,
    /user dropped +admin.eve /,
    /index created +shop.prices +\S+ +note_1/,
    /index dropped +shop.prices +\S+ +note_1/,
    /does not show reads/,
  ])
    expect(printed).toMatch(row);
  expect(printed).not.toMatch(/canary|unknown/);
});

test('a mark in the console gets the collection back with its last insert', async () => {
  const [browser, errors] = [await launchBrowser(), [] as string[]];
  onTestFinished(() => browser.close());
  const page = await openDatabase(browser, stack.server, 'shop', errors);
  await page.goto('/databases/default/shop/restore');
  await page.getByRole('radio', { name: 'One collection' }).check();
  await page.getByRole('radio', { name: 'Just before a mistake' }).check();
  await page.getByRole('button', { name: 'Find drops and bursts' }).click();
  // The marks of one second cover each other.
  await page.getByTitle(/^delete of shop.orders/).dispatchEvent('click');
  expect(await inspect(page, 'find')).toEqual([]);
  await page.getByRole('button', { name: 'Review the plan…' }).click();
  await page.getByRole('button', { name: 'Apply plan' }).click();
  await page.getByText(/^Complete$/).waitFor({ timeout: stack.patience });
  expect([(await contents(db))['shop.orders_restored'], errors]).toEqual([range(201), []]);
});

test('a script over 60 tenants is one row, whose command rewinds exactly their invoices', {
  timeout: LONG,
}, async () => {
  // The first tenant and two others have too few invoices for a burst.
  const sizes = range(60).map((index) => ([0, 30, 59].includes(index) ? 4 : 20));
  await damageTenants(db, sizes);
  await insert(db, 't7.notes', [1]);
  await insert(db, 't60.invoices', [1]);
  const { runs, items } = await searchOplog(db);
  expect(runs).toMatchObject([{ kind: 'update', namespace: 't0.invoices', count: 1152, complete: true }]);
  expect(items).toHaveLength(20);
  expect(items.find(({ inRun }) => inRun)?.position).toBe(runs[0]?.position);

  const printed = await stack.run('restore', 'find', 'shop');
  expect(printed.match(/^\S+ +update +t\d.*/gm)).toEqual([
    expect.stringMatching(/t0.invoices +1152 +\S+ +and 59 more/),
  ]);
  expect(printed).not.toContain('Not shown');
  expect(await stack.run('restore', 'find', 'shop', '--limit', '1')).toContain('7 rows beyond the limit');

  await runCommand(db, /belay .* --databases .*/.exec(printed)?.[0]);
  expect(await openInvoices(db, 60)).toEqual(sizes);
  await db.withClient(async (client) => {
    expect(await client.db('t7').collection('notes').countDocuments()).toBe(1);
    expect(await client.db('t60').collection('invoices').countDocuments()).toBe(1);
  }, 'databaseAdmin');
  // The swap itself is no mistake.
  expect((await searchOplog(db)).runs).toHaveLength(1);
});

test('a position between the entries of a large transaction restores none of it', async () => {
  const position = await db.withClient(
    (client) =>
      client.withSession(async (session) => {
        const large = range(3).map(() => ({ text: 'x'.repeat(6_000_000) }));
        await session.withTransaction(() =>
          client.db('shop').collection('prices').insertMany(large, { session }),
        );
        return formatPosition(session.operationTime?.toBigInt() ?? 0n);
      }),
    'databaseAdmin',
  );
  await findWrites(db);
  await runCommand(db, `belay restore create shop --position ${position}`);
  expect((await contents(db))['shop.prices']).toEqual(range(200));
});

test('after that restore, the earlier history is found, and its printed command restores exactly', async () => {
  const again = await findWrites(db, '--collection', 'shop.carts');
  await runCommand(db, again[0]?.commands.at(-1));
  expect(await contents(db)).toMatchObject({
    'shop.orders': [],
    'shop.carts': range(201),
    'old.a': range(200),
  });
});

test('a deleted database is searched, and cloned to a position', async () => {
  await stack.run('delete', 'mongodb', 'shop', '--accept-loss', 'writes', '--yes');
  await stack.untilGone('shop');
  const printed = await stack.run('restore', 'find', 'shop', '--collection', 'shop.orders');
  await stack.run(...(/restore clone .*/.exec(printed)?.[0].split(' ') ?? []), '--members', '1');
  expect(await contents(db)).toMatchObject({ 'shop.orders': range(201), 'shop.carts': range(200) });
});
