import { expect, test } from 'vitest';
import { taskOf } from '../../../test/support/maintenance/tasks.ts';
import { Fleet } from './fleet.ts';
import type { NodeSpec } from './fleetSpec.ts';
import { LockManager } from './lockManager.ts';
import { createTask, extendActions, getTask, refreshTask, type TaskSpec, withdrawPending } from './tasks.ts';

const MINUTE = 60_000;
const nodes = ['0', '1'].map(
  (key): NodeSpec => ({
    key,
    name: `node ${key}`,
    host: `h${key}`,
    kind: 'storage',
    state: 'up',
    startedAt: -1_000_000,
    cluster: 'c',
    disks: [],
  }),
);
const task = (uid: string, keys: readonly string[]): TaskSpec =>
  taskOf(
    uid,
    keys.map((node) => [{ type: 'lock', scope: { kind: 'node', node }, duration: MINUTE }]),
  );

test('C1.3 S13 an unexpired lock can be extended but not shortened, and refusals show the new deadline', () => {
  const manager = new LockManager(new Fleet({ nodes }));
  createTask(manager, task('t', ['0']), 0);
  createTask(manager, task('u', ['0']), 0);
  expect(extendActions(manager, ['eve-p-1'], 5 * MINUTE, MINUTE / 2)).toBe('SUCCESS');
  expect(extendActions(manager, ['eve-p-1'], 1, MINUTE / 2)).toBe('SUCCESS');
  const end = 5.5 * MINUTE;
  expect(getTask(manager, 't', MINUTE).groups.flat()[0]?.deadline).toBe(end);
  expect(refreshTask(manager, 'u', 2 * MINUTE)).toMatchObject({
    retryAfter: end,
    groups: [[{ status: 'PENDING', refusal: { reason: 'Locked', retryAt: end } }]],
  });
  // The new deadline survives a restart.
  const again = new LockManager(new Fleet({ nodes }), manager.lockState());
  expect(refreshTask(again, 'u', end - 1).groups.flat()[0]?.status).toBe('PENDING');
  expect(refreshTask(again, 'u', end).groups.flat()[0]?.status).toBe('PERFORMED');
  expect(extendActions(again, ['eve-p-1'], MINUTE, end)).toBe('BAD_REQUEST');
});

test('C1.3 S13 extending several locks is atomic', () => {
  const manager = new LockManager(new Fleet({ nodes }));
  createTask(manager, task('t', ['0']), 0);
  const before = JSON.stringify(manager.lockState());
  expect(extendActions(manager, ['eve-p-1', 'eve-p-9'], 5 * MINUTE, 1)).toBe('BAD_REQUEST');
  expect(JSON.stringify(manager.lockState())).toBe(before);
});

test('C1.3 C3.1 withdrawing pending actions unblocks other tasks and keeps the locks', () => {
  const manager = new LockManager(new Fleet({ nodes }));
  createTask(manager, task('t', ['0']), 0);
  createTask(manager, task('u', ['0', '1']), 0);
  expect(
    withdrawPending(manager, 'u', 1)
      .groups.flat()
      .map((a) => a.status),
  ).toEqual(['PERFORMED']);
  createTask(manager, task('v', ['0']), 1);
  expect(withdrawPending(manager, 'v', 2)).toMatchObject({ status: 'SUCCESS', entry: null });
  expect(withdrawPending(manager, 'v', 2).status).toBe('BAD_REQUEST');
});
