import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { backupCondition } from '../../../../../test/support/plan/problems.ts';
import { DAY, SECOND } from '../../../../base/units.ts';

const AZURE = { snapshotsOnly: true, encrypted: true, passwordRevision: '1', revision: '2' };

test('without a recovery window, PBM gets no job for a storage that it cannot use', () => {
  const f = new BackupFixture();
  f.storage = AZURE;
  f.add('manual', 'Waiting');
  expect(f.steps().filter(({ kind }) => kind === 'pbmJob')).toEqual([]);
  expect(backupCondition(f.scene())).toMatchObject({
    status: 'False',
    message: expect.stringContaining('set spec.backup.recoveryWindow'),
  });
});

test('after a move from PBM to such a storage, PBM saves the oplog until the first snapshot', () => {
  const f = new BackupFixture({ pitr: true });
  f.inventory = { ...f.inventory, pitr: { enabled: true, running: true, ranges: [] } };
  f.storage = AZURE;
  f.desired = {
    ...f.desired,
    backup: { ...f.desired.backup!, continuous: { window: DAY, interval: SECOND } },
  };
  expect(f.scene().state.backup?.withoutPbm).toBeUndefined();
  f.add('base', 'Succeeded', { type: 'snapshot' });
  f.backups = f.backups.map((backup) => ({ ...backup, status: { ...backup.status, continuous: true } }));
  expect(f.scene().state.backup?.withoutPbm).toBe('hasKeys');
});
