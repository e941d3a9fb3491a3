/** The order in which the members of a sharded cluster change, when some of them are down. */

import { expect, test } from 'vitest';
import { sharded } from '../../../../../test/support/plan/fixtures.ts';
import { ended, made, newer, OLDER, STOP, silent } from '../../../../../test/support/plan/sharded.ts';
import { withMember } from '../../core/state.ts';
import type { Desired, DesiredComponent, Observed, State } from '../../core/types.ts';
import { plan } from '../../plan.ts';
import { preview } from '../../preview/preview.ts';
import { guard } from '../../steps.ts';
import { advance } from '../../updateState.ts';

test('S1 L3 refusing to restart an only member or router names the count to raise', () => {
  const cases = [
    [{ routers: 1 }, 'events-mongos-0 is the only router', 'spec.mongosCount'],
    [{ config: 1 }, 'events-cfg-0 is the only member', 'spec.configServerCount'],
    [{ shard: 1 }, 'events-s0-0 is the only member', 'spec.mongodsPerShardCount'],
  ] as const;
  for (const [counts, who, field] of cases) {
    const { state, observed: seen } = made(sharded(OLDER, counts));
    const { refusals } = preview(seen, sharded(newer, counts), state, 1_000_000);
    expect(refusals.map((r) => `${r.by}: ${r.detail}; ${r.fix}`)).toContain(
      `WouldInterrupt: ${who}, so restarting it causes downtime; set spec.maintenance.interruption: Allowed, or raise ${field}`,
    );
  }
});

test('A9.2 A8.3 without a working router, a down router gets its change before the other members', () => {
  const before = sharded(OLDER);
  const { state, observed: seen } = made(before);
  const silent = ended(seen, state, 'router');
  const want = sharded({ ...newer, tlsMode: before.tlsMode === 'requireTLS' ? 'preferTLS' : 'requireTLS' });
  const record = advance(state, want, silent, 1_000);
  expect(plan(silent, want, record, 1_000).act?.steps).toMatchObject([
    { kind: 'reload', member: 'events-mongos-0' },
  ]);
});

test('A9.2 S1 a down member gets a possible fix before running members of any group, on its current binary', () => {
  const before = sharded(OLDER);
  const { state, observed: seen } = made(before);
  const down = ended(seen, state, 'shardServer');
  const want = sharded({ ...newer, tlsMode: 'preferTLS' });
  const first = plan(down, want, advance(state, want, down, 1_000), 1_000).act?.steps;
  expect(first).toMatchObject([{ kind: 'reload', member: 'events-s0-0' }]);
});

/** The process runs but has not opened its port. */
test('A9.2 STK-07 a running but unresponsive router gets its change first', () => {
  const routers = 3;
  const before = sharded(OLDER, { routers });
  const { state, observed: seen } = made(before);
  const stuck = silent(seen, 'events-mongos-0');
  const next = (want: Desired) => plan(stuck, want, advance(state, want, stuck, 1_000), 1_000).act?.steps;
  // Only routers are outdated. In index order, the highest would wait for the unresponsive one.
  const { sharded: parts } = before;
  const router = {
    ...(parts?.router as DesiredComponent),
    mongodConfig: { net: { maxIncomingConnections: 90 } },
  };
  const settings = { ...before, generation: 2, sharded: { ...(parts as NonNullable<typeof parts>), router } };
  expect(next(settings)).toMatchObject([{ kind: 'reload', member: 'events-mongos-0' }]);
  // So would it for a router that has been starting for minutes.
  const process = { kind: 'starting', pid: 1, since: -120_000 } as const;
  const starting = {
    ...stuck,
    members: stuck.members.map((m) =>
      m.name === 'events-mongos-0' && m.facts ? { ...m, facts: { ...m.facts, process } } : m,
    ),
  };
  expect(plan(starting, settings, advance(state, settings, starting, 1_000), 1_000).act?.steps).toMatchObject(
    [{ kind: 'reload', member: 'events-mongos-0' }],
  );
  // All members are outdated. Without this router, the config servers would go first.
  const all = sharded({ ...OLDER, generation: 2, tlsMode: 'preferTLS' }, { routers });
  expect(next(all)).toMatchObject([{ kind: 'reload', member: 'events-mongos-0' }]);
});

test('A9.2 S1 the only router is not restarted while it may be about to open its port', () => {
  const { state, observed: seen } = made(sharded(OLDER, { routers: 1 }));
  const stuck = silent(seen, 'events-mongos-0');
  const want = sharded({ ...OLDER, generation: 2, tlsMode: 'preferTLS' }, { routers: 1 });
  const steps = plan(stuck, want, advance(state, want, stuck, 1_000), 1_000).act?.steps ?? [];
  expect(steps.filter((step) => 'member' in step && step.member === 'events-mongos-0')).toEqual([]);
});

test('A8.2 shards do not get a binary before a config server that is being replaced has gone', () => {
  const { state, observed: seen } = made(sharded(OLDER));
  const want = sharded(newer);
  const settings = { votes: 1, priority: 1, hidden: false, secondaryDelaySecs: 0, tags: {} } as const;
  const old = state.members.find((m) => m.role === 'configServer');
  const substitute = {
    ...(old as NonNullable<typeof old>),
    name: 'events-cfg-3',
    index: 3,
    stage: 'imported' as const,
    activated: null,
    deployedVersion: null,
    replacement: { of: old?.name ?? '', settings, host: null, avoidHosts: [], because: 'Moving' as const },
  };
  const others = state.members.map((m) =>
    m.role === 'configServer' && m.name !== old?.name ? { ...m, deployedVersion: '8.0.32-14' } : m,
  );
  const rests: State = {
    ...state,
    members: [...others, substitute],
    pending: [
      {
        action: 'deploy',
        member: 'events-cfg-3',
        stepId: 's1',
        operationId: null,
        startedAt: 0,
        version: '8.0.32-14',
      },
    ],
    balancer: { wasEnabled: true, confirmed: true, at: 1_000 },
  };
  const decided = plan(seen, want, rests, 1_000);
  expect(decided.act).toBeNull();
  expect(decided.waits.map((w) => w.detail).join()).toContain('after events-cfg-0 is replaced');
});

test('A5.3 S14 a step through a router is refused once that router loses the config servers', () => {
  const want = sharded();
  const { state, observed: seen } = made(want);
  const silent = ended(seen, state, 'router');
  const set = state.replicaSets.find((r) => r.role === 'shardServer')?.name ?? '';
  const via = 'events-mongos-0';
  for (const step of [{ kind: 'addShard', replicaSet: set, via, shard: `${set}/db1:27018` } as const, STOP]) {
    expect(guard(step, seen, want, state, 1_000)).toBeNull();
    expect(guard(step, silent, want, state, 1_000)?.reason).toBe('RouterNotReady');
    // A healthy replica set member cannot act as a router.
    expect(guard({ ...step, via: 'events-s0-0' }, seen, want, state, 1_000)?.reason).toBe('RouterNotReady');
  }
});

test('A6.4 S4 a set does not shrink while a reverted suspension has left members without runtimes', () => {
  const { state, observed: seen } = made(sharded());
  const fewer = sharded({ generation: 3 });
  const shards = fewer.sharded;
  if (shards === null) throw new Error('not sharded');
  const want = {
    ...fewer,
    sharded: { ...shards, shard: { ...shards.shard, members: shards.shard.members.slice(0, 1) } },
  };
  const leaving = (record: State): number => record.members.filter((m) => m.stage === 'removing').length;
  expect(leaving(advance(state, want, seen, 1_000))).toBe(4);
  const half = withMember(state, 'events-s0-1', { stage: 'planned', serviceId: null, activated: null });
  const record = advance(half, want, seen, 1_000);
  expect(record.members.filter((m) => m.replicaSet === 'events-s0' && m.stage === 'removing')).toEqual([]);
});

test('A8.2 a shard’s member that is coming back does not get a new binary before the config servers have it', () => {
  const { state, observed: seen } = made(sharded(OLDER));
  const want = sharded(newer);
  const busy: State = {
    ...withMember(state, 'events-s0-1', { stage: 'reloading' }),
    balancer: { wasEnabled: true, confirmed: true, at: 1_000 },
  };
  const process = { kind: 'starting', pid: 1, since: 0 } as const;
  const starting: Observed = {
    ...seen,
    members: seen.members.map((m) =>
      m.facts !== null && m.name === 'events-s0-1'
        ? { ...m, facts: { ...m.facts, process, database: null } }
        : m,
    ),
  };
  const decided = plan(starting, want, busy, 1_000);
  expect(decided.act).toBeNull();
  expect(decided.waits.map((w) => w.on)).toContain('DisruptionInProgress');
});
