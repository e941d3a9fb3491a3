import { expect, test } from 'vitest';
import type { Alert } from '../../../protocol/notifications.ts';
import { MAX_OPEN } from './limits.ts';
import { EMPTY_OUTBOX, maxOpenIn, type Outbox, withFailure, withTransitions } from './outbox.ts';
import { identityOf } from './tracker.ts';

const alert = (state: Alert['state'], update?: number): Alert => ({
  ...identityOf('Degraded/MongoDB/shop/orders'),
  state,
  message: '',
  remedies: [],
  startedAt: '',
  ...(update && { update }),
});

test('while deliveries fail, later incidents keep the resolution that ends the most updates', () => {
  const incidents = [1, 3, 2, undefined].flatMap((updates) => [alert('firing'), alert('resolved', updates)]);
  const { queue } = incidents.reduce(
    (outbox, next) => withTransitions(outbox, { open: {}, alerts: [next], nextAt: 0 }, 0, true),
    withFailure(EMPTY_OUTBOX, { message: 'refused' }, 1, 0),
  );
  expect(queue).toEqual([alert('resolved', 3), alert('firing'), alert('resolved')]);
});

test('open alerts with many causes leave room for no further one', () => {
  const withOpen = (count: number): Outbox => {
    const entry = { at: 0, causes: Array(20).fill('orders-0/HostUnreachable') };
    const keys = Array.from({ length: count }, (_, i) => `Degraded/MongoDB/shop/db${i}`);
    return { ...EMPTY_OUTBOX, open: Object.fromEntries(keys.map((key) => [key, entry])) };
  };
  expect([1000, 5000].map((count) => maxOpenIn(withOpen(count)))).toEqual([MAX_OPEN, 0]);
});
