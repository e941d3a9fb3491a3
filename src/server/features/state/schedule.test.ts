import { expect, test } from 'vitest';
import { DAY, formatMoment, HOUR, MINUTE } from '../../../base/units.ts';
import { dueAt, type StoredSchedule } from './schedule.ts';

const schedule = (status: object): StoredSchedule =>
  ({
    spec: { every: '2h', request: 'r' },
    status: { request: 'r', keyId: 'k', last: { at: formatMoment(DAY) }, ...status },
  }) as StoredSchedule;
const failure = { at: formatMoment(2 * DAY), message: 'denied' };

test('a backup is due after the interval, soon after a failure, and at once for a new request or key', () => {
  const changes = [{}, { failure }, { request: 'old', failure }, { keyId: 'old' }];
  expect(changes.map((change) => dueAt(schedule(change), 'k'))).toEqual([
    DAY + 2 * HOUR,
    2 * DAY + 5 * MINUTE,
    0,
    0,
  ]);
});
