import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { HOUR, MINUTE } from '../base/units.ts';
import { type Claim, chooseMachine, duplicateFinding, type MachineFacts, machineId } from './machines.ts';

const OPTIONS = { seed: 66, numRuns: 500 };
const times = fc.constantFrom(0, 500, 20_000, 2 * MINUTE, HOUR);
const machine = (name: string): fc.Arbitrary<MachineFacts> =>
  fc.record({
    // A copy of a running machine has the same session.
    session: fc.constantFrom('shared', name),
    hostname: fc.constant('db1'),
    addresses: fc.constant([`10.0.0.${name}`]),
    epoch: fc.constantFrom(0, 200_000),
    lastWriteAt: times,
    hasAddress: fc.boolean(),
    machineUptime: times,
    agentUptime: times,
    markFile: fc.constant('/var/lib/belay/duplicate.json'),
  });
async function forPairs(check: (a: MachineFacts, b: MachineFacts) => void): Promise<void> {
  await fc.assert(fc.property(machine('1'), machine('2'), check), OPTIONS);
}

function keptOf(connected: MachineFacts, arriving: MachineFacts): MachineFacts | undefined {
  const choice = chooseMachine(arriving, connected, []);
  return choice.kind === 'keep' ? { connected, arriving }[choice.kept] : undefined;
}

test('of two running machines, the same one is kept in either order, and the other has no newer data', () =>
  forPairs((a, b) => {
    const kept = keptOf(a, b)!;
    const other = kept === a ? b : a;
    expect(keptOf(b, a)).toBe(kept);
    expect(kept.epoch).toBeGreaterThanOrEqual(other.epoch);
    if (kept.epoch > other.epoch) return;
    expect(kept.lastWriteAt).toBeGreaterThanOrEqual(other.lastWriteAt - (kept.hasAddress ? MINUTE : 0));
  }));

test('a restart, a reboot, a move, a second connection and a successor on the same directory are admitted', () =>
  forPairs((before, after) => {
    const cases: [Claim, Claim | null][] = [
      [after, null],
      [{ session: 'released' }, null],
      [{ session: 'released' }, { session: 'released' }],
      [{ ...before, addresses: [...before.addresses, '10.9.9.9'] }, before],
      [after, { ...before, hasSuccessor: true }],
    ];
    for (const [arriving, connected] of cases)
      expect(chooseMachine(arriving, connected, [])).toEqual({ kind: 'admit' });
    expect(chooseMachine({ ...before, hasSuccessor: true }, after, [])).toEqual({ kind: 'refuse' });
  }));

test('beside an agent of 0.8.0, no machine is stopped', () =>
  forPairs((one) => {
    expect(chooseMachine(one, { session: 'released' }, [])).toEqual({ kind: 'refuse' });
    expect(chooseMachine({ session: 'released' }, one, [])).toEqual({ kind: 'refuse' });
  }));

test('a duplicate never becomes the host by itself, unless two machines have each lost to the other', () =>
  forPairs((a, b) => {
    const [first, second] = [
      { ...a, lostTo: machineId(b) },
      { ...b, lostTo: machineId(a) },
    ];
    expect(keptOf(b, first)).toBe(b);
    expect(keptOf(first, b)).toBe(b);
    expect(chooseMachine(first, null, [first, { ...b, lostTo: 'a third' }]).kind).toBe('refuse');
    const choices = [first, second].map((each) => chooseMachine(each, null, [first, second]).kind);
    expect(choices.sort()).toEqual(['admit', 'refuse']);
    const { message, fix } = duplicateFinding('db1', b, first);
    expect(message).toMatch(/uses machine db1 at 10.0.0.2.* machine db1 at 10.0.0.1 are stopped/);
    expect(fix).toContain(a.markFile);
  }));
