import { expect, test } from 'vitest';
import type { LockRequest } from '../../base/lock.ts';
import { admitMember, releaseMember } from './admit.ts';
import { Fleet } from './fleet.ts';
import type { FleetSpec, NodeSpec, NodeState, ReplicaSetSpec } from './fleetSpec.ts';
import { MEMBER_SETTLE } from './limits.ts';
import { LockManager } from './lockManager.ts';
import { completeActions, createTask, dropTask, refreshTask, type TaskSpec } from './tasks.ts';
import type { Action, Mode } from './types.ts';

const MINUTE = 60_000;

/** A set of members on hosts h0, h1, …: one letter each (u up, d down, ? unknown, n no vote, a arbiter, z delayed, x damaged). */
function set(key: string, letters: string, more: Partial<ReplicaSetSpec> = {}, firstHost = 0): FleetSpec {
  const stateOf = (c: string): NodeState => (c === 'd' ? 'down' : c === '?' ? 'unknown' : 'up');
  const nodes = [...letters].map(
    (c, i): NodeSpec => ({
      key: `${key}-${i}`,
      name: `${key}-${i}`,
      host: `h${firstHost + i}`,
      kind: 'member',
      state: stateOf(c),
      startedAt: null,
      disks: [],
      cluster: key,
    }),
  );
  const members = [...letters].map((c, i) => ({
    node: `${key}-${i}`,
    votes: c === 'n' || c === 'z' ? (0 as const) : (1 as const),
    priority: c === 'a' || c === 'n' || c === 'z' ? 0 : 1,
    arbiter: c === 'a',
    delayed: c === 'z',
    damaged: c === 'x',
  }));
  return {
    nodes,
    replicaSets: [
      { key, role: 'replicaSet', members, writeConcern: 'majority', interruption: false, ...more },
    ],
  };
}

const together = (...specs: readonly FleetSpec[]): FleetSpec => ({
  nodes: specs.flatMap((s) => s.nodes),
  replicaSets: specs.flatMap((s) => s.replicaSets ?? []),
  limits: specs.flatMap((s) => s.limits ?? []),
});

const lock = (scope: Action['scope']): Action => ({ type: 'lock', scope, duration: 10 * MINUTE });
const host = (name: string): Action => lock({ kind: 'host', host: name });

/** Requests the hosts in turn and returns `granted` or the reason for each. */
function ask(
  manager: LockManager,
  hosts: readonly string[],
  mode: Mode = 'strong',
  now = 0,
): readonly string[] {
  return hosts.map((name) => {
    const result = manager.request(
      { owner: 'u', mode, partial: true, schedule: false, actions: [{ action: host(name), at: [0, 0] }] },
      now,
    );
    return result.granted.length > 0 ? 'granted' : (result.refusal?.reason ?? '');
  });
}
const asked = (spec: FleetSpec, hosts: readonly string[], mode?: Mode): readonly string[] =>
  ask(new LockManager(new Fleet(spec)), hosts, mode);

test('C2.5 strong grants one voter of five, weak as many as leave a majority', () => {
  expect(asked(set('a', 'uuuuu'), ['h0', 'h1', 'h2'])).toEqual([
    'granted',
    'TooManyUnavailableMembers',
    'TooManyUnavailableMembers',
  ]);
  expect(asked(set('a', 'uuuuu'), ['h0', 'h1', 'h2'], 'weak')).toEqual([
    'granted',
    'granted',
    'WouldLoseMajority',
  ]);
});

test('C2.5 MNT-25 every mode except force grants one member of three', () => {
  for (const mode of ['strong', 'weak', 'smart'] as const)
    expect(asked(set('a', 'uuu'), ['h0', 'h1'], mode)).toEqual(['granted', 'WouldLoseMajority']);
});

test('C5.3 a down or unknown member counts as unavailable and can itself be locked', () => {
  for (const letters of ['udu', 'u?u'])
    expect(asked(set('a', letters), ['h0', 'h1'])).toEqual(['WouldLoseMajority', 'granted']);
});

test('a damaged voter counts as unavailable, unless only damaged members stop', () => {
  expect(asked(set('a', 'uxu'), ['h0', 'h1'])).toEqual(['WouldLoseMajority', 'granted']);
  expect(asked(set('a', 'uxx'), ['h1'])).toEqual(['granted']);
  expect(asked(set('a', 'uxuuu'), ['h0'])).toEqual(['TooManyUnavailableMembers']);
  expect(asked(set('a', 'uxuuu'), ['h0'], 'weak')).toEqual(['granted']);
});

test('C2.4 smart grants a second voter only to another task, and keeps the majority', () => {
  const manager = new LockManager(new Fleet(set('a', 'uuuuu')));
  expect(ask(manager, ['h0', 'h1', 'h2'], 'smart')).toEqual(['granted', 'granted', 'WouldLoseMajority']);
  const own = new LockManager(new Fleet(set('b', 'uuuuu'))).request(
    {
      owner: 'u',
      mode: 'smart',
      partial: true,
      schedule: true,
      actions: ['h0', 'h1'].map((h, i) => ({ action: host(h), at: [i, 0] as const })),
    },
    0,
  );
  expect(own.granted).toHaveLength(1);
});

test('C2.5 the default write concern stays satisfiable', () => {
  expect(asked(set('a', 'uuu', { writeConcern: 3 }), ['h0'])).toEqual(['WriteConcernUnsatisfiable']);
  expect(asked(set('a', 'uuu', { writeConcern: 2 }), ['h0'])).toEqual(['granted']);
  // A delayed member is a copy, but acknowledges too late.
  expect(asked(set('a', 'uuuz', { writeConcern: 3 }), ['h0'])).toEqual(['WriteConcernUnsatisfiable']);
  // Two members with data and an arbiter: w:majority needs both.
  expect(asked(set('a', 'uua'), ['h0', 'h2'])).toEqual(['WriteConcernUnsatisfiable', 'granted']);
});

test('C2.5 an electable member remains', () => {
  const spec = set('a', 'uuu');
  const [only] = spec.replicaSets ?? [];
  const members = only?.members.map((m, i) => ({ ...m, priority: i === 0 ? 1 : 0 })) ?? [];
  const fleet = { ...spec, replicaSets: [{ ...(only as ReplicaSetSpec), members }] };
  expect(asked(fleet, ['h0', 'h1'])).toEqual(['NoElectableMember', 'granted']);
});

test('C2.5 only force grants the last healthy copy of the data', () => {
  const spec = set('a', 'udd', { interruption: true });
  for (const mode of ['strong', 'weak', 'smart'] as const)
    expect(asked(spec, ['h0'], mode)).toEqual(['LastCopy']);
  expect(asked(spec, ['h0'], 'force')).toEqual(['granted']);
});

test('C2.5 MNT-23 a single member waits with a hint, unless the spec allows interruption', () => {
  const manager = new LockManager(new Fleet(set('a', 'u')));
  const { refusal } = manager.request(
    {
      owner: 'u',
      mode: 'strong',
      partial: true,
      schedule: false,
      actions: [{ action: host('h0'), at: [0, 0] }],
    },
    0,
  );
  expect([refusal?.reason, refusal?.message]).toEqual([
    'OnlyMember',
    'a-0 is the only data-bearing member of a, so maintenance causes downtime; set spec.maintenance.interruption to Allowed, or use force mode',
  ]);
  expect(asked(set('a', 'u', { interruption: true }), ['h0'])).toEqual(['granted']);
  expect(asked(set('a', 'u'), ['h0'], 'force')).toEqual(['granted']);
});

test('C2.5 an allowed interruption does not apply to a replica set that normally tolerates the loss', () => {
  expect(asked(set('a', 'udu', { interruption: true }), ['h0'])).toEqual(['WouldLoseMajority']);
});

test('C2.5 config servers count for every shard behind them', () => {
  const config = set('cfg', 'uuu', { role: 'config' });
  const shard = (key: string): FleetSpec => set(key, 'uuu', { role: 'shard', configSet: 'cfg' }, 10);
  const healthy = together(config, shard('s0'));
  expect(asked(healthy, ['h0', 'h1', 'h10'])).toEqual(['granted', 'WouldLoseMajority', 'granted']);
  const sick = together(set('cfg', 'udd', { role: 'config' }), shard('s0'));
  expect(asked(sick, ['h10'])).toEqual(['ConfigServersUnavailable']);
  const manager = new LockManager(
    new Fleet(together(set('cfg', 'uud', { role: 'config' }), shard('s0'), shard('s1'))),
  );
  const result = manager.request(
    {
      owner: 'u',
      mode: 'weak',
      partial: true,
      schedule: false,
      actions: [{ action: host('h0'), at: [0, 0] }],
    },
    0,
  );
  expect(result.refusal?.message).toBe(
    'cfg would have 1 of 3 voting members available, but a majority is 2, and every shard depends on it: s0, s1; unavailable: cfg-2 (down) on h2',
  );
});

test('C2.5 C5.2 a host that the write concern needs is rejected; delayed members do not count', () => {
  const one = set('a', 'uuunz', { writeConcern: 3 });
  const nodes = one.nodes.map((n, i) => (i === 3 ? { ...n, host: 'h0' } : n));
  expect(asked({ ...one, nodes }, ['h0'])).toEqual(['TooManyOnOneHost']);
  const more = set('a', 'uuunn', { writeConcern: 3 });
  const down = more.nodes.map((n, i) =>
    i === 3 ? { ...n, host: 'h0' } : i === 4 ? { ...n, state: 'down' as const } : n,
  );
  expect(asked({ ...more, nodes: down }, ['h0'])).toEqual(['WriteConcernUnsatisfiable']);
});

test('C5.2 C6.3 strong rejects a host with two voters of one replica set', () => {
  const one = set('a', 'uuuuu');
  const nodes = one.nodes.map((n, i) => (i === 1 ? { ...n, host: 'h0' } : n));
  expect(asked({ ...one, nodes }, ['h0'])).toEqual(['TooManyOnOneHost']);
  expect(asked({ ...one, nodes }, ['h0'], 'smart')).toEqual(['TooManyOnOneHost']);
  expect(asked({ ...one, nodes }, ['h0'], 'weak')).toEqual(['granted']);
  const several = together(set('a', 'uuu'), set('b', 'uuu'), set('c', 'udu'));
  expect(asked(several, ['h0', 'h2', 'h1'])).toEqual(['WouldLoseMajority', 'WouldLoseMajority', 'granted']);
});

test('C2.5 routers are limited by percentage', () => {
  const nodes = Array.from(
    { length: 10 },
    (_, i): NodeSpec => ({
      ...(set('r', 'u').nodes[0] as NodeSpec),
      key: `r${i}`,
      name: `r${i}`,
      host: `h${i}`,
      kind: 'router',
    }),
  );
  const limits = [
    {
      kind: 'routers' as const,
      name: 'events',
      nodes: nodes.map((n) => n.key),
      nodesLimit: 0,
      percentLimit: 20,
    },
  ];
  expect(asked({ nodes, limits }, ['h0', 'h1', 'h2'])).toEqual(['granted', 'granted', 'RouterLimitReached']);
});

test('C1.2 MNT-05 a refusal names the lock, owner, task, deadline, members and retry time', () => {
  const manager = new LockManager(new Fleet(together(set('a', 'uuu'), set('b', 'uuu'))));
  const hosts = (uid: string, name: string) =>
    manager.request(
      {
        uid,
        owner: 'eve',
        mode: 'strong',
        partial: true,
        schedule: true,
        actions: [{ action: host(name), at: [0, 0] }],
      },
      0,
    );
  hosts('kernel', 'h0');
  const second = hosts('disk', 'h1');
  expect(second.refusal?.message).toBe(
    'a would have 1 of 3 voting members available, but a majority is 2; unavailable: a-0 (locked by eve-p-1 of task kernel (owner eve) until 1970-01-01T00:10:00Z) on h0; also affected: b (loses its majority)',
  );
  expect([second.refusal?.by, second.retryAt]).toEqual([
    [
      { kind: 'replicaSet', set: 'a', out: ['a-0'] },
      { kind: 'replicaSet', set: 'b', out: ['b-0'] },
    ],
    // The lock ends, and the member has settled.
    10 * MINUTE + MEMBER_SETTLE,
  ]);
  const again = hosts('again', 'h0');
  expect(again.refusal?.by).toEqual([
    { kind: 'lock', item: 'a-0', lock: 'eve-p-1', task: 'kernel', owner: 'eve', deadline: 10 * MINUTE },
  ]);
  expect(again.retryAt).toBe(10 * MINUTE);
});

const member = (id: string, node: string, priority = 0): LockRequest => ({
  id,
  node,
  holder: 'MongoDB default/a',
  why: 'restart with the new configuration',
  priority,
  mode: 'strong',
  duration: 5 * MINUTE,
});

test('C3.2 S13 Belay’s own locks and users’ locks block each other', () => {
  const manager = new LockManager(new Fleet(set('a', 'uuu')));
  const first = admitMember(manager, member('a/0', 'a-0'), 0);
  expect(first.kind).toBe('granted');
  expect(admitMember(manager, member('a/0', 'a-0'), 0)).toEqual(first);
  expect(ask(manager, ['h1'])).toEqual(['WouldLoseMajority']);
  releaseMember(manager, 'a/0');
  expect(ask(manager, ['h1'])).toEqual(['granted']);
  const refused = admitMember(manager, member('a/2', 'a-2'), 0);
  expect(refused).toMatchObject({
    kind: 'refused',
    refusal: { reason: 'WouldLoseMajority' },
    retryAt: 10 * MINUTE + MEMBER_SETTLE,
  });
});

test('a lock that only stalls writes is granted while the replica set commits them', () => {
  const admit = (letters: string, stalls = true): string => {
    const spec = set('a', letters);
    const nodes = spec.nodes.map((node, i) => (i === 0 ? { ...node, role: 'PRIMARY' } : node));
    const limits = [
      { kind: 'database', name: 'a', nodes: nodes.map(({ key }) => key), nodesLimit: 1, percentLimit: 0 },
    ] as const;
    const manager = new LockManager(new Fleet({ ...spec, nodes, limits }));
    return admitMember(
      manager,
      { ...member('a/1', 'a-1'), mode: 'weak', ...(stalls && { stallsWrites: true }) },
      0,
    ).kind;
  };
  expect(['uud', 'uua', 'uuudd'].map((letters) => admit(letters))).toEqual(['granted', 'granted', 'granted']);
  expect([admit('uud', false), admit('duu'), admit('uuadd')]).toEqual(['refused', 'refused', 'refused']);
});

test('C3.1 C3.2 priorities apply between Belay’s steps and users’ tasks', () => {
  const manager = new LockManager(new Fleet(set('a', 'uuu')));
  ask(manager, ['h2']);
  const urgent = {
    owner: 'eve',
    uid: 'repair',
    mode: 'strong' as const,
    partial: true,
    schedule: true,
    priority: -10,
  };
  manager.request({ ...urgent, actions: [{ action: host('h1'), at: [0, 0] }] }, 0);
  manager.complete('u-p-1');
  expect(admitMember(manager, member('a/0', 'a-0'), 0)).toMatchObject({ kind: 'refused' });
  expect(admitMember(manager, member('a/0', 'a-0', -20), 0)).toMatchObject({ kind: 'granted' });
  releaseMember(manager, 'a/0');
  manager.drop('eve-r-2');
  ask(manager, ['h2']);
  expect(admitMember(manager, member('a/0', 'a-0', -20), 0)).toMatchObject({ kind: 'refused' });
  for (const entry of [...manager.entries()]) if (entry.owner === 'u') manager.drop(entry.id);
  expect(ask(manager, ['h1'])).toEqual(['WouldLoseMajority']);
});

test('C1.2 a permanent obstacle on a host is reported before a temporary one', () => {
  const all = together(set('a', 'udu'), set('b', 'uuuuu'));
  const nodes = all.nodes.map((n) => (n.key === 'b-1' ? { ...n, host: 'h0' } : n));
  expect(asked({ ...all, nodes }, ['h0', 'h2'])).toEqual(['TooManyOnOneHost', 'WouldLoseMajority']);
  expect(asked({ ...all, nodes }, ['h0'], 'weak')).toEqual(['WouldLoseMajority']);
});

test('C1.2 a host that can never be granted blocks no other request', () => {
  const spec = set('a', 'uuu');
  const manager = new LockManager(
    new Fleet({ ...spec, nodes: spec.nodes.map((n, i) => (i < 2 ? { ...n, host: 'h0' } : n)) }),
  );
  const reply = manager.request(
    {
      uid: 'hopeless',
      owner: 'u',
      mode: 'weak',
      partial: true,
      schedule: true,
      priority: -10,
      actions: ['h0', 'h2'].map((h, i) => ({ action: host(h), at: [i, 0] as const })),
    },
    0,
  );
  expect(reply.pending.map((p) => p.refusal?.message)).toEqual([
    'a-0, a-1 of a would be unavailable at the same time because they are on one host, which weak mode does not allow; move them to separate hosts, use another mode, or use force mode (causes downtime)',
  ]);
  manager.complete('u-p-1');
  expect(admitMember(manager, member('a/0', 'a-0', 5), 0).kind).toBe('granted');
});

test('ROL-06 a released member counts as unavailable during its settling time', () => {
  const manager = new LockManager(new Fleet(set('a', 'uuu')));
  const task: TaskSpec = {
    uid: 'roll',
    owner: 'eve',
    description: '',
    mode: 'strong',
    priority: 0,
    dryRun: false,
    maxInFlight: 1,
    groups: [[host('h0')], [host('h1')]],
  };
  createTask(manager, task, 0);
  completeActions(manager, ['eve-p-1'], 1_000);
  const soon = refreshTask(manager, 'roll', 2_000);
  expect(soon.groups[0]?.[0]?.details).toContain(
    'a-0 (recently released by task roll (owner eve) and treated as unavailable until 1970-01-01T00:00:06Z while its health is rechecked)',
  );
  expect(soon.retryAfter).toBe(6_000);
  const itself = createTask(
    manager,
    { ...task, uid: 'again', groups: [[host('h0')]] },
    2_000,
  ).groups.flat()[0];
  expect([itself?.reason, itself?.refusal?.by]).toEqual([
    'Settling',
    [{ kind: 'settling', item: 'a-0', task: 'roll', owner: 'eve', until: 6_000 }],
  ]);
  manager.drop(manager.task('again')?.id ?? '');
  expect(refreshTask(manager, 'roll', 6_001).groups[0]?.[0]?.status).toBe('PERFORMED');
  expect(manager.announcements()).toEqual([]);
});

test('ROL-06 C1.3 members settle after a lock is completed, dropped or expired, unless it was unused', () => {
  const roll = (end: (manager: LockManager) => void, at: number): readonly (string | undefined)[] => {
    const manager = new LockManager(new Fleet(set('a', 'uuu')));
    const spec = { owner: 'eve', description: '', mode: 'strong' as const, priority: 0, dryRun: false };
    createTask(manager, { ...spec, uid: 'roll', maxInFlight: 0, groups: [[host('h0')]] }, 0);
    end(manager);
    return [at, at + 6_000].map(
      (now) => admitMember(manager, member(`a/${now}`, 'a-1'), now, { dry: true }).kind,
    );
  };
  expect(roll((manager) => completeActions(manager, ['eve-p-1'], 1_000), 1_000)).toEqual([
    'refused',
    'granted',
  ]);
  expect(roll((manager) => dropTask(manager, 'roll', 1_000), 1_000)).toEqual(['refused', 'granted']);
  expect(roll(() => {}, 10 * MINUTE)).toEqual(['refused', 'granted']);
  expect(roll((manager) => manager.drop('eve-r-1'), 1_000)).toEqual(['granted', 'granted']);
});

test('a stopped member is granted whatever the health of its peers; an unhealthy or unknown one is not', () => {
  for (const letters of ['d', 'dd', 'ddd', 'd??', 'ddu', 'dduuu']) {
    const spec = set('a', letters);
    const nodes = spec.nodes.map((node, i) => ({ ...node, stopped: i === 0 }));
    expect(asked({ ...spec, nodes }, ['h0', 'h0'])).toEqual(['granted', 'Locked']);
    expect(asked(spec, ['h0'])).not.toEqual(['granted']);
  }
  expect(asked(set('a', '?du'), ['h0'])).toEqual(['WouldLoseMajority']);
});
