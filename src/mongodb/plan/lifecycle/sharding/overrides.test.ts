import { expect, test } from 'vitest';
import { GIB } from '../../../../base/units.ts';
import { type CurrentObject, type MongoDB, type Validation, validate } from '../../../../model/index.ts';
import type { Loose } from '../../../../model/schema/paths.ts';
import { goalHash, goalOf } from '../../core/configInputs.ts';
import { initialState } from '../../core/state.ts';
import { groupsOf } from '../../core/topology.ts';
import type { Desired, Goal } from '../../core/types.ts';
import { desiredFrom } from '../../spec/desired.ts';

const BASE = {
  type: 'ShardedCluster',
  version: '8.0.23',
  shardCount: 2,
  mongodsPerShardCount: 3,
  configServerCount: 3,
  mongosCount: 2,
  listenOn: 'AllAddresses',
};
const metadata = { uid: 'u', namespace: 'default', name: 'a', generation: 1, deletionTimestamp: null };
const documentOf = (spec: Loose, apiVersion = 'belay.dev/v1'): Loose => ({
  apiVersion,
  kind: 'MongoDB',
  metadata: { name: 'a' },
  spec: { ...BASE, ...spec },
});
const override = (fields: Loose): Loose => ({ shardOverrides: [{ shardIndexes: [1], ...fields }] });
const pathsOf = ({ problems }: Validation): readonly string[] => problems.map(({ path }) => path);

function desired(spec: Loose, apiVersion?: string): Desired {
  const { object, problems } = validate(documentOf(spec, apiVersion));
  expect(problems).toEqual([]);
  return desiredFrom({ metadata, spec: (object as MongoDB).spec });
}
const goal = (spec: Loose): Goal => goalOf(initialState(desired(spec)), desired(spec));

test('only an override of options or resources changes a configuration hash, and only for its shard', () => {
  const released =
    '{"config":{"setParameter":{"authenticationMechanisms":["SCRAM-SHA-256"]}},"cpus":null,"domains":[],"memoryBytes":null,"tlsMode":"requireTLS"}';
  const roles = { configServer: released, shardServer: released, router: `${released} ` };
  expect(goal({})).toStrictEqual({ tlsMode: 'requireTLS', hash: released, roles });
  expect(goal(override({ members: 5, memberConfig: [{ priority: 2 }] }))).toStrictEqual(goal({}));
  const changed = goal(override({ shardIndexes: [0], resources: { cpu: 2 } }));
  expect(
    [0, 1].map((shardIndex) => goalHash(changed, { role: 'shardServer', shardIndex }) === released),
  ).toEqual([false, true]);
});

test('B1.3 a mongodb.com/v1 override inherits what it omits', () => {
  const spec = {
    memberConfig: [{ priority: '2' }],
    shard: { additionalMongodConfig: { 'systemLog.verbosity': 1, 'systemLog.quiet': true } },
    shardPodSpec: { cpu: 2 },
    shardSpecificPodSpec: [{ cpu: 3 }],
    shardOverrides: [
      {
        shardNames: ['a-1'],
        members: 2,
        memberConfig: [{}, { votes: 0 }],
        additionalMongodConfig: { systemLog: { verbosity: 2 } },
        podSpec: { persistence: { single: { storage: '50Gi' } } },
      },
    ],
  };
  expect(groupsOf(desired(spec, 'mongodb.com/v1')).map(({ component }) => component)).toMatchObject([
    { members: [{ priority: 2 }, {}, {}], cpus: null },
    { members: [{ priority: 2 }, {}, {}], cpus: 3, mongodConfig: { systemLog: { verbosity: 1 } } },
    {
      members: [{ priority: 1 }, { votes: 0 }],
      cpus: 2,
      volumeBytes: 50 * GIB,
      mongodConfig: { systemLog: { verbosity: 2, quiet: true } },
    },
    { members: [{ priority: 1 }, {}] },
  ]);
});

test.each([
  ['shardOverrides[0].shardIndexes[0]', override({ shardIndexes: [2] })],
  ['shardOverrides[0].shardIndexes[1]', override({ shardIndexes: [1, 1] })],
  ['shardOverrides[0].members', override({ members: 4 })],
  [
    'shardOverrides[0].additionalMongodConfig.net.port',
    override({ additionalMongodConfig: { 'net.port': 1 } }),
  ],
  ['memberConfig', { memberConfig: [{ priority: 0 }], ...override({ members: 1 }) }],
  ['memberConfig[0].secondaryDelaySecs', { memberConfig: [{ secondaryDelaySecs: 5 }] }],
])('an invalid %s is refused', (path, spec) => {
  expect(pathsOf(validate(documentOf(spec)))).toEqual([`spec.${path}`]);
});

test('changes are compared per shard, wherever the setting is written', () => {
  const large = { storage: { size: '50Gi' }, additionalMongodConfig: { 'storage.directoryPerDB': true } };
  const members = [10, 50].map((size, i) => ({
    name: `a-s${i}-0`,
    replicaSet: `a-s${i}`,
    role: 'shard',
    stage: 'active',
    volumeBytes: size * GIB,
  }));
  const current = {
    ...validate(documentOf(override(large))).object,
    status: { phase: 'Ready', members },
  } as CurrentObject;
  const refused = (spec: Loose): readonly string[] => pathsOf(validate(documentOf(spec), { current }));
  expect(refused({})).toEqual([
    'spec.storage.size',
    'spec.shard.additionalMongodConfig.storage.directoryPerDB',
  ]);
  expect(
    refused({
      shard: large,
      ...override({ shardIndexes: [0], additionalMongodConfig: { 'storage.directoryPerDB': false } }),
    }),
  ).toEqual([]);
});
