import { expect, test } from 'vitest';
import { desired, running, seen } from '../../../../../test/support/plan/fixtures.ts';
import { withMechanisms } from '../../../../model/mongodb/mechanisms.ts';
import type { Step } from '../../core/decisions.ts';
import { views } from '../../core/interpret.ts';
import type { Desired, Observed, State } from '../../core/types.ts';
import { detailedPreview } from '../../preview/preview.ts';
import { unappliedFields } from '../../status/unappliedFields.ts';
import { startStep } from '../../steps.ts';

const want = desired({ mongodConfig: withMechanisms({ replication: { oplogSizeMB: 1400 } }, []) });
const start = running(want);
const notEnforcing = seen(start, want, ['PRIMARY', 'SECONDARY', 'SECONDARY']);
const enforced = { authenticationModes: true, resourceLimits: true };
const observation: Observed = {
  ...notEnforcing,
  members: notEnforcing.members.map((m) => ({
    ...m,
    facts: m.facts && { ...m.facts, enforced },
  })),
};

const stepsOf = (observed: Observed, goal: Desired, state: State): readonly string[] =>
  detailedPreview(observed, goal, state, 0).steps.map(({ verb, targets }) => `${verb} ${targets.join(' ')}`);

test('secondaries are resized before the primary, once', () => {
  expect(stepsOf(observation, want, start)).toEqual([
    'resizeOplog orders-1 orders-2',
    'resizeOplog orders-0',
  ]);
  expect(unappliedFields(want, start, views(start, observation))).toEqual([]);
});

test('a resize without a reply is undone when the spec is reverted', () => {
  const lost: Step = { kind: 'resizeOplog', member: 'orders-1', sizeMB: 990 };
  const { state } = detailedPreview(observation, want, start, 0);
  expect(stepsOf(observation, want, startStep(state, lost, 'id', 0))).toEqual(['resizeOplog orders-1']);
});

test('a field that the running members do not enforce warns and blocks nothing', () => {
  const { state, converges } = detailedPreview(notEnforcing, want, start, 0);
  const messages = unappliedFields(want, state, views(state, notEnforcing)).map(({ message }) => message);
  expect([converges, messages]).toEqual([
    true,
    [expect.stringContaining('an earlier release started (orders-0, orders-1, orders-2)')],
  ]);
});
