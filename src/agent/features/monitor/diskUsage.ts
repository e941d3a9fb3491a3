/** Measures what takes the space of a member's volume. */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { MongoClient } from 'mongodb';
import { type Bytes, type Millis, SECOND } from '../../../base/units.ts';
import { STORAGE_STATS } from '../../../driver/oplog.ts';
import { type DiskUsage, LARGEST_COLLECTIONS } from '../../../protocol/diskUsage.ts';
import { keptPath } from '../../core/host/dataDirectories.ts';
import { fileBytes, readSpace, usedBytes } from '../../core/host/space.ts';
import type { Layout } from '../../core/layout.ts';

export const CATALOG_TIME: Millis = 60 * SECOND;
const LIMIT = { maxTimeMS: CATALOG_TIME };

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

/** Ranks by the sizes of files, because `$collStats` of every collection would make the server open them all. */
export async function readLargestCollections(
  client: MongoClient,
  dataPath: string,
): Promise<DiskUsage['collections']> {
  const catalog = await client
    .db('admin')
    .aggregate<{ db: string; name: string; ident: string; idxIdent?: Record<string, string> }>(
      [
        { $listCatalog: {} },
        { $match: { ident: { $exists: true } } },
        { $project: { db: 1, name: 1, ident: 1, idxIdent: 1 } },
      ],
      LIMIT,
    )
    .toArray();
  const sizes: { db: string; name: string; bytes: Bytes }[] = [];
  for (const { db, name, ident, idxIdent = {} } of catalog) {
    const files = await Promise.all(
      [ident, ...Object.values(idxIdent)].map((file) => fileBytes(join(dataPath, `${file}.wt`))),
    );
    sizes.push({ db, name, bytes: files.reduce((sum, bytes) => sum + bytes) });
  }
  const largest = sizes.sort((a, b) => b.bytes - a.bytes).slice(0, LARGEST_COLLECTIONS);
  return Promise.all(
    largest.map(async ({ db, name, bytes }) => {
      const $project = { free: '$storageStats.freeStorageSize' };
      const [stats] = await client
        .db(db)
        .collection(name)
        .aggregate([STORAGE_STATS, { $project }], LIMIT)
        .toArray();
      const namespace = `${db}.${name.replace(/^system\.buckets\./, '')}`;
      return { namespace, bytes, reusableBytes: Math.min(bytes, Number(stats?.['free'] ?? 0)) };
    }),
  );
}
