// @module-tag restore
import { describe, expect, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { RECOVERY, Site } from '../support/kubernetes/deletions.ts';

describe.skipIf(ownCluster() === undefined)('a MongoDB that is deleted and applied again', () => {
  const site = new Site('resource');
  const orders = site.database('orders');

  test('it resumes on its volumes, with and without dataSource', async () => {
    await orders.save();
    for (const fields of [{}, {}, RECOVERY, RECOVERY]) {
      const ids = await orders.ids();
      await orders.delete();
      await orders.start(fields);
      expect(await orders.ids()).toEqual(expect.arrayContaining([...ids]));
      expect(await orders.missing()).toBeUndefined();
    }
  });
});
