import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import { effectiveSettings, OWN_PBM } from '../../../../../../test/support/plan/effectiveSettings.ts';
import { backupCondition } from '../../../../../../test/support/plan/problems.ts';
import { NEW_ADOPTION } from '../../../core/activity/adoption.ts';
import { withFailure } from '../../../core/state.ts';
import type { State } from '../../../core/types.ts';
import { goalSteps } from '../goals.ts';
import type { DesiredBackup } from '../types.ts';
import { CLAIM_TARGET, restoreClaimObstacle } from './existingPbm.ts';

const WITH_PBM = { record: effectiveSettings({ pbm: OWN_PBM }) };
const startsAgents = (f: BackupFixture): boolean => goalSteps(f.scene()).some(({ run }) => run);

/** An adopted database that has not used PBM yet. */
function adopted(
  adoption: Partial<NonNullable<State['adoption']>>,
  policy: Partial<DesiredBackup> = {},
): BackupFixture {
  const f = new BackupFixture({ pitr: true, ...policy });
  const { backup: _, ...state } = f.state;
  f.state = { ...state, adoption: { ...NEW_ADOPTION, stage: 'Finished', ...adoption } } as State;
  f.runsPbm = false;
  return f;
}

test("without the owner's choice, neither a backup nor a restore touches an existing PBM", () => {
  const f = adopted(WITH_PBM);
  expect(f.steps()).toEqual([]);
  expect(backupCondition(f.scene())).toMatchObject({ status: 'False', reason: 'PbmConfigExists' });
  expect(restoreClaimObstacle(f.scene())).toContain(OWN_PBM.storage);
});

test('snapshots need no claim, and start no pbm-agent', () => {
  const f = adopted(WITH_PBM, { pitr: false });
  expect(f.steps()).toEqual(Array(3).fill(expect.objectContaining({ kind: 'pbmGoal', run: true })));
  expect(goalSteps(f.scene()).some(({ pbm }) => pbm)).toBe(false);
});

test('pbm-agents start only after the claim, which waits for foreign ones', () => {
  const f = adopted(WITH_PBM, { replacePbmConfig: true });
  const steps = f.steps();
  expect(steps).toMatchObject([{ kind: 'claimPbm', replace: true }]);
  f.state = withFailure(f.state, 'claimPbm', CLAIM_TARGET, 'PbmAgentsForeign', '192.0.2.7', f.now);
  expect(backupCondition(f.scene())).toMatchObject({
    reason: 'PbmAgentsForeign',
    message: expect.stringContaining('192.0.2.7'),
  });
  expect(startsAgents(f)).toBe(false);
  f.perform(steps);
  expect([startsAgents(f), restoreClaimObstacle(f.scene())]).toEqual([true, null]);
});

test('an installation that the record lacks is found by the claim', () => {
  const f = adopted({});
  expect(f.steps()).toMatchObject([{ kind: 'claimPbm', replace: false }]);
  f.state = withFailure(f.state, 'claimPbm', CLAIM_TARGET, 'PbmConfigExists', '/backups', f.now, 'never');
  expect(backupCondition(f.scene())).toMatchObject({ reason: 'PbmConfigExists' });
});

test('a database that an earlier release adopted keeps its backups', () => {
  const f = new BackupFixture();
  f.state = { ...f.state, adoption: { ...NEW_ADOPTION, stage: 'Finished' } };
  f.add('b', 'Waiting');
  f.inventory = { ...f.inventory, foreignAgents: ['192.0.2.7'] };
  expect(f.steps()).toMatchObject([{ kind: 'pbmJob', task: { kind: 'backup' } }]);
  expect(backupCondition(f.scene())).toMatchObject({ reason: 'PbmAgentsForeign' });
});
