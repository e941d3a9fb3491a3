import { expect, test } from 'vitest';
import { GIB } from '../../base/units.ts';
import type { StoredObject } from '../../engine/store.ts';
import type { MongoDBSpec } from '../../model/index.ts';
import { enforcedMechanisms } from '../../model/mongodb/mechanisms.ts';
import type { Loose } from '../../model/schema/paths.ts';
import type { Desired } from '../../mongodb/plan/core/types.ts';
import { desiredFrom } from '../../mongodb/plan/spec/desired.ts';
import { admit } from './admission.ts';

const SET = { type: 'ReplicaSet', version: '8.0.32-14', members: 3 };
const SHARDED = {
  type: 'ShardedCluster',
  version: '8.0.32-14',
  shardCount: 1,
  mongodsPerShardCount: 3,
  configServerCount: 3,
  mongosCount: 2,
};
const size = (text: string): Loose => ({ storage: { size: text } });

function apply(spec: Loose, current: StoredObject | null = null): StoredObject {
  const found = admit(
    { apiVersion: 'belay.dev/v1', kind: 'MongoDB', metadata: { name: 'orders' }, spec },
    current,
    0,
  );
  if (found.kind !== 'object') throw new Error('not stored');
  const metadata = {
    name: 'orders',
    namespace: 'default',
    deletionTimestamp: null,
    annotations: found.annotations,
  };
  return { kind: 'MongoDB', metadata, spec: found.object.spec, status: null } as StoredObject;
}

/** As the first release stored it: without a revision, and with default sizes in the components. */
function earlier(spec: Loose): StoredObject {
  const object = apply(
    'shardCount' in spec ? { ...spec, shard: size('10Gi'), configSrv: size('10Gi') } : spec,
  );
  return { ...object, metadata: { ...object.metadata, annotations: {} } };
}

const desiredOf = ({ metadata, spec }: StoredObject): Desired =>
  desiredFrom({ metadata, spec: spec as MongoDBSpec });
const mechanismsOf = (object: StoredObject): string | null =>
  enforcedMechanisms(desiredOf(object).mongodConfig);
const shardGiB = (object: StoredObject): number => (desiredOf(object).sharded?.shard.volumeBytes ?? 0) / GIB;

test('UPG-02 an earlier spec yields the exact member configuration of the first release, so nothing restarts', () => {
  const spec = {
    ...SET,
    security: { authentication: { modes: ['X509'] } },
    additionalMongodConfig: { 'setParameter.notablescan': true, 'systemLog.quiet': true },
  };
  expect(JSON.stringify(desiredOf(earlier(spec)).mongodConfig)).toBe(
    '{"setParameter":{"authenticationMechanisms":"SCRAM-SHA-256,MONGODB-X509","notablescan":true},"systemLog":{"quiet":true}}',
  );
});

test('mechanisms are enforced from creation or the next spec change, and stay enforced', () => {
  expect(mechanismsOf(apply(SET))).toBe('SCRAM-SHA-256');
  for (const same of [{}, { paused: true }, { suspend: true }])
    expect(mechanismsOf(apply({ ...SET, ...same }, earlier(SET)))).toBeNull();
  const changed = apply({ ...SET, members: 5 }, earlier(SET));
  expect(mechanismsOf(changed)).toBe('SCRAM-SHA-256');
  expect(mechanismsOf(apply({ ...SET, members: 5 }, changed))).toBe('SCRAM-SHA-256');
});

test('enforcement waits while the restart would not be permitted', () => {
  const single = { ...SET, members: 1 };
  expect(mechanismsOf(apply({ ...single, ...size('20Gi') }, earlier(single)))).toBeNull();
  expect(mechanismsOf(apply({ ...single, maintenance: { interruption: 'Allowed' } }, earlier(single)))).toBe(
    'SCRAM-SHA-256',
  );
});

test.each([
  ['500Gi', 500, 500],
  ['2Gi', 2, 10],
])('shards inherit spec.storage.size %s, and earlier volumes never shrink', (text, created, corrected) => {
  const spec = { ...SHARDED, ...size(text) };
  const stored = earlier(spec);
  expect(shardGiB(apply(spec))).toBe(created);
  expect(desiredOf(stored).earlierRevision?.warnings.join()).toContain('spec.storage.size: has no effect');
  expect(apply(spec, stored).spec).toEqual(stored.spec);
  expect(mechanismsOf(apply(spec, stored))).toBeNull();
  expect(shardGiB(apply({ ...spec, mongosCount: 3 }, stored))).toBe(corrected);
});

test('adding or removing the size of a component cannot shrink its volumes', () => {
  expect(() => apply(SHARDED, apply({ ...SHARDED, shard: size('50Gi') }))).toThrow('1 problem');
  expect(() => apply({ ...SHARDED, shard: size('5Gi') }, apply(SHARDED))).toThrow('1 problem');
});
