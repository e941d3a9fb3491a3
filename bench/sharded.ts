import type { BenchResult } from './lib.ts';
import { compareStartup } from './startup.part.ts';

export const name = 'sharded';

export const run = (): Promise<readonly BenchResult[]> =>
  compareStartup({
    title: 'sharded: apply to Ready of two shards and config servers of three members, and two routers',
    spec: {
      type: 'ShardedCluster',
      shardCount: 2,
      mongodsPerShardCount: 3,
      configServerCount: 3,
      mongosCount: 2,
    },
    runner: { topology: 'sharded', shards: 2, secondaries: 2, mongosArgs: [[], []] },
    rounds: 2,
    ratioAtMost: 1.5,
  });
