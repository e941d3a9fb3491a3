/** Measures what takes the space of a member's volume. */

import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Document, MongoClient } from 'mongodb';
import { METADATA_FILES, WantedNamespaces } from '../../../backup/replay/neededData.ts';
import { type Bytes, type Millis, SECOND } from '../../../base/units.ts';
import { publicName } from '../../../collections/collectionKind.ts';
import { splitNamespace } from '../../../collections/namespace.ts';
import { NAMESPACE_NOT_FOUND, unless } from '../../../driver/command.ts';
import { STORAGE_STATS } from '../../../driver/oplog.ts';
import { isWholeDatabase } from '../../../model/kinds/restoreNames.ts';
import { type CopySize, type CopySpace, totalSize } from '../../../protocol/copySpace.ts';
import { type CollectionFiles, type DiskUsage, LARGEST_COLLECTIONS } from '../../../protocol/diskUsage.ts';
import { readMembers, readReplicaSetSpace, sizeOfCollection } from '../../core/database/replicaSetSpace.ts';
import { keptPath } from '../../core/host/dataDirectories.ts';
import { fileBytes, readSpace, usedBytes } from '../../core/host/space.ts';
import type { Layout } from '../../core/layout.ts';

export const CATALOG_TIME: Millis = 60 * SECOND;
const LIMIT = { maxTimeMS: CATALOG_TIME };
/** How long a member may take to report its disk, within the time of one query. */
const MEMBER_TIME: Millis = 2.5 * SECOND;
const NOT_SUPPORTED_ON_VIEW = 166;

/** `service` is the directory of the member's logs, which may be on another file system. */
export async function readDirectorySizes(
  volume: ReturnType<Layout['volume']>,
  service: string,
): Promise<Omit<DiskUsage, 'collections'>> {
  const [dataBytes, keptBytes] = [await usedBytes(volume.data), await usedBytes(keptPath(volume))];
  const isShared = (await stat(service)).dev === (await stat(volume.data)).dev;
  const own = (await usedBytes(volume.folder)) + (isShared ? await usedBytes(service) : 0);
  const { totalBytes = 0, freeBytes = 0 } = readSpace(volume.data) ?? {};
  return {
    dataBytes,
    keptBytes,
    workBytes: Math.max(0, own - dataBytes - keptBytes),
    otherBytes: Math.max(0, totalBytes - freeBytes - own),
  };
}

/** An entry of `$listCatalog`. A view has no `ident`. */
interface Listed {
  readonly db: string;
  readonly name: string;
  readonly viewOn?: string;
  readonly ident?: string;
  readonly idxIdent?: Readonly<Record<string, string>>;
}

const listCatalog = (client: MongoClient, $match: Document): Promise<readonly Listed[]> =>
  client
    .db('admin')
    .aggregate<Listed>(
      [{ $listCatalog: {} }, { $match }, { $project: { db: 1, name: 1, viewOn: 1, ident: 1, idxIdent: 1 } }],
      LIMIT,
    )
    .toArray();

const filesOf = ({ ident, idxIdent = {} }: Listed): readonly string[] =>
  ident === undefined ? [] : [ident, ...Object.values(idxIdent)].map((file) => `${file}.wt`);

async function sizeOf(dataPath: string, files: readonly string[]): Promise<Bytes> {
  let total = 0;
  for (const file of files) total += await fileBytes(join(dataPath, file));
  return total;
}

export async function readCollectionFiles(
  client: MongoClient,
  dataPath: string,
  namespaces: readonly string[],
): Promise<CollectionFiles> {
  const wanted = new WantedNamespaces(namespaces);
  const catalog = await listCatalog(client, { db: { $in: ['admin', 'config', ...wanted.databases] } });
  const byName = new Map(catalog.map((entry) => [`${entry.db}.${entry.name}`, entry]));
  const needed = new Set(catalog.filter(({ db, name }) => wanted.needs(`${db}.${name}`)));
  // The loop also visits the entries that it adds, so it follows a view on a view.
  for (const { db, viewOn } of needed) {
    const source = viewOn && byName.get(`${db}.${viewOn}`);
    if (source) needed.add(source);
  }
  const databases = new Set(catalog.map(({ db }) => `${db}.*`));
  return {
    bytes: await sizeOf(dataPath, [...METADATA_FILES, ...[...needed].flatMap(filesOf)]),
    found: namespaces.filter((namespace) => byName.has(namespace) || databases.has(namespace)),
  };
}

/** Zero for a view, and for a namespace that does not exist. */
async function readCopySize(client: MongoClient, namespace: string): Promise<CopySize> {
  const [db, name] = splitNamespace(namespace);
  if (!isWholeDatabase(namespace)) {
    const stats = client.db(db).command({ collStats: name });
    return sizeOfCollection((await unless([NAMESPACE_NOT_FOUND, NOT_SUPPORTED_ON_VIEW], stats)) ?? {});
  }
  // The free space in the files is not subtracted, because the server would have to open them all.
  const { objects, dataSize, storageSize, indexSize } = await client.db(db).command({ dbStats: 1 });
  return sizeOfCollection({ count: objects, size: dataSize, storageSize, totalIndexSize: indexSize });
}

export async function readCopySpace(
  client: MongoClient,
  peerAt: (host: string) => MongoClient,
  namespaces: readonly string[],
): Promise<CopySpace> {
  const set = await readMembers(client);
  const [replicaSet, ...sizes] = await Promise.all([
    readReplicaSetSpace(set, ({ host, isSelf }) => (isSelf ? client : peerAt(host)), MEMBER_TIME),
    ...namespaces.map((namespace) => readCopySize(client, namespace)),
  ]);
  return { size: totalSize(sizes), replicaSet };
}

/** Ranks by the sizes of files, because `$collStats` of every collection would make the server open them all. */
export async function readLargestCollections(
  client: MongoClient,
  dataPath: string,
): Promise<DiskUsage['collections']> {
  const sizes: { db: string; name: string; bytes: Bytes }[] = [];
  for (const entry of await listCatalog(client, { ident: { $exists: true } }))
    sizes.push({ db: entry.db, name: entry.name, bytes: await sizeOf(dataPath, filesOf(entry)) });
  const largest = sizes.sort((a, b) => b.bytes - a.bytes).slice(0, LARGEST_COLLECTIONS);
  return Promise.all(
    largest.map(async ({ db, name, bytes }) => {
      const $project = { free: '$storageStats.freeStorageSize' };
      const [stats] = await client
        .db(db)
        .collection(name)
        .aggregate([STORAGE_STATS, { $project }], LIMIT)
        .toArray();
      const namespace = `${db}.${publicName(name)}`;
      return { namespace, bytes, reusableBytes: Math.min(bytes, Number(stats?.['free'] ?? 0)) };
    }),
  );
}
