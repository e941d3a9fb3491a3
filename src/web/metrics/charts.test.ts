import { expect, test } from 'vitest';
import type { MetricHistory } from '../../api/history.ts';
import { METRICS } from '../../protocol/peaks.ts';
import { chartsOf, hasValues, primaryPeriods } from './charts.ts';

const UNKNOWN = Object.fromEntries(METRICS.map((metric) => [metric, Array(5).fill(null)]));

const historyOf = (...members: readonly object[]): MetricHistory =>
  ({
    start: 0,
    stepMillis: 10,
    members: members.map((values, i) => ({ name: `m${i}`, values: { ...UNKNOWN, ...values } })),
    databases: [],
  }) as unknown as MetricHistory;

test('the periods of primaries include a change within a point, and end without a primary', () => {
  const history = historyOf({ primary: [1, 1, 1, 0, 0] }, { primary: [0, 0, 1, null, 1] });
  expect(primaryPeriods(history)).toMatchObject([
    { since: 0, until: 20, names: ['m0'] },
    { since: 20, until: 30, names: ['m0', 'm1'], color: undefined },
    { since: 40, until: 50, names: ['m1'] },
  ]);
});

test('members with different limits have their own lines, and unknown metrics have no chart', () => {
  const limited = (limit: number | null) => ({
    connections: Array(5).fill(9),
    connectionLimit: Array(5).fill(limit),
  });
  const history = historyOf(limited(100), limited(200), limited(100), limited(null));
  expect(Object.values(chartsOf(history, 'm0')).flat().filter(hasValues)).toMatchObject([
    { title: 'Connections', limits: [{ label: 'Limit (m0, m2)' }, { label: 'Limit (m1)' }] },
  ]);
});
