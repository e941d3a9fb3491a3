/** Two sets of three members on three hosts, a store, and as many maintenance services over them as a test opens. */
import { onTestFinished } from 'vitest';
import type { LockRequest } from '../../../src/base/lock.ts';
import { MINUTE } from '../../../src/base/units.ts';
import type { Store } from '../../../src/engine/store.ts';
import type { Action, TaskReply, TaskSpec } from '../../../src/maintenance/availability/index.ts';
import { MaintenanceService } from '../../../src/maintenance/service/service.ts';
import { ManualClock } from '../engine/clock.ts';
import { openMemoryStore } from '../store/memory.ts';
import { memoryDisk } from '../store/memoryTables.ts';
import { FakeFleet, fakeReplicaSet, quiet } from './fakeFleet.ts';
import { taskOf } from './tasks.ts';

/** Longer than the settling time of a released member. */
export const SETTLED = 6_000;
export const HOSTS = ['h0', 'h1', 'h2'];

export interface Stage {
  readonly clock: ManualClock;
  readonly source: FakeFleet;
  readonly store: Store;
  another(store?: Store): Promise<MaintenanceService>;
}

export function stage(): Stage {
  const clock = new ManualClock(0);
  const disk = memoryDisk();
  const store = openMemoryStore({ clock, disk });
  const source = new FakeFleet({ a: fakeReplicaSet('a', HOSTS), b: fakeReplicaSet('b', HOSTS) });
  const another = async (of: Store = store): Promise<MaintenanceService> => {
    const maintenance = new MaintenanceService({ store: of, clock, log: quiet, source });
    await maintenance.open();
    onTestFinished(() => maintenance.close());
    return maintenance;
  };
  return { clock, source, store, another };
}

export const host = (name: string, minutes = 10): Action => ({
  type: 'lock',
  scope: { kind: 'host', host: name },
  duration: minutes * MINUTE,
});
export const task = (uid: string, hosts: readonly string[], more: Partial<TaskSpec> = {}): TaskSpec =>
  taskOf(
    uid,
    hosts.map((h) => [host(h)]),
    { description: 'kernel', ...more },
  );
export const states = (reply: TaskReply): readonly string[] =>
  reply.groups.flat().map((a) => `${(a.action.scope as { host: string }).host} ${a.status}`);
export const member = (node: string, more: Partial<LockRequest> = {}): LockRequest => ({
  id: `cluster/${node}`,
  node: `default/${node}`,
  holder: 'MongoDB default/a',
  why: 'restart',
  priority: 0,
  mode: 'strong',
  duration: 5 * MINUTE,
  ...more,
});

/** Wraps a store so that commits fail while `full` is set. */
export function fullDisk(store: Store): { full: boolean; readonly store: Store } {
  const disk = { full: false, store };
  disk.store = new Proxy(store, {
    get: (target, name) => {
      if (name === 'commit' && disk.full) return () => Promise.reject(new Error('disk full'));
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
  return disk;
}
