/** Volumes that Kubernetes itself binds and reclaims. The cluster's provisioner ignores reclaim policies and reservations. */
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { ownCluster } from './cluster.ts';
import { kubectl } from './kubectl.ts';

export interface VolumePool {
  readonly storageClass: string;
  remove(): Promise<void>;
}

/** Spare volumes let a claim that misses its previous volume get an empty one, as from a provisioner. */
export async function createVolumes(count: number): Promise<VolumePool> {
  const storageClass = `pool-${randomBytes(3).toString('hex')}`;
  // The controller manager deletes host paths only below /tmp.
  const directory = path.join(ownCluster()!, 'scratch/tmp', storageClass);
  const items = Array.from({ length: count }, (_, i) => {
    fs.mkdirSync(path.join(directory, String(i)), { recursive: true });
    fs.chmodSync(path.join(directory, String(i)), 0o777);
    return {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: `${storageClass}-${i}`, labels: { pool: storageClass } },
      spec: {
        storageClassName: storageClass,
        capacity: { storage: '20Gi' },
        accessModes: ['ReadWriteOnce'],
        persistentVolumeReclaimPolicy: 'Delete',
        hostPath: { path: `/tmp/${storageClass}/${i}` },
      },
    };
  });
  await kubectl(['create', '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  return {
    storageClass,
    remove: async () => {
      if (process.env['BELAY_TEST_KEEP']) return;
      await kubectl(['delete', 'pv', '-l', `pool=${storageClass}`, '--wait=false']);
      fs.rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}
