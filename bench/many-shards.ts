/** A restart of 100 shards against 4 with `maxParallelShards: 100%`, in the deterministic simulation. */
import { MINUTE, SECOND } from '../src/base/units.ts';
import { objectsOf } from '../test/simulation/groundTruth.ts';
import { drawParallelScenario, parallelCluster, RESTART } from '../test/simulation/parallelScenario.ts';
import { Run } from '../test/simulation/run.ts';
import { type BenchResult, compared, say } from './lib.ts';

export const name = 'many-shards';
export const withoutMongodb = true;

const SHARDS = Math.round(100 * Number(process.env['BELAY_BENCH_SCALE'] ?? 1));

export async function run(): Promise<readonly BenchResult[]> {
  const [few, many] = [await restart(4), await restart(SHARDS)];
  return [
    compared(`many-shards: simulated restart of ${SHARDS} shards against 4`, many.seconds, 's', few.seconds, {
      ratioAtMost: 1.2,
      detail: { few, many },
    }),
  ];
}

async function restart(shards: number): Promise<Record<'seconds' | 'commits' | 'cpuSeconds', number>> {
  const cluster = parallelCluster(shards, '100%');
  const hosts = Array.from({ length: 12 }, (_, i) => ({ name: `h${i + 1}`, versions: [cluster.version] }));
  const quiet = { planes: 1, edits: [], faults: [], tasks: [] };
  const { sim, users, injector } = new Run({
    ...drawParallelScenario(1),
    ...quiet,
    hosts,
    clusters: [cluster],
  }).ctx;
  const { timeline, trace } = sim;
  const until = async (reached: () => boolean): Promise<void> => {
    for (const end = timeline.now + 10 * MINUTE; !reached(); ) {
      await timeline.run(timeline.now + 100, () => true);
      if (trace.violation !== null || timeline.now > end)
        throw new Error(trace.violation?.message ?? 'timed out');
    }
  };
  injector.end();
  // Otherwise a write for each shard would cost no simulated time.
  injector.store = (write) => ({ millis: write ? 20 : 0, fails: 'no', full: false });
  await until(() => objectsOf(sim, 'MongoDB')[0]?.status?.phase === 'Ready');
  say(`${shards} shards are Ready`);
  let commits = 0;
  sim.watch({ committed: () => commits++ });
  const [start, cpu] = [timeline.now, process.cpuUsage()];
  users.edit({ ...RESTART, cluster: cluster.name, at: 0 }, cluster);
  await until(() => objectsOf(sim, 'Operation')[0]?.status?.state === 'Succeeded');
  return { seconds: (timeline.now - start) / SECOND, commits, cpuSeconds: process.cpuUsage(cpu).user / 1e6 };
}
