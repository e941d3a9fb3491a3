/**
 * Every control that changes something, used twice in a row with a mouse, and each kind of control also with only a keyboard.
 * The last test compares the requests and forms with the console's source, so a new control fails until it is added here.
 */
import path from 'node:path';
import type { Browser, Locator, Page, Request } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { CONSOLE_ROUTES } from '../../../src/api/consolePages.ts';
import { HOUR } from '../../../src/base/units.ts';
import { EMPTY_CATALOG } from '../../../src/model/mongodb/buildCatalog.ts';
import { ACTIONS } from '../../../src/model/remedies/actions.ts';
import { systemClock } from '../../../src/server/core/clock.ts';
import { openStore } from '../../../src/store/open.ts';
import { startWithoutPbm } from '../../support/archive.ts';
import { documentOf } from '../../support/backups.ts';
import { inspectWidths, launchBrowser, openDatabase } from '../../support/browser.ts';
import { inlineCatalog } from '../../support/catalog.ts';
import { changingRoutes, submitLabels } from '../../support/consoleSource.ts';
import { type ConsoleUser, keyboardUser, mouseUser } from '../../support/consoleUsers.ts';
import type { Database } from '../../support/database.ts';
import { searchableDatabase } from '../../support/mistakes.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { type Receiver, startReceiver } from '../../support/receiver.ts';
import { insert, ONE_MEMBER } from '../../support/restores.ts';
import { startEndlessQuery } from '../../support/slowQueries.ts';
import { LONG, type Stack, terminate } from '../../support/stack.ts';
import { incident, OPEN } from '../../support/store/incident-suite.ts';

vi.setConfig({ testTimeout: LONG });

const SHOP = '/databases/default/shop';
const MEANS = ['mouse', 'keyboard'] as const;
const PASSWORD = 'a password for the snapshots';
/** These POST requests change nothing, or are repeated without a click. */
const POLLED = /dryRun|maintenance\/explain|restore-targets|\/refresh$/;

const errors: string[] = [];
/** The changing requests since the last press, and all of them. */
let writes: Request[] = [];
const sent = new Set<string>();
const pressed = new Set<string>();
let stack: Stack;
let receiver: Receiver;
let browser: Browser;
let page: Page;
let shop: Database;
let user: ConsoleUser;

const routeOf = (request: Request): string =>
  `${request.method()} ${new URL(request.url()).pathname.replace('/api/v1/', '')}`;

beforeAll(async () => {
  const affected = [{ from: MONGODB.replace(/\d+(-\d+)?$/, '0') }];
  const advisories = MEANS.map((id) => ({
    id,
    summary: 'A fault',
    kind: 'noLogin' as const,
    affected,
    source: 'this test',
  }));
  [stack, receiver, browser] = await Promise.all([
    startWithoutPbm(['local'], { BELAY_CATALOG: inlineCatalog({ ...EMPTY_CATALOG, advisories }) }),
    startReceiver(),
    launchBrowser(),
  ]);
  shop = await searchableDatabase(stack, ONE_MEMBER);
  page = await openDatabase(browser, stack.server, 'shop', errors);
  page.on('request', (request) => {
    if (request.method() === 'GET' || POLLED.test(request.url())) return;
    writes.push(request);
    sent.add(routeOf(request));
  });
  // A write that lost to a status update is sent again.
  page.on('response', (response) => {
    if (response.status() === 412) writes = writes.filter((each) => each !== response.request());
  });
}, LONG);
afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') console.error(await page.locator('body').ariaSnapshot());
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  expect(errors.splice(0).filter((error) => !/status of 4(01|04|09|12|22)/.test(error))).toEqual([]);
});
afterAll(() => Promise.all([browser?.close(), stack?.stop(), receiver?.close()]));

const button = (name: string, within: Page | Locator = page): Locator =>
  within.getByRole('button', { name, exact: true });
const field = (label: string): Locator => page.getByLabel(new RegExp(`^${label}( \\*)?$`));
const dialog = (): Locator => page.getByRole('dialog');
const row = (text: string | RegExp): Locator => page.getByRole('row').filter({ hasText: text }).first();
const inMenu = (name: string): readonly Locator[] => [
  button('Actions ▾'),
  page.getByRole('menuitem', { name }),
];
const sees = (text: string | RegExp, within: Page | Locator = page): Promise<void> =>
  within.getByText(text).first().waitFor({ timeout: stack.patience });
const gone = (control: Locator): Promise<void> => control.waitFor({ state: 'detached' });
const closed = (): Promise<void> => gone(dialog());
const complete = (): Promise<void> => sees(/^Complete$/);
const pause = (paused: boolean): Promise<string> =>
  stack.run('patch', 'mongodb', 'shop', '-p', JSON.stringify({ spec: { paused } }));

/** Presses a control twice, and once more after `result`. No request may be sent twice, and the result must stay. */
async function twice(control: Locator, result: () => Promise<unknown>): Promise<void> {
  await control.waitFor();
  const label = String(await control.textContent());
  writes = [];
  await user.pressTwice(control);
  await result();
  await user.pressLate();
  await result();
  const routes = writes.map(routeOf);
  expect(routes, label).not.toEqual([]);
  expect(routes, label).toEqual([...new Set(routes)]);
  pressed.add(label);
}

async function enter(values: Readonly<Record<string, string>>): Promise<void> {
  for (const [label, text] of Object.entries(values)) await user.enter(field(label), text);
}

async function send(
  opener: Locator | readonly Locator[],
  submit: string,
  values: Readonly<Record<string, string>> = {},
  result = closed,
): Promise<void> {
  await user.open(...[opener].flat());
  await enter(values);
  await twice(button(submit, dialog()), result);
}

const confirming = (name: string): Record<string, string> => ({ [`Type ${name} to confirm`]: name });

/** Adds remedies to the status that the page reads, because each would need a fault of its own. Their requests are real. */
async function offer(...remedies: readonly object[]): Promise<void> {
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  await page.route('**/api/v1/namespaces/default/mongodb/shop', async (route) => {
    if (route.request().method() !== 'GET') return route.continue();
    const database = await (await route.fetch()).json();
    const status = { ...database.status, problems: [], remedies };
    await route.fulfill({ json: { ...database, status } });
  });
  await page.goto(SHOP);
}

const userOf = (means: (typeof MEANS)[number]): ConsoleUser =>
  means === 'mouse' ? mouseUser(page) : keyboardUser(page, errors);

describe.each(MEANS)('with a %s', (name) => {
  beforeAll(() => {
    user = userOf(name);
  });

  test('storages', async () => {
    await page.goto('/storages');
    const directory = path.join(stack.dir, name);
    await send(button('Add storage'), 'Create storage', {
      Name: name,
      Type: 'Filesystem',
      Directory: `${directory}-typo`,
    });
    await send(button('Edit', row(name)), 'Save storage', { Directory: directory });
    await send(button('Enable snapshots', row(name)), 'Set password', { 'Password for snapshots': PASSWORD });
    const patch = JSON.stringify({ metadata: { labels: { site: 'prague' } } });
    await offer(
      { action: 'ApproveStorage', storage: name, description: 'approve it' },
      { action: 'EditSpec', storage: name, patch, description: 'label it' },
    );
    await send(button(`Approve ${name}…`), 'Confirm');
    await send(button(`Change storage ${name}…`), 'Confirm');
    expect((await stack.object('backupstorages', name))?.metadata.labels).toEqual({ site: 'prague' });
    await page.goto('/storages');
    await send(button('Remove', row(name)), 'Remove storage');
  });

  test('incidents and notifications', async () => {
    const { uid } = (await stack.object('mongodb', 'shop'))!.metadata;
    const store = await openStore(path.join(stack.dir, 'server', 'belay.db'), { clock: systemClock });
    await store.commit({
      incidents: [
        incident(name, Date.now() - HOUR, { ...OPEN, namespace: 'default', database: 'shop', uid }),
      ],
    });
    await store.close();
    await page.goto(`/incidents/default/${name}`);
    await send(button('Acknowledge'), 'Acknowledge', { Note: 'seen' });
    await page.goto(`${SHOP}/activity`);
    await send(button('Silence'), 'Silence');
    await twice(button('End silence'), () => gone(button('End silence')));
    await page.goto('/notifications');
    await send(button('Add destination'), 'Save destination', { Name: name, 'Webhook URL': receiver.url });
    await twice(button('Send a test'), () => sees('was delivered'));
    await send(button('Remove'), 'Remove destination');
  });

  test('tokens and sessions', async () => {
    await page.goto('/tokens');
    await send(button('New token'), 'Create token', { Name: name }, () => sees('it will not be shown again'));
    await page.keyboard.press('Escape');
    await send(button('Revoke', row(name)), 'Revoke token');
    await user.press(page.getByRole('banner').getByRole('button'));
    await twice(page.getByRole('menuitem', { name: 'Sign out' }), () => sees('Sign in to Belay'));
    await enter({ 'API token': stack.server.token });
    await twice(button('Sign in'), () => sees('Those that need attention come first'));
  });
});

describe.each(MEANS.slice(0, process.env['BELAY_ALL_KEYBOARD'] ? 2 : 1))('with a %s', (name) => {
  beforeAll(() => {
    user = userOf(name);
  });

  test('users and their operations', async () => {
    await page.goto(`${SHOP}/connect`);
    await send(button('Add user'), 'Create user', { Username: name, 'On database': 'shop' });
    await sees(/^Ready$/, row(name));
    await twice(button('Show credentials', row(name)), () => sees('This read is recorded', dialog()));
    await page.keyboard.press('Escape');
    await send(button('Edit roles', row(name)), 'Save roles', { 'On database': 'crm' });
    await send(button('Reset password', row(name)), 'Reset password', confirming(name));
    await send(button('Lock out', row(name)), 'Lock out', {}, () => button('Done', dialog()).waitFor());
    await page.keyboard.press('Escape');
    await send(button('Delete', row(name)), 'Delete user', confirming(name));
    await shop.withClient(async (client) => {
      const { ended } = await startEndlessQuery(client);
      await page.goto(`${SHOP}/queries`);
      await send(button('Kill'), 'Kill operation');
      expect(await ended).toBe('Interrupted');
    });
  });

  test('backups, drills and rehearsals', async () => {
    await page.goto(`${SHOP}/backups`);
    await send(button('Back up now'), 'Start backup', { Name: name });
    await sees('Succeeded', row(name));
    await twice(button('Run a drill'), () => button('Cancel', row('Restore drill')).waitFor());
    await twice(button('Cancel', row('Restore drill')), () => gone(row('Restore drill')));
    await send(button('Delete', row(name)), 'Delete backup', confirming(name));
    await page.goto(`${SHOP}/rehearsals`);
    await send(button('Rehearse a change'), 'Start rehearsal', {
      Change: 'Create an index',
      Collection: 'shop.jobs',
      Key: '{owner: 1}',
      'Sample for': '30m',
    });
    await twice(button('Cancel'), () => sees('cancelled on request'));
    await send(button('Delete'), 'Delete rehearsal');
  });

  test('a restore and its undo', async () => {
    const collection = `shop.${name}`;
    await insert(shop, collection, [1]);
    await stack.run('backup', 'create', 'shop', '--name', `${name}-1`);
    await insert(shop, collection, [2]);
    const count = (): Promise<number> =>
      shop.withClient((client) => client.db('shop').collection(name).countDocuments());
    await page.goto(`${SHOP}/restore?backup=${name}-1&what=collection&replaces=true`);
    await enter({ Collection: collection });
    await send(button('Review the plan…'), 'Apply plan', confirming('shop'), complete);
    expect(await count()).toBe(1);
    await page.goto(`${SHOP}/backups`);
    await send(button('Undo…').first(), 'Apply plan', confirming('shop'), complete);
    expect(await count()).toBe(2);
  });

  test('changes, and the cancellation of waiting work', async () => {
    await page.goto(`${SHOP}/configuration`);
    await enter({ 'Recovery window': name === 'mouse' ? '15d' : '16d' });
    await twice(button('Apply plan'), complete);
    await page.goto(`${SHOP}/advisories`);
    await send(button('Accept…', row(name)), 'Accept');

    await pause(true);
    await page.goto(SHOP);
    await user.open(...inMenu('Rotate system passwords'));
    await sees('Nothing has changed yet', dialog());
    await page.keyboard.press('Escape');
    await stack.operate({ type: 'Restart' }, 'shop');
    await page.goto(`${SHOP}/activity`);
    await twice(button('Cancel', row('Restart')), () => gone(button('Cancel')));
    const job = { mongodbResourceRef: { name: 'shop' } };
    await stack.apply(documentOf('Backup', `${name}-2`, { ...job, type: 'snapshot' }));
    await page.goto(`${SHOP}/backups`);
    await twice(button('Cancel', row(`${name}-2`)), () => gone(button('Cancel')));
    await stack.apply(documentOf('Restore', `${name}-3`, { ...job, backup: `${name}-1` }));
    await twice(button('Cancel', row(`${name}-3`)), () => gone(button('Cancel')));
    await pause(false);
    await shop.ready();
  });

  test("the checklist's fixes", async () => {
    await stack.run('patch', 'mongodb', 'shop', '-p', '{"spec":{"deletionProtection":false}}');
    await page.goto('/production');
    await send(button('Back up the control plane…'), 'Schedule backups', { Storage: 'default/disk' });
    const finding = page.locator('.remedies > li').filter({ hasText: 'one command can delete it' });
    await send(button('Review the change…', finding), 'Apply plan', {}, () => gone(finding));
    expect((await stack.object('mongodb', 'shop'))?.spec).toMatchObject({ deletionProtection: true });
    await page.goto(SHOP);
  });

  test('the rotation of a CA', async () => {
    const rotation = (): Promise<object> =>
      stack.server.api.get('/api/v1/namespaces/default/mongodb/shop/ca/rotation');
    const reaches = (phase: string): Promise<void> =>
      expect
        .poll(rotation, { timeout: stack.patience, interval: 1000 })
        .toMatchObject({ phase, ready: true });
    await page.goto(SHOP);
    await send(inMenu('Rotate the CA'), 'Add a new CA');
    await reaches('introduced');
    await send(inMenu('Rotate the CA'), 'Switch to the new CA', confirming('shop'));
    await reaches('stable');
    await shop.ready();
  });

  test('hosts', async () => {
    await page.goto('/hosts');
    await twice(button('Add host'), () => sees('The token works once'));
    await page.keyboard.press('Escape');
    await stack.startAgent(name);
    await send(button('Set location', row(name)), 'Save location', { Rack: 'r1' });
    await sees('rack=r1');
    await send(button('Can I take it down?', row(name)), 'Lock the host');
    await send(button('Extend'), 'Extend');
    await send(button('Release'), 'End task');
    await user.open(button('Can I take it down?', row(name)));
    await stack.server.api.request('POST', '/api/v1/maintenance/tasks', {
      body: { name, hosts: [name], duration: '15m' },
    });
    await twice(button('Queue the request'), closed);
    await send(button('Withdraw'), 'End task');
    await stack.server.api.request('DELETE', `/api/v1/maintenance/tasks/${name}`);
    await terminate(stack.agents.get(name));
    await sees('Unreachable', row(name));
    await offer(
      ...['DeclareHostLost', 'DeleteHost'].map((action) => ({
        action,
        host: name,
        losesData: true,
        description: action,
      })),
    );
    await send(button(`Declare ${name} lost…`), 'Confirm', confirming(name));
    await send(button(`Delete host ${name}…`), 'Confirm', confirming(name));
    await expect.poll(() => stack.object('hosts', name)).toBeNull();
  });

  test('new and external databases', async () => {
    await page.goto('/new');
    await enter({ Name: name, Version: MONGODB, Members: '1', Memory: '1Gi' });
    await twice(button('Create database'), () => sees(`Create ${name}`));
    await send(inMenu('Delete…'), 'Delete database', confirming(name));
    await stack.untilGone(name);

    const connectionString = String((await shop.status()).connectionString);
    for (const [url, submit, verb] of [
      ['/adopt', 'Discover', 'discover'],
      ['/migrate', 'Inspect', 'inspect'],
    ] as const) {
      await page.goto(url);
      await enter({ 'Name in Belay': 'external', 'Connection string': connectionString });
      await twice(button(submit), () => sees(`then ${verb} again`));
      await page.reload();
      expect(await field('Name in Belay').inputValue()).toBe('external');
      expect(await page.evaluate('JSON.stringify(sessionStorage)')).not.toContain('mongodb://');
    }
    await stack.apply({
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name },
      stringData: { connectionString },
    });
    await stack.apply(documentOf('MongoDB', name, { ...ONE_MEMBER, watch: { secretRef: { name } } }));
    await page.goto(`/databases/default/${name}`);
    await send(button('Stop watching…'), 'Stop watching');
    await stack.untilGone(name);
  });
});

test('each remedy that needs no shell has a link, or a dialog whose request the API understands', async () => {
  user = userOf('keyboard');
  const details = {
    member: 'shop-0',
    host: 'local',
    site: 'prague',
    backup: 'mouse-1',
    restore: 'earlier',
    operation: 'restart',
    storage: 'disk',
  };
  await stack.run('patch', 'host', 'local', '-p', '{"spec":{"failureDomains":{"site":"prague"}}}');
  const actions = Object.keys(ACTIONS);
  await offer(...actions.map((action) => ({ ...details, action, description: action })));
  const withoutControl: string[] = [];
  for (const action of actions) {
    const remedy = page.locator('.remedies > li').filter({ hasText: new RegExp(`^${action} `) });
    await remedy.waitFor();
    if ((await remedy.getByRole('link').count()) === 1) continue;
    if ((await remedy.getByRole('button').count()) === 0) {
      withoutControl.push(action);
      continue;
    }
    await user.open(remedy.getByRole('button'));
    await gone(dialog().getByRole('status', { name: 'Loading' }));
    expect
      .soft(await dialog().textContent(), action)
      .not.toMatch(/unknown field|is required|must be one of|undefined/);
    await page.keyboard.press('Escape');
  }
  expect(withoutControl).toEqual([
    'Manual',
    'StartAgent',
    'TaintNode',
    'FreeDisk',
    'InstallVersion',
    'ForceReconfigManually',
  ]);
});

test('no page scrolls sideways or breaks words, and a phone shows the current tab', async () => {
  await page.goto(SHOP);
  const links = page.getByRole('navigation', { name: 'Database' }).getByRole('link');
  await links.first().waitFor();
  const tabs = (await links.allTextContents()).map((tab) => `${SHOP}/${tab.toLowerCase()}`);
  const pages = CONSOLE_ROUTES.filter((route) => !route.includes(':'));
  for (const url of [...pages, '/incidents/default/mouse', `${SHOP}/restore`, ...tabs]) {
    await page.goto(url);
    await page.getByRole('heading', { level: 1 }).waitFor();
    errors.push(...(await inspectWidths(page, url)));
  }
  await page.setViewportSize({ width: 360, height: 800 });
  await page.reload();
  await expect.poll(async () => (await links.last().boundingBox())?.x).toBeLessThan(340);
});

test('the tests above have sent each changing request and each form of the source', () => {
  const wasSent = (route: string): boolean => {
    const pattern = new RegExp(`^${route.replace(/\{\w+\}/g, '[^/]+')}$`);
    return POLLED.test(route) || [...sent].some((each) => pattern.test(each));
  };
  expect(changingRoutes().filter((route) => !wasSent(route))).toEqual([]);
  expect(submitLabels().filter((label) => !pressed.has(label))).toEqual([]);
});
