/** Rehearsals in Chromium, on a real mongod. The tests build on each other. */
import type { MongoClient } from 'mongodb';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { Backups } from '../../support/backups.ts';
import { inspect, launchBrowser, openDatabase } from '../../support/browser.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { CANARY, fillShop, jobDirectories, underQueries } from '../../support/rehearsals.ts';
import { startWithPassword } from '../../support/snapshotRestores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import { LONG, type Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: LONG, hookTimeout: LONG });

const errors: string[] = [];
let stack: Stack;
let db: Database;
let client: MongoClient;
let browser: Browser;
let page: Page;

beforeAll(async () => {
  stack = await startWithPassword();
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 1,
    version: MONGODB_7,
    maintenance: { interruption: 'Allowed' },
    additionalMongodConfig: { operationProfiling: { slowOpThresholdMs: 1 } },
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
  });
  client = await stack.connect('orders', 'orders-app');
  await fillShop(client.db('shop'));
  await new Backups(db).take('first', SNAPSHOT);
  browser = await launchBrowser();
  page = await openDatabase(browser, stack.server, 'orders', errors);
  page.setDefaultTimeout(150_000);
});
afterEach(() => expect(errors.splice(0)).toEqual([]));
afterAll(async () => {
  await Promise.all([client?.close(), browser?.close()]);
  await stack?.stop();
});

const link = (name: string): Locator => page.getByRole('link', { name, exact: true });
const button = (name: string): Locator => page.getByRole('button', { name, exact: true });
const sees = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();

async function check(name: string): Promise<void> {
  errors.push(...(await inspect(page, name)));
  expect(await page.locator('body').textContent()).not.toContain(CANARY);
}

async function start(duration: string, result: string): Promise<void> {
  await page.getByLabel('Sample for').fill(duration);
  await underQueries(client.db('shop'), async () => {
    await button('Start rehearsal').click();
    await sees(result);
  });
}

test('an upgrade is rehearsed, and its regression is shown', async () => {
  await link('Rehearsals').click();
  await sees('No rehearsals yet');
  await button('Rehearse a change').click();
  await check('rehearsal-form');
  await start('5s', 'Has a different result');
  await check('rehearsal-upgrade');
});

test('Verify measures a suggested index', async () => {
  await link('Queries').click();
  await page
    .getByRole('row', { name: /createIndex.*customer/ })
    .getByRole('button', { name: 'Verify' })
    .waitFor();
  await check('rehearsal-verify');
  await page
    .getByRole('row', { name: /createIndex.*customer/ })
    .getByRole('button', { name: 'Verify' })
    .click();
  await start('5s', 'Examines at most half as much');
  await sees(/customer_1.*built in/);
  await check('rehearsal-index');
  expect(await stack.run('queries', 'orders')).toContain(
    'belay rehearse orders --collection shop.orders --create-index',
  );
});

test('the documents that a TTL index would delete are a regression', async () => {
  const args =
    'rehearse orders --sample-for 2s --collection shop.orders --create-index {at:1} --index-options {"expireAfterSeconds":60}';
  const { code } = await underQueries(client.db('shop'), () => stack.belay(args.split(' ')));
  expect(code).toBe(10);
  await page
    .getByRole('region', { name: 'Effects on writes and data' })
    .getByText('would delete 5000 documents')
    .waitFor();
  await check('rehearsal-effects');
});

test('a rehearsal ends with its database', async () => {
  await button('Rehearse a change').click();
  await start('30m', 'sampling commands');
  await page.goto('about:blank');
  await db.delete();
  expect(await stack.run('get', 'rehearsals', '-o', 'wide')).toContain(
    'stopped because the database is being deleted',
  );
  expect(jobDirectories(stack)).toEqual([]);
});
