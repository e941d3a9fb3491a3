/** Charts the metric history that Belay 0.4.0 stored. The tests run in order. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import type { FleetUsage } from '../../../src/api/fleet.ts';
import type { MetricHistory } from '../../../src/api/history.ts';
import { DAY, HOUR, MINUTE } from '../../../src/base/units.ts';
import { DETAIL_METRICS } from '../../../src/protocol/peaks.ts';
import { storeUrlOf } from '../../../src/server/auth/masterKey.ts';
import { inspect, launchBrowser, openDatabase } from '../../support/browser.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { installRelease } from '../../support/release.ts';
import { LONG, Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: LONG, hookTimeout: LONG });

const STORED_UNTIL = Date.now() - 2 * HOUR;
/** Runs in the release's directory, with its own code. */
const STORE_HISTORY = `
  import { openStore } from './src/store/open.ts';
  import { storeHistory } from './test/support/history.ts';
  const [url, uid] = process.argv.slice(1);
  const store = await openStore(url, { clock: { now: Date.now, at: () => () => {} } });
  await storeHistory(store, { uid, group: 'shop', name: 'shop-0' }, [${STORED_UNTIL - 3 * DAY}, ${STORED_UNTIL}]);
  await store.close();`;

let stack: Stack;
let pids: readonly number[];
let released: readonly MetricHistory[];

const history = (query: Readonly<Record<string, string>> = {}): Promise<MetricHistory> =>
  stack.server.api.get('/api/v1/namespaces/default/mongodb/shop/metric-history', query);

/** By the minute and by the hour. */
const storedHistories = (): Promise<readonly MetricHistory[]> =>
  Promise.all(
    [200 * MINUTE, 4 * DAY].map((length) =>
      history({ since: String(STORED_UNTIL - length), until: String(STORED_UNTIL) }),
    ),
  );

const usage = async (): Promise<FleetUsage | undefined> =>
  (await stack.server.api.get<{ items: FleetUsage[] }>('/api/v1/fleet-usage', { databases: 'default/shop' }))
    .items[0];

const knownDetails = ({ members }: MetricHistory): readonly string[] =>
  DETAIL_METRICS.filter((metric) => members[0]?.values[metric].some((value) => value !== null));

beforeAll(async () => {
  const executable = await installRelease('0.4.0');
  stack = await Stack.start({ executable });
  await Database.create(stack, 'shop', { type: 'ReplicaSet', members: 1, version: MONGODB_7 });
  const uid = (await stack.object('mongodb', 'shop'))?.metadata.uid ?? '';
  const url = storeUrlOf(path.join(stack.dir, 'server'));
  execFileSync(process.execPath, ['--input-type=module', '--eval', STORE_HISTORY, url, uid], {
    cwd: path.join(executable, '../..'),
  });
  released = await storedHistories();
  pids = stack.mongods();
  await stack.upgrade();
});
afterAll(() => stack?.stop());

test('the stored history has the same values, and the newer metrics are unknown', async () => {
  for (const { members } of released)
    expect(members[0]?.values.connections.filter(Boolean).length).toBeGreaterThan(70);
  const upgraded = await storedHistories();
  expect(upgraded).toMatchObject(
    released.map(({ start, stepMillis, members }) => ({
      start,
      stepMillis,
      members: members.map(({ values }) => ({ values })),
    })),
  );
  expect(upgraded.flatMap(knownDetails)).toEqual([]);
});

test('the console charts the stored history', async () => {
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const errors: string[] = [];
  const page = await openDatabase(browser, stack.server, 'shop', errors);
  await page.goto('/databases/default/shop/metrics?hours=168');
  await expect.poll(() => page.locator('.uplot').count(), { timeout: LONG / 2 }).toBeGreaterThanOrEqual(9);
  expect([...(await inspect(page, 'history-released')), ...errors]).toEqual([]);
});

test('the new agent adds the other metrics, without a restart of its member', async () => {
  await stack.until(
    async () => knownDetails(await history()).length === DETAIL_METRICS.length,
    'all metrics',
  );
  expect((await history()).databases).toContainEqual(
    expect.objectContaining({ replicaSet: 'shop', name: 'admin' }),
  );
  await expect.poll(usage, { timeout: LONG / 2 }).toMatchObject({
    dataBytes: expect.any(Number),
    operationsPerSecond: expect.any(Number),
    disk: { member: 'shop-0' },
  });
  expect(stack.mongods()).toEqual(pids);
});
