import { expect, test } from 'vitest';
import { taskOf } from '../../../test/support/maintenance/tasks.ts';
import { BELAY_BEHAVIOUR, type Compat, YDB_BEHAVIOUR } from './compat.ts';
import { Fleet } from './fleet.ts';
import type { FleetSpec, NodeSpec } from './fleetSpec.ts';
import { LockManager } from './lockManager.ts';
import { createTask, type TaskSpec } from './tasks.ts';
import type { Action, Mode } from './types.ts';

function nodesOf(kind: NodeSpec['kind'], count: number): readonly NodeSpec[] {
  return Array.from({ length: count }, (_, i) => ({
    key: `default/a-${i}`,
    name: `a-${i}`,
    host: `h${i}`,
    kind,
    state: 'up',
    startedAt: null,
    disks: [],
    cluster: 'default/a',
  }));
}

function set(count: number): FleetSpec {
  const nodes = nodesOf('member', count);
  const members = nodes.map((n) => ({ node: n.key, votes: 1 as const, priority: 1 }));
  const about = { role: 'replicaSet' as const, writeConcern: 'majority' as const, interruption: false };
  return { nodes, replicaSets: [{ key: 'default/a', members, ...about }] };
}

function limited(percentLimit: number): FleetSpec {
  const nodes = nodesOf('storage', 8);
  const of = nodes.map((n) => n.key);
  return { nodes, limits: [{ kind: 'cluster', name: 'c', nodes: of, nodesLimit: 0, percentLimit }] };
}

function ringed(): FleetSpec {
  const nodes = nodesOf('storage', 3).map((n) => ({ ...n, startedAt: -1_000_000 }));
  return { nodes, stateStorages: [{ nToSelect: 3, rings: nodes.map((n) => [n.key]), disabled: [] }] };
}

const together = (hosts: readonly string[], mode: Mode, priority = 0): TaskSpec =>
  taskOf(
    `t-${hosts.join('-')}`,
    [hosts.map((host): Action => ({ type: 'lock', scope: { kind: 'host', host }, duration: 60_000 }))],
    { mode, priority },
  );

/** The status and message of an atomic group. */
function asked(
  spec: FleetSpec,
  hosts: readonly string[],
  mode: Mode = 'strong',
  compat: Compat = BELAY_BEHAVIOUR,
): unknown {
  const manager = new LockManager(new Fleet(spec));
  const { status, issues } = createTask(manager, together(hosts, mode), 0, { compat });
  return [status, ...issues];
}

test('C1.1 C1.2 an atomic group with too many members of a replica set is rejected with a fix', () => {
  expect(asked(set(3), ['h0', 'h1'])).toEqual([
    'BAD_REQUEST',
    'a-0, a-1 of default/a would be unavailable at the same time because they are requested together, which strong mode does not allow; request them separately, use another mode, or use force mode (causes downtime)',
  ]);
  expect(asked(set(5), ['h0', 'h1'], 'weak')).toEqual(['SUCCESS']);
  expect(asked(set(5), ['h0', 'h1'], 'smart')).toContain('BAD_REQUEST');
  expect(asked(set(3), ['h0', 'h1'], 'force')).toEqual(['SUCCESS']);
});

test('C1.1 C1.2 an atomic group is rejected for limits, rings and duplicates', () => {
  expect(asked(limited(13), ['h0', 'h1'])).toEqual([
    'BAD_REQUEST',
    '2 of 8 nodes of cluster c are requested together, but at most 1 may be unavailable; request them separately, or use force mode',
  ]);
  expect(asked(limited(25), ['h0', 'h1'])).toEqual(['SUCCESS']);
  expect(asked(ringed(), ['h0', 'h1'])).toEqual([
    'BAD_REQUEST',
    '2 state storage rings have replicas in this group, and strong mode allows 1; request them separately, use another mode, or use force mode (causes downtime)',
  ]);
  expect(asked(set(3), ['h2', 'h2'])).toEqual([
    'BAD_REQUEST',
    'a-2 is listed twice in this group; remove the duplicate',
  ]);
});

test('C1.1 C3.1 a blocked atomic group is pending, and blocks no other task once it becomes impossible', () => {
  const manager = new LockManager(new Fleet(set(5)));
  createTask(manager, { ...together(['h4'], 'weak'), uid: 'other' }, 0);
  expect(createTask(manager, together(['h0', 'h1'], 'weak', -5), 0).groups.flat()).toMatchObject([
    { status: 'PENDING', refusal: null },
    { status: 'PENDING', reason: 'WouldLoseMajority' },
  ]);
  const urgent = (): string | null =>
    createTask(manager, { ...together(['h0'], 'weak'), uid: 'look', dryRun: true }, 0).groups.flat()[0]
      ?.reason ?? null;
  expect(urgent()).toBe('HigherPriorityPending');
  manager.replaceFleet(new Fleet({ ...set(3), nodes: set(3).nodes }));
  manager.drop(manager.task('other')?.id ?? '');
  manager.check(manager.task('t-h0-h1')?.id ?? '', 0);
  expect(manager.task('t-h0-h1')?.pending.map((p) => p.refusal?.reason ?? null)).toEqual([
    null,
    'TooManyTogether',
  ]);
  expect(urgent()).toBe('OK');
});

test('C1.1 C1.2 an impossible atomic group is rejected even if it also has a temporary obstacle', () => {
  const manager = new LockManager(new Fleet(set(3)));
  createTask(manager, { ...together(['h2'], 'weak'), uid: 'other' }, 0);
  const both =
    'a-0, a-1 of default/a would be unavailable at the same time because they are requested together, which strong mode does not';
  expect(createTask(manager, together(['h0', 'h1'], 'strong'), 0)).toMatchObject({
    status: 'BAD_REQUEST',
    issues: [expect.stringContaining(both)],
    entry: null,
  });
  // A group that can be granted later is pending.
  const five = new LockManager(new Fleet(set(5)));
  createTask(five, { ...together(['h2'], 'weak'), uid: 'other' }, 0);
  expect(createTask(five, together(['h0', 'h1'], 'weak'), 0).status).toBe('SUCCESS');
  expect(createTask(five, { ...together(['h3', 'h4'], 'strong'), uid: 'u' }, 0).status).toBe('BAD_REQUEST');
});

test('C5.5 C1.2 compat: an atomic group above the limit stays pending', () => {
  expect([asked(limited(13), ['h0', 'h1'], 'strong', YDB_BEHAVIOUR)]).toEqual([['SUCCESS']]);
});

test('C1.1 C1.5 an atomic group above the in-flight limit is rejected; compat: the limit is ignored', () => {
  const asked = (maxInFlight: number, compat: Compat = BELAY_BEHAVIOUR) => {
    const manager = new LockManager(new Fleet(limited(100)), undefined, { compat });
    return createTask(manager, { ...together(['h0', 'h1'], 'force'), maxInFlight }, 0, { compat });
  };
  expect([asked(1).status, asked(1).issues]).toEqual([
    'BAD_REQUEST',
    [
      'the limit on actions in flight is 1, but a group of 2 actions must be granted together; set it to at least 2, omit it, or request the actions separately',
    ],
  ]);
  for (const reply of [asked(2), asked(0), asked(1, YDB_BEHAVIOUR)])
    expect(reply.groups.flat().map((view) => view.status)).toEqual(['PERFORMED', 'PERFORMED']);
});
