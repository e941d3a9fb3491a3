// @module-tag core
/** From `helm install` to a replica set that survives scaling and eviction. Each test builds on the previous ones. */
import path from 'node:path';
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb, primaryPod } from '../support/kubernetes/installation.ts';
import { kubectl, until } from '../support/kubernetes/kubectl.ts';
import { follow, resource, snapshotStorage } from '../support/kubernetes/recovery.ts';
import { MONGODB } from '../support/mongodb.ts';
import { PBM_SCHEDULES } from '../support/pbmSchedules.ts';
import { startS3, type TestS3 } from '../support/s3.ts';

let belay: Installation;
let client: MongoClient;
let writer: MajorityWriter;
let s3: TestS3 | undefined;
let failed = false;

beforeAll(async () => {
  belay = await Installation.create('core');
});
beforeEach(({ skip, onTestFailed }) => {
  skip(failed, 'an earlier step failed');
  onTestFailed(() => {
    failed = true;
  });
});
afterAll(async () => {
  await writer?.close();
  await belay?.remove();
  await s3?.close();
});

const owned = async (kind: string, database: string) =>
  (await belay.list(kind)).filter(({ metadata }) => metadata.name.startsWith(database));

async function members(): Promise<readonly string[]> {
  const { config } = await client.db('admin').command({ replSetGetConfig: 1 });
  return config.members.map(({ host }: { host: string }) => host.split('.')[0]).sort();
}

test('B1.1 B1.5 kubectl knows the resources and explains their fields', async () => {
  const resources = await kubectl(['api-resources', '--api-group=mongodb.com']);
  expect(resources).toMatch(/mongodb +mdb +mongodb.com\/v1 +true/);
  expect(resources).toMatch(/mongodbusers +mdbu +mongodb.com\/v1 +true/);
  expect(resources).toMatch(/clustermongodbroles +cmdbr +mongodb.com\/v1 +false/);
  expect(await kubectl(['explain', 'mdb.spec.credentials'])).toContain('publicKey and privateKey');
  for (const kind of ['mdb', 'mdbu', 'cmdbr', 'backupstorages', 'backups', 'restores'])
    expect(await kubectl(['explain', `${kind}.spec`])).not.toContain('<no description>');
});

test('B1.2 B2.3 B5.2 a Standalone runs in one pod and takes a write', async () => {
  await belay.apply(mongodb('single', { type: 'Standalone' }));
  await belay.phase('mdb/single', 'Running');
  expect(await owned('statefulsets', 'single')).toMatchObject([{ spec: { replicas: 1 } }]);
  const single = await belay.connect(await belay.addUser('single'));
  await single.db('shop').collection('items').insertOne({ name: 'rope' });
  expect(await single.db('shop').collection('items').findOne()).toMatchObject({ name: 'rope' });
  await single.close();
});

test('B1.2 B1.4 B1.5 admission refuses an invalid spec with every problem, and accepts the examples', async () => {
  const invalid = mongodb('invalid', { version: '3.6.0', memberConfig: [{}, {}, { arbiterOnly: true }] });
  const refusal = await belay.apply(invalid).catch(String);
  expect(refusal).toContain('admission webhook "validate.belay.dev" denied');
  expect(refusal).toContain('spec.version');
  expect(refusal).toMatch(/arbiter/i);
  await expect(belay.patch('mdb/single', { spec: { type: 'ReplicaSet', members: 1 } })).rejects.toThrow(
    /spec\.type.*cannot be changed/,
  );
  const examples = path.resolve(import.meta.dirname, '../../examples/kubernetes');
  await belay.kubectl('apply', '--dry-run=server', '-f', examples);
});

test.skipIf(ownCluster() === undefined)(
  'a database that returns without its volume waits, and the advice restores it',
  async () => {
    s3 = await startS3({ address: '10.244.0.1' });
    const single = mongodb('single', {
      type: 'Standalone',
      backup: { storage: 'main', schedules: PBM_SCHEDULES },
    });
    await belay.apply(...snapshotStorage(s3), single);
    await belay.phase('mdb/single', 'Running');
    await belay.apply(
      resource('Backup', 'saved', { mongodbResourceRef: { name: 'single' }, type: 'snapshot' }),
    );
    await belay.phase('backups.belay.dev/saved', 'Succeeded');
    await belay.kubectl(
      'delete',
      'backups.belay.dev/saved',
      'mdb/single',
      'pvc/data-single-0',
      '--timeout=5m',
    );
    await belay.apply(single);
    await follow(belay, 'single', 'RestoreBackup');
    await belay.phase('mdb/single', 'Running');
    const restored = await belay.connect(await belay.addUser('single'));
    expect(await restored.db('shop').collection('items').findOne()).toMatchObject({ name: 'rope' });
    await restored.close();
  },
);

test('B2.10 deleting a MongoDB keeps its volume', async () => {
  await belay.kubectl('delete', 'mdbu/single-app', 'mdb/single', '--timeout=5m');
  await until('the StatefulSet to go', async () => (await owned('statefulsets', 'single')).length === 0);
  expect((await belay.get('pvc/data-single-0')).metadata).not.toHaveProperty('deletionTimestamp');
});

test('B2.3 B2.6 B3.4 B5.2 the driver reaches a ReplicaSet through the generated Secret, with and without SRV', async () => {
  await belay.apply(mongodb('orders'));
  await belay.phase('mdb/orders', 'Running');
  expect(await belay.kubectl('get', 'mdb')).toMatch(new RegExp(`orders +Running +${MONGODB} +ReplicaSet`));
  expect(await owned('statefulsets', 'orders')).toMatchObject([{ spec: { replicas: 3 } }]);
  const secret = await belay.addUser('orders');
  client = await belay.connect(secret);
  expect(await members()).toEqual(['orders-0', 'orders-1', 'orders-2']);
  writer = await MajorityWriter.start(await belay.connect(secret, { srv: true }), 50);
  await writer.proceeds();
});

test.each([5, 3])('B2.5 scales to %i members and replaces no pod', async (count) => {
  const uids = async () => (await owned('pods', 'orders')).map(({ metadata }) => metadata.uid);
  const before = await uids();
  await belay.kubectl('scale', 'mdb/orders', `--replicas=${count}`);
  await belay.phase('mdb/orders', 'Running');
  expect(await members()).toEqual(Array.from({ length: count }, (_, index) => `orders-${index}`));
  await until(`${count} pods`, async () => (await uids()).length === count);
  expect((await uids()).slice(0, 3)).toEqual(before.slice(0, 3));
  await writer.proceeds();
});

test('an unsafe member count and direct scaling of the StatefulSet are refused', async () => {
  await expect(belay.kubectl('scale', 'mdb/orders', '--replicas=4')).rejects.toThrow('spec.members');
  await expect(belay.kubectl('scale', 'mdb/orders', '--replicas=0')).rejects.toThrow('spec.suspend');
  for (const replicas of [0, 1]) {
    const advice = 'scale mdb/orders';
    await expect(belay.kubectl('scale', 'sts/orders', `--replicas=${replicas}`)).rejects.toThrow(advice);
    await expect(belay.patch('sts/orders', { spec: { replicas } })).rejects.toThrow(advice);
  }
});

test('B2.7 the primary is evicted, and a second eviction is refused until it is back', async () => {
  const primary = await primaryPod(client);
  const { uid } = (await belay.get(`pod/${primary}`)).metadata;
  // The finalizer delays the replacement pod, so the second eviction cannot race it.
  await belay.patch(`pod/${primary}`, { metadata: { finalizers: ['belay.dev/test'] } });
  try {
    await until('the eviction', async () => (await belay.evict(primary)) === null);
    await writer.proceeds();
    const refusal = await belay.evict(primary === 'orders-0' ? 'orders-1' : 'orders-0');
    expect(refusal).toContain('TooManyRequests');
    expect(refusal).toContain(primary);
  } finally {
    await belay.patch(`pod/${primary}`, { metadata: { finalizers: null } });
  }
  await until('the new pod', async () =>
    (await owned('pods', primary)).some(({ metadata }) => metadata.uid !== uid),
  );
  const writeConcern = { w: 3, wtimeoutMS: 300_000 };
  await client.db('shop').collection('items').insertOne({}, { writeConcern });
  await belay.phase('mdb/orders', 'Running');
  const { electionCandidateMetrics } = await client.db('admin').command({ replSetGetStatus: 1 });
  expect(electionCandidateMetrics.lastElectionReason).toMatch(/^stepUpRequest/);
});

test('no acknowledged write was lost', async () => {
  const report = await writer.stop();
  expect(report.acknowledged).toBeGreaterThan(0);
  expect(report.lost).toBe(0);
});
