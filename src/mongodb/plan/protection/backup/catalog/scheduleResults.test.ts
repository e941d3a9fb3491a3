import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import { backupCondition } from '../../../../../../test/support/plan/problems.ts';
import { DAY } from '../../../../../base/units.ts';
import { backupSummary } from '../status.ts';

test.each([
  [{ schedule: 'hourly' }, false],
  [{ type: 'snapshot' }, false],
  [{ schedule: 'monthly' }, true],
  [{}, true],
] as const)('a backup with %j makes up for a failed monthly one: %s', (spec, resolves) => {
  const f = new BackupFixture({
    schedules: ['hourly', 'monthly'].map((name) => ({ name, cron: '0 2 1 1 *', type: 'logical', keep: 3 })),
  });
  f.add('failed', 'Failed', { schedule: 'monthly' });
  f.now += 20 * DAY;
  f.add('later', 'Succeeded', spec);
  expect(backupCondition(f.scene()).reason).toBe(resolves ? 'Configured' : 'LastBackupFailed');
  expect(f.expired()).toEqual(resolves ? ['failed'] : []);
  expect(backupSummary(f.scene(), f.plan()).backup?.schedules[1]?.lastSuccessful !== undefined).toBe(
    resolves,
  );
});
