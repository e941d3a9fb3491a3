import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, statfsSync } from 'node:fs';
import path from 'node:path';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { MetricHistory } from '../../../src/api/history.ts';
import { DAY, HOUR, KIB, MIB, MINUTE } from '../../../src/base/units.ts';
import { gridOver, valuesOf } from '../../../src/protocol/peaks.ts';
import { storeUrlOf } from '../../../src/server/auth/masterKey.ts';
import { systemClock } from '../../../src/server/core/clock.ts';
import { DETAILS, readStored, type Series } from '../../../src/server/features/history/blocks.ts';
import { openStore } from '../../../src/store/open.ts';
import { inspect, launchBrowser, openDatabase } from '../../support/browser.ts';
import { Database } from '../../support/database.ts';
import { storeHistory } from '../../support/history.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { kill, LONG, Stack, terminate } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let store: Awaited<ReturnType<typeof openStore>>;
let series: Series;

const history = (query = ''): Promise<MetricHistory> =>
  stack.server.api.request('GET', `/api/v1/namespaces/default/mongodb/orders/metric-history?${query}`);
const connections = async (query?: string): Promise<readonly (number | null)[]> =>
  (await history(query)).members[0]?.values.connections ?? [];
const warning = async (): Promise<string | undefined> =>
  (await db.status()).warnings?.find((text) => text.includes('will be full'));

function freeBytes(): number {
  const { bavail, bsize } = statfsSync(stack.agentDir());
  return bavail * bsize;
}

describe.skipIf(process.getuid?.() !== 0)('a member on a small disk', { timeout: LONG }, () => {
  beforeAll(async () => {
    stack = await Stack.start({ agents: [] });
    mkdirSync(stack.agentDir());
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1200m,mode=700', 'tmpfs', stack.agentDir()]);
    store = await openStore(storeUrlOf(path.join(stack.dir, 'server')), { clock: systemClock });
    return async () => {
      await store.close();
      execFileSync('umount', ['--lazy', stack.agentDir()]);
      await stack.stop();
    };
  }, LONG);

  test('gets a warning that names the growing collection, with remedies that work', async () => {
    await stack.startAgent('local');
    const additionalMongodConfig = {
      storage: { directoryPerDB: true },
      setParameter: { minSnapshotHistoryWindowInSeconds: 0 },
    };
    db = await Database.create(stack, 'orders', {
      type: 'ReplicaSet',
      members: 1,
      version: MONGODB_7,
      maintenance: { interruption: 'Allowed' },
      additionalMongodConfig,
    });
    series = {
      uid: (await stack.object('mongodb', 'orders'))?.metadata.uid ?? '',
      group: 'orders',
      name: 'orders-0',
    };
    const client = await stack.connect('orders', 'databaseAdmin');
    onTestFinished(() => client.close());
    const events = client.db('shop').collection('events');
    await events.insertMany(Array.from({ length: 3000 }, (_, n) => ({ n, data: randomBytes(16 * KIB) })));
    await db.command({ fsync: 1 });
    await events.deleteMany({ n: { $lt: 2400 } });
    await stack.until(async () => {
      await client.db('shop').collection('ticks').insertOne({});
      await db.command({ fsync: 1 });
      return (await client.db('shop').command({ collStats: 'events' }))['freeStorageSize'] > 30 * MIB;
    }, 'unused space');

    const [now, free] = [Date.now(), freeBytes()];
    const shrinking = (at: number) => ({ diskFreeBytes: free * (1 + (now - at) / (4 * DAY)) });
    await storeHistory(store, series, [now - 6 * DAY, now - 5 * DAY], shrinking);
    await storeHistory(store, series, [now - 4 * DAY, now - HOUR - MINUTE], shrinking);
    await stack.until(async () => (await warning()) !== undefined, 'the warning');
    expect(await warning()).toMatch(
      /orders-0 will be full in about \d days.* MiB of shop\.events \([\d.]+ MiB unused\)/,
    );
    expect(await warning()).toContain('MiB of oplog');
    expect(await stack.run('describe', 'mongodb', 'orders')).toMatch(
      /of shop\.events: +belay compact orders/,
    );

    const before = freeBytes();
    await stack.run('compact', 'orders');
    expect(freeBytes() - before).toBeGreaterThan(20 * MIB);
    execFileSync('mount', ['-o', 'remount,size=4g', stack.agentDir()]);
    await stack.until(async () => (await warning()) === undefined, 'the end of the warning');
  });

  test('keeps its curves after the loss of its host and a crash of the control plane', async () => {
    await stack.until(async () => {
      const grid = gridOver(Date.now() - 30 * MINUTE, Date.now(), MINUTE);
      const peaks = (await readStored(store, series, grid, DETAILS)).get(series.name);
      return peaks !== undefined && valuesOf(peaks, 'primary').some(Boolean);
    }, 'stored samples');
    const live = await connections();
    for (const pid of [stack.agents.get('local')?.pid, stack.server.process.pid, ...stack.mongods()])
      if (pid) kill(pid);
    stack.server = await stack.startServer('server');

    expect(await history()).toMatchObject({
      stepMillis: 15_000,
      members: [{ error: expect.stringContaining('not connected') }],
    });
    const kept = await connections();
    expect(live).toContain(kept.find(Boolean));
    expect(new Set(kept.slice(0, 120))).toEqual(new Set([null]));
    expect(await history('hours=48&points=3000')).toMatchObject({ stepMillis: MINUTE });
    expect(await history('hours=840&points=3000')).toMatchObject({ stepMillis: HOUR });
    const [fine, coarse] = [
      await connections('hours=840&points=3000'),
      await connections('hours=840&points=10'),
    ];
    expect(Math.max(...coarse.map(Number))).toBe(Math.max(...fine.map(Number)));
  });

  test('is charted with a range, and marks for its incident and changes', async () => {
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const errors: string[] = [];
    const page = await openDatabase(browser, stack.server, 'orders', errors);
    await page.getByRole('link', { name: 'Metrics', exact: true }).click();
    const chart = page.locator('.u-over').first();
    await chart.locator('.chart-label[title*="orders-0 is primary"]').first().waitFor();
    await chart.getByTitle('primary orders-0').first().waitFor({ state: 'attached' });
    await page.getByLabel('Range').selectOption('Last 7 days');
    await page.getByText('worst value in 1 h').waitFor();
    expect(await inspect(page, 'history-week')).toEqual([]);
    await chart.dragTo(chart, { sourcePosition: { x: 50, y: 50 }, targetPosition: { x: 200, y: 50 } });
    await page.waitForURL(/since=\d+&until=\d+/);
    await page.getByLabel('Range').selectOption('Last hour');
    await chart.locator('.chart-shaded').first().waitFor({ timeout: stack.patience });
    await page.getByText('Marks in this range').click();
    expect([...(await inspect(page, 'history-hour')), ...errors]).toEqual([]);
  });

  test('has no history with --no-metric-history', async () => {
    await terminate(stack.server.process);
    stack.server = await stack.startServer('server', { args: ['--no-metric-history'] });
    expect(await history()).toMatchObject({ recording: false });
    expect((await connections('hours=48')).filter(Boolean)).toEqual([]);
  });
});
