// @module-tag sharding
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';

test('B2.7 maxParallelShards replaces the pods of the config servers, a canary shard, the other shards and the routers', async () => {
  const belay = await Installation.create('parallel');
  onTestFinished(() => belay.remove());
  onTestFailed(async () => console.error(await belay.diagnostics()));
  const counts = { shardCount: 3, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 1 };
  await belay.apply(
    mongodb('wide', { type: 'ShardedCluster', ...counts, maintenance: { maxParallelShards: '100%' } }),
  );
  await belay.phase('mdb/wide', 'Running');
  await belay.patch('mdb/wide', {
    spec: { podSpec: { podTemplate: { metadata: { labels: { changed: 'yes' } } } } },
  });
  await belay.phase('mdb/wide', 'Running');

  const timeOf = async (group: string, field: string): Promise<number> =>
    Date.parse(await belay.kubectl('get', `pod/wide-${group}-0`, '-o', `jsonpath={${field}}`));
  const follows = async (group: string, other: string): Promise<boolean> =>
    (await timeOf(group, '.metadata.creationTimestamp')) >=
    (await timeOf(other, '.status.conditions[?(@.type=="Ready")].lastTransitionTime'));
  for (const [group, other] of [
    ['0', 'config'],
    ['1', '0'],
    ['2', '0'],
    ['mongos', '1'],
    ['mongos', '2'],
  ] as const)
    expect(await follows(group, other), `${group} after ${other}`).toBe(true);
  expect(await follows('2', '1')).toBe(false);
});
