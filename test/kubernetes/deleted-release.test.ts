// @module-tag restore
/** Two databases lose their volumes twice. One is applied again with `dataSource`, and one without. */
import { describe, expect, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { RECOVERY, Site } from '../support/kubernetes/deletions.ts';

describe.skipIf(ownCluster() === undefined)('a deleted namespace that has the release too', () => {
  const site = new Site('release');
  const [plain, sourced] = [site.database('orders'), site.database('users')];

  async function loseData(): Promise<void> {
    await Promise.all([plain.save(), sourced.save()]);
    await site.recreateNamespace();
    await Promise.all([plain.expectChoice(), sourced.start(RECOVERY)]);
    await Promise.all([plain.choose('RestoreBackup'), sourced.expectSavedData()]);
    await plain.expectSavedData();
  }

  test('dataSource restores the saved data, and without it the advice does', loseData);

  test('the second time, dataSource restores the writes since the first', loseData);

  test('the earlier data outlasts three more scheduled backups', async () => {
    await Promise.all([plain.scheduledBackups(3), sourced.scheduledBackups(3)]);
    // The schedule keeps only two snapshots, so the saved time may have expired while the old database ran.
    await sourced.restoreEarlierTime(await sourced.recoveredTarget());
    expect(await site.release.cli('events', '--limit=500', '-n', site.team.namespace)).toMatch(
      /BackupExpired.*retention deletes backup \w+-(often|base)/,
    );
  });
});
