// @module-tag archive
// @module-tag restore
import { describe, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { OWN_DATA, Site } from '../support/kubernetes/deletions.ts';

const SHARDED = {
  type: 'ShardedCluster',
  shardCount: 2,
  mongodsPerShardCount: 1,
  configServerCount: 1,
  mongosCount: 1,
};

describe.skipIf(ownCluster() === undefined)('a namespace that is deleted under a writer', () => {
  const site = new Site('writers', { ownNamespace: true });
  const events = site.database('events', { ...SHARDED, ...OWN_DATA });

  test('the pods stop together, and the same manifest restores every acknowledged write of two shards', async () => {
    const router = await events.connect();
    await router.db('admin').command({ shardCollection: 'live.writes', key: { _id: 'hashed' } });
    await events.save();
    await site.recreateNamespace();
    await events.start();
    await events.expectAcknowledgedWrites();
  }, 1_200_000);
});
