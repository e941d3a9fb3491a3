/** From an empty installation to a protected database without YAML, by a user who double-clicks, reloads and looks away. */
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { inspect, launchBrowser, openPage } from '../../support/browser.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { LONG, Stack } from '../../support/stack.ts';

const SHOP = '/databases/default/shop';
const PASSWORD = 'a password for the snapshots';
const errors: string[] = [];
let stack: Stack;
let browser: Browser;
let page: Page;

const signInLink = async (): Promise<string> =>
  (await stack.server.api.request<{ path: string }>('POST', '/api/v1/sign-in-links')).path;

beforeAll(async () => {
  stack = await Stack.start({ env: await resticEnvironment() });
  browser = await launchBrowser();
  page = await openPage(browser, stack.server.url, errors);
  await page.goto(await signInLink());
  await sees('No databases yet');
});
afterEach(() =>
  expect(errors.splice(0).filter((error) => !/status of 4(04|09|12|22)|ERR_FAILED/.test(error))).toEqual([]),
);
afterAll(() => Promise.all([browser?.close(), stack?.stop()]));

const button = (name: string, within: Page | Locator = page): Locator =>
  within.getByRole('button', { name, exact: true });
const link = (name: string): Locator => page.getByRole('link', { name, exact: true }).first();
const field = (label: string): Locator => page.getByLabel(new RegExp(`^${label}( \\*)?$`));
const dialog = (): Locator => page.getByRole('dialog');
const row = (text: string): Locator => page.getByRole('row').filter({ hasText: text });
const sees = (text: string | RegExp, within: Page | Locator = page): Promise<void> =>
  within.getByText(text).first().waitFor();
const patchShop = (body: object): Promise<unknown> =>
  stack.run('patch', 'mongodb', 'shop', '-p', JSON.stringify(body));

async function expectRefusalAt(label: string, text: string): Promise<void> {
  await sees(text, dialog());
  expect(await field(label).getAttribute('aria-invalid')).toBe('true');
  expect(await dialog().textContent()).not.toMatch(/spec\.|metadata\./);
}

/** Double-clicks a control, and waits for the result. */
async function clickTwice(control: Locator, result: () => Promise<unknown>): Promise<void> {
  await control.dblclick();
  await result();
}
const closed = (): Promise<void> => dialog().waitFor({ state: 'detached' });

test('a storage is added and corrected before any database exists, and its form survives a reload', async () => {
  const directory = path.join(stack.dir, 'backups');
  mkdirSync(directory);
  await link('Storages').click();
  await button('Add storage').dblclick();
  await field('Name').fill('main');
  await field('Type').selectOption('Filesystem');
  await field('Directory').fill('backups');
  await field('Password for snapshots').fill(`${PASSWORD} `);
  await page.keyboard.press('Enter');
  await expectRefusalAt('Password for snapshots', 'begins or ends with white space');
  expect(await page.evaluate('JSON.stringify(sessionStorage)')).not.toContain(PASSWORD);

  await page.reload();
  await button('Add storage').click();
  await expect.poll(() => field('Directory').inputValue()).toBe('backups');
  await field('Password for snapshots').fill(PASSWORD);
  await page.keyboard.press('Enter');
  await expectRefusalAt('Directory', 'Must be an absolute path');
  expect(await inspect(page, 'storage-form')).toEqual([]);
  await field('Directory').fill(`${directory}-typo`);
  await clickTwice(button('Create storage'), closed);

  await button('Edit', row('main')).click();
  await field('Directory').fill(directory);
  await field('Password for snapshots').fill(`${PASSWORD}, corrected`);
  await button('Save storage').dblclick();
  await closed();
  expect(await stack.object('backupstorages', 'main')).toMatchObject({
    metadata: { generation: 2 },
    spec: { path: directory, encryption: {} },
  });
});

test('a new database keeps its input, and its creation is complete although nobody watched it', {
  timeout: LONG,
}, async () => {
  await page.goto('/new');
  await field('Name').fill('shop');
  await field('Version').fill(MONGODB);
  await field('Members').fill('1');
  await field('Memory').fill('1Gi');
  await field('Volume size').fill('10');
  await sees('the minimum is 256Mi');
  await sees('Correct the marked fields');
  await field('Volume size').fill('1Gi');
  await link('Hosts').click();
  await page.goBack();
  await page.reload();
  expect(await field('Name').inputValue()).toBe('shop');
  await field('Backup storage').selectOption('main');
  await field('Allow downtime').check();
  await clickTwice(button('Create database'), () => sees('Create shop'));
  await link('Hosts').click();
  await stack.untilReady('shop');
  await patchShop({ spec: { backup: { recoveryWindow: '15d' } } });
  await page.goto(`${SHOP}/activity`);
  await sees(/^Complete$/);
});

test('similar usernames do not collide, and refusals are at their fields', async () => {
  const add = async (username: string, database: string): Promise<void> => {
    await button('Add user').click();
    await field('Username').fill(username);
    await field('On database').fill(database);
    await page.keyboard.press('Enter');
  };
  await link('Connect').click();
  await add('order_svc', 'shop ');
  await expectRefusalAt('On database', 'Must be the name of a database');
  await field('On database').fill('shop');
  await clickTwice(button('Create user'), closed);
  await add('order-svc', 'shop');
  await closed();
  await add('order-svc', 'shop');
  await expectRefusalAt('Username', 'This user exists already');
  await page.keyboard.press('Escape');
  for (const username of ['order_svc', 'order-svc']) await sees(/^Ready$/, row(username));
});

test('a backup gets a name and an expiry, and is taken once although its answer was lost', {
  timeout: LONG,
}, async () => {
  await link('Backups').click();
  await button('Back up now').click();
  await field('Name').fill('before-launch');
  await field('Delete after').fill('soon');
  await page.keyboard.press('Enter');
  await expectRefusalAt('Delete after', 'duration');
  await field('Delete after').fill('30d');
  await page.route('**/default/backups', (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await button('Start backup').click();
  await sees('did not respond');
  await clickTwice(button('Start backup'), closed);
  await sees('Succeeded', row('before-launch'));
  expect((await stack.object('backups', 'before-launch'))?.spec).toMatchObject({
    type: 'snapshot',
    expireAfter: '30d',
  });
});

test('a pause is complete at once, and credentials say that they wait for its end', {
  timeout: LONG,
}, async () => {
  await page.goto(`${SHOP}/configuration`);
  await field('Pause reconciliation').check();
  await button('Apply plan').dblclick();
  await sees('Reconciliation was paused.');
  await link('Connect').click();
  await button('Reset password', row('order_svc')).click();
  await field('Type order_svc to confirm').fill('order_svc');
  await clickTwice(button('Reset password', dialog()), closed);
  await clickTwice(button('Show credentials', row('order_svc')), () =>
    sees('may not work yet: waiting, because the database is paused', dialog()),
  );
  await page.keyboard.press('Escape');
});

test("the checklist's fix opens a plan, which follows the state", async () => {
  await page.goto('/production');
  const finding = page.locator('.remedies > li').filter({ hasText: 'one command can delete it' });
  await button('Review the change…', finding).click();
  await sees('reconciliation is paused', dialog());
  await patchShop({ spec: { paused: false } });
  await dialog().getByText('reconciliation is paused').waitFor({ state: 'detached' });
  await clickTwice(button('Apply plan'), () => finding.waitFor({ state: 'detached' }));
  expect((await stack.object('mongodb', 'shop'))?.spec).toMatchObject({ deletionProtection: true });
  await page.goto('/databases/default/shop/activity');
  await sees(/^Complete$/);
});

test('a plan that could be applied follows the state too', async () => {
  await button('Actions ▾').click();
  await page.getByRole('menuitem', { name: 'Rolling restart' }).click();
  await sees('Nothing has changed yet', dialog());
  await patchShop({ spec: { paused: true } });
  await sees('reconciliation is paused', dialog());
  await patchShop({ spec: { paused: false } });
  await dialog().getByText('reconciliation is paused').waitFor({ state: 'detached' });
  await page.keyboard.press('Escape');
});

test('a period of the log shows its newest lines, and leads to the earlier ones', {
  timeout: LONG,
}, async () => {
  await new Database(stack, 'shop', {}).withClient(async (client) => {
    const shop = client.db('shop');
    await shop.command({ profile: 0, slowms: -1 });
    for (let n = 0; n < 2000; n++) await shop.collection(`n${n}n`).findOne();
    await shop.command({ profile: 0, slowms: 100 });
  }, 'databaseAdmin');
  await page.goto(`${SHOP}/logs`);
  await field('Period').selectOption('Last 15 minutes');
  await button('Earlier lines').waitFor();
  const log = page.getByRole('log');
  await sees('n1999n', log);
  expect(await log.getByText('n0n').count()).toBe(0);
  await expect
    .poll(
      async () => {
        if (await button('Earlier lines').isVisible()) await button('Earlier lines').click();
        await log.waitFor();
        return log.getByText('n0n').count();
      },
      { timeout: 60_000 },
    )
    .toBe(1);
});

test('the overview shows the time that a majority write takes', async () => {
  await page.goto(SHOP);
  await new Database(stack, 'shop', {}).withClient(async (client) => {
    const shown = async (): Promise<string | null> => {
      await client
        .db('shop')
        .collection('items')
        .insertOne({}, { writeConcern: { w: 'majority' } });
      return page.locator('.stat', { hasText: 'Majority write' }).textContent();
    };
    await expect.poll(shown, { timeout: 60_000, interval: 500 }).toMatch(/\d m?s$/);
  }, 'databaseAdmin');
  expect(await inspect(page, 'write-latency')).toEqual([]);
});

test('the backups show the predicted restore time and the monthly bytes', { timeout: LONG }, async () => {
  await page.goto(`${SHOP}/backups`);
  const predictions = page.getByRole('region', { name: 'Predictions' });
  await sees(/^Restore to now: \d/, predictions);
  await predictions.getByText(/not known yet/).waitFor({ timeout: stack.patience });
  expect(await inspect(page, 'predictions')).toEqual([]);
});

test('a drag across the refresh of a chart zooms once', async () => {
  await page.goto(`${SHOP}/metrics`);
  const plot = page.locator('.u-over').first();
  await plot.hover({ position: { x: 50, y: 50 } });
  const { x, y } = (await plot.boundingBox())!;
  await page.mouse.down();
  await page.mouse.move(x + 100, y + 50, { steps: 3 });
  await page.waitForResponse(/metric-history/);
  await page.mouse.move(x + 200, y + 50, { steps: 3 });
  await page.mouse.up();
  await page.waitForURL(/since=/);
  await link('Hosts').click();
  await page.getByRole('heading', { name: 'Hosts and maintenance' }).click();
  expect(page.url()).toMatch(/\/hosts$/);
});

test('a script that fails to load affects only its page', async () => {
  await page.goto('/');
  await sees('shop');
  await page.route('**/*.js', (route) => route.abort());
  await link('Migrate a database').click();
  await sees('This page could not be shown');
  await page.unrouteAll();
  await link('Hosts').click();
  await sees('Hosts and maintenance');
  errors.push(...errors.splice(0).filter((error) => !error.includes('dynamically imported module')));
});

test("the audit log of a database has its objects' changes", async () => {
  await page.goto('/audit');
  await field('Target').fill('MongoDB/shop');
  await page.keyboard.press('Enter');
  await row('BackupStorage/').first().waitFor({ state: 'detached' });
  for (const action of ['createBackup', 'resetPassword']) await sees('of MongoDB/shop', row(action));
});

test('without a clipboard, as on a page without HTTPS, Copy selects the text', async () => {
  await page.goto(`${SHOP}/connect`);
  await page.evaluate('delete Navigator.prototype.clipboard');
  await button('Copy').first().click();
  await button('Press Ctrl+C').waitFor();
  await expect.poll(() => page.evaluate('String(getSelection())')).toMatch(/^mongodb:/);
});

test("a draft outlasts its user's session, but the next user does not see it", async () => {
  await page.goto(`${SHOP}/configuration`);
  await field('Memory').fill('3Gi');
  const body = { name: 'colleague', role: 'operator' };
  const { token } = await stack.server.api.request<{ token: string }>('POST', '/api/v1/tokens', { body });
  const signInAgain = async (): Promise<string> => {
    await page.context().clearCookies();
    await field('API token').fill(token);
    await button('Sign in').click();
    return field('Memory').inputValue();
  };
  expect(await signInAgain()).toBe('1Gi');
  await field('Memory').fill('4Gi');
  expect(await signInAgain()).toBe('4Gi');
  errors.push(...errors.splice(0).filter((error) => !error.includes('status of 401')));
});
