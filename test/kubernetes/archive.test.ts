// @module-tag archive
// @module-tag seeding
/** A recovery window in pods, with a real S3 service on the node. */

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { MongoDBStatus } from '../../src/model/index.ts';
import { documentOf } from '../support/backups.ts';
import { nextSecond } from '../support/bank.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { snapshotStorage } from '../support/kubernetes/recovery.ts';
import { startS3, type TestS3 } from '../support/s3.ts';

const NODE_ADDRESS = '10.244.0.1';
const SPEC = { members: 1, backup: { storage: 'main', recoveryWindow: '14d', archiveInterval: '2s' } };
let belay: Installation;
let s3: TestS3;
let user: string;

const items = async () => (await belay.connect(user)).db('shop').collection<{ _id: number }>('items');

/** Read from the control plane, because the operator copies the status only once a minute. */
const status = async (): Promise<MongoDBStatus> =>
  JSON.parse(await belay.cli('get', 'mongodb', 'orders', '-n', belay.namespace, '-o', 'json')).status;

const untilRestorable = (time: string): Promise<NonNullable<MongoDBStatus['backup']>> =>
  until(`the archive to reach ${time}`, async () => {
    const { backup } = await status();
    return backup?.restorable.some(({ to }) => Date.parse(to) >= Date.parse(time)) && backup;
  });

describe.skipIf(ownCluster() === undefined)('a recovery window in pods', () => {
  beforeAll(async () => {
    s3 = await startS3({ address: NODE_ADDRESS });
    belay = await Installation.create('archive');
    await belay.apply(...snapshotStorage(s3), mongodb('orders', { ...SPEC, deletionProtection: true }));
    await belay.phase('mdb/orders', 'Running');
    user = await belay.addUser('orders');
  });
  afterAll(async () => {
    await belay?.remove();
    await s3?.close();
  });

  test('the archive needs no pbm-agent, continues after a deleted pod, and restores a time', async () => {
    const backup = (await untilRestorable(await nextSecond())).lastSuccessful?.name;
    const processes = await belay.kubectl(
      'exec',
      'orders-0',
      '--',
      'sh',
      '-c',
      'cat /proc/[0-9]*/comm; true',
    );
    expect([processes.includes('mongod'), processes.includes('pbm-agent')]).toEqual([true, false]);
    await (await items()).insertOne({ _id: 1 });
    await belay.kubectl('delete', 'pod/orders-0');
    await untilRestorable(await nextSecond());
    await (await items()).insertOne({ _id: 2 });
    const pointInTime = await nextSecond();
    await (await items()).insertOne({ _id: 3 });
    expect((await untilRestorable(pointInTime)).restorable).toHaveLength(1);
    await belay.apply(
      documentOf('Restore', 'back', { mongodbResourceRef: { name: 'orders' }, backup, pointInTime }),
    );
    await belay.phase('restores.belay.dev/back', 'Succeeded');
    await untilRestorable(await nextSecond());
    expect(await (await items()).distinct('_id')).toEqual([1, 2]);
  });

  test('neither a protected MongoDB nor its namespace can be deleted', async () => {
    for (const target of ['mdb/orders', `namespace/${belay.namespace}`])
      await expect(belay.kubectl('delete', target, '--cascade=foreground', '--wait=false')).rejects.toThrow(
        'is protected from deletion',
      );
  });

  test('new pods are seeded from a snapshot, also if one is deleted meanwhile', async () => {
    await untilRestorable(await nextSecond());
    await (await items()).insertOne({ _id: 5 });
    await belay.patch('mdb/orders', { spec: { members: 3, initialSync: 'Snapshot' } });
    await until('a seed to begin', async () => (await status()).members[1]?.initialSync);
    await belay.kubectl('delete', 'pod/orders-1');
    await belay.phase('mdb/orders', 'Running');
    const seeded = { votes: 1, health: 'healthy', initialSync: { method: 'Snapshot' } };
    expect((await status()).members.slice(1)).toMatchObject([seeded, seeded]);
    expect(await (await items()).distinct('_id', {}, { readPreference: 'secondary' })).toEqual([1, 2, 5]);
  });
});
