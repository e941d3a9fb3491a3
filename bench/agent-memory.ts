/**
 * The agent's memory per member. One-member databases are added in steps, and after each the agent's memory is read
 * after a garbage collection. The result is the slope, and excludes the members' own processes.
 */
import { replicaSet } from '../test/support/documents.ts';
import { Stack } from '../test/support/stack.ts';
import { VERSION } from './build.part.ts';
import { type Debugger, memoryAfterCollection, openDebugger } from './debugger.part.ts';
import { type BenchResult, freeRange, load, measured, rssBytes, say, sleep, slope } from './lib.ts';

export const name = 'agent-memory';

/** Numbers of members at which memory is read. */
const STEPS = (process.env['BELAY_BENCH_STEPS'] ?? '2,7,12,17,22').split(',').map(Number);
/** The settling time after the last member is Ready, in which idle connections close. */
const CALM_SECONDS = Number(process.env['BELAY_BENCH_CALM_SECONDS'] ?? 75);
const MIB = 2 ** 20;

interface Point {
  readonly members: number;
  readonly rss: number;
  readonly heap: number;
  readonly external: number;
}

export async function run(): Promise<readonly BenchResult[]> {
  // Port 0 selects a free port.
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
    await stack.apply(replicaSet(cluster, { members: 1, version: VERSION, port: await freeRange(1) }));
  }
  for (const cluster of names) await stack.untilReady(cluster);
}

async function read(stack: Stack, debug: Debugger, members: number): Promise<Point> {
  const usage = await memoryAfterCollection(debug);
  const rss = rssBytes(stack.agents.get('local')?.pid as number);
  return { members, rss, heap: usage.heapUsed, external: usage.external };
}
