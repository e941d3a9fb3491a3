import { expect, test } from 'vitest';
import { desired, running, seen } from '../../../../test/support/plan/fixtures.ts';
import { plan } from '../plan.ts';
import { type StatusInput, status } from '../status/status.ts';
import { withViews } from './planner.ts';
import { RESUME_GRACE, trackResume } from './resume.ts';
import type { Observed, State } from './types.ts';

const want = desired();
const ready = running(want);
const electing = seen(ready, want, ['SECONDARY', null, null]);
const suspended = withViews({
  state: { ...ready, suspended: true },
  desired: want,
  observed: electing,
  now: 0,
});
const resuming = { ...trackResume(suspended), suspended: false };

function inputAt(now: number, before: State, observed: Observed): StatusInput {
  const state = trackResume(withViews({ state: before, desired: want, observed, now }));
  return {
    observed,
    desired: want,
    state,
    plan: plan(observed, want, state, now),
    now,
    warnings: [],
    before: null,
  };
}

test('members that start after a suspension raise no alarm until the grace period is over', () => {
  expect(status(inputAt(1_000, resuming, electing)).phase).toBe('Reconciling');
  expect(status(inputAt(1_000, resuming, electing)).health?.state).toBe('Inactive');
  expect(status(inputAt(RESUME_GRACE + 1, resuming, electing)).phase).toBe('Degraded');
});

test('a failure after a completed resume is reported at once', () => {
  const { state } = inputAt(1_000, resuming, seen(ready, want, ['PRIMARY', 'SECONDARY', 'SECONDARY']));
  expect(status(inputAt(2_000, state, electing)).phase).toBe('Degraded');
});

test('a member that is shutting down shows as STOPPING', () => {
  const up = seen(ready, want, ['PRIMARY', 'SECONDARY', 'SECONDARY']);
  const process = { kind: 'running', pid: 1, since: 0, adopted: false, stopping: true } as const;
  const members = up.members.map((m) => ({
    ...m,
    facts: m.facts && { ...m.facts, process, database: null },
  }));
  expect(status(inputAt(0, ready, { ...up, members })).members[0]?.state).toBe('STOPPING');
});
