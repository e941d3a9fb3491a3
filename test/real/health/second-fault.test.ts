// @module-tag console
/** A second fault within the quiet period of an incident, as destinations that group their alerts, the CLI and the console show it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Incident, IncidentDetails } from '../../../src/api/incidents.ts';
import { MINUTE, SECOND } from '../../../src/base/units.ts';
import type { MemberStatus } from '../../../src/model/index.ts';
import type { Alert } from '../../../src/protocol/notifications.ts';
import { inspect, launchBrowser, openDatabase } from '../../support/browser.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { PAGERDUTY_EVENT, ROUTING_KEY } from '../../support/pagerduty.ts';
import { type Receiver, startReceiver } from '../../support/receiver.ts';
import { kill, LONG, Stack } from '../../support/stack.ts';

let stack: Stack;
let orders: Database;
let webhook: Receiver;
let pagerDuty: Receiver;
let hung: MemberStatus;
let crashed: MemberStatus;

beforeAll(async () => {
  [stack, webhook, pagerDuty] = await Promise.all([Stack.start(), startReceiver(), startReceiver()]);
  stack.patience = 4 * MINUTE;
  orders = await Database.create(stack, 'orders', { type: 'ReplicaSet', version: MONGODB_7, members: 3 });
  const destinations = { chat: { url: webhook.url }, pager: { url: pagerDuty.url, routingKey: ROUTING_KEY } };
  for (const [name, settings] of Object.entries(destinations))
    await stack.server.api.request('PUT', `/api/v1/notification-destinations/${name}`, {
      body: { ...settings, groupAlerts: true },
    });
}, LONG);
afterAll(() => Promise.all([stack?.stop(), webhook?.close(), pagerDuty?.close()]));

const degraded = (): readonly Alert[] =>
  webhook.requests.flatMap(({ body }) => body.alerts).filter(({ type }) => type === 'Degraded');

async function incident(): Promise<IncidentDetails | undefined> {
  const { items } = await stack.server.api.get<{ items: Incident[] }>('/api/v1/incidents');
  // The machine's disk may cause an incident of its own.
  const [first, ...others] = items.filter(({ category }) => category === 'Availability');
  expect(others).toEqual([]);
  return first && stack.server.api.get(`/api/v1/namespaces/default/incidents/${first.id}`);
}

const untilState = (state: Incident['state']): Promise<void> =>
  stack.until(async () => (await incident())?.state === state, `the incident is ${state}`);

/** The total time of a client's writes that take over a second, while `work` runs. */
function stalledDuring(work: () => Promise<void>): Promise<number> {
  return orders.withClient(async (client) => {
    let [running, stalled] = [true, 0];
    const write = async (): Promise<void> => {
      while (running) {
        const start = Date.now();
        await client
          .db('live')
          .collection('writes')
          .insertOne({})
          .catch(() => undefined);
        if (Date.now() - start > SECOND) stalled += Date.now() - start;
        await sleep(100);
      }
    };
    const stop = (): void => {
      running = false;
    };
    await Promise.all([work().finally(stop), write()]);
    return stalled;
  });
}

test('a member hangs and recovers, and its incident is acknowledged', { timeout: LONG }, async () => {
  hung = await orders.member({ state: 'SECONDARY' });
  const pid = orders.pidOf(hung)!;
  kill(pid, 'SIGSTOP');
  try {
    await stack.until(
      () => degraded().some(({ message }) => message.includes('does not respond')),
      'a message',
    );
    await untilState('Open');
    expect(await stack.run('incident', 'show', (await incident())!.id)).toMatch(
      new RegExp(`Wrong now\n.*${hung.name} does not respond.*Next steps\n.*belay `, 's'),
    );
  } finally {
    kill(pid, 'SIGCONT');
  }
  await untilState('Recovered');
  await stack.run('incident', 'acknowledge', (await incident())!.id);
});

test('the crash of another member is sent once, and becomes the cause', { timeout: 2 * LONG }, async () => {
  crashed = await orders.member({ state: 'PRIMARY' });
  const isAboutCrash = ({ message }: Alert): boolean =>
    message.includes(`${crashed.name} stopped unexpectedly`);
  const stalled = await stalledDuring(async () => {
    const pid = orders.pidOf(crashed)!;
    kill(pid, 'SIGABRT');
    await stack.until(() => degraded().some(isAboutCrash), 'a message about the crash');
    await orders.ready();
    // The second crash follows the resolution of the first, and so fires the alert again.
    await untilState('Recovered');
    await orders.crash(crashed);
    await untilState('Open');
    await untilState('Recovered');
  });
  const { id, cause, millisWithoutWrites = 0, acknowledged, crashes } = (await incident())!;
  expect(degraded().filter(isAboutCrash)).toMatchObject([{ state: 'firing', incident: id }]);
  expect(cause).toMatch(
    new RegExp(`^[^]*${crashed.name} stopped unexpectedly.*; before that, .*${hung.name} does not`),
  );
  expect(acknowledged).toBeUndefined();
  expect(millisWithoutWrites).toBeGreaterThan(0);
  expect(millisWithoutWrites).toBeLessThan(stalled + 20 * SECOND);
  expect(crashes?.[0]).toMatchObject({ member: crashed.name, signal: 'SIGABRT' });
  expect(crashes?.[0]?.logLines.join()).toContain('Got signal: 6');
  expect(await stack.run('incidents')).toMatch(/ s without writes/);
  const shown = await stack.run('incident', 'show', id);
  expect(shown).toMatch(/ended with SIGABRT\n.*Got signal: 6/s);
});

// PagerDuty notifies nobody of an event whose key is already open.
test('PagerDuty gets the crash under a key of its own', () => {
  const events = pagerDuty.requests.map(({ body }) => PAGERDUTY_EVENT.parse(body));
  const keyOf = (text: string): string | undefined =>
    events.find(({ payload }) => payload?.summary.includes(text))?.dedup_key;
  const keys = [keyOf(`${hung.name} does not respond`), keyOf(`${crashed.name} stopped unexpectedly`)];
  expect(new Set(keys.filter(Boolean)).size).toBe(2);
});

test('the console shows the impact, the evidence and a timeline without duplicates', async () => {
  const [browser, errors] = [await launchBrowser(), [] as string[]];
  onTestFinished(() => browser.close());
  const page = await openDatabase(browser, stack.server, 'orders', errors);
  await page.goto(degraded().at(-1)?.url ?? '');
  await page.getByRole('heading', { name: /^orders: .* without writes$/ }).waitFor();
  await page.getByRole('region', { name: 'What happened' }).getByText('Got signal: 6').first().waitFor();
  const rows = await page.locator('.history > li > div').allTextContents();
  expect(rows.join()).toContain(`${hung.name} does not respond`);
  expect(rows).toEqual([...new Set(rows)]);
  expect([...(await inspect(page, 'incident-recovered')), ...errors]).toEqual([]);
});
