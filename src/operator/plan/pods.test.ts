import { expect, test } from 'vitest';
import { object } from '../../../test/support/operator.ts';
import { notReady } from './pods.ts';

test('a container that the kernel killed for lack of memory is named until it is ready again', () => {
  const errors = (ready: boolean) => {
    const container = { name: 'database', ready, lastState: { terminated: { reason: 'OOMKilled' } } };
    return notReady('orders', 3, undefined, [
      object('Pod', 'orders-0', { status: { containerStatuses: [container] } }),
    ])?.errors;
  };
  expect(errors(false)).toEqual([
    {
      reason: 'OOMKilled',
      message: 'Pod orders-0: the kernel killed container database because memory ran out',
    },
  ]);
  expect(errors(true)).toEqual([]);
});
