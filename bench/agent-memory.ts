/**
 * What one more member costs the agent in memory. One-member clusters are added step by step; at every step the agent is
 * asked, through the debugger its Node opens on SIGUSR1, to collect garbage and say how much memory it uses. The slopes of
 * the straight lines through the points are the results; the processes of the members themselves are not in them.
 */
import { replicaSet } from '../test/support/documents.ts';
import { Stack } from '../test/support/stack.ts';
import { type Debugger, memoryAfterCollection, openDebugger } from './debugger.part.ts';
import { type BenchResult, freeRange, load, measured, rssBytes, say, sleep, slope } from './lib.ts';

export const name = 'agent-memory';

/** Numbers of members at which memory is read. */
const STEPS = (process.env['BELAY_BENCH_STEPS'] ?? '2,7,12,17,22').split(',').map(Number);
/** After the last member became Ready: pools shrink, clients that did their work close. */
const CALM_SECONDS = Number(process.env['BELAY_BENCH_CALM_SECONDS'] ?? 75);
const MIB = 2 ** 20;

interface Point {
  readonly members: number;
  readonly rss: number;
  readonly heap: number;
  readonly external: number;
}

/** See the head of this file. */
export async function run(): Promise<readonly BenchResult[]> {
  // Port 0: whichever is free.
  const stack = await Stack.start({ env: { NODE_OPTIONS: '--inspect-port=127.0.0.1:0' } });
  try {
    const debug = await openDebugger(stack);
    const points: Point[] = [];
    for (const members of STEPS) {
      await grow(stack, members);
      await sleep(CALM_SECONDS * 1_000);
      points.push(await read(stack, debug, members));
      say(JSON.stringify(points.at(-1)));
    }
    debug.close();
    const per = (key: 'rss' | 'heap' | 'external'): number =>
      slope(points.map((point) => [point.members, point[key]])) / MIB;
    const detail = { points, load: load() };
    return [
      measured('agent-memory: RSS per extra member', per('rss'), 'MiB', { below: 2, detail }),
      measured('agent-memory: heap and buffers per extra member', per('heap') + per('external'), 'MiB', {
        below: 2,
        detail: { heap: per('heap'), external: per('external') },
      }),
    ];
  } finally {
    await stack.stop();
  }
}

let made = 0;

async function grow(stack: Stack, members: number): Promise<void> {
  const names: string[] = [];
  for (; made < members; made++) {
    const cluster = `m${made}`;
    names.push(cluster);
    await stack.apply(replicaSet(cluster, { members: 1, port: await freeRange(1) }));
  }
  for (const cluster of names) await stack.untilReady(cluster);
}

async function read(stack: Stack, debug: Debugger, members: number): Promise<Point> {
  const usage = await memoryAfterCollection(debug);
  const rss = rssBytes(stack.agents.get('local')?.pid as number);
  return { members, rss, heap: usage.heapUsed, external: usage.external };
}
