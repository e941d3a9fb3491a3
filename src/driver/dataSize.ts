import type { Db } from 'mongodb';
import { type Bytes, MINUTE, type Millis } from '../base/units.ts';
import { whileProgressing } from '../system/progress.ts';

const BATCH = 20;
const STALL_LIMIT: Millis = 30 * MINUTE;

/** The size on disk, without the oplog. `listDatabases` visits every collection and index, so it gets a few databases at a time. */
export const readDataSize = (db: Db): Promise<Bytes> =>
  whileProgressing({ what: 'listDatabases', limit: STALL_LIMIT }, async ({ advance }) => {
    const all = await db.admin().listDatabases({ nameOnly: true });
    const names = all.databases.flatMap(({ name }) => (name === 'local' ? [] : name));
    let size = 0;
    while (names.length > 0) {
      const { databases } = await db
        .admin()
        .listDatabases({ filter: { name: { $in: names.splice(0, BATCH) } } });
      for (const { sizeOnDisk = 0 } of databases) size += Number(sizeOnDisk);
      advance();
    }
    return size;
  });
