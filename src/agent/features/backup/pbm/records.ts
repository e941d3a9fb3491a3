/**
 * Writes PBM's records of the backups and oplog chunks on its main storage. PBM's own resync sends several requests for
 * every file, one at a time, which takes an hour on a storage with a year of oplog.
 */

import { type Db, type Document, Timestamp, type UpdateOptions } from 'mongodb';
import { chunkSizes, parseOplogFiles, SUFFIXES, sizesOf } from '../../../../backup/pbm/layout.ts';
import { backupMetadata } from '../../../../backup/pbm/metadata.ts';
import { isArchiveError } from '../../../../backup/storage/coldStorage.ts';
import { DamagedFile } from '../../../../backup/storage/documents.ts';
import { inBatches, readParsed, type StorageFiles } from '../../../../backup/storage/files.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { timeLimit } from '../../../../driver/command.ts';
import { compareSeries, PBM_VERSION } from '../../../../model/index.ts';

const majority = (): UpdateOptions => ({
  ...timeLimit(),
  ignoreUndefined: true,
  writeConcern: { w: 'majority' },
});
const ON_MAIN_STORAGE = { 'store.profile': null };
const CHUNKS_PER_WRITE = 5_000;
/** Up to this number of files, PBM's resync is quick. */
const FEW_FILES = 1_000;

/** The fields of a metadata file, and of its replica sets, whose names in a record are known. */
const KNOWN_FIELDS: ReadonlySet<string> = new Set(
  `type opid name src_backup shardRemap nss sel_users_and_roles replsets compression store size size_uncompressed
  mongodb_version fcv start_ts last_transition_ts first_write_ts last_write_ts hb status conditions n error pbm_version
  balancer journal files dump_name oplog_name iscs configshard node mongod_opts mongo_version this_id`.split(
    /\s+/,
  ),
);

/** Only PBM's resync can write the record. */
export class UnknownFormat extends Error {}

/** The records are not a documented interface, so a later PBM may change them. */
export const knowsRecordsOf = (pbmVersion: string): boolean => compareSeries(pbmVersion, PBM_VERSION) <= 0;

export interface Records {
  readonly admin: Db;
  readonly files: StorageFiles;
  /** The `storage` of PBM's configuration. */
  readonly store: Document;
  readonly progress: (message: string) => void;
}

/** False also if PBM has yet to initialise the storage, which only its resync does. */
export async function hasLongHistory(files: StorageFiles): Promise<boolean> {
  let count = 0;
  for await (const _ of files.list(''))
    if (++count > FEW_FILES) return (await files.read('.pbm.init')) !== null;
  return false;
}

/** `pbm config` starts a resync unless it finds its storage already set. `moved`: the records describe another location. */
export async function presetStorage({ admin, store }: Records, moved: boolean): Promise<void> {
  const config = admin.collection('pbmConfig');
  if (moved) {
    await config.updateOne({ profile: null }, { $set: { 'pitr.enabled': false } }, majority());
    await admin.collection('pbmBackups').deleteMany(ON_MAIN_STORAGE, majority());
    await admin.collection('pbmPITRChunks').deleteMany({}, majority());
  }
  await config.updateOne(
    { profile: { $ne: true } },
    { $set: { storage: store } },
    { ...majority(), upsert: true },
  );
}

/** Records one backup, and the chunks that continue it up to `time`. */
export async function recordForRestore(records: Records, backup: string, time?: Millis): Promise<void> {
  const record = await recordBackup(records, `${backup}.pbm.json`);
  if (record === null) throw new DamagedFile(`${backup}.pbm.json`);
  if (time === undefined) return;
  const from: Timestamp = record['last_write_ts'];
  const to = new Timestamp({ t: Math.floor(time / SECOND), i: 0 });
  for (const { name: rs } of record['replsets'])
    await recordChunks(records, { rs, end_ts: { $gte: from }, start_ts: { $lte: to } }, () =>
      chunkSizes(records.files, rs, from, time),
    );
}

export async function recordAll(records: Records): Promise<void> {
  const { admin, files, progress } = records;
  const keys: string[] = [];
  for await (const { key } of files.list('', { shallow: true }))
    if (key.endsWith('.pbm.json')) keys.push(key);
  const names: string[] = [];
  await inBatches(keys, async (key) => {
    const record = await recordBackup(records, key).catch((error: unknown) =>
      isArchiveError(error) ? null : Promise.reject(error),
    );
    if (record !== null) progress(`read ${names.push(record['name'])} of ${keys.length} backups`);
  });
  await admin.collection('pbmBackups').deleteMany({ ...ON_MAIN_STORAGE, name: { $nin: names } }, majority());
  await recordChunks(records, {}, () => sizesOf(files, 'pbmPitr/'));
  // As a resync does. PBM saves no oplog while it has the record of a restore that is newer than its last backup.
  await admin.collection('pbmRestores').deleteMany({}, majority());
}

/** A metadata file differs from its record in the form of timestamps and in the name of one field. */
function parseRecord(data: Buffer): Document {
  const meta = JSON.parse(String(data), (_, value) =>
    typeof value?.T === 'number' && typeof value.I === 'number'
      ? new Timestamp({ t: value.T, i: value.I })
      : value,
  );
  const replsets = meta.replsets.map(({ backup_name, ...set }: Document) => ({
    ...set,
    ...(backup_name && { dump_name: backup_name }),
  }));
  backupMetadata.parse(meta);
  return { ...meta, replsets };
}

/** Null if the file is missing or damaged. */
async function recordBackup({ admin, files, store }: Records, key: string): Promise<Document | null> {
  const record = await readParsed(files, key, parseRecord);
  if (record === null) return null;
  if (![record, ...record['replsets']].flatMap(Object.keys).every((field) => KNOWN_FIELDS.has(field)))
    throw new UnknownFormat();
  await admin
    .collection('pbmBackups')
    .replaceOne({ name: record['name'] }, { ...record, store }, { ...majority(), upsert: true });
  return record;
}

/** The records in `scope` are read before the files are listed, so a chunk that PBM saves meanwhile keeps its record. */
async function recordChunks(
  { admin, progress }: Records,
  scope: Document,
  list: () => Promise<ReadonlyMap<string, number>>,
): Promise<void> {
  const collection = admin.collection('pbmPITRChunks');
  const found = await collection.find(scope, { ...timeLimit(), projection: { fname: 1 } }).toArray();
  const known = new Set(found.map(({ fname }) => fname));
  const sizes = await list();
  const added = parseOplogFiles([...sizes.keys()].filter((key) => !known.has(key)));
  const writes = [
    ...found.flatMap(({ _id, fname }) => (sizes.has(fname) ? [] : { deleteOne: { filter: { _id } } })),
    ...added.map(({ key, suffix, ...filter }) => {
      const compression = Object.keys(SUFFIXES).find((name) => SUFFIXES[name] === suffix) ?? 'none';
      const $set = { fname: key, compression, size: sizes.get(key) };
      return { updateOne: { filter, update: { $set }, upsert: true } };
    }),
  ];
  for (let at = 0; at < writes.length; at += CHUNKS_PER_WRITE) {
    progress(`recorded ${at} of ${writes.length} oplog files`);
    await collection.bulkWrite(writes.slice(at, at + CHUNKS_PER_WRITE), majority());
  }
}
