import type { Db } from 'mongodb';
import { type Bytes, MINUTE, type Millis } from '../base/units.ts';
import type { DatabaseSize } from '../protocol/monitor.ts';
import { whileProgressing } from '../system/progress.ts';

const BATCH = 20;
const STALL_LIMIT: Millis = 30 * MINUTE;

/**
 * The sizes on disk, without `local`, which has the oplog. `listDatabases` visits every collection and index, so it gets
 * a few databases at a time.
 */
export const readDatabaseSizes = (db: Db): Promise<readonly DatabaseSize[]> =>
  whileProgressing({ what: 'listDatabases', limit: STALL_LIMIT }, async ({ advance }) => {
    const all = await db.admin().listDatabases({ nameOnly: true });
    const names = all.databases.flatMap(({ name }) => (name === 'local' ? [] : name));
    const sizes: DatabaseSize[] = [];
    while (names.length > 0) {
      const { databases } = await db
        .admin()
        .listDatabases({ filter: { name: { $in: names.splice(0, BATCH) } } });
      for (const { name, sizeOnDisk = 0 } of databases) sizes.push({ name, bytes: Number(sizeOnDisk) });
      advance();
    }
    return sizes;
  });

export const totalBytes = (sizes: readonly DatabaseSize[]): Bytes =>
  sizes.reduce((sum, { bytes }) => sum + bytes, 0);

export const readDataSize = (db: Db): Promise<Bytes> => readDatabaseSizes(db).then(totalBytes);
