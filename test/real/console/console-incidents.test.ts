/** The controls of the incident pages. test/real/health/second-fault.test.ts reads them after real faults. */
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { CONSOLE_ROUTES } from '../../../src/api/consolePages.ts';
import { HOUR } from '../../../src/base/units.ts';
import { systemClock } from '../../../src/server/core/clock.ts';
import { openStore } from '../../../src/store/open.ts';
import { inspect, launchBrowser, openDatabase } from '../../support/browser.ts';
import { Database } from '../../support/database.ts';
import { Stack } from '../../support/stack.ts';
import { incident, OPEN } from '../../support/store/incident-suite.ts';

test('events are filtered, a database is silenced, an incident is acknowledged, and every page can be reloaded', async () => {
  const [stack, browser] = await Promise.all([Stack.start({ agents: [] }), launchBrowser()]);
  onTestFinished(() => browser.close().then(() => stack.stop()));
  for (const members of [3, 5, 3, 5])
    await new Database(stack, 'orders', { type: 'ReplicaSet', members }).apply({});
  const store = await openStore(path.join(stack.dir, 'server', 'belay.db'), { clock: systemClock });
  await store.commit({ incidents: [incident('a1', Date.now() - HOUR, { ...OPEN, namespace: 'default' })] });
  await store.close();
  const errors: string[] = [];
  const page = await openDatabase(browser, stack.server, 'orders', errors);
  const submit = async (name: string, label: string): Promise<void> => {
    await page.getByRole('button', { name, exact: true }).click();
    await page.getByRole('dialog').getByLabel(label).fill('<b>rack</b>');
    await page.getByRole('dialog').getByRole('button', { name }).click();
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    await page.getByText('<b>rack</b>').waitFor();
  };

  await page.getByRole('link', { name: 'Activity' }).click();
  await page.getByLabel('Filter events').fill('from 3 to 5');
  await expect
    .poll(() => page.getByRole('region', { name: 'Events' }).locator('tbody tr').count(), { timeout: 30_000 })
    .toBe(2);
  await submit('Silence', 'Reason');
  expect.soft(await inspect(page, 'incident-activity')).toEqual([]);

  await page.goto('/incidents/default/a1');
  await submit('Acknowledge', 'Note');
  expect.soft(await inspect(page, 'incident')).toEqual([]);

  await page.getByRole('link', { name: 'Incidents' }).click();
  await page.getByRole('cell', { name: 'Acknowledged' }).waitFor();
  expect.soft(await inspect(page, 'incidents')).toEqual([]);
  await page.getByRole('button', { name: 'End silence' }).click();
  await page.getByText('is silenced until').waitFor({ state: 'detached' });

  await page.goto('/databases/default/orders');
  await page.getByRole('link', { name: 'Backups', exact: true }).waitFor();
  const links = await page.getByRole('navigation').getByRole('link').all();
  const values: Record<string, string> = {
    ':namespace': 'default',
    ':name': 'orders',
    ':tab?': 'restore',
    ':id': 'a1',
  };
  const addresses = new Set([
    ...CONSOLE_ROUTES.map((route) => route.replace(/:[^/]+/g, (name) => values[name] ?? name)),
    ...(await Promise.all(links.map(async (link) => String(await link.getAttribute('href'))))),
  ]);
  expect(errors).toEqual([]);
  for (const address of addresses) {
    expect((await page.goto(address))?.status(), address).toBe(200);
    await page.getByRole('heading', { level: 1 }).waitFor();
    expect(await page.getByText(/^This page (does not exist|could not be shown)$/).count(), address).toBe(0);
  }
});
