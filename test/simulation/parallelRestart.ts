/** Restarts a sharded cluster without faults. */
import { MINUTE, SECOND } from '../../src/base/units.ts';
import { objectsOf } from './groundTruth.ts';
import { drawParallelScenario, parallelCluster, RESTART } from './parallelScenario.ts';
import { Run } from './run.ts';

interface Restarted {
  /** In simulated time. */
  readonly seconds: number;
  /** The number of members in each group of restarts. */
  readonly waves: readonly number[];
  readonly commits: number;
}

export async function restartShards(shards: number, parallel: number | string = '100%'): Promise<Restarted> {
  const cluster = parallelCluster(shards, parallel);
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
    for (const end = timeline.now + 10 * MINUTE; !reached();) {
      await timeline.run(timeline.now + 100, () => true);
      if (trace.violation !== null || timeline.now > end)
        throw new Error(trace.violation?.message ?? 'timed out');
    }
  };
  injector.end();
  // Otherwise a write for each shard would cost no simulated time.
  injector.store = (write) => ({ millis: write ? 20 : 0, fails: 'no', full: false });
  await until(() => objectsOf(sim, 'MongoDB')[0]?.status?.phase === 'Ready');
  const restarts: number[] = [];
  sim.watch({
    committed: (_, { intents = [] }) => restarts.push(intents.filter(({ step }) => step === 'reload').length),
  });
  const start = timeline.now;
  users.edit({ ...RESTART, cluster: cluster.name, at: 0 }, cluster);
  await until(() => objectsOf(sim, 'Operation')[0]?.status?.state === 'Succeeded');
  const waves = restarts.filter((count) => count > 0);
  return { seconds: (timeline.now - start) / SECOND, waves, commits: restarts.length };
}
