import { expect, test } from 'vitest';
import { MINUTE, SECOND } from '../../../base/units.ts';
import { type Finding, NOTHING } from './conditions.ts';
import { type OpenAlerts, Tracker } from './tracker.ts';

/** The alerts of five minutes in which Blocked is True for 30 seconds at a time, with breaks of this length. */
function alertsWithBreaks(seconds: number): readonly string[] {
  const tracker = new Tracker();
  let open: OpenAlerts = {};
  const sent: string[] = [];
  for (let second = 0; second < 300; second++) {
    const [now, elapsed] = [second * SECOND, second % (30 + seconds)];
    const since = now - elapsed * SECOND;
    const finding: Finding = {
      type: 'Blocked',
      cause: 'ProcessFailing',
      after: MINUTE,
      since,
      message: '',
      remedies: [],
    };
    tracker.observe('MongoDB/shop/orders', elapsed < 30 ? { found: [finding], undecided: [] } : NOTHING, now);
    const result = tracker.transitions(open, now, { room: 10 });
    open = result.open;
    sent.push(...result.alerts.map(({ state }) => `${state} after ${second} s`));
  }
  return sent;
}

test('a member that keeps crashing is reported once, although each start clears Blocked', () => {
  expect(alertsWithBreaks(1)).toEqual(['firing after 60 s']);
});

test('separate short blocks are not reported', () => {
  expect(alertsWithBreaks(25)).toEqual([]);
});

test.each([
  ['a and b are unreachable', 'a and b are unreachable', 1],
  ['a is unreachable', 'a and b are unreachable', 2],
])('after "%s", a second cause with "%s" makes %i alerts', (first, second, count) => {
  const tracker = new Tracker();
  let open: OpenAlerts = {};
  let sent = 0;
  for (let now = 0; now < 5 * MINUTE; now += SECOND) {
    const message = now <= MINUTE ? first : now < 4 * MINUTE ? second : 'a and b are starting';
    const found = (now < 5 * SECOND ? ['a'] : ['a', 'b']).map(
      (cause): Finding => ({ type: 'Degraded', cause, after: MINUTE, message, remedies: [] }),
    );
    tracker.observe('MongoDB/shop/orders', { found, undecided: [] }, now);
    const result = tracker.transitions(open, now, { room: 10 });
    open = result.open;
    sent += result.alerts.length;
  }
  expect(sent).toBe(count);
});
