import { expect, test } from 'vitest';
import { CutoverRequest } from './cutoverRequest.ts';

const WRITES = { writes: [{ namespace: 'shop.orders', count: 1, ids: [] }], inProgress: 0, clients: [] };

function requested(): { readonly request: CutoverRequest; readonly clock: { now: number } } {
  const clock = { now: 0 };
  const request = new CutoverRequest(() => clock.now);
  request.set({ id: 'a', timeoutMillis: 100 });
  return { request, clock };
}

test('a cutover gives up by itself and keeps the last writes, and only another one starts again', () => {
  const { request, clock } = requested();
  request.observe({ stage: 'waitingForQuiet', sourceWrites: WRITES });
  clock.now = 100;
  request.observe({ stage: 'following' });
  request.set({ id: 'a', timeoutMillis: 100 });
  expect(request.report).toEqual({ cutover: { id: 'a', ended: true, sourceWrites: WRITES } });
  expect(request.commit()).toBe(false);
  request.set({ id: 'b', timeoutMillis: 100 });
  expect(request.report).toEqual({ cutover: { id: 'b', ended: false } });
});

test('the timeout does not interrupt the last round, but a withdrawal does', () => {
  const { request, clock } = requested();
  request.observe({ stage: 'cuttingOver' });
  clock.now = 1_000;
  expect(request.isActive).toBe(true);
  request.set(undefined);
  expect(request.commit()).toBe(false);
});

test('a cutover does not use the last round of one that was withdrawn', () => {
  const { request } = requested();
  request.observe({ stage: 'cuttingOver' });
  request.set(undefined);
  request.set({ id: 'b', timeoutMillis: 100 });
  for (const stage of ['cuttingOver', 'finishing', 'done'] as const) request.observe({ stage });
  expect(request.commit()).toBe(false);
  for (const stage of ['waitingForQuiet', 'cuttingOver', 'done'] as const) request.observe({ stage });
  expect(request.commit()).toBe(true);
});

test('a committed cutover cannot be withdrawn', () => {
  const { request, clock } = requested();
  request.observe({ stage: 'cuttingOver' });
  expect(request.commit()).toBe(true);
  request.set(undefined);
  clock.now = 1_000;
  expect(request.report.cutover?.ended).toBe(false);
});
