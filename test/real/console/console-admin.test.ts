/** Users, tokens, schedules and notifications in Chromium. What the Copy buttons copy is run. The tests build on each other. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { inspect, launchBrowser, openPage } from '../../support/browser.ts';
import { noMongosh } from '../../support/clients.ts';
import { Database } from '../../support/database.ts';
import { ROUTING_KEY } from '../../support/pagerduty.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { type Receiver, startReceiver, URL_SECRET } from '../../support/receiver.ts';
import { LONG, PATIENCE, ROOT, Stack } from '../../support/stack.ts';

const MARKUP = '<img id=injected src=x>';
const PASSWORD = "p@ss:/ w'rd$ü";
const errors: string[] = [];
let stack: Stack;
let browser: Browser;
let page: Page;
let orders: Database;
let receiver: Receiver;
let agent: ChildProcess | undefined;
let operatorToken: string;

async function open(): Promise<Page> {
  const opened = await openPage(browser, stack.server.url, errors);
  await opened.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  return opened;
}

beforeAll(async () => {
  [stack, receiver] = await Promise.all([Stack.start({ env: await pbmEnvironment() }), startReceiver()]);
  const security = { authentication: { modes: ['SCRAM-SHA-256', 'X509'] } };
  orders = new Database(stack, 'orders', { type: 'ReplicaSet', members: 1, security });
  await orders.apply({});
  browser = await launchBrowser();
  page = await open();
  await page.goto((await stack.server.api.request<{ path: string }>('POST', '/api/v1/sign-in-links')).path);
  await sees('orders');
  await orders.ready();
}, LONG);
afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') console.error(await page.locator('body').ariaSnapshot());
  expect(errors.splice(0).filter((error) => !/status of 4(00|12|22)/.test(error))).toEqual([]);
});
afterAll(async () => {
  agent?.kill('SIGKILL');
  await Promise.all([browser?.close(), stack?.stop(), receiver?.close()]);
});

const dialog = (): Locator => page.getByRole('dialog');
const button = (name: string, within: Page | Locator = page): Locator =>
  within.getByRole('button', { name, exact: true });
const row = (hasText: string): Locator => page.getByRole('row').filter({ hasText });
const sees = (text: string | RegExp, within: Page | Locator = page): Promise<void> =>
  within.getByText(text).first().waitFor({ timeout: PATIENCE });

async function check(name: string): Promise<void> {
  errors.push(...(await inspect(page, name)));
  expect(await page.locator('#injected').count()).toBe(0);
}

async function submit(name: string): Promise<void> {
  await button(name, dialog()).click();
  await button(name, dialog()).waitFor({ state: 'detached' });
}

async function close(): Promise<void> {
  await page.keyboard.press('Escape');
  await dialog().waitFor({ state: 'detached' });
}

/** Clicks the Copy button beside this text and returns the clipboard. */
async function copy(hasText: string | RegExp, within: Page | Locator = page): Promise<string> {
  await page.evaluate('navigator.clipboard.writeText("")');
  await within.locator('.copyable').filter({ hasText }).getByRole('button').first().click();
  const read = (): Promise<string> => page.evaluate('navigator.clipboard.readText()');
  await expect.poll(read, { timeout: PATIENCE }).not.toBe('');
  return read();
}

/** A user's shell: signed in, with `belay` and `mongosh` on its PATH, in the directory for downloads. */
const shell = (env: NodeJS.ProcessEnv = {}): { cwd: string; env: NodeJS.ProcessEnv } => ({
  cwd: stack.dir,
  env: {
    PATH: [
      path.join(ROOT, 'bin'),
      path.join(process.env['BELAY_TOOLS'] ?? path.join(ROOT, '.tools'), 'node_modules/.bin'),
      process.env['PATH'],
    ].join(':'),
    HOME: stack.dir,
    NODE_COMPILE_CACHE: path.join(ROOT, 'node_modules/.cache/compile'),
    BELAY_SERVER: stack.server.url,
    BELAY_TOKEN: stack.server.token,
    BELAY_NAMESPACE: 'elsewhere',
    BELAY_INSTALL_SOURCES: 'none',
    MONGOSH_FORCE_DISABLE_TELEMETRY_FOR_TESTING: '1',
    ...env,
  },
});

const paste = async (command: string, env?: NodeJS.ProcessEnv): Promise<string> =>
  (await promisify(execFile)('sh', ['-c', command], shell(env))).stdout.trim();

/** Gives the string, unchanged, to the Node driver in another process. Returns the roles, or the error. */
const login = (uri: string): Promise<string> =>
  paste(`"${process.execPath}" -e "$SCRIPT"`, {
    URI: uri,
    NODE_PATH: path.join(ROOT, 'node_modules'),
    SCRIPT: `const client = new (require('mongodb').MongoClient)(process.env.URI);
      client.db().command({ connectionStatus: 1 })
        .then(({ authInfo }) => authInfo.authenticatedUserRoles.map((r) => r.role + '@' + r.db).sort().join() || 'anonymous', (error) => error.codeName ?? error.message)
        .then(console.log).finally(() => client.close())`,
  });

async function credentials(user: string): Promise<string> {
  await button('Show credentials', row(user)).click();
  return copy('mongodb://', dialog());
}

test('the connection strings work as copied, with the downloaded CA', { timeout: LONG }, async () => {
  await page.goto('/databases/default/orders/connect');
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    button('Download the CA certificate').click(),
  ]);
  await download.saveAs(path.join(stack.dir, download.suggestedFilename()));
  expect(await login(await copy('mongodb://'))).toBe('anonymous');

  await button('Add user').click();
  await page.getByLabel('Username').fill('app');
  await page.getByLabel('On database').fill('shop');
  await page.getByLabel('Password').fill('🙂');
  await check('add-user');
  await button('Create user').click();
  await sees('does not allow this password');
  await page.getByLabel('Password').fill(PASSWORD);
  await submit('Set password');
  await sees(/^Ready$/, row('app'));
  const uri = await credentials('app');
  expect(uri).toContain('/shop?');
  expect(await login(uri)).toBe('readWrite@shop');
  expect(decodeURIComponent((await orders.login('orders-app')).connectionString)).toContain(PASSWORD);
  await check('credentials');
  await close();
});

test.skipIf(noMongosh)('the mongosh commands log in', { timeout: LONG }, async () => {
  const list = ` -- --eval 'print(db.adminCommand({ listDatabases: 1 }).ok)'`;
  expect(await paste((await copy('belay connect')) + list)).toMatch(/1$/);
  await credentials('app');
  expect(await paste((await copy('belay connect', dialog())) + list)).toMatch(/1$/);
  await close();
});

test('roles are edited, and a reset password replaces the old one', { timeout: LONG }, async () => {
  const old = await credentials('app');
  await close();
  await button('Edit roles').click();
  await button('Add role').click();
  await dialog().getByLabel('Role', { exact: true }).first().selectOption('read');
  await dialog().getByLabel('Role', { exact: true }).last().selectOption('clusterMonitor');
  await check('edit-roles');
  await submit('Save roles');
  await stack.untilPhase('orders-app', 'Ready', 'default', 'mongodbusers');
  expect(await login(old)).toBe('clusterMonitor@admin,read@shop');

  await button('Reset password').click();
  await page.getByLabel('Type app to confirm').fill('app');
  await check('reset-password');
  await submit('Reset password');
  await sees('The password of app is');
  await check('users');
  await expect.poll(() => login(old), { timeout: PATIENCE }).toBe('AuthenticationFailed');
  const generated = await credentials('app');
  expect(await login(generated)).toBe('clusterMonitor@admin,read@shop');
  await close();

  const reset = await stack.belay(['reset-password', 'orders-app', '--password-file', '-'], `${PASSWORD}\n`);
  expect(reset).toMatchObject({ code: 0, out: 'mongodbusers/orders-app password replaced\n' });
  await expect.poll(() => login(old), { timeout: PATIENCE }).toBe('clusterMonitor@admin,read@shop');
});

test('an X.509 user gets a command for its certificate, and no password to reset', {
  timeout: LONG,
}, async () => {
  await stack.apply({
    apiVersion: 'belay.dev/v1',
    kind: 'MongoDBUser',
    metadata: { name: 'billing' },
    spec: {
      username: 'CN=billing',
      db: '$external',
      mongodbResourceRef: { name: 'orders' },
      roles: [{ name: 'read', db: 'bills' }],
    },
  });
  await sees(/^Ready$/, row('billing'));
  expect(await button('Reset password', row('billing')).count()).toBe(0);
  const uri = await credentials('billing');
  await paste(await copy('certificate issue'));
  expect(await login(uri)).toBe('read@bills');
  await close();
});

test('a new token works as copied, within its namespace', { timeout: LONG }, async () => {
  await page.getByRole('link', { name: 'Tokens' }).click();
  await button('New token').click();
  await page.getByLabel(/^Name \*?$/).fill(MARKUP);
  await page.getByLabel('Role').selectOption('operator');
  await page.getByLabel('Namespaces').fill('default, shop');
  await check('new-token');
  await submit('Create token');
  operatorToken = await copy(/./, dialog());
  await close();
  await sees('operator in default, operator in shop');
  await check('tokens');
  const env = { BELAY_TOKEN: operatorToken };
  expect(await paste('belay get mongodb -n default', env)).toContain('orders');
  await expect(paste('belay get mongodb -n bank', env)).rejects.toThrow('no role');
});

test('an operator sees no tokens or destinations, and is signed out when its token is revoked', {
  timeout: LONG,
}, async () => {
  const other = await open();
  await other.goto('/databases/default/orders/connect');
  await other.getByLabel('API token').fill(operatorToken);
  await button('Sign in', other).click();
  await button('Reset password', other).waitFor();
  await sees('Only an admin of default can read passwords', other);
  expect(await other.getByText(/^(Tokens|Notifications|Show credentials)$|belay connect/).count()).toBe(0);
  await other.goto('/notifications');
  await sees('Notifications need the admin role', other);

  await button(
    'Revoke',
    page.getByRole('region', { name: 'API tokens' }).getByRole('row').filter({ hasText: MARKUP }),
  ).click();
  await submit('Revoke token');
  await sees('Sign in to Belay', other);
  await other.close();
  errors.push(...errors.splice(0).filter((error) => !error.includes('status of 401')));
});

test('the page Access locks out a token, and the user with the password that it has read', {
  timeout: LONG,
}, async () => {
  const body = { name: 'laptop', role: 'admin' };
  const { token } = await stack.server.api.request<{ token: string }>('POST', '/api/v1/tokens', { body });
  const uri = await paste('belay connect orders --user orders-app --print -n default', {
    BELAY_TOKEN: token,
  });
  await page.getByRole('link', { name: 'Access' }).click();
  await button('Lock out', row('laptop')).click();
  await sees(/it read the password of orders-app/);
  await dialog()
    .getByLabel(/Also replace these passwords/)
    .check();
  await sees(/orders-app would get a new password/);
  await check('lock-out');
  await button('Lock out', dialog()).click();
  await sees(/orders-app has a new password, and its connections have ended/);
  await button('Done', dialog()).click();
  await check('access');
  expect(await row('laptop').count()).toBe(0);
  expect(await paste('belay connect orders --user orders-app --print -n default')).not.toBe(uri);
});

test('a destination is added and tested, and shows a failing delivery', { timeout: LONG }, async () => {
  await page.getByRole('link', { name: 'Notifications' }).click();
  await button('Add destination').click();
  await page.getByLabel(/^Name \*?$/).fill('oncall');
  await page.getByLabel('Format').selectOption('slack');
  await page.getByLabel('Webhook URL').fill(receiver.url);
  await check('add-destination');
  await submit('Save destination');
  await button('Send a test').click();
  await sees('The test of oncall was delivered');
  expect(receiver.requests.map(({ body }) => body.text)).toEqual([expect.stringContaining('Test: belay')]);

  receiver.answer = { status: 500 };
  await orders.crash(await orders.member({ state: 'PRIMARY' }));
  await sees('the receiver answered with status 500');
  await check('notifications-failing');
  receiver.answer = { status: 200 };
  await sees('Degraded: default/orders');
  await check('notifications');
  expect(await page.content()).not.toContain(URL_SECRET);
  await button('Remove').click();
  await submit('Remove destination');
  await sees('No destinations yet');
});

test('e-mail, PagerDuty and heartbeat destinations have their own fields', { timeout: LONG }, async () => {
  const forms = {
    email: {
      'Mail server URL': `smtp://${new URL(receiver.url).host}`,
      Sender: 'belay@example.com',
      Recipients: 'a@example.com, b@example.com',
      'Oplog window below': '1d',
    },
    pagerduty: {
      'Integration key': ROUTING_KEY,
      'Events API URL': receiver.url,
      'Repeat critical problems every': '30m',
    },
    heartbeat: { 'Heartbeat URL': receiver.url, Interval: '5m' },
  };
  await page.goto('/notifications');
  for (const [format, fields] of Object.entries(forms)) {
    await button('Add destination').click();
    await page.getByLabel(/^Name \*?$/).fill(format);
    await page.getByLabel('Format').selectOption(format);
    for (const [label, value] of Object.entries(fields)) await page.getByLabel(label).fill(value);
    await check(`add-destination-${format}`);
    await submit('Save destination');
  }
  expect(JSON.parse(await stack.run('notifications', 'list', '-o', 'json'))).toMatchObject([
    { format: 'email', to: ['a@example.com', 'b@example.com'], thresholds: { oplogWindow: '1d' } },
    { format: 'heartbeat', interval: '5m' },
    { format: 'pagerduty', groupAlerts: true, remindEvery: '30m' },
  ]);
  for (const name of Object.keys(forms)) await stack.run('notifications', 'remove', name);
});

test('schedules are added in the form, which recommends snapshots', { timeout: LONG }, async () => {
  const dir = path.join(stack.dir, 'backups');
  mkdirSync(dir);
  await stack.apply({
    apiVersion: 'belay.dev/v1',
    kind: 'BackupStorage',
    metadata: { name: 'local' },
    spec: { type: 'Filesystem', path: dir },
  });
  await page.goto('/databases/default/orders/configuration');
  await page.getByLabel('Backup storage').selectOption('local');
  await sees('local has no password');
  expect(await page.getByLabel('Method').count()).toBe(0);
  await button('Discard edits').click();
  await page.goto('/databases/default/orders/backups');
  await button('Enable snapshots').click();
  await page.getByLabel('Password for snapshots').fill(PASSWORD);
  await check('enable-snapshots');
  await submit('Set password');

  await page.goto('/databases/default/orders/configuration');
  await page.getByLabel('Backup storage').selectOption('local');
  await page.getByLabel('Allow downtime').check();
  expect(await page.getByLabel('Method').count()).toBe(0);
  expect(await page.getByLabel('Recovery window').inputValue()).toBe('14d');
  await button('Add schedule').click();
  await button('Add schedule').click();
  const second = page.getByRole('group', { name: 'Schedule 2' });
  await second.getByLabel('Method').selectOption('logical');
  await second.getByLabel('Runs').fill('0 25 * * *');
  await sees('Invalid value for hour', second);
  await second.getByLabel('Runs').fill('30 1 * * 6');
  await second.getByLabel('Keep').fill('5');
  await sees('30 1 * * 6', page.getByRole('region', { name: 'Plan' }));
  await check('schedule-form');
  await button('Apply plan').click();
  await expect
    .poll(async () => (await stack.object('mongodb', 'orders'))?.spec, { timeout: PATIENCE })
    .toMatchObject({
      backup: {
        recoveryWindow: '14d',
        schedules: [
          { name: 'nightly', cron: '0 2 * * *', type: 'snapshot', keep: 7 },
          { name: 'weekly', cron: '30 1 * * 6', type: 'logical', keep: 5 },
        ],
      },
    });
  await page.goto('/databases/default/orders/backups');
  await sees(/^in \d|just now/, row('weekly'));
  await sees('Oplog archived');
  await check('schedules');
  await expect
    .poll(async () => (await orders.status()).conditions, { timeout: PATIENCE })
    .toContainEqual(expect.objectContaining({ type: 'BackupReady', status: 'True' }));

  await page.goto('/databases/default/orders/configuration');
  await page.getByLabel('Recovery window').fill('7d');
  await page.getByLabel('Type orders to confirm').waitFor();
  await expect
    .poll(async () => {
      // A new plan empties the confirmation.
      await page.getByLabel('Accept the loss of restorable times').check();
      await page.getByLabel('Type orders to confirm').fill('orders');
      return button('Apply plan').isEnabled();
    })
    .toBe(true);
  await button('Apply plan').click();
  await expect
    .poll(async () => (await stack.object('mongodb', 'orders'))?.spec, { timeout: PATIENCE })
    .toMatchObject({ backup: { recoveryWindow: '7d' } });
});

test('the commands for a forced lock, a new host and a remedy work as copied', {
  timeout: LONG,
}, async () => {
  await page.goto('/hosts');
  // With a one-member database on it, the host gets another answer.
  await stack.run('delete', 'mongodb', 'orders', '--accept-loss', 'writes', '--yes');
  await stack.untilGone('orders');
  await new Database(stack, 'trio', { type: 'ReplicaSet', members: 3 }).change({});
  await page.goto('/hosts');
  await button('Can I take it down?').click();
  const lock = await copy('--mode force');
  await close();
  await button('Add host').click();
  await sees('Other machines cannot join');
  await check('add-host');
  agent = spawn('sh', ['-c', `exec env ${await copy('belay agent')}`], { ...shell(), stdio: 'ignore' });
  await close();
  await page.getByText('Connected', { exact: true }).nth(1).waitFor({ timeout: PATIENCE });

  const spec = { type: 'ReplicaSet', members: 3, placement: { spread: 'required' } };
  await new Database(stack, 'wide', spec).apply({});
  await page.goto('/databases/default/wide');
  expect(await paste(await copy('belay host token'))).toContain('BELAY_JOIN_TOKEN=');

  await paste(lock);
  await page.goto('/hosts');
  await sees('In maintenance', row('local'));
});
