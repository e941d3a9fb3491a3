// @module-tag restore
import { describe, expect, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Site, testLostVolumes } from '../support/kubernetes/deletions.ts';

describe.skipIf(ownCluster() === undefined)('a MongoDB that is deleted with its claims', () => {
  const site = new Site('claims');
  testLostVolumes(site, (databases) => Promise.all(databases.map((one) => one.delete({ claims: true }))));

  test('the deletions by retention have events', async () => {
    expect(await site.release.cli('events', '--limit=500', '-n', site.team.namespace)).toMatch(
      /BackupExpired.*retention deletes backup \w+-(often|base)/,
    );
  });
});
