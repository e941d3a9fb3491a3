import { describe, expect, test } from 'vitest';
import { desired, ref, requested, running, seen } from '../../../../../test/support/plan/fixtures.ts';
import type { MemberStateName } from '../../../../protocol/facts.ts';
import { views } from '../../core/interpret.ts';
import { withFailure, withMember } from '../../core/state.ts';
import type { Desired, Observed, State } from '../../core/types.ts';
import { withoutRuntime } from '../../lifecycle/provisioning/runtimes.ts';
import { operationRefusal, operationWait } from '../../operations.ts';
import { replaceRemedy } from '../../status/advice/damagedFiles.ts';
import { memberRecovery } from '../../status/advice/recovery.ts';
import { advance } from '../../updateState.ts';
import { releasedPod } from './replaceVolume.ts';

const processes = ['db1', 'db2', 'db3'].map((hostname) => ({ hostname, port: 27017 }));
const want = desired({
  platform: 'kubernetes',
  kubernetes: {
    project: 'p',
    groups: [{ replicaSet: 'orders', processes }],
    persistent: true,
    retained: false,
  },
});
const request = requested({ ...ref, type: 'Replace', member: 'orders-2' });
const DEAD = ['PRIMARY', 'SECONDARY', null] as const;

/** `removed`: the running members report a configuration without orders-2. */
function observe(state: State, states: readonly (MemberStateName | null)[], removed = false): Observed {
  const [first] = views(state, seen(state, want, DEAD));
  const config = first!.database!.config!;
  const change = removed
    ? { config: { ...config, version: config.version + 1, members: config.members.slice(0, 2) } }
    : {};
  return { ...seen(state, want, states, change), requests: [request] };
}
const inputOf = (state: State, observed: Observed, spec: Desired = want) => ({
  state,
  observed,
  desired: spec,
  now: 0,
  all: views(state, observed),
});
const before = running(want);
const begun = advance(before, want, observe(before, DEAD), 0);
const MISSED = { directory: 0, term: 0, mayDiverge: true } as const;
const ROLLBACK = {
  kind: 'rollback',
  clusterUid: before.uid,
  member: 'orders-2',
  host: before.members[2]!.host!,
  path: '/data/preserved/r',
  at: 0,
} as const;

test('a pod is released only while a healthy majority reports that its member has left', () => {
  const released = (observed: Observed, spec = want) =>
    releasedPod(inputOf(begun, observed, spec), begun.operation!);
  expect(released(observe(begun, DEAD, true))).toBe('orders-2');
  expect(released(observe(begun, DEAD))).toBeUndefined();
  expect(released(observe(begun, ['PRIMARY', null, null], true))).toBeUndefined();
  expect(released(observe(begun, DEAD, true), { ...want, paused: true })).toBeUndefined();
});

test('a member that the majority needs is not replaced, and an unknown one is refused', () => {
  const input = inputOf(before, observe(before, ['PRIMARY', null, 'SECONDARY']));
  expect(operationWait(input, request)).toContain('would lose its majority');
  expect(operationRefusal(input, requested({ ...ref, type: 'Replace', member: 'orders-7' }))).toContain(
    'does not exist',
  );
});

test('the pod that returns with an empty volume is not released again, and makes way for a new member', () => {
  const empty = withFailure(withoutRuntime(begun, 'orders-2'), 'import', 'orders-2', 'VolumeNotFound', '', 0);
  const observed = observe(empty, DEAD, true);
  expect(releasedPod(inputOf(empty, observed), empty.operation!)).toBeUndefined();
  const next = advance(empty, want, observed, 0);
  expect(next.members[2]).toMatchObject({ name: 'orders-2', stage: 'removing' });
  expect(next.operation?.uid).toBe(request.uid);
});

test('a cancelled replacement lets the member join again with its data', () => {
  const observed = { ...observe(begun, DEAD, true), requests: [{ ...request, cancelRequested: true }] };
  const next = advance(begun, want, observed, 0);
  expect(next.members[2]).toMatchObject({ stage: 'healthy', volumeId: before.members[2]?.volumeId });
  expect(next.members[2]?.resync).toBeUndefined();
});

describe.each<[string, (state: State) => State, Partial<Observed>]>([
  ['missed an election', (state) => withMember(state, 'orders-2', { oplogEnd: MISSED }), {}],
  ['has /data/preserved/r', (state) => state, { preserved: [ROLLBACK] }],
])('a member that %s', (cause, mark, files) => {
  const discarding = requested({ ...ref, type: 'Replace', member: 'orders-2', discardData: true });
  const seenWith = (state: State, removed = false): Observed => ({
    ...observe(state, DEAD, removed),
    ...files,
  });

  test('is not replaced without discardData, which the remedy has', () => {
    const input = inputOf(mark(before), seenWith(before));
    expect(operationRefusal(input, request)).toContain(cause);
    expect(replaceRemedy(input, input.state.members[2]!)).toMatchObject({
      discardData: true,
      losesData: true,
    });
    const state = advance(input.state, want, { ...input.observed, requests: [discarding] }, 0);
    expect(releasedPod(inputOf(state, seenWith(state, true)), state.operation!)).toBe('orders-2');
  });

  test('keeps its claim and joins again, if that happens during its replacement', () => {
    const [state, observed] = [mark(begun), seenWith(begun, true)];
    expect(releasedPod(inputOf(state, observed), state.operation!)).toBeUndefined();
    const next = advance(state, want, observed, 0);
    expect(next.ended).toMatchObject([{ state: 'Failed', message: expect.stringContaining(cause) }]);
    expect(next.members[2]).toMatchObject({ stage: 'healthy', volumeId: before.members[2]?.volumeId });
    expect(next.members[2]?.resync).toBeUndefined();
  });
});

test('a replacement is advised for a resync whose pod is gone, and takes over from it', () => {
  const resync = requested({ ...ref, type: 'Resync', member: 'orders-2' });
  const first = { ...resync, uid: 'resync' };
  const stuck = advance(before, want, { ...observe(before, DEAD), requests: [first] }, 0);
  expect(memberRecovery(inputOf(stuck, observe(stuck, DEAD, true)), 'orders-2')).toMatchObject([
    { action: 'ReplaceMember' },
  ]);
  const next = advance(stuck, want, { ...observe(stuck, DEAD, true), requests: [first, request] }, 0);
  expect(next.ended).toMatchObject([{ uid: 'resync', state: 'Cancelled' }]);
  expect(next.members[2]?.resync).toMatchObject({ id: request.uid, newVolume: true });
});
