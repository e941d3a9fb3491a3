import { expect, test } from 'vitest';
import { desired, running, seen } from '../../../../../test/support/plan/fixtures.ts';
import { availabilityObstacle } from '../../changes/rollout/availability.ts';
import { failedPeer } from '../../lifecycle/pods/disruptions.ts';
import { driftWarnings } from '../../status/liveConfig.ts';
import { freshHealth } from '../freshHealth.ts';
import { isHealthy, type MemberView, quorumOf, replicaSetOf, views } from '../interpret.ts';
import { memberHost } from '../topology.ts';
import { checkAvailability } from './check.ts';
import { observedReplicaSet } from './observed.ts';
import { electableSecondary } from './peers.ts';

type Database = NonNullable<MemberView['database']>;

const want = desired();
const state = running(want);
const observed = seen(state, want, ['PRIMARY', 'SECONDARY', 'SECONDARY']);
const hosts = state.members.map((member) => memberHost(member)!);

const reporting = (change: (database: Database, i: number) => Partial<Database>): readonly MemberView[] =>
  views(state, observed).map((view, i) => ({
    ...view,
    database: { ...view.database!, ...change(view.database!, i) },
  }));

const restartOfLast = (all: readonly MemberView[], interruption = false) =>
  availabilityObstacle({ all, state, observed, desired: { ...want, interruption }, now: 0 }, all[2]!, all);

const withExtraVoter = (healthy: boolean, lagMillis = 0) =>
  reporting(({ config, peers }) => ({
    config: { ...config!, members: [...config!.members, { _id: 9, host: 'old:1', votes: 1, priority: 1 }] },
    peers: [
      ...peers,
      { id: 9, host: 'old:1', healthy, state: healthy ? 'SECONDARY' : 'DOWN', lagMillis, message: null },
    ],
  }));

test('C2.5 an unmanaged voter counts for restarts and evictions, by its heartbeats', () => {
  expect(quorumOf(withExtraVoter(true))).toEqual({ voters: 4, healthyVoters: 4, needed: 3 });
  expect(restartOfLast(withExtraVoter(true))).toBeNull();
  for (const all of [withExtraVoter(false), withExtraVoter(true, 60_000)]) {
    expect(restartOfLast(all)).toMatchObject({ kind: 'wait', detail: expect.stringContaining('old:1') });
    expect(failedPeer(all[2]!, all)?.message).toBe('old:1 is unavailable');
    expect(driftWarnings(state, all)).toMatchObject([
      { code: 'UnmanagedMember', message: expect.stringContaining('unavailable voting member old:1') },
    ]);
  }
});

test('C2.5 a default write concern that needs every member blocks restarts unless interruption is allowed', () => {
  const all = reporting(() => ({ replication: { defaultWriteConcern: 3 } }));
  expect(restartOfLast(all)).toMatchObject({ kind: 'blocked', by: 'WouldInterrupt' });
  expect(restartOfLast(all, true)).toBeNull();
});

test('a shard has the default write concern of the config servers, which themselves use majority', () => {
  const configs = reporting(() => ({ replication: { defaultWriteConcern: 3 } })).map(
    (v): MemberView => ({ ...v, member: { ...v.member, role: 'configServer', replicaSet: 'config' } }),
  );
  const shards = reporting(() => ({})).map(
    (v): MemberView => ({ ...v, member: { ...v.member, role: 'shardServer' } }),
  );
  const all = [...configs, ...shards];
  expect([shards, configs].map(([view]) => replicaSetOf(view!, all).writeConcern)).toEqual([3, 'majority']);
});

test('a member under fsyncLock delays restarts and evictions, and stalls the members that sync from it', () => {
  const all = reporting((_, i) => ({
    replication: [{}, { fsyncLocked: true }, { syncSource: hosts[1]! }][i]!,
  }));
  expect(restartOfLast(all)).toMatchObject({ detail: expect.stringContaining('orders-1 (under fsyncLock)') });
  expect(failedPeer(all[2]!, all)?.reason).toBe('WouldLoseMajority');
  expect(checkAvailability(replicaSetOf(all[0]!, all)).problem).toBe('WriteConcernUnsatisfiable');
});

test('a frozen secondary is not chosen for a step-down', () => {
  const all = reporting((_, i) => ({ replication: { frozen: i === 1 } }));
  expect(electableSecondary(all[0]!, all)?.member.name).toBe('orders-2');
});

test('a secondary that cannot connect to any peer is the unhealthy one', () => {
  const unreachable = (down: readonly string[]) => {
    const all = reporting(({ peers }, i) => ({
      peers: peers.map((p) =>
        i === 2 && down.includes(p.host) ? { ...p, healthy: false, state: 'DOWN' } : p,
      ),
    }));
    return all.filter((view) => !isHealthy(view, all)).map((view) => view.member.name);
  };
  expect(unreachable(hosts.slice(0, 2))).toEqual(['orders-2']);
  expect(unreachable(hosts.slice(0, 1))).toEqual(['orders-0']);
});

test('the report of one secondary describes a replica set without managed members', () => {
  const { database } = views(state, observed)[1]!;
  const report = { name: hosts[1]!, host: hosts[1]!, healthy: true, primary: false, database };
  const set = observedReplicaSet([report], 'majority', 10_000);
  expect(checkAvailability(set, hosts.slice(0, 1)).problem).toBeNull();
  expect(checkAvailability(set, hosts.slice(0, 2)).problem).toBe('WouldLoseMajority');
});

test('only a member without a process is known to be stopped', () => {
  const processes = [{ kind: 'absent' }, { kind: 'starting', pid: 1, since: 0 }] as const;
  const facts = processes.map((process) => ({ ...observed.members[0]!.facts!, process, database: null }));
  const health = freshHealth([{ name: 'a' }, { name: 'b' }, { name: 'c' }], [...facts, null]);
  expect(['a', 'b', 'c'].filter((name) => health.get(name)?.stopped)).toEqual(['a']);
});
