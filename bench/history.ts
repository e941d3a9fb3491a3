/** The size of a full metric history in both stores, and the time that the console needs to chart it. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { sql } from 'kysely';
import type { Page } from 'playwright-core';
import { DAY, GIB, HOUR, KIB, MINUTE } from '../src/base/units.ts';
import { type DatabaseSize, LARGEST_DATABASES } from '../src/protocol/monitor.ts';
import { gridOver, peaksOf } from '../src/protocol/peaks.ts';
import { storeUrlOf } from '../src/server/auth/masterKey.ts';
import { systemClock } from '../src/server/core/clock.ts';
import { blocksOf, type Series } from '../src/server/features/history/blocks.ts';
import { sizeBlocksOf } from '../src/server/features/history/sizes.ts';
import { dialectOf, openStore } from '../src/store/open.ts';
import { launchBrowser, openDatabase } from '../test/support/browser.ts';
import { noisySample, storeHistory } from '../test/support/history.ts';
import { ROOT, Stack } from '../test/support/stack.ts';
import { ManualClock } from '../test/support/store/clock.ts';
import { startPostgres } from '../test/support/store/postgres.ts';
import { clusterName, fillStore, MEMBERS, writeFleet } from './fleet.part.ts';
import { converged, FakeAgents, fill, fleetSize, startServer } from './fleetProcesses.part.ts';
import { type BenchResult, compared, load, measured, median } from './lib.ts';

export const name = 'history';
export const withoutMongodb = true;
const ROUNDS = Number(process.env['BELAY_BENCH_ROUNDS'] ?? 9);
const DAYS = 40;

const membersOf = (uid: string, group: string): readonly Series[] =>
  Array.from({ length: MEMBERS }, (_, i) => ({ uid, group, name: `${group}-${i}` }));

/** The worst case: the names have the maximum length, and other databases are the largest in every hour. */
const largestIn = (hour: number): readonly DatabaseSize[] =>
  Array.from({ length: LARGEST_DATABASES }, (_, i) => ({
    name: `${hour}-${i}-`.padEnd(63, 'x'),
    bytes: hour * GIB,
  }));

export async function* run(): AsyncGenerator<BenchResult> {
  const directory = mkdtempSync(path.join(tmpdir(), 'belay-history-'));
  yield await size(path.join(directory, 'store.db')).finally(() => rmSync(directory, { recursive: true }));
  const postgres = await startPostgres();
  yield await size(postgres.url).finally(() => postgres.stop());
  yield await charts();
}

/** Includes indexes and free pages. */
async function size(url: string): Promise<BenchResult> {
  const clock = new ManualClock();
  const store = await openStore(url, { clock });
  const { db, name: dialect } = await dialectOf(url, clock);
  const query =
    dialect === 'sqlite'
      ? sql<{
          bytes: number;
        }>`select page_count * page_size as bytes from pragma_page_count(), pragma_page_size()`
      : sql<{ bytes: number }>`select pg_total_relation_size('metric_blocks') as bytes`;
  const bytes = async (): Promise<number> => Number((await query.execute(db)).rows[0]?.bytes);
  try {
    const members: Series[] = [];
    for (const name of ['orders-production', 'billing-production', 'sessions-production']) {
      const { metadata } = await store.create({ kind: 'MongoDB', namespace: 'default', name, spec: {} });
      members.push(...membersOf(metadata.uid, name));
    }
    const empty = await bytes();
    for (let hour = 0; hour < 24 * DAYS; hour++) {
      const grid = gridOver(clock.now(), clock.now() + HOUR - 1, MINUTE);
      const times = Array.from({ length: grid.count }, (_, i) => grid.start + i * MINUTE);
      clock.advance(HOUR);
      await store.expireBlocks();
      await store.mergeBlocks(
        blocksOf(
          members.map((one) => [
            one,
            peaksOf(
              times.map((at) => noisySample(at, one.name)),
              grid,
            ),
          ]),
        ),
      );
      // The members of a replica set share these blocks, but a set can have one member.
      const sizes = members.map(({ uid, name }) => ({ uid, group: name, largest: largestIn(hour) }));
      await store.mergeBlocks(sizeBlocksOf(sizes, grid.start));
      // Autovacuum would run about this often: when a fifth of the rows are dead.
      if (dialect === 'postgres' && hour % 6 === 0) await sql`vacuum metric_blocks`.execute(db);
    }
    const each = ((await bytes()) - empty) / members.length / KIB;
    return measured(`history: size for one member after ${DAYS} days, ${dialect}`, each, 'KiB', {
      below: 250,
    });
  } finally {
    await Promise.all([store.close(), db.destroy()]);
  }
}

async function charts(): Promise<BenchResult> {
  const size = fleetSize(0);
  const stack = await Stack.start({ agents: [] });
  const browser = await launchBrowser();
  let agents: FakeAgents | null = null;
  try {
    const fleet = await fill(stack, async (dataDir, url) => {
      const filled = await fillStore(dataDir, size, [url]);
      const store = await openStore(storeUrlOf(dataDir), { clock: systemClock });
      for (const member of membersOf(filled.uids[0] ?? '', clusterName(0)))
        await storeHistory(store, member, [Date.now() - 35 * DAY, Date.now()]);
      await store.close();
      return filled;
    });
    const started = await startServer(stack);
    agents = new FakeAgents(ROOT, writeFleet(stack.dir, fleet));
    await converged(stack, size, started);
    const page = await openDatabase(browser, stack.server, clusterName(0), []);
    const [hour, month]: [number[], number[]] = [[], []];
    for (let i = 0; i < ROUNDS; i++) {
      hour.push(await draw(page, 1));
      month.push(await draw(page, 840));
    }
    return compared('history: charts of 35 days, against one hour', median(month), 'ms', median(hour), {
      ratioAtMost: 1.5,
      detail: { rounds: ROUNDS, load: load() },
    });
  } finally {
    agents?.stop();
    await browser.close();
    await stack.stop();
  }
}

/** Milliseconds from the request for the history until all charts are drawn. */
async function draw(page: Page, hours: number): Promise<number> {
  await page.goto(`/databases/default/${clusterName(0)}/metrics?hours=${hours}`, { waitUntil: 'commit' });
  return page.evaluate(`new Promise(function poll(done, fail) {
    const request = performance.getEntriesByType('resource').find(({ name }) => name.includes('metric-history'));
    const charts = document.querySelectorAll('.charts figure').length;
    if (charts > 0 && document.querySelectorAll('.uplot').length === charts) done(performance.now() - request.startTime);
    else if (performance.now() > 60000) fail(new Error('no charts'));
    else requestAnimationFrame(() => poll(done, fail));
  })`);
}
