import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import type { RestoreRequest, RestoreSource } from '../types.ts';
import { PBM_RESTORE } from './method.ts';

const SOURCE = {
  name: 'dump',
  storage: 'main',
  physical: false,
  replicaSets: [],
} as unknown as RestoreSource;
const REQUEST: RestoreRequest = {
  uid: 'r',
  name: 'r',
  source: SOURCE,
  time: null,
  namespaces: ['shop.orders'],
};

test('an unencrypted safety backup on a storage with a password needs an explicit choice', () => {
  const [onDemand, withDumps] = [new BackupFixture({ schedules: [] }), new BackupFixture()];
  onDemand.storage = withDumps.storage = { encrypted: true };
  expect(PBM_RESTORE.strategy(onDemand.scene(), REQUEST, SOURCE)).toMatchObject({
    error: { field: 'previousData', message: expect.stringContaining('--previous-data backup') },
  });
  const accepted = { value: { keeps: 'backup' } };
  expect(
    PBM_RESTORE.strategy(onDemand.scene(), { ...REQUEST, previousData: 'Backup' }, SOURCE),
  ).toMatchObject(accepted);
  expect(PBM_RESTORE.strategy(withDumps.scene(), REQUEST, SOURCE)).toMatchObject(accepted);
});
