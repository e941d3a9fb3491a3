import { expect, test } from 'vitest';
import { desired } from '../../../../test/support/plan/fixtures.ts';
import { Play } from '../../../../test/support/plan/play.ts';
import { MINUTE } from '../../../base/units.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import type { WaitReason } from '../core/decisions.ts';
import type { Observed } from '../core/types.ts';
import { plan } from '../plan.ts';
import { status } from './status.ts';

/** A replica set whose status is computed at chosen times. */
class Watched extends Play {
  last: MongoDBStatus | null = null;
  extraWaits: readonly WaitReason[] = [];
  extraFacts: Partial<Observed> = {};

  /** `reason: message` of the Blocked condition, or null. */
  blockedAt(minutes: number): string | null {
    const now = minutes * MINUTE;
    const observed = { ...this.reading(), ...this.extraFacts };
    const planned = plan(observed, this.desired, this.state, now);
    const waits = [
      ...planned.waits,
      ...this.extraWaits.map((on) => ({ kind: 'wait' as const, on, until: now + 1, detail: on })),
    ];
    const decided = { ...planned, waits, converged: planned.converged && waits.length === 0 };
    this.last = status({
      observed,
      desired: this.desired,
      state: this.state,
      plan: decided,
      now,
      warnings: [],
      before: this.last,
    });
    const blocked = this.last.conditions.find(({ type }) => type === 'Blocked');
    const remedies = (this.last.remedies ?? []).map(({ command, description }) => command ?? description);
    return blocked?.status === 'True'
      ? [`${blocked.reason}: ${blocked.message}`, ...remedies].join('; ')
      : null;
  }
}

function settled(): Watched {
  const set = new Watched(desired());
  set.toTheEnd();
  return set;
}

test('a member that stays RECOVERING becomes Stalled with advice, also outside a maintenance window, until it recovers', () => {
  const set = settled();
  set.states[2] = 'RECOVERING';
  set.extraWaits = ['MaintenanceWindow'];
  expect(set.blockedAt(1)).toBeNull();
  const first = set.last;
  expect(set.blockedAt(15)).toBeNull();
  expect(set.last).toEqual(first);
  expect(set.blockedAt(16)).toMatch(/^Stalled: .*orders-2 is RECOVERING.*belay replace/);
  set.states[2] = 'SECONDARY';
  expect(set.blockedAt(17)).toBeNull();
  expect(set.last).not.toHaveProperty('waits');
});

test.each<WaitReason>(['MaintenanceWindow', 'MaintenanceGrant', 'InMaintenance', 'Backoff'])(
  'work that waits behind %s is timed only from its end',
  (reason) => {
    const set = settled();
    set.extraWaits = [reason, 'WaitingForMembers'];
    expect([set.blockedAt(1), set.blockedAt(1_000)]).toEqual([null, null]);
    set.extraWaits = ['WaitingForMembers'];
    expect(set.blockedAt(1_001)).toBeNull();
    expect(set.blockedAt(1_016)).toMatch(/^Stalled/);
  },
);

test('a member that a maintenance task holds does not stall', () => {
  const set = settled();
  set.states[2] = 'RECOVERING';
  set.extraFacts = { maintenance: [{ member: 'orders-2', task: 'kernel', owner: 'ops', until: null }] };
  expect([set.blockedAt(1), set.blockedAt(1_000)]).toEqual([null, null]);
});

test('an initial sync may take hours while it advances', () => {
  const set = settled();
  set.syncPasses = 20;
  const spec = { type: 'Replace', mongodbResourceRef: { name: 'orders' }, member: 'orders-2' } as const;
  set.requests = [{ uid: 'op', name: 'swap', spec, createdAt: 0, cancelRequested: false }];
  expect(set.toTheEnd(10)).toContain('wait InitialSync');
  for (const minutes of [50, 100, 150, 200]) {
    set.pass();
    expect(set.blockedAt(minutes)).toBeNull();
  }
  expect(set.blockedAt(260)).toMatch(/^Stalled: .*orders-3 initial sync/);
});

test('an operation that stays open on a converged database becomes Stalled', () => {
  const set = settled();
  const spec = { type: 'Restart', members: [], mongodbResourceRef: { name: 'orders' } } as const;
  set.requests = [{ uid: 'op', name: 'bounce', spec, createdAt: 0, cancelRequested: false }];
  expect(set.blockedAt(1)).toBeNull();
  expect(set.blockedAt(16)).toMatch(/^Stalled: .*operation bounce.*belay cancel/);
});

test('the limit of a recovering member counts from the end of its progress', () => {
  const set = settled();
  set.states[2] = 'RECOVERING';
  const work = { phase: 'recovering', cpuMillis: 1, ioBytes: 1 } as const;
  set.extraFacts = {
    members: set
      .reading()
      .members.map((m, i) => (i === 2 && m.facts ? { ...m, facts: { ...m.facts, work } } : m)),
  };
  expect([set.blockedAt(1), set.blockedAt(100)]).toEqual([null, null]);
  set.extraFacts = {};
  expect(set.blockedAt(101)).toBeNull();
  expect(set.blockedAt(116)).toMatch(/^Stalled/);
});
