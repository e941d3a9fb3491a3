import { expect, test } from 'vitest';
import { GIB } from '../../base/units.ts';
import type { StoredObject } from '../../engine/store.ts';
import type { MongoDBSpec } from '../../model/index.ts';
import { enforcedMechanisms } from '../../model/mongodb/mechanisms.ts';
import type { Loose } from '../../model/schema/paths.ts';
import type { Desired } from '../../mongodb/plan/core/types.ts';
import { desiredFrom } from '../../mongodb/plan/spec/desired.ts';
import { fieldChangeWarnings } from '../../mongodb/plan/spec/warnings.ts';
import { applySpecRevision } from '../../store/schema7/specRevision.ts';
import type { Stored } from '../../store/schema7/stored.ts';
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

/** As the first release stored it: without a revision, and with default sizes in the components. Then migrated. */
function earlier(spec: Loose): StoredObject & Stored {
  const object = apply(
    'shardCount' in spec ? { shard: size('10Gi'), configSrv: size('10Gi'), ...spec } : spec,
  );
  return applySpecRevision({
    ...object,
    state: { members: [{ role: 'replicaSet' }] },
  } as Stored) as StoredObject & Stored;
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

test.each([
  ['requireTLS', ['SCRAM-SHA-256', 'SCRAM-SHA-1', 'X509']],
  ['disabled', ['SCRAM-SHA-256', 'SCRAM-SHA-1']],
])('an earlier spec with %s lists the modes that its members accept, until one is removed', (mode, modes) => {
  const document = { ...SET, security: { tls: { mode } } };
  const stored = earlier(document);
  expect(stored.spec).toMatchObject({ security: { authentication: { modes } } });
  const scaled = apply({ ...stored.spec, members: 5 }, stored);
  expect(desiredOf(scaled).mongodConfig).toEqual({
    setParameter: { authenticationMechanisms: 'SCRAM-SHA-256' },
  });
  expect(mechanismsOf(apply(document, scaled))).toBe('SCRAM-SHA-256');
  expect(fieldChangeWarnings(scaled.spec as MongoDBSpec, apply(document).spec as MongoDBSpec)).toMatchObject([
    { message: expect.stringContaining('no longer lists SCRAM-SHA-1') },
  ]);
});

test('a database with a revision, or without members, keeps its spec', () => {
  const object = { ...apply(SET), state: null } as Stored;
  const metadata = { ...object.metadata, annotations: { 'belay.dev/spec-revision': '2' } };
  const state = { members: [{ role: 'replicaSet' }] };
  expect(applySpecRevision(object)).toEqual(object);
  expect(applySpecRevision({ ...object, metadata, state })).toEqual({ ...object, state });
});

test('the oplogs of an earlier database are not resized', () => {
  const oplog = (sizeMB: number): Loose => ({
    additionalMongodConfig: { 'replication.oplogSizeMB': sizeMB },
  });
  const members = ['shardServer', 'configServer', 'router'].map((role) => ({ role }));
  expect(
    applySpecRevision({
      ...apply(SHARDED),
      spec: { ...oplog(1000), shard: oplog(2000) },
      state: { members },
    } as Stored).state,
  ).toEqual({
    members: [
      { role: 'shardServer', oplogSizeMB: 2000 },
      { role: 'configServer', oplogSizeMB: 1000 },
      { role: 'router' },
    ],
  });
});

test('the shards of an earlier database keep their size, until its document is applied again', () => {
  const [large, small] = [
    { ...SHARDED, ...size('500Gi') },
    { ...SHARDED, ...size('2Gi') },
  ];
  expect(shardGiB(earlier(large))).toBe(10);
  expect(shardGiB(apply(large, earlier(large)))).toBe(500);
  expect(() => apply(small, earlier(small))).toThrow('2 problems');
});

test('adding or removing the size of a component cannot shrink its volumes', () => {
  expect(() => apply(SHARDED, apply({ ...SHARDED, shard: size('50Gi') }))).toThrow('1 problem');
  expect(() => apply({ ...SHARDED, shard: size('5Gi') }, apply(SHARDED))).toThrow('1 problem');
});
