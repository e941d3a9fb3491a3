import { expect, test } from 'vitest';
import { memberNode } from '../../../test/support/maintenance/members.ts';
import { taskOf } from '../../../test/support/maintenance/tasks.ts';
import type { LockRequest } from '../../base/lock.ts';
import { admitMember } from './admit.ts';
import { BELAY_BEHAVIOUR, YDB_BEHAVIOUR } from './compat.ts';
import { entryOf, specDocument, statusDocument } from './documents.ts';
import { Fleet } from './fleet.ts';
import type { FleetSpec, NodeSpec } from './fleetSpec.ts';
import { MEMBER_SETTLE } from './limits.ts';
import { LockManager } from './lockManager.ts';
import { forceHelps } from './reasons.ts';
import { completeActions, createTask, currentTask, refreshTask, type TaskSpec } from './tasks.ts';
import type { Action } from './types.ts';

const MINUTE = 60_000;
const HOSTS = ['h0', 'h1', 'h2'];

function set(more: Partial<NodeSpec> = {}): FleetSpec {
  const nodes = HOSTS.map((host, i) => memberNode(host, i, i === 0 ? more : {}));
  const members = nodes.map((n) => ({ node: n.key, votes: 1 as const, priority: 1 }));
  const about = { role: 'replicaSet' as const, writeConcern: 'majority' as const, interruption: false };
  return { nodes, replicaSets: [{ key: 'default/a', members, ...about }] };
}
const managerOf = (spec = set()): LockManager => new LockManager(new Fleet(spec));

const task = (uid: string, hosts: readonly string[], more: Partial<TaskSpec> = {}): TaskSpec =>
  taskOf(
    uid,
    hosts.map((host): readonly Action[] => [
      { type: 'lock', scope: { kind: 'host', host }, duration: 30 * MINUTE },
    ]),
    more,
  );

/** Whether Belay's own lower-priority request for the last member would be granted. */
const routine = (manager: LockManager, now: number): string => {
  const ask: LockRequest = {
    id: 'a/2',
    node: 'default/a-2',
    holder: 'MongoDB default/a',
    why: 'restart',
    priority: 100,
    mode: 'strong',
    duration: MINUTE,
  };
  const result = admitMember(manager, ask, now, { dry: true });
  return result.kind === 'granted' ? 'granted' : result.refusal.reason;
};

/** Task `t` is queued behind a lock on the first host, which is then released. */
function waiting(options: Partial<TaskSpec> = {}, manager = managerOf()): LockManager {
  createTask(manager, task('other', ['h0'], { owner: 'bob' }), 0);
  createTask(manager, task('t', ['h2'], options), 0);
  manager.drop(manager.task('other')?.id ?? '');
  return manager;
}

test('C3.1 C6.4 a pending task becomes stale five minutes after its retry time', () => {
  const manager = waiting();
  // The retry time is the end of the 30-minute lock plus the settling time.
  const becameStale = 35 * MINUTE + MEMBER_SETTLE;
  expect([routine(manager, 10 * MINUTE), routine(manager, becameStale - 1)]).toEqual([
    'HigherPriorityPending',
    'HigherPriorityPending',
  ]);
  expect(manager.task('t')?.stale).toBeUndefined();
  expect(routine(manager, becameStale)).toBe('granted');
  expect(manager.task('t')).toMatchObject({ stale: true, pending: [{ at: [0, 0] }] });
});

test('C3.1 C1.3 a refresh keeps or restores a task’s place', () => {
  const manager = managerOf(set({ state: 'down' }));
  const waits = (now: number): unknown => refreshTask(manager, 't', now).groups.flat()[0]?.reason;
  // The retry time is the default five minutes.
  createTask(manager, task('t', ['h2']), 0);
  for (let now = 5 * MINUTE; now < 60 * MINUTE; now += 9 * MINUTE) {
    expect([waits(now), manager.task('t')?.stale]).toEqual(['WouldLoseMajority', undefined]);
  }
  manager.expire(90 * MINUTE);
  expect(manager.task('t')?.stale).toBe(true);
  manager.fleet.updateNode(0, { ...manager.fleet.nodes[0]!, state: 'up' });
  expect(routine(manager, 90 * MINUTE)).toBe('granted');
  manager.fleet.updateNode(0, { ...manager.fleet.nodes[0]!, state: 'down' });
  expect([waits(90 * MINUTE), manager.task('t')?.stale]).toEqual(['WouldLoseMajority', undefined]);
  manager.fleet.updateNode(0, { ...manager.fleet.nodes[0]!, state: 'up' });
  expect(routine(manager, 90 * MINUTE)).toBe('HigherPriorityPending');
  expect(refreshTask(manager, 't', 91 * MINUTE).groups.flat()[0]?.status).toBe('PERFORMED');
});

test('C3.1 C1.3 a task does not become stale until five minutes after its last lock ends', () => {
  const manager = managerOf();
  createTask(manager, task('t', ['h0', 'h2']), 0);
  expect(routine(manager, 30 * MINUTE)).toBe('HigherPriorityPending');
  expect(routine(manager, 35 * MINUTE)).toBe('granted');

  const given = managerOf();
  createTask(given, task('t', ['h0', 'h2']), 0);
  completeActions(given, ['eve-p-1'], 28 * MINUTE);
  expect(routine(given, 33 * MINUTE - 1)).toBe('HigherPriorityPending');
});

test('C3.1 a refresh keeps a task’s place while maintenance is switched off', () => {
  const manager = waiting();
  manager.configure({ disabled: true });
  refreshTask(manager, 't', 34 * MINUTE);
  manager.configure({ disabled: false });
  expect(routine(manager, 40 * MINUTE)).toBe('HigherPriorityPending');
  expect(manager.task('t')?.refreshedAt).toBe(0);
});

test('C3.1 S13 a stale task causes no step-down', () => {
  const manager = managerOf(set({ role: 'PRIMARY' }));
  createTask(manager, task('t', ['h0'], { stepDown: true }), 0);
  expect(manager.stepDownRequests()).toMatchObject([{ node: 'default/a-0', task: 't' }]);
  manager.expire(20 * MINUTE);
  expect(manager.stepDownRequests()).toEqual([]);
  refreshTask(manager, 't', 21 * MINUTE);
  expect(manager.stepDownRequests()).toMatchObject([{ node: 'default/a-0', task: 't' }]);
});

test('C5.5 C3.1 compat: a pending task never becomes stale', () => {
  const spec = task('t', ['h2']);
  const run = (compat: typeof BELAY_BEHAVIOUR): string => {
    const manager = managerOf();
    createTask(manager, task('other', ['h0'], { owner: 'bob' }), 0);
    createTask(manager, spec, 0, { compat });
    manager.drop(manager.task('other')?.id ?? '');
    return routine(manager, 24 * 60 * MINUTE);
  };
  expect([run(BELAY_BEHAVIOUR), run(YDB_BEHAVIOUR)]).toEqual(['granted', 'HigherPriorityPending']);
});

test('C1.6 staleness survives a restart, and older documents get a refresh deadline', () => {
  const manager = waiting();
  manager.expire(40 * MINUTE);
  const entry = manager.task('t');
  if (entry === undefined) throw new Error('task does not exist');
  const spec = specDocument(task('t', ['h2']), undefined, 't');
  const status = statusDocument(entry, 1);
  expect(status).toMatchObject({ stale: true, askBy: '1970-01-01T00:35:05.000Z' });
  expect(entryOf('t', spec, status)).toEqual(entry);
  const { stale: _, askBy: __, ...old } = status;
  const again = new LockManager(new Fleet(set()), {
    entries: [entryOf('t', spec, old) as typeof entry],
    announcements: [],
    evicting: [],
    nextPermission: 9,
    nextRequest: 9,
  });
  expect([routine(again, 10 * MINUTE - 1), routine(again, 10 * MINUTE)]).toEqual([
    'HigherPriorityPending',
    'granted',
  ]);
});

test('C1.2 reading a task shows its current obstacles', () => {
  const manager = managerOf();
  createTask(manager, task('other', ['h0'], { owner: 'bob' }), 0);
  createTask(manager, task('t', ['h0', 'h1']), 0);
  const look = (now: number): unknown => {
    const { groups, retryAfter } = currentTask(manager, 't', now);
    return [...groups.flat().map((a) => a.reason), retryAfter];
  };
  expect(look(MINUTE)).toEqual(['Locked', 'WouldLoseMajority', 30 * MINUTE]);
  manager.drop(manager.task('other')?.id ?? '');
  const before = JSON.stringify(manager.lockState());
  expect(look(2 * MINUTE)).toEqual(['AskAgain', 'WouldLoseMajority', 2 * MINUTE]);
  expect(JSON.stringify(manager.lockState())).toBe(before);
  expect([forceHelps('WouldLoseMajority'), forceHelps('Announced'), forceHelps('NodeUnknown')]).toEqual([
    true,
    false,
    false,
  ]);
});
