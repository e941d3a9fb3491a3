/**
 * What monitoring costs.
 *
 * Throughput: one mongod serves a steady workload and logs 1 % of it as slow, while Prometheus and an open console poll
 * Belay. In every other round the agent and the control plane are suspended, which leaves the same process alone. Their
 * periodic work then falls into the remaining rounds, so the result errs against Belay.
 *
 * Memory: the agent's heap after it has read a log of ever new query shapes, and after ten times as much.
 */
import { appendFileSync, readFileSync } from 'node:fs';
import type { SlowQueryReport } from '../src/protocol/queries.ts';
import { Database } from '../test/support/database.ts';
import { kill, Stack } from '../test/support/stack.ts';
import { VERSION } from './build.part.ts';
import { memoryAfterCollection, openDebugger } from './debugger.part.ts';
import {
  type BenchResult,
  compared,
  cpuMillis,
  load,
  round,
  rssBytes,
  sleep,
  standardError,
  until,
} from './lib.ts';
import { type Orders, startWorkload } from './workload.part.ts';

export const name = 'monitoring';

const SECONDS = Number(process.env['BELAY_BENCH_SECONDS'] ?? 300);
const ENTRIES = Number(process.env['BELAY_BENCH_ENTRIES'] ?? 20_000);
const ROUND_MILLIS = 500;
const MIB = 2 ** 20;
const ORDERS = '/api/v1/namespaces/default/mongodb/orders';
/** Seconds between requests, as in the console and the packaged Prometheus configuration. */
const POLLS: Readonly<Record<string, number>> = {
  '/api/v1/metrics': 30,
  [`${ORDERS}/metric-history`]: 15,
  [`${ORDERS}/slow-queries`]: 15,
  [`${ORDERS}/current-ops`]: 3,
  [`${ORDERS}/unused-indexes`]: 120,
};

export async function run(): Promise<readonly BenchResult[]> {
  const stack = await Stack.start({ env: { NODE_OPTIONS: '--inspect-port=127.0.0.1:0' } });
  try {
    const db = await Database.create(stack, 'orders', {
      type: 'ReplicaSet',
      members: 1,
      version: VERSION,
      additionalMongodConfig: { operationProfiling: { slowOpThresholdMs: 0, slowOpSampleRate: 0.01 } },
    });
    const speed = await db.withClient((client) => throughput(stack, client.db('shop').collection('orders')));
    return [speed, await memory(db)];
  } finally {
    await stack.stop();
  }
}

async function throughput(stack: Stack, orders: Orders): Promise<BenchResult> {
  const belay = [stack.server.process.pid, stack.agents.get('local')?.pid] as number[];
  const cpu = (): number[] => belay.map(cpuMillis);
  const poll = async (route: string): Promise<void> => {
    const response = await fetch(stack.server.url + route, {
      headers: { authorization: `Bearer ${stack.server.token}` },
    });
    await response.text();
    if (!response.ok) failedPolls++;
  };
  let failedPolls = 0;
  const { done, stop } = await startWorkload(orders);
  await Promise.all([sleep(Math.min(10, SECONDS) * 1000), ...Object.keys(POLLS).map(poll)]);

  const managed = { operations: 0, millis: 0, rates: [] as number[] };
  const alone = { ...managed, rates: [] as number[] };
  const polls: Promise<void>[] = [];
  const cpuBefore = cpu();
  for (let at = 0; at < (SECONDS * 1000) / ROUND_MILLIS; at++) {
    // The order A B B A cancels a drift.
    const side = at % 4 === 0 || at % 4 === 3 ? managed : alone;
    for (const pid of belay) kill(pid, side === managed ? 'SIGCONT' : 'SIGSTOP');
    for (const [route, seconds] of Object.entries(POLLS))
      if (side === managed && (side.rates.length * ROUND_MILLIS) % (seconds * 1000) === 0)
        polls.push(poll(route));
    const [before, started] = [done(), performance.now()];
    await sleep(ROUND_MILLIS);
    side.operations += done() - before;
    side.millis += performance.now() - started;
    side.rates.push((done() - before) / (performance.now() - started));
  }
  for (const pid of belay) kill(pid, 'SIGCONT');
  const [server = 0, agent = 0] = cpu().map(
    (millis, at) => (100 * (millis - (cpuBefore[at] ?? 0))) / managed.millis,
  );
  await Promise.all([stop(), ...polls]);
  if (failedPolls > 0) throw new Error(`${failedPolls} monitoring requests failed`);
  const rate = ({ operations, millis }: typeof managed): number => (1000 * operations) / millis;
  return compared('monitoring: throughput under Belay', rate(managed), 'operations/s', rate(alone), {
    ratioAtLeast: 0.97,
    detail: {
      seconds: SECONDS,
      standardError: standardError(managed.rates, alone.rates),
      belayCorePercent: round(server + agent),
      agentCorePercent: round(agent),
      slowEntries: await counted(stack),
      load: load(),
    },
  });
}

/** Waits until the agent has read the whole log. */
async function counted(stack: Stack): Promise<number> {
  let total = 0;
  await until('the end of the log', async () => {
    const report = await stack.server.api.get<SlowQueryReport>(`${ORDERS}/slow-queries`, {
      limit: '1000',
      all: 'false',
    });
    total = report.queries.reduce((sum, { count }) => sum + count, report.dropped);
    return report.missing.length === 0;
  });
  return total;
}

async function memory(db: Database): Promise<BenchResult> {
  const { stack } = db;
  const log: string = (await db.command({ getCmdLineOpts: 1 }))['parsed'].systemLog.path;
  const entry = readFileSync(log, 'utf8')
    .split('\n')
    .findLast((line) => line.includes('"find":"orders","filter":{"_id"'));
  if (entry === undefined) throw new Error('the workload left no slow query in the log');
  const debug = await openDebugger(stack);
  const start = await counted(stack);
  let written = 0;
  const after = async (entries: number): Promise<{ heap: number; rss: number }> => {
    // mongod would need minutes to write as much.
    for (; written < entries; written++)
      appendFileSync(log, `${entry.replace('{"_id"', `{"field${written}"`)}\n`);
    const read = (await counted(stack)) - start;
    if (read !== entries) throw new Error(`the agent counted ${read} of ${entries} entries`);
    const { heapUsed, external } = await memoryAfterCollection(debug);
    return {
      heap: (heapUsed + external) / MIB,
      rss: rssBytes(stack.agents.get('local')?.pid as number) / MIB,
    };
  };
  const [small, large] = [await after(ENTRIES), await after(10 * ENTRIES)];
  debug.close();
  return compared('monitoring: agent heap and buffers at ten times the log', large.heap, 'MiB', small.heap, {
    ratioAtMost: 1.02,
    detail: {
      entries: written,
      logMiB: round((written * entry.length) / MIB),
      rssMiB: [round(small.rss), round(large.rss)],
    },
  });
}
