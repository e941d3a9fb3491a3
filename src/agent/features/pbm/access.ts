/** Direct access to the storages and replica sets that PBM is configured for. */

import type { MongoClient } from 'mongodb';
import type { StorageFiles } from '../../../backup/storage/files.ts';
import { requireMarker } from '../../../backup/storage/marker.ts';
import { withStorage } from '../../../backup/stored/run.ts';
import { MINUTE } from '../../../base/units.ts';
import { type StorageMarker, storageLocation } from '../../../protocol/pbm.ts';
import { dropClient } from '../../core/database/mongo.ts';
import type { PbmCollections } from './collections.ts';

export interface PbmAccess {
  withStorage<T>(work: (files: StorageFiles) => Promise<T>, profile?: string): Promise<T>;
  withPrimary<T>(replicaSet: string, work: (client: MongoClient) => Promise<T>): Promise<T>;
}

interface Options {
  readonly collections: PbmCollections;
  readonly signal: AbortSignal;
  readonly storageCaPem: () => string | undefined;
  readonly storagePaths: () => readonly string[] | undefined;
  readonly storageMarkers: () => readonly StorageMarker[] | undefined;
  /** Logs in to `host:port` as a member. */
  readonly connect: (peer: string) => MongoClient;
}

export const pbmAccess = ({
  collections,
  signal,
  storageCaPem,
  storagePaths,
  storageMarkers,
  connect,
}: Options): PbmAccess => ({
  async withStorage(work, profile) {
    const storage = await collections.storage(profile);
    // A database's administrator can edit PBM's configuration, and this process is not confined.
    if (storage.type === 'filesystem' && storagePaths()?.includes(storage.path) === false)
      throw new Error(`PBM is configured for ${storage.path}, which is not a storage of this database`);
    const caPem = storageCaPem();
    const marker = storageMarkers()?.find(({ path }) => path === storageLocation(storage))?.file;
    const checked = { ...storage, ...(caPem && { caPem }), ...(marker && { marker }) };
    // The mount may have gone meanwhile, and then the files only seemed to be missing.
    return withStorage(checked, signal, (files) => work(files).finally(() => requireMarker(checked)));
  },
  async withPrimary(replicaSet, work) {
    const node = (await collections.nodes()).find(
      (one) => one.replicaSet === replicaSet && one.alive && one.primary,
    );
    if (node === undefined) throw new Error(`replica set ${replicaSet} has no primary`);
    const client = connect(node.host);
    const close = (): void => dropClient(client);
    signal.addEventListener('abort', close);
    // An index build has no time limit, so a second connection notices a frozen server.
    const ping = (): unknown =>
      client
        .db('admin')
        .command({ ping: 1 }, { timeoutMS: 2 * MINUTE })
        .catch(close);
    const watchdog = setInterval(ping, MINUTE).unref();
    return work(client).finally(() => {
      clearInterval(watchdog);
      signal.removeEventListener('abort', close);
      close();
    });
  },
});
