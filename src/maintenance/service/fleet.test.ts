import fc from 'fast-check';
import { expect, test } from 'vitest';
import { PlayedFleet, playedSet } from '../../../test/support/maintenance/played.ts';
import { HOSTS, host, task } from '../../../test/support/maintenance/stage.ts';
import { createTask, Desk, Fleet, type FleetSpec, joinFleets } from '../availability/index.ts';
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
  const other = playedSet('other', ['x', 'y', 'z']);
  const source = new PlayedFleet({ other: counted({ ...other, nodes: other.nodes.map(counted) }) });
  const live = new LiveFleet(source);
  live.refresh(0);
  const desk = new Desk(live.fleet);
  expect(reads).toBeGreaterThan(0);
  reads = 0;
  source.set('b', playedSet('b', HOSTS));
  const reasons = [HOSTS, ['h0'], undefined].map((hosts) => {
    source.set('a', hosts && playedSet('a', hosts));
    if (live.refresh(0)) desk.replaceFleet(live.fleet);
    return createTask(desk, task('t', ['h0'], { dryRun: true }), 0).groups[0]?.[0]?.reason;
  });
  expect(reasons).toEqual(['OK', 'OnlyMember', 'OK']);
  expect(reads).toBe(0);
});

test('C5.4 a fleet that is updated in place decides like one built from scratch', () => {
  const hosts = ['h0', 'h1', 'h2', 'h3', 'h4', 'h5'];
  const change = fc.record({
    name: fc.constantFrom('a', 'b', 'c'),
    placement: fc.shuffledSubarray(hosts),
    down: fc.nat(12),
    lock: fc.option(fc.constantFrom(...hosts), { freq: 2 }),
  });
  const limit = { nodes: 4, percent: 40 };
  const granted = (desk: Desk): readonly boolean[] =>
    hosts.map(
      (name) =>
        createTask(desk, task('dry', [name], { mode: 'weak', dryRun: true }), 0).groups[0]?.[0]?.reason ===
        'OK',
    );
  fc.assert(
    fc.property(fc.array(change, { maxLength: 10 }), (changes) => {
      const source = new PlayedFleet({ hosts: { nodes: [], hosts: ['h0', 'h1'] } });
      const live = new LiveFleet(source, limit);
      const desk = new Desk(live.fleet);
      for (const [i, { name, placement, down, lock }] of changes.entries()) {
        source.set(name, placement.length === 0 ? undefined : playedSet(name, placement));
        source.setNode(name, `default/${name}-${down}`, 'down');
        if (live.refresh(0)) desk.replaceFleet(live.fleet);
        if (lock !== null) createTask(desk, task(`t${i}`, [lock]), 0);
        const rebuilt = new Desk(new Fleet(joinFleets([...source.parts(0).values()]), limit), desk.book());
        expect(granted(desk)).toEqual(granted(rebuilt));
        expect([...live.fleet.hosts()].sort()).toEqual([...rebuilt.fleet.hosts()].sort());
      }
    }),
    { numRuns: 200, seed: 1 },
  );
});

test('C6.3 a host lock covers a topology node and a member that are added later', () => {
  const source = new PlayedFleet({ hosts: { nodes: [], hosts: ['h0'] } });
  const live = new LiveFleet(source);
  live.refresh(0);
  const desk = new Desk(live.fleet);
  createTask(desk, task('t', [], { groups: [[host('h0')]] }), 0);
  const ydb: FleetSpec = { nodes: playedSet('y', HOSTS).nodes.map((node) => ({ ...node, kind: 'storage' })) };
  for (const [name, part] of Object.entries({ a: playedSet('a', HOSTS), ydb, b: playedSet('b', HOSTS) })) {
    source.set(name, part);
    if (live.refresh(0)) desk.replaceFleet(live.fleet);
  }
  source.setNode('ydb', 'default/y-1', 'down');
  live.refresh(0);
  const unavailable = live.nodes().filter(({ key }) => !desk.fleet.isAvailable(desk.fleet.node(key) ?? -1));
  expect(unavailable.map((node) => node.name)).toEqual(['a-0', 'y-0', 'y-1', 'b-0']);
});
