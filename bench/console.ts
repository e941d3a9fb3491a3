/**
 * The time until each page of the console is usable, in Chromium. The control plane has 1,000 converged databases on fake
 * agents, and one on a real agent, with backups and a log of a million lines.
 */
import { globSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { HOUR, SECOND } from '../src/base/units.ts';
import { LOGS_KEPT } from '../src/system/logRotation.ts';
import { launchBrowser, openPage } from '../test/support/browser.ts';
import { resticEnvironment } from '../test/support/restic.ts';
import { ROOT, Stack } from '../test/support/stack.ts';
import { clusterName, fillStore, writeFleet } from './fleet.part.ts';
import {
  converged,
  FakeAgents,
  FLEET_STACK,
  fill,
  fleetSize,
  startServer,
  untilIdle,
} from './fleetProcesses.part.ts';
import { type BenchResult, load, measured, median } from './lib.ts';
import { createShop } from './shop.part.ts';

export const name = 'console';
const ROUNDS = Number(process.env['BELAY_BENCH_ROUNDS'] ?? 3);
const SIZE = fleetSize(0.1);
const LOG_LINES = 1_000_000;
const SHOP = '/databases/default/shop';

/** Each page, and a selector of what a user waits for there. */
const PAGES: Readonly<Record<string, string>> = {
  '/': 'tbody tr:nth-child(25)',
  [`/?search=${clusterName(7)}`]: 'tbody tr:only-child',
  '/new': '.fields input',
  '/adopt': 'form input',
  '/migrate': 'form input',
  '/incidents': 'tbody tr, .empty strong',
  '/storages': 'tbody tr',
  '/hosts': 'tbody tr:nth-child(10)',
  '/notifications': '.empty strong',
  '/production': '.problems li',
  '/tokens': 'tbody tr',
  '/audit': 'tbody tr',
  [SHOP]: '.members li',
  [`${SHOP}/metrics`]: '.uplot',
  [`${SHOP}/configuration`]: '.fields input',
  [`${SHOP}/activity`]: 'tbody tr',
  [`${SHOP}/backups`]: 'tbody tr',
  [`${SHOP}/restore`]: '.finish button',
  [`${SHOP}/connect`]: 'tbody tr',
  [`${SHOP}/queries`]: '.card',
  [`${SHOP}/rehearsals`]: '.empty strong',
  [`${SHOP}/advisories`]: 'tbody tr',
  [`${SHOP}/logs`]: '.log details',
};

/** Writes the rotated files of the member's log, with the lines of the hour before `end`. */
function fillLog(stack: Stack, end: number): void {
  const [log] = globSync(path.join(stack.agentDir(), 'services/*/mongod.log'));
  const perFile = Math.ceil(LOG_LINES / LOGS_KEPT);
  const line = (n: number): string => {
    const t = { $date: new Date(end - HOUR + (n * HOUR) / LOG_LINES).toISOString() };
    const attr = { remote: `10.0.0.7:${30_000 + (n % 30_000)}`, connectionId: n, connectionCount: 12 };
    return `${JSON.stringify({ t, s: 'I', c: 'NETWORK', id: 22943, ctx: 'listener', msg: 'Connection accepted', attr })}\n`;
  };
  for (let file = 0; file < LOGS_KEPT; file++)
    writeFileSync(
      `${log}.${LOGS_KEPT - file}`,
      Array.from({ length: perFile }, (_, i) => line(file * perFile + i)).join(''),
    );
}

/** The page's clock when the selector matches and nothing is loading. It is read in the page, because Playwright polls slowly. */
const whenShown = (page: Page, selector: string): Promise<number> =>
  page.evaluate(`new Promise(function poll(done, fail) {
    const isLoading = document.querySelector('[aria-label=Loading]') !== null;
    if (!isLoading && document.querySelector(${JSON.stringify(selector)})) setTimeout(() => done(performance.now()));
    else if (performance.now() > 60000) fail(new Error(location + ': ' + document.body.innerText));
    else requestAnimationFrame(() => poll(done, fail));
  })`);

async function open(page: Page, url: string, selector: string): Promise<number> {
  await page.goto('about:blank');
  await page.goto(url, { waitUntil: 'commit' });
  return whenShown(page, selector);
}

async function* measure(browser: Browser, stack: Stack, logEnd: number): AsyncGenerator<BenchResult> {
  const signIn = async (): Promise<readonly [Page, number]> => {
    const page = await openPage(browser, stack.server.url, []);
    const link = await stack.server.api.request<{ path: string }>('POST', '/api/v1/sign-in-links');
    return [page, await open(page, link.path, PAGES['/']!)];
  };
  const result = async (what: string, visit: () => Promise<number>): Promise<BenchResult> => {
    const times: number[] = [];
    for (let round = 0; round < ROUNDS; round++) times.push(Math.round(await visit()));
    return measured(`console: ${what}`, median(times), 'ms', {
      below: SECOND,
      detail: { times, load: load() },
    });
  };
  // The first visit builds the console.
  const [page] = await signIn();
  for (const [url, selector] of Object.entries(PAGES))
    yield await result(url, () => open(page, url, selector));
  const logAt = (until: number): string =>
    `${SHOP}/logs?${new URLSearchParams({ since: new Date(logEnd - HOUR).toISOString(), until: new Date(until).toISOString() })}`;
  yield await result('the whole log as a period', () => open(page, logAt(Date.now()), '.log details'));
  yield await result('the first half of the log', () => open(page, logAt(logEnd - HOUR / 2), '.log details'));
  await page.close();
  yield await result('sign-in and /, with an empty cache', async () => {
    const [fresh, millis] = await signIn();
    await fresh.context().close();
    return millis;
  });
}

export async function* run(): AsyncGenerator<BenchResult> {
  const logEnd = Date.now();
  const stack = await Stack.start({
    ...FLEET_STACK,
    env: { ...FLEET_STACK.env, ...(await resticEnvironment()) },
  });
  const browser = await launchBrowser();
  let agents: FakeAgents | undefined;
  try {
    // It is placed before the fake hosts exist.
    await createShop(stack);
    fillLog(stack, logEnd);
    const fleet = await fill(stack, (dataDir, url) => fillStore(dataDir, SIZE, [url]));
    const started = await startServer(stack);
    agents = new FakeAgents(ROOT, writeFleet(stack.dir, fleet));
    await converged(stack, { hosts: SIZE.hosts + 1, clusters: SIZE.clusters + 1 }, started);
    await untilIdle(stack);
    yield* measure(browser, stack, logEnd);
  } finally {
    agents?.stop();
    await browser.close();
    await stack.stop();
  }
}
