import { expect, test } from 'vitest';
import { YDB_BEHAVIOUR } from './compat.ts';
import { Fleet } from './fleet.ts';
import type { NodeSpec } from './fleetSpec.ts';
import { LockManager, type LockManagerOptions } from './lockManager.ts';
import type { Action } from './types.ts';

const MINUTE = 60_000;
const fleet = (): Fleet =>
  new Fleet({
    nodes: ['0', '1'].map(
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
    ),
    groups: [{ id: 1, erasure: 'none', vdisks: [{ node: '1', disk: 0, realm: 0, ok: true }] }],
  });
const managerOf = (options?: LockManagerOptions): LockManager => new LockManager(fleet(), undefined, options);

const lock = (node: string): Action => ({
  type: 'lock',
  scope: { kind: 'node', node },
  duration: 10 * MINUTE,
});
const asking = (node: string, evict = false) => ({
  owner: 'eve',
  mode: 'strong' as const,
  partial: true,
  schedule: true,
  evict,
  actions: [{ action: lock(node), at: [0, 0] as const }],
});

test('C5.2 an announced outage counts only if it starts within the default duration after the lock', () => {
  for (const [from, reason] of [
    [15 * MINUTE, 'Announced'],
    [15 * MINUTE + 1, undefined],
  ] as const) {
    const manager = managerOf();
    manager.announce({ id: 'n', owner: 'adam', actions: [lock('0')], from });
    expect(manager.request(asking('0'), 0).refusal?.reason).toBe(reason);
  }
});

test('C1.3 S13 a lock cannot be extended at its deadline, even in YDB-compatible mode', () => {
  const manager = managerOf({ compat: YDB_BEHAVIOUR });
  const id = manager.request(asking('0'), 0).granted[0]?.id ?? '';
  expect(manager.extend(id, 30 * MINUTE, 10 * MINUTE)).toBe(false);
  expect(manager.permission(id)?.deadline).toBe(10 * MINUTE);
});

test('C5.1 dropping a request ends its eviction', () => {
  const manager = managerOf();
  const { entry } = manager.request(asking('1', true), 0);
  expect([manager.isEvicting('h1'), manager.request(asking('1', true), 1).code]).toEqual([
    true,
    'WRONG_REQUEST',
  ]);
  expect(manager.drop(entry?.id ?? '')).toBe(true);
  expect([manager.isEvicting('h1'), manager.request(asking('1', true), 2).code]).toEqual([
    false,
    'DISALLOW_TEMP',
  ]);
});

test('S13 manual approval is refused for a locked component', () => {
  const manager = managerOf();
  const first = manager.request(asking('0'), 0);
  const { entry } = manager.request(asking('0'), 1);
  const id = entry?.id ?? '';
  expect(manager.approve(id, 2)).toMatchObject({ granted: [], refusal: { reason: 'Locked' } });
  manager.complete(first.granted[0]?.id ?? '');
  expect(manager.approve(id, 3)).toMatchObject({ code: 'ALLOW', granted: [{ entry: id }] });
});

test('C1.6 unsaved changes survive a replacement of the fleet', () => {
  const manager = managerOf();
  const { entry } = manager.request(asking('0'), 0);
  manager.replaceFleet(fleet());
  expect(manager.takeChanges()).toEqual([entry?.id]);
});
