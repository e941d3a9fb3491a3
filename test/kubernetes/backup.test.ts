// @module-tag backup
// @module-tag restore
/** Logical backups through the custom resources, with PBM in the pods and a real S3 service on the node. */

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { resource, s3Keys, s3Storage } from '../support/kubernetes/recovery.ts';
import { PBM_SCHEDULES } from '../support/pbmSchedules.ts';
import { startS3, type TestS3 } from '../support/s3.ts';

const NODE_ADDRESS = '10.244.0.1';
const BACKUP = { storage: 'main', schedules: PBM_SCHEDULES };
let belay: Installation;
let s3: TestS3;

const itemsOf = async (secret: string) => (await belay.connect(secret)).db('shop').collection('items');

describe.skipIf(ownCluster() === undefined)('backups in pods', () => {
  beforeAll(async () => {
    s3 = await startS3({ address: NODE_ADDRESS });
    belay = await Installation.create('backup');
    await belay.apply(s3Keys(s3), s3Storage(s3));
  });
  afterAll(async () => {
    await belay?.remove();
    await s3?.close();
  });

  test('A11.2 B5.2 a replica set is backed up, and restored after its pod was replaced', async () => {
    const mongodbResourceRef = { name: 'orders' };
    await belay.apply(mongodb('orders', { members: 1, backup: BACKUP }));
    await belay.phase('mdb/orders', 'Running');
    const secret = await belay.addUser('orders');
    const items = await itemsOf(secret);
    await items.insertOne({ written: 'before' });
    await belay.apply(resource('Backup', 'orders', { mongodbResourceRef, type: 'logical' }));
    await belay.phase('backups.belay.dev/orders', 'Succeeded');
    await items.insertOne({ written: 'after' });
    await belay.kubectl('delete', 'pod/orders-0');
    await belay.apply(resource('Restore', 'orders', { mongodbResourceRef, backup: 'orders' }));
    await belay.phase('restores.belay.dev/orders', 'Succeeded');
    await belay.phase('mdb/orders', 'Running');
    expect(await (await itemsOf(secret)).distinct('written')).toEqual(['before']);
    await belay.phase('backupstorages.belay.dev/main', 'Ready');
  });

  test('A11.5 B2.10 a backup outlives its database, fills a new one, and is deleted with its files', async () => {
    await belay.kubectl('delete', 'mdbu/orders-app', 'mdb/orders', '--timeout=240s');
    await belay.apply(mongodb('copy', { members: 1, backup: BACKUP, dataSource: { backup: 'orders' } }));
    await belay.phase('mdb/copy', 'Running');
    expect(await (await itemsOf(await belay.addUser('copy'))).distinct('written')).toEqual(['before']);
    const pbmName = String((await belay.get('backups.belay.dev/orders')).status?.['pbmName']);
    const files = async () =>
      (await s3.keys(`${belay.namespace}/orders-`)).filter((key) => key.includes(pbmName));
    expect(await files()).not.toEqual([]);
    await belay.kubectl('annotate', 'backups.belay.dev/orders', 'belay.dev/delete-files=true');
    await belay.kubectl('delete', 'backups.belay.dev/orders', '--timeout=240s');
    expect(await files()).toEqual([]);
  });
});
