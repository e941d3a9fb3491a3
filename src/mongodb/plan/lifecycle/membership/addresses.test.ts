import { expect, test } from 'vitest';
import { desired, host, running, seen } from '../../../../../test/support/plan/fixtures.ts';
import type { Machine } from '../../../../platforms/hosts/placement/machine.ts';
import type { Cluster } from '../../core/cluster.ts';
import type { OperationRequest } from '../../core/operations/types.ts';
import type { Desired } from '../../core/types.ts';
import { type DetailedPreview, detailedPreview } from '../../preview/preview.ts';
import { sharedHostWarnings } from '../../preview/sharedHosts.ts';
import { advance } from '../../updateState.ts';

const ROUTABLE = [host('local', { address: 'db1' }), host('db2'), host('db3')];
const LOCAL = [host('local', { address: 'localhost' }), host('db2'), host('db3')];

/** A running replica set on localhost. */
function onLocalhost(count: number, hosts: readonly Machine[], want: Desired): Cluster {
  const was = desired({}, count);
  const base = running(was);
  const members = base.members.map((m, i) => ({
    ...m,
    host: 'local',
    address: 'localhost',
    port: 27017 + i,
  }));
  const state = { ...base, members };
  const states = members.map((_, i) => (i === 0 ? 'PRIMARY' : 'SECONDARY'));
  return { state, desired: want, observed: { ...seen(state, was, states), hosts } };
}

function planOf({ observed, desired, state }: Cluster, spec?: object): DetailedPreview {
  const request = { uid: 'op', name: 'op', spec, createdAt: 0, cancelRequested: false } as OperationRequest;
  return detailedPreview({ ...observed, requests: spec ? [request] : [] }, desired, state, 0);
}

const places = ({ state }: DetailedPreview): string[] => state.members.map((m) => `${m.host} ${m.address}`);
const verbs = ({ steps }: DetailedPreview): string[] => steps.map(({ verb }) => verb);
const ALLOWED = { interruption: true };

test('a lone member restarts once and is renamed before members on other hosts are created', () => {
  const plan = planOf(onLocalhost(1, ROUTABLE, desired(ALLOWED, 3)));
  expect(plan.steps.slice(0, 2).map(({ detail }) => detail)).toEqual([
    'add the address db1 to the only member',
    'rename the members from localhost to db1; drivers follow by themselves',
  ]);
  expect(verbs(plan).filter((verb) => verb === 'reload')).toHaveLength(1);
  expect(plan.converges).toBe(true);
  expect(places(plan)).toEqual(['local db1', 'db2 db2', 'db3 db3']);
});

test("a host's new address alone changes nothing, but spec.listenOn takes it", () => {
  expect(verbs(planOf(onLocalhost(3, ROUTABLE, desired())))).toEqual([]);
  const plan = planOf(onLocalhost(3, ROUTABLE, desired({ listenOn: 'AllAddresses' })));
  expect(verbs(plan)).toEqual(['reload', 'reload', 'stepDown', 'reload', 'reconfig']);
  expect(places(plan)).toEqual(['local db1', 'local db1', 'local db1']);
});

test('the restart of a lone member needs the permission of the spec', () => {
  const { refusals } = planOf(onLocalhost(1, ROUTABLE, desired({}, 3)));
  expect(refusals).toMatchObject([{ by: 'WouldInterrupt', fix: expect.stringContaining('Allowed') }]);
});

test('members do not share a host on localhost while another is free, unless the spec says so', () => {
  const { refusals } = planOf(onLocalhost(1, LOCAL, desired(ALLOWED, 3)));
  expect(refusals).toMatchObject([{ by: 'NoHosts', fix: expect.stringContaining('--public-url') }]);
  expect(planOf(onLocalhost(1, LOCAL, desired({ hosts: ['local'] }, 3))).converges).toBe(true);
  expect(planOf(onLocalhost(1, LOCAL.slice(0, 1), desired({}, 3))).converges).toBe(true);
});

test('a growth that was blocked continues when the host has an address', () => {
  const blocked = onLocalhost(1, LOCAL, desired(ALLOWED, 3));
  const state = advance(blocked.state, blocked.desired, blocked.observed, 0);
  const plan = planOf({ ...blocked, state, observed: { ...blocked.observed, hosts: ROUTABLE } });
  expect(places(plan)).toEqual(['local db1', 'db2 db2', 'db3 db3']);
});

test('a move renames the members first', () => {
  const move = { type: 'Move', member: 'orders-0', host: 'db3', avoidHosts: [] };
  expect(places(planOf(onLocalhost(1, ROUTABLE, desired(ALLOWED, 1)), move))).toEqual(['db3 db3']);
  const [refused] = planOf(onLocalhost(1, LOCAL, desired(ALLOWED, 1)), move).state.ended;
  expect(refused?.message).toContain('restart belay up with --public-url');
});

test('a replacement stays on localhost, and its plan says that it shares the host', () => {
  const cluster = onLocalhost(3, ROUTABLE, desired());
  const plan = planOf(cluster, { type: 'Replace', member: 'orders-2' });
  expect(places(plan)).toEqual(['local localhost', 'local localhost', 'local localhost']);
  expect(sharedHostWarnings(cluster, plan.state).map(({ message }) => message)).toEqual([
    expect.stringContaining('orders-3 will share host local with orders-0, although host db2 is free'),
  ]);
});

test('the address follows a configuration that is lost with its primary', () => {
  const { state, desired: want, observed } = onLocalhost(3, ROUTABLE, desired({ listenOn: 'AllAddresses' }));
  const begun = advance(state, want, observed, 0);
  const renamed = { ...begun, members: begun.members.map((m) => ({ ...m, address: 'db1' })) };
  const onlyPrimary = { ...seen(renamed, want, ['PRIMARY', null, null]), hosts: ROUTABLE };
  const followed = advance(begun, want, onlyPrimary, 0);
  expect(followed.members[1]).toMatchObject({ address: 'db1', nextAddress: 'db1' });
  const elected = { ...seen(begun, want, [null, 'PRIMARY', 'SECONDARY']), hosts: ROUTABLE };
  expect(advance(followed, want, elected, 0).members[1]).toMatchObject({ address: 'localhost' });
});
