import { expect, test } from 'vitest';
import { resourceOf } from '../../../test/support/operator.ts';
import { unreadStatus } from './health.ts';
import { newlyFailing, reportedIn } from './reported.ts';
import { ready, statusOf } from './status.ts';

const failing = (reason: string, message: string) => ({
  conditions: [
    { type: 'Ready', status: 'False', reason: 'Reconciling', message: '' },
    { type: 'BackupReady', status: 'False', reason, message },
  ],
  warnings: [message],
});
const FAILED = failing('LastBackupFailed', 'backup a failed');
const status = statusOf(resourceOf(), ready('Running'), FAILED, 0);

test("the database's conditions follow the operator's, and do not change with time", () => {
  expect(status['conditions']).toMatchObject([{ type: 'Ready', status: 'True' }, FAILED.conditions[1]]);
  expect(statusOf({ ...resourceOf(), status }, ready('Running'), FAILED, 60_000)).toEqual(status);
});

test('they are Unknown while the control plane cannot be read', () =>
  expect(unreadStatus(status)['conditions']).toMatchObject([{ type: 'BackupReady', status: 'Unknown' }]));

test.each([
  [{}, 1],
  [failing('Starting', 'starting'), 1],
  [{ ...FAILED, warnings: [] }, 1],
  [failing('LastBackupFailed', 'backup b failed'), 0],
])('a condition is announced once for each reason (%#)', (before, count) =>
  expect(newlyFailing(reportedIn(before), reportedIn(FAILED))).toHaveLength(count),
);

test('the message of a Running database reports missing data until it is restored', () => {
  const conditions = [{ type: 'DataMissing', status: 'True', reason: 'StartedEmpty', message: 'empty' }];
  const empty = statusOf(resourceOf(), ready('Running'), { conditions }, 0);
  expect(empty['message']).toBe('empty');
  const restored = statusOf({ ...resourceOf(), status: empty }, ready('Running'), { conditions: [] }, 0);
  expect(restored['message']).toBeUndefined();
});
