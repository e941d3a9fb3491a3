import { afterAll, beforeAll, expect, test } from 'vitest';
import { type CliRig, makeCli, ORDERS_YAML } from '../../../test/support/cli/rig.ts';
import { DAY, formatMoment } from '../../base/units.ts';
import { parseMillis } from './options.ts';
import { timeOf, timestampOf } from './time.ts';

const TIME = Date.UTC(2026, 11, 25, 9, 8);
const NOW = Date.UTC(2026, 11, 25, 10, 38);

test.each([
  '2026-12-25 09:08:00Z',
  '2026-12-25T09:08Z',
  '2026-12-25T10:08:00+0100',
  '2026-12-25 04:08 -05',
  '2026-12-25t09:08:00.000z',
  '2026-12-25T09:08:00,000000000+00:00',
  ' 2026-12-25 09:08:00 UTC ',
  '2026-12-25T14:38:00+05:30',
  '2026-12-25 09:08:00.000082+00',
  formatMoment(TIME),
  '2026-12-24T24:00-09:08',
  '1h30m',
  '1.5h',
  '90m',
])('%s is unambiguous', (text) => {
  expect(timeOf('since', text, NOW)).toBe(TIME);
});

test('a time keeps its offset, and 29 February exists in a leap year', () => {
  expect(timestampOf('time', '2028-02-29 10:00+01', NOW)).toBe('2028-02-29T10:00:00+01:00');
});

test.each([
  ['2026-12-25T09:08:00', 'has no time zone'],
  ['2026-12-25', 'is not a time'],
  ['2026-12-25 09:08 CET', 'is not a time'],
  ['2026', 'is not a time'],
  ['', 'is not a time'],
  ['2026-13-25T09:08Z', 'does not exist'],
  ['2026-02-29T00:00:00Z', 'does not exist'],
  ['2100-02-29T00:00:00Z', 'does not exist'],
  ['2026-04-31T24:00Z', 'does not exist'],
  ['2026-12-25T24:01Z', 'does not exist'],
  ['2026-12-25T09:08+25:00', 'does not exist'],
])('"%s" %s', (text, cause) => {
  expect(() => timeOf('since', text, NOW)).toThrow(cause);
});

test('a duration can have several units, and a lifetime can exceed the limit of timers', () => {
  expect(['1m30s', '90', '90d'].map(parseMillis)).toEqual([90_000, 90_000, 90 * DAY]);
});

let cli: CliRig;
beforeAll(async () => {
  cli = await makeCli();
  await cli.belay(['apply', '-f', '-'], { stdin: ORDERS_YAML });
});
afterAll(() => cli.close());

test.each([
  'audit --since',
  'audit --until',
  'events --since',
  'incidents --until',
  'logs orders --since',
  'restore find orders --since',
  'restore create orders --time',
  'restore clone orders copy --time',
])('%s refuses only the impossible date', async (command) => {
  const run = (value: string) => cli.belay([...command.split(' '), value]);
  expect(await run('2026-02-30T00:00:00Z')).toMatchObject({
    code: 2,
    err: expect.stringContaining('a date or time that does not exist'),
  });
  for (const value of ['1h30m', '2026-02-28 14:29 UTC'])
    expect((await run(value)).err).not.toMatch(/not a time|must be a time/);
});

test('a manifest cannot name an impossible date', async () => {
  const stdin = `${ORDERS_YAML.replace('orders', 'copy')}  dataSource: {backup: b, pointInTime: '2026-02-30T00:00:00Z'}\n`;
  expect((await cli.belay(['apply', '-f', '-'], { stdin })).err).toContain('must be an existing date');
});

test('a token can live for 90 days', async () => {
  expect(await cli.belay(['token', 'create', 'ci', '--role', 'viewer', '--ttl', '90d'])).toMatchObject({
    code: 0,
  });
});
