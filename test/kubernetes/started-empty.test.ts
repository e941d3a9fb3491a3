// @module-tag restore
import { describe, expect, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { RECOVERY, Site } from '../support/kubernetes/deletions.ts';
import { advised, runSection } from '../support/kubernetes/recovery.ts';

describe.skipIf(ownCluster() === undefined)('a MongoDB that is deleted and applied again', () => {
  const site = new Site('empty');
  const orders = site.database('orders');

  test('on its volumes it resumes, with and without dataSource', async () => {
    await orders.save();
    for (const fields of [{}, RECOVERY, RECOVERY]) {
      const ids = await orders.ids();
      await orders.delete();
      await orders.start(fields);
      expect(await orders.ids()).toEqual(expect.arrayContaining([...ids]));
      expect(await orders.missing()).toBeUndefined();
    }
  });

  test('without them it waits for a choice as the manual shows, and the Restore returns its data', async () => {
    await orders.save();
    await orders.delete({ claims: true });
    await orders.expectChoice();
    await advised(site.team, 'orders', 'RestoreBackup');
    await runSection(site.team, 'The database waits for a choice');
    await orders.choose('RestoreBackup');
    await orders.expectSavedData();
  });

  test('once the loss is accepted, it starts empty, and dataSource restores the new data', async () => {
    await orders.delete({ claims: true });
    await orders.expectChoice();
    await advised(site.team, 'orders', 'RestoreBackup');
    await orders.choose('AcceptDataLoss');
    expect([await orders.ids(), await orders.missing()]).toEqual([[], undefined]);
    await orders.save();
    await orders.delete({ claims: true });
    await orders.start(RECOVERY);
    await orders.expectSavedData();
  });
});
