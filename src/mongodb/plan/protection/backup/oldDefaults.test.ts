import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { backupCondition } from '../../../../../test/support/plan/problems.ts';
import { remedyCommand } from '../../../../model/remedies/remedy.ts';
import { oldDefaultProblems } from './oldDefaults.ts';

test('BackupReady is not True while nothing backs the database up', () => {
  const f = new BackupFixture({ schedules: [] });
  expect(backupCondition(f.scene())).toMatchObject({ status: 'False', reason: 'NothingBackedUp' });
  f.add('manual', 'Succeeded');
  expect(backupCondition(f.scene())).toMatchObject({ status: 'True', reason: 'OnDemand' });
});

test('the correction names a missing password, and is a kubectl command on Kubernetes', () => {
  const f = new BackupFixture({ schedules: [] });
  f.desired = { ...f.desired, oldBackupDefaults: true };
  f.storage = { encrypted: false };
  const [remedy] = oldDefaultProblems(f.scene())[0]?.remedies ?? [];
  expect(remedy?.description).toContain('passwordSecretKeyRef of BackupStorage main');
  expect(remedyCommand(remedy!, { namespace: 'shop', name: 'orders', kubernetesNamespace: 'shop' })).toBe(
    `kubectl patch mongodb orders --type=merge -p '{"spec":{"backup":{"recoveryWindow":"14d"}}}' -n shop`,
  );
});
