import { expect, test } from 'vitest';
import { taskOf } from '../../../test/support/maintenance/tasks.ts';
import { admitMember, releaseMember } from './admit.ts';
import { entryOf, specDocument, statusDocument } from './documents.ts';
import { Fleet } from './fleet.ts';
import type { FleetSpec, NodeSpec, ReplicaSetSpec } from './fleetSpec.ts';
import { LockManager } from './lockManager.ts';
import { createTask, refreshTask, type TaskReply, type TaskSpec } from './tasks.ts';
import type { Action, Mode } from './types.ts';

const MINUTE = 60_000;

/** A set with a member on each of these hosts; the first one is primary. */
function set(key: string, hosts: readonly string[], more: Partial<ReplicaSetSpec> = {}): FleetSpec {
  const nodes = hosts.map(
    (host, i): NodeSpec => ({
      key: `default/${key}-${i}`,
      name: `${key}-${i}`,
      host,
      kind: 'member',
      state: 'up',
      startedAt: null,
      disks: [],
      cluster: `default/${key}`,
      role: i === 0 ? 'PRIMARY' : 'SECONDARY',
    }),
  );
  const members = nodes.map((n) => ({ node: n.key, votes: 1 as const, priority: 1 }));
  const about = { role: 'replicaSet' as const, writeConcern: 'majority' as const, interruption: false };
  return { nodes, replicaSets: [{ key: `default/${key}`, members, ...about, ...more }] };
}

const managerOf = (...sets: readonly FleetSpec[]): LockManager =>
  new LockManager(
    new Fleet({
      nodes: sets.flatMap((s) => s.nodes),
      replicaSets: sets.flatMap((s) => s.replicaSets ?? []),
    }),
  );

const task = (uid: string, hosts: readonly string[], more: Partial<TaskSpec> = {}): TaskSpec =>
  taskOf(
    uid,
    hosts.map((host): readonly Action[] => [
      { type: 'lock', scope: { kind: 'host', host }, duration: 10 * MINUTE },
    ]),
    { description: 'kernel', stepDown: true, ...more },
  );

/** The status or reason of each action. */
const shown = (reply: TaskReply): readonly string[] =>
  reply.groups.flat().map((a) => (a.status === 'PENDING' ? (a.reason ?? 'NotTried') : a.status));

function leads(manager: LockManager, key: string, role: string): void {
  const n = manager.fleet.node(key) as number;
  manager.fleet.updateNode(n, { ...(manager.fleet.nodes[n] as NodeSpec), role });
}

const ask = (id: string, node: string, priority: number) => ({
  id,
  node: `default/${node}`,
  holder: 'MongoDB default/a',
  why: 'hands over',
  priority,
  mode: 'strong' as Mode,
  duration: MINUTE,
});

test('C6.1 C1.2 a primary steps down before its host is granted, only if the task requests it', () => {
  const manager = managerOf(set('a', ['h0', 'h1', 'h2']));
  const reply = createTask(manager, task('t', ['h0']), 0);
  expect(shown(reply)).toEqual(['PrimaryStepsDown']);
  expect(reply.groups[0]?.[0]?.details).toBe('a-0 is primary of default/a and must step down first');
  expect(manager.stepDownRequests()).toEqual([
    { node: 'default/a-0', task: 't', owner: 'eve', priority: 0, mode: 'strong' },
  ]);
  leads(manager, 'default/a-0', 'SECONDARY');
  leads(manager, 'default/a-1', 'PRIMARY');
  expect(shown(refreshTask(manager, 't', 1))).toEqual(['PERFORMED']);
  expect(manager.stepDownRequests()).toEqual([]);
  const other = managerOf(set('a', ['h0', 'h1', 'h2']));
  expect(shown(createTask(other, task('t', ['h0'], { stepDown: false }), 0))).toEqual(['PERFORMED']);
});

test('C6.1 S13 no step-down is requested for a blocked action or without an electable member', () => {
  const manager = managerOf(set('a', ['h0', 'h1', 'h2']), set('b', ['h0', 'h3', 'h4']));
  createTask(manager, task('other', ['h3'], { stepDown: false }), 0);
  const reply = createTask(manager, task('t', ['h0']), 0);
  expect(shown(reply)).toEqual(['WouldLoseMajority']);
  expect(manager.stepDownRequests()).toEqual([]);
  const alone = set('c', ['h0', 'h1', 'h2']);
  const members = (alone.replicaSets?.[0]?.members ?? []).map((m, i) => ({
    ...m,
    priority: i === 0 ? 1 : 0,
  }));
  const noSuccessor = managerOf({
    ...alone,
    replicaSets: [{ ...(alone.replicaSets?.[0] as ReplicaSetSpec), members }],
  });
  expect(createTask(noSuccessor, task('t', ['h0']), 0).groups[0]?.[0]?.details).toBe(
    'no electable member of default/c would be left',
  );
  // With force mode or an allowed interruption, there is no electable member to wait for.
  expect(shown(createTask(noSuccessor, task('f', ['h0'], { mode: 'force' }), 0))).toEqual(['PERFORMED']);
  const single = managerOf(set('d', ['h0'], { interruption: true }));
  expect(shown(createTask(single, task('t', ['h0']), 0))).toEqual(['PERFORMED']);
});

test('C6.1 a primary steps down for an independent action while others are blocked', () => {
  const manager = managerOf(set('a', ['h0', 'h1', 'h2']), set('b', ['h3', 'h4', 'h5']));
  createTask(manager, task('other', ['h4'], { stepDown: false }), 0);
  expect(shown(createTask(manager, task('t', ['h0', 'h3']), 0))).toEqual([
    'PrimaryStepsDown',
    'WouldLoseMajority',
  ]);
  expect(manager.stepDownRequests().map(({ node }) => node)).toEqual(['default/a-0']);
});

test('C6.1 all primaries of a host step down; a paused database needs a manual step-down', () => {
  const manager = managerOf(set('a', ['h0', 'h1', 'h2']), set('b', ['h0', 'h3', 'h4'], { paused: true }));
  const [[action]] = createTask(manager, task('t', ['h0']), 0).groups as [[TaskReply['groups'][0][0]]];
  expect(action?.details).toBe(
    'a-0 is primary of default/a and must step down first; b-0 is primary of default/b, which is paused: run rs.stepDown(), or set spec.paused to false',
  );
  expect(manager.stepDownRequests().map(({ node }) => node)).toEqual(['default/a-0', 'default/b-0']);
});

test('C5.3 an unknown member is treated as a possible primary unless another is primary', () => {
  const manager = managerOf(set('a', ['h0', 'h1', 'h2', 'h3', 'h4']));
  const n = manager.fleet.node('default/a-0') as number;
  const { role: _, ...unknown } = manager.fleet.nodes[n] as NodeSpec;
  manager.fleet.updateNode(n, { ...unknown, state: 'unknown' });
  const reply = createTask(manager, task('t', ['h0'], { mode: 'weak' }), 0);
  expect(reply.groups[0]?.[0]?.details).toBe(
    'the state of a-0 is unknown and it may be the primary of default/a; wait for its agent to report, or request the lock without step-down',
  );
  leads(manager, 'default/a-1', 'PRIMARY');
  expect(shown(refreshTask(manager, 't', 1))).toEqual(['PERFORMED']);
});

test('S13 an action that waits for a step-down keeps its place and counts as in flight', () => {
  const manager = managerOf(set('a', ['h0', 'h1', 'h2']), set('b', ['h5', 'h3', 'h4']));
  const reply = createTask(manager, task('t', ['h0', 'h1', 'h3']), 0);
  expect(shown(reply)).toEqual(['PERFORMED', 'PrimaryStepsDown', 'WouldLoseMajority']);
  const capped = managerOf(set('a', ['h0', 'h1', 'h2']), set('b', ['h5', 'h3', 'h4']));
  expect(shown(createTask(capped, task('t', ['h0', 'h3'], { maxInFlight: 1 }), 0))).toEqual([
    'PrimaryStepsDown',
    'InFlightCap',
  ]);
});

test('C1.1 an atomic group causes a step-down only if all of it can be granted', () => {
  const manager = managerOf(set('a', ['h0', 'h1', 'h2']), set('b', ['h5', 'h3', 'h4']));
  const groups = [task('x', ['h0', 'h3']).groups.flat()];
  expect(shown(createTask(manager, task('t', [], { groups }), 0))).toEqual(['PrimaryStepsDown', 'NotTried']);
  const busy = managerOf(set('a', ['h0', 'h1', 'h2']), set('b', ['h5', 'h3', 'h4']));
  createTask(busy, task('other', ['h4'], { stepDown: false }), 0);
  expect(shown(createTask(busy, task('t', [], { groups }), 0))).toEqual(['NotTried', 'WouldLoseMajority']);
  expect(busy.stepDownRequests()).toEqual([]);
});

test('C3.2 the lock for a step-down needs the priority of the waiting task', () => {
  const manager = managerOf(set('a', ['h0', 'h1', 'h2']));
  createTask(manager, task('t', ['h0'], { priority: -10 }), 0);
  expect(admitMember(manager, ask('c/a-0', 'a-0', 100), 0).kind).toBe('refused');
  releaseMember(manager, 'c/a-0');
  expect(admitMember(manager, ask('c/a-0', 'a-0', -10), 0).kind).toBe('granted');
});

test('C1.6 S13 a dry run requests no step-down, and a request survives a restart', () => {
  const manager = managerOf(set('a', ['h0', 'h1', 'h2']));
  const dry = createTask(manager, task('t', ['h0'], { dryRun: true }), 0);
  expect([shown(dry), manager.stepDownRequests()]).toEqual([['PrimaryStepsDown'], []]);
  const { entry } = createTask(manager, task('t', ['h0']), 0);
  if (entry === null) throw new Error('no entry');
  const again = entryOf('t', specDocument(task('t', ['h0']), undefined, 't'), statusDocument(entry, 1));
  expect(again).toEqual(entry);
  expect(new LockManager(manager.fleet, manager.lockState()).stepDownRequests()).toEqual(
    manager.stepDownRequests(),
  );
});
