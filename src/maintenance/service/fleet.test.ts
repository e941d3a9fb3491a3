import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { FakeFleet, fakeReplicaSet } from '../../../test/support/maintenance/fakeFleet.ts';
import { HOSTS, host, task } from '../../../test/support/maintenance/stage.ts';
import { createTask, Fleet, type FleetSpec, joinFleets, LockManager } from '../availability/index.ts';
import { LiveFleet } from './fleet.ts';

test('C5.4 MNT-28 a decision after one database has changed reads no other database', () => {
  let reads = 0;
  const counted = <T extends object>(value: T): T =>
    new Proxy(value, {
      get: (target, key) => {
        reads++;
        return Reflect.get(target, key);
      },
    });
  const other = fakeReplicaSet('other', ['x', 'y', 'z']);
  const source = new FakeFleet({ other: counted({ ...other, nodes: other.nodes.map(counted) }) });
  const live = new LiveFleet(source);
  live.refresh(0);
  const manager = new LockManager(live.fleet);
  expect(reads).toBeGreaterThan(0);
  reads = 0;
  source.set('b', fakeReplicaSet('b', HOSTS));
  const reasons = [HOSTS, ['h0'], undefined].map((hosts) => {
    source.set('a', hosts && fakeReplicaSet('a', hosts));
    if (live.refresh(0)) manager.replaceFleet(live.fleet);
    return createTask(manager, task('t', ['h0'], { dryRun: true }), 0).groups[0]?.[0]?.reason;
  });
  expect(reasons).toEqual(['OK', 'OnlyMember', 'OK']);
  expect(reads).toBe(0);
});

test('C5.4 a fleet that is updated in place decides like one built from scratch', async () => {
  const hosts = ['h0', 'h1', 'h2', 'h3', 'h4', 'h5'];
  const change = fc.record({
    name: fc.constantFrom('a', 'b', 'c'),
    placement: fc.shuffledSubarray(hosts),
    down: fc.nat(12),
    lock: fc.option(fc.constantFrom(...hosts), { freq: 2 }),
  });
  const limit = { nodes: 4, percent: 40 };
  const granted = (manager: LockManager): readonly boolean[] =>
    hosts.map(
      (name) =>
        createTask(manager, task('dry', [name], { mode: 'weak', dryRun: true }), 0).groups[0]?.[0]?.reason ===
        'OK',
    );
  await fc.assert(
    fc.property(fc.array(change, { maxLength: 10 }), (changes) => {
      const source = new FakeFleet({ hosts: { nodes: [], hosts: ['h0', 'h1'] } });
      const live = new LiveFleet(source, limit);
      const manager = new LockManager(live.fleet);
      for (const [i, { name, placement, down, lock }] of changes.entries()) {
        source.set(name, placement.length === 0 ? undefined : fakeReplicaSet(name, placement));
        source.setNode(name, `default/${name}-${down}`, 'down');
        if (live.refresh(0)) manager.replaceFleet(live.fleet);
        if (lock !== null) createTask(manager, task(`t${i}`, [lock]), 0);
        const rebuilt = new LockManager(
          new Fleet(joinFleets([...source.parts(0).values()]), limit),
          manager.lockState(),
        );
        expect(granted(manager)).toEqual(granted(rebuilt));
        expect([...live.fleet.hosts()].sort()).toEqual([...rebuilt.fleet.hosts()].sort());
      }
    }),
    { numRuns: 200, seed: 1 },
  );
});

test('C6.3 a host lock covers a topology node and a member that are added later', () => {
  const source = new FakeFleet({ hosts: { nodes: [], hosts: ['h0'] } });
  const live = new LiveFleet(source);
  live.refresh(0);
  const manager = new LockManager(live.fleet);
  createTask(manager, task('t', [], { groups: [[host('h0')]] }), 0);
  const ydb: FleetSpec = {
    nodes: fakeReplicaSet('y', HOSTS).nodes.map((node) => ({ ...node, kind: 'storage' })),
  };
  for (const [name, part] of Object.entries({
    a: fakeReplicaSet('a', HOSTS),
    ydb,
    b: fakeReplicaSet('b', HOSTS),
  })) {
    source.set(name, part);
    if (live.refresh(0)) manager.replaceFleet(live.fleet);
  }
  source.setNode('ydb', 'default/y-1', 'down');
  live.refresh(0);
  const unavailable = live
    .nodes()
    .filter(({ key }) => !manager.fleet.isAvailable(manager.fleet.node(key) ?? -1));
  expect(unavailable.map((node) => node.name)).toEqual(['a-0', 'y-0', 'y-1', 'b-0']);
});
