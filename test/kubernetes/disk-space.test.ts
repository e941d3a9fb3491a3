// @module-tag health
/** A member's volume is a small tmpfs. The test resizes it as a CSI driver would. */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { operate } from '../support/kubernetes/adoption.ts';
import { clusterPid, ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { kubectl, until } from '../support/kubernetes/kubectl.ts';
import { snapshotStorage } from '../support/kubernetes/recovery.ts';
import { run } from '../support/kubernetes/tools.ts';
import { startS3 } from '../support/s3.ts';

const CLASS = `small-${randomBytes(3).toString('hex')}`;
const DIRECTORY = `/tmp/${CLASS}`;
const CLAIM = 'pvc/data-orders-0';
let belay: Installation;

function onNode(script: string) {
  const namespaces = `/proc/${clusterPid(ownCluster()!)}/ns`;
  const options = [`--mount=${namespaces}/mnt`, `--pid=${namespaces}/pid_for_children`];
  return run('nsenter', [...options, 'sh', '-c', script]);
}
const requested = () => belay.kubectl('get', CLAIM, '-o=jsonpath={.spec.resources.requests.storage}');
const untilRequested = (size: string) =>
  until(`a request for ${size}`, async () => (await requested()) === size);

/** Leaves this many MiB free. */
const fillUpTo = (freeMiB: number) =>
  onNode(
    `cd ${DIRECTORY} && rm -f ballast && fallocate -l $(($(df -m --output=avail . | tail -1) - ${freeMiB}))M ballast`,
  );

async function expandTo(mebibytes: number): Promise<void> {
  await onNode(`mount -o remount,size=${mebibytes}m ${DIRECTORY}`);
  const status = `status: {capacity: {storage: ${mebibytes}Mi}}`;
  await belay.kubectl('patch', CLAIM, '--subresource', 'status', '-p', status);
  await belay.phase('mdb/orders', 'Running');
}

describe.skipIf(ownCluster() === undefined)('a small volume', () => {
  beforeAll(async () => {
    await onNode(`mkdir ${DIRECTORY} && mount -t tmpfs -o size=2g,mode=777 tmpfs ${DIRECTORY}`);
    const metadata = { name: CLASS };
    const spec = {
      storageClassName: CLASS,
      capacity: { storage: '2Gi' },
      accessModes: ['ReadWriteOnce'],
      hostPath: { path: DIRECTORY },
    };
    const items = [
      { apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass', metadata, provisioner: 'belay.dev/none' },
      { apiVersion: 'v1', kind: 'PersistentVolume', metadata, spec },
    ];
    await kubectl(['create', '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    belay = await Installation.create('disk-space');
    await belay.apply(
      mongodb('orders', {
        members: 1,
        storage: { class: CLASS, size: '2Gi', maxSize: '4Gi' },
        additionalMongodConfig: { setParameter: { minSnapshotHistoryWindowInSeconds: 3 } },
      }),
    );
    await belay.phase('mdb/orders', 'Running');
  });
  afterAll(async () => {
    await belay?.remove();
    await kubectl(['delete', `pv/${CLASS}`, `storageclass/${CLASS}`, '--wait=false']);
    await onNode(`rm -f ${DIRECTORY}/ballast; umount --lazy ${DIRECTORY}`);
  });

  test('an Operation returns the space of deleted documents', async () => {
    const client = await belay.connect(await belay.addUser('orders'));
    const events = client.db('shop').collection('events');
    const size = async () => {
      await client.db('admin').command({ fsync: 1 });
      return (await client.db('shop').command({ collStats: 'events' }))['totalSize'];
    };
    await events.insertMany(
      Array.from({ length: 4_000 }, (_, n) => ({ n: n % 10, data: randomBytes(5_000) })),
    );
    const before = await size();
    await events.deleteMany({ n: { $ne: 0 } });
    await operate(belay, 'orders', 'Compact');
    expect(await size()).toBeLessThan(before / 2);
  });

  test('a StorageClass that forbids expansion is named, and the volume grows once it is allowed', async () => {
    expect(await requested()).toBe('2Gi');
    await fillUpTo(350);
    const message = await until('the refusal', async () => {
      const { status } = await belay.get<{ status: { phase: string; warnings?: string[] } }>('mdb/orders');
      return status.phase === 'Running' && status.warnings?.find((text) => text.includes('Cannot expand'));
    });
    expect(message).toMatch(/allowVolumeExpansion.*spec\.storage\.maxSize/);
    await kubectl(['patch', `storageclass/${CLASS}`, '-p', 'allowVolumeExpansion: true']);
    await untilRequested('3Gi');
    await expandTo(3_072);
    expect(await requested()).toBe('3Gi');
  });

  test('the last step stops at the maximum, and removing the field shrinks and restarts nothing', async () => {
    const pod = () => belay.kubectl('get', 'pod/orders-0', '-o=jsonpath={.metadata.uid}');
    const before = await pod();
    await fillUpTo(350);
    await untilRequested('4Gi');
    await expandTo(4_096);
    await belay.patch('mdb/orders', { spec: { storage: { maxSize: null } } });
    await belay.phase('mdb/orders', 'Running');
    expect([await requested(), await pod()]).toEqual(['4Gi', before]);
  });

  test('a recovery expands its new volume until the snapshot fits', { timeout: 600_000 }, async () => {
    const s3 = await startS3({ address: '10.244.0.1' });
    onTestFinished(() => s3.close());
    await onNode(`rm ${DIRECTORY}/ballast`);
    await belay.apply(...snapshotStorage(s3));
    const backup = {
      storage: 'main',
      recoveryWindow: '1d',
      snapshotMethod: 'Locked',
      proof: { enabled: false },
    };
    await belay.patch('mdb/orders', { spec: { backup } });
    await until('a snapshot', () =>
      belay.kubectl('get', 'mdb/orders', '-o=jsonpath={.status.backup.latestPosition}'),
    );
    await belay.kubectl('delete', 'mdb/orders', CLAIM, '--timeout=5m');
    await onNode(`find ${DIRECTORY} -mindepth 1 -delete && mount -o remount,size=800m ${DIRECTORY}`);
    await kubectl(['patch', `pv/${CLASS}`, '-p', 'spec: {claimRef: null, capacity: {storage: 800Mi}}']);
    const storage = { class: CLASS, size: '800Mi', maxSize: '4Gi' };
    await belay.apply(mongodb('orders', { members: 1, storage, backup, dataSource: { storage: 'main' } }));
    await until('the claim', () => requested().catch(() => false));
    await untilRequested('2Gi');
    await expandTo(2_048);
    const client = await belay.connect(await belay.addUser('orders'));
    expect(await client.db('shop').collection('events').countDocuments()).toBe(400);
  });
});
