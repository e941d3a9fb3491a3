// @module-tag health
/** Repairs of a three-member replica set. Apart from causing the damage, the tests paste what the status advises. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Collection, MongoClient } from 'mongodb';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb, primaryPod } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import {
  advised,
  follow,
  paste,
  resource,
  runSection,
  s3Keys,
  s3Storage,
} from '../support/kubernetes/recovery.ts';
import { PBM_SCHEDULES } from '../support/pbmSchedules.ts';
import { startS3, type TestS3 } from '../support/s3.ts';

const NODE_ADDRESS = '10.244.0.1';
const mongodbResourceRef = { name: 'orders' };
const PODS = ['orders-0', 'orders-1', 'orders-2'];

let belay: Installation;
let s3: TestS3;
let client: MongoClient;
let items: Collection<{ _id: string }>;

const claimOf = async (pod: string) => (await belay.get(`pvc/data-${pod}`)).metadata.uid;
const inPod = (pod: string, script: string) => belay.kubectl('exec', pod, '--', 'sh', '-ec', script);
const write = (_id: string) => items.insertOne({ _id }, { writeConcern: { w: 3 } });
const secondaries = async (): Promise<string[]> => {
  const primary = await primaryPod(client);
  return PODS.filter((pod) => pod !== primary);
};

const corrupt = (pod: string) =>
  inPod(
    pod,
    'pid=$(cat /data/volumes/*/data/mongod.lock); kill -STOP $pid; for file in /data/volumes/*/data/WiredTiger.wt; do echo damaged > $file; done; kill -KILL $pid',
  );

/** As on a dead node, the pods do not return until `work` has ended. */
async function withoutPods(pods: readonly string[], work: () => Promise<void>): Promise<void> {
  await belay.kubectl('create', 'quota', 'no-pods', '--hard=pods=0');
  try {
    await belay.kubectl('delete', 'pod', ...pods);
    await work();
  } finally {
    await belay.kubectl('delete', 'quota/no-pods');
    // The StatefulSet controller backs off after refused pods.
    await belay.kubectl('annotate', '--overwrite', 'statefulset/orders', `example.com/retry=${Date.now()}`);
  }
}

async function expectWhole(_id: string): Promise<void> {
  await until('three voting members', async () => {
    const status = await client
      .db('admin')
      .command({ replSetGetStatus: 1 })
      .catch(() => null);
    return (
      status?.['votingMembersCount'] === 3 &&
      status['members'].every(({ state }: { state: number }) => state === 1 || state === 2)
    );
  });
  await belay.phase('mdb/orders', 'Running');
  expect(await items.findOne({ _id })).toEqual({ _id });
}

describe.skipIf(ownCluster() === undefined)('repairs in pods', () => {
  beforeAll(async () => {
    s3 = await startS3({ address: NODE_ADDRESS });
    belay = await Installation.create('repair');
    await belay.apply(
      s3Keys(s3),
      s3Storage(s3),
      mongodb('orders', { backup: { storage: 'main', schedules: PBM_SCHEDULES } }),
    );
    await belay.phase('mdb/orders', 'Running');
    client = await belay.connect(await belay.addUser('orders'));
    items = client.db('shop').collection('items');
  });
  afterAll(async () => {
    await belay?.remove();
    await s3?.close();
  });

  test('the primary gets a new volume, and no acknowledged write is lost', async () => {
    const member = await primaryPod(client);
    const before = await claimOf(member);
    const acknowledged: string[] = [];
    let writing = true;
    const writer = (async () => {
      for (let n = 0; writing; n++, await sleep(200))
        await items
          .insertOne({ _id: `w${n}` }, { writeConcern: { w: 'majority' } })
          .then(({ insertedId }) => acknowledged.push(insertedId), String);
    })();
    await runSection(belay, 'Replace a member', (file) =>
      file.replace('member: orders-1', `member: ${member}`),
    ).finally(() => {
      writing = false;
    });
    await writer;
    expect(await claimOf(member)).not.toBe(before);
    await expectWhole('w0');
    expect(await items.countDocuments({ _id: { $in: acknowledged } })).toBe(acknowledged.length);
  });

  test('a corrupt member shows its log and is resynced; meanwhile no healthy member is replaced', async () => {
    await write('corrupt');
    const [member = '', healthy = ''] = await secondaries();
    const claim = await claimOf(healthy);
    await corrupt(member);
    expect(await paste(await advised(belay, 'orders', 'ReadLogs', member))).toContain('WiredTiger');
    await runSection(belay, 'Follow the remedies');
    await belay.apply(
      resource('Operation', 'unsafe', { mongodbResourceRef, type: 'Replace', member: healthy }),
    );
    await until('the wait', async () =>
      (await belay.get('operation/unsafe')).status?.message?.includes('would lose its majority'),
    );
    await belay.apply(
      resource('Operation', 'cancel', { mongodbResourceRef, type: 'Cancel', operation: 'unsafe' }),
    );
    await belay.phase('operation/cancel', 'Succeeded');
    expect((await belay.phase('operation/unsafe', 'Failed')).status).toMatchObject({ state: 'Cancelled' });
    await follow(belay, 'orders', 'ResyncMember', member);
    await expectWhole('corrupt');
    expect(await claimOf(healthy)).toBe(claim);
  });

  test('after a lost majority, the survivor takes writes and the others are replaced', async () => {
    await write('majority');
    const lost = await secondaries();
    const before = await Promise.all(lost.map(claimOf));
    await withoutPods(lost, async () => {
      await follow(belay, 'orders', 'ForceReconfig');
      await items.insertOne({ _id: 'alone' }, { writeConcern: { w: 'majority' } });
      for (const member of lost) await paste(await advised(belay, 'orders', 'ReplaceMember', member));
      await belay.kubectl('wait', '--for=delete', '--timeout=4m', ...lost.map((pod) => `pvc/data-${pod}`));
    });
    await expectWhole('majority');
    expect(await items.findOne({ _id: 'alone' })).not.toBeNull();
    for (const claim of await Promise.all(lost.map(claimOf))) expect(before).not.toContain(claim);
  });

  test('a restore succeeds with one member dead, one corrupt and one wiped', async () => {
    await write('saved');
    await belay.apply(resource('Backup', 'nightly', { mongodbResourceRef, type: 'logical' }));
    await belay.phase('backups.belay.dev/nightly', 'Succeeded');
    await write('after the backup');
    await corrupt('orders-1');
    await belay.kubectl('delete', 'pvc/data-orders-2', 'pod/orders-2');
    await until('the pod with an empty volume', () => inPod('orders-2', 'echo started').catch(() => ''));
    await withoutPods(['orders-0'], () => runSection(belay, 'Restore in place'));
    await expectWhole('saved');
    expect(await items.findOne({ _id: 'after the backup' })).toBeNull();
  });

  // It leaves the claims Terminating, so it comes last. claims.test.ts follows the remedies.
  test('a rollout, an eviction and a Replace do not complete the deletion of the claims', async () => {
    const pods = () => belay.kubectl('get', 'pods', ...PODS, '-o=jsonpath={.items[*].metadata.uid}');
    const before = await pods();
    await belay.kubectl('delete', 'pvc', ...PODS.map((pod) => `data-${pod}`), '--wait=false');
    await belay.patch('mdb/orders', {
      spec: { podSpec: { podTemplate: { metadata: { labels: { a: 'b' } } } } },
    });
    expect((await belay.phase('mdb/orders', 'Failed')).status?.message).toContain('The rollout is held');
    expect(await belay.evict('orders-1')).toContain('data-orders-1 is being deleted');
    expect(await advised(belay, 'orders', 'KeepVolume')).toContain('kubectl patch pv');
    await belay.apply(
      resource('Operation', 'held', { mongodbResourceRef, type: 'Replace', member: 'orders-2' }),
    );
    expect((await belay.phase('operation/held', 'Pending')).status?.message).toContain(
      'is not replaced while',
    );
    expect(await pods()).toBe(before);
    await write('held');
  });
});
