/** Each refusal of a sharded cluster's snapshot, and the way forward that it names. */
import { expect, test } from 'vitest';
import { admitted } from '../../../../../test/support/effects/rig.ts';
import { facts, observed, running, sharded } from '../../../../../test/support/plan/fixtures.ts';
import { GIB } from '../../../../base/units.ts';
import type { MongoDBSpec } from '../../../../model/index.ts';
import { backupPolicyProblems } from '../../../../model/kinds/backupRules.ts';
import type { MemberFacts } from '../../../../protocol/facts.ts';
import { views } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { initialState } from '../../core/state.ts';
import type { Desired, State } from '../../core/types.ts';
import { desiredFrom } from '../../spec/desired.ts';
import { snapshotRefusal } from '../backup/snapshots/snapshots.ts';
import { acceptRestore } from './accept.ts';
import { restoreProblems } from './checks.ts';
import { specForBackup } from './cloneSpec.ts';
import { withRestore } from './state.ts';
import type { RestoreRequest, RestoreSource } from './types.ts';

const SETS = [
  { name: 'events-cfg', role: 'configServer' },
  { name: 'events-s0', role: 'shardServer', shardIndex: 0 },
  { name: 'events-s1', role: 'shardServer', shardIndex: 1 },
] as const;
const LOGICAL: RestoreSource = {
  namespace: 'default',
  name: 'nightly',
  pbmName: 'n',
  physical: false,
  storage: 's3',
  prefix: 'p',
  database: 'events',
  replicaSets: SETS.map(({ name }, i) => ({ name, shardIndex: i === 0 ? null : i - 1 })),
  version: '8.0.23',
  fcv: '8.0',
  restoreTo: 10_000,
  restorableUntil: 20_000,
};
const SNAPSHOT: RestoreSource = { ...LOGICAL, snapshot: { id: 'abc', filesBytes: 10 * GIB } };
const CLUSTER = sharded({ version: '8.0.23' });
const disk = (freeBytes: number): Partial<MemberFacts> => ({
  volume: { id: 'v', totalBytes: 100 * GIB, freeBytes, usedBytes: 50 * GIB },
});

function inputOf(
  desired: Desired,
  change: Partial<MemberFacts> = {},
  state: State = running(desired),
): PlannerInput {
  const members = state.members.map((member) => ({
    name: member.name,
    connected: true,
    observedAt: 0,
    facts: {
      ...facts(member),
      ...disk(50 * GIB),
      ...change,
    },
  }));
  const reports = observed({ members });
  return { desired, state, observed: reports, now: 0, all: views(state, reports) };
}

/** Null if the restore is accepted. */
function refusal(input: PlannerInput, request: Partial<RestoreRequest> = {}): string | null {
  const result = acceptRestore(input, {
    uid: 'r',
    name: 'r',
    source: SNAPSHOT,
    time: null,
    namespaces: [],
    ...request,
  });
  return result.ok ? null : result.error.map(({ message }) => message).join('\n');
}

test.each([
  ['6.0.16', false],
  ['7.0.34', true],
  ['8.0.32-14', true],
  ['8.2.1', false],
  ['8.3', true],
  ['9.0.0', false],
])('MongoDB %s has snapshots: %s, and always logical backups', (version, allowed) => {
  const text = `snapshots of a sharded cluster need MongoDB 7.0, 8.0 or 8.3, and this one has ${version}; use type logical`;
  const scheduled = (type: string): readonly string[] =>
    backupPolicyProblems({ type: 'ShardedCluster', version, backup: { schedules: [{ type }] } }).map(
      ({ message }) => message,
    );
  expect(scheduled('snapshot')).toEqual(allowed ? [] : [text]);
  expect(scheduled('logical')).toEqual([]);
  expect(snapshotRefusal(inputOf(sharded({ version })), 'main')?.message).toBe(allowed ? undefined : text);
});

test('no snapshot is taken until an upgrade from another series has finished', () => {
  const desired = sharded({ version: '7.0.34' });
  const during = (version: string, fcv: string): string | undefined => {
    const state = running(sharded({ version }));
    const replicaSets = state.replicaSets.map((set) => ({ ...set, fcv }));
    return snapshotRefusal(inputOf(desired, {}, { ...state, replicaSets }), 'main')?.message;
  };
  expect(during('6.0.16', '6.0')).toContain('has 6.0.16; use type logical');
  expect(during('7.0.34', '6.0')).toMatch(/feature compatibility version .* has 6.0; raise it/);
  expect(during('7.0.34', '7.0')).toBeUndefined();
});

test.each([
  ['another series', sharded({ version: '8.2.1' }), 'clone it into a database with version "8.0"'],
  ['an older series', sharded({ version: '7.0.34' }), 'clone it into a database with version "8.0"'],
  [
    'more shards',
    sharded({ version: '8.0.23' }, { shards: 3 }),
    'clone it into a database with shardCount 2',
  ],
  [
    'fewer shards',
    sharded({ version: '8.0.23' }, { shards: 1 }),
    'clone it into a database with shardCount 2',
  ],
])('a database with %s cannot restore it, and the clone of that database can', (_, desired, remedy) => {
  expect(refusal(inputOf(desired))).toContain(remedy);
  const source = { uid: 'u', name: 'events', type: 'ShardedCluster', replicaSets: SETS } as const;
  const backup = { type: 'snapshot', status: { source, mongodbVersion: SNAPSHOT.version } };
  const current = { version: desired.version, shardCount: desired.sharded?.shardCount };
  const clone = desiredFrom({
    metadata: { uid: 'c', namespace: 'default', name: 'copy', generation: 1, deletionTimestamp: null },
    spec: admitted('MongoDB', 'copy', specForBackup(backup, undefined, current, {})) as MongoDBSpec,
  });
  expect(
    restoreProblems({ source: SNAPSHOT, time: null, namespaces: [] }, clone, initialState(clone)),
  ).toEqual([]);
});

test.each([undefined, 'Discard'] as const)(
  'without room and with previousData %s, the data is not deleted first',
  (previousData) => {
    const request = previousData && { previousData };
    expect(refusal(inputOf(CLUSTER, disk(GIB)), request)).toMatch(
      /needs about 10.7 GiB .*; free or add disk space, or clone the snapshot on other hosts/,
    );
    expect(refusal(inputOf(CLUSTER, disk(11 * GIB)), request)).toBeNull();
  },
);

test('a clone without room is not told to clone', () => {
  const state = withRestore(running(CLUSTER), { initialRestore: 'queued' });
  expect(refusal(inputOf(CLUSTER, disk(GIB), state))).toMatch(/; free or add disk space$/);
});
