import { expect, test } from 'vitest';
import { desired, host } from '../../../../../test/support/plan/fixtures.ts';
import { Play } from '../../../../../test/support/plan/play.ts';
import type { ServiceFacts } from '../../../../protocol/facts.ts';
import { configServerList } from '../../core/configInputs.ts';
import { views } from '../../core/interpret.ts';
import type { OperationRequest, RunningOperation } from '../../core/operations/types.ts';
import { withFailure, withMember } from '../../core/state.ts';
import type { Desired, DesiredMember, MemberState, ObservedHost } from '../../core/types.ts';
import { plan } from '../../plan.ts';
import { preview } from '../../preview/preview.ts';
import { operationStatus } from '../../status/operationStatus.ts';
import { status } from '../../status/status.ts';
import { applyOutcome } from '../../steps.ts';
import { advance } from '../../updateState.ts';
import { MOVE } from './move.ts';
import { REPLACE } from './replace.ts';

const ref = { mongodbResourceRef: { name: 'orders' } } as const;
const replace = (member: string, change: Partial<OperationRequest> = {}): OperationRequest => ({
  uid: 'op-1',
  name: 'orders-replace',
  spec: { type: 'Replace', ...ref, member },
  createdAt: 0,
  cancelRequested: false,
  ...change,
});
const move = (
  member: string,
  where: { host?: string; avoidHosts?: string[]; avoidDomains?: string[] } = {},
): OperationRequest => ({
  ...replace(member),
  name: 'orders-move',
  spec: { type: 'Move', ...ref, member, avoidHosts: [], ...where },
});

const hostsUpTo = (count: number): ObservedHost[] =>
  Array.from({ length: count }, (_, i) => host(`db${i + 1}`));

function play(request: OperationRequest, want: Desired = desired(), hosts = hostsUpTo(4)): Play {
  const set = new Play(want);
  set.hosts = hosts;
  set.syncPasses = 2;
  set.requests = [request];
  return set;
}

/** Reconciles until the cluster is idle, and returns the steps without the waits. */
function run(set: Play, passes = 60): string[] {
  return Array.from({ length: passes }, () => set.pass()).filter(
    (line) => !/^(wait|blocked|converged)/.test(line),
  );
}

const rows = (set: Play): unknown[] => set.config.members.map((r) => [r.host, r.votes, r.priority]);

test('A13.3 S5 a new secondary has a new index, syncs without a vote, and gets it after the old one leaves', () => {
  const set = play(replace('orders-1'));
  expect(run(set)).toEqual([
    'import orders-3',
    'deploy orders-3',
    'publish orders-3',
    'orders-3 join without vote and priority',
    'remove orders-1 from the replica set: votes 3 → 2, majority 2 → 2',
    'make orders-3 a voting member: votes 2 → 3, majority 2 → 2',
    'deleteRuntime orders-1',
    'deleteVolume orders-1',
  ]);
  expect(set.pass()).toBe('converged');
  expect(set.state.ended).toMatchObject([
    {
      state: 'Succeeded',
      message: 'orders-3 on host db4 replaced orders-1',
      completed: ['orders-1'],
    },
  ]);
  expect(set.state.members.map((m) => [m.name, m.stage])).toEqual([
    ['orders-0', 'active'],
    ['orders-2', 'active'],
    ['orders-3', 'active'],
  ]);
  expect(set.state.retired).toBeUndefined();
  expect(set.state.nextMemberIndex['orders']).toBe(4);
});

test('A13.3 S3 a primary steps down for a caught-up member before it leaves', () => {
  const lines = run(play(replace('orders-0')));
  expect(lines.slice(3, 6)).toEqual([
    'orders-3 join without vote and priority',
    'stepDown orders-0',
    'remove orders-0 from the replica set: votes 3 → 2, majority 2 → 2',
  ]);
});

test('A13.3 the only member leaves after its replacement has a vote and has become primary', () => {
  const set = play(replace('orders-0'), desired({}, 1));
  expect(run(set).slice(3)).toEqual([
    'orders-1 join without vote and priority',
    'make orders-1 a voting member: votes 1 → 2, majority 1 → 2',
    'stepDown orders-0',
    'remove orders-0 from the replica set: votes 2 → 1, majority 2 → 1',
    'deleteRuntime orders-0',
    'deleteVolume orders-0',
  ]);
  expect(rows(set)).toEqual([['db2:27017', 1, 1]]);
  expect(set.primary()?.name).toBe('orders-1');
});

test('A13.3 S5 SCL-07 with seven voters, the replacement votes only after the old member has lost its vote', () => {
  const set = play(replace('orders-3'), desired({}, 7), hostsUpTo(8));
  const voters: number[] = [];
  for (let pass = 0; pass < 40; pass++) {
    set.pass();
    voters.push(set.config.members.filter((r) => r.votes === 1).length);
  }
  expect([...new Set(voters)]).toEqual([7, 6, 7].filter((v, i) => i < 2 || v !== 7));
  expect(Math.max(...voters)).toBe(7);
  expect(set.state.ended[0]?.state).toBe('Succeeded');
});

test('A13.3 MBR-03 a permanently down member is replaced while the others are a healthy majority', () => {
  const set = play(replace('orders-2'));
  set.crash(2);
  expect(run(set)).toContain('remove orders-2 from the replica set: votes 3 → 2, majority 2 → 2');
  expect(set.state.ended[0]?.state).toBe('Succeeded');
});

test('A13.3 A13.7 a member on a lost host is replaced, and its leftovers block nothing', () => {
  const set = play(replace('orders-2'));
  set.lose('db3');
  const lines = run(set);
  expect(lines.at(-1)).toBe('make orders-3 a voting member: votes 2 → 3, majority 2 → 2');
  expect(set.pass()).toBe('converged');
  expect(set.state.ended[0]?.message).toBe(
    'orders-3 on host db4 replaced orders-2; cleanup on host db3 finishes when it reconnects',
  );
  expect(set.state.retired?.map((m) => m.name)).toEqual(['orders-2']);
  set.lose('db3', false);
  expect(run(set, 6)).toEqual(['deleteRuntime orders-2', 'deleteVolume orders-2']);
  expect(set.state.retired).toBeUndefined();
});

test('A13.3 S4 a volume without the owner marker is not deleted, and the result says so', () => {
  const set = play(replace('orders-2'));
  const { reading: observation } = set;
  const strange: ServiceFacts = {
    ...{ id: 'v-orders-2', kind: 'volume', hostname: 'v-orders-2', host: 'db3', owner: null, masked: true },
    ...{ deployed: false, port: null, dataPath: null, sizeBytes: null },
  };
  let endedEarly = false;
  set.reading = () => {
    endedEarly ||= set.state.ended.length > 0 && set.state.retired?.[0]?.serviceId != null;
    return { ...observation.call(set), services: [strange] };
  };
  expect(run(set).at(-1)).toBe('deleteRuntime orders-2');
  expect(endedEarly, 'its process was still to be taken down').toBe(false);
  const left = 'the volume of orders-2 on host db3 has no readable owner marker, so it is not deleted';
  expect(set.state.ended[0]).toMatchObject({
    state: 'Succeeded',
    message: `orders-3 on host db4 replaced orders-2; ${left}`,
  });
  expect(set.pass()).toBe('converged');
  const decided = plan(set.reading(), set.desired, set.state, set.now);
  const shown = status({
    ...{ observed: set.reading(), desired: set.desired, state: set.state, plan: decided, now: set.now },
    ...{ warnings: [], before: null },
  });
  expect([shown.phase, shown.warnings.filter((w) => w.includes('orders-2'))]).toEqual(['Ready', [left]]);
  expect(shown.remedies?.[0]?.description).toContain('inspect volume v-orders-2');
  set.reading = observation;
  expect(run(set, 4)).toEqual(['deleteVolume orders-2']);
  expect(set.state.retired).toBeUndefined();
});

test('A13.3 L1 two of five members on lost hosts are replaced in turn, and other operations continue', () => {
  const set = play(replace('orders-3'), desired({}, 5), hostsUpTo(8));
  set.lose('db4');
  set.lose('db5');
  const second = { ...replace('orders-4'), uid: 'op-2', name: 'second' };
  const restart: OperationRequest = {
    ...second,
    uid: 'op-3',
    spec: { type: 'Restart', ...ref, members: [] },
  };
  set.requests = [...set.requests, second, restart];
  run(set, 90);
  expect(set.state.ended.map((e) => [e.uid, e.state])).toEqual([
    ['op-1', 'Succeeded'],
    ['op-2', 'Succeeded'],
    ['op-3', 'Succeeded'],
  ]);
  expect(set.state.ended[2]?.completed).toHaveLength(5);
  expect(set.state.retired?.map((m) => m.name)).toEqual(['orders-3', 'orders-4']);
  expect(set.pass()).toBe('converged');
});

test('A13.3 S4 the leftovers on a deleted Host are forgotten, not deleted', () => {
  const set = play(replace('orders-2'));
  set.lose('db3');
  run(set);
  set.hosts = hostsUpTo(4).filter((h) => h.name !== 'db3');
  expect(run(set, 3)).toEqual([]);
  expect(set.state.retired).toBeUndefined();
});

test('A13.3 MBR-03 it does not start unless the other members are a majority, and says so', () => {
  const set = play(replace('orders-2'));
  set.crash(1);
  expect(run(set, 5)).toEqual([]);
  const o = set.reading();
  const input = { observed: o, desired: set.desired, state: set.state, now: set.now };
  const told = operationStatus(set.requests[0] as OperationRequest, {
    ...input,
    plan: plan(o, set.desired, set.state, set.now),
  });
  expect(told).toMatchObject({
    state: 'Waiting',
    message:
      'the replica set would lose its majority: 1 of the other 2 voting members are healthy, and a majority is 2',
  });
});

test('A13.3 the replacement inherits the position in spec.memberConfig, with its settings', () => {
  const base = desired({}, 3);
  const hidden = {
    votes: 0 as const,
    priority: 0,
    hidden: true,
    secondaryDelaySecs: 0,
    tags: { use: 'reports' },
  };
  const want = { ...base, members: [base.members[0], hidden, base.members[2]] as Desired['members'] };
  const set = play(replace('orders-1'), want);
  run(set);
  const row = set.config.members.find((r) => r.host === 'db4:27017');
  expect(row).toMatchObject({ votes: 0, priority: 0, hidden: true, tags: { use: 'reports' } });
  set.desired = { ...want, generation: 2, members: [...want.members].map((m) => ({ ...m, tags: {} })) };
  run(set);
  expect(set.config.members.map((r) => [r.host, r.votes])).toEqual([
    ['db1:27017', 1],
    ['db3:27017', 1],
    ['db4:27017', 0],
  ]);
});

test('A6.4 A13.3 after a replacement, scaling down still removes the last position first', () => {
  const set = play(replace('orders-0'), desired({}, 3));
  run(set);
  set.requests = [];
  set.desired = desired({ generation: 2 }, 1);
  run(set);
  expect(set.state.members.map((m) => [m.name, m.place])).toEqual([['orders-3', 0]]);
});

test('A13.3 A13.7 a replacement abandoned in a suspension has no claim to the position after the resume', () => {
  const set = play(replace('orders-0'));
  while (!set.pass().startsWith('orders-3 join'));
  set.requests = [replace('orders-0', { cancelRequested: true })];
  const running = set.desired;
  set.desired = { ...running, generation: 2, suspend: true };
  while (set.pass() !== 'converged');
  set.requests = [];
  set.desired = { ...running, generation: 3 };
  const lines = run(set);
  expect(lines.filter((line) => /settings|vote/.test(line))).toEqual([]);
  expect(set.state.members.map((m) => m.name)).toEqual(['orders-0', 'orders-1', 'orders-2']);
  expect(set.config.members.map((m) => [m._id, m.votes])).toEqual([0, 1, 2].map((id) => [id, 1]));
});

test('A13.6 scaling and member settings wait for the end; a config change reaches the new member at once', () => {
  const set = play(replace('orders-1'));
  while (!set.pass().startsWith('orders-3 join'));
  set.desired = desired({ generation: 2, mongodConfig: { net: { listenBacklog: 1 } } }, 5);
  expect(set.pass()).toBe('publish orders-3');
  const lines = run(set);
  const [done, next] = [
    lines.findIndex((l) => l.startsWith('make orders-3 a voting member')),
    lines.indexOf('import orders-4'),
  ];
  expect(done).toBeGreaterThanOrEqual(0);
  expect(next).toBeGreaterThan(done);
  expect(set.config.members).toHaveLength(5);
});

test('A13.3 S2 a member that is being replaced is not restarted for a change, unless that is cancelled', () => {
  const set = play(replace('orders-1'));
  while (!set.pass().startsWith('orders-3 join'));
  set.desired = desired({ generation: 2, mongodConfig: { net: { listenBacklog: 1 } } });
  expect(run(set).filter((line) => line === 'reload orders-1')).toEqual([]);
  expect(set.state.members.every((m) => m.activated?.configHash === set.state.goal?.hash)).toBe(true);

  const left = play(replace('orders-1'));
  while (!left.pass().startsWith('orders-3 join'));
  left.desired = set.desired;
  left.requests = [replace('orders-1', { cancelRequested: true })];
  expect(run(left)).toContain('reload orders-1');
});

test('A13.3 the plan matches the steps: a secondary, a primary, the only member, one of seven, a lost host', () => {
  const cases = [
    ['orders-1', 3, null],
    ['orders-0', 3, null],
    ['orders-0', 1, null],
    ['orders-3', 7, null],
    ['orders-2', 3, 'db3'],
  ] as const;
  for (const [member, size, lost] of cases) {
    const set = play(replace(member), desired({}, size), hostsUpTo(size + 1));
    if (lost !== null) set.lose(lost);
    const { steps, converges } = preview(set.reading(), set.desired, set.state, set.now);
    const planned = steps.map((s) => (s.verb === 'reconfig' ? s.detail : `${s.verb} ${member}`));
    const done = run(set).map((line) => line.replace(/^(\w+) orders-\d$/, `$1 ${member}`));
    expect([converges, planned]).toEqual([true, done]);
  }
});

test('A13.7 cancelling removes the new member, and is refused once the old one has left', () => {
  const set = play(replace('orders-1'));
  while (!set.pass().startsWith('orders-3 join'));
  set.requests = [replace('orders-1', { cancelRequested: true })];
  expect(run(set)).toEqual([
    'remove orders-3 from the replica set',
    'deleteRuntime orders-3',
    'deleteVolume orders-3',
  ]);
  expect(set.state.ended).toMatchObject([{ state: 'Cancelled' }]);
  expect(set.state.members.map((m) => m.name)).toEqual(['orders-0', 'orders-1', 'orders-2']);

  const late = play(replace('orders-1'));
  while (!late.pass().startsWith('remove orders-1 from the replica set'));
  late.requests = [replace('orders-1', { cancelRequested: true })];
  late.pass();
  const o = late.reading();
  const told = operationStatus(late.requests[0] as OperationRequest, {
    observed: o,
    desired: late.desired,
    state: late.state,
    plan: plan(o, late.desired, late.state, late.now),
    now: late.now,
  });
  expect(told.cancellable).toBe(false);
  expect(told.message).toMatch(
    /^not cancelled: orders-1 is already removed from the replica set, so the operation continues until orders-3 replaces it/,
  );
  run(late);
  expect(late.state.ended).toMatchObject([{ state: 'Succeeded' }]);
});

test('A13.1 its progress is that of the initial sync: percent, current member, cancellable', () => {
  const set = play(replace('orders-1'));
  set.syncPasses = 9;
  const seen: (number | undefined)[] = [];
  for (let pass = 0; pass < 30 && set.state.ended.length === 0; pass++) {
    set.pass();
    const o = set.reading();
    const told = operationStatus(set.requests[0] as OperationRequest, {
      observed: o,
      desired: set.desired,
      state: set.state,
      plan: plan(o, set.desired, set.state, set.now),
      now: set.now,
    });
    // Once the replacement has the position, the remaining steps concern the old member.
    const current = told.progressPercent === 95 ? 'orders-1' : 'orders-3';
    if (told.state === 'Running') expect(told.currentMember).toBe(current);
    seen.push(told.progressPercent);
  }
  expect(seen.map((n) => n ?? -1)).toEqual([...seen.map((n) => n ?? -1)].sort((a, b) => a - b));
  expect(new Set(seen).size).toBeGreaterThan(8);
  expect(seen.at(-1)).toBe(100);
});

test('A13.3 A13.1 it succeeds only when the old member is completely removed', () => {
  for (const asked of [replace('orders-1'), move('orders-1')]) {
    const set = play(asked);
    const lines: string[] = [];
    while (set.state.ended.length === 0) lines.push(set.pass());
    expect(lines.slice(-2)).toEqual(['deleteRuntime orders-1', 'deleteVolume orders-1']);
    expect(set.state.ended).toMatchObject([{ state: 'Succeeded', completed: ['orders-1'] }]);
    expect(set.state.retired ?? []).toEqual([]);
  }
});

test('A13.3 A3.6 if the old member cannot be removed now, it names the leftovers and blocks nothing', () => {
  const arrived = (): Play => {
    const set = play(replace('orders-1'));
    while (set.state.retired === undefined || set.state.members.some((m) => m.replacement)) set.pass();
    expect(set.state.operation).not.toBeNull();
    return set;
  };
  const refusing = arrived();
  const step = { kind: 'deleteRuntime', member: 'orders-1' } as const;
  const failed = { kind: 'failed', code: 'AgentBusy', message: 'it is busy', retry: 'later' } as const;
  refusing.state = applyOutcome(refusing.state, step, 's', failed, refusing.now);
  refusing.pass();
  expect(refusing.state.ended[0]?.message).toMatch(
    /replaced orders-1; cleanup on host db2 failed and will be retried: it is busy$/,
  );
  const suspended = arrived();
  suspended.desired = { ...suspended.desired, suspend: true };
  suspended.pass();
  expect(suspended.state.ended[0]?.message).toMatch(
    /cleanup on host db2 finishes when the cluster is resumed$/,
  );
  const told = arrived();
  const [o, { state, now }] = [told.reading(), told];
  const input = { observed: o, desired: told.desired, state, now, all: views(state, o) };
  expect(REPLACE.cancel?.(input, state.operation as RunningOperation)).toMatch(
    /^orders-3 has replaced orders-1, which is being removed$/,
  );
});

test('A13.7 a move honours its target host and avoided hosts, even if the spec changes later', () => {
  const to = play(move('orders-1', { host: 'db6' }), desired(), hostsUpTo(6));
  run(to);
  expect(to.state.members.map((m) => m.host)).toEqual(['db1', 'db3', 'db6']);
  const off = play(move('orders-1', { avoidHosts: ['db4', 'db5'] }), desired(), hostsUpTo(6));
  run(off);
  expect(off.state.members.map((m) => m.host)).toEqual(['db1', 'db3', 'db6']);
});

/** db4 is in rack r1, db5 has no rack, db6 is in r2, and db7 has the label rack=r3. */
const RACKS = [
  ...hostsUpTo(3),
  host('db4', { failureDomains: { rack: 'r1' } }),
  host('db5'),
  host('db6', { failureDomains: { rack: 'r2' }, labels: { rack: 'r1' } }),
  host('db7', { labels: { rack: 'r3' } }),
];

test.each([
  [['rack=r1', 'rack=r3'], 'db6'],
  [['rack=r1', 'rack=r2'], 'db7'],
])('A13.7 a move that avoids %j skips the hosts without a rack too', (avoidDomains, target) => {
  const set = play(move('orders-1', { avoidDomains }), desired(), RACKS);
  run(set);
  expect(set.state.members.map((m) => m.host)).toEqual(['db1', 'db3', target]);
});

test('A13.7 a move does not follow a running replacement that is in an avoided domain', () => {
  const set = play(replace('orders-1'), desired({ hosts: ['db1', 'db2', 'db3', 'db4'] }), RACKS);
  run(set, 3);
  const request = move('orders-1', { avoidDomains: ['rack=r1'] });
  const [{ state, now }, seen] = [set, set.reading()];
  const input = { state, now, desired: set.desired, observed: seen, all: views(state, seen) };
  expect(MOVE.refuse?.(input, request)).toBe(
    'orders-3 is already replacing orders-1 on host db4; move orders-3 when that has finished',
  );
});

test('A13.7 a permanently refused placement fails the operation before the old member is touched', () => {
  const cases: readonly [OperationRequest, Desired, ObservedHost[], RegExp][] = [
    [move('orders-1', { host: 'db9' }), desired(), hostsUpTo(4), /host db9 does not exist/],
    [
      move('orders-1', { avoidDomains: ['rack=r1'] }),
      desired(),
      RACKS.slice(0, 5),
      /excluding db2, rack=r1\).*set spec.failureDomains.rack of host db/,
    ],
    [
      move('orders-1', { host: 'db4', avoidDomains: ['rack=r1'] }),
      desired(),
      RACKS,
      /host db4 is not eligible, excluding db2, rack=r1/,
    ],
    [
      move('orders-1', { host: 'db4' }),
      desired(),
      [...hostsUpTo(3), host('db4', { schedulable: false })],
      /host db4 is unschedulable/,
    ],
    [
      move('orders-1'),
      desired({ hosts: ['db2'] }),
      hostsUpTo(4),
      /no eligible host \(spec\.placement: db2, excluding db2\)/,
    ],
    [
      move('orders-1', { host: 'db4' }),
      desired(),
      [...hostsUpTo(3), host('db4', { executables: {} })],
      /no connected host has mongod/,
    ],
    [replace('orders-9'), desired(), hostsUpTo(4), /member orders-9 does not exist/],
  ];
  for (const [request, want, hosts, why] of cases) {
    const set = play(request, want, hosts);
    expect(run(set, 3)).toEqual([]);
    expect(set.state.ended).toMatchObject([{ state: 'Failed' }]);
    expect(set.state.ended[0]?.message).toMatch(why);
    expect(set.state.members).toHaveLength(3);
  }
});

test("A13.7 a host's later refusal fails it too: the new member retires and its index is not reused", () => {
  const set = play(move('orders-1', { host: 'db4' }));
  set.state = advance(set.state, set.desired, set.reading(), set.now);
  expect(set.state.operation?.members).toEqual(['orders-1']);
  set.hosts = [...hostsUpTo(3), host('db4', { schedulable: false })];
  expect(run(set, 3)).toEqual([]);
  expect(set.state.ended).toMatchObject([{ state: 'Failed' }]);
  expect(set.state.ended[0]?.message).toMatch(
    /orders-3 cannot be scheduled: host db4 is unschedulable.*; orders-1 is unchanged/,
  );
  expect(set.state.members.map((m) => m.name)).toEqual(['orders-0', 'orders-1', 'orders-2']);
  expect(set.state.nextMemberIndex['orders']).toBe(4);
});

test('A13.3 the replacement prefers a host without members, and otherwise may use the old host', () => {
  const free = play(replace('orders-1'), desired(), hostsUpTo(4));
  run(free);
  expect(free.state.members.map((m) => m.host)).toEqual(['db1', 'db3', 'db4']);
  const full = play(replace('orders-1'), desired(), hostsUpTo(3));
  run(full);
  expect(full.state.members.map((m) => m.host)).toEqual(['db1', 'db3', 'db2']);
});

test('A13.3 S6 a member with a lost data directory waits for it indefinitely, until it is replaced', () => {
  const set = play(replace('orders-1'));
  const lost = { stage: 'planned', serviceId: null, activated: null, deployedVersion: null } as const;
  const [request] = set.requests;
  set.requests = [];
  set.state = withMember(set.state, 'orders-1', lost);
  set.state = withFailure(set.state, 'import', 'orders-1', 'VolumeNotFound', 'volume v-orders-1 is gone', 0);
  set.state = {
    ...set.state,
    retries: set.state.retries.map((r) => ({ ...r, nextTryAt: 500_000 })),
  };
  const decided = plan(set.reading(), set.desired, set.state, set.now);
  expect(decided.blocks[0]?.fix).toMatch(/belay replace orders orders-1 -n default$/);
  set.requests = [request as OperationRequest];
  run(set);
  expect(set.state.ended).toMatchObject([{ state: 'Succeeded' }]);
  expect(set.pass()).toBe('converged');
  expect(set.state.retries).toEqual([]);
});

test('A13.3 S5 S4 if a failover loses the removal, the old member is removed again before anything is deleted', () => {
  const set = play(replace('orders-1'), desired({}, 7), hostsUpTo(8));
  let before = set.config;
  while (!set.pass().startsWith('remove orders-1 from the replica set')) before = set.config;
  set.pass();
  expect(set.state.retired).toHaveLength(1);
  // The new primary never had that configuration, but its own version is newer.
  set.config = { ...before, version: set.config.version + 1 };
  const lines: string[] = [];
  for (let pass = 0; pass < 12; pass++) {
    lines.push(set.pass());
    expect(set.config.members.filter((r) => r.votes === 1).length).toBeLessThan(8);
    const inSet = set.config.members.some((r) => r.host === 'db2:27017');
    if (inSet) expect(lines.join()).not.toContain('delete');
  }
  expect(lines.filter((l) => !l.startsWith('wait'))).toEqual([
    'remove orders-1 from the replica set: votes 7 → 6, majority 4 → 4',
    'make orders-7 a voting member: votes 6 → 7, majority 4 → 4',
    'deleteRuntime orders-1',
    'deleteVolume orders-1',
    ...Array(8).fill('converged'),
  ]);
  expect(set.state.ended).toMatchObject([{ state: 'Succeeded' }]);
});

test('A6.2 A13.3 routers learn of a replaced config server once, when its position is free', () => {
  const set = new Play(desired());
  const members = set.state.members.map((m) => ({ ...m, role: 'configServer' as const }));
  const [first, old] = members as [MemberState, MemberState];
  const settings = set.desired.members[0] as DesiredMember;
  const replacement = { of: old.name, settings, host: null, avoidHosts: [], because: 'Replacing' as const };
  const at = { host: 'db4', address: 'db4', name: 'orders-3', index: 3, place: 1 };
  const lists = (['imported', 'healthy', 'syncing'] as const).map((stage) =>
    configServerList({ members: [...members, { ...first, ...at, stage, replacement }] }),
  );
  const before = 'orders/db1:27017,db2:27017,db3:27017';
  expect(lists).toEqual([before, before, before]);
  // Recreating a runtime does not change the list, because the member stays in its set.
  const anew = members.map((m) => (m === old ? { ...m, stage: 'planned' as const, serviceId: null } : m));
  expect(configServerList({ members: anew })).toBe(before);
  const without = members.filter((m) => m !== old);
  const after = (['syncing', 'active'] as const).map((stage) =>
    configServerList({ members: [...without, { ...first, ...at, stage, replacement }] }),
  );
  expect(new Set(after)).toEqual(new Set(['orders/db1:27017,db3:27017,db4:27017']));
});
