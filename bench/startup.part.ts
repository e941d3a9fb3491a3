/**
 * Apply to Ready with TLS and a user, against mongodb-runner starting the same topology from the same binary
 * without TLS or users. The two take turns, so that the machine's load affects both.
 */
import path from 'node:path';
import { MongoCluster, type MongoClusterOptions } from 'mongodb-runner';
import { Database, type Fields } from '../test/support/database.ts';
import { MONGODB_DIR } from '../test/support/mongodb.ts';
import { LONG, Stack } from '../test/support/stack.ts';
import { VERSION } from './build.part.ts';
import { type BenchResult, compared, load, median, say } from './lib.ts';

type RunnerOptions = Omit<MongoClusterOptions, 'tmpDir'>;

export interface Topology {
  readonly title: string;
  readonly spec: Fields;
  readonly runner: RunnerOptions;
  readonly rounds: number;
  readonly ratioAtMost: number;
}

export async function compareStartup(topology: Topology): Promise<readonly BenchResult[]> {
  const rounds = Number(process.env['BELAY_BENCH_ROUNDS'] ?? topology.rounds);
  const stack = await Stack.start();
  stack.patience = LONG;
  try {
    const belay: number[] = [];
    const runner: number[] = [];
    for (let i = 0; i < rounds; i++) {
      runner.push(await withRunner(stack.dir, topology.runner));
      belay.push(await withBelay(stack, `bench${i}`, topology.spec));
      say(`round ${i + 1}: mongodb-runner ${runner[i]} ms, belay ${belay[i]} ms`);
    }
    return [
      compared(topology.title, median(belay), 'ms', median(runner), {
        ratioAtMost: topology.ratioAtMost,
        detail: { against: 'mongodb-runner', load: load(), belay, runner },
      }),
    ];
  } finally {
    await stack.stop();
  }
}

async function withRunner(tmpDir: string, options: RunnerOptions): Promise<number> {
  const started = performance.now();
  const binDir = path.join(MONGODB_DIR, VERSION, 'bin');
  const cluster = await MongoCluster.start({ ...options, binDir, tmpDir });
  const millis = Math.round(performance.now() - started);
  await cluster.close();
  return millis;
}

async function withBelay(stack: Stack, set: string, spec: Fields): Promise<number> {
  const [started, at] = [performance.now(), Date.now()];
  const database = await Database.create(stack, set, { ...spec, version: VERSION });
  const millis = Math.round(performance.now() - started);
  const steps = (await database.journal()).map((entry) => [entry.step, new Date(entry.at).getTime() - at]);
  say(`steps began at ${JSON.stringify(Object.fromEntries(steps))}`);
  await database.delete();
  return millis;
}
