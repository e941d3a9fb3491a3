/** The console's way from inspecting a source to the cutover. The tests build on each other. */
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { inspect, launchBrowser, openPage } from '../../support/browser.ts';
import { ROOT, Source } from '../../support/migration/source.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

const COPY = 300_000;
const errors: string[] = [];
let stack: Stack;
let source: Source;
let browser: Browser;
let page: Page;

beforeAll(async () => {
  [stack, source, browser] = await Promise.all([
    Stack.start(),
    Source.start({ version: MONGODB_7 }),
    launchBrowser(),
  ]);
  await (await source.connect(ROOT)).db('shop').collection('orders').insertOne({});
  page = await openPage(browser, stack.server.url, errors);
  await page.goto((await stack.server.api.request<{ path: string }>('POST', '/api/v1/sign-in-links')).path);
});
afterEach(() => expect(errors.splice(0).filter((error) => !/status of 4(04|12)/.test(error))).toEqual([]));
afterAll(() => Promise.all([browser?.close(), stack?.stop(), source?.stop()]));

const button = (name: string): Locator => page.getByRole('button', { name, exact: true });
const link = (name: string): Locator => page.getByRole('link', { name, exact: true });
const sees = (text: string | RegExp, timeout = 60_000): Promise<void> =>
  page.getByText(text).first().waitFor({ timeout });

test('a blocker is shown with its fix, and then the report with a plan', async () => {
  await link('Migrate a database').click();
  await page.getByLabel('Name in Belay').fill('orders');
  await page.getByLabel(/^Connection string/).fill(source.uri(ROOT));
  await page.getByLabel('Members', { exact: true }).fill('1');
  await button('Inspect').click();
  await sees('TLS failed');
  expect(await button('Apply plan').count()).toBe(0);
  await page.locator('input[type=file][name=caPem]').setInputFiles(source.caFile);
  await button('Inspect').click();
  await sees('Estimated downtime');
  await page.getByText(/MongoDBUsers for belay apply/).click();
  await button('Apply plan').waitFor();
  expect(await inspect(page, 'migrate-plan')).toEqual([]);
});

test('the copy is followed and cut over', { timeout: 2 * COPY }, async () => {
  await button('Apply plan').click();
  await page.waitForURL(/\/activity$/);
  await link('Overview').click();
  await sees('Stop the writes on the source, then cut over', COPY);
  expect(await inspect(page, 'migrate-following')).toEqual([]);
  await button('Cut over…').click();
  await sees('for the source to be quiet');
  await page.getByRole('dialog').getByRole('button', { name: 'Apply plan' }).click();
  await page.waitForURL(/\/activity$/);
  await link('Overview').click();
  await sees('Point your applications at this database', COPY);
  await (await source.connect(ROOT))
    .db('shop')
    .collection<{ _id: string }>('orders')
    .insertOne({ _id: '<b>late</b>' });
  await sees('"<b>late</b>"', COPY);
  expect(await inspect(page, 'migrate-finished')).toEqual([]);
});
