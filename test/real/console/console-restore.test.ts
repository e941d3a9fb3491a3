// @module-tag restore
/** The guided restore in Chromium, on a database with a recovery window. The tests build on each other. */
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { startWithoutPbm } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { inspect, launchBrowser, openDatabase } from '../../support/browser.ts';
import { Database } from '../../support/database.ts';
import {
  contents,
  damageTenants,
  openInvoices,
  searchableDatabase,
  searchOplog,
} from '../../support/mistakes.ts';
import { insert, ONE_MEMBER } from '../../support/restores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import { LONG, type Stack } from '../../support/stack.ts';

const errors: string[] = [];
let stack: Stack;
let browser: Browser;
let page: Page;
let shop: Database;
/** Between the second document and the third. The backup `first` has only the first. */
let moment: Date;

beforeAll(async () => {
  stack = await startWithoutPbm();
  shop = await searchableDatabase(stack, ONE_MEMBER);
  const backups = new Backups(shop);
  await insert(shop, 'shop.orders', [1]);
  await backups.take('first', SNAPSHOT);
  await insert(shop, 'shop.orders', [2]);
  moment = new Date(Math.ceil(Date.now() / 1000) * 1000 + 1000);
  await stack.until(() => Date.now() > moment.getTime() + 1000, 'the next second');
  await insert(shop, 'shop.orders', [3]);
  await backups.untilSummary(({ restorable }) => restorable.some(({ to }) => new Date(to) > moment));
  browser = await launchBrowser();
  page = await openDatabase(browser, stack.server, 'shop', errors);
}, LONG);
afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') console.error(await page.locator('body').ariaSnapshot());
  expect(errors.splice(0)).toEqual([]);
});
afterAll(() => Promise.all([browser?.close(), stack?.stop()]));

const button = (name: string): Locator => page.getByRole('button', { name, exact: true });
const radio = (name: string): Locator => page.getByRole('radio', { name, exact: true });
const check = async (name: string): Promise<unknown> => errors.push(...(await inspect(page, name)));
const untilComplete = (): Promise<void> => page.getByText(/^Complete$/).waitFor({ timeout: stack.patience });

async function confirmAndApply(): Promise<void> {
  await page.getByLabel('Type shop to confirm').fill('shop');
  await button('Apply plan').click();
  await untilComplete();
}

async function restoreFromRow(): Promise<void> {
  await page.goto('/databases/default/shop/backups');
  const row = page
    .getByRole('region', { name: 'Backups', exact: true })
    .getByRole('row', { name: /^first / });
  await row.getByRole('link', { name: 'Restore…' }).click();
}

test("a backup's row restores one of its collections, also after a reload", { timeout: LONG }, async () => {
  await restoreFromRow();
  await page.reload();
  await radio('One collection').check();
  expect(await button('Review the plan…').isDisabled()).toBe(true);
  await page.getByLabel('Collection', { exact: true }).fill('shop.');
  await page.locator('datalist option[value="shop.orders"]').waitFor({ state: 'attached' });
  await page.getByLabel('Collection', { exact: true }).fill('shop.orders');
  await check('restore-collection');
  await button('Review the plan…').click();
  await page.getByRole('dialog').getByText('new collection shop.orders_restored').first().waitFor();
  await check('collection-plan');
  await button('Apply plan').click();
  await untilComplete();
  await check('collection-restored');
  expect(await contents(shop)).toEqual({ 'shop.orders': [1, 2, 3], 'shop.orders_restored': [1] });
});

test('the form still has its answers afterwards, and the plan says that the new name is taken', async () => {
  await page.goBack();
  await button('Review the plan…').click();
  await page.getByRole('dialog').getByText('shop.orders_restored already exists').waitFor();
});

test('damage before the chosen moment is reported, and the collections are replaced', {
  timeout: LONG,
}, async () => {
  const sizes = [6, 150, 150, 150];
  await insert(shop, 'crm.people', [1]);
  await damageTenants(shop, sizes);
  await shop.withClient((client) => client.db('crm').dropCollection('people'), 'databaseAdmin');
  await searchOplog(shop);
  await page.goto('/databases/default/shop/restore');
  await radio('Several collections, or one tenant').check();
  await page.getByLabel('Look up a name').fill('t1.*');
  await button('Add').click();
  await button('Check the hour before').click();
  await page.getByText(/would include the update of t1.invoices at/).waitFor();

  await page.getByLabel('Names', { exact: true }).clear();
  await radio('Just before a mistake').check();
  await button('Find drops and bursts').click();
  await page
    .getByRole('row', { name: /drop crm.people/ })
    .getByRole('button', { name: 'Select' })
    .click();
  await page.getByText('No drop or burst of the selected data was found').waitFor();
  await page
    .getByRole('row')
    .filter({ hasText: 't0.invoices and 3 more' })
    .getByRole('button', { name: 'Add' })
    .click();
  await radio('In place of the current collections').check();
  await page.reload();
  await page.getByText(/would include the update of t0.invoices and 3 more at/).waitFor();
  await check('restore-damaged');
  await button('Select the moment before the earliest').click();
  await button('Review the plan…').click();
  await page.getByRole('dialog').getByText('Data is replaced').waitFor();
  await check('replace-plan');
  await confirmAndApply();
  expect(await openInvoices(shop, sizes.length)).toEqual(sizes);
  const countPeople = (): Promise<number> =>
    shop.withClient((client) => client.db('crm').collection('people').countDocuments(), 'databaseAdmin');
  expect(await countPeople()).toBe(1);
});

test("a backup's row restores into a new database", { timeout: LONG }, async () => {
  await restoreFromRow();
  await page.getByLabel('Name of the new database').fill('copy');
  await button('Review the plan…').click();
  await button('Create database').waitFor();
  await page.goBack();
  await button('Review the plan…').click();
  await button('Create database').click();
  await untilComplete();
  expect(await contents(new Database(stack, 'copy', {}))).toEqual({ 'shop.orders': [1] });
});

test('a time outside the range is refused, and one within it is restored in place', {
  timeout: LONG,
}, async () => {
  await page.goto('/databases/default/shop/backups');
  const restore = page
    .getByRole('region', { name: 'Recovery timeline' })
    .getByRole('link', { name: 'Restore…' });
  await restore.waitFor();
  await check('restore-backups');
  await page.locator('.range').last().click();
  await page.getByLabel('Time (UTC)').fill('2020-01-01T00:00');
  await page.getByText('shop cannot be restored to 2020-01-01').waitFor();
  expect(await button('Review the plan…').isDisabled()).toBe(true);
  await page.getByLabel('Time (UTC)').fill(moment.toISOString().slice(0, 19).replace(/:00$/, ''));
  await radio('In place').check();
  // The chosen time survives a reload, and the archive's next upload.
  await page.reload();
  const restorable = page.getByText(/^Restorable to any second/);
  const range = await restorable.textContent();
  await insert(shop, 'shop.orders', [4]);
  await stack.until(async () => (await restorable.textContent()) !== range, 'a longer range');
  await check('restore-time');
  await button('Review the plan…').click();
  await confirmAndApply();
  expect(await contents(shop)).toEqual({ 'shop.orders': [1, 2] });
});

test('the checklist counts its failures, and shows each command once', async () => {
  await page.getByRole('link', { name: 'Checklist' }).click();
  const failed = page.getByRole('region', { name: 'Failed checks' }).locator('.problems > li');
  await failed.first().waitFor();
  await page.getByText(new RegExp(`^${await failed.count()} of \\d+ checks failed$`)).waitFor();
  const commands = await page.locator('.copyable code').allTextContents();
  // Both the recovery point and the drill of the clone need its backups.
  expect(commands.filter((command) => command.startsWith('belay init copy'))).toHaveLength(1);
  expect(commands).toEqual([...new Set(commands)]);
  await check('checklist');
});
