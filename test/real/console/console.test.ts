/** The web console in Chromium, on real mongod and an OIDC provider. The tests build on each other. */
import { once } from 'node:events';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { MANAGER_ANNOTATION } from '../../../src/mongodb/effects/core/names.ts';
import { inspect, launchBrowser, openPage } from '../../support/browser.ts';
import { Database, type Fields } from '../../support/database.ts';
import { freePort } from '../../support/engine/freePort.ts';
import { processesOn, startHost } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { startOidcProvider } from '../../support/oidc.ts';
import { kill, PATIENCE, Stack } from '../../support/stack.ts';

const MARKUP = '<img id=injected src=x>';
const errors: string[] = [];
let oidc: Awaited<ReturnType<typeof startOidcProvider>>;
let stack: Stack;
let browser: Browser;
let page: Page;
let orders: Database;

beforeAll(async () => {
  const ports = { api: await freePort(), agents: 0 };
  oidc = await startOidcProvider(`http://127.0.0.1:${ports.api}`, { alice: ['readers'] });
  const args = [...oidc.flags, '--oidc-group', 'readers=viewer:default'];
  stack = await Stack.start({
    agents: [],
    env: oidc.env,
    server: { ports, args },
  });
  browser = await launchBrowser();
  page = await openPage(browser, stack.server.url, errors);
  await Promise.all([page.goto('/'), ...['db1', 'db2', 'db3'].map((host) => startHost(stack, host))]);
  orders = new Database(stack, 'orders', {});
});
afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') console.error(await page.locator('body').ariaSnapshot());
  expect(errors.splice(0)).toEqual([]);
});
afterAll(() => Promise.all([browser?.close(), stack?.stop(), oidc?.close()]));

const button = (name: string, within: Page | Locator = page): Locator =>
  within.getByRole('button', { name, exact: true });
const link = (name: string): Locator => page.getByRole('link', { name, exact: true });
const region = (name: string): Locator => page.getByRole('region', { name, exact: true });
const row = (hasText: string): Locator => page.getByRole('row').filter({ hasText });
const sees = (text: string | RegExp, within: Page | Locator = page): Promise<void> =>
  within.getByText(text).first().waitFor({ timeout: PATIENCE });

async function check(name: string): Promise<void> {
  errors.push(...(await inspect(page, name)));
  expect(await page.locator('#injected').count()).toBe(0);
}

/** Chromium logs every refused request, also those that a test provokes. */
const ignoreErrors = (expected: RegExp): unknown =>
  errors.push(...errors.splice(0).filter((error) => !expected.test(error)));

async function act(name: string): Promise<void> {
  await button('Actions ▾').click();
  await page.getByRole('menuitem', { name }).click();
}

async function editYaml(spec: Fields): Promise<void> {
  const { name } = orders;
  const stored = (await stack.object('mongodb', name))!;
  await link('Configuration').click();
  await page.getByText('YAML', { exact: true }).click();
  await page.getByLabel('YAML document').press('Control+a');
  await page.keyboard.insertText(
    stringify({
      apiVersion: 'belay.dev/v1',
      kind: 'MongoDB',
      metadata: { name },
      spec: { ...stored.spec, ...spec },
    }),
  );
}

test('a one-time link signs in, and leaves no credential for scripts', async () => {
  await sees('Sign in to Belay');
  await check('sign-in');
  await page.goto((await stack.server.api.request<{ path: string }>('POST', '/api/v1/sign-in-links')).path);
  await sees('No databases yet');
  expect(await page.evaluate('location.hash + document.cookie')).toBe('');
  await check('empty');
  await page.evaluate(
    'document.body.append(Object.assign(document.createElement("script"), { text: "ran = true" }))',
  );
  expect(await page.evaluate('typeof ran')).toBe('undefined');
  await expect.poll(() => errors.join()).toContain('Content Security Policy');
  ignoreErrors(/inline script/);
});

test('the form creates a replica set and a user who can connect', async () => {
  await link('New database').click();
  await page.getByLabel('Version').fill(MONGODB);
  await page.getByLabel('Name', { exact: true }).fill('orders');
  await sees('Provision', region('Plan'));
  await check('new');
  expect(await stack.object('mongodb', 'orders')).toBeNull();
  await button('Create database').click();
  await sees(/^Complete$/);
  await link('Connect').click();
  await button('Add user').click();
  await page.getByLabel('Username').fill('app');
  await page.getByLabel('On database').fill('shop');
  await page.keyboard.press('Enter');
  await sees(/^Ready$/, region('Users'));
  await check('connect');
  await button('Show credentials').click();
  await sees((await orders.login('orders-app')).connectionString.replace('/?', '/shop?'));
  await page.keyboard.press('Escape');
  await orders.withClient((client) => client.db('shop').collection('items').insertOne({ n: 1 }));
});

test('a change is checked inline, reviewed again after a concurrent edit, and watched to its end', async () => {
  await editYaml({ members: 4 });
  await sees('spec.members', region('Plan'));
  expect(await page.locator('.cm-lintRange-error').textContent()).toBe('4');
  await check('invalid');
  ignoreErrors(/status of 422.*dryRun=plan/);

  await editYaml({ additionalMongodConfig: { net: { maxIncomingConnections: 5000 } } });
  await sees('2 of 3 voters up, majority 2', region('Plan'));
  await sees(
    /^apply the new configuration to a secondary; net.maxIncomingConnections needs a restart$/,
    region('Plan'),
  );
  await check('plan');
  // The other edit arrives at the last moment, between the console's own check and its write.
  await page.route(`**${objectPath('mongodb', 'default', 'orders')}`, async (route) => {
    if (route.request().method() === 'PUT') {
      const { spec } = (await stack.object('mongodb', 'orders'))!;
      await stack.apply({ ...orders.document(spec), metadata: { name: 'orders', labels: { team: MARKUP } } });
    }
    await route.continue();
  });
  await button('Apply plan').click();
  await sees('was changed since you began editing');
  await page.unrouteAll({ behavior: 'wait' });
  expect((await stack.object('mongodb', 'orders'))?.metadata.generation).toBe(1);
  await button('Merge and review again').click();
  await button('Apply plan').click();
  await page.getByRole('img', { name: 'done' }).first().waitFor();
  await page.reload();
  await sees(`team=${MARKUP}`);
  await check('watch');
  await sees(/^Complete$/);
  ignoreErrors(/status of 412/);
  expect(await page.locator('[data-state=done] strong').getByText('Restart').count()).toBe(3);
  for (const options of await orders.commandOnEach({ getCmdLineOpts: 1 }))
    expect(options['parsed'].net.maxIncomingConnections).toBe(5000);
});

test('hosts get a site, and the overview shows the members by site with the cost of each loss', async () => {
  await link('Hosts').click();
  for (const [host, site] of Object.entries({ db1: 'prague', db2: 'prague', db3: 'vienna' })) {
    await button('Set location', row(host)).click();
    await page.getByLabel('Site').fill(site);
    await button('Save location').click();
    await sees(`site=${site}`, row(host));
  }
  const { name } = await orders.member({ hostName: 'db3' });
  await page.goto('/databases/default/orders');
  const site = (label: string): Locator => region('Sites').getByRole('listitem', { name: label });
  await sees(name, site('vienna'));
  await sees('Writes continue', site('vienna'));
  await sees('Writes stop until you fail over', site('prague'));
  await check('sites');
  for (const host of ['db1', 'db2', 'db3'])
    await stack.run('patch', 'host', host, '-p', '{"spec":{"failureDomains":{"site":null}}}');
});

test('the topology follows a failover', async () => {
  await link('Overview').click();
  const [primary] = await orders.members({ state: 'PRIMARY' });
  const card = region('Topology')
    .getByRole('listitem')
    .filter({ hasText: /PRIMARY/ });
  await sees(primary!.name, card);
  const frozen = processesOn(stack, primary!.hostName!);
  for (const pid of frozen) kill(pid, 'SIGSTOP');
  try {
    await sees(/PRIMARY/, card.filter({ hasNot: page.getByText(primary!.name, { exact: true }) }));
    await sees('one more failure can stop them');
    await sees(`belay restart orders --member ${primary!.name} -n default`, region('What to do'));
    await check('overview');
    await button(`Restart ${primary!.name}…`, region('What to do')).click();
    await sees(`Restart ${primary!.name}`, page.getByRole('dialog'));
    await page.keyboard.press('Escape');
    await link('Metrics').click();
    await sees('Replication lag');
    await check('metrics');
    await link('Databases').click();
    await sees('Degraded', row('orders'));
  } finally {
    for (const pid of frozen) kill(pid, 'SIGCONT');
  }
  await check('fleet');
  // The test hosts share one machine, which the status warns about.
  await sees(/^Ready$/, row('orders'));
  await sees(/^\d+ warnings?$/, row('orders'));
  await sees('3/3', row('orders'));
  await page.keyboard.press('/');
  await page.keyboard.type('absent');
  await link('Clear the filters').click();
});

test('markup in a log line stays text', async () => {
  await page.goto('/databases/default/orders');
  await link('Logs').click();
  await page.getByLabel('Filter').fill('injected');
  await sees('No recent line matches');
  await (await stack.connect('orders', 'orders-app', { appName: MARKUP })).close();
  await sees(MARKUP, page.getByRole('log'));
  await check('logs');
});

test('one host is locked, and a second waits with a reason until the first is released', async () => {
  const [first, second] = (await orders.members({ state: 'SECONDARY' })).map(({ hostName }) => hostName!);
  await link('Hosts').click();
  await button('Can I take it down?', row(first!)).click();
  await sees('Yes, once it is locked');
  await page.getByLabel('Reason').fill(MARKUP);
  await button('Lock the host').click();
  await sees('In maintenance');
  await button('Can I take it down?', row(second!)).click();
  await sees('Not now');
  await check('take-down');
  await page.getByLabel('Reason').fill('firmware');
  await button('Queue the request').click();
  await sees(/Waiting.*orders/, row('firmware'));
  await check('hosts');
  for (const task of [MARKUP, 'firmware']) {
    await button('Release', row(task)).click();
    await button('End task').click();
  }
  await sees('Nothing is locked or waiting');
});

test('a database with the annotation of an Ops Manager project says where to edit it', async () => {
  const stored = (await stack.object('mongodb', 'orders'))!;
  const json = {
    ...stored,
    metadata: { ...stored.metadata, annotations: { [MANAGER_ANNOTATION]: 'project 1' } },
  };
  await page.route(`**${objectPath('mongodb', 'default', 'orders')}`, (route) => route.fulfill({ json }));
  await page.goto('/databases/default/orders/configuration');
  await sees('kubectl edit mongodb orders');
  expect(await page.getByLabel('YAML document').getAttribute('aria-readonly')).toBe('true');
  await check('managed');
  await page.unrouteAll({ behavior: 'wait' });
});

test('an operation is planned and watched, deletion needs the typed name, and both are audited', async () => {
  await Database.create(stack, 'scratch', { type: 'Standalone' });
  await page.goto('/databases/default/scratch');
  await act('Suspend');
  await sees(/^Downtime$/);
  await button('Apply plan').click();
  await sees(/^Complete$/, region('Suspend'));
  await act('Delete');
  await page.getByLabel('to confirm').fill('orders');
  expect(await button('Delete database').isDisabled()).toBe(true);
  await page.getByLabel('to confirm').fill('scratch');
  await button('Delete database').click();
  await stack.untilGone('scratch');
  await stack.server.api.request('POST', '/api/v1/tokens', { body: { name: MARKUP, role: 'viewer' } });
  await link('Audit').click();
  await sees(MARKUP);
  await check('audit');
  await sees(/Suspend/, row('MongoDB/scratch'));
  await sees(/delete/i, row('MongoDB/scratch'));
  await page.getByLabel('Type').selectOption('secret-read');
  await button('Filter').click();
  await row('Suspend').waitFor({ state: 'detached' });
  await sees('secret-read', row('MongoDB/orders'));
  ignoreErrors(/status of 404.*scratch/);
});

test('an OIDC user with a viewer role sees one namespace and no controls', async () => {
  await stack.apply(new Database(stack, 'ledger', { type: 'Standalone', paused: true }).document(), 'bank');
  await link('Databases').click();
  await sees('ledger');
  await button('first admin ▾').click();
  await page.getByRole('menuitem', { name: 'Sign out' }).click();
  await link('Continue with single sign-on').click();
  ignoreErrors(/status of 401/);
  await page.getByLabel('User').fill('alice');
  await button('Sign in').click();
  await sees('orders');
  // The link of the load appears once the agents have answered.
  expect(await page.getByRole('link').filter({ hasNotText: 'ops/s' }).allInnerTexts()).toEqual([
    'Skip to content',
    'Belay',
    'Databases',
    'Incidents',
    'Storages',
    'orders',
  ]);
  await link('orders').click();
  await link('Configuration').click();
  await sees('Read-only');
  expect(await page.getByRole('main').getByRole('button').or(link('Logs')).count()).toBe(0);
});

test('the page reports a lost control plane, and recovers without a reload', async () => {
  await link('Databases').click();
  await sees('orders', row('orders'));
  stack.server.process.kill('SIGKILL');
  await once(stack.server.process, 'exit');
  await sees('Disconnected from the control plane');
  await check('disconnected');
  stack.server = await stack.startServer('server', {
    args: [...oidc.flags, '--oidc-group', 'readers=viewer:default'],
  });
  await page.getByText('Disconnected from').waitFor({ state: 'detached' });
  expect(await link('orders').count()).toBe(1);
  ignoreErrors(/net::ERR_/);
});
