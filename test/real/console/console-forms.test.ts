// @module-tag real-periods
/** The console's dialogs with a replica set on one host, as in the demo. */
import { randomBytes } from 'node:crypto';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { HOUR } from '../../../src/base/units.ts';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { inspect, launchBrowser, openPage } from '../../support/browser.ts';
import { Database } from '../../support/database.ts';
import { PATIENCE, Stack } from '../../support/stack.ts';

const errors: string[] = [];
let stack: Stack;
let browser: Browser;
let page: Page;
let orders: Database;

beforeAll(async () => {
  stack = await Stack.start({ env: { AWS_EC2_METADATA_DISABLED: 'true' } });
  orders = new Database(stack, 'orders', { type: 'ReplicaSet', members: 3 });
  await orders.apply({});
  browser = await launchBrowser();
  page = await openPage(browser, stack.server.url, errors);
  await page.goto((await stack.server.api.request<{ path: string }>('POST', '/api/v1/sign-in-links')).path);
  await sees('orders');
  await stack.untilPhase('orders', 'Ready');
});
afterEach(() => expect(errors.splice(0).filter((error) => !/status of 4(03|12|22)/.test(error))).toEqual([]));
afterAll(() => Promise.all([browser?.close(), stack?.stop()]));

const button = (name: string): Locator => page.getByRole('button', { name, exact: true });
const sees = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();

test("a member's menu makes it the primary", async () => {
  await page.getByRole('link', { name: 'orders' }).first().click();
  const { name } = await orders.member({ state: 'SECONDARY' });
  await button(`Actions for ${name}`).click();
  await page.getByRole('menuitem', { name: `Make ${name} primary` }).click();
  await sees('take over as primary');
  expect(await inspect(page, 'switchover')).toEqual([]);
  await page.getByRole('dialog').getByRole('button', { name: 'Apply plan' }).click();
  await orders.member({ name, state: 'PRIMARY' });
  await sees(/^Complete$/);
});

test('a compaction shows the unused space in its plan, and then its result', async () => {
  await orders.commandOnEach({ setParameter: 1, minSnapshotHistoryWindowInSeconds: 3 });
  await orders.withClient(async (client) => {
    const events = client.db('shop').collection('events');
    const documents = Array.from({ length: 2_000 }, () => ({ data: randomBytes(5_000) }));
    await events.insertMany(documents, { writeConcern: { w: 3 } });
    await orders.commandOnEach({ fsync: 1 });
    await events.deleteMany();
  }, 'databaseAdmin');
  await button('Actions ▾').click();
  await page.getByRole('menuitem', { name: 'Compact…' }).click();
  await sees(/shop\.events [\d.]+ MiB of [\d.]+ MiB/);
  expect(await inspect(page, 'compact')).toEqual([]);
  await page.getByRole('dialog').getByRole('button', { name: 'Apply plan' }).click();
  await sees(/returned .* of shop\.events/);
});

test('a host that runs a whole replica set gets the answer No, and no form', async () => {
  await page.goto('/hosts');
  await button('Can I take it down?').click();
  await sees(/^No$/);
  await sees('--mode force');
  expect(await button('Lock the host').count()).toBe(0);
});

test('an extended lock shows its exact deadline', async () => {
  const tasks = '/api/v1/maintenance/tasks';
  const host = (await stack.status('orders')).members![0]!.hostName;
  await stack.server.api.request('POST', tasks, {
    body: { name: 'disk', hosts: [host], mode: 'force', reason: 'disk', duration: '15m' },
  });
  await page.keyboard.press('Escape');
  await button('Extend').click();
  await page.getByLabel('Duration from now').selectOption('4h');
  await page.getByRole('dialog').getByRole('button', { name: 'Extend' }).click();
  const hoursLeft = async (): Promise<number> =>
    (Date.parse((await page.getByText(/^until .* UTC$/).textContent())!.slice('until '.length)) -
      Date.now()) /
    HOUR;
  await expect.poll(hoursLeft, { timeout: PATIENCE }).toBeCloseTo(4, 0);
  await stack.server.api.request('DELETE', `${tasks}/disk`);
});

test('a storage is removed, unless another has taken its name since the dialog opened', async () => {
  const storage = {
    apiVersion: 'belay.dev/v1',
    kind: 'BackupStorage',
    metadata: { name: 'local' },
    spec: { type: 'Filesystem', path: stack.dir },
  };
  await stack.apply(storage);
  await page.goto('/databases/default/orders/backups');
  await button('Remove').click();
  await stack.server.api.request('DELETE', objectPath('backupstorages', 'default', 'local'));
  await stack.apply(storage);
  await button('Remove storage').click();
  await sees('nothing was deleted');
  await page.reload();
  await button('Remove').click();
  await button('Remove storage').click();
  await sees('No backup storage yet');
  expect(await stack.object('backupstorages', 'local')).toBeNull();
});

test('a secret access key without its ID is refused', async () => {
  await button('Add storage').click();
  await page.getByLabel('Name').fill('half');
  await page.getByLabel('Bucket').fill('backups');
  await page.getByLabel('Endpoint URL').fill(stack.server.url);
  await page.getByLabel('Secret access key').fill('secret');
  await button('Create storage').click();
  await sees('Enter both');
  expect(await stack.object('backupstorages', 'half')).toBeNull();
});

test('an operator of one namespace is offered only S3 with keys', async () => {
  const body = { name: 'team', role: 'operator', namespaces: ['default'] };
  const { token } = await stack.server.api.request<{ token: string }>('POST', '/api/v1/tokens', { body });
  await page.close();
  page = await openPage(browser, stack.server.url, errors);
  await page.goto('/databases/default/orders/backups');
  await page.getByLabel('API token').fill(token);
  await button('Sign in').click();
  await button('Add storage').click();
  expect(await page.getByLabel('Access key ID').getAttribute('required')).toBe('');
  expect(await page.getByRole('option').allTextContents()).toEqual(['S3']);
});

test('a forbidden page is denied once, and not at every poll', async () => {
  await page.goto('/databases/bank/ledger');
  await sees('no role in namespace bank');
  for (let polls = 0; polls < 2; polls++) await page.waitForResponse('**/session');
  const { items } = await stack.server.api.request<{ items: unknown[] }>(
    'GET',
    '/api/v1/audit?type=denial&namespace=bank',
  );
  expect(items).toHaveLength(1);
});
