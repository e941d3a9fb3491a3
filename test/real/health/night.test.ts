// @module-tag real-periods
// @module-tag console
/** A night of faults on five hosts, and what the CLI, the console and the mailbox show in the morning. */

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { MetricHistory } from '../../../src/api/history.ts';
import type { Incident } from '../../../src/api/incidents.ts';
import { MINUTE, SECOND } from '../../../src/base/units.ts';
import { windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { inspect, launchBrowser, openDatabase } from '../../support/browser.ts';
import { Database } from '../../support/database.ts';
import { killChild, killHost, startHost } from '../../support/hosts.ts';
import { type Mailpit, startMailpit } from '../../support/mailpit.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { restore } from '../../support/restores.ts';
import { applyPassword, ENCRYPTION, SNAPSHOT, suspendHold } from '../../support/snapshots.ts';
import { kill, Stack } from '../../support/stack.ts';

const SERVER = { args: ['--incident-quiet-period', '45s'] };
const TOLERANCE = 15 * SECOND;

const script: { database: string; cause: RegExp; start: number; end: number }[] = [];
let stack: Stack;
let mailpit: Mailpit;
let orders: Database;
let carts: Database;
let ledger: Database;

const incidents = async (query: Record<string, string> = {}): Promise<readonly Incident[]> =>
  (await stack.server.api.get<{ items: Incident[] }>('/api/v1/incidents', query)).items;

async function untilOpen({ name }: Database, count: number): Promise<void> {
  await expect
    .poll(() => incidents({ database: name, open: 'true' }), { timeout: 3 * MINUTE, interval: SECOND })
    .toHaveLength(count);
}

/** Notes the start of a fault. The result notes its end. */
function begin({ name: database }: Database, cause: RegExp): () => void {
  const start = Date.now();
  return () => void script.push({ database, cause, start, end: Date.now() });
}

/** Asks the members, so that the script's times do not come from Belay. */
async function untilRecovered(db: Database): Promise<void> {
  for (const member of await db.members())
    await expect
      .poll(() => db.commandOn(member, { hello: 1 }), { timeout: 2 * MINUTE, interval: SECOND })
      .toSatisfy((hello) => hello.isWritablePrimary || (hello.secondary && hello.primary !== undefined));
}

async function killPrimary(db: Database, times: number): Promise<void> {
  let end: (() => void) | undefined;
  for (let i = 0; i < times; i++) {
    // Long enough for the alert to resolve.
    if (i > 0) await sleep(25 * SECOND);
    const primary = await db.member({ state: 'PRIMARY' });
    end ??= begin(db, new RegExp(`${primary.name} stopped unexpectedly`));
    kill(db.pidOf(primary)!);
    await untilRecovered(db);
  }
  end?.();
  await untilOpen(db, 1);
  await untilOpen(db, 0);
  // The destination's own timer may be a moment later.
  await sleep(3 * SECOND);
}

beforeAll(async () => {
  [stack, mailpit] = await Promise.all([
    Stack.start({ agents: [], server: SERVER, env: await resticEnvironment() }),
    startMailpit(),
  ]);
  await Promise.all([1, 2, 3, 4, 5].map((i) => startHost(stack, `db${i}`)));
  await stack.server.api.request('PUT', '/api/v1/notification-destinations/dbas', {
    body: {
      url: `smtp://${mailpit.address}?starttls=false`,
      from: 'belay@example.com',
      to: ['dba@example.com'],
      groupAlerts: true,
    },
  });
  await applyPassword(stack);
  await stack.apply(
    documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: `${stack.dir}/backups`, ...ENCRYPTION }),
  );
  const create = (name: string, hosts: readonly string[], fields = {}): Promise<Database> =>
    Database.create(stack, name, {
      type: 'ReplicaSet',
      version: MONGODB_7,
      members: hosts.length,
      placement: { hosts, spread: 'required' },
      ...fields,
    });
  [orders, carts, ledger] = await Promise.all([
    create('orders', ['db1', 'db2', 'db3']),
    create('carts', ['db1', 'db4', 'db5']),
    create('ledger', ['db2'], {
      ...windowPolicy('disk', { archiveInterval: '10s', snapshotMethod: 'Locked' }),
      maintenance: { interruption: 'Allowed' },
    }),
  ]);
}, 5 * MINUTE);

afterAll(async () => {
  mailpit?.close();
  await stack?.stop();
});

/** The result notes the end of the fault. */
async function restoreAndFailBackup(): Promise<() => void> {
  const backups = new Backups(ledger);
  await backups.take('evening', SNAPSHOT);
  await restore(ledger, 'back', { backup: 'evening' });
  // It waits for the snapshot that follows the restore.
  await backups.take('late', SNAPSHOT);
  expect(await incidents({ database: ledger.name })).toEqual([]);
  await backups.request('nightly', SNAPSHOT);
  kill(await suspendHold(stack));
  expect(await backups.finished('nightly')).toMatchObject({ state: 'Failed' });
  return begin(ledger, /backup nightly: .*killed/);
}

async function restartAndElectTwice(): Promise<void> {
  await orders.operate({ type: 'Restart' });
  await orders.ready();
  expect(await incidents({ database: orders.name })).toEqual([]);
  await killPrimary(orders, 1);
  await killPrimary(orders, 1);
}

test('faults open incidents, also across a crash of the control plane, and planned work opens none', {
  timeout: 12 * MINUTE,
}, async () => {
  const [backupWorks] = await Promise.all([
    restoreAndFailBackup(),
    restartAndElectTwice(),
    killPrimary(carts, 3),
  ]);

  const hostIsBack = begin(orders, /is unreachable \(host db3\)/);
  // Silent hosts look like a broken link. They refuse connections only where the test has no namespaces.
  const majorityIsBack = begin(carts, /Belay cannot see the majority of carts|carts has no majority/);
  await Promise.all(['db3', 'db4', 'db5'].map((host) => killHost(stack, host)));
  // Before these two have lasted long enough for an alert.
  await sleep(25 * SECOND);
  await killChild(stack.server.process);
  stack.server = await stack.startServer('server', SERVER);
  await new Backups(ledger).take('again', SNAPSHOT).then(backupWorks);
  await Promise.all([untilOpen(orders, 1), untilOpen(carts, 1)]);

  const dead = await orders.member({ hostName: 'db3' });
  const { members } = await stack.server.api.get<MetricHistory>(
    '/api/v1/namespaces/default/mongodb/orders/metric-history',
  );
  const curve = members.find(({ name }) => name === dead.name)?.values.connections ?? [];
  expect.soft(curve.filter(Boolean), "the dead host's curve remains").not.toEqual([]);
  expect.soft(curve.at(-1), 'and ends in a gap').toBeNull();

  await Promise.all(['db3', 'db4', 'db5'].map((host) => startHost(stack, host)));
  await Promise.all([untilRecovered(orders).then(hostIsBack), untilRecovered(carts).then(majorityIsBack)]);
  for (const db of [orders, carts, ledger]) await untilOpen(db, 0);
});

test('the CLI shows each fault once, with its cause, times and elections', async () => {
  const listed: Incident[] = JSON.parse(await stack.run('incidents', '--since', '1h', '-o', 'json'));
  const table = await stack.run('incidents');
  expect.soft([script.length, listed.length], table).toEqual([6, 6]);
  for (const { database, cause, start, end } of script) {
    const [found] = listed.splice(
      listed.findLastIndex((one) => one.database === database),
      1,
    );
    const shown = await stack.run('incident', 'show', found!.id);
    expect.soft(table.split('\n').find((line) => line.startsWith(found!.id))).toMatch(cause);
    expect.soft(Math.abs(Date.parse(found!.startedAt) - start), shown).toBeLessThan(TOLERANCE);
    expect.soft(Math.abs(Date.parse(found!.endedAt!) - end), shown).toBeLessThan(TOLERANCE);
    // The table has one row for equal entries.
    const complete = await stack.run('incident', 'show', found!.id, '-o', 'json');
    if (cause.source.includes('stopped'))
      expect
        .soft(complete.match(/PrimaryElected/g)?.length, shown)
        .toBeGreaterThanOrEqual(database === 'carts' ? 3 : 1);
  }
});

test('the console shows the same', async () => {
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const errors: string[] = [];
  const page = await openDatabase(browser, stack.server, 'orders', errors);
  await page.getByRole('region', { name: 'Incidents of the last week' }).getByText('host db3').waitFor();
  errors.push(...(await inspect(page, 'night-overview')));
  await page.getByRole('link', { name: 'Metrics', exact: true }).click();
  await page.locator('.chart-shaded').first().waitFor();
  await page.getByRole('link', { name: 'Incidents', exact: true }).click();
  await page.getByText('default/ledger').first().waitFor();
  expect.soft(await page.locator('tbody tr').count()).toBe(6);
  for (const { id, cause, startedAt, endedAt = 'an end' } of await incidents()) {
    await page.locator(`a[href$="${id}"]`).click();
    await page.getByRole('region', { name: 'Timeline' }).waitFor();
    const times = [startedAt, endedAt].map((time) => time.replace('T', ' ').replace('Z', ''));
    expect((await page.locator('.stat strong').allTextContents()).slice(0, 2)).toEqual(times);
    expect(await page.getByRole('region', { name: 'What happened' }).textContent()).toContain(cause);
    await page.goBack();
  }
  expect(errors).toEqual([]);
});

test('each incident has one opening and one closing mail, apart from an escalation or another member', async () => {
  await stack.until(
    async () => / 0 +0 /.test(await stack.run('notifications', 'list')),
    'every mail is sent',
  );
  const mails = (await mailpit.mails()).map(({ Text }) => Text.trim().split(/\r?\n\r?\n/));
  for (const sections of mails) {
    expect(sections.pop()).toMatch(new RegExp(`^Belay installation \\S+ at ${stack.server.url}$`));
    for (const section of sections) expect.soft(section).toContain(`${stack.server.url}/incidents/default/`);
  }
  for (const { id, database, cause, severity } of await incidents()) {
    // Up to three members of carts crashed in turn.
    const opening = database === 'carts' ? '(Degraded ){1,3}' : '(Degraded|BackupFailing) ';
    const own = mails.flatMap((sections) => sections.find((section) => section.includes(id)) ?? []);
    expect
      .soft(own.map((section) => /^\w+/.exec(section)).join(' '))
      .toMatch(
        severity === 'critical' ? /^(Degraded )?NotWritable Resolved$/ : new RegExp(`^${opening}Resolved$`),
      );
    expect.soft(own.at(-1)).toContain(cause);
  }
});
