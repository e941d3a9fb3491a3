// @module-tag sharding
/** A sharded cluster under a majority writer. Each test continues from the previous one. */
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { Installation, mongodb, type Resource } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';

let belay: Installation;
let client: MongoClient;
let writer: MajorityWriter | undefined;

const names = async (kind: string): Promise<string[]> =>
  (await belay.list(kind)).map(({ metadata }) => metadata.name).filter((name) => name.includes('events'));
const shards = async (): Promise<string[]> =>
  (await client.db('admin').command({ listShards: 1 }))['shards']
    .map(({ _id }: { _id: string }) => _id)
    .sort();

/** Waits until another pod of that name is ready. */
async function successorOf({ metadata }: Resource): Promise<Resource> {
  const name = `pod/${metadata.name}`;
  await until(`a new ${name}`, () =>
    belay.get(name).then(
      (pod) => pod.metadata.uid !== metadata.uid,
      () => false,
    ),
  );
  await belay.kubectl('wait', name, '--for=condition=Ready', '--timeout=240s');
  return belay.get(name);
}

beforeAll(async () => {
  belay = await Installation.create('sharded');
});
beforeEach(({ onTestFailed }) => onTestFailed(async () => console.error(await belay.diagnostics())));
afterAll(async () => {
  await writer?.close();
  await belay?.remove();
});

test('B2.3 B2.4 B2.6 B5.2 a sharded cluster runs in shards + 2 StatefulSets, and routers have no claims', async () => {
  const counts = { shardCount: 1, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 2 };
  await belay.apply(mongodb('events', { type: 'ShardedCluster', ...counts }));
  expect((await belay.phase('mdb/events', 'Running')).status).toMatchObject(counts);
  expect(await names('statefulsets')).toEqual(['events-0', 'events-config', 'events-mongos']);
  expect(await names('services')).toEqual(['events-cs', 'events-sh', 'events-svc']);
  expect(await names('pvc')).toEqual(['data-events-0-0', 'data-events-config-0']);
  const secret = await belay.addUser('events');
  client = await belay.connect(secret, { srv: true });
  expect(await shards()).toEqual(['events-0']);
  writer = await MajorityWriter.start(await belay.connect(secret), 200);
});

test('B2.7 a router that loses its pod is configured again, and the other is not evicted meanwhile', async () => {
  const pod = await belay.get('pod/events-mongos-0');
  await until(
    'the eviction of the first router',
    async () => (await belay.evict('events-mongos-0')) === null,
  );
  expect(await belay.evict('events-mongos-1')).toContain('events-mongos-0');
  await successorOf(pod);
  const other = await belay.get('pod/events-mongos-1');
  await belay.kubectl('delete', 'pod/events-mongos-1', '--now');
  await writer?.proceeds();
  await successorOf(other);
});

test('B4.5 without the control plane, a new pod starts its member at a new IP address', async () => {
  await belay.kubectl('scale', 'statefulset/belay-server', '--replicas=0');
  await belay.kubectl('wait', 'pod/belay-server-0', '--for=delete', '--timeout=120s');
  expect(await belay.evict('events-0-0')).not.toBeNull();
  const pod = await belay.get('pod/events-0-0');
  await belay.kubectl('delete', 'pod/events-0-0');
  expect((await successorOf(pod)).status?.['podIP']).not.toBe(pod.status?.['podIP']);
  await writer?.proceeds();
  const inPod = (script: string) => belay.kubectl('exec', 'events-0-0', '--', 'sh', '-c', script);
  const uncleanStarts = async () =>
    Number(await inPod('grep -c "Detected unclean shutdown" /data/services/*/mongod.log; true'));
  expect(Number(await inPod('id -u'))).toBe(2000);
  expect(await uncleanStarts()).toBe(0);

  // A killed agent ends the container, which leaves pid and lock files behind.
  const { pid } = JSON.parse(await inPod('cat /data/agent.lock'));
  await inPod(`kill -9 ${pid}`).catch(() => {});
  await until('the restart of mongod', () => uncleanStarts().catch(() => 0));
  await writer?.proceeds();
  await belay.kubectl('scale', 'statefulset/belay-server', '--replicas=1');
});

test('B2.3 B2.5 a shard is added and a router removed without losing a write', async () => {
  await belay.kubectl('rollout', 'status', 'statefulset/belay-server', '--timeout=3m');
  await belay.patch('mdb/events', { spec: { shardCount: 2, mongosCount: 1 } });
  await belay.phase('mdb/events', 'Running');
  expect(await names('statefulsets')).toEqual(['events-0', 'events-1', 'events-config', 'events-mongos']);
  expect(await shards()).toEqual(['events-0', 'events-1']);
  await until('the removal of the router', async () => !(await names('pods')).includes('events-mongos-1'));
  await writer?.proceeds();
});

test('a shard keeps its pod until it has drained, and returns on empty files', async () => {
  const admin = client.db('admin');
  const notes = client.db('annex').collection('notes');
  await admin.command({ enableSharding: 'annex', primaryShard: 'events-1' });
  await admin.command({ shardCollection: 'annex.notes', key: { _id: 1 } });
  await notes.insertOne({ text: 'kept' });
  await admin.command({ balancerStop: 1 });
  await expect(belay.patch('mdb/events', { spec: { shardCount: 1 } })).rejects.toThrow(
    'shardRemoval: Allowed',
  );
  await belay.patch('mdb/events', { spec: { shardCount: 1, maintenance: { shardRemoval: 'Allowed' } } });
  await until('the cause', async () =>
    (await belay.get('mdb/events')).status?.message?.includes('the balancer is stopped'),
  );
  expect((await belay.get('mdb/events')).status?.['shardRemoval']).toMatchObject({ shards: ['events-1'] });
  const pod = await belay.get('pod/events-1-0');
  await belay.kubectl('delete', 'pod/events-1-0');
  await successorOf(pod);
  await admin.command({ balancerStart: 1 });
  await until('the removal of the pod', async () => !(await names('pods')).includes('events-1-0'));
  await belay.phase('mdb/events', 'Running');
  expect(await shards()).toEqual(['events-0']);
  expect(await names('pvc')).toContain('data-events-1-0');

  // MongoDB would refuse a shard that still has its old copy of the database.
  await belay.patch('mdb/events', { spec: { shardCount: 2 } });
  await belay.phase('mdb/events', 'Running');
  expect(await shards()).toEqual(['events-0', 'events-1']);
  expect(await notes.distinct('text')).toEqual(['kept']);
  await writer?.proceeds();
  expect(await writer?.stop()).toMatchObject({ lost: 0 });
});
