/**
 * What a rehearsal's sampling costs. The agent's code runs in a process of its own, beside a bare mongod.
 *
 * Throughput: short reads and writes, which suffer most, in alternate rounds with and without sampling at the default limit.
 * Each round also pays for changing the profiler and for erasing the samples, so the result errs against Belay.
 *
 * Memory: the largest heap while sampling and replaying a workload of ever new query shapes, and one with ten times the
 * commands and ten times the documents in each result.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { type BareServer, withBareServer } from '../test/support/rehearsal/bareServer.ts';
import { SamplerProcess } from '../test/support/rehearsal/sampler.ts';
import { VERSION } from './build.part.ts';
import { type BenchResult, compared, cpuMillis, load, round, sleep, standardError } from './lib.ts';
import { type Orders, startWorkload } from './workload.part.ts';

export const name = 'rehearsal';

const SECONDS = Number(process.env['BELAY_BENCH_SECONDS'] ?? 160);
const ROUND_MILLIS = 2_000;
/** The sampler first measures the load. */
const START_MILLIS = 280;
const MIB = 2 ** 20;

export async function run(): Promise<readonly BenchResult[]> {
  const directory = mkdtempSync(path.join(os.tmpdir(), 'belay-bench-'));
  try {
    return await withBareServer(directory, VERSION, 'copy', async (server) => {
      const orders: Orders = server.app.db('shop').collection('orders');
      return [await throughput(server, orders, directory), await memory(server, orders, directory)];
    });
  } finally {
    rmSync(directory, { recursive: true });
  }
}

async function throughput(
  { uri, agent }: BareServer,
  orders: Orders,
  directory: string,
): Promise<BenchResult> {
  const { pid } = await agent.db('admin').command({ serverStatus: 1 });
  const sampler = new SamplerProcess();
  const sample = (): Promise<{ samples: number }> =>
    sampler.request({ uri, directory, durationMillis: ROUND_MILLIS });
  const { done, stop } = await startWorkload(orders);
  try {
    await sample();
    await sample();
    const [sampled, alone, samples]: [number[], number[], number[]] = [[], [], []];
    const [sampledCpu, aloneCpu]: [number[], number[]] = [[], []];
    for (let at = 0; at < 4 * Math.ceil((SECONDS * 1000) / (4 * (ROUND_MILLIS + START_MILLIS))); at++) {
      // The order A B B A cancels a drift.
      const isSampled = at % 4 === 0 || at % 4 === 3;
      const end = isSampled
        ? sample().then((each) => samples.push(each.samples))
        : sleep(START_MILLIS + ROUND_MILLIS);
      await sleep(START_MILLIS);
      const [before, started, cpu] = [done(), performance.now(), cpuMillis(pid)];
      await end;
      (isSampled ? sampledCpu : aloneCpu).push((1000 * (cpuMillis(pid) - cpu)) / (done() - before));
      (isSampled ? sampled : alone).push((1000 * (done() - before)) / (performance.now() - started));
    }
    if (samples.includes(0)) throw new Error('a round sampled nothing');
    const mean = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0) / values.length;
    return compared('rehearsal: throughput during sampling', mean(sampled), 'operations/s', mean(alone), {
      ratioAtLeast: 0.95,
      detail: {
        rounds: 2 * sampled.length,
        standardError: standardError(sampled, alone),
        samplesPerSecond: round((1000 * mean(samples)) / ROUND_MILLIS),
        mongodMicrosPerOperation: [round(mean(sampledCpu)), round(mean(aloneCpu))],
        load: load(),
      },
    });
  } finally {
    await stop();
    sampler.child.kill();
  }
}

async function memory({ uri, agent }: BareServer, orders: Orders, directory: string): Promise<BenchResult> {
  const measure = async (scale: number): Promise<{ heap: number; commands: number; samples: number }> => {
    const sampler = new SamplerProcess();
    let [commands, running] = [0, true];
    const clients = Array.from({ length: scale }, async () => {
      for (; running; await sleep(25)) {
        const filter = { _id: { $lt: 200 * scale }, [`field${commands++}`]: null };
        const cursor = orders.find(filter, { batchSize: 2 });
        await cursor.next();
        await cursor.close();
      }
    });
    try {
      const sampling = await sampler.request({
        uri,
        directory,
        durationMillis: (SECONDS * 1000) / 16,
        measureHeap: true,
      });
      running = false;
      await Promise.all(clients);
      const replay = await sampler.request({ uri, directory, measureHeap: true });
      await agent.db('shop').command({ profile: 0 });
      return {
        heap: Math.max(sampling.heapBytes, replay.heapBytes) / MIB,
        commands,
        samples: sampling.samples,
      };
    } finally {
      running = false;
      sampler.child.kill();
    }
  };
  const [small, large] = [await measure(1), await measure(10)];
  return compared('rehearsal: heap and buffers at ten times the workload', large.heap, 'MiB', small.heap, {
    ratioAtMost: 1.05,
    detail: { commands: [small.commands, large.commands], samples: [small.samples, large.samples] },
  });
}
