import { expect, test } from 'vitest';
import { parseTime } from './time.ts';

test.each([
  '2026-12-25 09:08:00Z',
  '2026-12-25T09:08Z',
  '2026-12-25T10:08:00+0100',
  '2026-12-25 04:08 -05',
  '2026-12-25t09:08:00.000z',
  '2026-12-25 09:08:00 UTC',
  '2026-12-25T14:38:00+05:30',
])('%s is unambiguous', (text) => {
  expect(Date.parse(parseTime(text))).toBe(Date.UTC(2026, 11, 25, 9, 8));
});

test.each(['2026-12-25T09:08:00', '2026-12-25', '2026-13-25T09:08Z', '2026-12-25 09:08 CET', ''])(
  '"%s" is refused',
  (text) => {
    expect(() => parseTime(text)).toThrow('invalid value for --time');
  },
);
