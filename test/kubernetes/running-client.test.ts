// @module-tag archive
// @module-tag restore
import { describe, expect, onTestFinished, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { RECOVERY, Site } from '../support/kubernetes/deletions.ts';

describe.skipIf(ownCluster() === undefined)('a client that stays connected', () => {
  const database = new Site('client').database('ledger', {
    members: 1,
    backup: { storage: 'main', recoveryWindow: '14d' },
  });
  const recover = async (): Promise<void> => {
    await database.delete({ claims: true });
    await database.start(RECOVERY);
    await database.expectSavedData();
  };

  test('writes again after a recovery that follows two restores', async () => {
    await database.save();
    await recover();
    await database.save();
    // The second restore puts the election term days ahead of the clock.
    await database.restoreEarlierTime();
    await database.save();
    const client = await database.connect();
    onTestFinished(() => client.close());
    const write = () =>
      client
        .db('live')
        .collection('marks')
        .insertOne({}, { writeConcern: { w: 'majority' } });
    await write();
    await recover();
    await expect.poll(write, { timeout: 120_000 }).toMatchObject({ acknowledged: true });
  }, 900_000);
});
