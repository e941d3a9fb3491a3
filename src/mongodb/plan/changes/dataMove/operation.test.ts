import { expect, test } from 'vitest';
import { desired, running, seen } from '../../../../../test/support/plan/fixtures.ts';
import type { OperationRequest } from '../../core/operations/types.ts';
import { type DetailedPreview, detailedPreview } from '../../preview/preview.ts';

function planMove(count: number, interruption = false): DetailedPreview {
  const want = desired({ interruption }, count);
  const state = running(want);
  const spec = { type: 'MoveData', member: 'orders-0', directory: '/mnt/large' };
  const request = { uid: 'op', name: 'op', spec, createdAt: 0, cancelRequested: false } as OperationRequest;
  const observed = seen(state, want, ['PRIMARY', 'SECONDARY', 'SECONDARY']);
  return detailedPreview({ ...observed, requests: [request] }, want, state, 0);
}

test('the copy takes no lock, and the primary steps down before its one restart', () => {
  const { steps, disruptions, state } = planMove(3);
  expect(steps.map(({ verb }) => verb)).toEqual(['copyVolume', 'stepDown', 'reload']);
  expect(disruptions.map(({ step, member }) => `${step} ${member}`)).toEqual(['2 orders-0', '3 orders-0']);
  expect(state.ended).toMatchObject([{ state: 'Succeeded' }]);
});

test('the only member is not copied unless the spec allows its restart', () => {
  expect(planMove(1)).toMatchObject({ steps: [], state: { ended: [{ state: 'Failed' }] } });
  expect(planMove(1, true).state.ended).toMatchObject([{ state: 'Succeeded' }]);
});
