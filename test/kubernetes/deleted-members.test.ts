// @module-tag restore
import { describe, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Site } from '../support/kubernetes/deletions.ts';

describe.skipIf(ownCluster() === undefined)('three members in a deleted namespace', () => {
  const site = new Site('members', { ownNamespace: true });
  const orders = site.database('orders', { members: 3 });

  test('they start empty, and say so', async () => {
    await orders.save();
    await site.recreateNamespace();
    await orders.start();
    await orders.expectEmptyStart();
  });

  test('the advice returns the data after three more scheduled backups', async () => {
    await orders.scheduledBackups(3);
    await orders.followAdvice();
  });
});
