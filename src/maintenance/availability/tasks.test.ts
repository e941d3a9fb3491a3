import { expect, test } from 'vitest';
import { taskOf } from '../../../test/support/maintenance/tasks.ts';
import { BELAY_BEHAVIOUR, type Compat, YDB_BEHAVIOUR } from './compat.ts';
import { Fleet } from './fleet.ts';
import type { FleetSpec, NodeSpec } from './fleetSpec.ts';
import { LockManager, type LockManagerOptions } from './lockManager.ts';
import {
  completeActions,
  createTask,
  dropTask,
  getTask,
  listTasks,
  refreshTask,
  type TaskSpec,
} from './tasks.ts';
import type { Action, Mode } from './types.ts';

const MINUTE = 60_000;

function ydb(
  count: number,
  more: Partial<FleetSpec> = {},
  hosts = (i: number): string => `h${i}`,
): FleetSpec {
  const nodes = Array.from(
    { length: count },
    (_, i): NodeSpec => ({
      key: `${i}`,
      name: `node ${i}`,
      host: hosts(i),
      kind: 'storage',
      state: 'up',
      startedAt: -1_000_000,
      cluster: 'c',
      disks: [{ id: 0, ok: true }],
    }),
  );
  const vdisks = nodes.map((n) => ({ node: n.key, disk: 0, realm: 0, ok: true }));
  return { nodes, groups: [{ id: 7, erasure: 'block-4-2', vdisks }], ...more };
}

const node = (n: number, minutes = 1): Action => ({
  type: 'lock',
  scope: { kind: 'node', node: `${n}` },
  duration: minutes * MINUTE,
});
const one = (...nodes: readonly number[]): TaskSpec['groups'] => nodes.map((n) => [node(n)]);
const managerOf = (spec: FleetSpec, options?: LockManagerOptions): LockManager =>
  new LockManager(new Fleet(spec), undefined, options);
const states = (groups: ReturnType<typeof createTask>['groups']): readonly string[] =>
  groups.flat().map((a) => `${JSON.stringify(a.action.scope).replace(/\D/g, '')} ${a.status} ${a.reason}`);

test('C1.5 duplicates, empty groups, bad priorities and unknown ids are rejected without side effects', () => {
  const manager = managerOf(ydb(8));
  createTask(manager, taskOf('t', one(0)), 0);
  const before = JSON.stringify(manager.lockState());
  const wrong: readonly (readonly [Partial<TaskSpec>, string])[] = [
    [{ uid: 't' }, 'Maintenance task already exists: t'],
    [{ groups: [] }, 'Empty actions'],
    [{ groups: [[]] }, 'Empty actions'],
    [{ priority: 101 }, 'priority 101 is not a whole number from -100 to 100'],
    [{ priority: 0.5 }, 'priority 0.5 is not a whole number from -100 to 100'],
    [{ mode: null }, 'Unknown availability mode'],
    [{ groups: one(99) }, 'node 99 does not exist'],
    [{ uid: 'x'.repeat(129) }, 'task_uid is longer than 128 characters'],
  ];
  for (const [change, message] of wrong) {
    const reply = createTask(manager, taskOf('n', one(1), change), 0);
    expect([reply.status, reply.issues]).toEqual(['BAD_REQUEST', [message]]);
  }
  expect(refreshTask(manager, 'nope', 0).status).toBe('BAD_REQUEST');
  expect(dropTask(manager, 'nope', 0).status).toBe('BAD_REQUEST');
  expect(completeActions(manager, ['nope'], 0)).toMatchObject({
    status: 'BAD_REQUEST',
    issues: ['Unknown permission: nope'],
  });
  expect(completeActions(manager, ['eve-p-1', 'nope'], 0).status).toBe('BAD_REQUEST');
  expect(JSON.stringify(manager.lockState())).toBe(before);
});

test('C1.3 MNT-07 an expired action counts as completed, and the pending ones remain', () => {
  const manager = managerOf(ydb(8));
  createTask(manager, taskOf('t', one(0, 1, 2, 3, 4, 5)), 0);
  const seen: number[] = [];
  for (let minute = 2; manager.task('t') !== undefined; minute += 3) {
    seen.push(getTask(manager, 't', minute * MINUTE).groups.length);
    refreshTask(manager, 't', minute * MINUTE);
  }
  expect(seen).toEqual([5, 4, 3, 2, 1, 0]);
});

test('MNT-07 compat: an expired action stays for twice its duration, then its task is deleted', () => {
  const manager = managerOf(ydb(8), { compat: YDB_BEHAVIOUR });
  createTask(manager, taskOf('t', one(0, 1)), 0);
  expect(getTask(manager, 't', 2 * MINUTE).groups).toHaveLength(2);
  // A node that is up is still freed at the deadline.
  expect(createTask(manager, taskOf('other', one(3)), 2 * MINUTE).groups.flat()[0]?.status).toBe('PERFORMED');
  expect(getTask(manager, 't', 3 * MINUTE).status).toBe('BAD_REQUEST');
});

test('C5.2 the nodes of one host count against each other; compat: they do not', () => {
  const evaluation = (compat: Compat): string | undefined => {
    const manager = managerOf(
      ydb(8, {}, () => 'h'),
      { compat },
    );
    const all: Action = { type: 'lock', scope: { kind: 'host', host: 'h' }, duration: MINUTE };
    const reply = createTask(manager, taskOf('t', [[all]]), 0, { compat });
    return reply.groups.flat()[0]?.status ?? reply.issues[0];
  };
  expect(evaluation(YDB_BEHAVIOUR)).toBe('PERFORMED');
  expect(evaluation(BELAY_BEHAVIOUR)).toBe(
    'The request is incorrect: too many disks from the one group (7, block-4-2): those of node 0, node 1',
  );
});

test('C5.5 api-110 an unknown host is refused at once; compat: it waits for ever', () => {
  const groups: TaskSpec['groups'] = [
    [node(0)],
    [{ type: 'lock', scope: { kind: 'host', host: 'nope' }, duration: null }],
  ];
  const better = managerOf(ydb(8));
  expect(createTask(better, taskOf('t', groups), 0)).toMatchObject({
    status: 'BAD_REQUEST',
    issues: ['host nope does not exist'],
  });
  expect([...better.entries()]).toEqual([]);
  const reply = createTask(managerOf(ydb(8), { compat: YDB_BEHAVIOUR }), taskOf('t', groups), 0, {
    compat: YDB_BEHAVIOUR,
  });
  expect(states(reply.groups)).toEqual(['0 PERFORMED OK', ' PENDING NoSuchHost']);
});

test('C5.5 der-004 weak is never stricter than strong for rings; compat: it is', () => {
  const stateStorages = [{ nToSelect: 1, rings: [['0'], ['1'], ['2']], disabled: [] }];
  const reasonIn = (compat: Compat, mode: Mode): unknown => {
    const manager = managerOf({ ...ydb(3), groups: [], stateStorages }, { compat });
    return createTask(manager, taskOf('t', one(0), { mode }), 0, { compat }).groups.flat()[0]?.reason;
  };
  expect([reasonIn(BELAY_BEHAVIOUR, 'weak'), reasonIn(BELAY_BEHAVIOUR, 'strong')]).toEqual(['OK', 'OK']);
  expect([reasonIn(YDB_BEHAVIOUR, 'weak'), reasonIn(YDB_BEHAVIOUR, 'strong')]).toEqual([
    'TooManyUnavailableStateStorageRings',
    'OK',
  ]);
});

test('C1.5 a dry run lists pending actions and stores nothing; compat: it lists only grants', () => {
  const run = (compat: Compat): readonly string[] => {
    const manager = managerOf(ydb(8), { compat });
    const reply = createTask(manager, taskOf('t', one(0, 1), { dryRun: true }), 0, { compat });
    expect([...manager.entries()]).toEqual([]);
    expect(reply.groups.flat().every((a) => a.id === null)).toBe(true);
    return states(reply.groups);
  };
  expect(run(BELAY_BEHAVIOUR)).toEqual(['0 PERFORMED OK', '1 PENDING TooManyUnavailableVDisks']);
  expect(run(YDB_BEHAVIOUR)).toEqual(['0 PERFORMED OK']);
});

test('C1.1 an atomic group blocked by other locks is pending; compat: it is rejected', () => {
  const run = (compat: Compat): string => {
    const manager = managerOf(ydb(8), { compat });
    createTask(manager, taskOf('other', one(4)), 0, { compat });
    const groups = [[node(0), node(1)]];
    return createTask(manager, taskOf('t', groups, { mode: 'weak' }), 0, { compat }).status;
  };
  expect([run(BELAY_BEHAVIOUR), run(YDB_BEHAVIOUR)]).toEqual(['SUCCESS', 'BAD_REQUEST']);
});

test('C5.3 unknown nodes count toward the limits; compat: they do not', () => {
  const run = (compat: Compat): unknown => {
    const spec = ydb(8);
    const nodes = spec.nodes.map((n, i) => (i === 7 ? { ...n, state: 'unknown' as const } : n));
    const limits = [
      { kind: 'cluster' as const, name: 'c', nodes: nodes.map((n) => n.key), nodesLimit: 1, percentLimit: 0 },
    ];
    const manager = managerOf({ nodes, limits }, { compat });
    return createTask(manager, taskOf('t', one(0)), 0, { compat }).groups.flat()[0]?.reason;
  };
  expect([run(BELAY_BEHAVIOUR), run(YDB_BEHAVIOUR)]).toEqual(['DisabledNodesLimitReached', 'OK']);
});

test('C1.2 MNT-08 MNT-16 a settling ring gives its end as the retry time', () => {
  const spec = ydb(3);
  const nodes = spec.nodes.map((n, i) => (i === 1 ? { ...n, startedAt: 0 } : n));
  const stateStorages = [{ nToSelect: 3, rings: [['0'], ['1'], ['2']], disabled: [] }];
  const reply = createTask(managerOf({ nodes, stateStorages }), taskOf('t', one(0)), MINUTE);
  expect(reply.groups.flat()[0]?.details).toMatch(
    /Temporary \(for a 2 minutes\) locked rings: 1\..*ring 1 restarted recently and counts as unavailable until 1970-01-01T00:02:00Z/,
  );
  expect(reply.retryAfter).toBe(2 * MINUTE);
});

test('C1.2 a storage group refusal names the nodes, holders and deadlines', () => {
  const manager = managerOf(ydb(8));
  createTask(manager, taskOf('first', [[node(3, 30)]]), 0);
  const reply = createTask(manager, taskOf('second', one(0)), MINUTE);
  expect(reply.groups.flat()[0]?.details).toBe(
    'too many unavailable vdisks: 2 of 8 in group 7 (block-4-2) would be unavailable, strong allows 1; unavailable: node 3 (locked by eve-p-1 of task first (owner eve) until 1970-01-01T00:30:00Z)',
  );
  expect(reply.retryAfter).toBe(30 * MINUTE);
});

test('C1.5 list filters by owner, get changes nothing, and drop releases all locks', () => {
  const manager = managerOf(ydb(8));
  createTask(manager, taskOf('a', one(0, 1)), 0);
  createTask(manager, taskOf('b', one(2), { owner: 'bob' }), 0);
  expect([listTasks(manager, '', 0), listTasks(manager, 'bob', 0)]).toEqual([['a', 'b'], ['b']]);
  const before = JSON.stringify(manager.lockState());
  getTask(manager, 'a', 5_000);
  expect(JSON.stringify(manager.lockState())).toBe(before);
  dropTask(manager, 'a', 0);
  expect(states(refreshTask(manager, 'b', 0).groups)).toEqual(['2 PERFORMED OK']);
});

test('MNT-27 a blocked task does not delay an unrelated one', () => {
  const manager = managerOf({ nodes: ydb(101).nodes });
  createTask(manager, taskOf('blocker', one(0)), 0);
  const granted = Array.from({ length: 101 }, (_, i) =>
    createTask(manager, taskOf(`t${i}`, one(i)), 0),
  ).filter((reply) => reply.groups.flat()[0]?.status === 'PERFORMED');
  expect(granted).toHaveLength(100);
});

test('MNT-30 another client can continue a task by its uid', () => {
  const first = managerOf(ydb(8));
  createTask(first, taskOf('t', one(0, 1)), 0);
  const second = new LockManager(new Fleet(ydb(8)), first.lockState());
  expect(completeActions(second, ['eve-p-1'], 0).status).toBe('SUCCESS');
  expect(states(refreshTask(second, 't', 0).groups)).toEqual(['1 PERFORMED OK']);
});

test('MNT-14 MNT-28 a removed node counts as unavailable, and its lock ends with its task', () => {
  const manager = managerOf(ydb(8));
  createTask(manager, taskOf('t', one(5)), 0);
  const spec = ydb(8);
  manager.replaceFleet(new Fleet({ ...spec, nodes: spec.nodes.filter((n) => n.key !== '5') }));
  expect(states(createTask(manager, taskOf('u', one(0)), 0).groups)).toEqual([
    '0 PENDING TooManyUnavailableVDisks',
  ]);
  dropTask(manager, 't', 0);
  expect([...manager.entries()].map((e) => e.uid)).toEqual(['u']);
});

test('unit-005 an expired lock blocks nothing; a higher priority can override a lock', () => {
  const manager = managerOf(ydb(8), { locksPriority: true });
  createTask(manager, taskOf('low', one(0), { priority: 20 }), 0);
  expect(states(createTask(manager, taskOf('high', one(0), { priority: 5 }), 0).groups)).toEqual([
    '0 PERFORMED OK',
  ]);
  expect(states(createTask(manager, taskOf('equal', one(0), { priority: 5 }), 0).groups)).toEqual([
    '0 PENDING Locked',
  ]);
  // The node counts once, and stays locked when the higher-priority lock ends.
  expect(manager.fleet.groupLocked[0]).toBe(1);
  dropTask(manager, 'high', 0);
  expect(manager.fleet.nodeLocked(0)).toBe(true);
  expect(states(refreshTask(manager, 'equal', 2 * MINUTE).groups)).toEqual(['0 PERFORMED OK']);
});

test('MNT-01 force ignores limits and groups, but respects locks', () => {
  const spec = ydb(9, {
    limits: [
      { kind: 'cluster', name: 'c', nodes: ydb(9).nodes.map((n) => n.key), nodesLimit: 0, percentLimit: 13 },
    ],
  });
  const nodes = spec.nodes.map((n, i) => (i < 2 ? { ...n, state: 'down' as const } : n));
  const manager = managerOf({ ...spec, nodes });
  const modes = (['strong', 'weak', 'force', 'force'] as const).map(
    (mode, i) => createTask(manager, taskOf(`${i}`, one(5), { mode }), 0).groups.flat()[0]?.reason,
  );
  expect(modes).toEqual(['DisabledNodesLimitReached', 'DisabledNodesLimitReached', 'OK', 'Locked']);
});

test('MNT-17 drained and cordoned nodes count toward the limits and can be locked; compat: uncounted', () => {
  const run = (compat: Compat): readonly unknown[] => {
    const nodes = ydb(20).nodes;
    const limits = [
      {
        kind: 'cluster' as const,
        name: 'c',
        nodes: nodes.map((n) => n.key),
        nodesLimit: 0,
        percentLimit: 30,
      },
    ];
    const manager = managerOf({ nodes, limits }, { compat });
    const cordon = [0, 1, 2, 3, 4, 5, 6].map((n): readonly Action[] => [{ ...node(n), type: 'cordon' }]);
    createTask(manager, taskOf('cordon', cordon), 0, { compat });
    const own = createTask(manager, taskOf('own', one(0)), 0, { compat }).groups.flat()[0];
    return [
      own?.status,
      createTask(manager, taskOf('more', one(10)), 0, { compat }).groups.flat()[0]?.reason,
    ];
  };
  expect(run(BELAY_BEHAVIOUR)).toEqual(['PERFORMED', 'DisabledNodesLimitReached']);
  expect(run(YDB_BEHAVIOUR)).toEqual(['PERFORMED', 'OK']);
});

test('C3.1 a pending task blocks lower priorities, but not equal ones', () => {
  const manager = managerOf(ydb(8));
  createTask(manager, taskOf('holder', one(0)), 0);
  createTask(manager, taskOf('urgent', one(1), { priority: -5 }), 0);
  const late = createTask(manager, taskOf('routine', one(2), { priority: 5 }), 0).groups.flat()[0];
  expect([late?.status, late?.details]).toEqual(['PENDING', expect.stringContaining('task urgent')]);
  completeActions(manager, ['eve-p-1'], 1);
  // The group is free now, but reserved for the higher-priority task.
  expect(states(refreshTask(manager, 'routine', 2).groups)).toEqual(['2 PENDING TooManyUnavailableVDisks']);
  expect(states(refreshTask(manager, 'urgent', 3).groups)).toEqual(['1 PERFORMED OK']);
  dropTask(manager, 'urgent', 4);
  createTask(manager, taskOf('equal', one(3), { priority: 5 }), 5);
  expect(states(getTask(manager, 'equal', 6).groups)).toEqual(['3 PERFORMED OK']);
  expect(states(refreshTask(manager, 'routine', 7).groups)).toEqual(['2 PENDING TooManyUnavailableVDisks']);
});

test('C1.3 completing an action removes it and keeps the pending ones', () => {
  const manager = managerOf(ydb(8));
  createTask(manager, taskOf('t', one(0, 1)), 0);
  expect(completeActions(manager, ['eve-p-1'], 1).status).toBe('SUCCESS');
  expect(states(getTask(manager, 't', 2).groups)).toEqual(['1 PENDING TooManyUnavailableVDisks']);
  expect(states(refreshTask(manager, 't', 3).groups)).toEqual(['1 PERFORMED OK']);
  expect(completeActions(manager, ['eve-p-2'], 4).status).toBe('SUCCESS');
  expect(getTask(manager, 't', 5).status).toBe('BAD_REQUEST');
});

test('C5.5 C1.2 a storage group refusal has an exact retry time; compat: five minutes', () => {
  const times = (compat: Compat): readonly unknown[] => {
    const manager = managerOf(ydb(8), { compat });
    createTask(manager, taskOf('other', [[node(0, 20)]]), 0, { compat });
    const group = createTask(manager, taskOf('group', one(1)), 0, { compat });
    const lock = createTask(manager, taskOf('lock', one(0)), 0, { compat });
    return [group.retryAfter, lock.retryAfter];
  };
  expect(times(BELAY_BEHAVIOUR)).toEqual([20 * MINUTE, 20 * MINUTE]);
  expect(times(YDB_BEHAVIOUR)).toEqual([5 * MINUTE, 20 * MINUTE]);
});

test('C1.2 C4.1 C4.2 a limit refusal gives the time at which enough locks have expired', () => {
  const nodes = ydb(20).nodes;
  const limit = (kind: 'cluster' | 'tablets', more: object = {}) => ({
    kind,
    name: 'c',
    nodes: nodes.map((n) => n.key),
    nodesLimit: 0,
    percentLimit: 0,
    ...more,
  });
  const retry = (spec: FleetSpec, mode: Mode, ...minutes: readonly number[]): unknown => {
    const manager = managerOf(spec);
    minutes.forEach(
      (m, i) => void createTask(manager, taskOf(`o${i}`, [[node(i, m)]], { mode: 'force' }), 0),
    );
    const reply = createTask(manager, taskOf('t', one(19), { mode }), 0);
    return [reply.groups.flat()[0]?.reason, reply.retryAfter === null ? null : reply.retryAfter / MINUTE];
  };
  const reached = 'DisabledNodesLimitReached';
  const two = { nodes, limits: [limit('cluster', { nodesLimit: 2 })] };
  // Two of the three must return, so the second deadline is the retry time.
  expect(retry(two, 'strong', 30, 10, 20)).toEqual([reached, 20]);
  expect(retry({ nodes, limits: [limit('cluster', { percentLimit: 13 })] }, 'strong', 30, 10)).toEqual([
    reached,
    10,
  ]);
  expect(
    retry(
      { nodes: nodes.slice(0, 20), limits: [limit('tablets')] },
      'strong',
      ...Array.from({ length: 10 }, (_, i) => 40 - i),
    ),
  ).toEqual(['SysTabletsNodeLimitReached', 31]);
  // A node that is down has no return time.
  const down = nodes.map((n, i) => (i < 2 ? { ...n, state: 'down' as const } : n));
  expect(retry({ nodes: down, limits: [limit('cluster', { nodesLimit: 2 })] }, 'strong')).toEqual([
    reached,
    5,
  ]);
});
