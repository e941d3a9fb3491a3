/** Direct access to the storages and replica sets that PBM is configured for. */

import type { MongoClient } from 'mongodb';
import type { StorageFiles } from '../../../../backup/storage/files.ts';
import { requireMarker } from '../../../../backup/storage/marker.ts';
import { withStorage } from '../../../../backup/stored/run.ts';
import { storageLocation } from '../../../../protocol/storage.ts';
import type { Session } from '../method.ts';
import type { PbmCollections } from './collections.ts';

export interface PbmAccess {
  withStorage<T>(work: (files: StorageFiles) => Promise<T>, profile?: string): Promise<T>;
  /** Runs `work` on the member that the pbm-agents report as the primary. */
  withPrimary<T>(replicaSet: string, work: (client: MongoClient) => Promise<T>): Promise<T>;
}

export const pbmAccess = (collections: PbmCollections, session: Session): PbmAccess => ({
  async withStorage(work, profile) {
    const storage = await collections.storage(profile);
    const { storagePaths, storageMarkers, storageCaPem: caPem } = session.goal;
    // A database's administrator can edit PBM's configuration, and this process is not confined.
    if (storage.type === 'filesystem' && storagePaths?.includes(storage.path) === false)
      throw new Error(`PBM is configured for ${storage.path}, which is not a storage of this database`);
    const marker = storageMarkers?.find(({ path }) => path === storageLocation(storage))?.file;
    const checked = { ...storage, ...(caPem && { caPem }), ...(marker && { marker }) };
    // The mount may have gone meanwhile, and then the files only seemed to be missing.
    return withStorage(checked, session.signal, (files) => work(files).finally(() => requireMarker(checked)));
  },
  async withPrimary(replicaSet, work) {
    const node = (await collections.nodes()).find(
      (one) => one.replicaSet === replicaSet && one.alive && one.primary,
    );
    if (node === undefined) throw new Error(`replica set ${replicaSet} has no primary`);
    return session.cluster.withMember(node.host, work);
  },
});
