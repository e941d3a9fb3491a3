import { expect, test } from 'vitest';
import { DAY, HOUR, SECOND } from '../base/units.ts';
import { clockFinding, offsetBetween } from './clocks.ts';

const NOW = Date.UTC(2027, 0, 8);

test.each([
  [0, NOW, undefined],
  [-40 * SECOND, NOW, undefined],
  [HOUR - 20, NOW, "the clock of host db1 is 1 h ahead of the control plane's"],
  [HOUR + 20, NOW, "the clock of host db1 is 1 h ahead of the control plane's"],
  [-900 * DAY, NOW, "the clock of host db1 is 900 d behind the control plane's"],
  [0, Date.UTC(2019, 1, 1), "the control plane's clock is wrong: it shows the year 2019"],
])('an offset of %i ms at %i', (offset, now, message) => {
  expect(clockFinding('db1', offset, now)?.message).toBe(message);
});

test('a slow reply is not taken for a wrong clock', () => {
  expect(offsetBetween(NOW + SECOND, NOW, NOW + HOUR)).toBe(0);
  expect(offsetBetween(NOW - DAY, NOW, NOW + HOUR)).toBe(-DAY);
  expect(offsetBetween(NOW + DAY, NOW, NOW + HOUR)).toBe(DAY - HOUR);
});
