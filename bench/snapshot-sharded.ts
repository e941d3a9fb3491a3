/** Restores of two shards, which share BELAY_BENCH_MEGABYTES (2048) of documents. */
import { windowPolicy } from '../test/support/archive.ts';
import type { Database } from '../test/support/database.ts';
import type { BenchResult } from './lib.ts';
import { MEMBERS, restoreTimes } from './restoreTimes.part.ts';
import { DOCUMENTS, MONGOD } from './snapshot.part.ts';

export const name = 'snapshot-sharded';

/** The ids are consecutive. Each shard gets half of the first tenth, and half of the rest. */
async function distribute(database: Database): Promise<void> {
  const [from, to] = [0.05, 0.55].map((share) => ({ _id: Math.floor(share * DOCUMENTS) }));
  await database.operate({ type: 'StopBalancer' });
  await database.command({ enableSharding: 'shop', primaryShard: 'big-s0' });
  await database.command({ shardCollection: 'shop.orders', key: { _id: 1 } });
  for (const middle of [from, to]) await database.command({ split: 'shop.orders', middle });
  await database.command({ moveChunk: 'shop.orders', find: from, to: 'big-s1', _waitForDelete: true });
}

export const run = (): AsyncIterable<BenchResult> =>
  restoreTimes({
    name,
    policy: windowPolicy('disk', { archiveInterval: '10s' }),
    spec: {
      type: 'ShardedCluster',
      shardCount: 2,
      mongodsPerShardCount: MEMBERS,
      configServerCount: MEMBERS,
      mongosCount: 1,
      shard: MONGOD,
      configSrv: MONGOD,
    },
    prepare: distribute,
    ratioAtMost: 0.25,
    outageGrowth: 1.5,
  });
