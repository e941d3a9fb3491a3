/**
 * The fleet page with 10,000 databases against 10, in Chromium with an empty cache. The REST API and its index are the
 * product's; the databases are put straight into the informer's cache and are not reconciled.
 */
import type { Browser } from 'playwright-core';
import { Informer } from '../src/engine/informer.ts';
import { launchBrowser } from '../test/support/browser.ts';
import { type ApiRig, makeApi } from '../test/support/server/rig.ts';
import { clusterName, clusterSpec, hostName } from './fleet.part.ts';
import { type BenchResult, compared, load, median } from './lib.ts';

export const name = 'console';
export const withoutMongodb = true;
const ROUNDS = Number(process.env['BELAY_BENCH_ROUNDS'] ?? 5);

async function serve(size: number): Promise<ApiRig> {
  const spec = clusterSpec({});
  const api = await makeApi((deps) => {
    const informer = new Informer({ ...deps, kinds: [] });
    for (let i = 0; i < size; i++)
      informer.upsert({
        kind: 'MongoDB',
        metadata: {
          uid: `${i}`,
          namespace: `team-${i % 100}`,
          name: clusterName(i),
          generation: 1,
          resourceVersion: '1',
          creationTimestamp: '',
          deletionTimestamp: null,
          labels: { tier: 'production' },
          annotations: {},
          finalizers: [],
        },
        spec,
        status: {
          observedGeneration: 1,
          phase: i % 50 === 0 ? 'Degraded' : 'Ready',
          conditions: [],
          members: [0, 1, 2].map((member) => ({
            name: `${clusterName(i)}-${member}`,
            hostName: hostName((3 * i + member) % 2000),
          })),
        },
      });
    return { informer };
  });
  await api.app.listen({ host: '127.0.0.1', port: 0 });
  return api;
}

/** Milliseconds from the navigation until the rows are there, and until a search has been answered too. */
async function visit(browser: Browser, api: ApiRig): Promise<readonly number[]> {
  const page = await browser.newPage({ baseURL: api.app.listeningOrigin });
  const { body } = await api.call('POST', '/api/v1/sign-in-links');
  // Measured in the page, because Playwright polls at growing intervals.
  const when = (rows: string): Promise<number> =>
    page.evaluate(`new Promise(function poll(done, fail) {
      if (document.querySelectorAll('tbody tr').length ${rows}) done(performance.now());
      else if (performance.now() > 120000) fail(new Error('no rows'));
      else requestAnimationFrame(() => poll(done, fail));
    })`);
  await page.goto(body.path, { waitUntil: 'commit' });
  const shown = await when('>= 10');
  await page.getByLabel('Search').fill(clusterName(7));
  const searched = await when('=== 1');
  await page.close();
  return [shown, searched];
}

export async function run(): Promise<readonly BenchResult[]> {
  const browser = await launchBrowser();
  const [small, large] = [await serve(10), await serve(10_000)];
  try {
    // The first visit builds the console.
    await visit(browser, small);
    const rounds: Record<'small' | 'large', readonly number[]>[] = [];
    for (let i = 0; i < ROUNDS; i++)
      rounds.push({ small: await visit(browser, small), large: await visit(browser, large) });
    return ['shown', 'shown and searched'].map((what, i) =>
      compared(
        `console: 10,000 databases ${what}, against 10`,
        median(rounds.map((round) => round.large[i]!)),
        'ms',
        median(rounds.map((round) => round.small[i]!)),
        { ratioAtMost: 2, detail: { rounds: ROUNDS, load: load() } },
      ),
    );
  } finally {
    await Promise.all([browser.close(), small.close(), large.close()]);
  }
}
