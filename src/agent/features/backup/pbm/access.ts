/** Direct access to the storages and replica sets that PBM is configured for. */

import type { MongoClient } from 'mongodb';
import type { StorageFiles } from '../../../../backup/storage/files.ts';
import { requireMarker } from '../../../../backup/storage/marker.ts';
import { withStorage } from '../../../../backup/stored/run.ts';
import { MINUTE, SECOND } from '../../../../base/units.ts';
import { type StorageMarker, storageLocation } from '../../../../protocol/storage.ts';
import { dropClient } from '../../../core/database/mongo.ts';
import type { PbmCollections } from './collections.ts';

export interface PbmAccess {
  withStorage<T>(work: (files: StorageFiles) => Promise<T>, profile?: string): Promise<T>;
  withPrimary<T>(replicaSet: string, work: (client: MongoClient) => Promise<T>): Promise<T>;
  /** Asks the cluster for the primary, instead of the pbm-agents. */
  readonly withClusterPrimary: PbmAccess['withPrimary'];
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
    return watched(connect(node.host), signal, work);
  },
  async withClusterPrimary(replicaSet, work) {
    const ifPrimary = (host: string): Promise<string> =>
      watched(connect(host), signal, async (client) => {
        const hello = await client.db('admin').command({ hello: 1 }, { timeoutMS: 10 * SECOND });
        return hello['isWritablePrimary'] ? host : Promise.reject();
      });
    const primary = await Promise.any((await collections.hostsOf(replicaSet)).map(ifPrimary)).catch(
      () => null,
    );
    if (primary === null) throw new Error(`replica set ${replicaSet} has no primary`);
    return watched(connect(primary), signal, work);
  },
});

/** Closes the client in the end. */
function watched<T>(
  client: MongoClient,
  signal: AbortSignal,
  work: (client: MongoClient) => Promise<T>,
): Promise<T> {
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
}
