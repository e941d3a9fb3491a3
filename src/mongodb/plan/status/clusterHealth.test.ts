import { describe, expect, test } from 'vitest';
import { desired } from '../../../../test/support/plan/fixtures.ts';
import {
  EXITED,
  HOST_DOWN,
  LOCKED,
  type MemberConditions,
  RESTARTING,
  type Situation,
  situation,
  statusOf,
} from '../../../../test/support/plan/statuses.ts';
import { MINUTE } from '../../../base/units.ts';
import { healthSchema } from '../../../model/kinds/health.ts';
import type { MemberFacts } from '../../../protocol/facts.ts';
import { withBackup } from '../protection/backup/state.ts';
import type { ActiveRestore } from '../protection/restore/types.ts';
import { advance } from '../updateState.ts';
import { clusterHealth } from './clusterHealth.ts';
import { eventsFor } from './events.ts';

const LAGGING = { lagMillis: MINUTE };
const RECOVERING = { state: 'RECOVERING' } as const;
const ELECTING = { state: 'SECONDARY' } as const;
const W3 = { replication: { defaultWriteConcern: 3 } };
const FSYNC_LOCKED = { replication: { fsyncLocked: true } };
const TIGHT = 'writes work, but one more failure can stop them';
const STOPPED = 'writes and primary reads are stopped';

// biome-ignore format: a table
const CASES: readonly [MemberConditions, number, string, string][] = [
  [{}, 3, 'Ready Healthy Available', '3 of 3 members healthy'],
  [{ 2: EXITED }, 3, 'Degraded Degraded Available', `${TIGHT}: orders-2 stopped unexpectedly`],
  [{ 2: EXITED }, 5, 'Degraded Degraded Available', 'reads and writes work: orders-2 stopped unexpectedly'],
  [{ 2: HOST_DOWN }, 3, 'Degraded Degraded Available', `${TIGHT}: orders-2 is unreachable`],
  [{ 0: { lost: 'agent' } }, 3, 'Degraded Degraded Available', 'reads and writes appear to work: orders-0 has no connected agent'],
  [{ 2: { lost: 'agent' } }, 3, 'Degraded Degraded Available', 'reads and writes work: orders-2 has no connected agent'],
  [{ 2: { ...RESTARTING, ...HOST_DOWN } }, 3, 'Degraded Degraded Available', `${TIGHT}: orders-2 is unreachable`],
  [{ 3: RESTARTING, 4: EXITED }, 5, 'Degraded Degraded Available', `${TIGHT}: orders-4 stopped unexpectedly`],
  [{ 1: LAGGING, 2: LAGGING }, 3, 'Degraded Degraded Delayed', 'writes may be slow: orders-1 and orders-2 have not caught up with the primary'],
  [{ 1: RECOVERING, 2: RECOVERING }, 3, 'Degraded Down Stalled', 'writes are not acknowledged: orders-1 and orders-2 are not replicating'],
  [{ 0: W3, 2: EXITED }, 3, 'Degraded Down Stalled', 'writes are not acknowledged: orders-2 stopped unexpectedly'],
  [{ 0: FSYNC_LOCKED }, 3, 'Degraded Down Stalled', 'writes are not acknowledged: fsyncLock blocks writes on orders-0'],
  [{ 1: FSYNC_LOCKED }, 3, 'Ready Healthy Available', '3 of 3 members healthy'],
  [{ 0: ELECTING, 1: ELECTING, 2: ELECTING }, 3, 'Degraded Down Unavailable', `${STOPPED}: orders has no primary`],
  [{ 0: EXITED, 1: EXITED }, 3, 'Degraded Down Unavailable', `${STOPPED}: orders-0 and orders-1 stopped unexpectedly`],
  [{ 0: HOST_DOWN, 1: HOST_DOWN }, 3, 'Degraded Down Unavailable', 'writes and primary reads appear to be stopped: orders-0 and orders-1 are unreachable'],
  [{ 0: EXITED }, 1, 'Degraded Down Unavailable', 'reads and writes are stopped: orders-0 stopped unexpectedly'],
  [{ 0: HOST_DOWN }, 1, 'Degraded Unknown Unknown', 'it is unknown whether reads and writes work: orders-0 is unreachable'],
  [{ 0: RESTARTING }, 1, 'Reconciling Interrupted Unavailable', 'reads and writes are stopped: orders-0 is restarting'],
  [{ 1: RESTARTING, 2: EXITED }, 3, 'Degraded Down Unavailable', `${STOPPED}: orders-2 stopped unexpectedly; orders-1 is restarting`],
  [{ 2: LOCKED }, 3, 'Reconciling Healthy Available', `${TIGHT}: orders-2 is in maintenance (locked by ops)`],
  [{ 1: LOCKED, 2: EXITED }, 3, 'Degraded Down Unavailable', `${STOPPED}: orders-2 stopped unexpectedly; orders-1 is in maintenance (locked by ops)`],
];

test.each(CASES)('L6 %j of %i members: %s', (conditions, count, expected, message) => {
  const status = statusOf(situation(conditions, count));
  const health = healthSchema.parse(status.health);
  expect([`${status.phase} ${health.state} ${health.writes}`, status.message]).toEqual([expected, message]);
});

test('L6 heartbeats that still name a restarted primary do not make the database writable', () => {
  const { observed, ...rest } = situation({ 2: EXITED }, 3);
  const process = { kind: 'starting', pid: 7, since: 0 } as const;
  const members = observed.members.map((member, i) =>
    i === 0 && member.facts ? { ...member, facts: { ...member.facts, process, database: null } } : member,
  );
  const { health } = statusOf({ ...rest, observed: { ...observed, members } });
  expect(health).toMatchObject({ state: 'Down', writes: 'Unavailable' });
});

test.each([
  ['orders-2', 20_000, 'Ready'],
  ['orders-2', 2 * MINUTE, 'Degraded'],
  ['orders-1', 20_000, 'Degraded'],
])('the lag of orders-2 after a snapshot of %s, %i ms ago: %s', (member, elapsed, phase) => {
  const { state, ...rest } = situation({ 2: LAGGING }, 3);
  const after = withBackup(state, { idleSince: -elapsed, lastLocked: [member] });
  expect(statusOf({ ...rest, state: after }).phase).toBe(phase);
});

test('a start with the container is planned, until it fails or takes too long', () => {
  const stateAfter = (conditions: MemberConditions, elapsed: number, more: Partial<MemberFacts> = {}) => {
    const { observed, ...rest } = situation(conditions, 1);
    const resuming = { resumingSince: -elapsed, ...more };
    const members = observed.members.map((one) => ({
      ...one,
      facts: one.facts && { ...one.facts, ...resuming },
    }));
    return statusOf({ ...rest, observed: { ...observed, members } }).health?.state;
  };
  const starting = { process: { kind: 'starting', pid: 7, since: 0 }, database: null } as const;
  expect(stateAfter({}, 0, starting)).toBe('Interrupted');
  expect(stateAfter({ 0: ELECTING }, 0)).toBe('Interrupted');
  expect(stateAfter({}, 3 * MINUTE, starting)).toBe('Down');
  expect(stateAfter({ 0: EXITED }, 0)).toBe('Down');
});

test('a configuration that the agents have not read yet is no lost majority', () => {
  const out = { loggedOut: true };
  const healthOf = (conditions: MemberConditions, count: number) =>
    statusOf(situation(conditions, count)).health;
  expect(healthOf({ 0: out }, 1)).toMatchObject({ state: 'Healthy', writes: 'Available' });
  expect(healthOf({ 0: out, 1: out, 2: out }, 3)).toMatchObject({ writes: 'Available' });
  expect(healthOf({ 0: out }, 3)).toMatchObject({ writes: 'Available' });
  expect(healthOf({ 0: { ...out, ...ELECTING } }, 1)).toMatchObject({ state: 'Unknown' });
});

test('problems name their members once, and the lock that explains them', () => {
  const lock = { task: 'kernel', owner: 'ops' };
  expect(statusOf(situation({ 0: LOCKED, 1: LOCKED })).health).toMatchObject({
    state: 'Interrupted',
    reads: 'Available',
    replicaSets: [{ name: 'orders', writes: 'Unavailable' }],
    problems: [
      {
        cause: 'MajorityLost',
        replicaSet: 'orders',
        members: ['orders-0', 'orders-1'],
        expected: true,
        lock,
      },
      { cause: 'Maintenance', members: ['orders-0', 'orders-1'], expected: true, lock },
    ],
  });
});

describe('L6 no work in progress hides a fault', () => {
  const growing = (input: Situation): Situation => {
    const want = desired({ namespace: 'shop', generation: 2 }, 5);
    const before = situation();
    return { ...input, desired: want, state: advance(before.state, want, before.observed, 0) };
  };
  const restoring =
    (exclusive: boolean) =>
    (input: Situation): Situation => {
      const active = { uid: 'r', name: 'r', exclusive, stage: 'restoreData' } as ActiveRestore;
      return { ...input, state: { ...input.state, restore: { active } } };
    };
  const adopting = (input: Situation): Situation => ({
    ...input,
    state: {
      ...input.state,
      adoption: { stage: 'Moving', original: [], users: 'created', sent: [] },
      replicaSets: input.state.replicaSets.map((set) => ({ ...set, stage: 'bootstrap' })),
      members: input.state.members.map((member) => ({ ...member, stage: 'healthy' })),
    },
  });
  const stateOf = (input: Situation): string => clusterHealth({ ...input, now: 0 }).health.state;

  test.each([
    ['a scale-up', growing],
    ['a restore of collections', restoring(false)],
    ['a restore', restoring(true)],
    ['an adoption', adopting],
  ])('%s', (_, during) => {
    expect(stateOf(during(situation({ 2: HOST_DOWN })))).toBe('Degraded');
    expect(stateOf(during(situation({ 0: HOST_DOWN, 1: HOST_DOWN })))).toBe('Down');
  });

  test('the phase is Degraded while new members wait for a host', () => {
    const input = growing(situation({ 0: EXITED, 1: EXITED }));
    expect(input.state.members.some(({ stage }) => stage === 'planned')).toBe(true);
    expect(statusOf(input)).toMatchObject({ phase: 'Degraded', health: { state: 'Down' } });
    expect(stateOf(growing(situation()))).toBe('Healthy');
  });

  test('voters whose runtime is being recreated are missed', () => {
    const recreated = {
      ...HOST_DOWN,
      persisted: { stage: 'planned', serviceId: null, activated: null },
    } as const;
    expect(stateOf(situation({ 1: recreated }))).toBe('Degraded');
    expect(stateOf(situation({ 1: recreated, 2: recreated }))).toBe('Down');
  });

  test('a member that has left the replica set for a resync is not missed', () => {
    const resync = { id: 'r', phase: 'leaving', discardData: false, newVolume: true } as const;
    const leaving = {
      ...HOST_DOWN,
      votes: 0,
      persisted: { stage: 'healthy', excluded: true, resync },
    } as const;
    expect(stateOf(situation({ 2: leaving }))).toBe('Healthy');
  });

  test('the message during a restore names a fault', () => {
    expect(clusterHealth({ ...restoring(true)(situation({ 2: HOST_DOWN })), now: 0 }).summary).toBe(
      'service is interrupted: orders-2 is unreachable; restore r is replacing the data',
    );
  });

  test('a restore explains the members that it has stopped', () => {
    const stopped = { process: { kind: 'absent' } } as const;
    expect(stateOf(restoring(true)(situation({ 0: stopped, 1: stopped, 2: stopped })))).toBe('Interrupted');
  });
});

test('the start and end of an outage are events, also while the phase stays Degraded', () => {
  const degraded = statusOf(situation({ 2: EXITED }));
  const down = statusOf(situation({ 1: EXITED, 2: EXITED }));
  const reasons = (...statuses: Parameters<typeof eventsFor>) =>
    eventsFor(...statuses).map((e) => `${e.type} ${e.reason}`);
  expect(reasons(degraded, down, 0)).toContain('Warning NotWritable');
  expect(reasons(down, degraded, 0)).toContain('Normal Writable');
});
