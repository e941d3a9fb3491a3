import { expect, test } from 'vitest';
import { cronText } from './cronText.ts';

test.each([
  ['17 2 * * *', 'Daily at 02:17 UTC'],
  ['@weekly', 'Sundays at 00:00 UTC'],
  ['30 1,13 * * mon,6', 'Mondays and Saturdays at 01:30 and 13:30 UTC'],
  ['0 4 1 * *', 'Monthly on day 1 at 04:00 UTC'],
  ['0 4 1-31 * 1', 'Daily at 04:00 UTC'],
  ['0 * * * *', 'Every hour, from 00:00 UTC'],
  ['5 1-23/2 * * *', 'Every 2 hours, from 01:05 UTC'],
  ['*/15 * * * *', 'Every 15 minutes'],
  ['*/7 * * * *', null],
  ['0 4 1 * 1', null],
  ['0 4 1 1 *', null],
  ['0 25 * * *', null],
  ['0 4 L * *', null],
  ['0 4 * * 1#2', null],
  ['0 4 * * wed', 'Wednesdays at 04:00 UTC'],
  ['5/10 * * * *', 'Every 10 minutes'],
])('%s is %s', (cron, text) => {
  expect(cronText(cron)).toBe(text);
});
