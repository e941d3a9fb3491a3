/** The views of hosts and nodes. */
import { expect, test } from 'vitest';
import { fakeReplicaSet } from '../../../test/support/maintenance/fakeFleet.ts';
import { DAY } from '../../base/units.ts';
import {
  type Action,
  createTask,
  Fleet,
  joinFleets,
  LockManager,
  type NodeSpec,
  type NodeState,
} from '../availability/index.ts';
import { hostViews, nodeViews } from './views.ts';

/** Hosts with members in these states, one set each. */
function fleet(states: Readonly<Record<string, readonly NodeState[]>>) {
  const parts = Object.entries(states).map(([host, of]) => {
    const set = fakeReplicaSet(
      `of-${host}`,
      of.map(() => host),
    );
    return { ...set, nodes: set.nodes.map((n, i): NodeSpec => ({ ...n, state: of[i] as NodeState })) };
  });
  const manager = new LockManager(
    new Fleet(joinFleets([...parts, { nodes: [], hosts: Object.keys(states) }])),
  );
  return { manager, nodes: parts.flatMap((p) => p.nodes) };
}
const force = (uid: string, actions: readonly Action[], more: object = {}) => ({
  uid,
  owner: 'eve',
  description: '',
  mode: 'force' as const,
  priority: 0,
  dryRun: false,
  maxInFlight: 0,
  groups: actions.map((a) => [a]),
  ...more,
});
const node = (key: string): Action => ({
  type: 'lock',
  scope: { kind: 'node', node: key },
  duration: 60_000,
});

test('C6.4 C5.3 a host’s state follows from the states and locks of its nodes', () => {
  const { manager, nodes } = fleet({
    b: ['up', 'up'],
    a: ['up', 'down'],
    d: ['down', 'unknown'],
    c: [],
    e: ['down', 'up'],
    f: ['down', 'up'],
  });
  for (const key of ['default/of-e-0', 'default/of-e-1', 'default/of-f-0'])
    expect(createTask(manager, force(key.replace('/', '-'), [node(key)]), 0).status).toBe('SUCCESS');
  const views = hostViews(manager, nodes, 0);
  expect(views.map((h) => `${h.host} ${h.state}`)).toEqual([
    'a Partly',
    'b Up',
    'c Empty',
    'd Down',
    'e Maintenance',
    'f Partly',
  ]);
  // A locked node that is still running is Up.
  expect(views[4]?.nodes.map((n) => n.state)).toEqual(['Maintenance', 'Up']);
  expect(views[3]?.nodes.map((n) => n.state)).toEqual(['Down', 'Unknown']);
  const [held, free] = views[5]?.nodes ?? [];
  expect(held?.holders).toMatchObject([{ task: 'default-of-f-0', owner: 'eve', until: 60_000 }]);
  expect(held?.holders[0]?.permission).toMatch(/^eve-p-/);
  expect(free?.holders).toEqual([]);
});

test('C6.4 a locked empty host is in maintenance and shows its holder', () => {
  const { manager, nodes } = fleet({ a: [], b: [] });
  const lock: Action = { type: 'lock', scope: { kind: 'host', host: 'a' }, duration: 60_000 };
  createTask(manager, force('e1', [lock]), 0);
  createTask(manager, force('e2', [lock], { owner: 'adam' }), 0);
  const [held, free] = hostViews(manager, nodes, 0);
  expect([held?.state, free?.state, free?.holders]).toEqual(['Maintenance', 'Empty', []]);
  expect(held?.holders).toEqual([{ task: 'e1', owner: 'eve', permission: 'eve-p-1', until: 60_000 }]);
  expect(held?.waiting.map((w) => w.task)).toEqual(['e2']);
});

test('C1.5 nodes can be filtered by cluster, and those without a host are omitted', () => {
  const { manager, nodes } = fleet({ a: ['up'], b: ['up'] });
  const homeless = { ...(nodes[0] as NodeSpec), key: 'x', host: '' };
  const names = (cluster?: string): readonly string[] =>
    nodeViews(manager, [...nodes, homeless], cluster).map((v) => v.node.key);
  expect(names()).toEqual(['default/of-a-0', 'default/of-b-0']);
  expect(names('default/of-b')).toEqual(['default/of-b-0']);
  expect(names('default/none')).toEqual([]);
});

test('C6.4 C1.2 a pending task is listed once per host, with a warning after a day without a refresh', () => {
  const { manager, nodes } = fleet({ a: ['up', 'up'], b: ['up'] });
  createTask(
    manager,
    force('first', [{ type: 'lock', scope: { kind: 'host', host: 'a' }, duration: 9 * DAY }]),
    0,
  );
  const both = [node('default/of-a-0'), node('default/of-a-1')];
  createTask(manager, force('second', both, { mode: 'strong', owner: 'bob', priority: 3 }), 5);
  const at = (now: number) => hostViews(manager, nodes, now);
  const [a, b] = at(DAY - 1);
  expect(a?.waiting).toEqual([{ task: 'second', owner: 'bob', priority: 3, stale: false }]);
  expect(b?.waiting).toEqual([]);
  const doubts = (now: number) => at(now)[0]?.warnings.filter((w) => w.startsWith('task'));
  expect(doubts(DAY - 1)).toEqual([]);
  expect(doubts(DAY)).toEqual([
    'task first (owner eve) was last refreshed 1 d ago; drop it if it is no longer needed',
  ]);
  expect(doubts(DAY + 5)).toHaveLength(2);
  expect(a?.warnings).toEqual([
    'of-a-0 and of-a-1 of default/of-a share a host and would be unavailable at the same time',
  ]);
  expect(b?.warnings).toEqual([]);
});
