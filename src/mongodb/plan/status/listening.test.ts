import { expect, test } from 'vitest';
import { desired, running, seen } from '../../../../test/support/plan/fixtures.ts';
import type { MemberFacts } from '../../../protocol/facts.ts';
import { configInputs } from '../core/configInputs.ts';
import type { Desired } from '../core/types.ts';
import { plan } from '../plan.ts';
import { detailedPreview } from '../preview/preview.ts';
import { advance } from '../updateState.ts';
import { status } from './status.ts';

const WIDE = { listening: { undeclared: ['203.0.113.5'] } };

/** A database that was created with `first`, under the spec `change`. Those of earlier releases listen on all addresses. */
function database(first: Partial<Desired>, change: Partial<Desired>, facts: Partial<MemberFacts>) {
  const want = desired(change);
  const before = running({ ...want, ...first });
  const roles = (['PRIMARY', 'SECONDARY', 'SECONDARY'] as const).slice(0, before.members.length);
  const healthy = seen(before, want, roles);
  const members = healthy.members.map((one) => ({ ...one, facts: one.facts && { ...one.facts, ...facts } }));
  const observed = { ...healthy, members };
  const state = advance(before, want, observed, 0);
  const next = plan(observed, want, state, 0);
  const shown = status({ desired: want, observed, state, plan: next, now: 0, warnings: [], before: null });
  return {
    bindIp: state.members.map((member) => configInputs(state, want, member, 1).bindIp)[0],
    steps: detailedPreview(observed, want, state, 0).steps.map(({ verb }) => verb),
    reason: shown.conditions.find(({ type }) => type === 'Exposed')?.reason,
    problem: shown.problems?.find(({ code }) => code === 'ListensOnAllAddresses'),
  };
}

const EARLIER = { listenOn: 'AllAddresses' } as const;

test('an earlier database keeps all addresses, and one command limits it in a rolling restart', () => {
  const earlier = database(EARLIER, {}, WIDE);
  expect(earlier).toMatchObject({ bindIp: ['*'], steps: [], reason: 'AllAddresses' });
  expect(earlier.problem?.remedies?.[0]?.command).toBe(
    `belay patch mongodb orders -p '{"spec":{"listenOn":"HostAddress"}}' -n default`,
  );
  expect(database(EARLIER, { listenOn: 'HostAddress' }, WIDE)).toMatchObject({
    bindIp: ['*', 'db1'],
    steps: ['reload', 'reload', 'stepDown', 'reload'],
  });
});

test('the command for a single member includes the permission to interrupt it', () => {
  const { problem } = database(EARLIER, { members: desired().members.slice(0, 1) }, WIDE);
  expect(problem?.remedies?.[0]?.command).toContain('"maintenance":{"interruption":"Allowed"}');
});

test('chosen addresses are no problem, but the database is not called private', () => {
  const expected = { problem: undefined, reason: 'AllAddresses' };
  expect(database(EARLIER, EARLIER, WIDE)).toMatchObject(expected);
  expect(database({}, {}, { listening: { ...WIDE.listening, allByFlag: true } })).toMatchObject(expected);
  expect(database(EARLIER, {}, { listening: { undeclared: [] } })).toMatchObject({
    problem: undefined,
    reason: 'Private',
  });
});

test('members that an earlier agent started need a restart', () => {
  expect(database({}, {}, WIDE).problem?.remedies?.[0]?.command).toBe('belay restart orders -n default');
});
