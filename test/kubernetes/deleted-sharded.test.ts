// @module-tag restore
import { describe, expect, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { RECOVERY, Site } from '../support/kubernetes/deletions.ts';

describe.skipIf(ownCluster() === undefined)('a sharded cluster that is deleted with its claims', () => {
  const site = new Site('shards');
  const events = site.database('events', {
    type: 'ShardedCluster',
    shardCount: 2,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
  });

  test('dataSource restores the saved data of both shards', async () => {
    await (await events.connect())
      .db('admin')
      .command({ shardCollection: 'live.writes', key: { _id: 'hashed' } });
    await events.save();
    await events.delete({ claims: true });
    await events.start(RECOVERY);
    await events.expectSavedData();
  });

  test('the earlier data outlasts three more scheduled backups', async () => {
    await events.scheduledBackups(3);
    await events.restoreEarlierTime();
    expect(await site.release.cli('events', '--limit=500', '-n', site.team.namespace)).toMatch(
      /BackupExpired.*retention deletes backup \w+-(often|base)/,
    );
  });
});
