import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import type { MemberFacts } from '../../../../protocol/facts.ts';
import { configInputs } from '../../core/configInputs.ts';
import { finish } from './outcome.ts';
import { newRestore, withExpiry, withRestore } from './state.ts';
import { planTtlExpiry, trackExpiry, withDefaultPause } from './ttlExpiry.ts';

const REQUEST = {
  uid: 'r',
  name: 'back',
  source: null,
  time: null,
  namespaces: [],
  switches: true,
  keeps: 'directories',
  pauseExpiry: true,
} as const;

function inputWith(facts: Partial<MemberFacts>) {
  const input = new BackupFixture().scene();
  const assigned = { configVersion: 1 } as NonNullable<MemberFacts['assigned']>;
  const all = input.all.map((view) => ({
    ...view,
    facts: { ...(view.facts as MemberFacts), assigned, ...facts },
  }));
  return { ...input, all };
}

test('a restore pauses every member before its own steps, and a rollback ends that pause', () => {
  const input = inputWith({});
  const active = newRestore(REQUEST, input.now);
  const state = trackExpiry({ ...input, state: withRestore(input.state, { active }) });
  expect(planTtlExpiry({ ...input, state })).toMatchObject({
    barrier: true,
    decisions: [{ steps: Array(3).fill({ kind: 'setExpiry', expiry: { paused: true } }) }],
  });
  expect(configInputs(state, input.desired, state.members[0]!, 1).expiry?.paused).toBe(true);
  const end = (outcome: object) =>
    finish(
      state,
      { ...active, touched: true },
      { state: 'Succeeded', message: '', at: input.now, ...outcome },
    );
  expect(end({}).restore?.expiry?.paused).toBe(true);
  const withoutTtls = { ...active, touched: true, hasTtls: false };
  const outcome = { state: 'Succeeded', message: '', at: input.now } as const;
  expect(finish(state, withoutTtls, outcome).restore?.expiry?.paused).toBe(false);
  expect(end({ state: 'Failed', rolledBack: true }).restore?.expiry?.paused).toBe(false);
});

test.each([
  [
    'a clone of an earlier time',
    'queued',
    undefined,
    undefined,
    { pauseExpiry: true, pausesByDefault: true },
  ],
  ['a clone that asks for it', 'queued', true, undefined, { pauseExpiry: true }],
  ['a clone of the latest data', 'queued', false, undefined, {}],
  ['a Restore that declines it', 'queued', undefined, false, { pauseExpiry: false }],
  ['a later restore of the clone', 'proven', undefined, undefined, {}],
] as const)('the pause of %s', (_, initialRestore, ofSource, ofRestore, expected) => {
  const { state, desired } = inputWith({});
  const { pauseExpiry: __, ...plain } = REQUEST;
  const input = {
    state: withRestore(state, { initialRestore }),
    desired: { ...desired, clone: { backup: 'old', pauseExpiry: ofSource } },
  };
  const request = { ...plain, ...(ofRestore !== undefined && { pauseExpiry: ofRestore }) };
  expect(withDefaultPause(input, request)).toEqual({ ...plain, ...expected });
});

test('a state that went back in time takes the later decision of the members', () => {
  const input = inputWith({ expiry: { paused: true, at: 20, applied: true } });
  const paused = (at: number) =>
    trackExpiry({ ...input, state: withExpiry(input.state, false, at) }).restore?.expiry?.paused;
  expect([paused(10), paused(30)]).toEqual([true, false]);
});
