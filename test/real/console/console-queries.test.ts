/** The console's queries, logs and charts in Chromium, on a real mongod. The tests build on each other. */
import type { MongoClient } from 'mongodb';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import type { Sample } from '../../../src/protocol/monitor.ts';
import { inspect, launchBrowser, openDatabase } from '../../support/browser.ts';
import { Database } from '../../support/database.ts';
import { PROFILING, routeOf, runWorkload, startEndlessQuery } from '../../support/slowQueries.ts';
import { LONG, Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: LONG, hookTimeout: LONG });

const MARKUP = '<img id=injected src=x>';
const errors: string[] = [];
let stack: Stack;
let db: Database;
let client: MongoClient;
let browser: Browser;
let page: Page;

beforeAll(async () => {
  stack = await Stack.start();
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 1,
    additionalMongodConfig: PROFILING,
  });
  client = await stack.connect('orders', 'orders-app', { appName: MARKUP, retryReads: false });
  await runWorkload(client.db('shop'));
  browser = await launchBrowser();
  page = await openDatabase(browser, stack.server, 'orders', errors);
});
afterEach(() => expect(errors.splice(0)).toEqual([]));
afterAll(async () => {
  await Promise.all([client?.close(), browser?.close()]);
  await stack?.stop();
});

const link = (name: string): Locator => page.getByRole('link', { name, exact: true });
const region = (name: string): Locator => page.getByRole('region', { name, exact: true });
const sees = (text: string | RegExp, within: Page | Locator = page): Promise<void> =>
  within.getByText(text).first().waitFor();

async function check(name: string): Promise<void> {
  errors.push(...(await inspect(page, name)));
  expect(await page.locator('#injected').count()).toBe(0);
}

test('the Queries tab suggests indexes, lists unused ones and kills an operation', async () => {
  await client
    .db('shop')
    .collection('orders')
    .createIndex({ [MARKUP]: 1 });
  const { ended } = await startEndlessQuery(client);
  await link('Queries').click();
  await sees('db.getSiblingDB("shop").getCollection("orders").createIndex({', region('Slow queries'));
  await sees(`${MARKUP}_1`, region('Unused indexes'));
  await sees('{$where: ?, owner: ?}', region('Current operations'));
  expect(await page.locator('body').textContent()).not.toContain('CANARY');
  await check('queries');
  await page.getByLabel('Show internal').check();
  await sees('Internal', region('Current operations').getByRole('table'));
  await page.getByLabel('Show internal').uncheck();
  await page.getByRole('button', { name: 'Kill', exact: true }).click();
  await check('kill-operation');
  await page.getByRole('button', { name: 'Kill operation' }).click();
  expect(await ended).toBe('Interrupted');
});

test('the console and the CLI show a query before and after the index suggested for a time series', async () => {
  const timeseries = { timeField: 'at', metaField: 'm' };
  const readings = await client.db('shop').createCollection('readings', { timeseries });
  await readings.insertMany(Array.from({ length: 200 }, (_, id) => ({ at: new Date(), m: { id } })));
  const slow = {
    $function: { body: 'function (at) { sleep(3000); return at; }', args: ['$at'], lang: 'js' },
  };
  const query = (): Promise<unknown> =>
    readings.aggregate([{ $match: { 'm.id': 1 } }, { $set: { slow } }]).toArray();
  const printed = (): Promise<string> => stack.run('queries', 'orders', '--collection', 'shop.readings');
  await query();
  expect(await printed()).toContain('getCollection("readings").createIndex({"m.id": 1})');
  await readings.createIndex({ 'm.id': 1 });
  await query();
  expect(await printed()).toMatch(/#1 before: COLLSCAN, 200 examined.*\n +#1 now: IXSCAN .*, 1 examined/);
  await sees('Before: COLLSCAN, 200 examined', region('Slow queries'));
  await check('queries-plans');
});

test('the log is searched within a time range, and a line opens to all its attributes', async () => {
  await link('Logs').click();
  const log = page.getByRole('log');
  await sees(/^Slow query \d/, log);
  await check('logs');
  await page.getByLabel('Period').selectOption('Time range');
  await page.getByLabel('Filter').fill('waiting for connections');
  // A filter applies after a short pause. Without it, the log has these lines too, but does not end with them.
  const lastLine = log.locator('details').last();
  await sees('Waiting for connections', lastLine);
  await page.getByLabel('Filter').fill('"email"');
  await page.getByLabel('Kind of lines').selectOption('Slow queries');
  await sees('ns=shop.orders plan=COLLSCAN examined=40000', lastLine);
  await lastLine.locator('summary').click();
  await sees('docsExamined=40000', log);
  await check('logs-range');
  await page.getByLabel('To (UTC)').fill(new Date(Date.now() - 1_800_000).toISOString().slice(0, 16));
  await sees('No line in this period matches');
});

test('latency, CPU, memory and cache are measured and charted', async () => {
  let samples: readonly Sample[] = [];
  const isBusy = (sample: Sample): boolean => Boolean(sample.readLatencyMillis && sample.writeLatencyMillis);
  await stack.until(async () => {
    await client.db('shop').collection('ticks').insertOne({});
    await client.db('shop').collection('ticks').findOne();
    const { members } = await stack.server.api.get<{ members: { samples: Sample[] }[] }>(
      routeOf(db, 'samples'),
    );
    samples = members[0]?.samples ?? [];
    return samples.filter(isBusy).length > 1;
  }, 'two samples with reads and writes');
  const { cpuPercent, memoryBytes, cacheBytes, cacheLimitBytes } = samples.findLast(isBusy) as Sample;
  const { wiredTiger } = await db.command({ serverStatus: 1 });
  expect(cacheLimitBytes).toBe(wiredTiger.cache['maximum bytes configured']);
  expect(cacheBytes).toBeGreaterThan(2 ** 20);
  expect(memoryBytes).toBeGreaterThan(cacheBytes ?? 0);
  expect(cpuPercent).toBeGreaterThan(0);
  await link('Metrics').click();
  for (const title of [
    'Read latency',
    'Write latency',
    'CPU',
    'Memory',
    'WiredTiger cache',
    'Limit: ',
    'Largest databases',
  ])
    await sees(title, region('Metrics'));
  await check('charts');
});
