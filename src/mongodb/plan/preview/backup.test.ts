import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../test/support/plan/backups.ts';
import { running } from '../../../../test/support/plan/fixtures.ts';
import { withBackupPreview } from './backup.ts';
import { detailedPreview } from './preview.ts';

function planOf(fixture: BackupFixture): readonly string[] {
  const { observed, desired, state, now } = fixture.scene();
  return withBackupPreview(detailedPreview(observed, desired, state, now), desired, now).steps.map(
    ({ detail }) => detail,
  );
}

test('the plan shows how backups are enabled', () => {
  const fixture = new BackupFixture({ pitr: true });
  fixture.state = running(fixture.desired);
  expect(planOf(fixture)).toEqual([
    'start pbm-agent',
    'configure PBM for BackupStorage main',
    'take a base backup',
    'start saving the oplog',
  ]);
});

test('the plan is empty while backups work, and shows how they are disabled', () => {
  const fixture = new BackupFixture({ pitr: true });
  fixture.add('base', 'Succeeded');
  fixture.configure();
  expect(planOf(fixture)).toEqual([]);
  const { backup: _, ...disabled } = fixture.desired;
  fixture.desired = disabled;
  expect(planOf(fixture)).toEqual(['stop the backups; existing backups are kept']);
});
