import { expect, test } from 'vitest';
import { formatMoment, SECOND } from '../../base/units.ts';
import { crashText, shortTimeline } from './incidents.ts';

const entry = (second: number, source: 'alert' | 'event' | 'step', reason: string, message: string) =>
  ({
    at: formatMoment(second * SECOND),
    source,
    type: source === 'alert' || reason === 'MemberUnhealthy' ? 'Warning' : 'Normal',
    reason,
    message,
  }) as const;

test('a timeline has one row for each thing that happened, without ids or the shared reason of steps', () => {
  const crash = (second: number) => [
    entry(second, 'event', 'MemberUnhealthy', 'shop-2 stopped unexpectedly: SIGABRT'),
    entry(second + 1, 'alert', 'Degraded', 'shop-2 stopped unexpectedly (SIGABRT)'),
    entry(second + 5, 'event', 'Ready', `3 of 3 members healthy after ${second} s`),
  ];
  const { rows, earlierChanges } = shortTimeline({
    startedAt: formatMoment(100 * SECOND),
    timeline: [
      entry(10, 'event', 'SpecChanged', 'spec.members from 1 to 3'),
      ...crash(100),
      entry(110, 'step', 'UserChanged', 'apply user 0b9c6f0e-3f0e-4a53-9d55-0a3f1f6f7c11'),
      entry(110, 'step', 'UserChanged', 'discard data shop-2'),
      ...crash(120),
      entry(130, 'event', 'PrimaryElected', 'shop-0 is primary (was shop-2)'),
      entry(130, 'event', 'MemberHealthy', 'shop-0 is PRIMARY'),
      entry(400, 'alert', 'ReplicationLag', 'shop-1 lags'),
    ],
  });
  expect(rows.map(({ reason, message, count }) => [reason, message, count])).toEqual([
    ['MemberUnhealthy', 'shop-2 stopped unexpectedly: SIGABRT', 2],
    ['', 'apply user, discard data shop-2', 1],
    ['Ready', '3 of 3 members healthy after 120 s', 1],
    ['PrimaryElected', 'shop-0 is primary (was shop-2)', 1],
    ['ReplicationLag', 'shop-1 lags', 1],
  ]);
  expect(earlierChanges).toMatchObject([{ message: 'spec.members from 1 to 3' }]);
});

test("a crash names the operating system's error", () => {
  const osError = { code: 'EMFILE', message: 'Too many open files' };
  expect(crashText({ member: 'shop-2', at: '', signal: 'SIGABRT', osError, logLines: [] })).toBe(
    'shop-2 ended with SIGABRT: Too many open files (EMFILE)',
  );
});
