// @module-tag real-periods
/** The console's dialogs with a replica set on one host, as in the demo. */
import { randomBytes } from 'node:crypto';
import { kill } from 'node:process';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { HOUR } from '../../../src/base/units.ts';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { inspect, launchBrowser, openPage } from '../../support/browser.ts';
import { Database } from '../../support/database.ts';
import { LONG, PATIENCE, Stack } from '../../support/stack.ts';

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

test('a change whose reply is lost is reported as applied', async () => {
  await page.goto('/databases/default/orders/configuration');
  await page.getByLabel('Allow downtime').check();
  await page.route(/\/mongodb\/orders$/, async (route) => {
    if (route.request().method() !== 'PUT') return route.continue();
    await route.fetch();
    await route.abort();
  });
  await button('Apply plan').click();
  await sees('orders has your edits');
  await page.unrouteAll();
  expect(errors.splice(0).filter((error) => !/ERR_FAILED|status of 412/.test(error))).toEqual([]);
  await page.getByRole('link', { name: 'See what Belay is doing' }).click();
  await stack.run('patch', 'mongodb', 'orders', '-p', '{"spec":{"maintenance":{"interruption":null}}}');
});

test('a name that is taken is refused at its field', async () => {
  await page.goto('/new');
  await page.getByLabel('Type').selectOption('ShardedCluster');
  await page.getByLabel('Name', { exact: true }).fill('orders');
  await sees('is already in use');
  await sees('Correct the marked fields');
  await button('Discard edits').click();
  expect(errors.splice(0).filter((error) => !/status of 409/.test(error))).toEqual([]);
});

/** No draft has these. */
const SECRET_FIELDS = /^(accessKeyId|url|routingKey)$/;

test.each<[url: string, opener?: string]>([
  ['/databases/default/orders/connect', 'Add user'],
  ['/databases/default/orders/logs'],
  ['/databases/default/orders/activity', 'Silence'],
  ['/storages', 'Add storage'],
  ['/notifications', 'Add destination'],
  ['/tokens', 'New token'],
  ['/audit'],
])('a reload of %s keeps every field', async (url, opener) => {
  const scope = opener === undefined ? page.getByRole('main') : page.getByRole('dialog');
  const controls = scope.locator('select, textarea, input:not([type=password])').filter({ visible: true });
  const values = async (): Promise<readonly string[]> =>
    Promise.all(
      (await controls.all()).map(async (each) =>
        (await each.getAttribute('type')) === 'checkbox' ? String(await each.isChecked()) : each.inputValue(),
      ),
    );
  const open = async (): Promise<void> => {
    if (opener !== undefined) await button(opener).first().click();
    await controls.first().waitFor();
  };
  await page.goto(url);
  await open();
  if (opener === 'Add user') await button('Add role').click();
  // A choice can add controls after itself.
  for (let index = 0; index < (await controls.count()); index++) {
    const control = controls.nth(index);
    const [type, label] = [await control.getAttribute('type'), await control.getAttribute('name')];
    const choices = await control.locator('option').count();
    if (choices > 0) await control.selectOption({ index: choices - 1 });
    else if (type === 'checkbox') await control.click();
    else if (type === 'datetime-local') await control.fill('2026-01-02T03:04');
    else if (!SECRET_FIELDS.test(label ?? '')) await control.fill(`${index + 1}`);
  }
  if (url === '/audit') await button('Filter').click();
  const before = await values();
  await page.reload();
  await open();
  await expect.poll(values, { timeout: 10_000 }).toEqual(before);
  await page.keyboard.press('Escape');
});

test("the audit log's target can be a name alone", async () => {
  await page.goto('/audit?target=orders');
  await sees('MongoDB/orders');
});

test(
  'with both secondaries frozen, the remedy can be applied, and the outage counts from the freeze',
  async () => {
    const { members = [] } = await stack.status('orders');
    const pids = members.filter(({ state }) => state === 'SECONDARY').map((member) => orders.pidOf(member)!);
    await page.goto('/databases/default/orders');
    const frozenAt = Date.now();
    for (const pid of pids) kill(pid, 'SIGSTOP');
    try {
      await page
        .getByRole('button', { name: /^Restart orders-\d…$/ })
        .first()
        .click({ timeout: PATIENCE });
      await sees('Nothing has changed yet');
      expect(await page.getByRole('dialog').textContent()).not.toMatch(/Blocked|Apply it anyway/);
      await page.keyboard.press('Escape');
      await page.getByRole('region', { name: 'Incidents of the last week' }).waitFor({ timeout: PATIENCE });
    } finally {
      for (const pid of pids) kill(pid, 'SIGCONT');
    }
    await orders.withClient(
      (client) =>
        client
          .db('shop')
          .collection('marks')
          .insertOne({}, { writeConcern: { w: 'majority' } }),
      'databaseAdmin',
    );
    const outage = Date.now() - frozenAt;
    await stack.untilPhase('orders', 'Ready');
    const recorded = async (): Promise<number> =>
      JSON.parse(await stack.run('incidents', 'orders', '-o', 'json'))[0].millisWithoutWrites;
    await expect
      .poll(async () => Math.abs((await recorded()) - outage), { timeout: 30_000 })
      .toBeLessThan(5000);
    expect(await stack.run('events', 'mongodb', 'orders')).not.toContain(
      'the primary of orders did not answer',
    );
  },
  LONG,
);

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
