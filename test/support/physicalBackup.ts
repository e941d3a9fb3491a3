/** Physical backups of MongoDB Community. PBM needs Percona Server to take one, but not to restore it. */
import { cpSync, globSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { BSON, type MongoClient } from 'mongodb';
import { merge } from '../../src/operator/plan/merge.ts';
import { Backups } from './backups.ts';
import type { Database } from './database.ts';

const NOT_COPIED = /\.lock$|^diagnostic\.data|Preplog|Tmplog|^WiredTigerStat|^\.|^_tmp/;

/** PBM records these defaults in a backup. Without them, it gives its temporary mongod empty compressors. */
const STORAGE_DEFAULTS = {
  wiredTiger: {
    engineConfig: { journalCompressor: 'snappy' },
    collectionConfig: { blockCompressor: 'snappy' },
    indexConfig: { prefixCompression: true },
  },
};

/**
 * Copies the files of a locked member beside a logical backup of the replica set, whose metadata and settings record it
 * reuses.
 */
export async function writePhysicalBackup(db: Database, member: MongoClient, logical: string): Promise<void> {
  const { destination, pbmName } = await new Backups(db).finished(logical);
  const read = (file: string) => JSON.parse(readFileSync(`${destination}/${file}`, 'utf8'));
  const name = new Date().toISOString().replace(/\.\d+/, '');
  const directory = `${destination}/${name}/${db.name}`;
  const admin = member.db('admin');
  const { storage } = (await admin.command({ getCmdLineOpts: 1 }))['parsed'];
  await admin.command({ fsync: 1, lock: true });
  const { ts } = (await admin.command({ hello: 1 }))['lastWrite'].opTime;
  const files = globSync('**', { cwd: storage.dbPath })
    .filter((file) => !NOT_COPIED.test(file) && statSync(`${storage.dbPath}/${file}`).isFile())
    .map((filename) => {
      cpSync(`${storage.dbPath}/${filename}`, `${directory}/${filename}`);
      const { size } = statSync(`${directory}/${filename}`);
      return { filename, offset: 0, length: 0, fileSize: size, stgSize: size, fmode: 0o600 };
    });
  await admin.command({ fsyncUnlock: 1 });
  writeFileSync(`${directory}/filelist.pbm`, Buffer.concat(files.map((file) => BSON.serialize(file))));
  for (const file of globSync('belay*', { cwd: `${destination}/${pbmName}` }))
    cpSync(`${destination}/${pbmName}/${file}`, `${destination}/${name}/${file}`);
  const manifest = { sizes: {}, indexOptions: {}, settings: read(`${name}/belay.json`).settings };
  writeFileSync(`${destination}/${name}/belay.json`, JSON.stringify(manifest));
  const common = {
    ...{ status: 'done', start_ts: ts.t, last_transition_ts: ts.t, last_write_ts: { T: ts.t, I: ts.i } },
    size: files.reduce((sum, { fileSize }) => sum + fileSize, 0),
  };
  const replsets = [{ ...common, name: db.name, mongod_opts: { storage: merge(STORAGE_DEFAULTS, storage) } }];
  const meta = {
    ...read(`${pbmName}.pbm.json`),
    ...common,
    name,
    type: 'physical',
    compression: 'none',
    replsets,
  };
  writeFileSync(`${destination}/${name}.pbm.json`, JSON.stringify(meta));
}
