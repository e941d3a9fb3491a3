/** Lock decisions from the specs and statuses of managed databases. */
import { expect, test } from 'vitest';
import { host, task } from '../../../test/support/maintenance/stage.ts';
import type { MemberStatus } from '../../model/index.ts';
import {
  confirmedPart,
  createTask,
  Fleet,
  type FleetSpec,
  joinFleets,
  LockManager,
  type ManagedDatabase,
  managedFleet,
  memberIds,
  type NodeLimit,
} from './index.ts';

/** One member on each of the hosts, which are named by single letters. */
function database(
  name: string,
  hosts: string,
  maintenance = {},
  changes: readonly Partial<MemberStatus>[] = [],
): FleetSpec {
  const members = [...hosts].map((hostName, i) => ({
    name: `${name}-${i}`,
    hostName,
    health: 'healthy',
    stage: 'active',
    votes: 1,
    ...changes[i],
  }));
  const status = { members, replicaSets: [{ name, configVersion: 1 }] };
  return managedFleet(
    { namespace: 'shop', name, spec: { maintenance }, status } as unknown as ManagedDatabase,
    () => true,
  );
}

const managerOf = (parts: readonly FleetSpec[], limit?: NodeLimit) =>
  new LockManager(new Fleet(joinFleets(parts), limit));

function reasons(parts: readonly FleetSpec[], hosts: string, limit?: NodeLimit) {
  const manager = managerOf(parts, limit);
  return [...hosts].map(
    (name) => createTask(manager, task(name, [name], { mode: 'weak' }), 0).groups[0]?.[0]?.reason,
  );
}

test('C1.2 a refusal lists every affected database, also those that allow the interruption', () => {
  const manager = managerOf([
    database('orders', 'aaa'),
    database('cart', 'a'),
    database('cache', 'a', { interruption: 'Allowed' }),
    database('fine', 'abc'),
    database('audit', 'abc', {}, [{}, { health: 'unhealthy' }]),
    database('events', 'a', {}, [{ role: 'router' }]),
    database('last', 'z'),
  ]);
  const [first, others] = createTask(manager, task('t', ['a']), 0).issues[0]!.split('; also affected: ');
  expect(first).toMatch(/^orders-0, orders-1, orders-2 of shop\/orders would be unavailable/);
  expect(others).toBe(
    'shop/audit (loses its majority), shop/cache (goes down), shop/cart (goes down), shop/events (has no router left)',
  );
  const together = createTask(manager, task('t', [], { groups: [[host('a'), host('z')]] }), 0);
  expect(together.issues[0]).toContain(`${others}, shop/last (goes down)`);
});

test.each([
  { nodes: 2, percent: 0 },
  { nodes: 0, percent: 30 },
])('C4.1 the limit %j applies to a database, its routers or the fleet', (limit) => {
  const seven = 'abcdefg';
  expect(reasons([database('x', seven)], 'abc')).toEqual(['OK', 'OK', 'OK']);
  expect(reasons([database('x', seven, { limits: { database: limit } })], 'abc')).toEqual([
    'OK',
    'OK',
    'TenantDisabledNodesLimitReached',
  ]);
  const routers = database('x', seven, { limits: { routers: limit } }, Array(7).fill({ role: 'router' }));
  expect(reasons([routers], 'abc')).toEqual(['OK', 'OK', 'RouterLimitReached']);
  const three = [database('x', 'abc'), database('y', 'def'), database('z', 'ghi')];
  expect(reasons(three, 'adg', limit)).toEqual(['OK', 'OK', 'DisabledNodesLimitReached']);
  expect(
    reasons(
      ['x', 'y', 'z'].map((name) => database(name, 'abc')),
      'a',
      limit,
    ),
  ).toEqual(['OK']);
});

test('a member outside the configuration blocks nothing and is always granted', () => {
  const excluded = { votes: undefined, health: 'unknown' } as const;
  const limit = { nodes: 1, percent: 0 };
  const part = database('x', 'abcde', { limits: { database: limit } }, [excluded, excluded]);
  expect(reasons([part], 'acb', limit)).toEqual(['OK', 'OK', 'OK']);
  expect(reasons([database('x', 'ab', {}, [excluded, { health: 'unhealthy' }])], 'a')).toEqual(['OK']);
});

test('a voter that has lost its runtime still counts', () => {
  expect(reasons([database('x', 'abcde', {}, [{ stage: 'planned' }, { stage: 'planned' }])], 'c')).toEqual([
    'WouldLoseMajority',
  ]);
});

test('a member is known to be stopped only if the fresh observation says so', () => {
  const part = database('x', 'abc', {}, Array(3).fill({ health: 'unhealthy', state: 'DOWN' }));
  const observed = (stopped: boolean) => new Map([['x-0', { healthy: false, primary: false, stopped }]]);
  const results = [observed(true), observed(false), new Map()].flatMap((o) =>
    reasons([confirmedPart(part, o)], 'a'),
  );
  expect(results).toEqual(['OK', 'LastCopy', 'LastCopy']);
});

test('members get distinct gRPC ids beyond the range of static nodes', () => {
  const [node] = database('x', 'a').nodes;
  const ids = memberIds(Array.from({ length: 50_010 }, (_, i) => ({ ...node!, key: `shop/x-${i}` })));
  expect(new Set(ids.values()).size).toBe(50_010);
});
