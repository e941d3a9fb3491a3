// @module-tag restore
/** The data that a restore keeps outlasts the control plane's volume. */

import { expect, onTestFinished, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { resource, snapshotStorage } from '../support/kubernetes/recovery.ts';
import { PBM_SCHEDULES } from '../support/pbmSchedules.ts';
import { startS3 } from '../support/s3.ts';

const NODE_ADDRESS = '10.244.0.1';
const mongodbResourceRef = { name: 'orders' };

test.runIf(ownCluster())(
  'a restore is undone after a recovery from the record',
  { timeout: 1_500_000 },
  async () => {
    const s3 = await startS3({ address: NODE_ADDRESS });
    onTestFinished(() => s3.close());
    const belay = await Installation.create('kept');
    onTestFinished(() => belay.remove());
    await belay.apply(
      ...snapshotStorage(s3),
      mongodb('orders', { members: 1, backup: { storage: 'main', schedules: PBM_SCHEDULES } }),
    );
    await belay.phase('mdb/orders', 'Running');
    const user = await belay.addUser('orders');
    const items = async () => (await belay.connect(user)).db('shop').collection('items');
    const run = async (kind: string, name: string, spec: object): Promise<void> => {
      await belay.apply(resource(kind, name, { mongodbResourceRef, ...spec }));
      await belay.phase(`${kind.toLowerCase()}s.belay.dev/${name}`, 'Succeeded');
      await belay.phase('mdb/orders', 'Running');
    };
    await (await items()).insertOne({ written: 'before' });
    await run('Backup', 'first', { type: 'snapshot' });
    await (await items()).insertOne({ written: 'later' });
    await run('Restore', 'back', { backup: 'first', pauseExpiry: true });
    expect(await (await items()).distinct('written')).toEqual(['before']);

    // This changes the record once more, so that it is known to be newer than the restore.
    const version = async () => (await belay.secret('orders-recovery-record'))['version'];
    const before = await version();
    await run('Operation', 'resume', { type: 'ResumeExpiry' });
    await until('a new record', async () => (await version()) !== before);
    await belay.kubectl('delete', 'pvc/data-belay-server-0', 'pod/belay-server-0');
    const ready = () => belay.cli('get', 'mongodb', 'orders', '-n', belay.namespace).catch(String);
    await expect.poll(ready, { timeout: 400_000, interval: 3_000 }).toMatch(/orders .* Ready/);

    const back = async () => (await belay.get('restores.belay.dev/back')).status;
    await until('the undo to be offered', async () => (await back())?.['undoUntil']);
    expect(await belay.kubectl('get', 'events', '--field-selector=reason=Gone', '-o=name')).toBe('');
    await run('Restore', 'undo', { undo: 'back' });
    await until('the undo to be withdrawn', async () => (await back())?.['undoUntil'] === undefined);
    expect(await back()).toMatchObject({ phase: 'Succeeded' });
    expect(await (await items()).distinct('written')).toEqual(['before', 'later']);
  },
);
