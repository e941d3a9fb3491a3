import { expect, test } from 'vitest';
import { BackupFixture } from '../../test/support/plan/backups.ts';
import { readMemberFacts, readMemberItem } from './facts.ts';

test('the PBM errors that Belay repairs are classified in reports and in replies', () => {
  const f = new BackupFixture();
  f.inventory = {
    ...f.inventory,
    nodes: [{ replicaSet: 'orders', host: 'db1:27017', ok: false, error: 'storage is not initialized' }],
    pitr: {
      enabled: true,
      running: false,
      ranges: [],
      error: 'streaming oplog: oplog has insufficient range',
    },
  };
  const facts = f.scene().all[0]?.facts;
  for (const read of [readMemberFacts(facts), readMemberItem({ clusterUid: null, facts }).facts])
    expect(read.pbm?.inventory).toMatchObject({
      nodes: [{ storageEmptied: true }],
      pitr: { needsBase: true },
    });
});
