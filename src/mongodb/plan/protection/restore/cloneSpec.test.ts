import { expect, test } from 'vitest';
import { admitted } from '../../../../../test/support/effects/rig.ts';
import { specForBackup } from './cloneSpec.ts';

const replicaSets = [
  { name: 'cfg', role: 'configServer' },
  { name: 's0', role: 'shardServer', shardIndex: 0 },
] as const;
const source = { uid: 'u', name: 'orders', type: 'ShardedCluster', replicaSets, hosts: [] } as const;
const backup = { type: 'logical', status: { source, featureCompatibilityVersion: '8.0' } };
const sizes = (mongodsPerShardCount: number, configServerCount: number, mongosCount: number) => ({
  mongodsPerShardCount,
  configServerCount,
  mongosCount,
});

test.each([
  [sizes(1, 1, 1), undefined, sizes(1, 1, 1)],
  [sizes(5, 3, 1), undefined, sizes(3, 3, 1)],
  [undefined, undefined, sizes(3, 3, 2)],
  [sizes(1, 1, 1), 3, sizes(3, 3, 2)],
])('the clone of a sharded cluster %j with --members %s has %j', (sourceSpec, members, expected) => {
  expect(admitted('MongoDB', 'copy', specForBackup(backup, members, sourceSpec, {}))).toMatchObject(expected);
});
