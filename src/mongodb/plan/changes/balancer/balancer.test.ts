/** The balancer under stale observations, lost responses and concurrent changes by users. */

import { expect, test } from 'vitest';
import { sharded } from '../../../../../test/support/plan/fixtures.ts';
import { ended, made, newer, OLDER, STOP } from '../../../../../test/support/plan/sharded.ts';
import type { RouterFacts } from '../../../../protocol/facts.ts';
import type { StepOutcome } from '../../core/decisions.ts';
import type { OperationRequest } from '../../core/operations/types.ts';
import type { Observed, State } from '../../core/types.ts';
import { plan } from '../../plan.ts';
import { status } from '../../status/status.ts';
import { applyOutcome, disruptionsOf, startStep } from '../../steps.ts';
import { advance } from '../../updateState.ts';

const answered = (balancerWas: boolean): StepOutcome => ({ kind: 'done', result: { balancerWas } });

test("S14 the balancer's mode at the stop is remembered, not an earlier report", () => {
  const { state } = made(sharded());
  const sent = startStep(state, STOP, 's1', 1_000);
  expect(applyOutcome(sent, STOP, 's1', answered(false), 1_000).balancer).toMatchObject({
    wasEnabled: false,
  });
  expect(applyOutcome(sent, STOP, 's1', { kind: 'done', result: {} }, 1_000).balancer).toMatchObject({
    wasEnabled: true,
  });
});

test('S14 after a lost response to the stop, the first remembered mode is kept', () => {
  const { state } = made(sharded());
  const lost = applyOutcome(
    startStep(state, STOP, 's1', 1_000),
    STOP,
    's1',
    { kind: 'unknown', message: '' },
    1_000,
  );
  const again = startStep(lost, STOP, 's2', 2_000);
  expect(applyOutcome(again, STOP, 's2', answered(false), 2_000).balancer).toMatchObject({
    wasEnabled: true,
    confirmed: true,
  });
});

test('S14 a balancer that a user started before a repeated stop is started again afterwards', () => {
  const { state } = made(sharded());
  const step = { ...STOP, wasEnabled: false } as const;
  const lost = { kind: 'unknown', message: '' } as const;
  const first = applyOutcome(startStep(state, step, 's1', 1_000), step, 's1', lost, 1_000);
  const again = startStep(first, step, 's2', 2_000);
  const result = { balancerWas: true, autoMergeWas: false };
  expect(applyOutcome(again, step, 's2', { kind: 'done', result }, 2_000).balancer).toMatchObject({
    wasEnabled: true,
    autoMerge: false,
  });
});

test('A8.3 S14 after an unanswered start, the balancer is stopped again before any disruption', () => {
  const { state: made0, observed: seen } = made(sharded(OLDER));
  const rested = applyOutcome(startStep(made0, STOP, 's1', 1_000), STOP, 's1', answered(true), 1_000);
  const start = { kind: 'startBalancer', via: 'events-mongos-0', enable: true } as const;
  const sent = startStep(rested, start, 's2', 2_000);
  const lost = applyOutcome(sent, start, 's2', { kind: 'unknown', message: '' }, 2_000);
  const want = sharded(newer);
  const off = routersTell(seen, { balancer: 'off' });
  const decided = plan(off, want, advance(lost, want, off, 3_000), 3_000);
  const [step] = decided.act?.steps ?? [];
  expect(step).toMatchObject({ kind: 'stopBalancer', wasEnabled: true });
  // That start may have set the previous mode.
  const again = startStep({ ...lost, balancer: { ...lost.balancer!, autoMerge: false } }, STOP, 's3', 4_000);
  const result = { balancerWas: true, autoMergeWas: true };
  const told = applyOutcome(again, STOP, 's3', { kind: 'done', result }, 4_000).balancer;
  expect(told).toMatchObject({ wasEnabled: true, autoMerge: false, confirmed: true });
  expect(told?.waking).toBeUndefined();
});

test('A8.3 S14 an AutoMerger that a user disabled stays disabled when the balancer starts again', () => {
  const before = sharded(OLDER);
  const { state, observed: seen } = made(before);
  const want = sharded(newer);
  const told = routersTell(seen, { balancer: 'full', autoMerge: false });
  const [step] = plan(told, want, advance(state, want, told, 1_000), 1_000).act?.steps ?? [];
  expect(step).toMatchObject({ kind: 'stopBalancer', wasEnabled: true, autoMerge: false });
  if (step === undefined) return;
  const sent = startStep(state, step, 's1', 1_000);
  expect(sent.balancer).toMatchObject({ autoMerge: false, confirmed: false });
  // The server stops it with the balancer, so a repeated request does not show its earlier state.
  const again = startStep(sent, step, 's2', 2_000);
  const result = { balancerWas: false, autoMergeWas: true };
  const rests = applyOutcome(again, step, 's2', { kind: 'done', result }, 2_000);
  const over = routersTell(seen, { balancer: 'off', autoMerge: false });
  const [wake] = plan(over, before, rests, 60_000).act?.steps ?? [];
  expect(wake).toMatchObject({ kind: 'startBalancer', enable: true, autoMerge: false });
  if (wake === undefined) return;
  expect(applyOutcome(rests, wake, 's3', { kind: 'done', result: {} }, 60_000).balancerSet).toEqual({
    on: true,
    at: 60_000,
    autoMerge: false,
  });
});

test('A8.3 C3.2 the balancer stops only when the next member can be locked, and requests that lock', () => {
  const { state, observed: seen } = made(sharded(OLDER));
  const want = sharded(newer);
  const record = advance(state, want, seen, 1_000);
  const [step] = plan(seen, want, record, 1_000).act?.steps ?? [];
  const next = { kind: 'upgrade', version: newer.version } as const;
  expect(step).toMatchObject({ kind: 'stopBalancer', before: next });
  if (step?.kind !== 'stopBalancer' || step.before === undefined) throw new Error('it rests first');
  const asked = disruptionsOf(step, record, seen, want);
  expect(asked).toHaveLength(1);
  expect(asked).toEqual(disruptionsOf(step.before, record, seen, want));
  // That member is changed once the balancer has stopped, so the lock is used.
  const rests = applyOutcome(startStep(record, step, 's1', 1_000), step, 's1', answered(true), 1_000);
  const still = routersTell(seen, { balancer: 'off' });
  expect(plan(still, want, advance(rests, want, still, 2_000), 2_000).act?.steps).toEqual([step.before]);
  // A stop for a disruption in progress requests no lock.
  expect(disruptionsOf(STOP, record, seen, want)).toEqual([]);
});

test('A7.4 S14 the status shows the previous mode while Belay keeps the balancer stopped', () => {
  const want = sharded();
  const { state, observed: seen } = made(want);
  const told = (record: State): unknown => {
    const looked = routersTell(seen, { balancer: 'off' });
    const next = plan(looked, want, record, 0);
    const is = status({
      observed: looked,
      desired: want,
      state: record,
      plan: next,
      now: 0,
      warnings: [],
      before: null,
    });
    return [is.balancer, is.balancerBefore];
  };
  expect(told(state)).toEqual(['off', undefined]);
  expect(told({ ...state, balancer: { wasEnabled: true, confirmed: true } })).toEqual(['off', 'on']);
  expect(told({ ...state, balancer: { wasEnabled: false, confirmed: true } })).toEqual(['off', 'off']);
});

test("S14 the AutoMerger's previous state is restored, and left alone if it is unknown", () => {
  const { state, observed: seen } = made(sharded());
  const over = routersTell(seen, { balancer: 'off', autoMerge: false });
  const wakes = (result: object, wasEnabled = true) => {
    const stopped = { ...STOP, wasEnabled };
    const sent = startStep(state, stopped, 's1', 1_000);
    const rests = applyOutcome(sent, stopped, 's1', { kind: 'done', result }, 1_000);
    return plan(over, sharded(), rests, 60_000).act?.steps;
  };
  const wake = { kind: 'startBalancer', via: 'events-mongos-0' };
  expect(wakes({ autoMergeWas: false })).toEqual([{ ...wake, enable: true, autoMerge: false }]);
  expect(wakes({ autoMergeWas: true })).toEqual([{ ...wake, enable: true }]);
  expect(wakes({})).toEqual([{ ...wake, enable: true }]);
  expect(wakes({ autoMergeWas: true }, false)).toEqual([{ ...wake, enable: false, autoMerge: true }]);
  expect(wakes({ autoMergeWas: false }, false)).toEqual([{ ...wake, enable: false }]);
});

test('S14 starting a stopped balancer also starts the AutoMerger, unless only that was off', () => {
  const { state, observed: seen } = made(sharded(OLDER));
  const want = sharded(newer);
  const woken = routersTell(seen, { balancer: 'full', autoMerge: true });
  const stops = (wasEnabled: boolean) => {
    const rest = { wasEnabled, confirmed: true, at: 0, autoMerge: false };
    const record = advance({ ...state, balancer: rest }, want, woken, 60_000);
    return plan(woken, want, record, 60_000).act?.steps[0];
  };
  expect(stops(true)).toMatchObject({ kind: 'stopBalancer', wasEnabled: true, autoMerge: false });
  expect(stops(false)).toMatchObject({ kind: 'stopBalancer', wasEnabled: true });
  expect(stops(false)).toEqual(expect.not.objectContaining({ autoMerge: expect.anything() }));
});

test('S14 stale reports of an earlier stop do not mark the AutoMerger as disabled', () => {
  const { state, observed: seen } = made(sharded(OLDER));
  const want = sharded(newer);
  const late = routersTell(seen, { balancer: 'off', autoMerge: false });
  const wake = { kind: 'startBalancer', via: 'events-mongos-0', enable: true } as const;
  const on = applyOutcome(state, wake, 's1', { kind: 'done', result: {} }, 50_000);
  expect(plan(late, want, advance(on, want, late, 60_000), 60_000).act?.steps).toMatchObject([
    { kind: 'stopBalancer', wasEnabled: true, autoMerge: true },
  ]);
});

const asked = (type: 'StartBalancer' | 'StopBalancer'): OperationRequest => ({
  uid: 'op-1',
  name: 'events-op',
  spec: { mongodbResourceRef: { name: 'events' }, type },
  createdAt: 0,
  cancelRequested: false,
});
const balancerTold = (seen: Observed, balancer: 'full' | 'off'): Observed => routersTell(seen, { balancer });
const routersTell = (seen: Observed, change: Partial<RouterFacts>): Observed => ({
  ...seen,
  members: seen.members.map((m) =>
    m.facts?.database?.kind === 'reachable' && m.facts.database.router !== undefined
      ? {
          ...m,
          facts: {
            ...m.facts,
            database: { ...m.facts.database, router: { ...m.facts.database.router, ...change } },
          },
        }
      : m,
  ),
});

test("A13.1 S14 a user's balancer operation runs even if a stale observation shows it as done", () => {
  const want = sharded();
  const { state, observed: seen } = made(want);
  const late = { ...balancerTold(seen, 'off'), requests: [asked('StopBalancer')] };
  const begun = advance(state, want, late, 1_000);
  const [step] = plan(late, want, begun, 1_000).act?.steps ?? [];
  expect(step).toMatchObject({ kind: 'switchBalancer', enabled: false });
  if (step === undefined) return;
  const told = applyOutcome(begun, step, 's1', { kind: 'done', result: {} }, 1_000);
  expect(advance(told, want, late, 1_000).ended).toMatchObject([{ uid: 'op-1', state: 'Succeeded' }]);
});

test("A13.1 S14 a user's balancer operation waits while Belay has stopped the balancer", () => {
  const want = sharded();
  const { state, observed: seen } = made(want);
  const rests: State = { ...state, balancer: { wasEnabled: true, confirmed: true } };
  const late = { ...balancerTold(seen, 'off'), requests: [asked('StopBalancer')] };
  const record = advance(rests, want, late, 1_000);
  expect(record.operation).toBeNull();
  expect(plan(late, want, record, 1_000).act?.steps).toMatchObject([{ kind: 'startBalancer', enable: true }]);
});

test('A8.3 C7.1 the balancer runs while a change waits for a maintenance window', () => {
  const { state, observed: seen } = made(sharded(OLDER));
  const windows = [
    { cron: '0 3 * * 0', timeZone: 'UTC', durationMillis: 3_600_000, text: 'sun 03:00 for 1h' },
  ];
  const want = sharded({ ...newer, windows });
  const monday = Date.UTC(2026, 10, 30, 12);
  const observation = { ...seen, at: monday };
  const record = advance(state, want, observation, monday);
  const decided = plan(observation, want, record, monday);
  expect([decided.act, decided.waits.map((w) => w.on)]).toEqual([null, ['MaintenanceWindow']]);
  const resting = { ...record, balancer: { wasEnabled: true, confirmed: true } };
  expect(plan(balancerTold(observation, 'off'), want, resting, monday).act?.steps).toMatchObject([
    { kind: 'startBalancer', enable: true },
  ]);
});

test("A8.3 the balancer runs while a change needs a user's permission", () => {
  const lone = {
    members: [{ votes: 1, priority: 1, hidden: false, secondaryDelaySecs: 0, tags: {} }],
  } as const;
  const small = sharded(OLDER);
  const shards = small.sharded;
  if (shards === null) throw new Error('not sharded');
  const parts = { config: { ...shards.config, ...lone }, shard: { ...shards.shard, ...lone } };
  const { state, observed: seen } = made({ ...small, sharded: { ...shards, ...parts } });
  const changed = sharded(newer).sharded;
  if (changed === null) throw new Error('not sharded');
  const want = {
    ...sharded(newer),
    sharded: { ...changed, config: { ...changed.config, ...lone }, shard: { ...changed.shard, ...lone } },
  };
  const record = advance(state, want, seen, 1_000);
  const decided = plan(seen, want, record, 1_000);
  expect([decided.act, decided.blocks.map((b) => b.by)]).toEqual([null, ['WouldInterrupt']]);
});

/** Marks the processes of this role as exited. */
test('A8.3 no member is disrupted until the balancer stop is answered, even without a working router', () => {
  const { state, observed: seen } = made(sharded(OLDER));
  const want = sharded(newer);
  const asking: State = { ...state, balancer: { wasEnabled: true, confirmed: false } };
  const silent = ended(seen, state, 'router');
  const record = advance(asking, want, silent, 1_000);
  const decided = plan(silent, want, record, 1_000);
  expect(decided.act).toBeNull();
  expect(decided.waits.map((w) => w.on)).toContain('WaitingForRouter');
});

test("A8.3 A13.1 no member is disrupted while a user's balancer operation waits for a router", () => {
  const { state, observed: seen } = made(sharded(OLDER));
  const want = sharded(newer);
  const silent = { ...ended(seen, state, 'router'), requests: [asked('StartBalancer')] };
  const record = advance(state, want, silent, 1_000);
  expect(record.operation?.work.kind).toBe('SwitchBalancer');
  const decided = plan(silent, want, record, 1_000);
  expect([decided.act, decided.waits.map((w) => w.detail)]).toEqual([
    null,
    ['waiting for a router to change the balancer state'],
  ]);
});

test('A8.3 L3 a stopped balancer that is still moving a chunk is waited for', () => {
  const { state, observed: seen } = made(sharded(OLDER));
  const want = sharded(newer);
  const moving: Observed = {
    ...seen,
    members: seen.members.map((m) => {
      const database = m.facts?.database;
      if (m.facts == null || database?.kind !== 'reachable' || database.router === undefined) return m;
      const router = { ...database.router, balancer: 'off' as const, balancing: true };
      return { ...m, facts: { ...m.facts, database: { ...database, router } } };
    }),
  };
  const resting = { ...advance(state, want, moving, 1_000), balancer: { wasEnabled: true, confirmed: true } };
  const decided = plan(moving, want, resting, 1_000);
  expect([decided.act, decided.waits.map((w) => w.on)]).toEqual([null, ['BalancerFinishing']]);
});

test("S14 a recent balancer step outranks the routers' stale reports", () => {
  const before = sharded(OLDER);
  const { state, observed: seen } = made(before);
  const want = sharded(newer);
  for (const on of [true, false]) {
    const late = balancerTold(seen, on ? 'off' : 'full');
    const record = advance({ ...state, balancerSet: { on, at: 50_000 } }, want, late, 60_000);
    expect(plan(late, want, record, 60_000).act?.steps).toMatchObject([
      { kind: 'stopBalancer', wasEnabled: on },
    ]);
    expect(plan(late, want, record, 90_000).act?.steps).toMatchObject([
      { kind: 'stopBalancer', wasEnabled: !on },
    ]);
  }
  const wake = { kind: 'startBalancer', via: 'events-mongos-0', enable: true } as const;
  expect(applyOutcome(state, wake, 's1', answered(false), 7_000).balancerSet).toEqual({
    on: true,
    at: 7_000,
    autoMerge: true,
  });
});

test('A8.3 S14 a balancer that a user started mid-rollout stops for the next member, then stays on', () => {
  const before = sharded(OLDER);
  const { state, observed: seen } = made(before);
  const want = sharded(newer);
  const found = applyOutcome(startStep(state, STOP, 's1', 0), STOP, 's1', answered(false), 0);
  const woken = balancerTold(seen, 'full');
  const soon = advance(found, want, woken, 5_000);
  expect(plan(woken, want, soon, 5_000).act?.steps).not.toMatchObject([{ kind: 'stopBalancer' }]);
  const [again] = plan(woken, want, advance(found, want, woken, 60_000), 60_000).act?.steps ?? [];
  expect(again).toMatchObject({ kind: 'stopBalancer', wasEnabled: true });
  if (again === undefined) return;
  const asleep = applyOutcome(startStep(found, again, 's2', 60_000), again, 's2', answered(true), 60_000);
  expect(asleep.balancer).toMatchObject({ wasEnabled: true, confirmed: true });
  const lost = startStep(startStep(found, again, 's2', 60_000), again, 's3', 70_000);
  expect(applyOutcome(lost, again, 's3', answered(false), 70_000).balancer).toMatchObject({
    wasEnabled: true,
  });
});

test('A8.3 a rollout that has stopped the balancer waits a minute for a router, and then continues', () => {
  const { state, observed: seen } = made(sharded(OLDER));
  const want = sharded(newer);
  const silent = ended(seen, state, 'router');
  const rests: State = { ...state, balancer: { wasEnabled: true, confirmed: true } };
  const waiting = advance(rests, want, silent, 1_000);
  expect(plan(silent, want, waiting, 60_000).act).toBeNull();
  expect(advance(waiting, want, seen, 2_000).balancer).toEqual(rests.balancer);
  const decided = plan(silent, want, advance(waiting, want, silent, 61_000), 61_000);
  expect(decided.act?.steps).toMatchObject([{ kind: 'upgrade' }]);
  expect(decided.waits.map((w) => w.on)).toContain('WaitingForRouter');
});

test('A8.3 S14 the balancer also stops before a step-down', () => {
  const want = sharded();
  const { state, observed: seen } = made(want);
  const leads = (m: Observed['members'][number]): boolean =>
    m.facts?.database?.kind === 'reachable' && m.facts.database.writablePrimary;
  const primary = seen.members.find((m) => m.name.startsWith('events-s0-') && leads(m))?.name ?? '';
  const request: OperationRequest = {
    uid: 'op-1',
    name: 'events-op',
    spec: { mongodbResourceRef: { name: 'events' }, type: 'Restart', members: [primary] },
    createdAt: 0,
    cancelRequested: false,
  };
  const observation = { ...balancerTold(seen, 'full'), requests: [request] };
  const record = advance(state, want, observation, 60_000);
  expect(plan(observation, want, record, 60_000).act?.steps).toMatchObject([
    { kind: 'stopBalancer', wasEnabled: true, before: { kind: 'stepDown', member: primary } },
  ]);
});

test('A8.3 S14 the balancer stays stopped until a pending upgrade ends, even if the spec has changed', () => {
  const want = sharded(OLDER);
  const { state, observed: seen } = made(want);
  const upgrade = {
    action: 'upgrade',
    member: 'events-s0-2',
    stepId: 's1',
    operationId: 's1',
    startedAt: 0,
    version: newer.version,
  } as const;
  const still = balancerTold(seen, 'off');
  const rests: State = { ...state, balancer: { wasEnabled: true, confirmed: true } };
  const woken = (record: State) => plan(still, want, advance(record, want, still, 1_000), 1_000).act?.steps;
  expect(woken(rests)).toMatchObject([{ kind: 'startBalancer' }]);
  expect(woken({ ...rests, pending: [upgrade] })).toBeUndefined();
});

test('A8.3 S14 UPG-06 if the time of the stop is unknown, a running balancer was started by a user', () => {
  const { state, observed: seen } = made(sharded(OLDER));
  const want = sharded(newer);
  const woken = balancerTold(seen, 'full');
  const record = advance({ ...state, balancer: { wasEnabled: false, confirmed: true } }, want, woken, 1_000);
  expect(plan(woken, want, record, 1_000).act?.steps).toMatchObject([
    { kind: 'stopBalancer', wasEnabled: true },
  ]);
});

test('S14 a balancer step does not stay recent indefinitely after the clock is set back', () => {
  const { state, observed: seen } = made(sharded(OLDER));
  const want = sharded(newer);
  const runs = balancerTold(seen, 'full');
  const record = advance({ ...state, balancerSet: { on: false, at: 900_000 } }, want, runs, 60_000);
  expect(plan(runs, want, record, 60_000).act?.steps).toMatchObject([
    { kind: 'stopBalancer', wasEnabled: true },
  ]);
});
