import { expect, test } from 'vitest';
import { desired } from '../../../../../test/support/plan/fixtures.ts';
import { Play } from '../../../../../test/support/plan/play.ts';
import { assignedConfig } from '../../core/configInputs.ts';
import type { Desired, Observed } from '../../core/types.ts';
import { plan } from '../../plan.ts';
import { applyOutcome, startStep } from '../../steps.ts';
import { advance } from '../../updateState.ts';

const FIRST = { mongodConfig: { storage: { journal: { commitIntervalMs: 50 } }, net: { ipv6: true } } };
const SECOND = { mongodConfig: { net: { ipv6: true } } };
const UNKNOWN = { kind: 'unknown', code: 'Timeout', message: 'no answer' } as const;

/** The last member was sent a config while it was down. No reply came, and it serves again. */
function afterLostReply(members: number): { play: Play; withConfigApplied: () => Observed } {
  const play = new Play(desired({}, members));
  play.desired = desired({ ...FIRST, generation: 2 }, members);
  play.crash(members - 1);
  const state = advance(play.state, play.desired, play.reading(), 1000);
  const step = plan(play.reading(), play.desired, state, 1000).act?.steps[0];
  if (step?.kind !== 'reload') throw new Error('no reload');
  play.state = applyOutcome(startStep(state, step, 's1', 1000), step, 's1', UNKNOWN, 16_000);
  play.now = 20_000;
  play.crash(members - 1, false);

  const { member, configVersion } = step;
  const assigned = {
    ...assignedConfig(state, play.desired, member, configVersion, null),
    version: play.desired.version,
  };
  const withConfigApplied = (): Observed => {
    const observed = play.reading();
    const reports = observed.members.map((each) =>
      each.name === member && each.facts
        ? { ...each, facts: { ...each.facts, configVersion, assigned } }
        : each,
    );
    return { ...observed, members: reports };
  };
  return { play, withConfigApplied };
}

const edit = (play: Play, change: Partial<Desired>, members = play.desired.members.length): void => {
  play.desired = desired({ ...change, generation: play.desired.generation + 1 }, members);
};

test.each([1, 2])('S1 L1 with %i members, a lost config is blocked like any other change', (members) => {
  const { play } = afterLostReply(members);
  expect(play.toTheEnd()).toEqual(['blocked WouldInterrupt']);
  // It holds up no backup, and the config may still arrive.
  expect(play.state.members.at(-1)).toMatchObject({ stage: 'active', unanswered: [2] });
});

test('L3 both remedies of that block work', () => {
  for (const [change, members] of [
    [{ interruption: true }, 1],
    [{}, 3],
  ] as const) {
    const { play } = afterLostReply(1);
    play.toTheEnd();
    edit(play, { ...FIRST, ...change }, members);
    const steps = play.toTheEnd();
    expect(steps).toContain('reload orders-0');
    expect(steps.at(-1)).toBe('converged');
  }
});

test('L1 an only member that runs the unanswered config needs no other restart', () => {
  const { play, withConfigApplied } = afterLostReply(1);
  play.state = advance(play.state, play.desired, withConfigApplied(), play.now);
  expect(play.toTheEnd()).toEqual(['converged']);
});

test('S1 L1 a change after that config is blocked', () => {
  const { play, withConfigApplied } = afterLostReply(1);
  edit(play, SECOND);
  play.state = advance(play.state, play.desired, withConfigApplied(), play.now);
  expect(play.toTheEnd()).toEqual(['blocked WouldInterrupt']);
  expect(play.state.members[0]).toMatchObject({ stage: 'active', unanswered: [] });
});

test('S1 L3 the config is resent only when the majority no longer needs the member', () => {
  const { play } = afterLostReply(3);
  play.lose('db2');
  const { act, waits } = plan(play.reading(), play.desired, play.state, play.now);
  expect(act).toBeNull();
  expect(waits.map(({ on }) => on)).toContain('WouldLoseMajority');
  play.lose('db2', false);
  expect(play.pass()).toBe('reload orders-2');
});
