/**
 * What each private interface in `src/internals/` saves: the CPU time and peak memory of a workload with it and without it.
 * One member has BELAY_BENCH_MEGABYTES (400) of documents, and their inserts in its oplog.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync } from 'node:fs';
import { promisify } from 'node:util';
import { MIB } from '../src/base/units.ts';
import { ROOT, Source } from '../test/support/migration/source.ts';
import { MONGODB_7 } from '../test/support/mongodb.ts';
import type { Task } from './internals.part.ts';
import { AGENT_ENVIRONMENT, AGENT_FLAGS, type BenchResult, compared, load, median } from './lib.ts';

export const name = 'internals';

const MEGABYTES = Number(process.env['BELAY_BENCH_MEGABYTES'] ?? 400);
const ROUNDS = 3;
const CASES: readonly (readonly [Task['workload'], ...Task['without'][]])[] = [
  ['upload', 'collections', 'heapGrowth'],
  ['read', 'collections', 'heapGrowth', 'zlibFields'],
  ['cache', 'heapGrowth'],
  ['verify', 'cursorReply'],
  ['copy', 'documentSequence'],
];

interface Usage {
  readonly cpuMillis: number;
  readonly peakBytes: number;
}

async function measure(task: Task): Promise<Usage> {
  const args = [
    ...(task.workload === 'cache' ? [] : AGENT_FLAGS),
    `${import.meta.dirname}/internals.part.ts`,
    JSON.stringify(task),
  ];
  const env = { ...process.env, ...AGENT_ENVIRONMENT };
  return JSON.parse((await promisify(execFile)(process.execPath, args, { env })).stdout);
}

async function fill(source: Source): Promise<void> {
  const orders = (await source.connect()).db('shop').collection('orders');
  const order = (n: number): object => ({
    customer: n,
    status: 'open',
    address: { city: `city ${n % 100}`, zip: n },
    lines: [1, 2].map((line) => ({ line, product: n * line })),
    text: randomBytes(100).toString('hex').repeat(4),
  });
  for (let megabyte = 0; megabyte < MEGABYTES; megabyte++)
    await orders.insertMany(Array.from({ length: 1_000 }, (_, n) => order(n)));
}

export async function* run(): AsyncGenerator<BenchResult> {
  const source = await Source.start({ version: MONGODB_7, args: ['--oplogSize', '2000'] });
  try {
    await fill(source);
    let directory = '';
    for (const [workload, ...removed] of CASES) {
      const usages = new Map(['nothing' as const, ...removed].map((without) => [without, [] as Usage[]]));
      for (let round = 0; round < ROUNDS; round++)
        for (const [without, results] of usages) {
          if (workload === 'upload') directory = mkdtempSync(`${source.dir}/archive-`);
          results.push(
            await measure({ workload, without, uri: source.uri(ROOT), ca: source.caPem, directory }),
          );
        }
      const middle = (without: Task['without'], field: keyof Usage): number =>
        median(usages.get(without)!.map((usage) => usage[field]));
      for (const without of removed) {
        const subject = `internals: ${workload} without ${without}`;
        yield compared(
          `${subject}, CPU`,
          middle(without, 'cpuMillis'),
          'ms',
          middle('nothing', 'cpuMillis'),
          { detail: { load: load() } },
        );
        yield compared(
          `${subject}, memory`,
          middle(without, 'peakBytes') / MIB,
          'MiB',
          middle('nothing', 'peakBytes') / MIB,
        );
      }
    }
  } finally {
    await source.stop();
  }
}
