// @module-tag archive
// @module-tag restore
import { describe, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { OWN_DATA, RECOVERY, Site } from '../support/kubernetes/deletions.ts';

const WINDOW = { backup: { storage: 'main', recoveryWindow: '14d' } };
const SHARDED = {
  type: 'ShardedCluster',
  shardCount: 2,
  mongodsPerShardCount: 1,
  configServerCount: 1,
  mongosCount: 1,
};

describe.skipIf(ownCluster() === undefined)('a namespace that is deleted under writers', () => {
  const site = new Site('writers', { ownNamespace: true });
  const databases = {
    'one member': site.database('single', { members: 1, ...WINDOW }),
    'two shards': site.database('events', { ...SHARDED, ...WINDOW, ...OWN_DATA }),
  };

  test('the pods stop together', async () => {
    const router = await databases['two shards'].connect();
    await router.db('admin').command({ shardCollection: 'live.writes', key: { _id: 'hashed' } });
    await Promise.all(Object.values(databases).map((database) => database.save()));
    await site.recreateNamespace();
    await Promise.all(Object.values(databases).map((database) => database.stopWriter()));
  });

  test.for(Object.entries(databases))(
    'dataSource restores every acknowledged write of %s',
    async ([shape, database]) => {
      await database.start(shape === 'one member' ? RECOVERY : {});
      await database.expectAcknowledgedWrites();
    },
  );
});
