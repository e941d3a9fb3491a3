import { expect, test } from 'vitest';
import { validate } from '../index.ts';
import { parallelShardsOf } from './parallelShards.ts';

test.each([
  [3, 3],
  ['1%', 1],
  ['29%', 2],
  ['100%', 10],
  [undefined, undefined],
])('maxParallelShards %s of ten shards is %s', (maxParallelShards, shards) =>
  expect(parallelShardsOf({ shardCount: 10, maintenance: { maxParallelShards } })).toBe(shards),
);

test.each([0, -1, 1.5, 101, '0%', '101%', '2.5%', '2', 'all', '', true, {}])(
  'maxParallelShards %j is refused',
  (maxParallelShards) => {
    const counts = { shardCount: 2, mongodsPerShardCount: 3, configServerCount: 3, mongosCount: 2 };
    const spec = { type: 'ShardedCluster', ...counts, maintenance: { maxParallelShards } };
    expect(
      validate({ apiVersion: 'belay.dev/v1', kind: 'MongoDB', metadata: { name: 'events' }, spec }).problems,
    ).toMatchObject([
      { path: 'spec.maintenance.maxParallelShards', message: expect.stringContaining('from 1% to 100%') },
    ]);
  },
);
