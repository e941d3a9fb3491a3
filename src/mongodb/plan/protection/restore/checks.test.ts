import { expect, test } from 'vitest';
import { admitted } from '../../../../../test/support/effects/rig.ts';
import { running, seen } from '../../../../../test/support/plan/fixtures.ts';
import { GIB } from '../../../../base/units.ts';
import type { MongoDBSpec } from '../../../../model/index.ts';
import { views } from '../../core/interpret.ts';
import { initialState } from '../../core/state.ts';
import type { Desired } from '../../core/types.ts';
import { desiredFrom } from '../../spec/desired.ts';
import { cloneShape } from '../backup/catalog/selection.ts';
import { withFileLayout } from '../backup/fileLayout.ts';
import { acceptRestore } from './accept.ts';
import { restoreProblems } from './checks.ts';
import { replicaSetMapping, sourceOf } from './source.ts';
import type { RestoreSource } from './types.ts';

const target = (spec: object): Desired =>
  desiredFrom({
    metadata: { uid: 'u', namespace: 'default', name: 'copy', generation: 1, deletionTimestamp: null },
    spec: admitted('MongoDB', 'copy', { version: '8.0.32-14', ...spec }) as MongoDBSpec,
  });
const SET = target({ type: 'ReplicaSet', members: 1 });
const sharded = (shardCount: number): Desired =>
  target({
    type: 'ShardedCluster',
    shardCount,
    mongodsPerShardCount: 1,
    configServerCount: 3,
    mongosCount: 1,
  });

const SOURCE: RestoreSource = {
  namespace: 'default',
  name: 'nightly',
  pbmName: 'n',
  physical: false,
  storage: 's3',
  prefix: 'p',
  database: 'orders',
  replicaSets: [{ name: 'orders', shardIndex: null }],
  version: '8.0.32-14',
  fcv: '8.0',
  restoreTo: 10_000,
  restorableUntil: 20_000,
};
const TWO_SHARDS = {
  replicaSets: [
    { name: 'orders-s1', shardIndex: 1 },
    { name: 'orders-cfg', shardIndex: null },
    { name: 'orders-s0', shardIndex: 0 },
  ],
};

const problems = (
  source: Partial<RestoreSource>,
  desired: Desired,
  request: object = {},
): readonly string[] =>
  restoreProblems(
    { source: { ...SOURCE, ...source }, time: null, namespaces: [], ...request },
    desired,
    initialState(desired),
  ).map(({ message }) => message);

test.each([
  ['feature compatibility version 7.0', { fcv: '7.0' }, SET, {}],
  ['copy has 7.0', {}, { ...SET, version: '7.0.34' }, {}],
  ['needs Percona Server', { physical: true }, { ...SET, version: '8.0.23' }, {}],
  [
    'default write concern is 2',
    { physical: true, settings: { cluster: { defaultWriteConcern: '{"w":2}' } } as never },
    SET,
    { time: 15_000 },
  ],
  ['is not sharded', TWO_SHARDS, SET, {}],
  ['is of a replica set', {}, sharded(2), {}],
  ['with shardCount 2', TWO_SHARDS, sharded(1), {}],
  ['copy has 3', { ...TWO_SHARDS, physical: true }, sharded(3), {}],
  ['00:00:10Z is outside', {}, SET, { time: 10_000 }],
  ['00:00:11Z to 1970-01-01T00:00:20Z', {}, SET, { time: 21_000 }],
  ['no oplog', { restorableUntil: null }, SET, { time: 11_000 }],
  ['only be restored in full', { physical: true }, SET, { namespaces: ['a.b'] }],
  ['cannot be combined', TWO_SHARDS, sharded(2), { namespaces: ['a.b'], time: 11_000 }],
  ['already part of a.*', {}, SET, { namespaces: ['a.b', 'a.*'] }],
])('a restore is refused with "%s"', (text, source, desired, request) => {
  expect(problems(source, desired, request)).toEqual([expect.stringContaining(text)]);
});

test.each(['shop', '*.*', 'shop.', 'shop.a*', 'shop.a,shop.b', 'shop.a ', 'admin.*', 'shop.system.views'])(
  'the namespace "%s" is refused',
  (name) => {
    expect(problems({}, SET, { namespaces: [name] })).toEqual([expect.stringContaining(name)]);
  },
);

test('both ends of the range, dotted collection names and additional shards are accepted', () => {
  for (const time of [11_000, 20_000])
    expect(problems({}, SET, { time, namespaces: ['shop.fs.files', 'logs.*'] })).toEqual([]);
  expect(problems(TWO_SHARDS, sharded(3))).toEqual([]);
});

test('replica sets are mapped by role and shard index', () => {
  expect(replicaSetMapping({ ...SOURCE, ...TWO_SHARDS }, sharded(3))).toEqual({
    'copy-cfg': 'orders-cfg',
    'copy-s0': 'orders-s0',
    'copy-s1': 'orders-s1',
  });
});

test('the outdated feature compatibility version of a new shard is ignored', () => {
  const state = initialState(sharded(2));
  const replicaSets = state.replicaSets.map((set) => ({
    ...set,
    fcv: set.role === 'shardServer' ? '7.0' : '8.0',
  }));
  const request = { source: { ...SOURCE, ...TWO_SHARDS }, time: null, namespaces: [] };
  expect(restoreProblems(request, sharded(2), { ...state, replicaSets })).toEqual([]);
});

test.each([
  [[9, 9, 9], 'PRIMARY', 'directories'],
  [[9, 9, 9], 'SECONDARY', 'directories'],
  [[9, 9, 2], 'PRIMARY', 'backup'],
  [[9, 9, 2], 'SECONDARY', 'directories'],
  [[9, 2, 2], 'SECONDARY', 'a safety backup needs a primary; to restore without a way back'],
] as const)('a backup of 1 GiB onto disks with %j GiB free and a %s keeps: %s', (free, first, expected) => {
  const desired = target({ type: 'ReplicaSet', members: 3, backup: { storage: 's3' } });
  const base = running(desired);
  const state = { ...base, members: base.members.map((member) => ({ ...member, host: member.name })) };
  const reports = seen(state, desired, [first, 'SECONDARY', 'SECONDARY']);
  const data = { epoch: 0, directory: 0, generation: 0, setAside: [] };
  const members = reports.members.map((member, i) => ({
    ...member,
    facts: {
      ...member.facts!,
      data,
      volume: { id: 'v', totalBytes: 10 * GIB, freeBytes: free[i]! * GIB },
    },
  }));
  const observed = { ...reports, members };
  const accepted = acceptRestore(
    { desired, state, observed, now: 0, all: views(state, observed) },
    { uid: 'r', name: 'r', source: { ...SOURCE, sizeBytes: GIB }, time: null, namespaces: [] },
  );
  expect(accepted.ok ? accepted.value.keeps : accepted.error[0]?.message).toContain(expected);
});

test.each([
  [undefined, 'is in another namespace; to restore without a way back'],
  ['Discard', 'nothing'],
] as const)('without a place for a safety backup, previousData %s gives: %s', (previousData, expected) => {
  const desired = target({ type: 'ReplicaSet', members: 3 });
  const state = running(desired);
  const observed = seen(state, desired, ['PRIMARY', 'SECONDARY', 'SECONDARY']);
  const source = { ...SOURCE, namespace: 'other' };
  const accepted = acceptRestore(
    { desired, state, observed, now: 0, all: views(state, observed) },
    { uid: 'r', name: 'r', source, time: null, namespaces: ['shop.orders'], previousData },
  );
  expect(accepted.ok ? accepted.value.keeps : accepted.error[0]?.message).toContain(expected);
});

const PER_DB = { 'storage.directoryPerDB': 'true' };

test('a physical backup is refused for its file layout only if it recorded one', () => {
  const perDb = { ...SET, mongodConfig: { storage: { directoryPerDB: true } } };
  const replicaSets = [{ name: 'orders', shardIndex: null, fileLayout: {} }];
  expect(problems({ physical: true }, perDb)).toEqual([]);
  expect(problems({ physical: true, replicaSets }, SET)).toEqual([]);
  expect(problems({ physical: true, replicaSets }, perDb)).toEqual([
    expect.stringContaining('needs storage.directoryPerDB: false on copy'),
  ]);
});

test.each([
  ['ReplicaSet', [{ name: 'a', role: 'replicaSet', fileLayout: PER_DB }]],
  [
    'ShardedCluster',
    [
      { name: 'a', role: 'configServer', fileLayout: PER_DB },
      { name: 'b', role: 'shardServer', shardIndex: 0, fileLayout: {} },
      { name: 'c', role: 'shardServer', shardIndex: 1, fileLayout: PER_DB },
    ],
  ],
] as const)('the clone of a deleted %s fits the recorded file layout', (type, replicaSets) => {
  const status = {
    state: 'Succeeded',
    source: { uid: 'u', name: 'orders', type, replicaSets },
    storage: 's3',
    prefix: 'p',
    pbmName: 'n',
    restoreTo: '2026-01-01T00:00:00Z',
    mongodbVersion: SOURCE.version,
  } as const;
  const spec = { mongodbResourceRef: { name: 'orders' }, type: 'physical' } as const;
  const source = sourceOf(SOURCE, { spec, status, deleting: false }) as RestoreSource;
  const shape = { ...cloneShape(status, 3), version: SOURCE.version };
  expect(problems(source, target(shape))).toEqual([expect.stringContaining('directoryPerDB: true')]);
  expect(problems(source, target(withFileLayout(shape, undefined, status.source)))).toEqual([]);
});
