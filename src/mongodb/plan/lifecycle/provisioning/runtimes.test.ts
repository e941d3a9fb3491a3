import { expect, test } from 'vitest';
import { desired, running, seen } from '../../../../../test/support/plan/fixtures.ts';
import { GIB } from '../../../../base/units.ts';
import { cacheGb } from '../../core/configInputs.ts';
import { withFailure } from '../../core/state.ts';
import type { State } from '../../core/types.ts';
import { plan } from '../../plan.ts';
import { preview } from '../../preview/preview.ts';
import { advance } from '../../updateState.ts';

const before = desired({ memoryBytes: 4 * GIB });
const state: State = {
  ...running(before),
  members: running(before).members.map((m) => ({
    ...m,
    activated: m.activated && { ...m.activated, cacheGb: cacheGb(before) },
    resources: { serviceId: m.serviceId, cpus: null, memoryBytes: 4 * GIB, confirmed: true },
  })),
};
const observed = {
  ...seen(state, before, ['PRIMARY', 'SECONDARY', 'SECONDARY']),
  capabilities: { diskGrowth: true, dedicatedRuntimes: true },
};

test.each([
  [4, []],
  [8, ['resize', 'reload', 'reload', 'stepDown', 'reload']],
  [2, ['reload', 'resize', 'reload', 'resize', 'stepDown', 'reload', 'resize']],
])('A6.6 a cache never exceeds its runtime when memory goes from 4 to %i GiB', (size, verbs) => {
  const { steps, converges } = preview(observed, desired({ memoryBytes: size * GIB }), state, 0);
  expect([steps.map(({ verb }) => verb), converges]).toEqual([verbs, true]);
});

test('A3.1 A3.2 A3.5 no member restarts with a larger cache while a resize backs off', () => {
  const larger = desired({ memoryBytes: 8 * GIB });
  const failed = state.members.reduce(
    (next, { name }) => withFailure(next, 'resize', name, 'PlatformFailed', 'no capacity', 0),
    state,
  );
  const { act, waits } = plan(observed, larger, advance(failed, larger, observed, 0), 0);
  expect(act).toBeNull();
  expect(waits[0]).toMatchObject({
    on: 'Backoff',
    until: 30_000,
    detail: expect.stringContaining('no capacity'),
  });
});
