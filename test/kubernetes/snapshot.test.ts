/** A snapshot and its restores through the custom resources, with restic in the pod and a real S3 service on the node. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { startS3, type TestS3 } from '../support/s3.ts';

const NODE_ADDRESS = '10.244.0.1';
const mongodbResourceRef = { name: 'orders' };
let belay: Installation;
let s3: TestS3;

const resource = (kind: string, name: string, spec: object) => ({
  apiVersion: 'belay.dev/v1',
  kind,
  metadata: { name },
  spec,
});

describe.skipIf(ownCluster() === undefined)('snapshots in pods', () => {
  beforeAll(async () => {
    s3 = await startS3({ address: NODE_ADDRESS });
    belay = await Installation.create('snapshot');
    const { bucket, endpointUrl, accessKeyId, secretAccessKey } = s3;
    const secret = (name: string, stringData: object) => ({
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name },
      stringData,
    });
    await belay.apply(
      secret('keys', { accessKeyId, secretAccessKey }),
      secret('snapshots', { password: 'correct horse battery staple' }),
      resource('BackupStorage', 'main', {
        type: 'S3',
        bucket,
        endpointUrl,
        credentialsSecretRef: { name: 'keys' },
        encryption: { passwordSecretKeyRef: { name: 'snapshots' } },
      }),
    );
  });
  afterAll(async () => {
    await belay?.remove();
    await s3?.close();
  });

  test('a snapshot is restored, also after the only volume was deleted', async () => {
    const spec = { members: 1, backup: { storage: 'main' } };
    await belay.apply(mongodb('orders', spec));
    await belay.phase('mdb/orders', 'Running');
    const items = (await belay.connect(await belay.addUser('orders'))).db('shop').collection('items');
    await items.insertOne({ written: 'before' });
    await belay.apply(resource('Backup', 'first', { mongodbResourceRef, type: 'snapshot' }));
    await belay.phase('backups.belay.dev/first', 'Succeeded');
    await items.insertOne({ written: 'after' });
    const restore = async (name: string): Promise<unknown> => {
      await belay.apply(resource('Restore', name, { mongodbResourceRef, backup: 'first' }));
      await belay.phase(`restores.belay.dev/${name}`, 'Succeeded');
      await belay.phase('mdb/orders', 'Running');
      return (await belay.connect(await belay.addUser('orders')))
        .db('shop')
        .collection('items')
        .distinct('written');
    };
    expect(await restore('back')).toEqual(['before']);
    await belay.kubectl('delete', 'pvc/data-orders-0', 'pod/orders-0');
    expect(await restore('rebuild')).toEqual(['before']);
  });
});
