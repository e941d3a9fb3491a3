import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { DAY } from '../../../../base/units.ts';
import type { VolumeResult } from '../../../../protocol/comparison.ts';
import { type PlannerInput, withState, withViews } from '../../core/planner.ts';
import { withNewHistory } from '../backup/catalog/histories.ts';
import { isDataMissing } from '../backup/catalog/missingData.ts';
import { trackKeptVolumes } from './keptVolumes.ts';
import { planServing } from './serving.ts';

const OUTDATED = { lostWrites: { term: 3, lastAt: 5000 } };

/** The resource was applied again, and its members are about to start. */
function appliedAgain(results: readonly VolumeResult[], ownData = true): PlannerInput {
  const scene = new BackupFixture({ pitr: true, continuous: { window: DAY, interval: 1000 } }).scene();
  const members = scene.state.members.map(
    (member) => ({ ...member, stage: 'deployed', activated: null, newestRun: '8.0.0' }) as const,
  );
  const volumeComparison = Object.fromEntries(results.map((result, index) => [members[index]!.name, result]));
  const input = withViews({
    ...scene,
    desired: { ...scene.desired, ...(ownData && { ownData: { storage: 'main' } }) },
    state: { ...scene.state, retained: true, members, volumeComparison },
  });
  return withState(input, trackKeptVolumes(input));
}

test('no member starts until each volume has been compared', () => {
  expect(planServing(appliedAgain([{}]))).toMatchObject({
    barrier: true,
    decisions: [{ steps: [{ kind: 'compareVolume' }, { kind: 'compareVolume' }] }],
  });
  expect(planServing(appliedAgain([], false))).toBeNull();
});

test.each([
  [[{}, {}, OUTDATED], false],
  [[{}, 'unreadable', OUTDATED], false],
  [['unreadable', 'unreadable', 'unreadable'], false],
  [[{}, OUTDATED, OUTDATED], true],
  [['unreadable', 'unreadable', OUTDATED], true],
] as const)('the volumes %j hold the start: %s', (results, isHeld) => {
  const input = appliedAgain(results);
  expect([planServing(input) !== null, isDataMissing(input.state)]).toEqual([isHeld, isHeld]);
});

test('the members start once the loss is accepted', () => {
  const held = appliedAgain([OUTDATED, OUTDATED, OUTDATED]);
  const accepted = withState(held, withNewHistory(held.state, 'continued', held.now));
  expect(planServing(withState(accepted, trackKeptVolumes(accepted)))).toBeNull();
});
