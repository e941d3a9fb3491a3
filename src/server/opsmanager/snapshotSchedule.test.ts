import { expect, test } from 'vitest';
import { backupPolicy, snapshotScheduleSchema } from './snapshotSchedule.ts';

test('the point-in-time window changes a recovery window, and does not turn PBM on', () => {
  const policy = (pointInTimeWindowHours: number): unknown =>
    backupPolicy(snapshotScheduleSchema.parse({ pointInTimeWindowHours }), { recoveryWindow: '2d' });
  expect(policy(48)).toEqual({ schedules: expect.any(Array) });
  expect(policy(72)).toEqual({ schedules: expect.any(Array), recoveryWindow: '72h' });
  expect(() => policy(0)).toThrow('cannot be 0');
});

test('a policy gets a window and snapshots, unless its schedules name PBM', () => {
  const defaults = snapshotScheduleSchema.parse({});
  expect(backupPolicy(defaults)['recoveryWindow']).toBe('24h');
  expect(backupPolicy(defaults, { schedules: [{ type: 'logical' }] })).toEqual({
    schedules: Array(3).fill(expect.objectContaining({ type: 'logical' })),
    pitr: { enabled: true },
  });
});
