import { expect, test } from 'vitest';
import { parseCron } from '../../model/schema/schedule.ts';
import { shortenCronSteps } from './cronSteps.ts';

const specWith = (cron: string) => ({
  maintenance: { windows: [{ cron, duration: '5m' }, { days: ['Sat'] }] },
  backup: { schedules: [{ cron }], drill: { cron } },
});

test.each([
  ['*/90 * * * *', '0 * * * *'],
  ['0 2-4/25,7 */40 * mon/8', '0 2,7 1 * mon'],
  ['5/10  */24 * * *', '5/10  */24 * * *'],
  ['@daily', '@daily'],
])('the stored schedule %s becomes %s, which runs', (stored, migrated) => {
  const metadata = { namespace: 'default', name: 'orders', annotations: {} };
  const database = { kind: 'MongoDB', metadata, spec: specWith(stored), status: null, state: null };
  expect(shortenCronSteps(database).spec).toEqual(specWith(migrated));
  expect(parseCron(migrated).ok).toBe(true);
});
