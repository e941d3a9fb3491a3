import { expect, test } from 'vitest';
import { opened, updated } from './update.ts';

test.each([
  [['Ready', 'MemberUnreachable', 'Degraded'], 1],
  [['Ready', 'Degraded', 'PrimaryElected', 'MemberHealthy', 'Writable'], 1],
  [['Degraded', 'MemberHealthy', 'Ready'], 10],
])('after the events %j, a new control plane dates a fault to event %i', (reasons, startedAt) => {
  const alert = { type: 'Degraded', namespace: 'default', name: 'orders', message: 'a member is down' };
  const change = {
    tracked: { 'Degraded/MongoDB/default/orders': { at: 10 } },
    activity: reasons.map((reason, at) => ({ at, reason, source: 'event', type: 'Normal', message: '' })),
    ...{ fired: [], crashes: [], watchedSince: 10, now: 20 },
  };
  expect(updated(opened('id', 'uid', alert as never, 20), change as never)).toMatchObject({ startedAt });
});
