import { expect, test, vi } from 'vitest';
import { ManualClock } from '../../../../test/support/engine/clock.ts';
import { CLIENT_IDLE } from '../limits.ts';
import { ClientPool } from './mongo.ts';

const ENDPOINT = { port: 27_017, caPem: null };

test('a retired client stays open for the requests that share it, and its successor outlives it', async () => {
  const clock = new ManualClock();
  const pool = new ClientPool(clock);
  const first = pool.get(ENDPOINT, null);
  const close = vi.spyOn(first, 'close');
  pool.retire(first);
  await clock.advance(CLIENT_IDLE - 1);
  const second = pool.get(ENDPOINT, null);
  expect(second).not.toBe(first);
  pool.retire(first);
  expect(close).not.toHaveBeenCalled();
  await clock.advance(CLIENT_IDLE - 1);
  expect(pool.get(ENDPOINT, null)).toBe(second);
  await clock.advance(1);
  expect(close).toHaveBeenCalledOnce();
  pool.clear();
});
