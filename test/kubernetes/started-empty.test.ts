// @module-tag restore
import { describe, expect, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { RECOVERY, Site } from '../support/kubernetes/deletions.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { follow, runSection } from '../support/kubernetes/recovery.ts';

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

  test('without them it reports the missing data as the manual shows', async () => {
    await orders.save();
    await orders.delete({ claims: true });
    await orders.start();
    await orders.expectEmptyStart();
    await runSection(site.team, 'The database started empty');
    await until(
      'the Event',
      () => site.team.kubectl('get', 'events', '--field-selector=reason=StartedEmpty', '-o=name'),
      60_000,
    );
  });

  test('dataSource does not choose a backup of the empty database, and says how to get the data', async () => {
    await until('a backup', async () => (await orders.status()).backup?.lastSuccessful);
    await orders.delete({ claims: true });
    await orders.apply(RECOVERY);
    const { status } = await site.team.phase('mdb/orders', 'Failed');
    const directory = /set directory to (\S+)/.exec(status?.message ?? '')?.[1];
    await orders.start({ dataSource: { storage: 'main', directory } });
    await orders.expectSavedData();
  });

  test('once the loss is accepted, dataSource restores the new data', async () => {
    await orders.delete({ claims: true });
    await orders.start();
    await follow(site.team, 'orders', 'AcceptDataLoss');
    await orders.save();
    await orders.delete({ claims: true });
    await orders.start(RECOVERY);
    await orders.expectSavedData();
  });
});
